/* Reads and changes the key and the peers of a WireGuard link, through generic netlink (linux/wireguard.h).
 */
#include <netinet/in.h>

#include <errno.h>
#include <linux/genetlink.h>
#include <linux/time_types.h>
#include <linux/wireguard.h>
#include <string.h>

#include "drivers/devices_socket.h"
#include "io/loop.h"
#include "pure/base/array.h"

union socket_address {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct link_reader {
    struct sdn_wireguard *link;
    struct atl_arena *arena;
};

static void index_reply(const struct nlmsghdr *reply, const struct nlattr **table, size_t count)
{
    sdn_attributes_index(mnl_nlmsg_get_payload_offset(reply, GENL_HDRLEN),
                         mnl_nlmsg_get_payload_len(reply) - GENL_HDRLEN, table, count);
}

static void index_nest(const struct nlattr *nest, const struct nlattr **table, size_t count)
{
    sdn_attributes_index(mnl_attr_get_payload(nest), mnl_attr_get_payload_len(nest), table, count);
}

static void parse_family(const struct nlmsghdr *reply, void *user)
{
    const struct nlattr *table[CTRL_ATTR_FAMILY_ID + 1] = {0};
    index_reply(reply, table, ATL_COUNT(table));
    if (table[CTRL_ATTR_FAMILY_ID] != NULL)
        *(uint16_t *)user = mnl_attr_get_u16(table[CTRL_ATTR_FAMILY_ID]);
}

static int begin_request(struct sdn_devices *devices, uint8_t command, uint16_t flags, const char *link)
{
    struct genlmsghdr *info = NULL;
    if (devices->wireguard_family == 0) {
        info = sdn_devices_begin(devices, GENL_ID_CTRL, NLM_F_ACK, sizeof *info);
        *info = (struct genlmsghdr){.cmd = CTRL_CMD_GETFAMILY, .version = 1};
        mnl_attr_put_strz(sdn_devices_header(devices), CTRL_ATTR_FAMILY_NAME, WG_GENL_NAME);
        const int error = sdn_devices_send_generic(devices, parse_family, &devices->wireguard_family);
        if (error != 0)
            return error == ENOENT ? EOPNOTSUPP : error;
    }
    info = sdn_devices_begin(devices, devices->wireguard_family, flags, sizeof *info);
    *info = (struct genlmsghdr){.cmd = command, .version = WG_GENL_VERSION};
    mnl_attr_put_strz(sdn_devices_header(devices), WGDEVICE_A_IFNAME, link);
    return 0;
}

bool sdn_devices_lack_wireguard(struct sdn_devices *devices)
{
    return begin_request(devices, WG_CMD_GET_DEVICE, 0, "") == EOPNOTSUPP; /* the request is never sent */
}

/* --- reading --- */

static const uint8_t *copy_key(const struct nlattr *attr, struct atl_arena *arena)
{
    return attr != NULL && mnl_attr_get_payload_len(attr) == SDN_KEY_BYTES
               ? atl_arena_copy(arena, mnl_attr_get_payload(attr), SDN_KEY_BYTES)
               : NULL;
}

/* Calls `read` for each item of a nested list, which may be NULL. */
static void read_each(const struct nlattr *list,
                      void (*read)(const struct nlattr *item, struct link_reader *reader),
                      struct link_reader *reader)
{
    if (list == NULL)
        return;
    const char *end = (const char *)mnl_attr_get_payload(list) + mnl_attr_get_payload_len(list);
    for (const struct nlattr *item = mnl_attr_get_payload(list);
         mnl_attr_ok(item, (int)(end - (const char *)item)); item = mnl_attr_next(item))
        read(item, reader);
}

static void read_allowed(const struct nlattr *item, struct link_reader *reader)
{
    const struct nlattr *table[WGALLOWEDIP_A_MAX + 1] = {0};
    index_nest(item, table, ATL_COUNT(table));
    const struct nlattr *address = table[WGALLOWEDIP_A_IPADDR];
    if (address == NULL || table[WGALLOWEDIP_A_CIDR_MASK] == NULL)
        return;
    struct atl_cidr network =
        atl_cidr_from_bytes(mnl_attr_get_payload(address), mnl_attr_get_payload_len(address));
    network.prefix = mnl_attr_get_u8(table[WGALLOWEDIP_A_CIDR_MASK]);
    ATL_PUSH(reader->arena, &reader->link->peers[reader->link->peer_count - 1].allowed, network);
}

static void read_endpoint(const struct nlattr *attr, struct sdn_peer *peer)
{
    union socket_address address = {0};
    if (attr == NULL || mnl_attr_get_payload_len(attr) > sizeof address)
        return;
    memcpy(&address, mnl_attr_get_payload(attr), mnl_attr_get_payload_len(attr));
    peer->port = ntohs(address.v4.sin_port);
    peer->endpoint = address.v4.sin_family == AF_INET
                         ? atl_cidr_from_bytes(&address.v4.sin_addr, sizeof address.v4.sin_addr)
                         : atl_cidr_from_bytes(&address.v6.sin6_addr, sizeof address.v6.sin6_addr);
}

static int64_t read_age(const struct nlattr *attr)
{
    struct __kernel_timespec time = {0};
    if (attr != NULL && mnl_attr_get_payload_len(attr) == sizeof time)
        memcpy(&time, mnl_attr_get_payload(attr), sizeof time);
    if (time.tv_sec == 0)
        return -1;
    const int64_t age = atl_clock_wall_seconds() - time.tv_sec;
    return age > 0 ? age : 0;
}

/* The kernel repeats the key of the last peer if its networks continue in the next message. */
static void read_peer(const struct nlattr *item, struct link_reader *reader)
{
    struct sdn_wireguard *link = reader->link;
    const struct nlattr *table[WGPEER_A_MAX + 1] = {0};
    index_nest(item, table, ATL_COUNT(table));
    struct sdn_peer peer = {.key = copy_key(table[WGPEER_A_PUBLIC_KEY], reader->arena),
                            .handshake_age_s = read_age(table[WGPEER_A_LAST_HANDSHAKE_TIME])};
    if (peer.key == NULL)
        return;
    read_endpoint(table[WGPEER_A_ENDPOINT], &peer);
    if (table[WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL] != NULL)
        peer.keepalive_s = mnl_attr_get_u16(table[WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL]);
    if (link->peer_count == 0 || memcmp(link->peers[link->peer_count - 1].key, peer.key, SDN_KEY_BYTES) != 0)
        ATL_APPEND(reader->arena, link->peers, link->peer_count, &link->peer_capacity, peer);
    read_each(table[WGPEER_A_ALLOWEDIPS], read_allowed, reader);
}

static void parse_wireguard(const struct nlmsghdr *reply, void *user)
{
    struct link_reader *reader = user;
    const struct nlattr *table[WGDEVICE_A_MAX + 1] = {0};
    index_reply(reply, table, ATL_COUNT(table));
    if (table[WGDEVICE_A_PUBLIC_KEY] != NULL)
        reader->link->public_key = copy_key(table[WGDEVICE_A_PUBLIC_KEY], reader->arena);
    if (table[WGDEVICE_A_LISTEN_PORT] != NULL)
        reader->link->port = mnl_attr_get_u16(table[WGDEVICE_A_LISTEN_PORT]);
    read_each(table[WGDEVICE_A_PEERS], read_peer, reader);
}

int sdn_devices_read_wireguard(struct sdn_devices *devices, const struct sdn_device *device,
                               struct atl_arena *arena)
{
    struct link_reader reader = {.link = device->wireguard, .arena = arena};
    int error = begin_request(devices, WG_CMD_GET_DEVICE, NLM_F_DUMP, device->name);
    if (error == 0)
        error = sdn_devices_send_generic(devices, parse_wireguard, &reader);
    devices->was_interrupted |= error == ENODEV; /* the link has just gone */
    return error == ENODEV ? 0 : error;
}

/* --- changing --- */

static void put_endpoint(struct nlmsghdr *header, const struct sdn_peer *peer)
{
    const bool is_v4 = peer->endpoint.family == ATL_IPV4;
    union socket_address address = {
        .v6 = {.sin6_family = is_v4 ? AF_INET : AF_INET6, .sin6_port = htons(peer->port)}};
    memcpy(is_v4 ? (void *)&address.v4.sin_addr : (void *)&address.v6.sin6_addr,
           atl_cidr_bytes(&peer->endpoint), atl_cidr_size(&peer->endpoint));
    mnl_attr_put(header, WGPEER_A_ENDPOINT, is_v4 ? sizeof address.v4 : sizeof address.v6, &address);
}

/* The networks of one peer fit into devices->request, because of SDN_ALLOWED_MAX. */
static void put_peer_settings(struct nlmsghdr *header, const struct sdn_peer *peer)
{
    if (peer->endpoint.text[0] != '\0')
        put_endpoint(header, peer);
    mnl_attr_put_u16(header, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, peer->keepalive_s);
    struct nlattr *list = mnl_attr_nest_start(header, WGPEER_A_ALLOWEDIPS);
    for (size_t i = 0; i < peer->allowed.count; i++) {
        const struct atl_cidr *network = &peer->allowed.items[i];
        struct nlattr *item = mnl_attr_nest_start(header, 0);
        mnl_attr_put_u16(header, WGALLOWEDIP_A_FAMILY, network->family == ATL_IPV4 ? AF_INET : AF_INET6);
        mnl_attr_put(header, WGALLOWEDIP_A_IPADDR, atl_cidr_size(network), atl_cidr_bytes(network));
        mnl_attr_put_u8(header, WGALLOWEDIP_A_CIDR_MASK, network->prefix);
        mnl_attr_nest_end(header, item);
    }
    mnl_attr_nest_end(header, list);
}

int sdn_devices_change_wireguard(struct sdn_devices *devices, const struct sdn_change *change)
{
    struct nlmsghdr *header = sdn_devices_header(devices);
    const int error = begin_request(devices, WG_CMD_SET_DEVICE, NLM_F_ACK, change->device->name);
    if (error != 0)
        return error;
    if (change->kind == SDN_SET_KEY) {
        mnl_attr_put_u32(header, WGDEVICE_A_FLAGS, WGDEVICE_F_REPLACE_PEERS);
        mnl_attr_put(header, WGDEVICE_A_PRIVATE_KEY, SDN_KEY_BYTES, change->device->wireguard->private_key);
        mnl_attr_put_u16(header, WGDEVICE_A_LISTEN_PORT, change->device->wireguard->port);
        return sdn_devices_send_generic(devices, NULL, NULL);
    }

    struct nlattr *list = mnl_attr_nest_start(header, WGDEVICE_A_PEERS);
    struct nlattr *item = mnl_attr_nest_start(header, 0);
    mnl_attr_put(header, WGPEER_A_PUBLIC_KEY, SDN_KEY_BYTES, change->peer->key);
    mnl_attr_put_u32(header, WGPEER_A_FLAGS,
                     change->kind == SDN_PUT_PEER ? WGPEER_F_REPLACE_ALLOWEDIPS : WGPEER_F_REMOVE_ME);
    if (change->kind == SDN_PUT_PEER)
        put_peer_settings(header, change->peer);
    mnl_attr_nest_end(header, item);
    mnl_attr_nest_end(header, list);
    return sdn_devices_send_generic(devices, NULL, NULL);
}
