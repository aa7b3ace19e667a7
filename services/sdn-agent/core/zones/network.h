/* The links, addresses and forwarding entries of a node, as the kernel has them or as the zones want them. */
#ifndef SDN_CORE_ZONES_NETWORK_H
#define SDN_CORE_ZONES_NETWORK_H

#include "core/zones/address.h"

enum sdn_device_kind {
    SDN_KIND_OTHER,
    SDN_KIND_BRIDGE,
    SDN_KIND_VXLAN,
    SDN_KIND_VLAN,
    SDN_KIND_VETH,
    SDN_KIND_VRF,
    SDN_KIND_DUMMY,
    SDN_KIND_SWITCH, /* a bridge of Open vSwitch; in user space, that is a tap device */
    SDN_KIND_WIREGUARD,
    SDN_DEVICE_KINDS,
};

/* The kernel stores the owner as the group of a link, so no file has to record it. */
enum sdn_owner {
    SDN_FOREIGN,
    SDN_OWN,
    SDN_SHARED, /* guests with a tag or the host's file may use the link too, or may have created it */
};

#define SDN_GROUP_OWN 0x41746f01

struct sdn_vlan_range {
    uint16_t first;
    uint16_t last;
    bool is_untagged;
};

/* The zone, vnet or fabric that an object serves. Each may be NULL. */
struct sdn_purpose {
    const char *zone;
    const char *vnet;
    const char *fabric;
};

constexpr int SDN_KEY_BYTES = 32;

struct sdn_networks {
    struct atl_cidr *items;
    size_t count;
    size_t capacity;
};

struct sdn_peer {
    const char *name;   /* only if wanted */
    const uint8_t *key; /* NULL: the node has not published one yet */
    struct sdn_networks allowed;
    struct atl_cidr endpoint; /* an empty text: none */
    int64_t handshake_age_s;  /* only from the kernel; negative: there was none */
    uint16_t port;
    uint16_t keepalive_s;
    bool roams; /* it may move to another endpoint */
};

struct sdn_wireguard {
    const uint8_t *public_key;  /* NULL: none */
    const uint8_t *private_key; /* only if wanted; NULL in a preview */
    struct sdn_peer *peers;
    size_t peer_count;
    size_t peer_capacity;
    struct sdn_networks routes; /* that Atoll has added through the link */
    uint16_t port;
};

struct sdn_device {
    const char *name;
    const char *master; /* NULL: none */
    const char *parent; /* of a VLAN; the other end of a veth pair */
    const char *alias;  /* NULL: none */
    struct sdn_purpose purpose;
    struct sdn_wireguard *wireguard; /* of a link of that kind */
    struct sdn_vlan_range *vlans;    /* of a port, or of a VLAN-aware bridge itself */
    size_t vlan_count;
    struct atl_cidr local; /* of a VXLAN link; an empty text means none */
    enum sdn_device_kind kind;
    enum sdn_owner owner;
    int index;    /* only from the kernel */
    uint32_t id;  /* VXLAN id, VLAN id, or the table of a VRF */
    uint32_t mtu; /* 0: any */
    uint16_t port;
    uint8_t mac[SDN_MAC_BYTES]; /* all zero: any */
    bool is_up;
    bool has_carrier;
    bool has_link_local;  /* the kernel gives it an IPv6 address */
    bool is_service_vlan; /* 802.1ad */
    bool is_vlan_aware;
    bool learns_remotes; /* a VXLAN link without EVPN */
    bool is_deaf_port;   /* its bridge learns no addresses from it */
    bool suppresses_arp;
    bool is_second_end; /* it is created together with its parent */
    bool is_switch_port;
    bool is_closed_vrf; /* it has a default route that rejects packets */
    bool is_shared_gateway;
};

struct sdn_device_address {
    const char *link;
    struct atl_cidr address;
    struct atl_cidr peer; /* the one address that the kernel routes to the link; an empty text: none */
    struct sdn_purpose purpose;
    bool is_own;
};

/* An entry of a VXLAN link's forwarding table. Those with the MAC address zero get all broadcasts. */
struct sdn_entry {
    const char *link;
    uint8_t mac[SDN_MAC_BYTES];
    struct atl_cidr remote;
    bool is_learned;  /* from traffic; it expires */
    bool is_floating; /* wanted, but any remote is right */
};

/* A route of the main table that neither the kernel nor a routing protocol has made. */
struct sdn_route {
    struct atl_cidr network;
    struct atl_cidr router; /* an empty text: none */
};

/* Starts zeroed. Everything lives in one arena. */
struct sdn_network {
    struct sdn_device *devices; /* wanted ones follow their master and their parent */
    size_t device_count;
    size_t device_capacity;
    const struct sdn_device **by_name;
    struct sdn_device_address *addresses;
    size_t address_count;
    size_t address_capacity;
    struct sdn_entry *entries;
    size_t entry_count;
    size_t entry_capacity;
    struct sdn_route *routes; /* only from the kernel; without those through vnets */
    size_t route_count;
    size_t route_capacity;
};

/* The result is valid until the next device is added. */
struct sdn_device *sdn_network_add_device(struct sdn_network *network, const struct sdn_device *device,
                                          struct atl_arena *arena);
void sdn_network_add_address(struct sdn_network *network, const struct sdn_device_address *address,
                             struct atl_arena *arena);
void sdn_network_add_entry(struct sdn_network *network, const struct sdn_entry *entry,
                           struct atl_arena *arena);

/* Fills by_name, and sorts the addresses and the entries. The searches below need it. */
void sdn_network_index(struct sdn_network *network, struct atl_arena *arena);
/* Returns NULL if the name is NULL or unknown. */
const struct sdn_device *sdn_network_device(const struct sdn_network *network, const char *name);
bool sdn_network_has_address(const struct sdn_network *network, const struct sdn_device_address *address);
/* Finds the entry of the same link and MAC address. For broadcasts, the remote must be the same too. */
const struct sdn_entry *sdn_network_entry(const struct sdn_network *network, const struct sdn_entry *entry);

bool sdn_networks_have(const struct sdn_networks *networks, const struct atl_cidr *network);
/* Returns NULL if the key is NULL or unknown. */
const struct sdn_peer *sdn_wireguard_peer(const struct sdn_wireguard *link, const uint8_t *key);
/* True if the keys of its last handshake are still valid. */
bool sdn_peer_is_connected(const struct sdn_peer *peer);

bool sdn_mac_is_zero(const uint8_t mac[SDN_MAC_BYTES]);
/* The kernel's word for the kind: "bridge". */
const char *sdn_device_kind_to_text(enum sdn_device_kind kind);

/* One line for each device and address, for people. */
const char *sdn_network_to_text(const struct sdn_network *network, struct atl_arena *arena);
const char *sdn_device_to_text(const struct sdn_device *device, struct atl_arena *arena);

#endif
