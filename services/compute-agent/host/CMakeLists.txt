target_sources(atoll-compute-agent PRIVATE module.c)
