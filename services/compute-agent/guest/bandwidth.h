/* Applies the cluster's bandwidth limits to a request. */
#ifndef COMPUTE_GUEST_BANDWIDTH_H
#define COMPUTE_GUEST_BANDWIDTH_H

#include "compute.h"
#include "pure/config/cluster_options.h"

/*
 * Returns the limit in KiB/s; 0 means none. wanted_kib_s is the request's limit, or negative if it has none.
 * Only a user with Sys.Modify on / may exceed the limit of the cluster; the others get a warning.
 */
double compute_choose_bandwidth(const struct compute_agent *compute, struct atl_request *request,
                                enum atl_transfer transfer, double wanted_kib_s);

#endif
