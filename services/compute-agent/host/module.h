/* The agent's side of atoll-node-agent; see README.md in this folder. */
#ifndef COMPUTE_HOST_MODULE_H
#define COMPUTE_HOST_MODULE_H

#include "compute.h"

extern const struct compute_module compute_host_module;

#endif
