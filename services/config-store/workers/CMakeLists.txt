# The way to the programs that start on demand.
target_sources(config_store_shell PRIVATE workers.c)
