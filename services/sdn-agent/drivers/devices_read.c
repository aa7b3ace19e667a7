/* Reads the links, addresses, routes, VLANs and forwarding entries of the node. */
#include <arpa/inet.h>
#include <net/if.h>

#include <errno.h>
#include <linux/if_bridge.h>
#include <linux/if_ether.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

#include "drivers/devices_socket.h"
#include "pure/base/array.h"

constexpr int READ_TRIES = 20;
constexpr int ATTRIBUTES = 64;

/* The indexes of the links that a device names. */
struct relatives {
    int master;
    int parent;
};

struct reader {
    struct sdn_devices *devices;
    struct atl_arena *arena;
    struct sdn_network network;
    struct relatives *relatives; /* for each device */
    size_t relatives_capacity;
    struct sdn_device **by_index;
};

struct attributes {
    const struct nlattr *of[ATTRIBUTES];
};

static struct attributes attributes_of(const struct nlmsghdr *reply, size_t fixed_size)
{
    struct attributes attributes = {0};
    sdn_attributes_index(mnl_nlmsg_get_payload_offset(reply, fixed_size),
                         mnl_nlmsg_get_payload_len(reply) - MNL_ALIGN(fixed_size), attributes.of, ATTRIBUTES);
    return attributes;
}

static struct attributes nested_in(const struct nlattr *attr)
{
    struct attributes attributes = {0};
    if (attr != NULL)
        sdn_attributes_index(mnl_attr_get_payload(attr), mnl_attr_get_payload_len(attr), attributes.of,
                             ATTRIBUTES);
    return attributes;
}

/* Reads a number of any size. A missing attribute gives 0. */
static uint32_t number_of(const struct nlattr *attr)
{
    if (attr == NULL)
        return 0;
    if (mnl_attr_get_payload_len(attr) == 1)
        return mnl_attr_get_u8(attr);
    return mnl_attr_get_payload_len(attr) == 2 ? mnl_attr_get_u16(attr) : mnl_attr_get_u32(attr);
}

static struct atl_cidr address_of(const struct nlattr *attr)
{
    return attr != NULL ? atl_cidr_from_bytes(mnl_attr_get_payload(attr), mnl_attr_get_payload_len(attr))
                        : (struct atl_cidr){0};
}

static enum sdn_device_kind kind_of(const struct nlattr *attr)
{
    const char *word = attr != NULL ? mnl_attr_get_str(attr) : "";
    for (enum sdn_device_kind kind = 0; kind < SDN_DEVICE_KINDS; kind++)
        if (strcmp(word, sdn_device_kind_to_text(kind)) == 0)
            return kind;
    if (strcmp(word, "ifb") == 0) /* stands in where the kernel has no dummy links */
        return SDN_KIND_DUMMY;
    return strcmp(word, "tun") == 0 ? SDN_KIND_SWITCH : SDN_KIND_OTHER;
}

static void read_link_info(const struct nlattr *attr, struct sdn_device *device)
{
    const struct attributes info = nested_in(attr);
    const struct attributes data = nested_in(info.of[IFLA_INFO_DATA]);
    device->kind = kind_of(info.of[IFLA_INFO_KIND]);
    if (device->kind == SDN_KIND_BRIDGE)
        device->is_vlan_aware = number_of(data.of[IFLA_BR_VLAN_FILTERING]) != 0;
    if (device->kind == SDN_KIND_VRF)
        device->id = number_of(data.of[IFLA_VRF_TABLE]);
    if (device->kind == SDN_KIND_VLAN) {
        device->id = number_of(data.of[IFLA_VLAN_ID]);
        device->is_service_vlan = number_of(data.of[IFLA_VLAN_PROTOCOL]) == htons(ETH_P_8021AD);
    }
    if (device->kind == SDN_KIND_VXLAN) {
        device->id = number_of(data.of[IFLA_VXLAN_ID]);
        device->port = ntohs((uint16_t)number_of(data.of[IFLA_VXLAN_PORT]));
        device->learns_remotes = number_of(data.of[IFLA_VXLAN_LEARNING]) != 0;
        device->local =
            address_of(data.of[data.of[IFLA_VXLAN_LOCAL] != NULL ? IFLA_VXLAN_LOCAL : IFLA_VXLAN_LOCAL6]);
    }
    if (kind_of(info.of[IFLA_INFO_SLAVE_KIND]) != SDN_KIND_BRIDGE)
        return;
    const struct attributes port = nested_in(info.of[IFLA_INFO_SLAVE_DATA]);
    device->is_deaf_port = number_of(port.of[IFLA_BRPORT_LEARNING]) == 0;
    device->suppresses_arp = number_of(port.of[IFLA_BRPORT_NEIGH_SUPPRESS]) != 0;
}

static enum sdn_owner owner_of(uint32_t group)
{
    if (group == SDN_GROUP_SHARED)
        return SDN_SHARED;
    return group == SDN_GROUP_OWN || group == SDN_GROUP_REMOVED ? SDN_OWN : SDN_FOREIGN;
}

static void parse_link(const struct nlmsghdr *reply, void *user)
{
    struct reader *reader = user;
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(reply);
    const struct attributes link = attributes_of(reply, sizeof *info);
    const struct nlattr *mode =
        nested_in(nested_in(link.of[IFLA_AF_SPEC]).of[AF_INET6]).of[IFLA_INET6_ADDR_GEN_MODE];
    if (link.of[IFLA_IFNAME] == NULL)
        return;
    struct sdn_device device = {.name =
                                    atl_arena_strdup(reader->arena, mnl_attr_get_str(link.of[IFLA_IFNAME])),
                                .index = info->ifi_index,
                                .owner = owner_of(number_of(link.of[IFLA_GROUP])),
                                .mtu = number_of(link.of[IFLA_MTU]),
                                .is_up = (info->ifi_flags & IFF_UP) != 0,
                                .has_carrier = (info->ifi_flags & IFF_RUNNING) != 0,
                                .has_link_local = mode != NULL && number_of(mode) != IN6_ADDR_GEN_MODE_NONE};
    if (link.of[IFLA_IFALIAS] != NULL)
        device.alias = atl_arena_strdup(reader->arena, mnl_attr_get_str(link.of[IFLA_IFALIAS]));
    if (link.of[IFLA_ADDRESS] != NULL && mnl_attr_get_payload_len(link.of[IFLA_ADDRESS]) == SDN_MAC_BYTES)
        memcpy(device.mac, mnl_attr_get_payload(link.of[IFLA_ADDRESS]), SDN_MAC_BYTES);
    read_link_info(link.of[IFLA_LINKINFO], &device);
    if (device.kind == SDN_KIND_WIREGUARD && device.owner == SDN_OWN)
        device.wireguard = atl_arena_new(reader->arena, struct sdn_wireguard);
    const size_t count = reader->network.device_count;
    reader->relatives = atl_arena_grow(reader->arena, reader->relatives, count, &reader->relatives_capacity,
                                       sizeof *reader->relatives);
    reader->relatives[count] = (struct relatives){
        .master = (int)number_of(link.of[IFLA_MASTER]),
        .parent = link.of[IFLA_LINK_NETNSID] == NULL ? (int)number_of(link.of[IFLA_LINK]) : 0};
    (void)sdn_network_add_device(&reader->network, &device, reader->arena);
}

static int by_index(const void *a, const void *b)
{
    return (*(struct sdn_device *const *)a)->index - (*(struct sdn_device *const *)b)->index;
}

static struct sdn_device *find_device(const struct reader *reader, int index)
{
    const struct sdn_device *key = &(const struct sdn_device){.index = index};
    struct sdn_device **found =
        bsearch(&key, reader->by_index, reader->network.device_count, sizeof(void *), by_index);
    return found != NULL ? *found : NULL;
}

static void name_relatives(struct reader *reader)
{
    struct sdn_network *network = &reader->network;
    reader->by_index = atl_arena_array(reader->arena, struct sdn_device *, network->device_count + 1);
    for (size_t i = 0; i < network->device_count; i++)
        reader->by_index[i] = &network->devices[i];
    qsort(reader->by_index, network->device_count, sizeof(void *), by_index);
    for (size_t i = 0; i < network->device_count; i++) {
        const struct sdn_device *master = find_device(reader, reader->relatives[i].master);
        const struct sdn_device *parent = find_device(reader, reader->relatives[i].parent);
        network->devices[i].master = master != NULL ? master->name : NULL;
        network->devices[i].parent = parent != NULL && parent != &network->devices[i] ? parent->name : NULL;
    }
}

static void parse_address(const struct nlmsghdr *reply, void *user)
{
    struct reader *reader = user;
    const struct ifaddrmsg *info = mnl_nlmsg_get_payload(reply);
    const struct attributes attributes = attributes_of(reply, sizeof *info);
    const struct sdn_device *device = find_device(reader, (int)info->ifa_index);
    if (device == NULL || info->ifa_scope == RT_SCOPE_HOST || info->ifa_scope == RT_SCOPE_LINK)
        return;
    struct sdn_device_address address = {
        .link = device->name,
        .address = address_of(attributes.of[attributes.of[IFA_LOCAL] != NULL ? IFA_LOCAL : IFA_ADDRESS]),
        .is_own = number_of(attributes.of[IFA_PROTO]) == SDN_ADDRESS_PROTOCOL};
    const struct atl_cidr other_end = address_of(attributes.of[IFA_ADDRESS]);
    if (strcmp(other_end.text, address.address.text) != 0)
        address.peer = other_end;
    address.address.prefix = info->ifa_prefixlen;
    sdn_network_add_address(&reader->network, &address, reader->arena);
}

static void parse_vlans(const struct nlmsghdr *reply, void *user)
{
    const struct reader *reader = user;
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(reply);
    const struct nlattr *list = attributes_of(reply, sizeof *info).of[IFLA_AF_SPEC];
    struct sdn_device *device = find_device(reader, info->ifi_index);
    if (device == NULL || list == NULL || device->vlan_count > 0)
        return;
    device->vlans =
        atl_arena_array(reader->arena, struct sdn_vlan_range, mnl_attr_get_payload_len(list) / 8 + 1);
    const char *end = (const char *)mnl_attr_get_payload(list) + mnl_attr_get_payload_len(list);
    for (const struct nlattr *attr = mnl_attr_get_payload(list);
         mnl_attr_ok(attr, (int)(end - (const char *)attr)); attr = mnl_attr_next(attr)) {
        const struct bridge_vlan_info *vlan = mnl_attr_get_payload(attr);
        if (mnl_attr_get_type(attr) != IFLA_BRIDGE_VLAN_INFO)
            continue;
        if ((vlan->flags & BRIDGE_VLAN_INFO_RANGE_END) != 0 && device->vlan_count > 0)
            device->vlans[device->vlan_count - 1].last = vlan->vid;
        else
            device->vlans[device->vlan_count++] =
                (struct sdn_vlan_range){.first = vlan->vid,
                                        .last = vlan->vid,
                                        .is_untagged = (vlan->flags & BRIDGE_VLAN_INFO_UNTAGGED) != 0};
    }
}

static bool has_static_peers(const struct sdn_device *device)
{
    return device != NULL && device->owner == SDN_OWN && device->learns_remotes;
}

static void parse_entry(const struct nlmsghdr *reply, void *user)
{
    struct reader *reader = user;
    const struct ndmsg *info = mnl_nlmsg_get_payload(reply);
    const struct sdn_device *device =
        (info->ndm_flags & NTF_SELF) != 0 ? find_device(reader, info->ndm_ifindex) : NULL;
    if (!has_static_peers(device))
        return;
    const struct attributes attributes = attributes_of(reply, sizeof *info);
    if (attributes.of[NDA_DST] == NULL || attributes.of[NDA_LLADDR] == NULL)
        return;
    struct sdn_entry entry = {.link = device->name,
                              .remote = address_of(attributes.of[NDA_DST]),
                              .is_learned = (info->ndm_state & NUD_PERMANENT) == 0 &&
                                            (info->ndm_flags & NTF_EXT_LEARNED) == 0};
    memcpy(entry.mac, mnl_attr_get_payload(attributes.of[NDA_LLADDR]), SDN_MAC_BYTES);
    sdn_network_add_entry(&reader->network, &entry, reader->arena);
}

static void parse_rejecting_route(const struct nlmsghdr *reply, void *user)
{
    const struct reader *reader = user;
    const struct rtmsg *info = mnl_nlmsg_get_payload(reply);
    const uint32_t table = number_of(attributes_of(reply, sizeof *info).of[RTA_TABLE]);
    for (size_t i = 0; i < reader->network.device_count && info->rtm_dst_len == 0; i++) {
        struct sdn_device *device = &reader->network.devices[i];
        device->is_closed_vrf |= device->kind == SDN_KIND_VRF && device->id == table;
    }
}

static void parse_route(const struct nlmsghdr *reply, void *user)
{
    struct reader *reader = user;
    struct sdn_network *network = &reader->network;
    const struct rtmsg *info = mnl_nlmsg_get_payload(reply);
    const bool is_configured = info->rtm_protocol == RTPROT_BOOT || info->rtm_protocol == RTPROT_STATIC ||
                               info->rtm_protocol == RTPROT_DHCP || info->rtm_protocol == RTPROT_RA;
    const bool is_own = info->rtm_protocol == SDN_ADDRESS_PROTOCOL;
    if ((!is_configured && !is_own) || info->rtm_table != RT_TABLE_MAIN || info->rtm_type != RTN_UNICAST)
        return;
    const struct attributes attributes = attributes_of(reply, sizeof *info);
    const struct sdn_device *device = find_device(reader, (int)number_of(attributes.of[RTA_OIF]));
    struct sdn_route route = {.network = address_of(attributes.of[RTA_DST]),
                              .router = address_of(attributes.of[RTA_GATEWAY])};
    route.network.prefix = info->rtm_dst_len;
    if (is_own && device != NULL && device->wireguard != NULL)
        ATL_PUSH(reader->arena, &device->wireguard->routes, route.network);
    if (is_own || (device != NULL && device->owner == SDN_OWN))
        return;
    ATL_APPEND(reader->arena, network->routes, network->route_count, &network->route_capacity, route);
}

static int read_routes(struct reader *reader, unsigned char family)
{
    struct rtmsg *info = sdn_devices_begin(reader->devices, RTM_GETROUTE, NLM_F_DUMP, sizeof *info);
    info->rtm_family = family;
    return sdn_devices_send(reader->devices, parse_route, reader);
}

static int read_links(struct reader *reader, unsigned char family, uint32_t filter,
                      void (*parse)(const struct nlmsghdr *, void *))
{
    struct ifinfomsg *info = sdn_devices_begin(reader->devices, RTM_GETLINK, NLM_F_DUMP, sizeof *info);
    info->ifi_family = family;
    mnl_attr_put_u32(sdn_devices_header(reader->devices), IFLA_EXT_MASK, filter);
    return sdn_devices_send(reader->devices, parse, reader);
}

/* Reads only the lists that the kinds of links call for. */
static int read_details(struct reader *reader)
{
    bool has_vlans = false;
    bool has_entries = false;
    bool has_vrfs = false;
    for (size_t i = 0; i < reader->network.device_count; i++) {
        has_vlans |= reader->network.devices[i].is_vlan_aware;
        has_entries |= has_static_peers(&reader->network.devices[i]);
        has_vrfs |= reader->network.devices[i].kind == SDN_KIND_VRF;
    }
    int error = has_vlans ? read_links(reader, AF_BRIDGE, RTEXT_FILTER_BRVLAN_COMPRESSED, parse_vlans) : 0;
    if (error == 0 && has_entries) {
        struct ndmsg *info = sdn_devices_begin(reader->devices, RTM_GETNEIGH, NLM_F_DUMP, sizeof *info);
        info->ndm_family = AF_BRIDGE;
        error = sdn_devices_send(reader->devices, parse_entry, reader);
    }
    if (error != 0 || !has_vrfs)
        return error;
    struct rtmsg *info = sdn_devices_begin(reader->devices, RTM_GETROUTE, NLM_F_DUMP, sizeof *info);
    info->rtm_family = AF_INET;
    info->rtm_type = RTN_UNREACHABLE;
    return sdn_devices_send(reader->devices, parse_rejecting_route, reader);
}

static int read_all(struct reader *reader)
{
    int error = read_links(reader, AF_UNSPEC, RTEXT_FILTER_SKIP_STATS, parse_link);
    if (error != 0)
        return error;
    name_relatives(reader);
    (void)sdn_devices_begin(reader->devices, RTM_GETADDR, NLM_F_DUMP, sizeof(struct ifaddrmsg));
    error = sdn_devices_send(reader->devices, parse_address, reader);
    if (error == 0)
        error = read_routes(reader, AF_INET);
    if (error == 0)
        error = read_routes(reader, AF_INET6);
    for (size_t i = 0; i < reader->network.device_count && error == 0; i++)
        if (reader->network.devices[i].wireguard != NULL)
            error = sdn_devices_read_wireguard(reader->devices, &reader->network.devices[i], reader->arena);
    return error != 0 ? error : read_details(reader);
}

enum atl_code sdn_devices_read(struct sdn_devices *devices, struct atl_arena *arena,
                               struct sdn_network *ret_network, struct atl_error *err)
{
    for (int i = 0; i < READ_TRIES; i++) {
        struct reader reader = {.devices = devices, .arena = arena};
        devices->was_interrupted = false;
        const int error = read_all(&reader);
        if (error != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot list the links: %s", strerror(error));
        if (devices->was_interrupted)
            continue;
        sdn_network_index(&reader.network, arena);
        *ret_network = reader.network;
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_CONFLICT, NULL, "the links changed during each of %d listings", READ_TRIES);
}
