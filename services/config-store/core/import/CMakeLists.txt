# The objects that wait for the confirmation of an import.
target_sources(config_store_core PRIVATE document.c holds.c routed_zones.c)
