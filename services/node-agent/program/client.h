/* Calls the methods of other services on any node, as the service that has started node-agent. */
#ifndef NODE_PROGRAM_CLIENT_H
#define NODE_PROGRAM_CLIENT_H

#include "client/client.h"
#include "service/oneshot.h"

/* Returns a client with the arena of the call. It calls the node that a request names, or else this one. */
const struct atl_client *node_client(struct atl_oneshot *call);

/*
 * Waits for a task, and leaves it running after the timeout or a stop. upid may be NULL.
 * Errors: those of atl_client_wait_task().
 */
enum atl_code node_await_task(struct atl_oneshot *call, const char *upid, atl_ns timeout,
                              struct atl_error *err);

#endif
