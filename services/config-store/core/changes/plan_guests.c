/* Plans the steps of an undo that use the bin: whole guests, their disks, backups and files; see plan.h. */
#include <stdlib.h>
#include <string.h>

#include "atoll/bin/v1/bin.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "core/changes/plan.h"
#include "core/changes/sheets.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "pure/guest/bin.h"
#include "pure/storage/volid.h"

/* The id of an entry of the bin begins with that of its guest. */
static uint32_t vmid_of(const struct config_effect *effect)
{
    return (uint32_t)strtoul(strchr(effect->stored->entry->object, '/') + 1, NULL, 10);
}

/* vmid is 0 if the guest does not exist. */
static struct config_guest_path locate_guest(const struct config_reversal *plan, uint32_t vmid)
{
    const struct config_file *file = vmid != 0 ? config_tree_guest(plan->tree, vmid) : NULL;
    return file != NULL ? config_guest_path(file->path) : (struct config_guest_path){};
}

static struct config_step *add_guest_call(struct config_reversal *plan, const struct config_effect *effect,
                                          const struct atl_rpc *const rpcs[2], const char *code,
                                          enum config_rank rank)
{
    const struct config_guest_path guest = locate_guest(plan, vmid_of(effect));
    struct config_step *step = config_reversal_add(
        plan, effect, guest.vmid != 0 ? rpcs[guest.type != CONFIG_QEMU] : NULL, code, rank);
    step->item.vmid = vmid_of(effect);
    step->call.node = atl_arena_strdup(plan->arena, guest.node);
    config_undo_add(&step->call, "node", step->call.node);
    config_undo_add(&step->call, "vmid", strchr(effect->stored->entry->object, '/') + 1);
    return step;
}

/* --- entries of the bin --- */

/* Returns the entry with which the action has put something into the bin, or NULL. */
static const Atoll__Changes__V1__Entry *deposit_of(const struct config_reversal *plan,
                                                   const struct config_effect *effect)
{
    const Atoll__Changes__V1__Entry *first = plan->history->entries.items[effect->first].stored->entry;
    const bool was_dropped =
        effect->was_deleted ||
        (effect->end != NULL && config_entry_value(effect->end, CONFIG_BIN_UNUSED) != NULL);
    return atl_text_begins(first->object, "bin/") && effect->was_created && !was_dropped ? first : NULL;
}

static bool holds_guest(const Atoll__Changes__V1__Entry *entry)
{
    const char *type = config_entry_value(entry, "type");
    return atl_text_is(type, "qemu") || atl_text_is(type, "lxc");
}

static const Atoll__Bin__V1__Record *read_record(const struct config_reversal *plan,
                                                 const struct config_file *file)
{
    return file != NULL ? atl_bin_read(file->path, file->bytes, file->size, plan->arena) : NULL;
}

static struct config_step *add_restore(struct config_reversal *plan, const struct config_effect *effect,
                                       const Atoll__Bin__V1__Record *record)
{
    struct config_step *step =
        config_reversal_add(plan, effect, &atl_rpc_bin_v1_Bin_Restore, "returns", CONFIG_RANK_BIN);
    step->item.vmid = record->vmid;
    step->item.name = atl_bin_is_guest(record) ? atl_arena_format(plan->arena, "guest/%" PRIu32, record->vmid)
                      : record->n_volume > 1 ? atl_arena_format(plan->arena, "%s and %zu more", record->name,
                                                                record->n_volume - 1)
                      : record->n_store_snapshot > 1
                          ? atl_arena_format(plan->arena, "%s and %zu more", record->store_snapshot[0],
                                             record->n_store_snapshot - 1)
                      : record->n_store_snapshot > 0 ? record->store_snapshot[0]
                                                     : record->name;
    step->detail = record->id;
    step->ends_plan = atl_bin_is_volume(record) || atl_bin_is_guest(record);
    config_undo_add(&step->call, "entry", record->id);
    return step;
}

/*
 * Returns the file of the entry in the bin. If its content has come back, and the undo of that has put it
 * into the bin again, it has a newer entry. Sets *is_back if an undo of this action has brought that one
 * back.
 */
static const char *follow_entry(const struct config_reversal *plan, const struct config_effect *effect,
                                bool *is_back)
{
    const struct config_history *history = plan->history;
    const Atoll__Changes__V1__Entry *first = history->entries.items[effect->first].stored->entry;
    const char *path = first->object;
    bool has_left = false;
    for (size_t i = effect->first + 1;
         effect->end == NULL && holds_guest(first) && i < history->entries.count; i++) {
        const Atoll__Changes__V1__Entry *later = history->entries.items[i].stored->entry;
        if (strcmp(later->object, path) == 0 && strcmp(later->action, "delete") == 0) {
            has_left = config_entry_value(later, CONFIG_BIN_RETURNED) != NULL;
            *is_back = has_left && atl_text_is(later->undoes, plan->action->id);
        } else if (has_left && !*is_back && later->undoes != NULL && strcmp(later->action, "create") == 0 &&
                   holds_guest(later) && strncmp(later->object, path, strcspn(path, "-") + 1) == 0) {
            path = later->object;
            has_left = false;
        }
    }
    return path;
}

/* Adds the step that brings the entry back. *ret_step stays NULL if that is done already. */
static enum atl_code plan_restore(struct config_reversal *plan, const struct config_effect *effect,
                                  struct config_step **ret_step, struct atl_error *err)
{
    bool is_back = false;
    const char *path = follow_entry(plan, effect, &is_back);
    const Atoll__Bin__V1__Record *record = read_record(plan, config_tree_get(plan->tree, path));
    if (effect->is_void || is_back ||
        (effect->end != NULL && config_entry_value(effect->end, CONFIG_BIN_RETURNED) != NULL))
        return ATL_OK;
    if (record == NULL || effect->end != NULL || atl_bin_state_of(record) == ATL_BIN_REMOVING)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-left-bin",
                      "cannot undo the action: entry %s has left the bin, or was already brought back"),
            strchr(path, '/') + 1);
    if (atl_bin_state_of(record) != ATL_BIN_KEPT)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-in-transit",
                                  "cannot undo the action yet: entry %s is on its way into the bin or back"),
                        record->id);
    *ret_step = add_restore(plan, effect, record);
    return ATL_OK;
}

static void aim_at_guest(const struct config_reversal *plan, struct config_step *step)
{
    const struct config_guest_path guest = locate_guest(plan, step->item.vmid);
    if (guest.vmid != 0)
        config_undo_add(&step->call, "target", guest.node);
}

/* The file that has the name now goes into the bin, so it must be the one that this action has put there. */
static enum atl_code replace_file(const struct config_reversal *plan, const struct config_effect *effect,
                                  struct config_step *step, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *deposit = deposit_of(plan, effect);
    struct atl_upid task;
    if (deposit->task == NULL || atl_upid_from_text(deposit->task, &task, NULL) != ATL_OK ||
        strcmp(task.type, "imgdel") == 0)
        return ATL_OK;
    for (size_t i = effect->first + 1; i < plan->history->entries.count; i++) {
        const struct config_history_entry *later = &plan->history->entries.items[i];
        if (config_reversal_is_of_other(plan, later) &&
            atl_text_begins(later->stored->entry->object, "bin/") &&
            atl_text_is(config_entry_value(later->stored->entry, "name"), step->item.name))
            return config_reversal_fail_for_later(later->stored->entry, err);
    }
    config_undo_add(&step->call, "replace", "1");
    return ATL_OK;
}

enum atl_code config_reversal_bin_entry(struct config_reversal *plan, const struct config_effect *effect,
                                        struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *first = plan->history->entries.items[effect->first].stored->entry;
    const char *type = config_entry_value(first, "type");
    struct config_step *step = NULL;
    if (deposit_of(plan, effect) != NULL)
        ATL_TRY(plan_restore(plan, effect, &step, err));
    if (step != NULL && atl_text_is(type, "volume"))
        aim_at_guest(plan, step);
    if (step != NULL && atl_text_is(type, "file"))
        return replace_file(plan, effect, step, err);

    /* A volume or a file that has come out of the bin goes back with the other steps. */
    const bool is_covered = effect->was_created || (plan->effects.count > 1 && first->task != NULL &&
                                                    strstr(first->task, ":binrestore:") != NULL);
    return is_covered
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL,
                          ATL_CODED("undo-out-of-bin", "cannot undo the action: entry %s has left the bin"),
                          strchr(first->object, '/') + 1);
}

void config_reversal_pruned(struct config_reversal *plan, const struct config_effect *effect,
                            const char *storage)
{
    const struct config_history *history = plan->history;
    for (size_t i = effect->first + 1; i < history->entries.count; i++) {
        const char *object = history->entries.items[i].stored->entry->object;
        const Atoll__Bin__V1__Record *record =
            atl_text_begins(object, "bin/") ? read_record(plan, config_tree_get(plan->tree, object)) : NULL;
        if (record == NULL || strcmp(record->type, "backup") != 0 || !record->gives_way ||
            atl_bin_state_of(record) != ATL_BIN_KEPT ||
            (storage != NULL && strcmp(atl_bin_storage_of(record->volume[0], plan->arena), storage) != 0))
            continue;
        add_restore(plan, effect, record)->is_optional = true;
    }
}

/* --- whole guests --- */

/* A step that takes the whole guest away would take the later changes of others with it. */
static enum atl_code check_guest_untouched(const struct config_reversal *plan,
                                           const struct config_effect *effect, struct atl_error *err)
{
    const char *object = atl_arena_format(plan->arena, "guest/%" PRIu32, vmid_of(effect));
    for (size_t i = effect->first + 1; i < plan->history->entries.count; i++) {
        const struct config_history_entry *later = &plan->history->entries.items[i];
        const Atoll__Changes__V1__Entry *entry = later->stored->entry;
        const bool has_moved =
            strcmp(entry->action, "change") == 0 && config_entry_value(entry, "node") != NULL;
        const bool is_state = atl_text_begins(entry->object, "bin/") && holds_guest(entry) &&
                              strtoul(entry->object + strlen("bin/"), NULL, 10) == vmid_of(effect);
        if ((is_state || (strcmp(entry->object, object) == 0 && !has_moved)) &&
            config_reversal_is_of_other(plan, later))
            return config_reversal_fail_for_later(entry, err);
    }
    return ATL_OK;
}

static enum atl_code plan_removal(struct config_reversal *plan, const struct config_effect *effect,
                                  struct atl_error *err)
{
    const struct atl_rpc *const stops[] = {&atl_rpc_qemu_v1_Qemu_Stop, &atl_rpc_lxc_v1_Lxc_Stop};
    const struct atl_rpc *const deletions[] = {&atl_rpc_qemu_v1_Qemu_Delete, &atl_rpc_lxc_v1_Lxc_Delete};
    if (effect->is_void || effect->end != NULL ||
        (locate_guest(plan, vmid_of(effect)).vmid == 0 && !effect->is_assumed))
        return ATL_OK;
    ATL_TRY(check_guest_untouched(plan, effect, err));

    const struct config_guest_row *row = config_status_find_guest(plan->status, vmid_of(effect));
    if (row != NULL && !atl_text_is(row->row.status, "stopped") && !atl_text_is(row->row.status, "unknown"))
        add_guest_call(plan, effect, stops, "stop", CONFIG_RANK_WITHDRAWALS)->is_optional = true;
    struct config_step *step = add_guest_call(plan, effect, deletions, "goes-to-bin", CONFIG_RANK_DELETIONS);
    step->needs_bin = true;
    config_undo_add(&step->call, "purge", "1");
    return ATL_OK;
}

static enum atl_code plan_guest_return(struct config_reversal *plan, const struct config_effect *effect,
                                       struct atl_error *err)
{
    const struct config_effect *guest =
        atl_map_get(&plan->effects.by_name, atl_arena_format(plan->arena, "guest/%" PRIu32, vmid_of(effect)));
    struct config_step *step = NULL;
    ATL_TRY(plan_restore(plan, effect, &step, err));
    if (step == NULL || (guest != NULL && guest->was_deleted))
        return ATL_OK;
    step->item.code = "returns-in-place";
    config_undo_add(&step->call, "replace", "1");
    aim_at_guest(plan, step);
    return check_guest_untouched(plan, effect, err);
}

bool config_reversal_is_in_bin(const struct config_reversal *plan, const char *object)
{
    for (size_t i = 0; i < plan->effects.count; i++) {
        const Atoll__Changes__V1__Entry *deposit = deposit_of(plan, plan->effects.items[i]);
        if (deposit != NULL && holds_guest(deposit) &&
            strcmp(atl_arena_format(plan->arena, "guest/%" PRIu32, vmid_of(plan->effects.items[i])),
                   object) == 0)
            return true;
    }
    return false;
}

enum atl_code config_reversal_whole_guests(struct config_reversal *plan, bool *ret_has_any,
                                           struct atl_error *err)
{
    for (size_t i = 0; i < plan->effects.count; i++) {
        const struct config_effect *effect = plan->effects.items[i];
        const Atoll__Changes__V1__Entry *deposit = deposit_of(plan, effect);
        const bool is_guest = atl_text_begins(effect->stored->entry->object, "guest/");
        if (deposit != NULL && holds_guest(deposit))
            ATL_TRY(plan_guest_return(plan, effect, err));
        else if (is_guest && effect->was_created)
            ATL_TRY(plan_removal(plan, effect, err));
        else if (!is_guest || !effect->was_deleted)
            continue;
        else if (!config_reversal_is_in_bin(plan, effect->stored->entry->object))
            return atl_fail(err, ATL_E_STATE, NULL,
                            ATL_CODED("undo-for-good",
                                      "cannot undo the action: guest %" PRIu32 " did not go into the bin"),
                            vmid_of(effect));
        *ret_has_any = true;
    }
    return ATL_OK;
}

/* --- the settings and the disks of a guest that stays --- */

/* Returns the name that a volume has after its return from the bin, or NULL if the bin has not kept it. */
static const char *find_kept_volume(struct config_reversal *plan, const char *volid)
{
    for (size_t i = 0; i < plan->effects.count; i++) {
        const struct config_effect *effect = plan->effects.items[i];
        const Atoll__Changes__V1__Entry *deposit = deposit_of(plan, effect);
        const char *name = deposit != NULL ? config_entry_value(deposit, "name") : NULL;
        if (name == NULL || !atl_volid_same(name, volid))
            continue;
        if (effect->end != NULL)
            return config_entry_value(effect->end, atl_arena_format(plan->arena, CONFIG_BIN_PLACE "%s", name))
                       ?: volid;
        atl_list_add(&plan->awaited, volid, plan->arena);
        return volid;
    }
    return NULL;
}

static const char *volume_in(const struct config_reversal *plan, const struct config_effect *effect,
                             const char *key, const char *value)
{
    return config_own_volume(&atl_msg_qemu_v1_Config, key, value, vmid_of(effect), plan->arena)
               ?: config_own_volume(&atl_msg_lxc_v1_Config, key, value, vmid_of(effect), plan->arena);
}

/* Gives the old values the names that their volumes have now, and lists these volumes. */
static struct atl_list rename_former_volumes(struct config_reversal *plan, const struct config_effect *effect)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    struct atl_list volumes = {};
    for (size_t i = 0; i < entry->n_difference; i++) {
        Atoll__Changes__V1__Difference *change = entry->difference[i];
        const char *volid = volume_in(plan, effect, change->key, change->before);
        const char *at = volid != NULL ? strstr(change->before, volid) : NULL;
        if (at == NULL)
            continue;
        const char *now = find_kept_volume(plan, volid) ?: volid;
        change->before = atl_arena_format(plan->arena, "%.*s%s%s", (int)(at - change->before), change->before,
                                          now, at + strlen(volid));
        atl_list_add(&volumes, now, plan->arena);
    }
    return volumes;
}

/* A disk that the action has added becomes an unused one with the settings, and then goes into the bin. */
static void plan_new_disk(struct config_reversal *plan, const struct config_effect *effect,
                          const Atoll__Changes__V1__Difference *change, const char *volid)
{
    const struct atl_rpc *const updates[] = {&atl_rpc_qemu_v1_Qemu_UpdateConfig,
                                             &atl_rpc_lxc_v1_Lxc_UpdateConfig};
    const struct config_file *file = config_tree_guest(plan->tree, vmid_of(effect));
    const char *line = atl_arena_format(plan->arena, "%s: %s\n", change->key, volid);
    if (file != NULL && atl_text_begins(change->key, "unused") && !effect->is_assumed &&
        memmem(file->bytes, file->size, line, strlen(line)) == NULL)
        return; /* it is attached again, and another volume may have the key */
    struct config_step *step = add_guest_call(plan, effect, updates, "goes-to-bin", CONFIG_RANK_DELETIONS);
    step->item.name = volid;
    step->needs_bin = step->is_optional = step->ends_plan = true;
    if (file == NULL || !atl_text_begins(change->key, "unused") || effect->is_assumed) {
        step->call.rpc = NULL;
        return;
    }
    char digest[ATL_DIGEST_SIZE];
    atl_digest((const char *)file->bytes, file->size, digest);
    config_undo_add(&step->call, "digest", digest);
    config_undo_add(&step->call, "delete", change->key);
}

static bool has_changed_since(const struct config_reversal *plan, const struct config_effect *effect,
                              const char *key)
{
    for (size_t i = effect->first + 1; i < plan->history->entries.count; i++) {
        const struct config_history_entry *later = &plan->history->entries.items[i];
        const Atoll__Changes__V1__Entry *entry = later->stored->entry;
        if (strcmp(entry->object, effect->stored->entry->object) == 0 && entry->part == NULL &&
            config_entry_value(entry, key) != NULL &&
            config_history_is_later(plan->history, later, plan->action->id))
            return true;
    }
    return false;
}

enum atl_code config_reversal_guest_settings(struct config_reversal *plan, const struct config_effect *effect,
                                             struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    const struct atl_list former = rename_former_volumes(plan, effect);
    Atoll__Changes__V1__Stored *left = config_reversal_narrow(
        plan, effect, atl_arena_array(plan->arena, Atoll__Changes__V1__Difference *, entry->n_difference + 1),
        0);
    if (entry->task != NULL &&
        (strstr(entry->task, ":binrestore:") != NULL || config_entry_applies_pending(entry)))
        left->entry->task = NULL;
    ATL_TRY(config_undo_check_task(left->entry->task, err));
    left->n_lost_volume = 0;
    for (size_t i = 0; i < effect->stored->n_lost_volume; i++) {
        char *volid = effect->stored->lost_volume[i];
        if (find_kept_volume(plan, volid) == NULL && strstr(volid, "-cloudinit") == NULL)
            left->lost_volume[left->n_lost_volume++] = volid;
    }

    for (size_t i = 0; i < entry->n_difference; i++) {
        Atoll__Changes__V1__Difference *change = entry->difference[i];
        const char *volid = volume_in(plan, effect, change->key, change->after);
        if (volid != NULL && !config_entry_applies_pending(entry) && !atl_list_has(&former, volid) &&
            strstr(volid, "-cloudinit") == NULL && !has_changed_since(plan, effect, change->key))
            plan_new_disk(plan, effect, change, volid);
        if (!atl_text_begins(change->key, "unused") &&
            (change->hidden || !atl_text_is(change->before, change->after)))
            left->entry->difference[left->entry->n_difference++] = change;
    }
    return left->entry->n_difference > 0 || left->n_lost_volume > 0
               ? config_reversal_add_entry(plan, effect, left, err)
               : ATL_OK;
}
