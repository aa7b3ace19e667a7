target_sources(config_store_core PRIVATE rights.c)
