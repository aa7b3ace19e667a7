# Guests' ports.
target_sources(sdn_agent_core PRIVATE ../core/ports/plan.c ../core/ports/port.c ../core/ports/rules.c
  ../core/ports/separation.c)
target_sources(sdn_agent_drivers PRIVATE ../drivers/port_links.c ../drivers/port_rate.c)
target_sources(atoll-sdn-agent PRIVATE advice.c base_rule.c op.c ports.c records.c rpc.c separation.c)
target_sources(atoll-network-apply PRIVATE ../apply/switch_port.c ../apply/vsctl.c)
