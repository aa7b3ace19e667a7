/* The rules for changes that arrive through /etc/pve. */
#include "core/mount/guard.h"

#include <string.h>

#include "atoll/ha/v1/state.atl.h"
#include "atoll/ha/v1/state.pb-c.h"
#include "core/cluster/corosync_conf.h"
#include "core/import/document.h"
#include "core/import/holds.h"
#include "core/tree/lock.h"
#include "ha/paths.h"
#include "pure/codec/codec.h"
#include "pure/config/files.h"
#include "pure/guest/import_lock.h"

static const void *read_record(const struct config_tree *tree, const struct atl_message *table,
                               const char *path, struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, path);
    return file != NULL ? atl_unpack(table, file->bytes, file->size, arena) : NULL;
}

/* The manager also takes the lock of a node without a running watchdog. That stops no guest. */
static bool is_fenced(const struct config_tree *tree, const char *node, struct atl_arena *arena)
{
    const Atoll__Ha__V1__NodeRecord *record =
        read_record(tree, &atl_msg_ha_v1_NodeRecord, atl_arena_format(arena, ATL_HA_NODE "%s", node), arena);
    const Atoll__Ha__V1__Heartbeat *heartbeat = read_record(
        tree, &atl_msg_ha_v1_Heartbeat, atl_arena_format(arena, ATL_HA_HEARTBEAT "%s", node), arena);
    return record != NULL && record->fenced && (heartbeat == NULL || heartbeat->armed);
}

static void require_unchanged(const struct config_tree *tree, const char *path, struct config_txn *txn,
                              struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, path);
    struct config_compare *compares = atl_arena_array(arena, struct config_compare, txn->compare_count + 1);
    for (size_t i = 0; i < txn->compare_count; i++)
        compares[i] = txn->compares[i];
    compares[txn->compare_count++] =
        (struct config_compare){.kind = file != NULL ? CONFIG_AT_REVISION : CONFIG_ABSENT,
                                .path = path,
                                .epoch = tree->epoch,
                                .number = file != NULL ? file->number : 0};
    txn->compares = compares;
}

static enum atl_code check_leaving(struct config_stranded guest, const struct config_guest_path *from,
                                   int64_t now_ms, struct config_txn *txn, struct atl_arena *arena,
                                   struct atl_error *err)
{
    const char *lock = atl_arena_format(arena, "guest-%" PRIu32, from->vmid);
    guest.vmid = from->vmid;
    guest.node_is_off =
        is_fenced(guest.tree, from->node, arena) ||
        config_lock_is_held(guest.tree, atl_arena_format(arena, "node-off-%s", from->node), now_ms, arena);
    if (!guest.node_is_off && config_lock_is_held(guest.tree, lock, now_ms, arena))
        return atl_fail(err, ATL_E_STATE, NULL, "the lock of guest %u is taken", from->vmid);
    require_unchanged(guest.tree, atl_arena_format(arena, CONFIG_LOCK_FOLDER "%s", lock), txn, arena);
    return config_stranded_release(&guest, arena, err);
}

/* A node that misses its name in this file leaves the cluster. */
static enum atl_code check_corosync(const struct config_tree *tree, const struct config_op *op,
                                    struct atl_arena *arena, struct atl_error *err)
{
    const struct config_file *file = config_tree_get(tree, op->path);
    struct config_corosync old;
    struct config_corosync new;
    if (file == NULL || op->kind != CONFIG_PUT || op->size == 0)
        return atl_fail(err, ATL_E_DENIED, "path", "only 'atoll cluster' creates or removes corosync.conf");
    ATL_TRY(config_corosync_read(memcpy(atl_arena_alloc(arena, op->size + 1), op->bytes, op->size), op->size,
                                 arena, &new, err));
    if (config_corosync_read((const char *)file->bytes, file->size, arena, &old, NULL) != ATL_OK)
        return ATL_OK;
    size_t kept = 0;
    for (size_t i = 0; i < old.count; i++)
        kept += config_corosync_find(&new, old.nodes[i].name) != NULL;
    if (kept != old.count || kept != new.count)
        return atl_fail(err, ATL_E_DENIED, "content", "only 'atoll cluster' adds or removes nodes");
    return ATL_OK;
}

/* Returns only the settings that are in force, so a comment or an overridden line does not count. */
static const struct config_doc *read_settings(const char *path, const void *bytes, size_t size,
                                              struct atl_arena *arena)
{
    ATL_FREE_AT_EXIT char *plain = atl_file_plain(path, size > 0 ? bytes : "", size);
    return config_doc_read(path, plain, strlen(plain), arena);
}

static bool has_import_lock(const char *path, const void *bytes, size_t size, struct atl_arena *arena)
{
    return atl_text_is(config_entry_get(read_settings(path, bytes, size, arena)->entries[0], "lock"),
                       ATL_IMPORT_LOCK);
}

static enum atl_code check_waiting_guest(const struct config_tree *tree, const struct config_op *put,
                                         uint32_t vmid, struct atl_arena *arena, struct atl_error *err)
{
    const struct config_file *old = config_tree_guest(tree, vmid);
    if (old != NULL && !has_import_lock(old->path, old->bytes, old->size, arena))
        return ATL_OK;
    if (has_import_lock(put->path, put->bytes, put->size, arena))
        return ATL_OK;
    const struct config_holds holds = config_holds_read(tree, arena);
    if (!config_holds_find(&holds, "guest", atl_arena_format(arena, "%" PRIu32, vmid), NULL))
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, "content",
                    "guest %" PRIu32 " must keep 'lock: import'; " ATL_IMPORT_ADVICE, vmid);
}

static enum atl_code check_waiting_storages(const struct config_tree *tree, const struct config_op *op,
                                            struct atl_arena *arena, struct atl_error *err)
{
    const struct config_file *file = config_tree_get(tree, op->path);
    if (file == NULL)
        return ATL_OK;
    const struct config_doc *old = read_settings(file->path, file->bytes, file->size, arena);
    const struct config_doc *new = read_settings(op->path, op->bytes, op->size, arena);
    for (size_t i = 0; i < old->count; i++)
        if (config_entry_is_on(old->entries[i], "imported") &&
            !config_entry_is_on(config_doc_find(new, old->entries[i]->id), "imported"))
            return atl_fail(err, ATL_E_DENIED, "content",
                            "storage '%s' must keep 'imported 1'; " ATL_IMPORT_ADVICE, old->entries[i]->id);
    return ATL_OK;
}

/* Only the confirmation or the cancellation ends the wait of an import. */
static enum atl_code check_waiting(const struct config_tree *tree, const struct config_op *op,
                                   struct atl_arena *arena, struct atl_error *err)
{
    const struct config_guest_path guest = config_guest_path(op->path);
    if (config_tree_get(tree, CONFIG_HOLDS_PATH) == NULL)
        return ATL_OK;
    if (strcmp(op->path, CONFIG_HOLDS_PATH) == 0)
        return atl_fail(err, ATL_E_DENIED, "path", "only 'atoll import' changes " CONFIG_HOLDS_PATH);
    if (strcmp(op->path, "storage.cfg") == 0)
        return check_waiting_storages(tree, op, arena, err);
    if (op->kind == CONFIG_PUT && guest.type != CONFIG_NO_GUEST)
        return check_waiting_guest(tree, op, guest.vmid, arena, err);
    return ATL_OK;
}

enum atl_code config_mount_guard(const struct config_stranded *cluster, int64_t now_ms,
                                 struct config_txn *txn, struct atl_arena *arena, struct atl_error *err)
{
    for (size_t i = 0; i < txn->op_count; i++) {
        const struct config_op *op = &txn->ops[i];
        const struct config_guest_path guest = config_guest_path(op->path);
        if (op->kind == CONFIG_RENAME)
            return atl_fail(err, ATL_E_DENIED, "kind", "config-fs must move a file with a delete and a put");
        if (strcmp(op->path, "corosync.conf") == 0)
            ATL_TRY(check_corosync(cluster->tree, op, arena, err));
        else if (op->kind == CONFIG_DELETE && guest.type != CONFIG_NO_GUEST)
            ATL_TRY(check_leaving(*cluster, &guest, now_ms, txn, arena, err));
        else
            ATL_TRY(check_waiting(cluster->tree, op, arena, err));
    }
    return ATL_OK;
}
