# The addresses and names of guests.
file(GLOB core_sources CONFIGURE_DEPENDS ../core/addresses/*.c)
file(GLOB shell_sources CONFIGURE_DEPENDS *.c)
target_sources(sdn_agent_core PRIVATE ${core_sources})
target_sources(atoll-sdn-agent PRIVATE ${shell_sources})
target_link_libraries(atoll-sdn-agent PRIVATE atl_rest)
target_sources(sdn_agent_drivers PRIVATE ../drivers/neighbours.c)
