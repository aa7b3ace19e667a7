/* Polls the local config-store for the members and for the load of nodes and guests. */
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "crm.h"
#include "ha/times.h"
#include "ha/votes.h"

constexpr int LOAD_MS = 5000;
constexpr int FAST_POLL_MS = 40;
constexpr atl_ns DEADLINE = 2 * ATL_SECOND;
constexpr atl_ns STALE = 2 * ATL_SECOND; /* a report expires after this time plus one tick */

static size_t count_online(const struct crm_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++)
        count += members->online[i];
    return count;
}

static void on_members(const struct atl_reply *reply, void *user)
{
    struct crm *crm = user;
    struct crm_members *members = &crm->members;
    members->call = NULL;
    if (reply->code != ATL_OK)
        return;
    const Atoll__Cluster__V1__GetStatusReply *status = (const void *)reply->output;
    const size_t online_before = count_online(members);
    members->count = 0;
    members->quorate = members->witness = members->witness_votes = false;
    members->reported_at = atl_clock_boot();
    members->has_two_votes = atl_ha_has_two_votes(status);
    for (size_t i = 0; i < status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        if (strcmp(row->type, "cluster") == 0) {
            members->quorate = row->quorate;
            members->witness = row->witness != NULL;
            members->witness_votes = row->witness_votes;
        } else if (strcmp(row->type, "node") == 0 && members->count < ATL_COUNT(members->nodes)) {
            (void)atl_copy(members->nodes[members->count], sizeof members->nodes[0], row->name);
            members->online[members->count++] = row->online;
        }
    }
    if (members->count == 1 && strcmp(members->nodes[0], crm->node) == 0)
        members->quorate = true; /* a single node is always quorate */
    if (count_online(members) < online_before && !crm->ending)
        crm_wake(crm);
}

bool crm_quorate(const struct crm *crm)
{
    return crm->members.quorate && crm->members.reported_at != 0 &&
           atl_clock_boot() - crm->members.reported_at < STALE + crm->tick_ms * ATL_MS;
}

static void store_load(struct crm_load *load, const struct atl_reply *reply)
{
    if (reply->code != ATL_OK)
        return;
    atl_arena_reset(&load->arena);
    load->rows = (Atoll__Cluster__V1__ListResourcesReply *)atl_unpack(
        &atl_msg_cluster_v1_ListResourcesReply, reply->packed, reply->packed_size, &load->arena);
}

static struct atl_call *request_load(struct crm *crm, atl_reply_fn *fn, void *user)
{
    auto resources = pb_cluster_list_resources_request();
    const struct atl_call_options options = {.deadline = DEADLINE};
    return atl_bus_call(crm->bus, atl_contract_rpc("atoll.cluster.v1.Cluster.ListResources"), &resources.base,
                        &options, fn, user);
}

static void on_load(const struct atl_reply *reply, void *user)
{
    struct crm *crm = user;
    const bool is_first = crm->load.rows == NULL;
    crm->load.call = NULL;
    store_load(&crm->load, reply);
    if (is_first && crm->load.rows != NULL)
        crm_wake(crm);
}

void crm_poll(struct crm *crm)
{
    auto status = pb_cluster_get_status_request();
    const struct atl_call_options options = {.deadline = DEADLINE};
    const bool rests = crm_quorate(crm) &&
                       atl_clock_boot() - crm->members.reported_at < ATL_HA_IDLE_POLL_MS * ATL_MS &&
                       !crm_has_work(crm);
    if (crm->members.call == NULL && !rests)
        crm->members.call = atl_bus_call(crm->bus, atl_contract_rpc("atoll.cluster.v1.Cluster.GetStatus"),
                                         &status.base, &options, on_members, crm);
    crm_poll_load(crm);
}

static void on_fast_poll(void *crm)
{
    crm_poll(crm);
}

void crm_poll_set_fast(struct crm *crm, bool is_fast)
{
    const atl_ns period = FAST_POLL_MS * ATL_MS;
    if (!is_fast)
        atl_timer_free(ATL_STEAL(crm->members.fast_poll));
    else if (crm->members.fast_poll == NULL)
        crm->members.fast_poll = atl_loop_timer(crm->loop, period, period, on_fast_poll, crm);
}

void crm_poll_load(struct crm *crm)
{
    bool manager = strcmp(crm->state, "master") == 0;
    atl_ns now = atl_clock_boot();
    if (!crm_has_work(crm)) {
        atl_arena_done(&crm->load.arena);
        crm->load.rows = NULL;
        return;
    }
    if (!manager || crm->load.call != NULL ||
        (crm->load.rows != NULL && now - crm->load.requested_at < LOAD_MS * ATL_MS))
        return;
    crm->load.requested_at = now;
    crm->load.call = request_load(crm, on_load, crm);
}

/* --- for a request --- */

struct wait_op {
    struct crm *crm;
    struct atl_request *request;
    const ProtobufCMessage *input;
    atl_handler_fn *answer;
};

static void on_load_for_request(const struct atl_reply *reply, void *user)
{
    struct wait_op *wait_op = user; /* in the request's arena */
    wait_op->crm->load.requested_at = atl_clock_boot();
    store_load(&wait_op->crm->load, reply);
    wait_op->answer(wait_op->request, wait_op->input, wait_op->crm);
}

bool crm_has_recent_load(const struct crm *crm)
{
    return crm->load.rows != NULL && atl_clock_boot() - crm->load.requested_at < 2 * LOAD_MS * ATL_MS;
}

void crm_with_load(struct crm *crm, struct atl_request *request, const ProtobufCMessage *input,
                   atl_handler_fn *answer)
{
    if (crm_has_recent_load(crm)) {
        answer(request, input, crm);
        return;
    }
    struct wait_op *wait_op = atl_arena_new(atl_request_arena(request), struct wait_op);
    *wait_op = (struct wait_op){.crm = crm, .request = request, .input = input, .answer = answer};
    (void)request_load(crm, on_load_for_request, wait_op);
}

void crm_poll_done(struct crm *crm)
{
    crm_poll_set_fast(crm, false);
    if (crm->members.call != NULL)
        atl_call_cancel(crm->members.call);
    if (crm->load.call != NULL)
        atl_call_cancel(crm->load.call);
    atl_arena_done(&crm->load.arena);
}
