/* The tasks that settle an interrupted entry, and that empty the bin. */
#include "atoll/bin/v1/record.msg.h"
#include "atoll/ha/v1/ha.msg.h"
#include "bin/bin.h"
#include "core/bin/belongings.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "task/preview.h"
#include "task/undone.h"
#include "task/wait.h"

enum atl_code compute_bin_take_over(struct atl_task *task, const Atoll__Bin__V1__Work *spec,
                                    struct atl_arena *arena, struct atl_bin_entry *ret_entry,
                                    struct compute_guest_task *ret_guest, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    atl_assert(spec->n_entry == 1);
    ATL_TRY(atl_task_bus(task, &bus, err));
    ATL_TRY(atl_bin_get_wait(bus, spec->entry[0], arena, ret_entry, err));
    if (!atl_revision_equal(ret_entry->revision, atl_revision_from_message(spec->revision))) {
        (void)atl_fail(err, ATL_E_CONFLICT, NULL, "entry '%s' has changed meanwhile; try again",
                       spec->entry[0]);
        return ATL_E_CONFLICT;
    }
    *ret_guest = compute_bin_guest_of(task, ret_entry->record, arena);
    pb_bin_transit_set_task(ret_entry->record->transit, atl_task_upid(task));
    return compute_bin_write(ret_guest, ret_entry, NULL, err);
}

enum atl_code compute_bin_end_return(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                     struct atl_error *err)
{
    auto request = pb_ha_set_resource_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_ha_v1_Ha_SetResource, .input = &request.base, .to_the_end = true};
    const ProtobufCMessage *output = NULL;
    request.sid = atl_arena_format(guest->arena, "%s:%" PRIu32, guest->kind->ha_type, guest->vmid);
    request.state = entry->record->transit->ha_state;
    const enum atl_code code =
        request.state != NULL ? atl_task_call_at(guest->task, &call, guest->arena, &output, err) : ATL_OK;
    if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE)
        return code;
    if (code != ATL_OK)
        atl_task_warn_undone(guest->task, "the HA resource %s did not get its state: %s", request.sid,
                             err->text);
    atl_bin_set_state(entry->record, ATL_BIN_REMOVING);
    return compute_bin_write(guest, entry, NULL, err);
}

enum atl_code compute_bin_task_settle(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Bin__V1__Work *spec = NULL;
    struct atl_bin_entry entry = {0};
    struct compute_guest_task guest = {0};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__bin__v1__work, &spec, err));
    ATL_TRY(compute_bin_take_over(task, spec, &arena, &entry, &guest, err));
    if (atl_bin_state_of(entry.record) == ATL_BIN_MOVING)
        return compute_bin_settle(&guest, &entry, err);
    if (ATL_FIND_POINTER(entry.record->belonging, entry.record->n_belonging, kind, COMPUTE_BIN_REPLICATION) !=
        NULL)
        atl_task_warn_undone(task, "the restore was interrupted; check the replication jobs of the guest");
    return compute_bin_end_return(&guest, &entry, err);
}

enum atl_code compute_bin_task_keep(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Bin__V1__Work *spec = NULL;
    struct atl_bin entries = {0};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__bin__v1__work, &spec, err));
    struct compute_guest_task guest = {.task = task,
                                       .arena = &arena,
                                       .kind = &compute_vm_kind,
                                       .node = atl_task_node(task),
                                       .vmid = spec->keep->vmid};
    const char *const volid = spec->keep->volid;
    const struct compute_bin_drop drop = {
        .volumes = &volid, .volume_count = 1, .before = spec->config, .setting = spec->keep->setting};
    ATL_TRY(compute_bin_announce(&guest, &drop, &entries, err));
    return entries.count > 0 ? compute_bin_settle(&guest, &entries.items[0], err) : ATL_OK;
}

/* --- binempty --- */

static void preview_entry(struct atl_preview *preview, const Atoll__Bin__V1__Record *record, bool stays)
{
    atl_preview_add(preview, stays ? ATL_PREVIEW_CHANGES : ATL_PREVIEW_LOST,
                    (struct atl_preview_item){.code = stays ? "bin-entry-stays" : "bin-entry",
                                              .vmid = record->vmid,
                                              .name = record->id});
    for (size_t i = 0; !stays && i < record->n_volume; i++)
        atl_preview_add_removed(preview,
                                (struct atl_preview_item){.code = "volume",
                                                          .vmid = record->vmid,
                                                          .volid = record->volume[i]->volid,
                                                          .size_bytes = record->volume[i]->used_bytes});
}

/* Returns whether an entry is gone or being removed, for example because it has expired during this task. */
static bool is_going(struct atl_bus *bus, const char *id)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin_entry entry = {0};
    const enum atl_code code = atl_bin_get_wait(bus, id, &arena, &entry, NULL);
    return code == ATL_E_ABSENT || (code == ATL_OK && atl_bin_state_of(entry.record) == ATL_BIN_REMOVING);
}

static enum atl_code mark_entry(struct atl_task *task, struct atl_bus *bus, struct atl_bin_entry *entry,
                                const char *obstacle, struct atl_error *err)
{
    if (atl_task_preview(task) != NULL) {
        preview_entry(atl_task_preview(task), entry->record, obstacle != NULL);
        return ATL_OK;
    }
    if (obstacle != NULL) {
        atl_task_warn_undone(task, "entry %s stays: %s", entry->record->id, obstacle);
        return ATL_OK;
    }
    atl_bin_set_state(entry->record, ATL_BIN_REMOVING);
    const enum atl_code code = atl_bin_write_wait(bus, entry, err);
    if (code == ATL_OK)
        atl_task_log(task, "removing entry %s", entry->record->id);
    return code == ATL_E_CONFLICT && is_going(bus, entry->record->id) ? ATL_OK : code;
}

/* A template waits for its linked clones, which may come later in the list. */
static enum atl_code mark_entries(struct atl_task *task, struct atl_bus *bus,
                                  const Atoll__Bin__V1__Work *spec, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    struct atl_bin others = {0};
    ATL_TRY(atl_bin_list_wait(bus, &arena, &bin, err));
    for (size_t i = 0; i < bin.count; i++)
        if (!ATL_TEXTS_HAVE(spec->entry, spec->n_entry, bin.items[i].record->id) &&
            atl_bin_state_of(bin.items[i].record) != ATL_BIN_REMOVING)
            ATL_PUSH(&arena, &others, bin.items[i]);

    for (size_t i = 0; i < spec->n_entry; i++) {
        struct atl_bin_entry *entry = atl_bin_find(&bin, spec->entry[i]);
        if (entry == NULL || atl_bin_state_of(entry->record) == ATL_BIN_REMOVING)
            continue;
        const char *reason = atl_bin_state_of(entry->record) != ATL_BIN_KEPT ? "it is being restored"
                             : atl_bin_find_clone(&others, entry->record) != NULL
                                 ? "its linked clones are in the bin"
                                 : NULL;
        if (reason != NULL && spec->n_entry == 1)
            return atl_fail(err, ATL_E_STATE, NULL, "entry %s stays: %s", spec->entry[i], reason);
        ATL_TRY(mark_entry(task, bus, entry, reason, err));
    }
    return ATL_OK;
}

static enum atl_code count_marked(struct atl_bus *bus, const Atoll__Bin__V1__Work *spec, size_t *ret_count,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    ATL_TRY(atl_bin_list_wait(bus, &arena, &bin, err));
    *ret_count = 0;
    for (size_t i = 0; i < bin.count; i++)
        *ret_count += atl_bin_state_of(bin.items[i].record) == ATL_BIN_REMOVING &&
                      ATL_TEXTS_HAVE(spec->entry, spec->n_entry, bin.items[i].record->id);
    return ATL_OK;
}

enum atl_code compute_bin_task_empty(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Bin__V1__Work *spec = NULL;
    struct atl_bus *bus = NULL;
    size_t left = 0;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__bin__v1__work, &spec, err));
    ATL_TRY(atl_task_bus(task, &bus, err));
    ATL_TRY(mark_entries(task, bus, spec, err));
    struct atl_wait wait = atl_task_wait(task, ATL_MINUTE, 300 * ATL_MS);
    do
        ATL_TRY(count_marked(bus, spec, &left, err));
    while (left > 0 && atl_wait_pause(&wait));
    if (left > 0)
        atl_task_warn_undone(
            task, "the volumes of %zu entries still exist; their nodes remove them as soon as they can",
            left);
    return ATL_OK;
}

enum atl_code compute_bin_preview_empty(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Bin__V1__Work *spec = NULL;
    struct atl_bus *bus = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__bin__v1__work, &spec, err));
    ATL_TRY(atl_task_bus(task, &bus, err));
    return mark_entries(task, bus, spec, err);
}
