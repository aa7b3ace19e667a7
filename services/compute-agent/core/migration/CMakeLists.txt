# Migration between nodes: pure decisions.
target_sources(compute_core PRIVATE arrival.c control.c ct.c move_owner.c nodes.c remote.c step.c vm.c vm_check.c vm_xml.c)
