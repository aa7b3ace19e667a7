# The status of all nodes and guests.
target_sources(config_store_shell PRIVATE backup_jobs.c status_relay.c view.c)
