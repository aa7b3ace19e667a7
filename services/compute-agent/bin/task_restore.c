/* The task that brings a guest back from the bin. After a failure, the guest is in the bin again. */
#include "atoll/bin/v1/record.msg.h"
#include "atoll/storage/v1/bin.msg.h"
#include "bin/bin.h"
#include "core/bin/belongings.h"
#include "core/bin/text.h"
#include "guest/crash.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"
#include "pure/storage/volid.h"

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

static enum atl_code find_places(struct return_op *op, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    auto request = pb_storage_bin_request();
    size_t capacity = 0;
    pb_storage_bin_request_set_vmid(&request, op->guest.vmid);
    for (size_t i = 0; i < record->n_volume; i++) {
        const ProtobufCMessage *output = NULL;
        struct atl_error cause = {0};
        request.volume = record->volume[i];
        if (compute_bin_call_storage(&op->guest, &atl_rpc_storage_v1_BinVolumes_FindPlace, &request.base,
                                     op->entry.revision, &output, &cause) != ATL_OK)
            return atl_fail_from(err, &cause, "cannot restore volume '%s': %s", request.volume->volid,
                                 cause.text);
        pb_storage_bin_request_add_taken(&request, op->guest.arena, &capacity,
                                         ((const Atoll__Storage__V1__BinReply *)output)->place);
    }
    for (size_t i = 0; i < record->n_volume; i++) {
        record->volume[i]->place = request.taken[i];
        if (!atl_volid_same(record->volume[i]->volid, request.taken[i]))
            atl_task_warn(op->guest.task, "volume '%s' is now '%s'", record->volume[i]->volid,
                          request.taken[i]);
    }
    return ATL_OK;
}

static enum atl_code move_volumes_out(struct return_op *op, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    for (size_t i = 0; i < record->n_volume; i++) {
        auto request = pb_storage_bin_request();
        const ProtobufCMessage *output = NULL;
        request.volume = record->volume[i];
        ATL_TRY(compute_bin_call_storage(&op->guest, &atl_rpc_storage_v1_BinVolumes_MoveOut, &request.base,
                                         op->entry.revision, &output, err));
        compute_crash_at_step(op->guest.task, "bin-volume-out");
    }
    return ATL_OK;
}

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

/* The method has replaced the addresses that another guest has. */
static bool is_as_deleted(const struct return_op *op, const struct atl_list *lost)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    for (size_t i = 0; i < record->n_volume; i++)
        if (!atl_volid_same(record->volume[i]->volid, record->volume[i]->place))
            return false;
    return op->guest.vmid == record->vmid && lost->count == 0 &&
           atl_text_is(atl_text_decode(record->config.data, record->config.len, op->guest.arena, NULL),
                       op->spec->config);
}

static const char *compose_file(struct return_op *op)
{
    struct compute_guest_task *guest = &op->guest;
    const Atoll__Bin__V1__Record *record = op->entry.record;
    const char *config = op->spec->config;
    struct atl_list lost = {0};
    const char *text = compute_bin_place_volumes(config, record, guest->vmid, &lost, guest->arena);
    for (size_t i = 0; i < lost.count; i++)
        atl_task_warn(
            guest->task, "the guest comes back without volume '%s': %s", lost.items[i],
            atl_volid_owner(lost.items[i]) != record->vmid
                ? "it belongs to another id; attach it again if it is still the same volume"
                : "the bin did not keep it. If a restore or a rollback replaced this guest, the volume "
                  "became an unused one of the new guest");
    const char *disowned = compute_bin_disown_memory(text, guest->arena);
    if (disowned != NULL && !is_as_deleted(op, &lost)) {
        atl_task_warn(guest->task,
                      "the saved memory no longer fits the VM. A rollback boots it instead; if it is "
                      "hibernated, unlock it and start it");
        text = disowned;
    }
    const char *saved = atl_guest_identity_read(config, strlen(config), record->vmid, guest->arena);
    return atl_guest_identity_write(text, saved, guest->vmid, guest->arena);
}

static enum atl_code bring_back(struct return_op *op, struct atl_error *err)
{
    struct compute_guest_task *guest = &op->guest;
    Atoll__Bin__V1__Record *record = op->entry.record;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(compute_bin_read_placeholder(guest, &op->entry, err));
    ATL_TRY(find_places(op, err));
    atl_buf_text(&text, compose_file(op));
    ATL_TRY(compute_bin_write(guest, &op->entry, NULL, err));
    ATL_TRY(compute_guest_check_file(guest, &text, err));
    ATL_TRY(restore_belongings(op, false, err));
    compute_crash_at_step(guest->task, "bin-belongings-back");
    ATL_TRY(move_volumes_out(op, err));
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
    ATL_TRY(find_places(op, err));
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
    ATL_TRY(move_volumes_out(op, err));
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
