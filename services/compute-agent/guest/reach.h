/* Keeps the published ports and the aliases of guests unique in the cluster. */
#ifndef COMPUTE_GUEST_REACH_H
#define COMPUTE_GUEST_REACH_H

#include "compute.h"

#define COMPUTE_POOL_LIMITS "pools.cfg"

/* Errors: ATL_E_DENIED; ATL_E_INVALID a port or a name is taken; ATL_E_UNAVAILABLE the guests are not known
 * yet. */
enum atl_code compute_check_reach(const struct compute_agent *compute, struct atl_request *request,
                                  const struct compute_difference *difference, struct atl_error *err);

/*
 * Removes `publish` and `aliases` from a restored guest, with a warning, if another guest has one of their
 * entries. The messages are the Config of the guest's kind; a setting of `given` (may be NULL) stays.
 */
void compute_leave_reach_to_original(const struct compute_agent *compute, struct atl_request *request,
                                     uint32_t vmid, ProtobufCMessage *restored,
                                     const ProtobufCMessage *given);

#endif
