/* Turns the changes of a round into transactions of at most 100 compares and 100 operations each. */
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/crm_internal.h"
#include "ha/paths.h"
#include "ha/txn.h"

constexpr int TXN_MAX = 100;
constexpr int BYTES_MAX = 700000;

/* Transactions that all compare the same files first. */
struct batch {
    struct crm_round *round;
    const struct crm_node *node; /* compare this node's lock; NULL: none */
    struct atl_ha_txn txn;
    bool open;
    size_t bytes;
};

static void close_batch(struct batch *batch)
{
    struct crm_round *round = batch->round;
    Atoll__Ha__V1__ManagerPlan *plan = round->plan;
    if (!batch->open)
        return;
    pb_ha_manager_plan_add_txn(plan, round->arena, &round->txn_capacity, batch->txn.request);
    batch->open = false;
}

static const char *path_of(const struct crm_round *round, const char *folder, const char *name)
{
    return atl_arena_format(round->arena, "%s%s", folder, name);
}

/* Returns a transaction with the requested space left, starting a new one if necessary. */
static struct atl_ha_txn *reserve_txn(struct batch *batch, size_t compares, size_t operations, size_t bytes)
{
    struct crm_round *round = batch->round;
    const Atoll__Store__V1__TxnRequest *request = batch->txn.request;
    if (batch->open && (request->n_compare + compares > TXN_MAX ||
                        request->n_operation + operations > TXN_MAX || batch->bytes + bytes > BYTES_MAX))
        close_batch(batch);
    if (!batch->open) {
        batch->txn = atl_ha_txn_begin(round->arena);
        batch->open = true;
        batch->bytes = 0;
        atl_ha_txn_compare(&batch->txn, ATL_HA_MANAGER, round->view->manager_revision);
        if (batch->node != NULL)
            atl_ha_txn_compare(&batch->txn, path_of(round, ATL_HA_LOCK, batch->node->name),
                               batch->node->view->lock == NULL ? NULL : batch->node->view->lock_revision);
    }
    batch->bytes += bytes;
    return &batch->txn;
}

/* --- resources --- */

static void write_guest(struct batch *batch, const struct crm_guest *guest)
{
    struct crm_round *round = batch->round;
    const Atoll__Ha__V1__GuestView *view = guest->view;
    bool moves = guest->recovered && guest->move_to != CRM_NOWHERE;
    struct atl_ha_txn *txn =
        reserve_txn(batch, 2, 2, protobuf_c_message_get_packed_size(&guest->record->base));
    const char *path = path_of(round, ATL_HA_RESOURCE_RECORD, guest->sid);
    atl_ha_txn_compare(txn, path, view->service == NULL ? NULL : view->service_revision);
    if (moves) {
        const char *folder = crm_is(view->type, "vm") ? "qemu-server" : "lxc";
        const char *from =
            atl_arena_format(round->arena, "nodes/%s/%s/%" PRIu32 ".conf", view->node, folder, view->vmid);
        const char *to = atl_arena_format(round->arena, "nodes/%s/%s/%" PRIu32 ".conf",
                                          round->node[guest->move_to].name, folder, view->vmid);
        if (view->revision != NULL)
            atl_ha_txn_compare(txn, from, view->revision);
        atl_ha_txn_rename(txn, from, to);
    }
    atl_ha_txn_put(txn, path, &guest->record->base);
}

/* Deletes the records of guests that are no longer resources. */
static void write_removed(struct batch *batch)
{
    struct crm_round *round = batch->round;
    for (size_t i = 0; i < round->guest_count; i++) {
        const struct crm_guest *guest = &round->guest[i];
        if (guest->view->service == NULL || guest->view->resource != NULL)
            continue;
        struct atl_ha_txn *txn = reserve_txn(batch, 1, 1, 0);
        const char *path = path_of(round, ATL_HA_RESOURCE_RECORD, guest->sid);
        atl_ha_txn_compare(txn, path, guest->view->service_revision);
        atl_ha_txn_delete(txn, path);
        (void)crm_decide(round, guest->sid, guest->view->node, "forget", "removed from high availability");
    }
    const Atoll__Ha__V1__ManagerView *view = round->view;
    for (size_t i = 0; i < view->n_orphan && i < view->n_orphan_sid; i++) {
        struct atl_ha_txn *txn = reserve_txn(batch, 1, 1, 0);
        const char *path = path_of(round, ATL_HA_RESOURCE_RECORD, view->orphan_sid[i]);
        if (i < view->n_orphan_revision)
            atl_ha_txn_compare(txn, path, view->orphan_revision[i]);
        atl_ha_txn_delete(txn, path);
        (void)crm_decide(round, view->orphan_sid[i], view->orphan[i]->node, "forget",
                         "the guest no longer exists");
    }
}

/* --- nodes --- */

/* A node counts as fenced until it is back. */
static bool is_fenced(const struct crm_node *node)
{
    const Atoll__Ha__V1__NodeRecord *before = node->view->record;
    return node->recovery_reason == CRM_RECOVERY_REASON_TAKEOVER ||
           node->recovery_reason == CRM_RECOVERY_REASON_FENCED ||
           (before != NULL && before->fenced && !crm_node_is_back(node));
}

static void write_node_record(struct crm_round *round, struct atl_ha_txn *txn, const struct crm_node *node)
{
    auto record = pb_ha_node_record();
    const char *path = path_of(round, ATL_HA_NODE, node->name);
    record.state = atl_arena_strdup(round->arena, node->state);
    record.has_maintenance = record.maintenance = node->maintenance;
    record.has_fenced = record.fenced = is_fenced(node);
    record.has_since = round->view->has_wall;
    record.since = round->view->wall;
    atl_ha_txn_compare(txn, path, node->view->record == NULL ? NULL : node->view->record_revision);
    atl_ha_txn_put(txn, path, &record.base);
}

static bool is_record_current(const struct crm_node *node)
{
    const Atoll__Ha__V1__NodeRecord *record = node->view->record;
    return record != NULL && crm_is(record->state, node->state) &&
           (record->maintenance != 0) == node->maintenance && (record->fenced != 0) == is_fenced(node);
}

static void write_take_over(struct crm_round *round, const struct crm_node *node)
{
    struct batch batch = {.round = round, .node = node};
    const Atoll__Ha__V1__NodeView *view = node->view;
    struct atl_ha_txn *txn = reserve_txn(&batch, 4, 2, 0);
    const char *heartbeat = path_of(round, ATL_HA_HEARTBEAT, node->name);
    atl_ha_txn_compare(txn, heartbeat, view->heartbeat == NULL ? NULL : view->heartbeat_revision);
    Atoll__Ha__V1__NodeLock lock = *view->lock;
    pb_ha_node_lock_set_fenced(&lock, true);
    lock.incarnation = round->view->incarnation;
    atl_ha_txn_put(txn, path_of(round, ATL_HA_LOCK, node->name), &lock.base);
    write_node_record(round, txn, node);
    for (int i = node->first_recovered; i != CRM_NOWHERE; i = round->guest[i].next_recovered)
        write_guest(&batch, &round->guest[i]);
    close_batch(&batch);
    round->plan->wake_ms = 1;
}

static void write_recovered(struct crm_round *round, const struct crm_node *node)
{
    struct batch batch = {.round = round, .node = node};
    for (int i = node->first_recovered; i != CRM_NOWHERE; i = round->guest[i].next_recovered)
        write_guest(&batch, &round->guest[i]);
    if (node->recovery_reason == CRM_RECOVERY_REASON_FENCED && !node->left_over) {
        struct atl_ha_txn *txn = reserve_txn(&batch, 0, 2, 0);
        atl_ha_txn_delete(txn, path_of(round, ATL_HA_LOCK, node->name));
        if (node->view->heartbeat != NULL)
            atl_ha_txn_delete(txn, path_of(round, ATL_HA_HEARTBEAT, node->name));
        (void)crm_decide(round, NULL, node->name, "release its lock", "all recoverable guests are recovered");
    }
    close_batch(&batch);
}

static bool has_resources(const struct crm_round *round, const struct crm_node *node)
{
    for (size_t i = 0; i < round->guest_count; i++)
        if (round->guest[i].record != NULL && round->guest[i].at == (int)(node - round->node))
            return true;
    return false;
}

static void write_node(struct batch *batch, const struct crm_node *node)
{
    struct crm_round *round = batch->round;
    const Atoll__Ha__V1__NodeView *view = node->view;
    if (view->removed && view->lock == NULL && !has_resources(round, node)) {
        struct atl_ha_txn *txn = reserve_txn(batch, 0, 3, 0);
        if (view->record != NULL)
            atl_ha_txn_delete(txn, path_of(round, ATL_HA_NODE, node->name));
        if (view->report != NULL)
            atl_ha_txn_delete(txn, path_of(round, ATL_HA_LRM, node->name));
        if (view->heartbeat != NULL)
            atl_ha_txn_delete(txn, path_of(round, ATL_HA_HEARTBEAT, node->name));
        (void)crm_decide(round, NULL, node->name, "forget", "the node was removed from the cluster");
    } else if (!is_record_current(node) && node->recovery_reason != CRM_RECOVERY_REASON_TAKEOVER) {
        write_node_record(round, reserve_txn(batch, 1, 1, 0), node);
        (void)crm_decide(round, NULL, node->name, node->state, "%s",
                         node->why_not ?: "the node accepts resources");
    }
}

/* --- the rest --- */

static void write_arm(struct batch *batch)
{
    struct crm_round *round = batch->round;
    auto arm = pb_ha_arm();
    if (!round->arm_changed)
        return;
    arm.state = atl_arena_strdup(round->arena, round->arm);
    arm.resource_mode = crm_is(round->arm, "armed") ? NULL : atl_arena_strdup(round->arena, round->mode);
    struct atl_ha_txn *txn = reserve_txn(batch, 1, 1, 0);
    atl_ha_txn_compare(txn, ATL_HA_ARM, round->view->arm == NULL ? NULL : round->view->arm_revision);
    atl_ha_txn_put(txn, ATL_HA_ARM, &arm.base);
}

static void write_moves(struct batch *batch)
{
    struct crm_round *round = batch->round;
    const Atoll__Ha__V1__ManagerView *view = round->view;
    auto moves = pb_ha_moves();
    if (round->new_move == NULL)
        return;
    moves.move = atl_arena_array(round->arena, Atoll__Ha__V1__Move *, view->n_recent + 1);
    for (size_t i = 0; i < view->n_recent; i++)
        if (view->recent[i]->time > crm_wall(round) - 3600)
            moves.move[moves.n_move++] = view->recent[i];
    moves.move[moves.n_move++] = round->new_move;
    atl_ha_txn_put(reserve_txn(batch, 0, 1, 0), ATL_HA_MOVES, &moves.base);
}

static void write_requests(struct batch *batch)
{
    struct crm_round *round = batch->round;
    for (size_t i = 0; i < round->view->n_request; i++) {
        if (!round->request_done[i])
            continue;
        struct atl_ha_txn *txn = reserve_txn(batch, 1, 1, 0);
        const char *path = path_of(round, ATL_HA_REQUEST, round->request[i]->id);
        if (round->request[i]->revision != NULL)
            atl_ha_txn_compare(txn, path, round->request[i]->revision);
        atl_ha_txn_delete(txn, path);
    }
}

void crm_write(struct crm_round *round)
{
    struct batch batch = {.round = round};
    for (size_t i = 0; i < round->node_count; i++)
        if (round->node[i].recovery_reason == CRM_RECOVERY_REASON_TAKEOVER)
            write_take_over(round, &round->node[i]);
    for (size_t i = 0; i < round->node_count; i++)
        if (round->node[i].recovery_reason != CRM_RECOVERY_REASON_TAKEOVER)
            write_recovered(round, &round->node[i]);
    for (size_t i = 0; i < round->guest_count; i++)
        if (round->guest[i].changed && !round->guest[i].recovered && round->guest[i].view->resource != NULL)
            write_guest(&batch, &round->guest[i]);
    write_removed(&batch);
    for (size_t i = 0; i < round->node_count; i++)
        write_node(&batch, &round->node[i]);
    write_arm(&batch);
    write_moves(&batch);
    write_requests(&batch);
    close_batch(&batch);
}
