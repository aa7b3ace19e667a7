# Tasks: work that runs in a separate process.
target_sources(atl_io PRIVATE agent.c spool_create.c history.c preview.c reader.c request.c spare.c spool.c standby.c worker.c)
