# Published ports, and the names of guests on bridges.
target_sources(sdn_agent_core PRIVATE ../core/reach/address.c ../core/reach/forwards.c ../core/reach/names.c)
target_sources(atoll-sdn-agent PRIVATE publish.c reach.c)
