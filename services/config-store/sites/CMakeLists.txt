# The way to site-agent.
target_sources(config_store_shell PRIVATE relay.c sites.c)
