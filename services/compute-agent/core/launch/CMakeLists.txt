# Presets of new guests.
target_sources(compute_core PRIVATE preset.c)
