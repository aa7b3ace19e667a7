/* Filters and explains the packets that a node translates; see nat.h. */
#include "core/firewall/nat.h"

#include <string.h>

#include "core/firewall/explain.h"
#include "core/firewall/facts.h"
#include "core/zones/compile.h"

static void add_all(struct atl_list *list, struct atl_list more, struct atl_arena *arena)
{
    for (size_t i = 0; i < more.count; i++)
        atl_list_append(list, more.items[i], arena);
}

/* Returns the first network of the list that contains the address, or NULL. */
static const char *find_network(struct atl_list networks, const struct atl_cidr *address)
{
    for (size_t i = 0; i < networks.count; i++) {
        const struct atl_cidr network = atl_cidr_of(networks.items[i]);
        if (network.text[0] != '\0' && atl_cidr_contains(&network, address))
            return networks.items[i];
    }
    return NULL;
}

/* The commands of the interfaces file may translate a private bridge too. */
struct sdn_fw_set *sdn_fw_nat_sources(const struct sdn_fw_input *input, struct atl_arena *arena)
{
    struct atl_list networks = sdn_zone_rules_networks(input->zones, input->node, arena).translated;
    add_all(&networks, sdn_fw_facts_values(input->facts, "nat", NULL, arena), arena);
    add_all(&networks, sdn_fw_facts_values(input->facts, "private", NULL, arena), arena);
    if (networks.count == 0)
        return NULL;
    struct sdn_fw_set *set = sdn_fw_set_new("nat/sources", arena);
    for (size_t i = 0; i < networks.count; i++)
        sdn_fw_set_add_list(set, networks.items[i], false);
    sdn_fw_set_settle(set);
    return set;
}

struct atl_list sdn_fw_nat_targets(const struct sdn_fw_input *input, const struct sdn_fw_peer *peer,
                                   struct atl_arena *arena)
{
    struct atl_list targets = {0};
    if (peer->is_suspended || sdn_fw_why_open(input, peer->file, NULL) != NULL)
        return targets;
    const struct atl_list hidden = sdn_fw_facts_values(peer->facts, "private", NULL, arena);
    struct atl_list words = sdn_fw_facts_values(peer->facts, "address", NULL, arena);
    for (const char *const *word = sdn_list_split(peer->facts, arena); *word != NULL; word++)
        atl_list_append(&words, *word, arena);
    for (size_t i = 0; i < words.count; i++) {
        const struct atl_cidr address = atl_cidr_of(words.items[i]);
        if (address.text[0] != '\0' && find_network(hidden, &address) == NULL &&
            !atl_list_has(&targets, address.text))
            atl_list_add(&targets, atl_arena_strdup(arena, address.text), arena);
    }
    return targets;
}

/* A packet arrives on the interface that has its destination. */
static struct sdn_fw_set *addresses_on_link(const struct sdn_fw_peer *peer, const struct sdn_fw_line *line,
                                            struct atl_arena *arena)
{
    const struct atl_list cidrs = sdn_fw_facts_values(peer->facts, "address", line->iface, arena);
    struct sdn_fw_set *set = sdn_fw_set_new(NULL, arena);
    for (size_t i = 0; i < cidrs.count; i++) {
        struct atl_ip_range range;
        if (atl_ip_range_from_text(atl_cidr_of(cidrs.items[i]).text, &range) &&
            (line->dest == NULL || sdn_fw_ranges_have(&line->dest->of[range.family], range.first)))
            sdn_fw_ranges_add(&set->of[range.family], &range, arena);
    }
    sdn_fw_set_settle(set);
    return set;
}

struct sdn_fw_chain sdn_fw_nat_chain(struct sdn_fw_context *context, const struct sdn_fw_peer *peer,
                                     struct sdn_fw_set *sources)
{
    const char *own_facts = context->input->facts;
    context->input->facts = peer->facts;
    const struct sdn_fw_chain theirs = sdn_fw_node_chain(context, peer->file, SDN_FW_IN);
    context->input->facts = own_facts;
    struct sdn_fw_chain chain = {.name = atl_arena_format(context->arena, "nat-to-%s", peer->name),
                                 .fault = theirs.fault,
                                 .direction = SDN_FW_IN};
    struct sdn_fw_line line = SDN_FW_LINE;
    line.origin.reason = "the sender is not a guest behind NAT";
    line.source = sources;
    line.negates_source = true;
    sdn_fw_chain_add(&chain, &line, context->arena);
    for (size_t i = 0; i < theirs.count; i++) {
        line = theirs.lines[i];
        if (line.iface != NULL)
            line.dest = addresses_on_link(peer, &line, context->arena);
        line.iface = NULL;
        sdn_fw_chain_add(&chain, &line, context->arena);
    }
    return chain;
}

/* The node takes its address in the network of the destination, or else that of its default route. */
static struct atl_cidr choose_address(const char *facts, const struct atl_cidr *dest, struct atl_arena *arena)
{
    const char *neighbour = find_network(sdn_fw_facts_values(facts, "address", NULL, arena), dest);
    const struct atl_list links = sdn_fw_facts_values(facts, "default", NULL, arena);
    for (size_t i = 0; i < links.count && neighbour == NULL; i++) {
        const struct atl_list cidrs = sdn_fw_facts_values(facts, "address", links.items[i], arena);
        for (size_t k = 0; k < cidrs.count; k++)
            if (atl_cidr_of(cidrs.items[k]).family == dest->family)
                return atl_cidr_of(cidrs.items[k]);
    }
    return atl_cidr_of(neighbour);
}

const char *sdn_fw_nat_translate(const struct sdn_fw_input *input, const char *source, const char *dest,
                                 struct atl_arena *arena)
{
    const struct atl_cidr from = atl_cidr_of(source);
    const struct atl_cidr to = atl_cidr_of(dest);
    struct sdn_zone_networks networks = sdn_zone_rules_networks(input->zones, input->node, arena);
    add_all(&networks.translated, sdn_fw_facts_values(input->facts, "nat", NULL, arena), arena);
    add_all(&networks.routed, sdn_fw_facts_values(input->facts, "private", NULL, arena), arena);
    const char *home = find_network(networks.translated, &from);
    if (home == NULL)
        return NULL;
    atl_list_append(&networks.routed, home, arena);
    const struct atl_cidr own = choose_address(input->facts, &to, arena);
    if (find_network(networks.routed, &to) != NULL || own.text[0] == '\0' || atl_cidr_order(&own, &to) == 0)
        return NULL;
    return atl_arena_strdup(arena, own.text);
}
