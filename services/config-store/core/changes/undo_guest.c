/* Plans the update that gives a guest its former settings. */
#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "core/changes/sheets.h"
#include "core/changes/undo.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct guest_undo {
    struct config_undo *undo;
    const struct atl_message *table;
    uint32_t vmid;
    const struct config_sheet *now; /* the settings, on the side CONFIG_AFTER */
};

static const char *value_now(const struct guest_undo *guest, const char *key)
{
    const struct config_value *value = atl_map_get(&guest->now->values, key);
    return value != NULL && value->lines[CONFIG_AFTER].count > 0 ? value->lines[CONFIG_AFTER].items[0] : NULL;
}

static const char *volume_in(const struct guest_undo *guest, const char *key, const char *value)
{
    return config_own_volume(guest->table, key, value, guest->vmid, guest->undo->arena);
}

static const char *size_in(const char *value, struct atl_arena *arena)
{
    const char *size = strstr(value, ",size=");
    return size != NULL ? atl_arena_strndup(arena, size, 1 + strcspn(size + 1, ",")) : NULL;
}

static enum atl_code check_disk(const struct guest_undo *guest, const Atoll__Changes__V1__Difference *change,
                                struct atl_error *err)
{
    struct config_undo *undo = guest->undo;
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    const char *volume = volume_in(guest, change->key, change->before);
    if (volume == NULL)
        return ATL_OK;
    if (atl_text_is(volume, volume_in(guest, change->key, change->after)) &&
        !atl_text_is(size_in(change->before, undo->arena), size_in(change->after, undo->arena)))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-disk-resized", "cannot undo the change: the disk %s was resized"),
                        volume);

    for (size_t i = 0; !atl_list_has(&undo->awaited, volume) && i < guest->now->values.count; i++) {
        const char *other = guest->now->values.items[i].key;
        if (!atl_text_begins(other, "unused") &&
            ATL_FIND_POINTER(entry->difference, entry->n_difference, key, other) == NULL &&
            atl_text_is(volume, volume_in(guest, other, value_now(guest, other))))
            return atl_fail(
                err, ATL_E_STATE, NULL,
                ATL_CODED("undo-disk-attached", "cannot undo the change: the disk %s is now attached as %s"),
                volume, other);
    }
    atl_list_add(&undo->volumes, volume, undo->arena);
    if (change->after == NULL)
        undo->reattaching_vmid = guest->vmid;
    return ATL_OK;
}

/* A cloud-init drive is deleted with its setting, and has no data of its own. So the undo makes a new one. */
static const char *renew_cloud_init(const struct guest_undo *guest,
                                    const Atoll__Changes__V1__Difference *change)
{
    const char *volume = volume_in(guest, change->key, change->before);
    if (volume == NULL || strstr(volume, "-cloudinit") == NULL ||
        atl_text_is(volume, volume_in(guest, change->key, change->after)))
        return NULL;
    return atl_arena_format(guest->undo->arena, "%.*s:cloudinit%s", (int)strcspn(volume, ":"), volume,
                            atl_text_ends(volume, ".raw") ? ",format=raw" : "");
}

static enum atl_code restore_setting(const struct guest_undo *guest,
                                     const Atoll__Changes__V1__Difference *change, struct atl_list *removed,
                                     struct atl_error *err)
{
    const char *now = value_now(guest, change->key);
    if (change->hidden ? now == NULL : !atl_text_is(now, change->after))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-setting-changed", "cannot undo the change: the setting '%s' was changed again"),
            change->key);
    const char *renewed = renew_cloud_init(guest, change);
    if (renewed == NULL)
        ATL_TRY(check_disk(guest, change, err));
    if (change->before != NULL)
        config_undo_add(guest->undo, change->key, renewed ?: change->before);
    else
        atl_list_add(removed, change->key, guest->undo->arena);
    return ATL_OK;
}

enum atl_code config_undo_plan_guest(struct config_undo *undo, const struct config_tree *tree,
                                     struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    const struct config_file *file = config_changes_guest_file(tree, entry->object);
    if (file == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-guest-deleted", "cannot undo the change: the guest was deleted"));

    const struct config_guest_path path = config_guest_path(file->path);
    const struct config_changed_file whole = {file->path,
                                              {[CONFIG_AFTER] = {(const char *)file->bytes, file->size}}};
    struct config_sheets sheets = {.arena = undo->arena};
    struct atl_list removed = {0};
    char digest[ATL_DIGEST_SIZE];
    (void)config_read_guest(&sheets, &whole);
    const struct guest_undo guest = {.undo = undo,
                                     .table = path.type == CONFIG_QEMU ? &atl_msg_qemu_v1_Config
                                                                       : &atl_msg_lxc_v1_Config,
                                     .vmid = path.vmid,
                                     .now = config_sheet_of(&sheets, entry->object, NULL)};
    for (size_t i = 0; i < entry->n_difference; i++)
        if (!atl_text_begins(entry->difference[i]->key, "unused")) /* deleting that key deletes the disk */
            ATL_TRY(restore_setting(&guest, entry->difference[i], &removed, err));

    undo->rpc =
        path.type == CONFIG_QEMU ? &atl_rpc_qemu_v1_Qemu_UpdateConfig : &atl_rpc_lxc_v1_Lxc_UpdateConfig;
    undo->node = atl_arena_strdup(undo->arena, path.node);
    atl_digest((const char *)file->bytes, file->size, digest);
    config_undo_add(undo, "node", undo->node);
    config_undo_add(undo, "vmid", strchr(entry->object, '/') + 1);
    config_undo_add(undo, "digest", digest);
    if (removed.count > 0)
        config_undo_add(undo, "delete", atl_list_to_text(&removed, undo->arena));
    return ATL_OK;
}
