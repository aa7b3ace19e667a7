# The bin: pure decisions.
target_sources(compute_core PRIVATE belongings.c former.c text.c)
target_link_libraries(compute_core PUBLIC atl_bin)
