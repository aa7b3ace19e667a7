/* Links, addresses and their changes, through rtnetlink. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/zones/address.h"
#include "drivers/linux.h"
#include "drivers/port_links.h"
#include "io/fs.h"
#include "pure/base/array.h"

constexpr int RECEIVE_MAX = 1 << 16;
constexpr int LINKS_MAX = 65536;
constexpr int LIST_TRIES = 20;

#define FORWARDING_PATH "/proc/sys/net/ipv4/ip_forward"

#ifndef IFLA_PARENT_DEV_NAME
#define IFLA_PARENT_DEV_NAME 56
#endif

struct collect {
    struct atl_arena *arena;
    struct sdn_state *state;
    size_t link_capacity;
    size_t address_capacity;
    size_t owner_capacity;
};

enum atl_code sdn_netlink_fail(struct atl_error *err, const char *what, const char *name)
{
    enum atl_code code = errno == EEXIST ? ATL_E_EXISTS : ATL_E_IO;
    if (errno == ENODEV)
        code = ATL_E_ABSENT;
    return atl_fail(err, code, NULL, "%s '%s': %s", what, name, strerror(errno));
}

static int data_attr(const struct nlattr *attr, void *user)
{
    struct sdn_link *link = user;
    const unsigned int type = mnl_attr_get_type(attr);
    const bool is_bridge = strcmp(link->kind, "bridge") == 0;
    if (is_bridge && type == IFLA_BR_VLAN_FILTERING)
        link->is_vlan_aware = mnl_attr_get_u8(attr) != 0;
    if (is_bridge && type == IFLA_BR_VLAN_DEFAULT_PVID)
        link->default_vlan = mnl_attr_get_u16(attr);
    if (type == IFLA_VLAN_ID && strcmp(link->kind, "vlan") == 0)
        link->vlan_id = mnl_attr_get_u16(attr);
    return MNL_CB_OK;
}

/* Only a bridge describes its ports with so many attributes. */
static int port_attr(const struct nlattr *attr, void *user)
{
    struct sdn_link *link = user;
    if (mnl_attr_get_type(attr) == IFLA_BRPORT_ISOLATED)
        link->is_isolated = mnl_attr_get_u8(attr) != 0;
    return MNL_CB_OK;
}

/* The kernel sends the kind before its data. */
static int kind_attr(const struct nlattr *attr, void *user)
{
    struct sdn_link *link = user;
    switch (mnl_attr_get_type(attr)) {
    case IFLA_INFO_KIND:
        (void)atl_copy(link->kind, sizeof link->kind, mnl_attr_get_str(attr));
        return MNL_CB_OK;
    case IFLA_INFO_DATA:
        return mnl_attr_parse_nested(attr, data_attr, link);
    case IFLA_INFO_SLAVE_KIND:
        link->is_on_switch = strcmp(mnl_attr_get_str(attr), "openvswitch") == 0;
        return MNL_CB_OK;
    case IFLA_INFO_SLAVE_DATA:
        return mnl_attr_parse_nested(attr, port_attr, link);
    default:
        return MNL_CB_OK;
    }
}

static int link_attr(const struct nlattr *attr, void *user)
{
    struct sdn_link *link = user;
    switch (mnl_attr_get_type(attr)) {
    case IFLA_IFNAME:
        (void)atl_copy(link->name, sizeof link->name, mnl_attr_get_str(attr));
        break;
    case IFLA_MASTER:
        link->master = (int)mnl_attr_get_u32(attr);
        break;
    case IFLA_MTU:
        link->mtu = mnl_attr_get_u32(attr);
        break;
    case IFLA_ADDRESS:
        if (mnl_attr_get_payload_len(attr) == sizeof link->mac)
            memcpy(link->mac, mnl_attr_get_payload(attr), sizeof link->mac);
        break;
    case IFLA_LINK:
        link->parent = (int)mnl_attr_get_u32(attr);
        break;
    case IFLA_QDISC: /* libvirt uses htb */
        link->is_shaped =
            strcmp(mnl_attr_get_str(attr), "tbf") == 0 || strcmp(mnl_attr_get_str(attr), "htb") == 0;
        break;
    case IFLA_IFALIAS:
        link->serves_tag = strcmp(mnl_attr_get_str(attr), SDN_TAG_ALIAS) == 0;
        break;
    case IFLA_LINKINFO:
        return mnl_attr_parse_nested(attr, kind_attr, link);
    case IFLA_PARENT_DEV_NAME:
        link->physical = true;
        break;
    default:
        break;
    }
    return MNL_CB_OK;
}

static int parse_link(const struct nlmsghdr *header, void *user)
{
    struct collect *collect = user;
    struct sdn_links *links = &collect->state->links;
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(header);
    struct sdn_link link = {.index = info->ifi_index, .up = (info->ifi_flags & IFF_UP) != 0};
    if (header->nlmsg_type != RTM_NEWLINK || links->count >= LINKS_MAX)
        return MNL_CB_OK;
    (void)mnl_attr_parse(header, sizeof *info, link_attr, &link); /* skips invalid attributes */
    ATL_APPEND(collect->arena, links->links, links->count, &collect->link_capacity, link);
    return MNL_CB_OK;
}

/* Prefers IFA_LOCAL, because IFA_ADDRESS may be the peer's address. IPv6 usually has only IFA_ADDRESS. */
static int address_attr(const struct nlattr *attr, void *user)
{
    const struct nlattr **found = user;
    unsigned int type = mnl_attr_get_type(attr);
    if (type == IFA_LOCAL || (type == IFA_ADDRESS && *found == NULL))
        *found = attr;
    return MNL_CB_OK;
}

static int parse_address(const struct nlmsghdr *header, void *user)
{
    struct collect *collect = user;
    struct sdn_state *state = collect->state;
    const struct ifaddrmsg *info = mnl_nlmsg_get_payload(header);
    const struct nlattr *found = NULL;
    bool four = info->ifa_family == AF_INET;
    if (header->nlmsg_type != RTM_NEWADDR || (!four && info->ifa_family != AF_INET6))
        return MNL_CB_OK;
    (void)mnl_attr_parse(header, sizeof *info, address_attr, &found); /* `found` is checked below */
    size_t size = four ? 4 : 16;
    if (found == NULL || mnl_attr_get_payload_len(found) != size)
        return MNL_CB_OK;

    struct atl_cidr address = atl_cidr_from_bytes(mnl_attr_get_payload(found), size);
    address.prefix = info->ifa_prefixlen;
    state->addresses = atl_arena_grow(collect->arena, state->addresses, state->address_count,
                                      &collect->address_capacity, sizeof address);
    state->address_links = atl_arena_grow(collect->arena, state->address_links, state->address_count,
                                          &collect->owner_capacity, sizeof *state->address_links);
    state->address_links[state->address_count] = (int)info->ifa_index;
    state->addresses[state->address_count++] = address;
    return MNL_CB_OK;
}

/* Handles one datagram. mnl_cb_run() alone would fail at a stale message or an interrupted dump. */
static int handle_datagram(struct sdn_linux *host, void *buffer, int size, mnl_cb_t parse, void *user)
{
    unsigned int port = mnl_socket_get_portid(host->requests);
    int result = MNL_CB_OK;
    for (struct nlmsghdr *message = buffer; result == MNL_CB_OK && mnl_nlmsg_ok(message, size);
         message = mnl_nlmsg_next(message, &size)) {
        if (message->nlmsg_seq != host->sequence)
            continue; /* a reply to an abandoned request */
        host->interrupted |= (message->nlmsg_flags & NLM_F_DUMP_INTR) != 0;
        message->nlmsg_flags &= (uint16_t)~NLM_F_DUMP_INTR;
        result = mnl_cb_run(message, message->nlmsg_len, host->sequence, port, parse, user);
    }
    return result;
}

/* The kernel starts no new dump until the previous dump is fully read. */
bool sdn_netlink_run(struct sdn_linux *host, struct nlmsghdr *header, mnl_cb_t parse, void *user)
{
    static uint32_t buffer[RECEIVE_MAX / sizeof(uint32_t)];
    header->nlmsg_seq = ++host->sequence;
    if (mnl_socket_sendto(host->requests, header, header->nlmsg_len) < 0)
        return false;
    for (;;) {
        ssize_t got = mnl_socket_recvfrom(host->requests, buffer, sizeof buffer);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return false;
        int result = handle_datagram(host, buffer, (int)got, parse, user);
        if (result <= MNL_CB_STOP)
            return result == MNL_CB_STOP;
    }
}

/* Lists links (RTM_GETLINK) or addresses. Repeats an interrupted dump, because it may lack entries. */
static enum atl_code dump_objects(struct sdn_linux *host, uint16_t type, struct collect *collect,
                                  struct atl_error *err)
{
    bool links = type == RTM_GETLINK;
    const char *what = links ? "links" : "addresses";
    size_t *count = links ? &collect->state->links.count : &collect->state->address_count;
    char buffer[SDN_REQUEST_MAX];
    struct nlmsghdr *header = mnl_nlmsg_put_header(buffer);
    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    (void)mnl_nlmsg_put_extra_header(header, links ? sizeof(struct ifinfomsg) : sizeof(struct ifaddrmsg));
    if (links)
        mnl_attr_put_u32(header, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    for (int i = 0; i < LIST_TRIES; i++) {
        *count = 0;
        host->interrupted = false;
        if (!sdn_netlink_run(host, header, links ? parse_link : parse_address, collect))
            return sdn_netlink_fail(err, "cannot list", what);
        if (!host->interrupted)
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_CONFLICT, NULL, "the %s changed during each of %d listings, try again", what,
                    LIST_TRIES);
}

static enum atl_code read_state(void *self, struct atl_arena *arena, struct sdn_state *state,
                                struct atl_error *err)
{
    struct collect collect = {.arena = arena, .state = state};
    enum atl_code code = dump_objects(self, RTM_GETLINK, &collect, err);
    sdn_links_index(&state->links, arena);
    return code != ATL_OK ? code : dump_objects(self, RTM_GETADDR, &collect, err);
}

enum atl_code sdn_linux_read_addresses(void *host, struct atl_arena *arena, struct sdn_state *state,
                                       struct atl_error *err)
{
    return dump_objects(host, RTM_GETADDR, &(struct collect){.arena = arena, .state = state}, err);
}

struct nlmsghdr *sdn_netlink_link_request(char *buffer, uint16_t type, uint16_t flags,
                                          struct ifinfomsg **ret_info)
{
    struct nlmsghdr *header = mnl_nlmsg_put_header(buffer);
    header->nlmsg_type = type;
    header->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags);
    *ret_info = mnl_nlmsg_put_extra_header(header, sizeof **ret_info);
    (*ret_info)->ifi_family = AF_UNSPEC;
    return header;
}

enum atl_code sdn_linux_read_links(void *host, const char *const *names, struct atl_arena *arena,
                                   struct sdn_links *ret_links, struct atl_error *err)
{
    struct sdn_state state = {0};
    struct collect collect = {.arena = arena, .state = &state};
    for (; *names != NULL; names++) {
        char buffer[SDN_REQUEST_MAX];
        struct ifinfomsg *info = NULL;
        struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_GETLINK, 0, &info);
        mnl_attr_put_strz(header, IFLA_IFNAME, *names);
        mnl_attr_put_u32(header, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
        if (!sdn_netlink_run(host, header, parse_link, &collect) && errno != ENODEV)
            return sdn_netlink_fail(err, "cannot read link", *names);
    }
    sdn_links_index(&state.links, arena);
    *ret_links = state.links;
    return ATL_OK;
}

static enum atl_code create_bridge(void *self, const char *name, uint32_t mtu, const uint8_t *mac,
                                   int *ret_index, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX];
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    if (mac != NULL)
        mnl_attr_put(header, IFLA_ADDRESS, SDN_MAC_BYTES, mac);
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    mnl_attr_put_u32(header, IFLA_BR_FORWARD_DELAY, 0); /* forward guest traffic immediately */
    mnl_attr_put_u32(header, IFLA_BR_STP_STATE, 0);
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, nest);
    if (!sdn_netlink_run(self, header, NULL, NULL))
        return sdn_netlink_fail(err, "cannot create bridge", name);
    *ret_index = (int)if_nametoindex(name);
    if (mtu == 0)
        return ATL_OK;
    /* The kernel forgets an MTU from the creation when the last port leaves, but keeps a later one. */
    header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    info->ifi_index = *ret_index;
    mnl_attr_put_u32(header, IFLA_MTU, mtu);
    if (sdn_netlink_run(self, header, NULL, NULL))
        return ATL_OK;
    const enum atl_code code = sdn_netlink_fail(err, "cannot set the MTU of", name);
    (void)sdn_driver_linux.remove_link(self, name, NULL); /* the next attempt creates it again */
    return code;
}

static enum atl_code filter_vlans(void *self, const char *name, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    mnl_attr_put_u8(header, IFLA_BR_VLAN_FILTERING, 1);
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, nest);
    if (!sdn_netlink_run(self, header, NULL, NULL))
        return sdn_netlink_fail(err, "cannot turn on the VLAN filter of", name);
    return ATL_OK;
}

static enum atl_code remove_link(void *self, const char *name, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX];
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_DELLINK, 0, &info);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    if (!sdn_netlink_run(self, header, NULL, NULL) && errno != ENODEV)
        return sdn_netlink_fail(err, "cannot remove link", name);
    return ATL_OK;
}

static enum atl_code add_address(void *self, const char *name, const struct atl_cidr *address,
                                 struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX];
    bool four = address->family == ATL_IPV4;
    struct nlmsghdr *header = mnl_nlmsg_put_header(buffer);
    header->nlmsg_type = RTM_NEWADDR;
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
    struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(header, sizeof *info);
    info->ifa_family = four ? AF_INET : AF_INET6;
    info->ifa_prefixlen = address->prefix;
    info->ifa_index = if_nametoindex(name);
    mnl_attr_put(header, IFA_LOCAL, atl_cidr_size(address), atl_cidr_bytes(address));
    mnl_attr_put(header, IFA_ADDRESS, atl_cidr_size(address), atl_cidr_bytes(address));
    if (four && address->prefix < 31) {
        uint32_t mask = address->prefix == 0 ? 0 : UINT32_MAX << (32 - address->prefix);
        uint32_t own = 0;
        memcpy(&own, atl_cidr_bytes(address), sizeof own);
        uint32_t broadcast = own | htonl(~mask);
        mnl_attr_put(header, IFA_BROADCAST, sizeof broadcast, &broadcast);
    }
    if (!sdn_netlink_run(self, header, NULL, NULL) && errno != EEXIST)
        return sdn_netlink_fail(err, "cannot add an address to", name);
    return ATL_OK;
}

static enum atl_code set_up(void *self, const char *name, bool up, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX];
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    info->ifi_change = IFF_UP;
    info->ifi_flags = up ? IFF_UP : 0;
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    if (!sdn_netlink_run(self, header, NULL, NULL))
        return sdn_netlink_fail(err, up ? "cannot bring up" : "cannot bring down", name);
    return ATL_OK;
}

static enum atl_code attach_port(void *self, const char *name, const char *bridge, struct atl_error *err)
{
    char buffer[SDN_REQUEST_MAX];
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, 0, &info);
    const unsigned int master = if_nametoindex(bridge);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    mnl_attr_put_u32(header, IFLA_MASTER, master);
    if (master == 0 || !sdn_netlink_run(self, header, NULL, NULL))
        return sdn_netlink_fail(err, "cannot set the bridge of", name);
    return ATL_OK;
}

static enum atl_code get_forwarding(void *, bool *ret_on, struct atl_error *err)
{
    char value[16];
    if (atl_fs_read_text(FORWARDING_PATH, value, sizeof value, NULL, NULL) != ATL_OK || value[0] == '\0')
        return sdn_netlink_fail(err, "cannot read", FORWARDING_PATH);
    *ret_on = value[0] != '0';
    return ATL_OK;
}

static enum atl_code set_forwarding(void *, bool on, struct atl_error *err)
{
    return atl_fs_write(FORWARDING_PATH, on ? "1" : "0", 1, NULL, err);
}

static int events_fd(void *self)
{
    const struct sdn_linux *host = self;
    return mnl_socket_get_fd(host->events);
}

/* Discards the events. The agent rereads the whole state, so an overrun is harmless. */
static void events_drain(void *self)
{
    static char buffer[RECEIVE_MAX];
    int fd = events_fd(self);
    while (recv(fd, buffer, sizeof buffer, MSG_DONTWAIT) > 0 || errno == ENOBUFS) {
    }
}

static void close_host(void *self)
{
    struct sdn_linux *host = self;
    if (host == NULL)
        return;
    if (host->requests != NULL)
        (void)mnl_socket_close(host->requests);
    if (host->events != NULL)
        (void)mnl_socket_close(host->events);
    if (host->netfilter != NULL)
        (void)mnl_socket_close(host->netfilter);
    sdn_nft_session_done(&host->nft);
    free(host->nat_listing);
    free(host);
}

enum atl_code sdn_linux_open(void **ret_self, struct atl_error *err)
{
    struct sdn_linux *host = atl_new0(struct sdn_linux);
    host->requests = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    host->events = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
    host->netfilter = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (host->requests == NULL || host->events == NULL || host->netfilter == NULL ||
        mnl_socket_bind(host->requests, 0, MNL_SOCKET_AUTOPID) < 0 ||
        mnl_socket_bind(host->events, RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
                        MNL_SOCKET_AUTOPID) < 0) {
        enum atl_code code = sdn_netlink_fail(err, "cannot open", "netlink");
        close_host(host);
        return code;
    }
    *ret_self = host;
    return ATL_OK;
}

const struct sdn_driver sdn_driver_linux = {
    .name = "linux",
    .observe = read_state,
    .create_bridge = create_bridge,
    .filter_vlans = filter_vlans,
    .remove_link = remove_link,
    .add_address = add_address,
    .set_up = set_up,
    .attach = attach_port,
    .get_forwarding = get_forwarding,
    .set_forwarding = set_forwarding,
    .load_nat = sdn_nft_load,
    .list_nat = sdn_nft_list,
    .events_fd = events_fd,
    .events_drain = events_drain,
    .close = close_host,
};
