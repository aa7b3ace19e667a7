/* The methods of desktop pools. */
#include "atoll/desktop/v1/desktop.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "desktop/desktop.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include <string.h>

/* One user's place in one pool. */
struct seat {
    struct fleet_inventory inventory;
    struct fleet fleet;
    const char *user;
    struct atl_file guard; /* each claim of the user writes it, so two at once do not get two desktops */
    struct fleet_member *member;
};

/* A token with privileges of its own is in no group. */
static bool admits_caller(const struct fleet_inventory *inventory, const Atoll__Fleet__V1__Fleet *settings)
{
    return settings != NULL && !inventory->subject.separate &&
           fleet_desktop_admits(inventory->acl, settings, inventory->subject.user);
}

/* user NULL: the caller. */
static enum atl_code open_seat(struct seat *seat, const char *name, const char *user, struct atl_error *err)
{
    struct atl_oneshot *call = seat->inventory.call;
    ATL_TRY(fleet_inventory_read(&seat->inventory, err));
    if (user == NULL && !admits_caller(&seat->inventory, atl_objects_get(&seat->inventory.fleets, name))) {
        (void)atl_fail(err, ATL_E_DENIED, NULL,
                       "Permission check failed (pool '%s' does not exist, or you are not in its group)",
                       name);
        return ATL_E_DENIED;
    }

    seat->user = user ?: seat->inventory.subject.user;
    const char *file = atl_arena_format(call->arena, "seat-%" PRIu32,
                                        atl_fnv32_text(ATL_FNV32_INIT, seat->user) % FLEET_SEAT_FILES);
    ATL_TRY(atl_oneshot_read(call, fleet_path(call->arena, name, file), &seat->guard, err));
    ATL_TRY(fleet_load(&seat->inventory, name, &seat->fleet, err));
    seat->member = fleet_find_desktop(&seat->fleet, seat->user);
    return ATL_OK;
}

/* --- cards --- */

static bool has_room_soon(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++)
        if (!fleet_is_alive(fleet->members.items[i]) &&
            fleet->members.items[i]->guest.presence != FLEET_UNKNOWN)
            return true;
    return false;
}

static const char *describe_desktop(const struct fleet *fleet, const struct fleet_member *member)
{
    const bool is_halted = fleet->head->is_paused || fleet->head->is_deleting || fleet->head->problem != NULL;
    if (is_halted && (member == NULL || member->record->phase != FLEET_READY))
        return "unavailable";
    if (member == NULL || !member->record->is_granted)
        return member != NULL || has_room_soon(fleet) ? "preparing" : "full";
    if (member->guest.presence != FLEET_PRESENT)
        return "unknown";
    return member->guest.is_running ? "running" : "stopped";
}

static Atoll__Desktop__V1__Card *make_card(const struct fleet *fleet, const struct fleet_member *member)
{
    const Atoll__Fleet__V1__Fleet *settings = fleet->settings;
    auto card = pb_desktop_card_new(fleet->arena);
    card->fleet = settings->fleet;
    card->display_name = settings->policy->display_name;
    card->comment = settings->policy->comment;
    card->mode = settings->mode;
    pb_desktop_card_set_protocol(card, settings->seats->protocol ?: "browser");
    pb_desktop_card_set_status(card, describe_desktop(fleet, member));
    if (member == NULL || !member->record->is_granted)
        return card;

    card->name = member->record->name;
    pb_desktop_card_set_vmid(card, member->record->vmid);
    pb_desktop_card_set_type(card, member->record->is_container ? "lxc" : "qemu");
    pb_desktop_card_set_node(card, member->guest.node);
    return card;
}

static bool manages_pool(struct fleet_inventory *inventory)
{
    for (size_t i = 0; i < inventory->fleets.count; i++) {
        const Atoll__Fleet__V1__Fleet *settings = fleet_settings_at(inventory, i);
        if (settings != NULL && fleet_is_pool(settings) &&
            fleet_caller_may(inventory, settings->fleet, "VM.Audit"))
            return true;
    }
    return false;
}

static enum atl_code list_cards(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    auto list = pb_desktop_card_list_new(call->arena);
    ATL_TRY(fleet_inventory_read_settings(&inventory, err));
    if (inventory.fleets.count > 0) /* the page asks for every user */
        ATL_TRY(fleet_inventory_read(&inventory, err));
    for (size_t i = 0; i < inventory.fleets.count; i++) {
        struct fleet fleet;
        if (!admits_caller(&inventory, fleet_settings_at(&inventory, i)))
            continue;
        ATL_TRY(fleet_load(&inventory, inventory.fleets.items[i].name, &fleet, err));
        const struct fleet_member *member = fleet_find_desktop(&fleet, inventory.subject.user);
        Atoll__Desktop__V1__Card *card = make_card(&fleet, member);
        const bool has_none =
            member == NULL || (!member->record->is_granted && member->record->phase == FLEET_READY);
        if (has_none &&
            (strcmp(card->status, "preparing") == 0 || fleet_claim(&fleet, inventory.subject.user) != NULL))
            pb_desktop_card_set_status(card, "available");
        pb_desktop_card_list_add_entry(list, call->arena, NULL, card);
    }
    if (list->n_entry == 0 && manages_pool(&inventory))
        atl_oneshot_warn(call,
                         "this list has only the pools whose group you are in; `atoll fleet list` shows all");
    call->output = &list->base;
    return ATL_OK;
}

/* --- taking a desktop --- */

static enum atl_code store_claim(const struct seat *seat, struct atl_error *err)
{
    const struct fleet *fleet = &seat->fleet;
    if (!seat->member->is_changed)
        return ATL_OK;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_oneshot_put(&txn, &seat->guard, seat->member->record->mark);
    fleet_txn_put_member(&txn, fleet, seat->member);
    if (fleet->changes > 0) /* a new member must not outlive its pool */
        fleet_txn_compare(&txn, fleet_path(fleet->arena, fleet->settings->fleet, "head"),
                          fleet->head_revision);
    return atl_oneshot_commit(seat->inventory.call, &txn, err);
}

/* A seat counts only on the guest with the recorded identity, so the claim can give it at once. */
static enum atl_code hand_over(const struct seat *seat, struct atl_error *err)
{
    struct fleet_member *member = seat->member;
    Atoll__Fleet__V1__Record *record = member->record;
    if (record->has_data && !record->is_granted && record->identity != NULL) {
        pb_fleet_record_set_has_seat(record, true);
        record->is_granted = member->is_changed = true;
    }
    ATL_TRY(store_claim(seat, err));
    if (record->has_data)
        fleet_guest_observe(seat->inventory.call, record, &member->guest, NULL);
    return ATL_OK;
}

/* Starts or resumes the guest, unless a task does so already. */
static enum atl_code wake_desktop(const struct seat *seat, struct atl_error *err)
{
    struct atl_oneshot *call = seat->inventory.call;
    const struct fleet_guest *guest = &seat->member->guest;
    auto request = pb_task_list_request();
    const Atoll__Task__V1__ListReply *tasks = NULL;
    pb_task_list_request_set_node(&request, guest->node);
    pb_task_list_request_set_vmid(&request, guest->vmid);
    pb_task_list_request_set_source(&request, "all");
    pb_task_list_request_set_limit(&request, 1);
    pb_task_list_request_set_typefilter(&request, guest->is_container ? "vzstart" : "qmstart");
    ATL_TRY(ATL_CALL(fleet_root(call), task_v1_Tasks_List, &request, &tasks, err));

    const Atoll__Task__V1__Summary *last = tasks->n_entry > 0 ? tasks->entry[0] : NULL;
    const int64_t ended = last != NULL ? last->endtime : 0;
    if (guest->is_locked || (last != NULL && (ended == 0 || ended >= seat->fleet.now)))
        return ATL_OK;
    if (last != NULL && seat->fleet.now - ended < FLEET_RETRY_S &&
        !atl_outcome_is_success(atl_outcome_from_text(last->status ?: "")))
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("desktop-start", "your desktop does not start: %s"),
                        last->status ?: "");
    return atl_guest_act(fleet_client((struct fleet_api){call, seat->user}), fleet_guest_ref(guest),
                         guest->is_running ? ATL_GUEST_RESUME : ATL_GUEST_START, NULL, err);
}

static void warn_about_earlier_desktop(const struct seat *seat)
{
    for (size_t i = 0; i < seat->fleet.members.count; i++) {
        const struct fleet_member *member = seat->fleet.members.items[i];
        if (atl_text_is(member->record->user, seat->user) && fleet_is_alive(member) &&
            fleet_is_abandoned(member) && fleet_is_personal(&seat->fleet, member->record))
            atl_oneshot_warn(
                seat->inventory.call,
                atl_arena_format(seat->fleet.arena,
                                 "you get a new desktop; only an administrator can give you %s again",
                                 member->record->name));
    }
}

static enum atl_code connect_desktop(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                     struct atl_error *err)
{
    struct seat seat = {.inventory.call = call};
    ATL_TRY(open_seat(&seat, in->fleet, NULL, err));
    const bool had_none = seat.member == NULL;
    seat.member = fleet_claim(&seat.fleet, seat.user);
    if (strcmp(describe_desktop(&seat.fleet, seat.member), "unavailable") == 0)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("desktops-halted", "pool '%s' cannot make a desktop now; tell its administrator"),
            in->fleet);
    if (seat.member == NULL && !has_room_soon(&seat.fleet))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("desktops-in-use", "all desktops of pool '%s' are in use"), in->fleet);
    if (seat.member == NULL) {
        call->output = &make_card(&seat.fleet, NULL)->base;
        return ATL_OK;
    }
    if (had_none)
        warn_about_earlier_desktop(&seat);
    ATL_TRY(hand_over(&seat, err));

    const struct fleet_guest *guest = &seat.member->guest;
    Atoll__Desktop__V1__Card *card = make_card(&seat.fleet, seat.member);
    call->output = &card->base;
    if (!seat.member->record->is_granted || guest->presence != FLEET_PRESENT ||
        (guest->is_running && !guest->is_resting))
        return ATL_OK;
    pb_desktop_card_set_status(card, "starting");
    return wake_desktop(&seat, err);
}

static enum atl_code assign_desktop(struct atl_oneshot *call, const Atoll__Desktop__V1__AssignRequest *in,
                                    struct atl_error *err)
{
    struct seat seat = {.inventory.call = call};
    ATL_TRY(open_seat(&seat, in->fleet, in->userid, err));
    ATL_TRY(fleet_require_owner(&seat.inventory, seat.fleet.settings, err));
    struct fleet_member *member = fleet_find_member(&seat.fleet, in->member);
    if (!fleet_desktop_admits(seat.inventory.acl, seat.fleet.settings, in->userid))
        return atl_fail(err, ATL_E_INVALID, "userid", "%s is not in the group of pool '%s'", in->userid,
                        in->fleet);
    if (member != NULL)
        fleet_guest_observe(call, member->record, &member->guest, NULL);
    if (member != NULL && member->guest.presence == FLEET_FOREIGN)
        return atl_fail(err, ATL_E_INVALID, "member", "another guest has the id %" PRIu32 " now",
                        member->record->vmid);
    if (member == NULL || member->record->is_base || member->record->phase != FLEET_READY ||
        member->guest.presence != FLEET_PRESENT)
        return atl_fail(err, ATL_E_INVALID, "member", "pool '%s' has no desktop '%s' that is ready",
                        in->fleet, in->member);
    if (seat.member != NULL && seat.member != member)
        return atl_fail(err, ATL_E_INVALID, "userid",
                        "%s already has the desktop %s; delete that member first", in->userid,
                        seat.member->record->name);
    if (seat.member == NULL && member->record->user != NULL &&
        (!fleet_is_abandoned(member) || !fleet_is_personal(&seat.fleet, member->record)))
        return atl_fail(err, ATL_E_INVALID, "member", "%s is the desktop of %s", in->member,
                        member->record->user);

    const char *path = atl_arena_format(call->arena, "/vms/%" PRIu32, member->record->vmid);
    ATL_TRY(atl_subject_need(&seat.inventory.subject, path,
                             (const char *const[]){"VM.Allocate", "Permissions.Modify", NULL}, err));

    member->record->user = in->userid;
    member->record->since = seat.fleet.now;
    fleet_note_use(&seat.fleet, member->record);
    member->is_changed = true;
    member->record->is_granted = member->record->has_seat = false;
    seat.member = member;
    return hand_over(&seat, err);
}

/* --- the own desktop --- */

static enum atl_code return_desktop(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                    struct atl_error *err)
{
    struct seat seat = {.inventory.call = call};
    ATL_TRY(open_seat(&seat, in->fleet, NULL, err));
    if (seat.member == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("desktop-none", "you have no desktop of pool '%s'"),
                        in->fleet);
    return fleet_desktop_end_use((struct fleet_api){call, seat.user}, &seat.fleet, seat.member, false, err);
}

static enum atl_code get_rdp_file(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                  struct atl_error *err)
{
    struct seat seat = {.inventory.call = call};
    ATL_TRY(open_seat(&seat, in->fleet, NULL, err));
    if (seat.member == NULL || !seat.member->has_right || !fleet_is_serving(seat.member))
        return atl_fail(err, ATL_E_STATE, NULL, "you have no running desktop of pool '%s'; connect first",
                        in->fleet);

    const Atoll__Cluster__V1__ResourcesRow *row =
        atl_map_get(&seat.inventory.rows, fleet_format_integer(call, seat.member->record->vmid));
    auto file = pb_desktop_rdp_file_new(call->arena);
    file->text = fleet_rdp_file(row->ip, seat.user, call->arena);
    if (file->text == NULL)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("desktop-address",
                      "the address of your desktop is not known yet; a VM needs its guest agent for that"));
    call->output = &file->base;
    return ATL_OK;
}

static enum atl_code change_pool(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    return fleet_answer_change(
        call, (struct atl_change){.verb = call->rpc->verb, .input = in, .type = "desktop"}, err);
}

ATL_ONESHOT(desktop_v1_Desktops_List) = {.answer_any = list_cards};
ATL_ONESHOT(desktop_v1_Desktops_Create) = {.answer_any = change_pool, .work_any = fleet_follow_task};
ATL_ONESHOT(desktop_v1_Desktops_Change) = {.answer_any = change_pool};
ATL_ONESHOT(desktop_v1_Desktops_Connect) = {.answer = connect_desktop};
ATL_ONESHOT(desktop_v1_Desktops_GiveBack) = {.answer = return_desktop};
ATL_ONESHOT(desktop_v1_Desktops_GetRdp) = {.answer = get_rdp_file};
ATL_ONESHOT(desktop_v1_Desktops_Assign) = {.answer = assign_desktop};
