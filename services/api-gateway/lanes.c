/*
 * Reads and logins take turns. Each method has a lane for each node, which lets only so many calls onto the
 * bus (core/pace.h). The others wait here, where they need no memory for an answer and delay no other method.
 */
#include <string.h>

#include "gateway.h"
#include "pure/base/fnv.h"

constexpr atl_ns POLL_INTERVAL = 10 * ATL_MS;
constexpr atl_ns WAIT_MAX = ATL_MINUTE;

constexpr int REALM_LANES = 251;

struct gateway_lane {
    struct gateway *gateway;
    struct gateway_lane *next; /* in its bucket */
    const struct atl_rpc *rpc;
    const char *node; /* empty: this one */
    uint64_t realm;   /* see realm_of() */
    struct gateway_pace pace;
    TAILQ_HEAD(gateway_calls, gateway_call) waiting;
    struct atl_timer *timer; /* while requests wait */
};

/* A login may wait for the server of its realm, so such realms have lanes of their own. 0: none. */
static uint64_t realm_of(const struct gateway_call *call)
{
    if (!gateway_is_login(call))
        return 0;
    const char *realm = gateway_params_find(&call->params, "realm");
    const char *state = gateway_params_find(&call->params, "state"); /* begins with the realm */
    if (realm == NULL || realm[0] == '\0')
        realm = strrchr(call->user, '@') != NULL ? strrchr(call->user, '@') + 1 : state;
    if (realm == NULL || strcmp(realm, "pve") == 0 || strcmp(realm, "pam") == 0)
        return 0;
    return 1 + atl_fnv64(0, realm, strcspn(realm, ":")) % REALM_LANES;
}

/* Lanes are never freed. Their number is bounded, because only nodes of the cluster get here. */
static struct gateway_lane *lane_of(const struct gateway_call *call)
{
    struct gateway *gateway = call->gateway;
    const struct atl_rpc *rpc = call->match.rpc;
    const char *node = call->node ?: "";
    uint64_t realm = realm_of(call);
    struct gateway_lane **bucket =
        &gateway->lanes[atl_fnv64((uintptr_t)rpc / sizeof *rpc, node, strlen(node)) % GATEWAY_LANE_BUCKETS];
    for (struct gateway_lane *known = *bucket; known != NULL; known = known->next)
        if (known->rpc == rpc && known->realm == realm && strcmp(known->node, node) == 0)
            return known;
    struct gateway_lane *lane = atl_arena_new(&gateway->arena, struct gateway_lane);
    *lane = (struct gateway_lane){.gateway = gateway,
                                  .next = *bucket,
                                  .rpc = rpc,
                                  .realm = realm,
                                  .node = atl_arena_strdup(&gateway->arena, node)};
    TAILQ_INIT(&lane->waiting);
    *bucket = lane;
    return lane;
}

static bool may_start(const struct gateway_call *call)
{
    return call->verb != ATL_GET || !gateway_pace_is_heavy(&call->turn.lane->pace) ||
           !atl_http_request_is_congested(call->request);
}

/*
 * Heavy calls of the client with the fewest open requests start first. Other calls start in order of arrival.
 */
static struct gateway_call *choose_next(const struct gateway_lane *lane)
{
    if (!gateway_pace_is_heavy(&lane->pace))
        return TAILQ_FIRST(&lane->waiting);
    struct gateway_call *best = NULL;
    for (struct gateway_call *call = TAILQ_FIRST(&lane->waiting); call != NULL;
         call = TAILQ_NEXT(call, turn.link))
        if (may_start(call) &&
            (best == NULL || atl_http_request_rivals(call->request) < atl_http_request_rivals(best->request)))
            best = call;
    return best;
}

static void start_call(struct gateway_call *call, atl_ns now)
{
    call->turn.running = true;
    call->turn.generation = gateway_pace_start(&call->turn.lane->pace, now);
    call->turn.start(call);
}

static void on_timer(void *user);

static void schedule_check(struct gateway_lane *lane, atl_ns delay)
{
    atl_timer_free(lane->timer);
    lane->timer = NULL;
    if (!TAILQ_EMPTY(&lane->waiting))
        lane->timer = atl_loop_timer(lane->gateway->options.loop, delay, 0, on_timer, lane);
}

static void on_timer(void *user)
{
    struct gateway_lane *lane = user;
    atl_ns now = atl_loop_now(lane->gateway->options.loop);
    struct gateway_call *call = NULL;
    while ((call = TAILQ_FIRST(&lane->waiting)) != NULL && now - call->turn.since > WAIT_MAX)
        gateway_fail_text(call, 503, "the request waited in the queue for a minute, try again later");
    while (gateway_pace_has_capacity(&lane->pace, now) && (call = choose_next(lane)) != NULL) {
        TAILQ_REMOVE(&lane->waiting, call, turn.link);
        start_call(call, now);
    }
    schedule_check(lane, POLL_INTERVAL);
}

/*
 * Each call can wake ZeroMQ's I/O thread, which then often takes the gateway's core. So light calls that
 * arrive while others run wait until the loop has read all requests, and go onto the bus together.
 */
static bool joins_batch(const struct gateway_lane *lane)
{
    return lane->pace.running > 0 && !gateway_pace_is_heavy(&lane->pace);
}

void gateway_lane_enter(struct gateway_call *call, void (*start)(struct gateway_call *call))
{
    struct gateway_lane *lane = lane_of(call);
    atl_ns now = atl_loop_now(call->gateway->options.loop);
    call->turn = (struct gateway_turn){.lane = lane, .start = start, .since = now};
    if (TAILQ_EMPTY(&lane->waiting) && !joins_batch(lane) && may_start(call) &&
        gateway_pace_has_capacity(&lane->pace, now)) {
        start_call(call, now);
        return;
    }
    TAILQ_INSERT_TAIL(&lane->waiting, call, turn.link);
    if (lane->timer == NULL)
        schedule_check(lane, 0);
}

void gateway_lane_answered(struct gateway_call *call, size_t answer_bytes)
{
    /* A login stays heavy although its answer is small: it costs a password hash. */
    if (call->turn.lane != NULL && call->verb == ATL_GET)
        gateway_pace_learn(&call->turn.lane->pace, answer_bytes);
}

void gateway_lane_leave(struct gateway_call *call)
{
    struct gateway_lane *lane = ATL_STEAL(call->turn.lane);
    if (lane == NULL)
        return;
    if (call->turn.running)
        gateway_pace_end(&lane->pace, call->turn.generation, atl_loop_now(call->gateway->options.loop));
    else
        TAILQ_REMOVE(&lane->waiting, call, turn.link);
    /* This postpones a check that is due, so a client that only cancels waiting calls must not cause it. */
    if (call->turn.running || TAILQ_EMPTY(&lane->waiting))
        schedule_check(lane, 0);
}
