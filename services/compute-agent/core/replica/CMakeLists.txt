target_sources(compute_core PRIVATE plan.c)
