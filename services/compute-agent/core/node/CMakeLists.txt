# The node itself: pure decisions.
target_sources(compute_core PRIVATE figures.c host_info.c)
