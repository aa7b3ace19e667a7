# The nodes' own Ceph cluster; services/ceph-agent manages it.
target_sources(atoll-storage-agent PRIVATE forward.c keeper.c rpc_node.c rpc_storages.c)
add_dependencies(atoll-storage-agent atoll-ceph-agent)
