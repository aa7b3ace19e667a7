/* The transport by which a task calls as its service, without the assertion of a user. */
#ifndef ATL_CLIENT_SERVICE_H
#define ATL_CLIENT_SERVICE_H

#include "client/client.h"

/*
 * Its link is the struct atl_task. It calls the node that the request's field `node` names, or else this one.
 * The method must list the service as a caller. A stopped task can still read and stop other tasks; its other
 * calls end with ATL_E_CANCELLED.
 */
extern const struct atl_transport atl_client_service;

#endif
