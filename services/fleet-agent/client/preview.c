/* Answers a preview with the members that a change of a fleet removes. */
#include "pure/codec/preview.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "client/inventory.h"
#include "pure/base/array.h"

static enum atl_code preview_guest(const struct atl_client *client, const struct fleet_guest *guest,
                                   const Atoll__Preview__V1__Preview **ret_preview, struct atl_error *err)
{
    if (guest->is_container) {
        Atoll__Lxc__V1__DeleteRequest *request = ATL_GUEST_REQUEST(lxc_delete_request, client, *guest);
        pb_lxc_delete_request_set_purge(request, true);
        pb_lxc_delete_request_set_ignore_owner(request, true);
        request->has_force = request->force = guest->is_running;
        return ATL_CALL(client, lxc_v1_Lxc_DeletePreview, request, ret_preview, err);
    }
    Atoll__Qemu__V1__DeleteRequest *request = ATL_GUEST_REQUEST(qemu_delete_request, client, *guest);
    pb_qemu_delete_request_set_purge(request, true);
    pb_qemu_delete_request_set_ignore_owner(request, true);
    request->has_force = request->force = guest->is_running;
    return ATL_CALL(client, qemu_v1_Qemu_DeletePreview, request, ret_preview, err);
}

/* Only the node of a member with data knows what the bin keeps. */
static enum atl_code add_kept_member(struct atl_oneshot *call, const struct fleet *fleet,
                                     const struct fleet_member *member, struct atl_preview *preview,
                                     struct atl_error *err)
{
    const Atoll__Preview__V1__Preview *own = NULL;
    struct atl_error cause = {0};
    if (preview_guest(fleet_client(fleet_api_of_owner(call, fleet->settings)), &member->guest, &own,
                      &cause) != ATL_OK ||
        own->n_refusals > 0)
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "cannot tell what becomes of %s: %s", member->record->name,
                        own != NULL ? own->refusals[0]->text : cause.text);
    for (size_t i = 0; i < own->n_lost; i++)
        ATL_PUSH(call->arena, &preview->parts[ATL_PREVIEW_LOST], own->lost[i]);
    for (size_t i = 0; i < own->n_recoverable; i++)
        ATL_PUSH(call->arena, &preview->parts[ATL_PREVIEW_RECOVERABLE], own->recoverable[i]);
    for (size_t i = 0; i < own->n_changes; i++)
        ATL_PUSH(call->arena, &preview->parts[ATL_PREVIEW_CHANGES], own->changes[i]);
    return ATL_OK;
}

static void add_throwaway(const struct fleet_member *member, struct atl_preview *preview)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    atl_preview_add_removed(
        preview, (struct atl_preview_item){.code = "member", .vmid = record->vmid, .name = record->name});
    if (record->has_data)
        atl_preview_add_removed(preview, (struct atl_preview_item){
                                             .code = "desktop", .vmid = record->vmid, .name = record->user});
    if (member->guest.is_running)
        atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                        (struct atl_preview_item){.code = "stop", .vmid = record->vmid});
}

static enum atl_code add_members(struct atl_oneshot *call, const struct fleet *fleet,
                                 struct atl_preview *preview, struct atl_error *err)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        const enum fleet_presence presence = member->guest.presence;
        if (!member->is_changed || member->record->vmid == 0 || presence == FLEET_ABSENT ||
            presence == FLEET_FOREIGN)
            continue;
        if (!fleet_keeps_in_bin(fleet->settings, member->record))
            add_throwaway(member, preview);
        else if (member->record->is_base) /* its node refuses it until its linked clones are gone */
            atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                            (struct atl_preview_item){.code = "template",
                                                      .vmid = member->record->vmid,
                                                      .name = member->record->name});
        else if (presence == FLEET_UNKNOWN)
            return atl_fail(err, ATL_E_UNKNOWN, NULL,
                            "cannot tell what becomes of %s: its node does not answer", member->record->name);
        else
            ATL_TRY(add_kept_member(call, fleet, member, preview, err));
    }
    return ATL_OK;
}

enum atl_code fleet_answer_preview(struct atl_oneshot *call, const struct fleet *fleets, size_t count,
                                   struct atl_error *err)
{
    struct atl_preview preview = {.arena = call->arena};
    for (size_t i = 0; i < count; i++)
        ATL_TRY(add_members(call, &fleets[i], &preview, err));
    call->output = &atl_preview_answer(&preview)->base;
    return ATL_OK;
}
