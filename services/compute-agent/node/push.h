/* Pushes the status of this node to config-store: everything at first, then only changes. */
#ifndef COMPUTE_NODE_PUSH_H
#define COMPUTE_NODE_PUSH_H

#include "compute.h"

struct compute_push;

struct compute_push *compute_push_open(struct compute_agent *compute);
void compute_push_close(struct compute_push **push);

/* Schedules a push shortly. Several calls result in one push. */
void compute_push_soon(struct compute_push *push);
/* Calls `then` with the agent when config-store has the present status, but after half a second at the
 * latest. */
void compute_push_before(struct compute_push *push, struct atl_request *request,
                         const ProtobufCMessage *input, atl_handler_fn *then);

#endif
