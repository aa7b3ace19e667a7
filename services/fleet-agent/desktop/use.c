/* The ways in which the use of a desktop ends. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "desktop/desktop.h"
#include "pure/base/text.h"

/* It succeeds if logind has sessions, and all of them are idle. */
#define IDLE_TEST                                                                                            \
    "loginctl list-sessions --no-legend | grep -q . && loginctl show-session | grep -qx IdleHint=yes"

static enum atl_code hibernate_vm(struct fleet_api actor, const struct fleet_guest *guest,
                                  struct atl_error *err)
{
    auto request = pb_qemu_suspend_request();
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
    if (!member->has_right || !record->has_data || is_retired || !member->guest.is_running)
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

static enum atl_code inspect_desktop(const struct fleet_inventory *inventory, const struct fleet *fleet,
                                     struct fleet_member *member, struct atl_error *err)
{
    FLEET_SCOPE(inventory->call);
    const Atoll__Fleet__V1__Seats *seats = fleet->settings->seats;
    const struct fleet_api owner = fleet_api_of_owner(inventory->call, fleet->settings);
    Atoll__Fleet__V1__Record *record = member->record;
    if (fleet_has_lost_user(fleet, inventory->acl, record)) {
        pb_fleet_record_set_has_seat(record, false);
        return fleet_store_member(inventory->call, fleet, member, err);
    }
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

static void watch_group(struct fleet_inventory *inventory, struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++)
        fleet->is_urgent |= fleet_has_lost_user(fleet, inventory->acl, fleet->members.items[i]->record);
    if (fleet->settings->group == NULL && !fleet->head->is_deleting)
        fleet->problem = "its group was deleted; set another";
}

const struct fleet_kind fleet_desktop_kind = {
    .type = "desktop", .shape = watch_group, .inspect = inspect_pool};
