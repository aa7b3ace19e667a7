/* Restart and shutdown of the node. */
#ifndef COMPUTE_NODE_POWER_H
#define COMPUTE_NODE_POWER_H

#include "compute.h"

void compute_node_serve_power(struct compute_agent *compute);

#endif
