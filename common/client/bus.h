/* The transport by which a program that config-store runs (service/oneshot.h) reaches its own cluster. */
#ifndef ATL_CLIENT_BUS_H
#define ATL_CLIENT_BUS_H

#include "client/client.h"
#include "service/oneshot.h"

/*
 * Its link is the struct atl_oneshot. It calls as the client's user, on the node that the path names.
 * Without a user it calls as root, which the worker's entry in proto/atoll/api/v1/workers.proto must allow.
 * Errors: ATL_E_STATE the request is invalid, which is no fault of the program's own caller.
 */
extern const struct atl_transport atl_client_bus;

/* Returns the user or token of the call or task, or root@pam if a service has called. */
const char *atl_client_caller(struct atl_oneshot *call);

#endif
