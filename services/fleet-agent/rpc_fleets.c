/* The methods of fleets. They only change what is wanted; the leader does the work. */
#include <stdlib.h>

#include "agent.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "desktop/desktop.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"

static enum atl_code list_fleets(struct atl_oneshot *call, const Atoll__Fleet__V1__ListRequest *in,
                                 struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    auto list = pb_fleet_fleet_list_new(call->arena);
    size_t capacity = 0;
    ATL_TRY(fleet_inventory_read(&inventory, err));
    for (size_t i = 0; i < inventory.fleets.count; i++) {
        const Atoll__Fleet__V1__Fleet *settings = fleet_settings_at(&inventory, i);
        const char *name = inventory.fleets.items[i].name ?: "";
        struct fleet fleet;
        if (!fleet_caller_may(&inventory, name, "VM.Audit"))
            continue;
        if (settings == NULL)
            atl_oneshot_warn(call, atl_arena_format(call->arena,
                                                    "the section '%s' of " FLEET_FILE
                                                    " is incomplete, so that fleet rests",
                                                    name));
        if (settings == NULL || !atl_text_is(settings->type, in->type ?: settings->type))
            continue;
        ATL_TRY(fleet_load(&inventory, name, &fleet, err));
        pb_fleet_fleet_list_add_entry(list, call->arena, &capacity, fleet_row(&fleet));
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_fleet(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                               struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct fleet fleet;
    ATL_TRY(fleet_open(&inventory, in->fleet, &fleet, err));
    Atoll__Fleet__V1__FleetRow *row = fleet_row(&fleet);
    pb_fleet_fleet_row_copy_digest(row, call->arena, inventory.fleets.digest);
    call->output = &row->base;
    return ATL_OK;
}

static enum atl_code list_members(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                  struct atl_error *err)
{
    auto list = pb_fleet_member_list_new(call->arena);
    size_t capacity = 0;
    struct fleet fleet;
    ATL_TRY(fleet_open(&(struct fleet_inventory){.call = call}, in->fleet, &fleet, err));
    for (size_t i = 0; i < fleet.members.count; i++)
        pb_fleet_member_list_add_entry(list, call->arena, &capacity,
                                       fleet_member_row(fleet.members.items[i], call->arena));
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code create_fleet(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    return fleet_answer_change(call, (struct atl_change){.verb = ATL_POST, .input = in, .type = "plain"},
                               err);
}

static enum atl_code change_fleet(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    return fleet_answer_change(call, (struct atl_change){.verb = ATL_PUT, .input = in}, err);
}

static enum atl_code roll_fleet_back(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                     struct atl_error *err)
{
    return fleet_answer_rollback(call, in->fleet, err);
}

/* Commits the head, and with `has_settings` also fleets.cfg. */
static enum atl_code commit_fleet(const struct fleet_inventory *inventory, const struct fleet *fleet,
                                  bool has_settings, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    fleet_txn_put_head(&txn, fleet);
    for (size_t i = 0; i < fleet->members.count; i++)
        if (fleet->members.items[i]->is_changed && fleet->members.items[i]->record->bin_entry != NULL)
            fleet_txn_put_member(&txn, fleet, fleet->members.items[i]);
    if (has_settings)
        fleet_txn_put_settings(&txn, inventory);
    inventory->call->task_id = fleet->settings->fleet;
    return atl_oneshot_commit(inventory->call, &txn, err);
}

static int by_guest_id(const void *left, const void *right)
{
    return strverscmp(((const struct atl_file *)left)->path, ((const struct atl_file *)right)->path);
}

/* One transaction adds them all, so a larger fleet gets new members for the rest. */
static enum atl_code revive_members(struct atl_oneshot *call, struct fleet *fleet, int64_t since,
                                    struct atl_error *err)
{
    constexpr int REVIVED_MAX = ATL_TXN_OPERATIONS - 4;
    struct atl_file *files = NULL;
    size_t count = 0;
    for (size_t i = 0; i < fleet->members.count; i++)
        if (fleet->members.items[i]->record->phase == FLEET_REMOVING)
            return atl_fail(err, ATL_E_STATE, "restore-since",
                            "member %s is still being removed; try again when it is in the bin",
                            fleet->members.items[i]->record->name);
    ATL_TRY(atl_oneshot_list(call, ATL_BIN_FOLDER, &files, &count, err));
    if (count > 1)
        qsort(files, count, sizeof *files, by_guest_id);
    for (size_t i = 0; i < count && fleet->changes < REVIVED_MAX; i++) {
        const Atoll__Bin__V1__Record *entry =
            atl_bin_read(files[i].path, files[i].bytes, files[i].size, call->arena);
        if (entry != NULL)
            fleet_revive_member(fleet, entry, since);
    }
    return ATL_OK;
}

static enum atl_code scale_fleet(struct atl_oneshot *call, const Atoll__Fleet__V1__ScaleRequest *in,
                                 struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct fleet fleet;
    ATL_TRY(fleet_open(&inventory, in->fleet, &fleet, err));
    ATL_TRY(fleet_require_unmanaged(fleet.settings, err));
    if (fleet_is_pool(fleet.settings))
        return atl_fail(err, ATL_E_INVALID, "fleet", "'%s' is a desktop pool; set its spares and max",
                        in->fleet);
    if (fleet.head->is_deleting)
        return atl_fail(err, ATL_E_STATE, NULL, "fleet '%s' is being deleted", in->fleet);
    const uint32_t before = fleet.settings->count;
    if (in->count > before)
        ATL_TRY(fleet_check_room(&inventory, &fleet, in->count, err));
    Atoll__Fleet__V1__ScaleRequest setting = *in;
    setting.has_restore_since = false;
    ATL_TRY(atl_objects_change(
        &inventory.fleets,
        &(struct atl_change){.verb = ATL_PUT, .table = call->rpc->input, .input = &setting.base}, err));
    fleet.wanted = in->count;
    if (in->has_restore_since && in->count > before)
        ATL_TRY(revive_members(call, &fleet, in->restore_since, err));
    if (atl_rpc_is_preview(call->rpc)) {
        fleet_foresee(&fleet);
        return fleet_answer_preview(call, &fleet, 1, err);
    }
    fleet_resume(&fleet);
    return commit_fleet(&inventory, &fleet, true, err);
}

static enum atl_code switch_fleet(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                  struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct fleet fleet;
    ATL_TRY(fleet_open(&inventory, in->fleet, &fleet, err));
    if (call->rpc == &atl_rpc_fleet_v1_Fleets_Pause)
        fleet.head->is_paused = true;
    else
        fleet_resume(&fleet);
    return commit_fleet(&inventory, &fleet, false, err);
}

static enum atl_code require_unused(const struct fleet_member *member, struct atl_error *err)
{
    if (!member->record->has_data || !fleet_is_alive(member))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "force",
                    "%s is the desktop of %s; add force to delete it with its files", member->record->name,
                    member->record->user);
}

static enum atl_code delete_fleet(struct atl_oneshot *call, const Atoll__Fleet__V1__DeleteRequest *in,
                                  struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct fleet fleet;
    ATL_TRY(fleet_open(&inventory, in->fleet, &fleet, err));
    ATL_TRY(fleet_require_unmanaged(fleet.settings, err));
    for (size_t i = 0; i < fleet.members.count && !in->force; i++)
        ATL_TRY(require_unused(fleet.members.items[i], err));
    fleet_resume(&fleet);
    fleet.head->is_deleting = true;
    if (atl_rpc_is_preview(call->rpc)) {
        fleet_foresee(&fleet);
        return fleet_answer_preview(call, &fleet, 1, err);
    }
    return commit_fleet(&inventory, &fleet, false, err);
}

static enum atl_code delete_member(struct atl_oneshot *call, const Atoll__Fleet__V1__DeleteMemberRequest *in,
                                   struct atl_error *err)
{
    struct fleet fleet;
    ATL_TRY(fleet_open(&(struct fleet_inventory){.call = call}, in->fleet, &fleet, err));
    struct fleet_member *member = fleet_find_member(&fleet, in->member);
    if (member == NULL)
        return atl_fail(err, ATL_E_ABSENT, "member", "fleet '%s' has no member '%s'", in->fleet, in->member);
    if (member->record->is_base && !in->keep)
        return atl_fail(err, ATL_E_INVALID, "member",
                        "%s is a template; it goes with the last member of its version", in->member);
    if (atl_text_is(fleet.settings->part_of, in->fleet) && member->record->phase == FLEET_READY &&
        fleet_row(&fleet)->ready == fleet_is_serving(member))
        return atl_fail(err, ATL_E_INVALID, "member",
                        "%s is the last control node; start another, or delete the cluster", in->member);
    if (!in->force && !in->keep)
        ATL_TRY(require_unused(member, err));

    if (fleet.head->is_paused)
        atl_oneshot_warn(call, "the fleet is paused; it creates no successor until you resume it");

    if (atl_rpc_is_preview(call->rpc)) {
        member->is_changed = !in->keep;
        return fleet_answer_preview(call, &fleet, 1, err);
    }

    const Atoll__Fleet__V1__Record before = *member->record;
    /* Without an id, the next job forgets the member and leaves the guest alone. */
    fleet_enter_phase(member->record, FLEET_REMOVING, fleet.now);
    if (in->keep) {
        member->record->vmid = 0;
        member->record->requested = 0;
        member->record->creation = NULL;
        member->record->is_busy = false;
    }
    ATL_TRY(fleet_store_member(call, &fleet, member, err));
    if (in->keep && member->has_right)
        atl_oneshot_warn(call, atl_arena_format(call->arena, "%s loses the right on guest %" PRIu32,
                                                before.user, before.vmid));
    return ATL_OK;
}

ATL_ONESHOT(fleet_v1_Fleets_List) = {.answer = list_fleets};
ATL_ONESHOT(fleet_v1_Fleets_Get) = {.answer = get_fleet};
ATL_ONESHOT(fleet_v1_Fleets_Create) = {.answer_any = create_fleet, .work_any = fleet_follow_task};
ATL_ONESHOT(fleet_v1_Fleets_Change) = {.answer_any = change_fleet};
ATL_ONESHOT(fleet_v1_Fleets_Scale) = {.answer = scale_fleet, .work_any = fleet_follow_task};
ATL_ONESHOT(fleet_v1_Fleets_Update) = {.answer_any = change_fleet, .work_any = fleet_follow_task};
ATL_ONESHOT(fleet_v1_Fleets_Rollback) = {.answer = roll_fleet_back, .work_any = fleet_follow_task};
ATL_ONESHOT(fleet_v1_Fleets_Pause) = {.answer = switch_fleet};
ATL_ONESHOT(fleet_v1_Fleets_Resume) = {.answer = switch_fleet, .work_any = fleet_follow_task};
ATL_ONESHOT(fleet_v1_Fleets_Delete) = {.answer = delete_fleet, .work_any = fleet_follow_task};
ATL_ONESHOT(fleet_v1_Fleets_ListMembers) = {.answer = list_members};
ATL_ONESHOT(fleet_v1_Fleets_DeleteMember) = {.answer = delete_member};
ATL_ONESHOT(fleet_v1_Fleets_ScalePreview) = {.answer = scale_fleet};
ATL_ONESHOT(fleet_v1_Fleets_UpdatePreview) = {.answer_any = change_fleet};
ATL_ONESHOT(fleet_v1_Fleets_RollbackPreview) = {.answer = roll_fleet_back};
ATL_ONESHOT(fleet_v1_Fleets_DeletePreview) = {.answer = delete_fleet};
ATL_ONESHOT(fleet_v1_Fleets_DeleteMemberPreview) = {.answer = delete_member};
