# It starts before each image tool, so it does not link ZeroMQ.
add_executable(atoll-confine main.c calls.c grants.c)
target_link_libraries(atoll-confine PRIVATE atl_os atl_pure atl_flags)
atl_program(atoll-confine)
install(TARGETS atoll-confine RUNTIME DESTINATION libexec/atoll)
