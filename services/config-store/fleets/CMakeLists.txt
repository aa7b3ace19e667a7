# The way to atoll-fleet-agent.
target_sources(config_store_shell PRIVATE fleets.c)
