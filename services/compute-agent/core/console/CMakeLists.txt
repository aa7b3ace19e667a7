target_sources(compute_core PRIVATE rfb.c spice.c term.c)
