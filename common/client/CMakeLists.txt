# The typed client of the public methods, and its transports over the bus.
atl_library(atl_client bus.c client.c guest.c service.c LIBS atl_store_client)
