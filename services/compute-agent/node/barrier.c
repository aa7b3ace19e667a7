/* Waits until the tree cache is current; see barrier.h. */
#include "node/barrier.h"

#include "atoll/store/v1/store.atl.h"
#include "atoll/store/v1/store.msg.h"

constexpr atl_ns BARRIER_TIMEOUT = 2 * ATL_SECOND;

/* It lives in the request's arena. */
struct barrier {
    struct compute_agent *compute;
    struct atl_request *request;
    const ProtobufCMessage *input;
    atl_handler_fn *answer;
    void *user;
    struct atl_call *call;
    struct atl_revision revision; /* zero: config-store has not answered */
    atl_ns began;
};

static void check_barrier(struct atl_request *request, bool cancelled, void *user)
{
    struct barrier *barrier = user;
    if (barrier->call != NULL)
        atl_call_cancel(ATL_STEAL(barrier->call));
    if (cancelled) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_CANCELLED, NULL, "the request was cancelled");
        atl_request_fail(request, &error, NULL);
        return;
    }

    const atl_ns waited = atl_clock_monotonic() - barrier->began;
    if (waited < BARRIER_TIMEOUT && !atl_tree_cache_reach(barrier->compute->tree_cache, barrier->revision)) {
        atl_request_hold(request, ATL_MS + waited / 8, check_barrier, barrier);
        return;
    }
    atl_request_hold(request, 0, NULL, NULL);
    barrier->answer(request, barrier->input, barrier->user);
}

/* A failure, such as an absent file, has the revision too. */
static void on_barrier_reply(const struct atl_reply *reply, void *user)
{
    struct barrier *barrier = user;
    barrier->call = NULL;
    barrier->revision = reply->revision;
    check_barrier(barrier->request, false, barrier);
}

void compute_after_barrier(struct compute_agent *compute, struct atl_request *request,
                           const ProtobufCMessage *input, atl_handler_fn *answer, void *user)
{
    struct barrier *barrier = atl_arena_new(atl_request_arena(request), struct barrier);
    *barrier = (struct barrier){compute, request, input, answer, user, .began = atl_clock_monotonic()};
    auto get = pb_store_get_request();
    pb_store_get_request_set_path(&get, "datacenter.cfg");
    barrier->call =
        atl_bus_call(compute->bus, &atl_rpc_store_v1_Store_Get, &get.base, NULL, on_barrier_reply, barrier);
    atl_request_hold(request, BARRIER_TIMEOUT, check_barrier, barrier);
}
