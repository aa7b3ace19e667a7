/* Chooses the instance of a service for a call to ATL_ANY_NODE. */
#include <string.h>

#include "bus/internal.h"

constexpr atl_ns REMEMBER_FAILED = 5 * ATL_SECOND; /* how long a failed peer is avoided */

static bool was_tried(const struct atl_call *call, const struct atl_bus_peer *peer)
{
    for (size_t i = 0; i < call->tried_count; i++)
        if (call->tried[i] == peer)
            return true;
    return false;
}

static bool failed_lately(const struct atl_bus_peer *peer, atl_ns now)
{
    return peer->failed_at != 0 && peer->failed_at >= peer->answered_at &&
           now - peer->failed_at < REMEMBER_FAILED;
}

#define SCORE_STEP  (INT64_MAX / 8) /* more than any monotonic time */
#define LOCAL_SCORE (3 * SCORE_STEP)

/*
 * Higher is better. The order: this node, connected peers (latest reply first), other peers, and last the
 * peers that failed recently.
 */
static int64_t score_peer(const struct atl_bus_peer *peer, atl_ns now)
{
    if (failed_lately(peer, now))
        return 0;
    if (peer->node == NULL)
        return LOCAL_SCORE;
    return peer->connected ? 2 * SCORE_STEP + peer->answered_at : SCORE_STEP;
}

struct atl_bus_peer *atl_bus_any(struct atl_call *call, const char *service)
{
    struct atl_bus *bus = call->bus;
    atl_ns now = atl_clock_monotonic();
    struct atl_bus_peer *best = NULL;
    int64_t best_score = -1;
    size_t members = bus->cluster != NULL ? atl_directory_count(bus->cluster->directory) : 0;
    size_t first = bus->cluster != NULL && bus->cluster->associate ? 1 : 0;
    if (call->tried_count == ATL_BUS_MEMBERS_TRIED)
        return NULL;
    /* The first is this node. No other one can beat it while it is healthy. */
    for (size_t i = first; i <= members && best_score < LOCAL_SCORE; i++) {
        const struct atl_directory_node *record =
            i > 0 ? atl_directory_at(bus->cluster->directory, i - 1) : NULL;
        if (record != NULL && atl_directory_key(bus->cluster->directory, service, record->node) == NULL)
            continue;
        struct atl_bus_peer *peer = atl_bus_peer_find(bus, service, record != NULL ? record->node : NULL);
        if (peer == NULL || was_tried(call, peer) || score_peer(peer, now) <= best_score)
            continue;
        /* A call that already has an error to report does not wait for a peer that just failed. */
        if (call->failed != NULL && failed_lately(peer, now))
            continue;
        best = peer;
        best_score = score_peer(peer, now);
    }
    if (best == NULL)
        return NULL;
    call->tried[call->tried_count++] = best;
    atl_bus_peer_wake(best);
    return best;
}
