/* For services that act for a user. */
#ifndef ATL_BUS_BEHALF_H
#define ATL_BUS_BEHALF_H

#include "pure/base/revision.h"

struct atl_bus;
struct atl_request;

/*
 * Makes `owner` ("ann@pve" or "ann@pve!ci") the principal of a request that a service has sent without a
 * user. Such a request passes every check, so this only takes rights away. The text is copied.
 */
void atl_request_act_for(struct atl_request *request, const char *owner);

/*
 * Records a change of the tree that this service has made for a user. Until the guard's cache has it, replies
 * carry its revision. So the user's next request waits for the cache, and reads what the user has written.
 */
void atl_bus_note_write(struct atl_bus *bus, struct atl_revision revision);

#endif
