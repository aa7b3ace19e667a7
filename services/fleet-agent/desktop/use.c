/* The rights of a desktop's user, and the ways in which a use ends. */
#include "atoll/access/v1/access.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "desktop/desktop.h"
#include "pure/text.h"

/* It succeeds if logind has sessions, and all of them are idle. */
#define IDLE_TEST                                                                                            \
    "loginctl list-sessions --no-legend | grep -q . && loginctl show-session | grep -qx IdleHint=yes"

static enum atl_code set_right(struct fleet_api api, const Atoll__Fleet__V1__Record *record, bool is_granted,
                               struct atl_error *err)
{
    Atoll__Access__V1__UpdateAclRequest request = pb_access_update_acl_request();
    request.path = atl_arena_format(api.call->arena, "/vms/%" PRIu32, record->vmid);
    request.users = record->user;
    pb_access_update_acl_request_set_roles(&request, FLEET_DESKTOP_ROLE);
    if (!is_granted)
        pb_access_update_acl_request_set_delete(&request, true);
    return ATL_CALL(fleet_client(api), access_v1_Access_UpdateAcl, &request, NULL, err);
}

enum atl_code fleet_desktop_grant(struct fleet_api owner, const Atoll__Fleet__V1__Record *record,
                                  struct atl_error *err)
{
    return set_right(owner, record, true, err);
}

enum atl_code fleet_desktop_revoke(struct atl_oneshot *call, const Atoll__Fleet__V1__Record *record,
                                   struct atl_error *err)
{
    return set_right((struct fleet_api){call, NULL}, record, false, err);
}

static enum atl_code hibernate_vm(struct fleet_api actor, const struct fleet_guest *guest,
                                  struct atl_error *err)
{
    Atoll__Qemu__V1__SuspendRequest request = pb_qemu_suspend_request();
    pb_qemu_suspend_request_set_node(&request, guest->node);
    pb_qemu_suspend_request_set_vmid(&request, guest->vmid);
    pb_qemu_suspend_request_set_todisk(&request, true);
    return ATL_CALL(fleet_client(actor), qemu_v1_Qemu_Suspend, &request, NULL, err);
}

enum atl_code fleet_desktop_end_use(struct fleet_api actor, const struct fleet *fleet,
                                    struct fleet_member *member, bool hibernates, struct atl_error *err)
{
    struct atl_oneshot *call = actor.call;
    Atoll__Fleet__V1__Record *record = member->record;
    const bool is_retired = record->has_data && !fleet_is_personal(fleet, record);
    record->idle_since = 0;
    if (!record->has_data)
        record->user = NULL;
    if (is_retired)
        fleet_enter_phase(record, FLEET_REMOVING, fleet->now);
    ATL_TRY(fleet_store_member(call, fleet, member, err));
    if (!member->has_right || !record->has_data)
        return ATL_OK;

    if (is_retired)
        return member->has_rule ? fleet_desktop_revoke(call, record, err) : ATL_OK;
    if (!member->guest.is_running)
        return ATL_OK;
    if (hibernates)
        return hibernate_vm(actor, &member->guest, err);
    return atl_guest_act(fleet_client(actor), fleet_guest_ref(&member->guest), ATL_GUEST_SHUT_DOWN, NULL,
                         err);
}

/* An agent that is silent, or that names no user, does not mean idle. */
static bool is_idle(struct fleet_api owner, const struct fleet_guest *guest)
{
    return fleet_agent_test(owner, guest, IDLE_TEST, 5 * ATL_SECOND, NULL) == ATL_OK;
}

/* The record gets the seat before the rule goes, so the user never lacks the right. */
static enum atl_code keep_right_up(struct atl_oneshot *call, const struct fleet *fleet,
                                   struct fleet_member *member, enum fleet_upkeep upkeep,
                                   struct atl_error *err)
{
    Atoll__Fleet__V1__Record *record = member->record;
    if (upkeep == FLEET_DROP_RULE)
        return fleet_desktop_revoke(call, record, err);
    if (upkeep == FLEET_GIVE_SEAT && record->identity == NULL) {
        pb_fleet_record_set_identity(record, member->guest.identity);
        pb_fleet_record_set_is_marked(record, true);
    }
    pb_fleet_record_set_has_seat(record, upkeep == FLEET_GIVE_SEAT);
    return fleet_store_member(call, fleet, member, err);
}

static enum atl_code inspect_desktop(const struct fleet_inventory *inventory, const struct fleet *fleet,
                                     struct fleet_member *member, struct atl_error *err)
{
    FLEET_SCOPE(inventory->call);
    const Atoll__Fleet__V1__Seats *seats = fleet->settings->seats;
    const struct fleet_api owner = fleet_api_of_owner(inventory->call, fleet->settings);
    Atoll__Fleet__V1__Record *record = member->record;
    const enum fleet_upkeep upkeep = fleet_choose_upkeep(fleet, inventory->acl, member);
    if (upkeep != FLEET_RIGHT_STAYS)
        return keep_right_up(inventory->call, fleet, member, upkeep, err);
    if (!member->has_right)
        return ATL_OK;

    const bool idles = seats->has_idle_minutes && fleet_is_serving(member) && is_idle(owner, &member->guest);
    const int64_t now = atl_clock_wall_seconds();
    if (idles != (record->idle_since != 0)) {
        record->idle_since = idles ? now : 0;
        return fleet_store_member(inventory->call, fleet, member, err);
    }
    if (!idles || now - record->idle_since < (int64_t)seats->idle_minutes * 60)
        return ATL_OK;
    return fleet_desktop_end_use(owner, fleet, member, atl_text_is(seats->idle_action, "hibernate"), err);
}

/* It begins at a random member, so that slow agents cannot keep the others waiting for ever. */
static enum atl_code inspect_pool(struct fleet_inventory *inventory, struct fleet *fleet,
                                  struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < fleet->members.count; i++)
        code = inspect_desktop(inventory, fleet,
                               fleet->members.items[(fleet->seed / 2 + i) % fleet->members.count], err)
                   ?: code;
    return code;
}

/* A rule must not let the user start a guest that is going, or keep one that is no longer the member. */
static enum atl_code revoke_right(struct fleet_job *job, ATL_UNUSED struct atl_error *err)
{
    if (job->member.record->has_data && !job->member.record->has_seat &&
        job->member.guest.presence != FLEET_ABSENT)
        (void)!fleet_desktop_revoke(job->call, job->member.record, NULL);
    return ATL_OK;
}

static void watch_group(struct fleet_inventory *inventory, struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++)
        fleet->is_urgent |=
            fleet_choose_upkeep(fleet, inventory->acl, fleet->members.items[i]) != FLEET_RIGHT_STAYS;
    if (fleet->settings->group == NULL && !fleet->head->is_deleting)
        fleet->problem = "its group was deleted; set another";
}

const struct fleet_kind fleet_desktop_kind = {.type = "desktop",
                                              .drain = revoke_right,
                                              .forget = revoke_right,
                                              .shape = watch_group,
                                              .inspect = inspect_pool};
