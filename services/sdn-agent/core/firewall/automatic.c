/* Fills the sets that follow the vnets and the guests. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/firewall/input.h"
#include "core/zones/wireguard.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

static void add_addresses(const char *value, struct atl_buf *list)
{
    struct atl_ip_range range;
    for (const char *part = value; *part != '\0' && *part != '\n';
         part += strcspn(part, ",\n"), part += *part == ',') {
        const char *start =
            atl_text_after(part, "ip=") != NULL ? atl_text_after(part, "ip=") : atl_text_after(part, "ip6=");
        char address[64] = "";
        if (start != NULL && strcspn(start, "/,\n") < sizeof address)
            memcpy(address, start, strcspn(start, "/,\n"));
        if (atl_ip_range_from_text(address, &range))
            atl_buf_printf(list, "%s ", address);
    }
}

struct sdn_fw_member sdn_fw_member_read(const char *text, int nic, struct atl_arena *arena)
{
    struct sdn_fw_member member = {0};
    ATL_BUF_AT_EXIT struct atl_buf addresses = {0};
    for (const char *line = text; *line != '\0' && *line != '[';
         line += strcspn(line, "\n"), line += *line == '\n') {
        const char *tags = atl_text_after(line, "tags: ");
        const char *number = atl_text_after(line, "net") != NULL ? atl_text_after(line, "net")
                                                                 : atl_text_after(line, "ipconfig");
        char *end = NULL;
        if (tags != NULL)
            member.tags = atl_arena_strndup(arena, tags, strcspn(tags, "\n"));
        if (number != NULL && (strtol(number, &end, 10) == nic || nic == SDN_FW_ANY) &&
            atl_text_after(end, ": ") != NULL)
            add_addresses(end + 2, &addresses);
    }
    member.addresses = addresses.length > 0 ? atl_arena_strdup(arena, addresses.data) : NULL;
    return member;
}

static const struct sdn_fw_members *members_of(struct sdn_fw_input *input)
{
    if (!input->has_members)
        input->members = input->read_members(input->user, input->arena);
    input->has_members = true;
    return &input->members;
}

static bool belongs_to(const struct sdn_fw_member *member, const char *tag, const char *pool)
{
    return tag != NULL ? sdn_list_has(member->tags, tag)
                       : member->pool != NULL && strcmp(member->pool, pool) == 0;
}

bool sdn_fw_set_lacks_guests(struct sdn_fw_input *input, const char *ref)
{
    const char *tag = atl_text_after(ref, "tag/");
    const char *pool = atl_text_after(ref, "pool/");
    if (tag == NULL && pool == NULL)
        return false;
    const struct sdn_fw_members *members = members_of(input);
    for (size_t i = 0; i < members->count; i++)
        if (belongs_to(&members->items[i], tag, pool))
            return false;
    return true;
}

/* A tag or pool without guests is an empty set, so a rule stays valid as guests come and go. */
static void add_members(struct sdn_fw_input *input, const char *tag, const char *pool, struct sdn_fw_set *set)
{
    const struct sdn_fw_members *members = members_of(input);
    for (const struct sdn_fw_member *member = members->items; member < members->items + members->count;
         member++) {
        if (!belongs_to(member, tag, pool))
            continue;
        sdn_fw_set_add_list(set, member->addresses, true);
        sdn_fw_set_add_list(set, member->assigned, true);
    }
}

static bool add_assigned(struct sdn_fw_input *input, const char *id, struct sdn_fw_set *set)
{
    uint64_t vmid = 0;
    if (!atl_uint_from_text(id, &vmid))
        return false;
    const struct sdn_fw_members *members = members_of(input);
    for (size_t i = 0; i < members->count; i++)
        if (members->items[i].vmid == vmid)
            sdn_fw_set_add_list(set, members->items[i].assigned, true);
    return true;
}

void sdn_fw_set_add_assigned(struct sdn_fw_input *input, const struct sdn_port *port, struct sdn_fw_set *set)
{
    if (sdn_config_vnet(input->zones, port->bridge) == NULL &&
        !sdn_list_has(input->served_links, port->bridge))
        return;
    (void)members_of(input);
    sdn_fw_set_add_list(set, input->read_assigned(input->user, port, set->arena), true);
}

static void add_subnet(const struct sdn_fw_context *context, const Atoll__Sdn__V1__Subnet *subnet,
                       const char *kind, struct sdn_fw_set *set)
{
    const Atoll__Sdn__V1__SubnetSettings *settings = subnet->settings;
    struct atl_cidr network;
    if (sdn_list_has("all no-gateway", kind) && sdn_subnet_network(subnet->id, &network))
        (void)sdn_fw_address_find(context, atl_cidr_to_text(&network, set->arena), set, false);
    if (sdn_list_has("gateway no-gateway", kind) && settings->gateway != NULL)
        (void)sdn_fw_address_find(context, settings->gateway, set, kind[0] == 'n');
    for (size_t i = 0; i < settings->n_dhcp_range && strcmp(kind, "dhcp") == 0; i++)
        sdn_fw_set_add_list(set,
                            atl_arena_format(set->arena, "%s-%s", settings->dhcp_range[i]->start_address,
                                             settings->dhcp_range[i]->end_address),
                            false);
}

static bool add_vnet(struct sdn_fw_input *input, const char *name, struct sdn_fw_set *set)
{
    const struct sdn_fw_context context = {.input = input, .arena = set->arena};
    const char *kind = strchr(name, '-');
    const Atoll__Sdn__V1__Vnet *vnet =
        sdn_config_vnet(input->zones, atl_arena_strndup(set->arena, name, strcspn(name, "-")));
    if (vnet == NULL || kind == NULL || !sdn_list_has("all gateway no-gateway dhcp", kind + 1))
        return false;
    const struct sdn_range subnets = sdn_config_subnets(input->zones, vnet->zone);
    for (size_t i = 0; i < subnets.count; i++) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[i]->message;
        if (strcmp(subnet->vnet, vnet->id) == 0)
            add_subnet(&context, subnet, kind + 1, set);
    }
    return true;
}

bool sdn_fw_set_fill_automatic(struct sdn_fw_input *input, const char *ref, struct sdn_fw_set *set)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_+./";
    if (atl_text_after(ref, "sdn/guest-ipam-") != NULL)
        return add_assigned(input, atl_text_after(ref, "sdn/guest-ipam-"), set);
    const char *vnet = atl_text_after(ref, "sdn/");
    if (vnet != NULL)
        return add_vnet(input, vnet, set);
    const char *tag = atl_text_after(ref, "tag/");
    const char *name = tag ?: atl_text_after(ref, "pool/");
    if (name == NULL || name[0] == '\0' || name[strspn(name, letters)] != '\0')
        return false;
    add_members(input, tag, name, set);
    return true;
}

static void add_item(struct atl_buf *list, const char *item)
{
    atl_buf_printf(list, " %s", item ?: "");
}

const char *sdn_fw_routers(const struct sdn_config *zones, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    add_item(&list, NULL);
    for (size_t i = 0; i < zones->files[SDN_ZONES].count; i++)
        add_item(&list, ((const Atoll__Sdn__V1__Zone *)sdn_config_at(zones, SDN_ZONES, i))->settings->peers);
    for (size_t i = 0; i < zones->files[SDN_CONTROLLERS].count; i++)
        add_item(
            &list,
            ((const Atoll__Sdn__V1__Controller *)sdn_config_at(zones, SDN_CONTROLLERS, i))->settings->peers);
    for (size_t i = 0; i < zones->files[SDN_FABRICS].count; i++) {
        const Atoll__Sdn__V1__Fabric *section = sdn_config_at(zones, SDN_FABRICS, i);
        const Atoll__Sdn__V1__MemberSettings *member = section->member;
        if (sdn_wireguard_is_external(member))
            continue;
        if (section->settings->all_nodes)
            add_item(&list, section->settings->ip_prefix ?: section->settings->ip6_prefix);
        add_item(&list, member->ip);
        add_item(&list, member->ip6);
        for (size_t k = 0; k < member->n_interfaces; k++)
            add_item(&list, member->interfaces[k]->ip);
    }
    return atl_arena_strdup(arena, list.data);
}
