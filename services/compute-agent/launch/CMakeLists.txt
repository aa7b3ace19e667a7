# Creates a guest from an image and a preset.
atl_embed_text(compute_presets_text presets.cfg LIBRARY compute_presets)
target_sources(atoll-compute-agent PRIVATE cpu_level.c rpc.c rpc_advice.c)
target_link_libraries(atoll-compute-agent PRIVATE compute_presets)
