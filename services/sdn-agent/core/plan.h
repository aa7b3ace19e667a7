/*
 * Plans the steps from the current network state of a host to the desired state.
 *
 * The interfaces file defines the desired state. Atoll creates a missing bridge that has `auto` and
 * `bridge-ports none`. A bridge with physical ports is left to ifup; Atoll only uses it. A bridge stanza may
 * have these options, which ifupdown ignores:
 *     atoll-nat yes                          masquerade guests behind the host's address
 *     atoll-dhcp-range 10.0.0.50 10.0.0.150  assign addresses to guests
 *     atoll-dhcp-lease 3600                  seconds (default 3600)
 *
 * The plan has steps only for missing or incorrect objects.
 */
#ifndef SDN_CORE_PLAN_H
#define SDN_CORE_PLAN_H

#include "core/interfaces.h"
#include "core/show.h"

constexpr int SDN_BRIDGE_CONFIGS_MAX = 64;
constexpr int SDN_ADDRESSES_MAX = 8;
constexpr int SDN_STEPS_MAX = 1024;

/* A bridge that the file describes. */
struct sdn_bridge_config {
    char name[SDN_NAME_MAX];
    struct atl_cidr addresses[SDN_ADDRESSES_MAX];
    size_t address_count;
    uint32_t mtu;    /* 0: the kernel's default */
    bool may_create; /* Atoll creates the bridge if it is missing */
    bool is_private; /* it leads only to guests: it has neither a port nor a router */
    bool is_vlan_aware;
    bool nat;
    bool dhcp;
    struct atl_cidr dhcp_first;
    struct atl_cidr dhcp_last;
    uint32_t lease_seconds;
};

struct sdn_bridge_configs {
    struct sdn_bridge_config items[SDN_BRIDGE_CONFIGS_MAX];
    size_t count;
    struct atl_warnings warnings; /* parser warnings and unusable settings */
};

/* Returns the address of its DHCP server and its NAT, or NULL. */
const struct atl_cidr *sdn_first_ipv4(const struct sdn_bridge_config *bridge_config);

/* Never fails: skips unusable settings with a warning. Texts live in the arena. */
void sdn_bridge_configs_read(const struct sdn_file *file, struct atl_arena *arena,
                             struct sdn_bridge_configs *ret_bridge_configs);

/* A running DHCP server. */
struct sdn_dhcp_state {
    char bridge[SDN_NAME_MAX];
    const char *conf; /* text it was started with */
};

/* The current network state. */
struct sdn_state {
    struct sdn_links links;
    struct atl_cidr *addresses; /* addresses of all links */
    int *address_links;         /* link index of each address */
    size_t address_count;
    bool forwarding;  /* net.ipv4.ip_forward */
    const char *nat;  /* text of the loaded table; NULL: missing, or modified by another program */
    bool nat_present; /* a table of that name is loaded */
    const struct sdn_dhcp_state *dhcp;
    size_t dhcp_count;
    const char *const *own_bridges; /* bridges that Atoll created, NULL-terminated */
};

enum sdn_step_kind {
    SDN_CREATE_BRIDGE,
    SDN_FILTER_VLANS,
    SDN_ADD_ADDRESS,
    SDN_LINK_UP,
    SDN_FORWARD,
    SDN_LOAD_NAT,
    SDN_REMOVE_NAT,
    SDN_STOP_DHCP,
    SDN_START_DHCP,
    SDN_REMOVE_BRIDGE, /* created by Atoll and no longer configured */
    SDN_STEP_KINDS,
};

struct sdn_step {
    enum sdn_step_kind kind;
    const char *name;               /* link or bridge */
    const struct atl_cidr *address; /* SDN_ADD_ADDRESS */
    uint32_t mtu;                   /* SDN_CREATE_BRIDGE */
    const char *text;               /* SDN_LOAD_NAT: table; SDN_START_DHCP: configuration */
};

struct sdn_plan {
    struct sdn_step steps[SDN_STEPS_MAX];
    size_t count;
    bool is_truncated; /* not all steps fit: plan again after running these */
};

/* Folders for the files of dnsmasq. */
struct sdn_dhcp_paths {
    const char *run;   /* "/run/atoll/sdn-agent" */
    const char *state; /* "/var/lib/atoll/sdn-agent" */
};

/*
 * Lists the steps in execution order. Steps that need the index of a new link follow in the next plan.
 * bridge_configs and state are borrowed for the lifetime of the plan.
 */
void sdn_plan_build(const struct sdn_bridge_configs *bridge_configs, const struct sdn_state *state,
                    const struct sdn_dhcp_paths *paths, struct atl_arena *arena, struct sdn_plan *ret_plan);

/* Describes the step for the log: "creating bridge vmbr0". */
const char *sdn_step_describe(const struct sdn_step *step, struct atl_arena *arena);

/* Returns the nftables text of the NAT table, or NULL if no bridge uses NAT. */
const char *sdn_nat_text(const struct sdn_bridge_configs *bridge_configs, struct atl_arena *arena);
/* Returns the address of the bridge whose network the node translates, or NULL. */
const struct atl_cidr *sdn_nat_network(const struct sdn_bridge_config *bridge_config);
/* Lists the private bridges as the elements of a set of nftables. No NAT applies on the way to them. */
const char *sdn_private_bridges(const struct sdn_bridge_configs *bridge_configs, struct atl_arena *arena);

/* Returns the dnsmasq configuration for a bridge. It includes `link`, the bridge's index, in a comment. */
const char *sdn_dhcp_text(const struct sdn_bridge_config *bridge_config, int link,
                          const struct sdn_dhcp_paths *paths, struct atl_arena *arena);

/* One lease of a lease file. */
struct sdn_lease {
    int64_t expires; /* wall clock, seconds; 0: never */
    char mac[18];
    char address[16];
    char hostname[64]; /* empty: none */
};
/*
 * Parses a dnsmasq lease file and sorts the leases by address. Skips invalid lines and, unless `now` is 0,
 * expired leases.
 */
void sdn_leases_read(const char *text, size_t length, int64_t now, struct atl_arena *arena,
                     struct sdn_lease **ret_leases, size_t *ret_count);

#endif
