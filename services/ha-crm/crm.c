/* The rounds of ha-crm. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/store.atl.h"
#include "core/crm.h"
#include "crm.h"
#include "ha/paths.h"
#include "ha/times.h"
#include "io/log.h"
#include "io/random.h"
#include "pure/base/fnv.h"
#include "pure/guest/ties.h"
#include "pure/storage/replica_record.h"
#include "service/notify.h"

constexpr int SOON_MS = 5;
constexpr int TXN_DEADLINE_MS = 5000;

static void round_begin(struct crm *crm);

/* --- sending the plan --- */

static void send_next(struct crm *crm);

/* Only one manager can write the lock of a lost node, so the cluster reports each fencing once. */
static void report_fencing(const struct crm *crm, const Atoll__Store__V1__TxnRequest *txn)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Ha__V1__ManagerPlan *plan = crm->send_op.plan;
    for (size_t i = 0; i < plan->n_decision; i++) {
        const Atoll__Ha__V1__Decision *decision = plan->decision[i];
        for (size_t k = 0;
             k < txn->n_operation && decision->node != NULL && strcmp(decision->what, "fence") == 0; k++) {
            if (strcmp(txn->operation[k]->path,
                       atl_arena_format(&arena, "%s%s", ATL_HA_LOCK, decision->node)) != 0)
                continue;
            const struct atl_notification notification = {
                .id = atl_arena_format(&arena, "fence %s %" PRId64, decision->node, atl_clock_wall_seconds()),
                .type = "fencing",
                .is_error = true,
                .title = atl_arena_format(&arena, "Successfully fenced node '%s'", decision->node),
                .body = atl_arena_format(&arena,
                                         "Node %s is fenced: %s.\nIts guests under high availability start "
                                         "on other nodes. 'atoll ha status' shows them.\n",
                                         decision->node, decision->why)};
            atl_notification_send(crm->bus, &notification);
        }
    }
}

static void on_txn_reply(const struct atl_reply *reply, void *user)
{
    struct crm *crm = user;
    struct crm_send_op *send_op = &crm->send_op;
    send_op->busy = false;
    if (reply->code == ATL_OK) {
        send_op->revision = reply->revision;
        if (send_op->plan != NULL)
            report_fencing(crm, send_op->plan->txn[send_op->next - 1]);
        send_next(crm);
        return;
    }
    if (reply->code != ATL_E_CONFLICT) /* conflicts are normal: the next round sees the newer state */
        atl_log(ATL_WARNING, "plan-not-written", "cannot write a decision: %s", reply->error.text);
    send_op->plan = NULL;
}

static void send_next(struct crm *crm)
{
    struct crm_send_op *send_op = &crm->send_op;
    const struct atl_call_options options = {.deadline = TXN_DEADLINE_MS * ATL_MS};
    if (send_op->plan == NULL)
        return;
    if (send_op->next == send_op->plan->n_txn) {
        crm_move_unmanaged(crm, send_op->plan);
        send_op->plan = NULL;
        return;
    }
    send_op->busy = true;
    (void)atl_bus_call(crm->bus, atl_contract_rpc("atoll.store.v1.Store.Txn"),
                       &send_op->plan->txn[send_op->next++]->base, &options, on_txn_reply, crm);
}

static bool is_cache_behind(const struct crm *crm)
{
    return !atl_tree_cache_reach(crm->tree_cache, crm->send_op.revision);
}

/* --- a round --- */

static void log_decisions(struct crm *crm, const Atoll__Ha__V1__ManagerPlan *plan)
{
    uint64_t log_hash = ATL_FNV64_INIT;
    for (size_t i = 0; i < plan->n_decision; i++)
        log_hash = atl_fnv64_text(atl_fnv64_text(log_hash, plan->decision[i]->what), plan->decision[i]->why);
    if (plan->state != NULL && strcmp(plan->state, crm->state) != 0) {
        (void)atl_copy(crm->state, sizeof crm->state, plan->state);
        atl_log(ATL_NOTICE, "manager-state", "%s", crm->state);
    }
    if (log_hash == crm->log_hash)
        return;
    crm->log_hash = log_hash;
    for (size_t i = 0; i < plan->n_decision; i++)
        atl_log(ATL_NOTICE, "decided", "%s%s%s", plan->decision[i]->what,
                plan->decision[i]->why != NULL ? ": " : "", plan->decision[i]->why ?: "");
}

static void on_tick(void *user);

static void set_tick(struct crm *crm, uint32_t tick_ms)
{
    if (tick_ms == crm->tick_ms)
        return;
    crm->tick_ms = tick_ms;
    atl_timer_free(crm->tick);
    crm->tick = atl_loop_timer(crm->loop, tick_ms * ATL_MS, tick_ms * ATL_MS, on_tick, crm);
}

static void round_begin(struct crm *crm)
{
    struct crm_send_op *send_op = &crm->send_op;
    if (send_op->busy || !atl_tree_cache_ready(crm->tree_cache) || is_cache_behind(crm))
        return;
    crm_poll_load(crm);
    atl_arena_reset(&send_op->arena);
    Atoll__Ha__V1__ManagerView *view = crm_view(crm, &send_op->arena);
    Atoll__Ha__V1__ManagerPlan *plan = crm_round(view, &send_op->arena);
    atl_ha_save(&crm->saver, view, NULL, plan->n_decision > 0);
    log_decisions(crm, plan);
    if (plan->n_advice > 0)
        crm->balanced_at = atl_clock_boot();
    if (!plan->unbalanced)
        crm->unbalanced_at = 0;
    else if (crm->unbalanced_at == 0)
        crm->unbalanced_at = atl_clock_boot();
    set_tick(crm, view->settings->tick_ms);
    crm_poll_set_fast(crm, crm_expects_power_off(view));
    crm_fence_advance(crm, plan);
    send_op->plan = plan;
    send_op->next = 0;
    send_next(crm);
}

static void on_tick(void *user)
{
    struct crm *crm = user;
    crm_poll(crm);
    round_begin(crm);
}

static void on_soon(void *user)
{
    struct crm *crm = user;
    crm->soon = NULL;
    round_begin(crm);
}

void crm_wake(struct crm *crm)
{
    if (crm->soon == NULL)
        crm->soon = atl_loop_timer(crm->loop, SOON_MS * ATL_MS, 0, on_soon, crm);
}

/* --- change notifications --- */

static void on_lock_changed(const char *path, const struct atl_file *file, void *user)
{
    crm_change_time_update(user, path, file == NULL);
    crm_wake(user);
}

/* Heartbeats are too frequent to trigger a round; the next tick handles them. */
static void on_heartbeat_changed(const char *path, const struct atl_file *file, void *user)
{
    crm_change_time_update(user, path, file == NULL);
}

static void on_file_changed(const char *, const struct atl_file *, void *user)
{
    crm_wake(user);
}

static void on_batch(void *user)
{
    struct crm *crm = user;
    atl_edits_on_cache_update(crm->edits);
}

static void watch_tree(struct crm *crm)
{
    static const char *const watched[] = {"ha/",      ATL_HA_RESOURCE_RECORD, ATL_HA_REQUEST,  ATL_HA_NODE,
                                          ATL_HA_ARM, ATL_HA_MOVES,           "datacenter.cfg"};
    static const char *const locks[] = {ATL_HA_LOCK, ATL_HA_LRM, ATL_HA_MANAGER};
    for (size_t i = 0; i < ATL_COUNT(watched); i++)
        atl_tree_cache_on_change(crm->tree_cache, watched[i], on_file_changed, crm);
    for (size_t i = 0; i < ATL_COUNT(locks); i++)
        atl_tree_cache_on_change(crm->tree_cache, locks[i], on_lock_changed, crm);
    atl_tree_cache_on_change(crm->tree_cache, ".state/ha/beat/", on_heartbeat_changed, crm);
    atl_tree_cache_on_batch(crm->tree_cache, on_batch, crm);
}

/* --- the program --- */

enum atl_code crm_start(struct atl_program *program, const char *agents_folder, void **ret_self,
                        struct atl_error *err)
{
    struct crm *crm = atl_new0(struct crm);
    *ret_self = crm;
    crm->program = program;
    crm->node = program->node;
    crm->loop = program->loop;
    crm->bus = program->bus;
    crm->folder = atl_format("%s/ha-crm", program->state_dir);
    crm->balanced_at = atl_clock_boot();
    crm->saver.folder = crm->folder;
    crm->agents = agents_folder;
    if (!atl_random_bytes(&crm->incarnation, sizeof crm->incarnation))
        return atl_fail(err, ATL_E_IO, NULL, "cannot get random bytes from the kernel");
    crm->tree_cache = atl_tree_cache_open(
        crm->bus, (const char *const[]){ATL_AUTHORIZER_PREFIXES, "ha/", ATL_HA_PRIVATE, ATL_HA_STATE,
                                        "nodes/", "datacenter.cfg", "storage.cfg", ATL_REPLICA_RECORDS,
                                        ATL_REPLICA_JOB_STATES, ATL_TIES_ZONES, ATL_TIES_VNETS, NULL});
    crm->authorizer = atl_authorizer_new(crm->bus, crm->tree_cache);
    crm->edits = atl_edits_new(crm->bus, crm->tree_cache);
    crm->cluster = atl_cluster_open(&(const struct atl_cluster_options){
        .bus = crm->bus, .tree_cache = crm->tree_cache, .directory = program->directory, .dir = crm->folder});
    watch_tree(crm);
    crm_serve(crm);
    crm_poll(crm);
    set_tick(crm, ATL_HA_TICK_MS);
    return ATL_OK;
}

/* A manager that stops cleanly releases its lock, so that another one can take over at once. */
static void release_manager_lock(struct crm *crm)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_call_options options = {.deadline = ATL_SECOND};
    crm->ending = true;
    if (!atl_tree_cache_ready(crm->tree_cache))
        return;
    Atoll__Ha__V1__ManagerPlan *plan = crm_round(crm_view(crm, &arena), &arena);
    for (size_t i = 0; i < plan->n_txn; i++) {
        const ProtobufCMessage *reply = NULL;
        struct atl_error err = {0};
        if (atl_bus_call_wait(crm->bus, atl_contract_rpc("atoll.store.v1.Store.Txn"), &plan->txn[i]->base,
                              &options, &arena, &reply, &err) != ATL_OK)
            return;
    }
}

void crm_stop(void *self)
{
    struct crm *crm = self;
    if (crm == NULL)
        return;
    atl_timer_free(crm->tick);
    atl_timer_free(crm->soon);
    crm->tick = crm->soon = NULL;
    release_manager_lock(crm);
    crm_poll_done(crm);
    crm_fence_done(crm);
    atl_edits_free(&crm->edits);
    atl_authorizer_free(&crm->authorizer);
    atl_cluster_close(&crm->cluster);
    if (crm->tree_cache != NULL)
        atl_tree_cache_close(&crm->tree_cache);
    for (size_t i = 0; i < crm->change_time_count; i++)
        free(crm->change_times[i].path);
    atl_arena_done(&crm->send_op.arena);
    atl_arena_done(&crm->vnets.arena);
    free(crm->folder);
    free(crm);
}
