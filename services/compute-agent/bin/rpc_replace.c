/* Checks that an entry may take the place of its guest again, and starts that as a rollback of the guest. */
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "bin/bin.h"
#include "ct/ct.h"
#include "guest/guest.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"
#include "vm/volumes/rpc.h"

static enum atl_code replace_vm(struct compute_agent *compute, struct atl_request *request,
                                Atoll__Bin__V1__Record *record, const char *text, struct atl_error *err)
{
    struct compute_vm_start start = {.qemu = compute_module_state(compute, &compute_vm_module),
                                     .request = request,
                                     .type = "qmrollback",
                                     .vmid = record->vmid};
    struct compute_file former;
    ATL_TRY(compute_file_read(text, strlen(text), atl_request_arena(request), &former, err));
    if (compute_vm_prepare_operation(&start, "")) {
        const struct compute_difference difference = {.kind = &compute_vm_kind,
                                                      .vmid = record->vmid,
                                                      .before = &start.file.main->config->base,
                                                      .after = &former.main->config->base,
                                                      .owns_volumes = true};
        ATL_TRY(compute_check_settings(compute, request, &difference, err));
        start.spec->operation->snapname = record->id;
        pb_qemu_work_set_returns(start.spec, true);
    }
    compute_vm_start_operation(&start);
    return ATL_OK;
}

static enum atl_code replace_container(struct compute_agent *compute, struct atl_request *request,
                                       Atoll__Bin__V1__Record *record, const char *text,
                                       struct atl_error *err)
{
    struct compute_ct_module *module = compute_module_state(compute, &compute_ct_module);
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc present;
    struct compute_ct_doc former;
    ATL_TRY(compute_ct_load_doc(module, record->vmid, arena, &present, err));
    ATL_TRY(compute_ct_doc_read(text, strlen(text), arena, &former, err));
    const struct compute_difference difference = {.kind = &compute_ct_kind,
                                                  .vmid = record->vmid,
                                                  .before = &present.now->config->base,
                                                  .after = &former.now->config->base,
                                                  .raw_before = present.sections,
                                                  .raw_after = former.sections,
                                                  .owns_volumes = true};
    ATL_TRY(compute_check_settings(compute, request, &difference, err));

    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, record->vmid, arena);
    spec->snapname = record->id;
    pb_lxc_task_spec_set_returns(spec, true);
    compute_ct_start_task(module, request, "vzrollback", spec);
    return ATL_OK;
}

enum atl_code compute_bin_replace(struct compute_agent *compute, struct atl_request *request,
                                  Atoll__Bin__V1__Record *record, struct atl_error *err)
{
    static const char *const to_roll_back[] = {"VM.Snapshot", "VM.Snapshot.Rollback", NULL};
    static const char *const to_restore[] = {"VM.Allocate", "VM.Backup", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    if (!atl_bin_is_replaced(record))
        return atl_fail(err, ATL_E_INVALID, "replace", "no restore or rollback has replaced entry '%s'",
                        record->id);
    ATL_TRY(atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                   atl_arena_format(arena, "/vms/%" PRIu32, record->vmid),
                                   record->snapshot != NULL ? to_roll_back : to_restore, err));

    const struct compute_guest_kind *kind = compute_guest_kind_from_text(record->type);
    const struct atl_file *file = compute_guest_file(compute, kind, record->vmid);
    if (file == NULL)
        return atl_fail(err, ATL_E_STATE, "target", "%s %" PRIu32 " is not on node '%s'", kind->label,
                        record->vmid, compute->options.node);
    if (atl_guest_identity_compare(record->identity,
                                   atl_guest_identity_read(file->bytes, file->size, record->vmid, arena)) !=
        ATL_GUEST_SAME)
        return atl_fail(err, ATL_E_STATE, "replace", "another guest has the id %" PRIu32 " now",
                        record->vmid);

    const ProtobufCBinaryData saved = record->snapshot != NULL ? record->former : record->config;
    const char *text = saved.len > 0 ? atl_text_decode(saved.data, saved.len, arena, NULL) : NULL;
    if (text == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the record of entry '%s' is damaged", record->id);
    return (kind == &compute_vm_kind ? replace_vm : replace_container)(compute, request, record, text, err);
}
