target_sources(sdn_agent_core PRIVATE check.c document.c edit.c ifupdown2.c ovs_options.c topology.c transition.c trial.c uplink.c)
