/* Sends the transactions for the node's lock and tracks its state. */
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "atoll/store/v1/store.atl.h"
#include "ha/paths.h"
#include "io/log.h"
#include "lrm.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

/* A later reply is ignored: the next attempt reads the tree again. */
constexpr atl_ns DEADLINE = 1500 * ATL_MS;

/* Updates the local lock state after a successful transaction. */
static void apply_confirmed_txn(struct lrm *lrm, struct atl_revision revision)
{
    struct lrm_lock *lock = &lrm->lock;
    bool acquired = strcmp(lock->action, "acquire") == 0;
    bool released = strcmp(lock->action, "release") == 0;
    lock->waits = acquired;
    lock->known = true;
    lock->revision = revision;
    lock->absent = released;
    if (released) {
        lock->attempted_ms = 0; /* a guest that is on its way here cannot wait a tick for the lock */
        return;
    }
    lock->releasing = false; /* a pending release compares the old heartbeat and will fail */
    lock->has_renewed = true;
    lock->renewed_ms = lock->began_ms;
    lock->lost = false;
    for (size_t i = 0; i < lock->sent->n_operation; i++) {
        const Atoll__Store__V1__Operation *op = lock->sent->operation[i];
        bool whole = atl_text_begins(op->path, ATL_HA_LOCK);
        const ProtobufCMessage *message =
            atl_unpack(whole ? &atl_msg_ha_v1_NodeLock : &atl_msg_ha_v1_Heartbeat, op->content.data,
                       op->content.len, &lock->arena);
        if (whole) {
            lock->lock = *(const Atoll__Ha__V1__NodeLock *)(const void *)message;
            pb_ha_node_lock_set_node(&lock->lock, lrm->node);
            lock->lock.boot = lrm->boot;
            lock->lock_revision = revision;
        } else {
            lock->sequence = ((const Atoll__Ha__V1__Heartbeat *)(const void *)message)->sequence;
            lock->armed = ((const Atoll__Ha__V1__Heartbeat *)(const void *)message)->armed;
        }
    }
    if (acquired)
        atl_log(ATL_NOTICE, "lock-held",
                "this node holds its lock and may run guests under high availability");
}

/* The revision of the transaction itself. The revision in the reply's header may be newer. */
static struct atl_revision written_at(const Atoll__Store__V1__TxnReply *reply)
{
    return atl_revision_from_message(reply->revision);
}

static void on_txn_reply(const struct atl_reply *reply, void *user)
{
    struct lrm *lrm = user;
    struct lrm_lock *lock = &lrm->lock;
    lock->in_flight = false;
    if (reply->code == ATL_OK)
        apply_confirmed_txn(lrm, written_at((const void *)reply->output));
    else if (reply->code == ATL_E_CONFLICT)
        lock->known = false; /* another write came first: read the tree cache once it catches up */
    if (reply->code == ATL_E_CONFLICT)
        lock->revision = reply->revision;
    lrm_wake(lrm);
}

void lrm_lock_send(struct lrm *lrm, const char *action, const Atoll__Store__V1__TxnRequest *txn)
{
    struct lrm_lock *lock = &lrm->lock;
    /* Any config-store will do, if ours does not answer. */
    const struct atl_call_options options = {.deadline = DEADLINE, .node = ATL_ANY_NODE};
    size_t size = protobuf_c_message_get_packed_size(&txn->base);
    atl_arena_reset(&lock->arena);
    uint8_t *bytes = atl_arena_alloc(&lock->arena, size + 1);
    (void)protobuf_c_message_pack(&txn->base, bytes);
    lock->sent =
        (Atoll__Store__V1__TxnRequest *)atl_unpack(&atl_msg_store_v1_TxnRequest, bytes, size, &lock->arena);
    (void)atl_copy(lock->action, sizeof lock->action, action);
    lock->in_flight = true;
    lock->releasing |= strcmp(action, "release") == 0;
    lock->began_ms = lock->attempted_ms = lrm_now_ms();
    (void)atl_bus_call_packed(lrm->bus, atl_contract_rpc("atoll.store.v1.Store.Txn"), bytes, size, &options,
                              on_txn_reply, lrm);
}

static void read_from_cache(struct lrm *lrm, Atoll__Ha__V1__LrmView *view, struct atl_arena *arena)
{
    const struct atl_file *lock =
        atl_tree_cache_get(lrm->tree_cache, atl_arena_format(arena, ATL_HA_LOCK "%s", lrm->node));
    const struct atl_file *heartbeat =
        atl_tree_cache_get(lrm->tree_cache, atl_arena_format(arena, ATL_HA_HEARTBEAT "%s", lrm->node));
    if (lock != NULL) {
        view->lock =
            (Atoll__Ha__V1__NodeLock *)atl_unpack(&atl_msg_ha_v1_NodeLock, lock->bytes, lock->size, arena);
        view->lock_revision = atl_revision_new_message(arena, lock->revision);
    }
    if (heartbeat != NULL) {
        view->heartbeat = (Atoll__Ha__V1__Heartbeat *)atl_unpack(&atl_msg_ha_v1_Heartbeat, heartbeat->bytes,
                                                                 heartbeat->size, arena);
        view->heartbeat_revision = atl_revision_new_message(arena, heartbeat->revision);
    }
}

static void read_from_reply(struct lrm *lrm, Atoll__Ha__V1__LrmView *view, struct atl_arena *arena)
{
    const struct lrm_lock *lock = &lrm->lock;
    if (lock->absent)
        return;
    auto heartbeat = pb_ha_heartbeat_new(arena);
    heartbeat->incarnation = lrm->incarnation;
    heartbeat->sequence = lock->sequence;
    heartbeat->has_armed = heartbeat->armed = lock->armed;
    view->lock = atl_arena_copy(arena, &lock->lock, sizeof lock->lock);
    view->lock_revision = atl_revision_new_message(arena, lock->lock_revision);
    view->heartbeat = heartbeat;
    view->heartbeat_revision = atl_revision_new_message(arena, lock->revision);
}

void lrm_lock_view(struct lrm *lrm, Atoll__Ha__V1__LrmView *view, struct atl_arena *arena)
{
    struct lrm_lock *lock = &lrm->lock;
    bool current = atl_tree_cache_reach(lrm->tree_cache, lock->revision);
    if (lock->known && !current) {
        read_from_reply(lrm, view, arena);
    } else {
        read_from_cache(lrm, view, arena);
        /* If another process has taken the lock, stop feeding until a new lock is acquired. */
        bool ours = view->lock != NULL && !view->lock->fenced && view->lock->incarnation == lrm->incarnation;
        if (lock->has_renewed && current && !ours && view->lock != NULL && !lock->in_flight)
            lock->lost = true;
    }
    pb_ha_lrm_view_set_in_flight(
        view, lock->in_flight || (!lock->known && !current)); /* the conflicting write is not cached yet */
    view->has_releasing = view->releasing = lock->releasing;
    view->has_renewed_ms = lock->has_renewed;
    view->renewed_ms = lock->renewed_ms;
    pb_ha_lrm_view_set_lost(view, lock->lost);
    view->has_attempted_ms = lock->attempted_ms != 0;
    view->attempted_ms = lock->attempted_ms;
}

uint64_t lrm_lock_good_until(const struct lrm *lrm, const Atoll__Ha__V1__LrmView *view, uint32_t horizon_ms)
{
    uint32_t promised = view->lock->feed_horizon_ms;
    return lrm->lock.renewed_ms + (horizon_ms < promised ? horizon_ms : promised);
}

bool lrm_lock_waits(struct lrm *lrm)
{
    if (lrm->lock.waits && atl_tree_cache_reach(lrm->tree_cache, lrm->lock.revision))
        lrm->lock.waits = false;
    return lrm->lock.waits;
}

void lrm_lock_done(struct lrm *lrm)
{
    atl_arena_done(&lrm->lock.arena);
}
