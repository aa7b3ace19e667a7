/* Stores, searches and describes the objects of a node's network; see network.h. */
#include "core/zones/network.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/formats/base64.h"

struct sdn_device *sdn_network_add_device(struct sdn_network *network, const struct sdn_device *device,
                                          struct atl_arena *arena)
{
    network->devices = atl_arena_grow(arena, network->devices, network->device_count,
                                      &network->device_capacity, sizeof *device);
    network->devices[network->device_count] = *device;
    return &network->devices[network->device_count++];
}

void sdn_network_add_address(struct sdn_network *network, const struct sdn_device_address *address,
                             struct atl_arena *arena)
{
    ATL_APPEND(arena, network->addresses, network->address_count, &network->address_capacity, *address);
}

void sdn_network_add_entry(struct sdn_network *network, const struct sdn_entry *entry,
                           struct atl_arena *arena)
{
    ATL_APPEND(arena, network->entries, network->entry_count, &network->entry_capacity, *entry);
}

bool sdn_mac_is_zero(const uint8_t mac[SDN_MAC_BYTES])
{
    return memcmp(mac, (const uint8_t[SDN_MAC_BYTES]){0}, SDN_MAC_BYTES) == 0;
}

static int by_device(const void *a, const void *b)
{
    return strcmp((*(const struct sdn_device *const *)a)->name, (*(const struct sdn_device *const *)b)->name);
}

static int by_address(const void *a, const void *b)
{
    const struct sdn_device_address *left = a;
    const struct sdn_device_address *right = b;
    int order = strcmp(left->link, right->link);
    if (order == 0)
        order = atl_cidr_order(&left->address, &right->address);
    if (order == 0)
        order = strcmp(left->peer.text, right->peer.text);
    return order != 0 ? order : left->address.prefix - right->address.prefix;
}

static int by_entry_key(const void *a, const void *b)
{
    const struct sdn_entry *left = a;
    const struct sdn_entry *right = b;
    int order = strcmp(left->link, right->link);
    if (order == 0)
        order = memcmp(left->mac, right->mac, SDN_MAC_BYTES);
    return order != 0 || !sdn_mac_is_zero(left->mac) ? order : atl_cidr_order(&left->remote, &right->remote);
}

static int by_entry(const void *a, const void *b)
{
    int order = by_entry_key(a, b);
    return order != 0 ? order
                      : atl_cidr_order(&((const struct sdn_entry *)a)->remote,
                                       &((const struct sdn_entry *)b)->remote);
}

void sdn_network_index(struct sdn_network *network, struct atl_arena *arena)
{
    network->by_name = atl_arena_array(arena, const struct sdn_device *, network->device_count + 1);
    for (size_t i = 0; i < network->device_count; i++)
        network->by_name[i] = &network->devices[i];
    qsort(network->by_name, network->device_count, sizeof(void *), by_device);
    if (network->address_count > 0)
        qsort(network->addresses, network->address_count, sizeof *network->addresses, by_address);
    if (network->entry_count > 0)
        qsort(network->entries, network->entry_count, sizeof *network->entries, by_entry);
    size_t kept = 0; /* two guests may have the same MAC address */
    for (size_t i = 0; i < network->entry_count; i++)
        if (kept == 0 || by_entry_key(&network->entries[kept - 1], &network->entries[i]) != 0)
            network->entries[kept++] = network->entries[i];
    network->entry_count = kept;
}

const struct sdn_device *sdn_network_device(const struct sdn_network *network, const char *name)
{
    const struct sdn_device *key = &(const struct sdn_device){.name = name};
    const struct sdn_device *const *found =
        name != NULL ? bsearch(&key, network->by_name, network->device_count, sizeof(void *), by_device)
                     : NULL;
    return found != NULL ? *found : NULL;
}

bool sdn_network_has_address(const struct sdn_network *network, const struct sdn_device_address *address)
{
    return network->address_count > 0 &&
           bsearch(address, network->addresses, network->address_count, sizeof *address, by_address) != NULL;
}

const struct sdn_entry *sdn_network_entry(const struct sdn_network *network, const struct sdn_entry *entry)
{
    return network->entry_count > 0
               ? bsearch(entry, network->entries, network->entry_count, sizeof *entry, by_entry_key)
               : NULL;
}

bool sdn_networks_have(const struct sdn_networks *networks, const struct atl_cidr *network)
{
    for (size_t i = 0; i < networks->count; i++)
        if (atl_cidr_order(&networks->items[i], network) == 0 && networks->items[i].prefix == network->prefix)
            return true;
    return false;
}

const struct sdn_peer *sdn_wireguard_peer(const struct sdn_wireguard *link, const uint8_t *key)
{
    for (size_t i = 0; i < link->peer_count && key != NULL; i++)
        if (link->peers[i].key != NULL && memcmp(link->peers[i].key, key, SDN_KEY_BYTES) == 0)
            return &link->peers[i];
    return NULL;
}

bool sdn_peer_is_connected(const struct sdn_peer *peer)
{
    constexpr int SESSION_MAX_S = 180; /* Reject-After-Time of the protocol */
    return peer->handshake_age_s >= 0 && peer->handshake_age_s <= SESSION_MAX_S;
}

const char *sdn_device_kind_to_text(enum sdn_device_kind kind)
{
    static const char *const words[SDN_DEVICE_KINDS] = {"link", "bridge", "vxlan",       "vlan",     "veth",
                                                        "vrf",  "dummy",  "openvswitch", "wireguard"};
    return words[kind];
}

const char *sdn_device_to_text(const struct sdn_device *device, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct {
        bool is_set;
        const char *word;
    } flags[] = {{device->is_service_vlan, "802.1ad"},
                 {device->is_vlan_aware, "vlan-aware"},
                 {device->is_deaf_port, "learning off"},
                 {device->suppresses_arp, "arp-suppression"},
                 {device->is_closed_vrf, "unreachable default"}};
    atl_buf_printf(&text, "%s %s", sdn_device_kind_to_text(device->kind), device->name);
    if (device->id != 0)
        atl_buf_printf(&text, " %s %" PRIu32, device->kind == SDN_KIND_VRF ? "table" : "id", device->id);
    if (device->parent != NULL)
        atl_buf_printf(&text, " %s %s", device->kind == SDN_KIND_VETH ? "peer" : "on", device->parent);
    if (device->local.text[0] != '\0')
        atl_buf_printf(&text, " local %s", device->local.text);
    if (device->port != 0)
        atl_buf_printf(&text, " port %u", device->port);
    if (device->master != NULL)
        atl_buf_printf(&text, " in %s", device->master);
    if (device->mtu != 0)
        atl_buf_printf(&text, " mtu %" PRIu32, device->mtu);
    if (device->is_shared_gateway)
        atl_buf_printf(&text, " mac %s", sdn_mac_to_text(device->mac, arena));
    for (size_t i = 0; i < ATL_COUNT(flags); i++)
        if (flags[i].is_set)
            atl_buf_printf(&text, " %s", flags[i].word);
    for (size_t i = 0; i < device->vlan_count; i++)
        atl_buf_printf(&text, " vlans %u-%u", device->vlans[i].first, device->vlans[i].last);
    if (device->alias != NULL)
        atl_buf_printf(&text, " alias '%s'", device->alias);
    return atl_arena_strdup(arena, text.data);
}

static void write_wireguard(const struct sdn_device *device, struct atl_buf *text, struct atl_arena *arena)
{
    const struct sdn_wireguard *link = device->wireguard;
    atl_buf_printf(text, "listen on %s at port %u\n", device->name, link->port);
    for (const struct sdn_peer *peer = link->peers; peer != NULL && peer < link->peers + link->peer_count;
         peer++) {
        atl_buf_printf(text, "peer %s on %s", peer->name, device->name);
        if (peer->endpoint.text[0] != '\0')
            atl_buf_printf(text, " at %s port %u", peer->endpoint.text, peer->port);
        if (peer->roams)
            atl_buf_printf(text, " key %s", atl_base64_encode((const char *)peer->key, SDN_KEY_BYTES, arena));
        atl_buf_printf(text, " keepalive %u for", peer->keepalive_s);
        for (size_t i = 0; i < peer->allowed.count; i++)
            atl_buf_printf(text, " %s", atl_cidr_to_text(&peer->allowed.items[i], arena));
        atl_buf_text(text, "\n");
    }
    for (size_t i = 0; i < link->routes.count; i++)
        atl_buf_printf(text, "route %s on %s\n", atl_cidr_to_text(&link->routes.items[i], arena),
                       device->name);
}

const char *sdn_network_to_text(const struct sdn_network *network, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    (void)atl_buf_reserve(&text, 0);
    for (size_t i = 0; i < network->device_count; i++)
        atl_buf_printf(&text, "%s\n", sdn_device_to_text(&network->devices[i], arena));
    for (size_t i = 0; i < network->device_count; i++)
        if (network->devices[i].wireguard != NULL)
            write_wireguard(&network->devices[i], &text, arena);
    for (size_t i = 0; i < network->address_count; i++) {
        const struct sdn_device_address *own = &network->addresses[i];
        atl_buf_printf(&text, "address %s on %s%s%s\n", atl_cidr_to_text(&own->address, arena), own->link,
                       own->peer.text[0] != '\0' ? " with a route to " : "", own->peer.text);
    }
    for (size_t i = 0; i < network->entry_count; i++) {
        const struct sdn_entry *entry = &network->entries[i];
        atl_buf_printf(&text, "forward %s on %s to %s\n",
                       sdn_mac_is_zero(entry->mac) ? "broadcasts" : sdn_mac_to_text(entry->mac, arena),
                       entry->link, entry->remote.text);
    }
    return atl_arena_strndup(arena, text.data, text.length);
}
