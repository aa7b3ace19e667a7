/* The previous version of a fleet, which the head keeps until the next update. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/codec/pack.h"

Atoll__Fleet__V1__Fleet *fleet_previous(const struct fleet *fleet)
{
    const ProtobufCBinaryData *bytes = &fleet->head->previous;
    Atoll__Fleet__V1__Fleet *previous =
        bytes->len > 0 ? (void *)atl_unpack(&atl_msg_fleet_v1_Fleet, bytes->data, bytes->len, fleet->arena)
                       : NULL;
    return previous != NULL && previous->blueprint != NULL && previous->version != fleet->settings->version
               ? previous
               : NULL;
}

bool fleet_has_addresses(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++)
        if (fleet_is_serving(fleet->members.items[i]) && fleet->members.items[i]->guest.has_address)
            return true;
    return false;
}

static bool is_changing(const struct fleet *fleet)
{
    return fleet->head->update_began != 0 && !fleet_is_settled(fleet);
}

static void begin_change(struct fleet *fleet)
{
    Atoll__Fleet__V1__Head *head = fleet->head;
    pb_fleet_head_set_had_addresses(head, fleet_has_addresses(fleet) ||
                                              (is_changing(fleet) && head->had_addresses));
    pb_fleet_head_set_update_began(head, fleet->now);
    if (head->last_version < fleet->settings->version)
        pb_fleet_head_set_last_version(head, fleet->settings->version);
}

/* A version whose update has not ended is no place to return to. */
uint32_t fleet_begin_update(struct fleet *fleet)
{
    Atoll__Fleet__V1__Head *head = fleet->head;
    if (!is_changing(fleet) || fleet_previous(fleet) == NULL) {
        head->has_previous = true;
        head->previous = atl_pack(&fleet->settings->base, fleet->arena);
        pb_fleet_head_set_previous_identity(head, fleet->source.is_template ? fleet->source.identity : NULL);
    }
    begin_change(fleet);
    return ++head->last_version;
}

void fleet_begin_rollback(struct fleet *fleet)
{
    begin_change(fleet);
    fleet->head->has_previous = false;
    fleet->head->previous = (ProtobufCBinaryData){0};
    fleet->head->previous_identity = NULL;
}

bool fleet_keeps_base(const struct fleet *fleet, const struct fleet_member *base)
{
    const Atoll__Fleet__V1__Policy *policy = fleet->settings->policy;
    if (fleet->head->is_deleting || base->record->phase != FLEET_READY ||
        (policy->has_keep_previous && !policy->keep_previous))
        return false;
    const Atoll__Fleet__V1__Fleet *previous = fleet_previous(fleet);
    return previous != NULL && previous->version == base->record->version;
}

bool fleet_has_living_clones(const struct fleet *fleet, const struct fleet_member *base)
{
    for (size_t i = 0; i < fleet->members.count; i++)
        if (fleet->members.items[i]->record->source == base->record->vmid &&
            fleet->members.items[i]->record->phase != FLEET_REMOVING)
            return true;
    return false;
}
