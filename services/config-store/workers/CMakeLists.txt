# The way to the programs that start on demand, and theirs to the cluster.
target_sources(config_store_shell PRIVATE rpc_pass.c workers.c)

# It is installed setuid, and only config-store's group may run it.
add_executable(atoll-worker-launch launch/main.c)
target_link_libraries(atoll-worker-launch PRIVATE atl_flags)
atl_program(atoll-worker-launch)
install(TARGETS atoll-worker-launch RUNTIME DESTINATION libexec/atoll)
