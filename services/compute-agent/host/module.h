/* The agent's side of atoll-node-agent; see README.md in this folder. */
#ifndef COMPUTE_HOST_MODULE_H
#define COMPUTE_HOST_MODULE_H

#include "compute.h"

extern const struct compute_module compute_host_module;

/* Serves the methods that return IndexReply, with the subpaths that the contract has below their paths. */
void compute_host_serve_indexes(struct atl_bus *bus);

#endif
