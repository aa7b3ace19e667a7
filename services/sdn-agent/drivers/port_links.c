/* Bridges, VLANs and flags of guests' ports, through rtnetlink. */
#include "drivers/port_links.h"

#include <errno.h>
#include <net/if.h>
#include <string.h>
#include <sys/socket.h>

#include <linux/if_bridge.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>

#include "drivers/linux.h"
#include "io/fs.h"

/* Every second VLAN is a range of its own. */
constexpr int VLANS_REQUEST_MAX = SDN_REQUEST_MAX + SDN_VLAN_MAX * 8;
constexpr int PORT_MAC_PREFIX = 0xfe;
constexpr int MAC_WAS_SET = '3'; /* NET_ADDR_SET in addr_assign_type */

/* --- reading VLANs --- */

struct vlans_of_link {
    uint32_t range_first;
    uint32_t count;
    uint32_t untagged;
    const char *name;
};

static int vlan_attr(const struct nlattr *attr, void *user)
{
    struct vlans_of_link *found = user;
    struct bridge_vlan_info info;
    if (mnl_attr_get_type(attr) != IFLA_BRIDGE_VLAN_INFO || mnl_attr_get_payload_len(attr) != sizeof info)
        return MNL_CB_OK;
    memcpy(&info, mnl_attr_get_payload(attr), sizeof info);
    if ((info.flags & BRIDGE_VLAN_INFO_PVID) != 0)
        found->untagged = info.vid;
    if ((info.flags & BRIDGE_VLAN_INFO_RANGE_BEGIN) != 0)
        found->range_first = info.vid;
    found->count += (info.flags & BRIDGE_VLAN_INFO_RANGE_END) != 0 ? info.vid - found->range_first : 1;
    return MNL_CB_OK;
}

static int bridge_port_attr(const struct nlattr *attr, void *user)
{
    struct vlans_of_link *found = user;
    if (mnl_attr_get_type(attr) == IFLA_IFNAME)
        found->name = mnl_attr_get_str(attr);
    return mnl_attr_get_type(attr) == IFLA_AF_SPEC ? mnl_attr_parse_nested(attr, vlan_attr, user) : MNL_CB_OK;
}

static int parse_bridge_port(const struct nlmsghdr *header, void *user)
{
    struct sdn_links *links = user;
    struct vlans_of_link found = {.name = ""};
    (void)mnl_attr_parse(header, sizeof(struct ifinfomsg), bridge_port_attr, &found);
    const struct sdn_link *link = sdn_links_find(links, found.name);
    if (link != NULL && found.count > 0) {
        links->links[link - links->links].untagged_vlan = found.untagged;
        links->links[link - links->links].vlan_count = found.count;
    }
    return MNL_CB_OK;
}

/* A port that an interrupted dump omits gets its VLANs set again, which disturbs nothing. */
enum atl_code sdn_linux_read_vlans(void *host, struct sdn_links *links, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_GETLINK, 0, &info);
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    info->ifi_family = AF_BRIDGE;
    mnl_attr_put_u32(header, IFLA_EXT_MASK, RTEXT_FILTER_BRVLAN_COMPRESSED);
    return sdn_netlink_run(host, header, parse_bridge_port, links)
               ? ATL_OK
               : sdn_netlink_fail(err, "cannot list", "VLANs");
}

/* --- changes --- */

static void put_vlan(struct nlmsghdr *header, uint32_t id, unsigned int flags)
{
    const struct bridge_vlan_info info = {.vid = (uint16_t)id, .flags = (uint16_t)flags};
    mnl_attr_put(header, IFLA_BRIDGE_VLAN_INFO, sizeof info, &info);
}

/* Adds the VLANs of the set (RTM_SETLINK), or deletes all others (RTM_DELLINK). */
static bool send_vlans(void *host, const struct sdn_port_step *step, const struct sdn_vlans *vlans,
                       uint16_t type)
{
    static alignas(NLMSG_ALIGNTO) char buffer[VLANS_REQUEST_MAX];
    const bool adds = type == RTM_SETLINK;
    const uint32_t untagged = (uint32_t)step->number;
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, type, 0, &info);
    info->ifi_family = AF_BRIDGE;
    info->ifi_index = (int)if_nametoindex(step->name);
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_AF_SPEC);
    for (uint32_t first = 1, end = 1; first <= SDN_VLAN_MAX; first = ++end) {
        while (end <= SDN_VLAN_MAX && end != untagged && sdn_vlans_has(vlans, end) == adds)
            end++;
        if (end > first)
            put_vlan(header, first, end - first > 1 ? BRIDGE_VLAN_INFO_RANGE_BEGIN : 0);
        if (end - first > 1)
            put_vlan(header, end - 1, BRIDGE_VLAN_INFO_RANGE_END);
    }
    if (adds && untagged != 0)
        put_vlan(header, untagged, BRIDGE_VLAN_INFO_PVID | BRIDGE_VLAN_INFO_UNTAGGED);
    mnl_attr_nest_end(header, nest);
    return sdn_netlink_run(host, header, NULL, NULL);
}

static enum atl_code set_vlans(void *host, const struct sdn_port_step *step, const struct sdn_port *port,
                               struct atl_error *err)
{
    struct sdn_vlans vlans;
    sdn_port_vlans(port, (uint32_t)step->number, &vlans);
    if (!send_vlans(host, step, &vlans, RTM_DELLINK) || !send_vlans(host, step, &vlans, RTM_SETLINK))
        return sdn_netlink_fail(err, "cannot set the VLANs of", step->name);
    return ATL_OK;
}

static enum atl_code set_isolated(void *host, const struct sdn_port_step *step, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_SETLINK, 0, &info);
    info->ifi_family = AF_BRIDGE;
    info->ifi_index = (int)if_nametoindex(step->name);
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_PROTINFO);
    mnl_attr_put_u8(header, IFLA_BRPORT_ISOLATED, step->number != 0);
    mnl_attr_nest_end(header, nest);
    return sdn_netlink_run(host, header, NULL, NULL) ? ATL_OK
                                                     : sdn_netlink_fail(err, "cannot isolate", step->name);
}

static enum atl_code set_number(void *host, const char *name, uint16_t attribute, uint32_t value,
                                struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    mnl_attr_put_u32(header, attribute, value);
    if (!sdn_netlink_run(host, header, NULL, NULL))
        return sdn_netlink_fail(err, attribute == IFLA_MTU ? "cannot set the MTU of" : "cannot detach", name);
    return ATL_OK;
}

static enum atl_code set_mac(void *host, const char *name, const uint8_t *mac, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    mnl_attr_put(header, IFLA_ADDRESS, SDN_MAC_BYTES, mac);
    if (!sdn_netlink_run(host, header, NULL, NULL))
        return sdn_netlink_fail(err, "cannot set the MAC address of", name);
    return ATL_OK;
}

/* Setting an address empties the table of neighbours, so it happens only once. */
static bool needs_pin(const struct sdn_link *bridge, struct atl_arena *arena)
{
    static const uint8_t none[SDN_MAC_BYTES]; /* after its last port has left */
    char type[8];
    const char *path = atl_arena_format(arena, "/sys/class/net/%s/addr_assign_type", bridge->name);
    return memcmp(bridge->mac, none, sizeof none) != 0 &&
           (atl_fs_read_text(path, type, sizeof type, NULL, NULL) != ATL_OK || type[0] != MAC_WAS_SET);
}

/*
 * A bridge takes the lowest address of its ports, unless it was given one. So the bridge is given its present
 * address, and the port of a guest gets a high one, as libvirt and liblxc choose it.
 */
static enum atl_code protect_bridge_mac(void *host, const struct sdn_port_step *step, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_links links;
    ATL_TRY(sdn_linux_read_links(host, (const char *const[]){step->name, step->other, NULL}, &arena, &links,
                                 err));
    const struct sdn_link *port = sdn_links_find(&links, step->name);
    const struct sdn_link *bridge = sdn_links_find(&links, step->other);
    if (bridge != NULL && needs_pin(bridge, &arena))
        ATL_TRY(set_mac(host, bridge->name, bridge->mac, err));
    if (port == NULL || port->mac[0] == PORT_MAC_PREFIX)
        return ATL_OK;
    uint8_t mac[SDN_MAC_BYTES] = {PORT_MAC_PREFIX};
    memcpy(mac + 1, port->mac + 1, sizeof mac - 1);
    return set_mac(host, port->name, mac, err);
}

/* The alias marks the link for its later removal. Without an IPv6 address, guests cannot reach the node. */
static enum atl_code mark_link(void *host, const char *name, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    mnl_attr_put_str(header, IFLA_IFALIAS, SDN_TAG_ALIAS);
    if (!sdn_netlink_run(host, header, NULL, NULL))
        return sdn_netlink_fail(err, "cannot set the alias of", name);
    struct nlattr *families = mnl_attr_nest_start(header, IFLA_AF_SPEC);
    struct nlattr *family = mnl_attr_nest_start(header, AF_INET6);
    mnl_attr_put_u8(header, IFLA_INET6_ADDR_GEN_MODE, IN6_ADDR_GEN_MODE_NONE);
    mnl_attr_nest_end(header, family);
    mnl_attr_nest_end(header, families);
    (void)sdn_netlink_run(host, header, NULL, NULL); /* fails on a node without IPv6 */
    return ATL_OK;
}

static enum atl_code create_vlan(void *host, const struct sdn_port_step *step, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, step->name);
    mnl_attr_put_u32(header, IFLA_LINK, if_nametoindex(step->other));
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "vlan");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    mnl_attr_put_u16(header, IFLA_VLAN_ID, (uint16_t)step->number);
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, nest);
    if (sdn_netlink_run(host, header, NULL, NULL))
        return mark_link(host, step->name, err);
    if (errno == EOPNOTSUPP)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create VLAN '%s': it needs the kernel module 8021q",
                        step->name);
    return sdn_netlink_fail(err, "cannot create VLAN", step->name);
}

static enum atl_code create_tag_bridge(void *host, const struct sdn_port_step *step, struct atl_error *err)
{
    int index = 0;
    ATL_TRY(sdn_driver_linux.create_bridge(host, step->name, (uint32_t)step->number, NULL, &index, err));
    return mark_link(host, step->name, err);
}

static enum atl_code create_pair(void *host, const struct sdn_port_step *step, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, step->name);
    mnl_attr_put_u32(header, IFLA_MTU, (uint32_t)step->number);
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "veth");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    struct nlattr *peer = mnl_attr_nest_start(header, VETH_INFO_PEER);
    (void)mnl_nlmsg_put_extra_header(header, sizeof *info);
    mnl_attr_put_strz(header, IFLA_IFNAME, step->other);
    mnl_attr_put_u32(header, IFLA_MTU, (uint32_t)step->number);
    mnl_attr_nest_end(header, peer);
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, nest);
    return sdn_netlink_run(host, header, NULL, NULL)
               ? ATL_OK
               : sdn_netlink_fail(err, "cannot create link", step->name);
}

enum atl_code sdn_linux_run_port_step(void *host, const struct sdn_port_step *step,
                                      const struct sdn_port *port, struct atl_error *err)
{
    switch (step->action) {
    case SDN_PORT_UP:
    case SDN_PORT_DOWN:
        return sdn_driver_linux.set_up(host, step->name, step->action == SDN_PORT_UP, err);
    case SDN_PORT_SET_MTU:
        return set_number(host, step->name, IFLA_MTU, (uint32_t)step->number, err);
    case SDN_PORT_DETACH:
        return set_number(host, step->name, IFLA_MASTER, 0, err);
    case SDN_PORT_ATTACH:
        if (sdn_is_port_name(step->name))
            ATL_TRY(protect_bridge_mac(host, step, err));
        return sdn_driver_linux.attach(host, step->name, step->other, err);
    case SDN_PORT_ISOLATE:
        return set_isolated(host, step, err);
    case SDN_PORT_SET_VLANS:
        return set_vlans(host, step, port, err);
    case SDN_PORT_SET_RATE:
        return sdn_linux_set_rate(host, step->name, step->number, err);
    case SDN_PORT_CREATE_BRIDGE:
        return create_tag_bridge(host, step, err);
    case SDN_PORT_CREATE_VLAN:
        return create_vlan(host, step, err);
    case SDN_PORT_CREATE_PAIR:
        return create_pair(host, step, err);
    case SDN_PORT_REMOVE_LINK:
        return sdn_driver_linux.remove_link(host, step->name, err);
    default:
        return atl_fail(err, ATL_E_INTERNAL, NULL, "unknown step");
    }
}
