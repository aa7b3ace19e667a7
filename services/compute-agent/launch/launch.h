/* The module that creates guests from images and presets, and advises on the settings of older VMs. */
#ifndef COMPUTE_LAUNCH_LAUNCH_H
#define COMPUTE_LAUNCH_LAUNCH_H

#include "compute.h"

extern const struct compute_module compute_launch_module;

/* The text of presets.cfg. */
extern const char compute_presets_text[];

/* The newest generic processor model that this node can run. */
const char *compute_own_cpu_level(const struct compute_agent *compute, struct atl_arena *arena);

/* Calls `then` with the one that all nodes can run, perhaps at once. A silent node adds a warning. */
typedef void compute_cpu_level_fn(const char *model, void *user);
void compute_ask_cpu_level(const struct compute_agent *compute, struct atl_request *request,
                           compute_cpu_level_fn *then, void *user);

void compute_serve_advice(struct compute_agent *compute);

#endif
