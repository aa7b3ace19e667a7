/* The sizes of the pools and the rule for sharing them. */
#include "http/core/shares.h"

static const struct {
    size_t size;
    size_t little; /* a connection that holds no more than this may use the last quarter */
} pools[ATL_HTTP_POOLS] = {
    [ATL_HTTP_POOL_OPEN] = {16384, 8},
    [ATL_HTTP_POOL_WORKING] = {8192, 8},
    [ATL_HTTP_POOL_DELAYED] = {2048, 8},
    [ATL_HTTP_POOL_BODIES] = {128 << 20, 32 << 10},
    [ATL_HTTP_POOL_ANSWERS] = {256 << 20, 256 << 10},
};

bool atl_http_shares_allow(const struct atl_http_accounts *accounts, enum atl_http_pool pool, size_t more)
{
    size_t weight = accounts->total->held[pool] + accounts->client->held[pool] + more;
    size_t connection = accounts->connection->held[pool];
    if (connection + more > pools[pool].little)
        weight += connection + pools[pool].size / 4;
    return weight <= pools[pool].size;
}

void atl_http_shares_set(const struct atl_http_accounts *accounts, struct atl_http_usage *own,
                         enum atl_http_pool pool, size_t amount)
{
    size_t before = own->held[pool];
    accounts->total->held[pool] = accounts->total->held[pool] - before + amount;
    accounts->client->held[pool] = accounts->client->held[pool] - before + amount;
    accounts->connection->held[pool] = accounts->connection->held[pool] - before + amount;
    own->held[pool] = amount;
}
