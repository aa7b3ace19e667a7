# The status of all nodes and guests: pure decisions.
target_sources(config_store_core PRIVATE addresses.c notes.c status.c status_networks.c status_tasks.c status_warnings.c warnings.c)
