# The checks of a start for imports.
target_sources(atoll-compute-agent PRIVATE rpc.c task.c)
