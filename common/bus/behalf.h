/* For handlers that check the rights of a user who is not their caller. */
#ifndef ATL_BUS_BEHALF_H
#define ATL_BUS_BEHALF_H

struct atl_request;

/*
 * Makes `owner` ("ann@pve" or "ann@pve!ci") the principal of a request that a service has sent without a
 * user. Such a request passes every check, so this only takes rights away. The text is copied.
 */
void atl_request_act_for(struct atl_request *request, const char *owner);

#endif
