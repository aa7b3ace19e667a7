/* The module that creates guests from images and presets. */
#ifndef COMPUTE_LAUNCH_LAUNCH_H
#define COMPUTE_LAUNCH_LAUNCH_H

#include "compute.h"

extern const struct compute_module compute_launch_module;

/* The text of presets.cfg. */
extern const char compute_presets_text[];

#endif
