/*
 * Compiles the nftables rules of the zones. With br_netfilter, frames that a bridge only switches also pass
 * the forward hook, with that bridge as both interfaces. The rules must let them through.
 */
#include <string.h>

#include "core/zones/compile.h"
#include "core/zones/wireguard.h"
#include "pure/access/acl.h"

const char sdn_zone_rules_removal[] = "add table inet atoll_sdn\ndelete table inet atoll_sdn\n"
                                      "add table bridge atoll_sdn\ndelete table bridge atoll_sdn\n";

/* A link of the host may have the name of a vnet. Its group tells it apart. */
#define TEXT_OF(number)   #number
#define OWN_GROUP(number) " " TEXT_OF(number) " "
#define FROM_OWN          "iifgroup" OWN_GROUP(SDN_GROUP_OWN)
#define TO_OWN            "oifgroup" OWN_GROUP(SDN_GROUP_OWN)

static const char tables[] = "table inet atoll_sdn {\n"
                             "  set inside { type ifname; }\n"
                             "  set closed { type ifname; }\n"
                             "  set private { type ifname; }\n"
                             "  set host_bridges { type ifname; }\n"
                             "  set related { type ifname . ifname; }\n"
                             "  set snat4 { type ipv4_addr; flags interval; auto-merge; }\n"
                             "  set snat6 { type ipv6_addr; flags interval; auto-merge; }\n"
                             "  chain input {\n"
                             "    type filter hook input priority filter - 10;\n"
                             "    iifname @inside icmpv6 type nd-router-advert drop\n"
                             "  }\n"
                             "  chain postrouting {\n"
                             "    type nat hook postrouting priority srcnat;\n"
                             "    oifname @host_bridges accept\n"
                             "    ip saddr @snat4 oifname != @inside fib saddr type != local masquerade\n"
                             "    ip6 saddr @snat6 oifname != @inside fib saddr type != local masquerade\n"
                             "  }\n"
                             "}\n"
                             "table bridge atoll_sdn {\n"
                             "  set tunnels { type ifname; }\n"
                             "  chain output {\n"
                             "    type filter hook output priority filter;\n"
                             "    oifname @tunnels meta protocol != 0x88b5 drop\n"
                             "  }\n"
                             "  chain input {\n"
                             "    type filter hook input priority filter;\n"
                             "    iifname @tunnels meta protocol != 0x88b5 drop\n"
                             "  }\n"
                             "}\n";

static const char seal_chains[] =
    "add chain inet atoll_sdn sealed_input { type filter hook input priority filter - 10; }\n"
    "add chain inet atoll_sdn sealed_output { type filter hook output priority filter - 10; }\n"
    "flush chain inet atoll_sdn sealed_input\n"
    "flush chain inet atoll_sdn sealed_output\n";

enum set { INSIDE, CLOSED, PRIVATE, RELATED, SNAT4, SNAT6, TUNNELS, SETS };

static const char *const set_names[SETS] = {"inside", "closed", "private", "related",
                                            "snat4",  "snat6",  "tunnels"};

/* The rules that isolate private zones. Both nftables and the explanations use them. */
static const struct barrier {
    enum set from; /* SETS: any link */
    enum set to;
    const char *conditions; /* that the first packet of a connection between guests always meets */
    const char *reason;
} barriers[] = {
    {PRIVATE, INSIDE, FROM_OWN, "a private network opens no connections to other networks of guests"},
    {SETS, PRIVATE, TO_OWN "ct state new,invalid,untracked ",
     "a private network takes no connections from outside"},
};

struct rules {
    const struct sdn_config *config;
    const char *node;
    struct atl_arena *arena;
    struct atl_list elements[SETS];
    struct sdn_zone_networks networks;
};

static void add_element(struct rules *rules, enum set set, const char *element)
{
    atl_list_append(&rules->elements[set], element, rules->arena);
}

static void add_link(struct rules *rules, enum set set, const char *prefix, const char *name)
{
    add_element(rules, set, atl_arena_format(rules->arena, "\"%s%s\"", prefix, name));
}

static void add_related(struct rules *rules, const char *one, const char *other)
{
    add_element(rules, RELATED, atl_arena_format(rules->arena, "\"%s\" . \"%s\"", one, other));
}

/* The node routes between the vnets of a private zone that have a gateway. */
static void add_private_routes(struct rules *rules, const Atoll__Sdn__V1__Zone *zone)
{
    const struct sdn_range subnets = sdn_config_subnets(rules->config, zone->id);
    for (size_t i = 0; i < subnets.count; i++) {
        const Atoll__Sdn__V1__Subnet *one = (const void *)subnets.items[i]->message;
        for (size_t k = 0; k < subnets.count && one->settings->gateway != NULL; k++) {
            const Atoll__Sdn__V1__Subnet *other = (const void *)subnets.items[k]->message;
            if (other->settings->gateway != NULL && strcmp(one->vnet, other->vnet) != 0)
                add_related(rules, one->vnet, other->vnet);
        }
    }
}

static void add_zone(struct rules *rules, const Atoll__Sdn__V1__Zone *zone)
{
    if (zone->settings->local_gateway)
        add_private_routes(rules, zone);
    if (!sdn_zone_has_vrf(rules->config, zone))
        return;
    add_link(rules, INSIDE, "vrf_", zone->id);
    add_link(rules, INSIDE, "vrfbr_", zone->id);
}

static void add_vnet(struct rules *rules, const Atoll__Sdn__V1__Vnet *vnet, bool has_gateway)
{
    const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(rules->config, vnet->zone);
    if (!sdn_zone_has_node(zone, rules->node))
        return;
    add_link(rules, INSIDE, "", vnet->id);
    add_related(rules, vnet->id, vnet->id);
    if (!has_gateway)
        add_link(rules, CLOSED, "", vnet->id);
    if (!zone->settings->local_gateway)
        return;
    add_link(rules, PRIVATE, "", vnet->id);
    add_link(rules, TUNNELS, "vxlan_", vnet->id);
}

/* Returns true if the node has the gateway of the subnet. */
static bool add_subnet(struct rules *rules, const Atoll__Sdn__V1__Subnet *subnet)
{
    const Atoll__Sdn__V1__Zone *zone =
        sdn_config_zone(rules->config, sdn_config_vnet(rules->config, subnet->vnet)->zone);
    struct atl_cidr network;
    if (!sdn_zone_has_node(zone, rules->node) || !sdn_zone_holds_gateways(zone) ||
        subnet->settings->gateway == NULL || !sdn_subnet_network(subnet->id, &network))
        return false;
    const char *cidr = atl_cidr_to_text(&network, rules->arena);
    atl_list_append(&rules->networks.routed, cidr, rules->arena);
    if (!subnet->settings->snat || (sdn_zone_is(zone, "evpn") && !sdn_zone_exits_at(zone, rules->node)))
        return true;
    add_element(rules, network.family == ATL_IPV4 ? SNAT4 : SNAT6, cidr);
    atl_list_append(&rules->networks.translated, cidr, rules->arena);
    return true;
}

static struct rules collect_elements(const struct sdn_config *config, const char *node,
                                     struct atl_arena *arena)
{
    const struct atl_objects *vnets = &config->files[SDN_VNETS];
    struct rules rules = {.config = config, .node = node, .arena = arena};
    bool *has_gateway = atl_arena_array(arena, bool, vnets->count + 1);
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++)
        if (sdn_zone_has_node(sdn_config_at(config, SDN_ZONES, i), node))
            add_zone(&rules, sdn_config_at(config, SDN_ZONES, i));
    for (size_t i = 0; i < config->files[SDN_SUBNETS].count; i++) {
        const Atoll__Sdn__V1__Subnet *subnet = sdn_config_at(config, SDN_SUBNETS, i);
        has_gateway[sdn_config_find(config, SDN_VNETS, subnet->vnet) - vnets->items] |=
            add_subnet(&rules, subnet);
    }
    for (size_t i = 0; i < vnets->count; i++)
        add_vnet(&rules, sdn_config_at(config, SDN_VNETS, i), has_gateway[i]);
    for (enum set set = 0; set < SETS; set++)
        atl_list_sort(&rules.elements[set]);
    return rules;
}

static void write_tables(struct atl_buf *text)
{
    atl_buf_printf(text, "%s%s", sdn_zone_rules_removal, tables);
    atl_buf_text(text, "table inet atoll_sdn {\n"
                       "  chain forward {\n"
                       "    type filter hook forward priority filter - 10;\n"
                       "    iifname . oifname @related accept\n"
                       "    " FROM_OWN "iifname @closed drop\n"
                       "    ct status dnat accept\n");
    for (const struct barrier *barrier = barriers; barrier < barriers + ATL_COUNT(barriers); barrier++) {
        atl_buf_printf(text, "    %s", barrier->conditions);
        if (barrier->from != SETS)
            atl_buf_printf(text, "iifname @%s ", set_names[barrier->from]);
        atl_buf_printf(text, "oifname @%s drop\n", set_names[barrier->to]);
    }
    atl_buf_text(text, "  }\n}\n");
}

/* Writes the command for the elements that the other list lacks. */
static void write_elements(const char *verb, enum set set, const struct rules *own, const struct rules *other,
                           struct atl_buf *text)
{
    size_t count = 0;
    for (size_t i = 0; i < own->elements[set].count; i++) {
        const char *element = own->elements[set].items[i];
        if (atl_list_has(&other->elements[set], element))
            continue;
        if (count++ == 0)
            atl_buf_printf(text, "%s element %s atoll_sdn %s { %s", verb, set == TUNNELS ? "bridge" : "inet",
                           set_names[set], element);
        else
            atl_buf_printf(text, ", %s", element);
    }
    atl_buf_text(text, count > 0 ? " }\n" : "");
}

const char *sdn_zone_rules(const struct sdn_config *config, const struct sdn_config *loaded, const char *node,
                           struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct rules rules = collect_elements(config, node, arena);
    struct rules old = loaded != NULL ? collect_elements(loaded, node, arena) : (struct rules){0};
    if (rules.elements[INSIDE].count == 0)
        return NULL;
    if (old.elements[INSIDE].count == 0)
        write_tables(&text);
    for (enum set set = 0; set < SETS; set++) {
        if ((set == SNAT4 || set == SNAT6) && old.elements[set].count > 0) { /* nftables has merged them */
            atl_buf_printf(&text, "flush set inet atoll_sdn %s\n", set_names[set]);
            old.elements[set].count = 0;
        }
        write_elements("delete", set, &old, &rules, &text);
        write_elements("add", set, &rules, &old, &text);
    }
    const char *seals = sdn_wireguard_seals(config, node, arena);
    const bool had_seals =
        old.elements[INSIDE].count > 0 && sdn_wireguard_seals(loaded, node, arena)[0] != '\0';
    if (seals[0] != '\0' || had_seals)
        atl_buf_printf(&text, "%s%s", seal_chains, seals);
    return atl_arena_strdup(arena, text.data);
}

const char *sdn_zone_rules_spare(const char *bridges, struct atl_arena *arena)
{
    static const char flush[] = "flush set inet atoll_sdn host_bridges\n";
    return bridges[0] != '\0'
               ? atl_arena_format(arena, "%sadd element inet atoll_sdn host_bridges { %s }\n", flush, bridges)
               : flush;
}

struct sdn_zone_networks sdn_zone_rules_networks(const struct sdn_config *config, const char *node,
                                                 struct atl_arena *arena)
{
    return collect_elements(config, node, arena).networks;
}

static bool has_link(const struct rules *rules, enum set set, const char *name)
{
    return set == SETS || atl_list_has(&rules->elements[set], atl_arena_format(rules->arena, "\"%s\"", name));
}

const char *sdn_zone_rules_explain(const struct sdn_config *config, const char *node, const char *from,
                                   const char *to, const char **ret_zone)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct rules rules = collect_elements(config, node, &arena);
    if (atl_list_has(&rules.elements[RELATED], atl_arena_format(&arena, "\"%s\" . \"%s\"", from, to)))
        return NULL;
    for (const struct barrier *barrier = barriers; barrier < barriers + ATL_COUNT(barriers); barrier++) {
        if (!has_link(&rules, barrier->from, from) || !has_link(&rules, barrier->to, to))
            continue;
        *ret_zone = sdn_config_vnet(config, barrier->from == PRIVATE ? from : to)->zone;
        return barrier->reason;
    }
    return NULL;
}
