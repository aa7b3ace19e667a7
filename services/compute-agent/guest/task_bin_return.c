/* The steps that take an entry out of the bin again; see task_bin.h. */
#include "atoll/bin/v1/record.msg.h"
#include "atoll/storage/v1/bin.msg.h"
#include "guest/crash.h"
#include "guest/task_bin.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"
#include "pure/storage/volid.h"

void compute_bin_begin_return(Atoll__Bin__V1__Record *record, const char *node, uint32_t vmid,
                              struct atl_arena *arena)
{
    atl_bin_set_state(record, ATL_BIN_MOVING);
    record->transit = pb_bin_transit_new(arena);
    record->transit->vmid = vmid;
    pb_bin_transit_set_node(record->transit, node);
    pb_bin_transit_set_is_return(record->transit, true);
}

enum atl_code compute_bin_find_places(struct compute_guest_task *guest, const struct atl_bin_entry *entry,
                                      struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = entry->record;
    auto request = pb_storage_bin_request();
    size_t capacity = 0;
    pb_storage_bin_request_set_vmid(&request, guest->vmid);
    for (size_t i = 0; i < record->n_volume; i++) {
        const ProtobufCMessage *output = NULL;
        struct atl_error cause = {0};
        request.volume = record->volume[i];
        if (compute_bin_call_storage(guest, &atl_rpc_storage_v1_BinVolumes_FindPlace, &request.base,
                                     entry->revision, &output, &cause) != ATL_OK)
            return atl_fail_from(err, &cause, "cannot restore volume '%s': %s", request.volume->volid,
                                 cause.text);
        pb_storage_bin_request_add_taken(&request, guest->arena, &capacity,
                                         ((const Atoll__Storage__V1__BinReply *)output)->place);
    }
    for (size_t i = 0; i < record->n_volume; i++) {
        record->volume[i]->place = request.taken[i];
        if (!atl_volid_same(record->volume[i]->volid, request.taken[i]))
            atl_task_warn(guest->task, "volume '%s' is now '%s'", record->volume[i]->volid, request.taken[i]);
    }
    return ATL_OK;
}

enum atl_code compute_bin_move_volumes_out(struct compute_guest_task *guest,
                                           const struct atl_bin_entry *entry, struct atl_error *err)
{
    for (size_t i = 0; i < entry->record->n_volume; i++) {
        auto request = pb_storage_bin_request();
        const ProtobufCMessage *output = NULL;
        request.volume = entry->record->volume[i];
        ATL_TRY(compute_bin_call_storage(guest, &atl_rpc_storage_v1_BinVolumes_MoveOut, &request.base,
                                         entry->revision, &output, err));
        compute_crash_at_step(guest->task, "bin-volume-out");
    }
    return ATL_OK;
}

static bool is_as_deleted(const struct compute_guest_task *guest, const Atoll__Bin__V1__Record *record,
                          const char *config)
{
    for (size_t i = 0; i < record->n_volume; i++)
        if (!atl_volid_same(record->volume[i]->volid, record->volume[i]->place))
            return false;
    return guest->vmid == record->vmid &&
           atl_text_is(atl_text_decode(record->config.data, record->config.len, guest->arena, NULL), config);
}

const char *compute_bin_compose_file(const struct compute_guest_task *guest,
                                     const Atoll__Bin__V1__Record *record, const char *config)
{
    struct atl_list lost = {0};
    struct atl_list left_out = {};
    const char *text = compute_bin_leave_out_stayed(config, record, &left_out, guest->arena);
    text = compute_bin_place_volumes(text, record, guest->vmid, &lost, guest->arena);
    for (size_t i = 0; i < left_out.count; i++)
        if (!atl_list_has(&lost, left_out.items[i]))
            atl_task_warn(guest->task,
                          "the snapshots no longer include volume '%s', because the restore has deleted its "
                          "snapshots; a rollback makes it an unused volume",
                          left_out.items[i]);
    for (size_t i = 0; i < lost.count; i++)
        atl_task_warn(guest->task, "the guest comes back without volume '%s': %s", lost.items[i],
                      atl_volid_owner(lost.items[i]) != record->vmid
                          ? "it belongs to another id; attach it again if it is still the same volume"
                      : atl_bin_is_replaced(record) ? "the guest that has replaced it may have the volume"
                                                    : "the bin did not keep it");
    const char *disowned = compute_bin_disown_memory(text, guest->arena);
    if (disowned != NULL && (lost.count > 0 || !is_as_deleted(guest, record, config))) {
        atl_task_warn(guest->task,
                      "the saved memory no longer fits the VM. A rollback boots it instead; if it is "
                      "hibernated, unlock it and start it");
        text = disowned;
    }
    const char *saved = atl_guest_identity_read(config, strlen(config), record->vmid, guest->arena);
    return atl_guest_identity_write(text, saved, guest->vmid, guest->arena);
}
