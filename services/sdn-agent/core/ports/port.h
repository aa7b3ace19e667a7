/* The settings of a guest's port, and their sources: a request, a guest's file or a record. */
#ifndef SDN_CORE_PORTS_PORT_H
#define SDN_CORE_PORTS_PORT_H

#include "atoll/network/v1/port.pb-c.h"
#include "core/interfaces.h"

constexpr int SDN_PORTS_MAX = 16384;
constexpr int SDN_NICS_MAX = 32;
constexpr int SDN_MAC_SIZE = 18;
constexpr int SDN_VLAN_MAX = 4094;

/* The texts are borrowed. */
struct sdn_port {
    char name[SDN_NAME_MAX];   /* link on the host: "tap100i0", "veth101i0" */
    char bridge[SDN_NAME_MAX]; /* empty: none */
    char mac[SDN_MAC_SIZE];    /* upper case; empty: unknown */
    uint32_t vmid;
    uint32_t nic; /* N of netN */
    uint32_t tag; /* 0: none */
    uint32_t mtu; /* 0: that of the bridge */
    uint64_t rate_bytes_s;
    const char *trunks;                   /* "10;20-29", or NULL */
    const char *address[ATL_IP_FAMILIES]; /* `ip` and `ip6` of a container, or NULL */
    const char *hostname;                 /* of the guest, or NULL */
    bool link_down;
    bool is_untagged;   /* it has neither tag nor trunks, and still carries no tagged frames */
    bool has_firewall;  /* the guest's rules apply to it */
    bool follows_guest; /* it has no setting `firewall`, so sdn_firewall_resolve() decides has_firewall */
};

struct sdn_ports {
    struct sdn_port *ports;
    size_t count;
    size_t capacity;
};

/* Adds the ports with a bridge of one guest; text is its configuration, as atl_file_plain() returns it. */
void sdn_ports_read(const char *text, size_t length, uint32_t vmid, bool container, struct atl_arena *arena,
                    struct sdn_ports *ports);

/* Converts one interface of a request. Errors: ATL_E_INVALID. */
enum atl_code sdn_port_from_request(const Atoll__Network__V1__PortsRequest *request, size_t at,
                                    struct sdn_port *ret_port, struct atl_error *err);

/* Copies the texts too, except the host name. */
struct sdn_port sdn_port_copy(const struct sdn_port *port, struct atl_arena *arena);

/* Reads the id and the N of netN from a name with this prefix ("tap", "veth", "ifb"). Both may be NULL. */
bool sdn_port_name_read(const char *name, const char *prefix, uint32_t *ret_vmid, uint32_t *ret_nic);
bool sdn_is_port_name(const char *name);
/* The link that queues the packets from the guest while the port has a rate: "ifb100i0". */
void sdn_port_queue_name(const char *port, char ret_name[SDN_NAME_MAX]);

/*
 * Open vSwitch bypasses nftables. So a port with firewall=1 is on a bridge of its own ("fwbr100i0"), and a
 * pair of links ("fwln100i0", "fwpr100p0") leads from there to the switch.
 */
struct sdn_port_relay {
    char bridge[SDN_NAME_MAX];
    char near[SDN_NAME_MAX];
    char far[SDN_NAME_MAX];
};
/* Returns false, and empty names, if they would be too long. */
bool sdn_port_relay_names(const struct sdn_port *port, struct sdn_port_relay *ret_relay);

/* A set of VLAN ids. */
struct sdn_vlans {
    uint8_t bits[(SDN_VLAN_MAX + 8) / 8];
};
void sdn_vlans_add(struct sdn_vlans *vlans, uint32_t first, uint32_t last);
bool sdn_vlans_has(const struct sdn_vlans *vlans, uint32_t id);
/* Adds "10;20-29". Returns false unless all ids are between 1 and 4094, and all ranges ascend. */
bool sdn_vlans_read(const char *trunks, struct sdn_vlans *vlans);

/* How a port reaches its bridge. The numbers are stored. */
enum sdn_attachment {
    SDN_DETACHED,      /* no bridge, or link_down */
    SDN_ON_BRIDGE,     /* a bridge that ignores VLANs */
    SDN_ON_FILTER,     /* a VLAN-aware bridge */
    SDN_ON_TAG_BRIDGE, /* the bridge BRIDGEvTAG */
    SDN_ON_SWITCH,     /* Open vSwitch */
    SDN_ATTACHMENTS,
};

/* A port that was plugged. */
struct sdn_port_record {
    struct sdn_port port;
    int index;        /* of the link; another link with the same name is not plugged */
    int bridge_index; /* of port.bridge */
    enum sdn_attachment attachment;
    bool is_stale;     /* a change began and did not end, so the kernel may have any mixture */
    bool lacks_switch; /* its text does not tell firewall=0 from a missing setting, but the guest's file does
                        */
};

const char *sdn_port_record_to_text(const struct sdn_port_record *record, struct atl_arena *arena);
/* Returns false if the name or the text is invalid. */
bool sdn_port_record_from_text(const char *name, const char *text, struct atl_arena *arena,
                               struct sdn_port_record *ret_record);

#endif
