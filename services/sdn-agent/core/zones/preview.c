/* Tells how a change of the zones affects the guests of a node. */
#include <string.h>

#include "core/zones/compile.h"

static bool is_of(const struct sdn_purpose *purpose, const struct sdn_device *bridge)
{
    return purpose->vnet != NULL ? strcmp(purpose->vnet, bridge->name) == 0
                                 : purpose->zone != NULL && strcmp(purpose->zone, bridge->purpose.zone) == 0;
}

/* Describes the links that lead out of the vnet, or its gateways. */
static const char *describe(const struct sdn_network *network, const struct sdn_device *bridge,
                            bool of_gateways, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_char(&text, '\n');
    for (size_t i = 0; i < network->device_count && !of_gateways; i++) {
        struct sdn_device link = network->devices[i];
        link.mtu = 0;
        if (&network->devices[i] != bridge && is_of(&link.purpose, bridge))
            atl_buf_text(&text, sdn_device_to_text(&link, arena));
    }
    for (size_t i = 0; i < network->address_count && of_gateways; i++)
        if (strcmp(network->addresses[i].link, bridge->name) == 0)
            atl_buf_text(&text, atl_cidr_to_text(&network->addresses[i].address, arena));
    return atl_arena_strdup(arena, text.data);
}

static const struct sdn_device *vnet_of(const struct sdn_wanted *wanted, const char *name)
{
    const struct sdn_device *bridge = sdn_network_device(&wanted->network, name);
    return bridge != NULL && bridge->purpose.vnet != NULL && strcmp(bridge->purpose.vnet, name) == 0 ? bridge
                                                                                                     : NULL;
}

static const char *effect_on(const struct sdn_wanted *before, const struct sdn_wanted *after,
                             const struct sdn_guest_nic *nic, struct atl_arena *arena)
{
    const struct sdn_device *old = vnet_of(before, nic->bridge);
    const struct sdn_device *new = vnet_of(after, nic->bridge);
    if (new == NULL)
        return old != NULL ? "the node loses the vnet, so the guest cannot start there" : NULL;
    if (nic->mtu > new->mtu)
        return atl_arena_format(
            arena, "its MTU %" PRIu32 " exceeds MTU %" PRIu32 " of the vnet, so large packets get lost",
            nic->mtu, new->mtu);
    if (old == NULL)
        return "the node gets the vnet";
    if (old->mtu != new->mtu && nic->mtu <= 1)
        return atl_arena_format(
            arena, "the MTU changes from %" PRIu32 " to %" PRIu32 "; restart the guest, so that it follows",
            old->mtu, new->mtu);
    if (strcmp(describe(&before->network, old, false, arena), describe(&after->network, new, false, arena)) !=
        0)
        return "the uplink of the vnet changes at once";
    if (strcmp(describe(&before->network, old, true, arena), describe(&after->network, new, true, arena)) !=
        0)
        return "the gateway changes";
    return NULL;
}

const struct sdn_effect *sdn_preview_effects(const struct sdn_wanted *before, const struct sdn_wanted *after,
                                             const struct sdn_node_facts *facts, struct atl_arena *arena)
{
    struct sdn_effect *effects = atl_arena_array(arena, struct sdn_effect, facts->nics.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < facts->nics.count; i++) {
        const struct sdn_guest_nic *nic = &facts->nics.items[i];
        const char *text = strcmp(nic->node, facts->node) == 0 ? effect_on(before, after, nic, arena) : NULL;
        if (text != NULL)
            effects[count++] = (struct sdn_effect){.nic = nic, .text = text};
    }
    return effects;
}
