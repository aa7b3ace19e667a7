# The way to site-agent and atoll-site-worker.
target_sources(config_store_shell PRIVATE relay.c sites.c)
