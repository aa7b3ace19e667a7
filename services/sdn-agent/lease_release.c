/* Frees the leases of deleted guests; see lease_release.h. */
#include "lease_release.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "core/zones/address.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "sdn.h"

/* A message of DHCP (RFC 2131), and the places of its fields. */
constexpr int SERVER_PORT = 67;
constexpr int MESSAGE_BYTES = 300;
constexpr int AT_CLIENT = 12;
constexpr int AT_HARDWARE = 28;
constexpr int AT_OPTIONS = 236;

struct leasing_port {
    char name[SDN_NAME_MAX];
    char bridge[SDN_NAME_MAX];
    char mac[SDN_MAC_SIZE];
};

/* dnsmasq forgets the lease without a restart, which would drop the queries of the other guests. */
static void send_release(const struct sdn_bridge_config *bridge, const struct sdn_lease *lease)
{
    uint8_t message[MESSAGE_BYTES] = {1, 1, SDN_MAC_BYTES};
    uint8_t options[] = {99, 130, 83, 99, 53, 1, 7, 54, 4, 0, 0, 0, 0, 255}; /* DHCPRELEASE, and the server */
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(SERVER_PORT)};
    const struct atl_cidr client = atl_cidr_of(lease->address);
    if (!sdn_mac_from_text(lease->mac, message + AT_HARDWARE))
        return;
    memcpy(message + AT_CLIENT, atl_cidr_bytes(&client), sizeof server.sin_addr);
    memcpy(&server.sin_addr, atl_cidr_bytes(sdn_first_ipv4(bridge)), sizeof server.sin_addr);
    memcpy(options + sizeof options - 1 - sizeof server.sin_addr, &server.sin_addr, sizeof server.sin_addr);
    memcpy(message + AT_OPTIONS, options, sizeof options);

    ATL_CLOSE_AT_EXIT int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, bridge->name, (socklen_t)strlen(bridge->name)) != 0 ||
        sendto(fd, message, sizeof message, 0, (const struct sockaddr *)&server, sizeof server) < 0)
        atl_log(ATL_WARNING, "lease-not-released", "cannot free %s on bridge %s: %s", lease->address,
                bridge->name, strerror(errno));
}

struct mac_search {
    const char *mac;
    bool is_found;
};

static void search_mac(const char *, const struct atl_file *file, void *user)
{
    struct mac_search *search = user;
    search->is_found = search->is_found || strcasestr(file->bytes, search->mac) != NULL;
}

/* A guest that has moved to another node may still use its address. */
static bool has_guest_with_mac(const struct sdn *sdn, const char *mac)
{
    struct mac_search search = {.mac = mac};
    atl_tree_cache_each(sdn->tree_cache, "nodes/", search_mac, &search);
    return search.is_found;
}

static void release_lease(const struct sdn *sdn, const struct sdn_bridge_config *bridge, const char *mac)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_lease *leases = NULL;
    size_t count = 0;
    ATL_FREE_AT_EXIT char *text =
        sdn_read_file(sdn->state_folder, atl_arena_format(&arena, "dnsmasq-%s.leases", bridge->name));
    if (text != NULL)
        sdn_leases_read(text, strlen(text), 0, &arena, &leases, &count);
    for (size_t i = 0; i < count; i++)
        if (strcasecmp(leases[i].mac, mac) == 0 && !has_guest_with_mac(sdn, mac))
            send_release(bridge, &leases[i]);
}

static const struct sdn_bridge_config *find_leasing_bridge(const struct sdn_bridge_configs *bridges,
                                                           const char *name)
{
    for (size_t i = 0; i < bridges->count; i++)
        if (bridges->items[i].dhcp && strcmp(bridges->items[i].name, name) == 0)
            return &bridges->items[i];
    return NULL;
}

void sdn_release_leases(struct sdn *sdn, const struct sdn_bridge_configs *bridges,
                        const struct sdn_ports *ports, const struct sdn_links *links)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf before = sdn->leasing_ports;
    struct atl_map present = {0};
    sdn->leasing_ports = (struct atl_buf){0};
    for (size_t i = 0; i < ports->count; i++) {
        struct sdn_port *port = &ports->ports[i];
        struct leasing_port entry;
        if (find_leasing_bridge(bridges, port->bridge) == NULL)
            continue;
        memcpy(entry.name, port->name, sizeof entry.name);
        memcpy(entry.bridge, port->bridge, sizeof entry.bridge);
        memcpy(entry.mac, port->mac, sizeof entry.mac);
        atl_buf_add(&sdn->leasing_ports, &entry, sizeof entry);
        atl_map_put(&present, port->mac, port, &arena);
    }

    for (size_t at = 0; at < before.length; at += sizeof(struct leasing_port)) {
        struct leasing_port gone;
        memcpy(&gone, before.data + at, sizeof gone);
        const struct sdn_bridge_config *bridge = find_leasing_bridge(bridges, gone.bridge);
        /* A guest that still has its link keeps its address, whatever its file says. */
        if (bridge != NULL && atl_map_get(&present, gone.mac) == NULL &&
            sdn_links_find(links, gone.name) == NULL)
            release_lease(sdn, bridge, gone.mac);
    }
}
