/* Compiles the barrier between zones; see barrier.h. */
#include "core/firewall/barrier.h"

#include <string.h>

#include "core/firewall/objects.h"
#include "core/zones/network.h"
#include "pure/formats/stored_format.h"

const char sdn_fw_barrier_removal[] = "add table inet atoll_zones\ndelete table inet atoll_zones\n";

/* A private zone has stricter rules, and the VRFs separate EVPN zones from each other. */
static bool is_behind_barrier(const struct sdn_fw_input *input, const Atoll__Sdn__V1__Zone *zone)
{
    return input->format >= ATL_STORED_FORMAT_SEPARATION && sdn_zone_has_node(zone, input->node) &&
           (sdn_zone_is(zone, "simple") || sdn_zone_is(zone, "evpn"));
}

bool sdn_fw_barrier_separates(const struct sdn_fw_input *input, const char *from, const char *to)
{
    const Atoll__Sdn__V1__Vnet *sender = sdn_config_vnet(input->zones, from);
    const Atoll__Sdn__V1__Vnet *receiver = sdn_config_vnet(input->zones, to);
    if (sender == NULL || receiver == NULL)
        return false;
    const Atoll__Sdn__V1__Zone *one = sdn_config_zone(input->zones, sender->zone);
    const Atoll__Sdn__V1__Zone *other = sdn_config_zone(input->zones, receiver->zone);
    return one != other && is_behind_barrier(input, one) && is_behind_barrier(input, other) &&
           (sdn_zone_is(one, "simple") || sdn_zone_is(other, "simple"));
}

/* The table has no named sets of addresses. */
static struct sdn_fw_set *without_name(const struct sdn_fw_set *set, struct atl_arena *arena)
{
    struct sdn_fw_set *copy = set != NULL ? atl_arena_copy(arena, set, sizeof *set) : NULL;
    if (copy != NULL)
        copy->name = NULL;
    return copy;
}

/* Only the rules that accept count here. The others act in the chain of the node, while its firewall is on.
 */
struct sdn_fw_chain sdn_fw_barrier_chain(struct sdn_fw_context *context, const struct atl_fw_file *node)
{
    struct sdn_fw_chain rules = {.name = "between", .direction = SDN_FW_FORWARD};
    struct sdn_fw_chain chain = rules;
    sdn_fw_chain_add_rules(&rules, context, node, NULL);
    sdn_fw_chain_add_rules(&rules, context, context->input->cluster, NULL);
    for (size_t i = 0; i < rules.count; i++) {
        struct sdn_fw_line line = rules.lines[i];
        line.source = without_name(line.source, context->arena);
        line.dest = without_name(line.dest, context->arena);
        line.level = SDN_FW_ANY;
        if (line.verdict == SDN_FW_ACCEPT)
            sdn_fw_chain_add(&chain, &line, context->arena);
    }
    struct sdn_fw_line last = SDN_FW_LINE;
    last.verdict = SDN_FW_DROP;
    last.origin.reason = "the node routes between two zones only what a forward rule accepts";
    sdn_fw_chain_add(&chain, &last, context->arena);
    return chain;
}

static void write_barrier_link(const Atoll__Sdn__V1__Zone *zone, const char *prefix, const char *name,
                               struct atl_buf *text)
{
    atl_buf_printf(text, "add element inet atoll_zones zones { \"%s%s\" : goto zone_%s }\n", prefix, name,
                   zone->id);
    atl_buf_printf(text, "add element inet atoll_zones %s { \"%s%s\" }\n",
                   sdn_zone_is(zone, "simple") ? "simple" : "evpn", prefix, name);
    atl_buf_printf(text, "add element inet atoll_zones links_%s { \"%s%s\" }\n", zone->id, prefix, name);
}

static void write_barrier_zone(const Atoll__Sdn__V1__Zone *zone, struct atl_buf *text)
{
    atl_buf_printf(text,
                   "table inet atoll_zones {\nset links_%s { type ifname; }\n"
                   "chain zone_%s { oifname @links_%s accept; oifname @simple goto cross; %s}\n}\n",
                   zone->id, zone->id, zone->id,
                   sdn_zone_is(zone, "simple") ? "oifname @evpn goto cross; " : "");
    if (!sdn_zone_is(zone, "evpn"))
        return;
    write_barrier_link(zone, "vrf_", zone->id, text);
    write_barrier_link(zone, "vrfbr_", zone->id, text);
}

static bool needs_barrier(const struct sdn_fw_input *input)
{
    size_t count = 0;
    bool has_simple = false;
    for (size_t i = 0; i < input->zones->files[SDN_ZONES].count; i++) {
        const Atoll__Sdn__V1__Zone *zone = sdn_config_at(input->zones, SDN_ZONES, i);
        count += is_behind_barrier(input, zone);
        has_simple |= is_behind_barrier(input, zone) && sdn_zone_is(zone, "simple");
    }
    return has_simple && count > 1;
}

const char *sdn_fw_barrier_text(struct sdn_fw_context *context, const struct atl_fw_file *node)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct sdn_fw_input *input = context->input;
    const struct sdn_config *zones = input->zones;
    if (!needs_barrier(input))
        return NULL;
    const struct sdn_fw_chain chain = sdn_fw_barrier_chain(context, node);
    atl_buf_printf(
        &text,
        "table inet atoll_zones {\n"
        "map zones { type ifname : verdict; }\n"
        "set simple { type ifname; }\n"
        "set evpn { type ifname; }\n"
        "chain between {\n%s}\n"
        "chain cross { ct state established,related accept; ct status dnat accept; goto between; }\n"
        "chain forward { type filter hook forward priority filter - 10; "
        "iifgroup %d oifgroup %d iifname vmap @zones; }\n}\n",
        sdn_fw_chain_to_text(context, &chain), SDN_GROUP_OWN, SDN_GROUP_OWN);
    for (size_t i = 0; i < zones->files[SDN_ZONES].count; i++)
        if (is_behind_barrier(input, sdn_config_at(zones, SDN_ZONES, i)))
            write_barrier_zone(sdn_config_at(zones, SDN_ZONES, i), &text);
    for (size_t i = 0; i < zones->files[SDN_VNETS].count; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_at(zones, SDN_VNETS, i);
        if (is_behind_barrier(input, sdn_config_zone(zones, vnet->zone)))
            write_barrier_link(sdn_config_zone(zones, vnet->zone), "", vnet->id, &text);
    }
    return atl_arena_strdup(context->arena, text.data);
}
