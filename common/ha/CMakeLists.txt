# High availability: code shared by its two services and the simulator.
atl_core(atl_ha settings.c shown.c times.c txn.c votes.c LIBS atl_proto)
atl_library(atl_ha_save save.c LIBS atl_ha atl_io)
atl_library(atl_ha_watchdog watchdog.c LIBS atl_io)
