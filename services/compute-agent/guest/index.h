/* The handler of index methods. */
#ifndef COMPUTE_GUEST_INDEX_H
#define COMPUTE_GUEST_INDEX_H

#include "bus/bus.h"

/* Answers atoll.guest.v1.SubdirReply with the paths that the contract has directly below the method's own. */
void compute_guest_rpc_index(struct atl_request *request, const ProtobufCMessage *input, void *user);
/* Answers atoll.guest.v1.SnapshotIndexReply. */
atl_handler_fn compute_guest_rpc_snapshot_index;

#endif
