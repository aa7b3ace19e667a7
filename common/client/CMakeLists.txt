# The typed client of the public methods, and its transport over the bus.
atl_library(atl_client bus.c client.c guest.c LIBS atl_store_client)
