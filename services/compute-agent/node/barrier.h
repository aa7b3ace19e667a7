/* Holds a request until the agent's tree cache has all that the node's config-store has committed. */
#ifndef COMPUTE_NODE_BARRIER_H
#define COMPUTE_NODE_BARRIER_H

#include "compute.h"

/* `answer` gets the request, `input` and `user`. A silent config-store delays it by two seconds. */
void compute_after_barrier(struct compute_agent *compute, struct atl_request *request,
                           const ProtobufCMessage *input, atl_handler_fn *answer, void *user);

#endif
