/* Chooses the node of a new member, and the way in which its guest is made. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/base/text.h"

struct fleet_member *fleet_find_base(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        if (member->record->is_base && fleet_is_alive(member) && !fleet_is_outdated(fleet, member))
            return member;
    }
    return NULL;
}

/* An image gets a base only if its linked clones can be on every node. */
bool fleet_needs_base(const struct fleet *fleet)
{
    if (fleet_find_base(fleet) != NULL)
        return true;
    if (fleet->settings->image != NULL)
        return fleet->storage_is_shared && !fleet->settings->blueprint->full;
    return fleet->source.presence == FLEET_PRESENT && !fleet->source.is_template;
}

static bool clones_anywhere(const struct fleet *fleet)
{
    return fleet->storage_is_shared && (fleet->source_is_shared || fleet_needs_base(fleet));
}

static bool makes_copies(const struct fleet *fleet)
{
    return fleet->settings->blueprint->full || (fleet->storage_is_another && !fleet_needs_base(fleet));
}

bool fleet_can_spread(const struct fleet *fleet)
{
    return fleet->settings->image != NULL || clones_anywhere(fleet) || makes_copies(fleet) ||
           fleet->is_apart || fleet->settings->policy->nodes != NULL;
}

/* An update leaves the new members spread evenly, so they weigh more than the old ones. */
static size_t weigh_members(const struct fleet *fleet, const char *node,
                            const Atoll__Fleet__V1__Record *placed)
{
    size_t weight = 0;
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        const Atoll__Fleet__V1__Record *record = member->record;
        if (record != placed && !record->is_base && fleet_is_alive(member) &&
            atl_text_is(record->stage < FLEET_CONFIGURED ? record->node : member->guest.node, node))
            weight += fleet_is_outdated(fleet, member) && record->user == NULL ? 1 : FLEET_FIRST_BASE;
    }
    return weight;
}

/* only: NULL, or the one node that may take it. */
static const char *choose_node(const struct fleet *fleet, const Atoll__Fleet__V1__Record *record,
                               const char *only)
{
    const struct fleet_node *best = NULL;
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < fleet->nodes.count; i++) {
        const struct fleet_node *node = &fleet->nodes.items[i];
        const size_t weight = weigh_members(fleet, node->name, record);
        if ((only != NULL && strcmp(only, node->name) != 0) ||
            (fleet->is_apart && weight >= FLEET_FIRST_BASE))
            continue;
        const uint64_t troubles = 2U * node->is_full + atl_text_is(fleet->head->failed_node, node->name);
        const uint64_t cost = troubles << 32 | weight;
        if (best == NULL || cost < lowest || (cost == lowest && node->free_memory > best->free_memory)) {
            best = node;
            lowest = cost;
        }
    }
    return best != NULL ? best->name : NULL;
}

static bool place_on_node(struct fleet *fleet, Atoll__Fleet__V1__Record *record, const char *only)
{
    const char *node = choose_node(fleet, record, only);
    if (node != NULL)
        pb_fleet_record_set_node(record, node);
    else if (only != NULL)
        fleet->problem = atl_arena_format(
            fleet->arena, "node %s has the template, but is in maintenance or lacks its storage", only);
    else
        fleet->problem = fleet->is_apart
                             ? "no further node is online, out of maintenance, and has the storage"
                             : "no node is online, out of maintenance, and has the storage";
    return node != NULL;
}

static bool place_clone(struct fleet *fleet, Atoll__Fleet__V1__Record *record,
                        const struct fleet_guest *source)
{
    if (source->presence == FLEET_UNKNOWN && source->is_template && clones_anywhere(fleet))
        fleet->stranded_template = source->vmid;
    if (source->presence != FLEET_PRESENT) {
        fleet->problem = atl_arena_format(
            fleet->arena, "template %" PRIu32 " %s", source->vmid,
            source->presence == FLEET_UNKNOWN ? "is on a node that does not answer" : "does not exist");
        return false;
    }
    if (source->is_locked)
        return false;
    if (record->is_base)
        pb_fleet_record_set_node(record, source->node);
    else if (!place_on_node(fleet, record, fleet_can_spread(fleet) ? NULL : source->node))
        return false;

    record->source = source->vmid;
    pb_fleet_record_set_source_node(record, source->node);
    record->is_container = source->is_container;
    record->needs_move = strcmp(record->node, source->node) != 0 && !clones_anywhere(fleet);
    record->is_copy = record->is_base || record->needs_move || makes_copies(fleet);
    return true;
}

bool fleet_place(struct fleet *fleet, Atoll__Fleet__V1__Record *record)
{
    if (record->bin_entry != NULL) /* its volumes have their node */
        return true;
    if (!record->is_base && fleet_needs_base(fleet)) {
        const struct fleet_member *base = fleet_find_base(fleet);
        return base != NULL && base->record->phase == FLEET_READY && place_clone(fleet, record, &base->guest);
    }
    if (fleet->settings->image == NULL)
        return place_clone(fleet, record, &fleet->source);

    record->source = 0;
    record->needs_move = false;
    record->is_container = atl_text_is(fleet->settings->blueprint->guest, "ct");
    return place_on_node(fleet, record, NULL);
}
