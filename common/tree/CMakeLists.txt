# The client side of config-store: the cache of the tree, transactions, locks and permissions.
atl_library(atl_store_client authorizer.c bin.c cache.c collection.c directory_follow.c edit.c treelock.c txn.c
  LIBS atl_io atl_bin atl_identity atl_proto)
