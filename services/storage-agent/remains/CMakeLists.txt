# Keeps the ids of deleted guests reserved.
target_sources(atoll-storage-agent PRIVATE rpc.c search.c sweep.c)
target_link_libraries(atoll-storage-agent PRIVATE atl_replica)
