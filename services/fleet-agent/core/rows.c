/* What users see of a fleet and of its members. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/codec/pack.h"

static const char *describe_preparation(const Atoll__Fleet__V1__Record *record)
{
    if (!record->is_busy)
        return "waiting";
    return record->stage < FLEET_CONFIGURED || record->is_base ? "creating" : "starting";
}

const char *fleet_member_status(const struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    if (!fleet_is_alive(member))
        return record->phase == FLEET_FAILED ? "failed" : "removing";
    if (member->guest.presence == FLEET_UNKNOWN)
        return "unknown";
    if (record->phase == FLEET_PREPARING)
        return describe_preparation(record);
    if (member->guest.presence != FLEET_PRESENT)
        return record->has_data ? "abandoned" : "removing";
    if (record->is_base)
        return "template";
    if (fleet_is_abandoned(member))
        return "abandoned";
    if (!member->guest.is_running)
        return "stopped";
    if (record->user == NULL)
        return "ready";
    return record->has_data ? "in-use" : "waiting";
}

Atoll__Fleet__V1__MemberRow *fleet_member_row(const struct fleet_member *member, struct atl_arena *arena)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    auto row = pb_fleet_member_row_new(arena);
    pb_fleet_member_row_set_status(row, fleet_member_status(member));
    row->name = record->name;
    row->version = record->version;
    row->user = record->user;
    row->since = record->since;
    row->error = record->error;
    row->task = record->job;
    if (record->phase == FLEET_REMOVING && member->guest.is_locked && !record->is_busy)
        pb_fleet_member_row_set_error(row, "its guest is locked");
    if (record->has_data && fleet_is_alive(member) && member->guest.presence == FLEET_ABSENT)
        row->error = atl_arena_format(arena, "guest %" PRIu32 " is gone; restore it, or delete the member",
                                      record->vmid);
    if (member->guest.presence == FLEET_ABSENT || member->guest.presence == FLEET_FOREIGN)
        return row;

    pb_fleet_member_row_set_vmid(row, record->vmid);
    pb_fleet_member_row_set_type(row, record->is_container ? "lxc" : "qemu");
    pb_fleet_member_row_set_node(row, member->guest.node);
    return row;
}

struct tally {
    uint32_t goal; /* `wanted`, as far as the pool has room */
    uint32_t done; /* counted, ready and of this version */
    uint32_t serving;
    uint32_t in_use;
    uint32_t outdated;
    uint32_t changing;
};

static struct tally take_tally(const struct fleet *fleet)
{
    struct tally tally = {0};
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        const bool is_counted = fleet_is_counted(fleet, member);
        const bool is_ready = member->record->phase == FLEET_READY &&
                              (member->guest.presence != FLEET_ABSENT || member->record->has_data);
        tally.done += is_counted && is_ready && !fleet_is_outdated(fleet, member);
        tally.serving += is_counted && fleet_is_serving(member);
        tally.in_use += member->record->user != NULL && fleet_is_alive(member);
        const bool is_leaving = !fleet_is_alive(member) && member->record->user == NULL;
        tally.outdated += (is_counted || is_leaving) && fleet_is_outdated(fleet, member);
        tally.changing += !is_ready;
    }
    tally.changing += fleet_needs_base(fleet) && fleet_find_base(fleet) == NULL;

    const uint32_t limit = fleet_limit(fleet->settings);
    const uint32_t room = limit > tally.in_use && !fleet->head->is_deleting ? limit - tally.in_use : 0;
    tally.goal = fleet->wanted < room ? fleet->wanted : room;
    return tally;
}

bool fleet_is_settled(const struct fleet *fleet)
{
    const struct tally tally = take_tally(fleet);
    return tally.done == tally.goal && tally.outdated + tally.changing == 0 && !fleet->head->is_deleting;
}

static const char *describe_fleet(const struct fleet *fleet, const struct tally *tally)
{
    if (fleet->head->is_paused)
        return "paused";
    if (fleet->head->problem != NULL)
        return "blocked";
    if (fleet->head->is_deleting)
        return "deleting";
    if (!fleet_is_settled(fleet))
        return tally->outdated > 0 ? "updating" : "scaling";
    return tally->serving < tally->goal ? "degraded" : "ready";
}

Atoll__Fleet__V1__FleetRow *fleet_row(const struct fleet *fleet)
{
    const struct tally tally = take_tally(fleet);
    auto row = pb_fleet_fleet_row_new(fleet->arena);
    row->settings = atl_repack(&fleet->settings->base, &atl_msg_fleet_v1_Fleet, fleet->arena);
    pb_fleet_fleet_row_set_status(row, describe_fleet(fleet, &tally));
    row->wanted = tally.goal;
    row->ready = tally.serving;
    row->in_use = tally.in_use;
    row->outdated = tally.outdated;
    row->problem =
        fleet->head->failures >= FLEET_FAILURES_MAX ? fleet->head->last_error : fleet->head->problem;
    row->backup_problem = fleet->formers != NULL ? fleet->formers->error : NULL;
    const Atoll__Fleet__V1__Fleet *previous = fleet_previous(fleet);
    if (previous != NULL)
        pb_fleet_fleet_row_set_previous_version(row, previous->version);

    if (fleet_is_settled(fleet))
        row->progress = 1;
    else if (tally.goal > 0)
        row->progress = 0.99 * (tally.done < tally.goal ? (double)tally.done / tally.goal
                                                        : (double)tally.goal / tally.done);
    return row;
}
