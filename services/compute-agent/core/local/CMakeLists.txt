# The commands for root on the node: pure decisions.
target_sources(compute_core PRIVATE report.c rescan.c)
