/* Guests under high availability change only while their node holds its lock. */
#include "core/tree/ha_guard.h"

#include <string.h>

#include "atoll/ha/v1/state.atl.h"
#include "atoll/ha/v1/state.pb-c.h"
#include "ha/paths.h"
#include "pure/codec/codec.h"

struct guard_op {
    const struct config_tree *tree;
    struct atl_arena *arena;
    struct config_ha_guarded *guarded;
    struct atl_error *err;
};

static const ProtobufCMessage *message_at(const struct guard_op *guard_op, const struct atl_message *table,
                                          const char *path)
{
    const struct config_file *file = config_tree_get(guard_op->tree, path);
    return file != NULL ? atl_unpack(table, file->bytes, file->size, guard_op->arena) : NULL;
}

/* Returns the HA manager's record of a guest, or NULL if HA does not manage the guest. */
static const Atoll__Ha__V1__ResourceRecord *find_resource(const struct guard_op *guard_op,
                                                          const struct config_guest_path *guest)
{
    const char *path = atl_arena_format(guard_op->arena, ATL_HA_RESOURCE_RECORD "%s:%" PRIu32,
                                        guest->type == CONFIG_QEMU ? "vm" : "ct", guest->vmid);
    const Atoll__Ha__V1__ResourceRecord *resource =
        (const void *)message_at(guard_op, &atl_msg_ha_v1_ResourceRecord, path);
    return resource != NULL && strcmp(resource->state, "ignored") != 0 ? resource : NULL;
}

static enum atl_code add_compare(const struct guard_op *guard_op, const char *path)
{
    struct config_ha_guarded *guarded = guard_op->guarded;
    const struct config_file *file = config_tree_get(guard_op->tree, path);
    for (size_t i = 0; i < guarded->count; i++)
        if (strcmp(guarded->compares[i].path, path) == 0)
            return ATL_OK;
    if (guarded->count == CONFIG_TXN_COMPARES_MAX)
        return atl_fail(guard_op->err, ATL_E_LIMIT, NULL, "too many HA guests in one transaction");
    guarded->compares[guarded->count++] =
        (struct config_compare){.kind = file != NULL ? CONFIG_AT_REVISION : CONFIG_ABSENT,
                                .path = path,
                                .epoch = guard_op->tree->epoch,
                                .number = file != NULL ? file->number : 0};
    return ATL_OK;
}

static enum atl_code guard_node(const struct guard_op *guard_op, const char *node, bool must_hold)
{
    const char *path = atl_arena_format(guard_op->arena, ATL_HA_LOCK "%s", node);
    const Atoll__Ha__V1__NodeLock *lock = (const void *)message_at(guard_op, &atl_msg_ha_v1_NodeLock, path);
    if (lock != NULL && lock->fenced)
        return atl_fail(guard_op->err, ATL_E_STATE, NULL,
                        "node '%s' is fenced, its guests are being recovered: try again later", node);
    if (lock == NULL && must_hold)
        return atl_fail(guard_op->err, ATL_E_STATE, NULL,
                        "node '%s' does not hold its HA lock: HA guests must not run there", node);
    const char *heartbeat_path = atl_arena_format(guard_op->arena, ATL_HA_HEARTBEAT "%s", node);
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        (const void *)message_at(guard_op, &atl_msg_ha_v1_Heartbeat, heartbeat_path);
    bool may_run_guests = heartbeat != NULL && (heartbeat->armed || heartbeat->unwatched) && lock != NULL &&
                          heartbeat->incarnation == lock->incarnation;
    if (must_hold && !may_run_guests)
        return atl_fail(guard_op->err, ATL_E_STATE, NULL,
                        "the watchdog of node '%s' is not running yet: HA guests must not run there", node);
    return add_compare(guard_op, path);
}

static bool may_run(const Atoll__Ha__V1__ResourceRecord *resource)
{
    static const char *const idle[] = {
        "stopped", "error", "freeze", "recovery", "fence", "relocate", "request_start_balance", NULL};
    for (const char *const *state = idle; *state != NULL; state++)
        if (strcmp(resource->state, *state) == 0)
            return false;
    return true;
}

enum atl_code config_ha_guard(const struct config_tree *tree, const struct config_txn *txn,
                              struct atl_arena *arena, struct config_ha_guarded *ret_guarded,
                              struct atl_error *err)
{
    const struct guard_op guard_op = {.tree = tree, .arena = arena, .guarded = ret_guarded, .err = err};
    ret_guarded->compares = atl_arena_array(arena, struct config_compare, CONFIG_TXN_COMPARES_MAX);
    ret_guarded->count = txn->compare_count;
    if (txn->compare_count > 0)
        memcpy(ret_guarded->compares, txn->compares, txn->compare_count * sizeof *txn->compares);
    for (size_t i = 0; i < txn->op_count; i++) {
        const struct config_op *op = &txn->ops[i];
        struct config_guest_path from = config_guest_path(op->path);
        struct config_guest_path to = config_guest_path(op->kind == CONFIG_RENAME ? op->to : op->path);
        const Atoll__Ha__V1__ResourceRecord *resource =
            from.type != CONFIG_NO_GUEST ? find_resource(&guard_op, &from) : NULL;
        if (resource == NULL)
            continue;
        ATL_TRY(guard_node(&guard_op, from.node, false));
        if (to.type != CONFIG_NO_GUEST && strcmp(from.node, to.node) != 0)
            ATL_TRY(guard_node(&guard_op, to.node, may_run(resource)));
    }
    return ATL_OK;
}
