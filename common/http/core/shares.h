/*
 * Shares the server's limited resources among clients.
 *
 * A client may hold as much of a pool as it leaves free, so one client gets at most half. A connection that
 * holds more than a little must also leave free its own amount plus a quarter of the pool. That reserves
 * space for ordinary requests, even from the address of a client that floods the server.
 */
#ifndef ATL_HTTP_CORE_SHARES_H
#define ATL_HTTP_CORE_SHARES_H

#include "pure/base/base.h"

enum atl_http_pool {
    ATL_HTTP_POOL_OPEN,    /* requests, from the first byte of the head to the last of the answer */
    ATL_HTTP_POOL_WORKING, /* complete requests that wait for a service */
    ATL_HTTP_POOL_DELAYED, /* refusals that wait for their delay */
    ATL_HTTP_POOL_BODIES,  /* bytes of request bodies */
    ATL_HTTP_POOL_ANSWERS, /* bytes of answers that are not sent yet */
    ATL_HTTP_POOLS,
};

struct atl_http_usage {
    size_t held[ATL_HTTP_POOLS];
};

/* Where a request is counted. */
struct atl_http_accounts {
    struct atl_http_usage *total;
    struct atl_http_usage *client;
    struct atl_http_usage *connection;
};

bool atl_http_shares_allow(const struct atl_http_accounts *accounts, enum atl_http_pool pool, size_t more);

/* Sets the amount of a pool that `own` holds, in all accounts. It does not check the limits. */
void atl_http_shares_set(const struct atl_http_accounts *accounts, struct atl_http_usage *own,
                         enum atl_http_pool pool, size_t amount);

#endif
