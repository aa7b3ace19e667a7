/* Writes chains and sets in the language of nftables; see objects.h. */
#include <stdlib.h>
#include <string.h>

#include "atoll/firewall/v1/common.atl.h"
#include "core/firewall/nat.h"
#include "core/firewall/objects.h"
#include "core/firewall/owner.h"
#include "pure/base/big_endian.h"
#include "pure/base/fnv.h"

/* Thousands of anonymous sets take seconds to load, so short lists become several rules. */
constexpr int RULES_PER_LINE = 12;
constexpr int LISTS = 4;

struct writer {
    struct sdn_fw_objects *objects;
    struct atl_arena *arena;
    const struct sdn_fw_chain *chain;
    enum sdn_fw_table table;
    const char *limit; /* of the log */
    struct atl_buf text;
    struct atl_buf uses;
    uint32_t rule_count;
};

/* `family` is SDN_FW_ANY for ports. */
static void write_range(int family, const struct atl_ip_range *range, struct atl_buf *out)
{
    for (int end = 0; end < (range->first == range->last ? 1 : 2); end++) {
        if (end == 1)
            atl_buf_char(out, '-');
        if (family == SDN_FW_ANY)
            atl_buf_uint(out, (uint64_t)(end == 0 ? range->first : range->last));
        else
            sdn_fw_address_write(family, end == 0 ? range->first : range->last, out);
    }
}

static void write_ranges(int family, const struct sdn_fw_ranges *ranges, struct atl_buf *out)
{
    for (size_t i = 0; i < ranges->count; i++) {
        atl_buf_text(out, i == 0 ? "{ " : ", ");
        write_range(family, &ranges->items[i], out);
    }
    atl_buf_text(out, ranges->count > 0 ? " }" : "");
}

static void use_set(struct writer *writer, struct sdn_fw_set *set, int family)
{
    const char *name = atl_arena_format(writer->arena, "%s/v%d", set->name, family == ATL_IPV4 ? 4 : 6);
    if (set->elements[family] == NULL) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        write_ranges(family, &set->of[family], &text);
        set->elements[family] = atl_arena_strdup(set->arena, text.data);
        set->hashes[family] = atl_fnv64_text(ATL_FNV64_INIT, text.data);
    }
    const struct sdn_fw_object object = {.kind = SDN_FW_NAMED_SET,
                                         .table = writer->table,
                                         .name = name,
                                         .content = set->elements[family],
                                         .hash = set->hashes[family],
                                         .size = (uint32_t)set->of[family].count,
                                         .is_shared = set->arena != writer->arena};
    sdn_fw_objects_add(writer->objects, &object, writer->arena);
    atl_buf_printf(&writer->uses, "%s ", name);
    atl_buf_printf(&writer->text, "@%s ", name);
}

/* One condition on a list: the source, the destination or their ports. */
struct list {
    const char *field;
    const struct sdn_fw_ranges *ranges; /* NULL: no condition, or a named set */
    struct sdn_fw_set *named;
    int family;
};

static struct list list_of(struct sdn_fw_set *set, const char *field, int family)
{
    if (set == NULL)
        return (struct list){0};
    return (struct list){.field = field,
                         .ranges = set->name == NULL ? &set->of[family] : NULL,
                         .named = set->name != NULL ? set : NULL,
                         .family = family};
}

/* Returns the choice for the next list. */
static size_t write_choice(const struct list *list, size_t choice, struct atl_buf *out)
{
    if (choice == SIZE_MAX && list->ranges->count > 1)
        write_ranges(list->family, list->ranges, out);
    else
        write_range(list->family, &list->ranges->items[choice % list->ranges->count], out);
    atl_buf_char(out, ' ');
    return choice == SIZE_MAX ? choice : choice / list->ranges->count;
}

/* Writes the conditions of one rule. `choice` selects one item of each list; SIZE_MAX takes all. */
static void write_conditions(struct writer *writer, const struct sdn_fw_line *line, int family,
                             const struct list *lists, size_t choice)
{
    static const char *const families[][ATL_IP_FAMILIES] = {{"meta nfproto ipv4 ", "meta nfproto ipv6 "},
                                                            {"meta protocol ip ", "meta protocol ip6 "}};
    struct atl_buf *out = &writer->text;
    writer->rule_count++;
    if (line->iface != NULL)
        atl_buf_printf(out, "%s \"%s\" ", writer->chain->direction == SDN_FW_OUT ? "oifname" : "iifname",
                       line->iface);
    if (family != SDN_FW_ANY)
        atl_buf_text(out, line->is_arp ? "meta protocol arp " : families[writer->table][family]);
    if (line->protocol != SDN_FW_ANY)
        atl_buf_printf(out, "meta l4proto %d ", line->protocol);
    for (const struct list *list = lists; list < lists + LISTS; list++) {
        if (list->field == NULL)
            continue;
        atl_buf_printf(out, "%s %s", list->field, list == lists && line->negates_source ? "!= " : "");
        if (list->named != NULL)
            use_set(writer, list->named, family);
        else
            choice = write_choice(list, choice, out);
    }
    if (line->icmp.type != SDN_FW_ANY)
        atl_buf_printf(out, "@th,0,8 %d ", line->icmp.type);
    if (line->icmp.code != SDN_FW_ANY)
        atl_buf_printf(out, "@th,8,8 %d ", line->icmp.code);
    if (line->special != NULL)
        atl_buf_printf(out, "%s ", line->special);
}

static void write_rule(struct writer *writer, const struct sdn_fw_line *line, int family,
                       const struct list *lists, size_t choice)
{
    static const char *const verdicts[] = {"accept", "drop", "goto refuse"};
    const struct sdn_fw_chain *chain = writer->chain;
    if (line->level != SDN_FW_ANY) {
        write_conditions(writer, line, family, lists, choice);
        atl_buf_printf(&writer->text, "%slog prefix \":%" PRIu32 ":%d:%s: %s%s: \" group %d snaplen 256\n",
                       writer->limit, chain->vmid, line->level, chain->name,
                       line == &chain->lines[chain->count - 1] ? "policy " : "",
                       sdn_fw_verdicts[line->verdict], SDN_FW_LOG_GROUP);
    }
    write_conditions(writer, line, family, lists, choice);
    if (line->origin.id != NULL)
        atl_buf_printf(&writer->text, "counter %s comment \"%s\"\n", verdicts[line->verdict],
                       line->origin.id);
    else
        atl_buf_printf(&writer->text, "%s\n", verdicts[line->verdict]);
}

static void write_family(struct writer *writer, const struct sdn_fw_line *line, int family)
{
    const char *source = family == ATL_IPV4 ? "ip saddr" : "ip6 saddr";
    const struct list lists[LISTS] = {
        list_of(line->source, line->is_arp ? "arp saddr ip" : source, family),
        list_of(line->dest, family == ATL_IPV4 ? "ip daddr" : "ip6 daddr", family),
        {.field = line->sports.count > 0 ? "th sport" : NULL, .ranges = &line->sports, .family = SDN_FW_ANY},
        {.field = line->dports.count > 0 ? "th dport" : NULL, .ranges = &line->dports, .family = SDN_FW_ANY}};
    uint64_t rules = 1;
    for (size_t i = 0; i < LISTS; i++)
        if (lists[i].field != NULL && lists[i].ranges != NULL)
            rules *= lists[i].ranges->count < 1000 ? lists[i].ranges->count : 1000;
    if (rules > RULES_PER_LINE)
        write_rule(writer, line, family, lists, SIZE_MAX);
    for (size_t choice = 0; choice < rules && rules <= RULES_PER_LINE; choice++)
        write_rule(writer, line, family, lists, choice);
}

static const char *limit_of(const struct atl_fw_file *cluster, struct atl_arena *arena)
{
    const char *text = atl_fw_option(cluster, "log_ratelimit");
    ProtobufCMessage *message = NULL;
    if (atl_property_decode(&atl_msg_firewall_v1_LogLimit, text ?: "1", "", arena, &message, NULL) != ATL_OK)
        return "limit rate 1/second ";
    const Atoll__Firewall__V1__LogLimit *limit = (const void *)message;
    if (limit->has_enable && !limit->enable)
        return "";
    const uint32_t burst = limit->has_burst ? limit->burst : 5;
    return atl_arena_format(arena, "limit rate %s burst %" PRIu32 " packets ", limit->rate ?: "1/second",
                            burst > 0 ? burst : 1);
}

static void add_chain(struct sdn_fw_objects *objects, const struct sdn_fw_context *context,
                      const struct sdn_fw_chain *chain)
{
    struct atl_arena *arena = context->arena;
    struct writer writer = {.objects = objects,
                            .arena = arena,
                            .chain = chain,
                            .table = chain->vmid != 0 ? SDN_FW_BRIDGE : SDN_FW_INET,
                            .limit = limit_of(context->input->cluster, arena)};
    atl_buf_text(&writer.uses, "");
    for (const struct sdn_fw_line *line = chain->lines; line < chain->lines + chain->count; line++) {
        const bool is_neutral = line->family == SDN_FW_ANY && line->source == NULL && line->dest == NULL;
        if (is_neutral)
            write_family(&writer, line, SDN_FW_ANY);
        for (int family = 0; family < ATL_IP_FAMILIES && !is_neutral; family++)
            if (line->family == SDN_FW_ANY || line->family == family)
                write_family(&writer, line, family);
    }
    const struct sdn_fw_object object = {.kind = SDN_FW_CHAIN,
                                         .table = writer.table,
                                         .name = chain->name,
                                         .content = atl_arena_strdup(arena, writer.text.data),
                                         .uses = atl_arena_strdup(arena, writer.uses.data),
                                         .hash = atl_fnv64_text(ATL_FNV64_INIT, writer.text.data),
                                         .size = writer.rule_count,
                                         .keeps_old = chain->fault != NULL};
    sdn_fw_objects_add(objects, &object, arena);
    atl_buf_done(&writer.text);
    atl_buf_done(&writer.uses);
}

const char *sdn_fw_chain_to_text(const struct sdn_fw_context *context, const struct sdn_fw_chain *chain)
{
    struct sdn_fw_objects objects = {0};
    add_chain(&objects, context, chain);
    atl_assert(objects.count == 1);
    return objects.items[0].content;
}

static void add_element(struct sdn_fw_objects *objects, enum sdn_fw_table table, const char *name,
                        const char *value, struct atl_arena *arena)
{
    const struct sdn_fw_object object = {.kind = SDN_FW_ELEMENT,
                                         .table = table,
                                         .name = name,
                                         .content = value,
                                         .hash = atl_fnv64_text(ATL_FNV64_INIT, value)};
    sdn_fw_objects_add(objects, &object, arena);
}

/* nftables 1.0.6 has no maps to labels, so each MAC address has a chain. Two ports may share it. */
static void add_owner(struct sdn_fw_objects *objects, const struct sdn_port *port, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct sdn_fw_owner owner;
    uint8_t mac[SDN_MAC_BYTES];
    if (!sdn_fw_owner_of(port, &owner) || !sdn_mac_from_text(port->mac, mac))
        return;
    for (size_t i = 0; i < SDN_FW_OWNER_BITS; i++)
        atl_buf_printf(&text, "ct label set %u%c", owner.bits[i], i + 1 < SDN_FW_OWNER_BITS ? ' ' : '\n');
    const struct sdn_fw_object chain = {
        .kind = SDN_FW_CHAIN,
        .table = SDN_FW_INET,
        .name = atl_arena_format(arena, "owner/%012" PRIx64, atl_big_endian_get(mac, sizeof mac)),
        .content = atl_arena_strdup(arena, text.data),
        .hash = atl_fnv64_text(ATL_FNV64_INIT, text.data)};
    sdn_fw_objects_add(objects, &chain, arena);
    add_element(objects, SDN_FW_INET, atl_arena_format(arena, "owners %s", sdn_mac_to_text(mac, arena)),
                atl_arena_format(arena, "jump %s", chain.name), arena);
}

const char *sdn_fw_objects_add_port(struct sdn_fw_objects *objects, struct sdn_fw_context *context,
                                    const struct atl_fw_file *node, const struct sdn_port *port)
{
    struct atl_arena *arena = context->arena;
    const char *fault = NULL;
    add_owner(objects, port, arena);
    for (enum sdn_fw_direction direction = SDN_FW_IN; direction <= SDN_FW_OUT; direction++) {
        const struct sdn_fw_chain chain = sdn_fw_port_chain(context, node, port, direction);
        add_chain(objects, context, &chain);
        add_element(
            objects, SDN_FW_BRIDGE,
            atl_arena_format(arena, "%s %s", direction == SDN_FW_IN ? "receivers" : "senders", port->name),
            atl_arena_format(arena, "goto %s", chain.name), arena);
        fault = fault ?: chain.fault;
    }
    return fault;
}

void sdn_fw_objects_add_node(struct sdn_fw_objects *objects, struct sdn_fw_context *context,
                             const struct atl_fw_file *node)
{
    for (enum sdn_fw_direction direction = 0; direction < SDN_FW_DIRECTIONS; direction++) {
        const struct sdn_fw_chain chain = sdn_fw_node_chain(context, node, direction);
        add_chain(objects, context, &chain);
        add_element(objects, SDN_FW_INET, atl_arena_format(context->arena, "host %d", direction),
                    atl_arena_format(context->arena, "goto %s", chain.name), context->arena);
    }
}

void sdn_fw_objects_add_peers(struct sdn_fw_objects *objects, struct sdn_fw_context *context)
{
    struct atl_arena *arena = context->arena;
    const struct sdn_fw_input *input = context->input;
    struct sdn_fw_set *sources = sdn_fw_nat_sources(input, arena);
    if (sources == NULL)
        return;
    for (const struct sdn_fw_peer *peer = input->read_peers(input->user, input->node, arena);
         peer->name != NULL; peer++) {
        const struct atl_list targets = sdn_fw_nat_targets(input, peer, arena);
        if (targets.count == 0)
            continue;
        const struct sdn_fw_chain chain = sdn_fw_nat_chain(context, peer, sources);
        add_chain(objects, context, &chain);
        for (size_t i = 0; i < targets.count; i++) {
            const char *address = targets.items[i];
            add_element(objects, SDN_FW_INET,
                        atl_arena_format(arena, "nodes%d %s", strchr(address, ':') != NULL ? 6 : 4, address),
                        atl_arena_format(arena, "goto %s", chain.name), arena);
        }
    }
}

void sdn_fw_objects_add_vnet(struct sdn_fw_objects *objects, struct sdn_fw_context *context,
                             const struct atl_fw_file *file, const char *vnet)
{
    const struct sdn_fw_chain chain = sdn_fw_vnet_chain(context, file, vnet);
    add_chain(objects, context, &chain);
    add_element(objects, SDN_FW_INET, atl_arena_format(context->arena, "vnets %s", vnet),
                atl_arena_format(context->arena, "goto %s", chain.name), context->arena);
}

/* Two vnets may get the same number. They then share their connections, as the bridges of the host do. */
uint16_t sdn_fw_zone_number(const char *vnet)
{
    return (uint16_t)(1 + atl_fnv32_text(ATL_FNV32_INIT, vnet) % UINT16_MAX);
}

void sdn_fw_objects_add_zone(struct sdn_fw_objects *objects, const char *vnet, struct atl_arena *arena)
{
    add_element(objects, SDN_FW_INET, atl_arena_format(arena, "zones %s", vnet),
                atl_arena_format(arena, "%u", sdn_fw_zone_number(vnet)), arena);
}

void sdn_fw_helpers_write(const char *names, struct atl_buf *commands)
{
    static const struct {
        const char *name;
        const char *protocol;
        const char *family;
        int port;
    } helpers[] = {
        {"amanda", "udp", "inet", 10080}, {"ftp", "tcp", "inet", 21},  {"irc", "tcp", "ip", 6667},
        {"netbios-ns", "udp", "ip", 137}, {"pptp", "tcp", "ip", 1723}, {"sane", "tcp", "inet", 6566},
        {"sip", "udp", "inet", 5060},     {"snmp", "udp", "ip", 161},  {"tftp", "udp", "inet", 69}};
    atl_buf_text(commands, "table inet atoll_helpers\ndelete table inet atoll_helpers\n");
    for (size_t i = 0; i < ATL_COUNT(helpers); i++) {
        if (!sdn_list_has(names, helpers[i].name))
            continue;
        atl_buf_printf(
            commands,
            "table inet atoll_helpers {\nct helper helper%zu { type \"%s\" protocol %s; l3proto %s; }\n", i,
            helpers[i].name, helpers[i].protocol, helpers[i].family);
        for (int hook = 0; hook < 2; hook++)
            atl_buf_printf(commands,
                           "chain hook%d { type filter hook %s priority -140; %s dport %d ct helper set "
                           "\"helper%zu\"; }\n",
                           hook, hook == 0 ? "prerouting" : "output", helpers[i].protocol, helpers[i].port,
                           i);
        atl_buf_text(commands, "}\n");
    }
}
