# The record of changes: its database, the exchange between nodes, and its methods.
target_sources(config_store_shell PRIVATE database.c fill.c recorder.c rpc_actions.c rpc_blank.c rpc_changes.c rpc_undo.c
  task_undo.c writer.c)
