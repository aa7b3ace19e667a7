/* The methods of proto/atoll/local/v1, which only root on the node can call. */
#ifndef COMPUTE_LOCAL_MODULE_H
#define COMPUTE_LOCAL_MODULE_H

#include "compute.h"

extern const struct compute_module compute_local_module;

#endif
