/* The task that brings a guest back from the bin. After a failure, the guest is in the bin again. */
#include "atoll/bin/v1/record.msg.h"
#include "bin/bin.h"
#include "core/bin/belongings.h"
#include "core/bin/text.h"
#include "guest/crash.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct return_op {
    const Atoll__Bin__V1__Work *spec;
    struct atl_bus *bus;
    struct atl_bin_entry entry;
    struct compute_guest_task guest;
    const char *ha_state;
};

/* --- permissions, high availability and jobs --- */

static enum atl_code restore_belonging(struct return_op *op, const Atoll__Bin__V1__Belonging *belonging,
                                       struct atl_error *err)
{
    struct compute_guest_task *guest = &op->guest;
    const char *path = compute_bin_file_of(belonging);
    const char *present = "";
    if (path != NULL)
        ATL_TRY(compute_bin_read_text(guest, path, &present, err));
    const struct compute_bin_call call =
        compute_bin_plan_call(op->entry.record, belonging, guest->vmid, present, guest->arena);
    if (call.rpc == NULL)
        return ATL_OK;

    const struct atl_call_options options = {.assertion = op->spec->assertion.data,
                                             .assertion_size = op->spec->assertion.len,
                                             .min_revision = op->entry.revision,
                                             .task = atl_task_upid(guest->task)};
    const ProtobufCMessage *output = NULL;
    struct atl_error cause = {0};
    const enum atl_code code =
        call.input == NULL
            ? atl_fail(&cause, ATL_E_INVALID, NULL, "this version cannot read its settings")
            : atl_bus_call_wait(op->bus, call.rpc, call.input, &options, guest->arena, &output, &cause);
    if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || code == ATL_E_UNAUTHENTICATED)
        return atl_fail_from(err, &cause, "cannot restore the %s: %s", call.title, cause.text);
    if (code != ATL_OK)
        atl_task_warn(guest->task, "the %s is not restored: %s", call.title, cause.text);
    else
        atl_task_log(guest->task, "restored the %s", call.title);
    if (code == ATL_OK && call.ha_state != NULL)
        op->ha_state = call.ha_state;
    return ATL_OK;
}

/* A replication job needs the guest's disks. The others come before the guest, and go again with its
 * placeholder. */
static enum atl_code restore_belongings(struct return_op *op, bool is_back, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    for (size_t i = 0; i < record->n_belonging; i++)
        if ((strcmp(record->belonging[i]->kind, COMPUTE_BIN_REPLICATION) == 0) == is_back)
            ATL_TRY(restore_belonging(op, record->belonging[i], err));
    return ATL_OK;
}

/* --- volumes --- */

/* Returns whether the record has changed. */
static bool name_new_base(Atoll__Bin__V1__Record *record, const Atoll__Bin__V1__Volume *base)
{
    char *name = strchr(base->place, ':') + 1;
    bool has_changed = false;
    for (size_t i = 0; i < record->n_volume; i++) {
        Atoll__Bin__V1__Volume *volume = record->volume[i];
        if (!ATL_TEXTS_HAVE(base->clone, base->n_clone, volume->kept) || atl_text_is(volume->parent, name))
            continue;
        volume->parent = name;
        has_changed = true;
    }
    return has_changed;
}

/* The linked clones of a template wait in the bin until it is back, so this may be repeated. */
static enum atl_code tell_clones(struct return_op *op, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    struct atl_bin bin = {0};
    for (size_t i = 0; i < record->n_volume; i++) {
        if (record->volume[i]->n_clone == 0)
            continue;
        ATL_TRY(atl_bin_list_wait(op->bus, op->guest.arena, &bin, err));
        for (size_t k = 0; k < bin.count; k++)
            if (name_new_base(bin.items[k].record, record->volume[i]))
                ATL_TRY(atl_bin_write_wait(op->bus, &bin.items[k], err));
    }
    return ATL_OK;
}

/* --- the task --- */

/*
 * A restore has left some volumes of the entry's guest with the new guest, which is now in the bin too. They
 * return from its entry, and so do the jobs and the HA resource that stayed with the id.
 */
static enum atl_code take_from_donor(struct return_op *op, struct atl_error *err)
{
    struct atl_arena *arena = op->guest.arena;
    Atoll__Bin__V1__Record *record = op->entry.record;
    struct atl_bin_entry donor = {};
    ATL_TRY(atl_bin_get_wait(op->bus, op->spec->donor, arena, &donor, err));
    if (atl_bin_state_of(donor.record) != ATL_BIN_KEPT)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "entry '%s' has changed meanwhile; try again",
                        op->spec->donor);
    for (size_t i = donor.record->n_volume; i > 0; i--) {
        Atoll__Bin__V1__Volume *volume = donor.record->volume[i - 1];
        if (!ATL_TEXTS_HAVE(record->stayed, record->n_stayed, volume->volid) ||
            (!volume->is_shared && !atl_text_is(donor.record->node, op->guest.node)))
            continue;
        atl_task_log(op->guest.task, "volume '%s' returns from entry %s", volume->volid, donor.record->id);
        pb_bin_record_add_volume(record, arena, NULL, volume);
        atl_bin_drop_volume(donor.record, i - 1);
    }
    record->belonging = donor.record->belonging;
    record->n_belonging = donor.record->n_belonging;
    pb_bin_record_set_leaves_jobs(record, donor.record->leaves_jobs);

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_bin_put(&txn, &donor);
    atl_bin_put(&txn, &op->entry);
    return atl_txn_send_wait(op->bus, &txn, 0, &op->entry.revision, err);
}

static enum atl_code bring_back(struct return_op *op, struct atl_error *err)
{
    struct compute_guest_task *guest = &op->guest;
    Atoll__Bin__V1__Record *record = op->entry.record;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(compute_bin_read_placeholder(guest, &op->entry, err));
    if (op->spec->donor != NULL)
        ATL_TRY(take_from_donor(op, err));
    ATL_TRY(compute_bin_find_places(guest, &op->entry, err));
    atl_buf_text(&text, compute_bin_compose_file(guest, record, op->spec->config));
    ATL_TRY(compute_bin_write(guest, &op->entry, NULL, err));
    ATL_TRY(compute_guest_check_file(guest, &text, err));
    ATL_TRY(restore_belongings(op, false, err));
    compute_crash_at_step(guest->task, "bin-belongings-back");
    ATL_TRY(compute_bin_move_volumes_out(guest, &op->entry, err));
    ATL_TRY(tell_clones(op, err));
    ATL_TRY(compute_bin_read_placeholder(guest, &op->entry, err));

    record->n_volume = 0;
    pb_bin_transit_set_ha_state(record->transit, op->ha_state);
    atl_bin_set_state(record, ATL_BIN_RETURNED);
    return compute_bin_write(guest, &op->entry, text.data ?: "", err);
}

/* Finds the guest that gets a volume. Errors: ATL_E_ABSENT. */
static enum atl_code read_receiver(struct compute_guest_task *guest, struct atl_error *err)
{
    guest->kind = &compute_vm_kind;
    const enum atl_code code = compute_guest_read_file(guest, err);
    if (code != ATL_E_ABSENT)
        return code;
    guest->kind = &compute_ct_kind;
    return compute_guest_read_file(guest, err);
}

static enum atl_code bring_volume_back(struct return_op *op, struct atl_error *err)
{
    struct compute_guest_task *guest = &op->guest;
    Atoll__Bin__V1__Record *record = op->entry.record;
    const char *text = NULL;
    ATL_TRY(compute_bin_find_places(guest, &op->entry, err));
    const char *place = record->volume[0]->place;
    ATL_TRY(compute_bin_write(guest, &op->entry, NULL, err));
    if (op->spec->config != NULL) { /* the method has checked the guest with this file */
        ATL_TRY(read_receiver(guest, err));
        if (strcmp(guest->file.bytes, op->spec->config) != 0)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "guest %" PRIu32 " has changed meanwhile; try again",
                            guest->vmid);
        text = compute_bin_add_unused(guest->file.bytes, place, guest->arena);
        if (text == NULL)
            return atl_fail(err, ATL_E_LIMIT, NULL, "guest %" PRIu32 " has too many unused volumes",
                            guest->vmid);
    }
    ATL_TRY(compute_bin_move_volumes_out(guest, &op->entry, err));
    ATL_TRY(tell_clones(op, err));

    record->n_volume = 0;
    atl_bin_set_state(record, ATL_BIN_REMOVING);
    ATL_TRY(compute_bin_write(guest, &op->entry, text, err));
    atl_task_log(guest->task, "volume '%s' is back%s", place,
                 text != NULL ? " as an unused volume of its guest" : "");
    return ATL_OK;
}

/* A write that has failed may still have been committed, so only the stored record counts. */
static void put_back(struct return_op *op)
{
    struct atl_error error = {0};
    enum atl_code code = atl_bin_get_wait(op->bus, op->spec->entry[0], op->guest.arena, &op->entry, &error);
    if (code == ATL_OK && atl_bin_state_of(op->entry.record) == ATL_BIN_MOVING)
        code = compute_bin_write(&op->guest, &op->entry, NULL, &error)
                   ?: compute_bin_settle(&op->guest, &op->entry, &error);
    if (code != ATL_OK)
        atl_task_warn(op->guest.task, "the agent puts it back into the bin later: %s", error.text);
}

enum atl_code compute_bin_task_restore(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct return_op op = {0};
    struct atl_error error = {0};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__bin__v1__work, &op.spec, err));
    ATL_TRY(atl_task_bus(task, &op.bus, err));
    compute_crash_at_step(task, "bin-id-reserved");
    ATL_TRY(compute_bin_take_over(task, op.spec, &arena, &op.entry, &op.guest, err));
    for (size_t i = 0; i < op.spec->n_remark; i++)
        atl_task_warn(task, "%s", op.spec->remark[i]);
    const bool is_volume = atl_bin_is_volume(op.entry.record);
    const enum atl_code code = (is_volume ? bring_volume_back : bring_back)(&op, err);
    if (code != ATL_OK)
        put_back(&op);
    if (code != ATL_OK || is_volume)
        return code;

    compute_crash_at_step(task, "bin-guest-back");
    if (restore_belongings(&op, true, &error) != ATL_OK)
        atl_task_warn(task, "%s", error.text);
    atl_task_log(task, "%s %" PRIu32 " is back on node '%s'", op.guest.kind->label, op.guest.vmid,
                 op.guest.node);
    return compute_bin_end_return(&op.guest, &op.entry, err);
}
