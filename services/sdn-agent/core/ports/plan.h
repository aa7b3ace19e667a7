/*
 * Plans the steps that give a port its settings. A port is closed before it changes its network, and is
 * admitted last. A correct port needs no steps.
 */
#ifndef SDN_CORE_PORTS_PLAN_H
#define SDN_CORE_PORTS_PLAN_H

#include "core/ports/port.h"
#include "core/show.h"

/* What the software-defined network knows about the bridge of a port. All false: it is no vnet. */
struct sdn_port_vnet {
    const char *fault; /* why guests of this node cannot use it, or NULL */
    bool is_applied;
    bool is_vlan_aware;
    bool isolates_ports;
};

/* One of these links exists while Open vSwitch has a bridge. */
#define SDN_KERNEL_DATAPATH "ovs-system"
#define SDN_USER_DATAPATH   "ovs-netdev"

struct sdn_port_facts {
    /* At least the port, its bridge, queue and relay, and the datapaths; all links if
     * sdn_port_needs_all_links(). */
    const struct sdn_links *links;
    const struct sdn_port_record *record; /* NULL: none */
    struct sdn_port_vnet vnet;
    bool is_admitted;
};

enum sdn_port_action {
    SDN_PORT_CLOSE,
    SDN_PORT_ADMIT,
    SDN_PORT_UP,
    SDN_PORT_DOWN,
    SDN_PORT_SET_MTU, /* number */
    SDN_PORT_DETACH,
    SDN_PORT_ATTACH,        /* other: the bridge */
    SDN_PORT_ISOLATE,       /* number: 1 or 0 */
    SDN_PORT_SET_VLANS,     /* number: the untagged VLAN; see sdn_port_vlans() */
    SDN_PORT_SET_RATE,      /* number: bytes per second, 0 for no limit */
    SDN_PORT_CREATE_BRIDGE, /* number: the MTU */
    SDN_PORT_CREATE_VLAN,   /* other: the uplink; number: the tag */
    SDN_PORT_CREATE_PAIR,   /* other: the second end; number: the MTU */
    SDN_PORT_REMOVE_LINK,
    SDN_PORT_JOIN_SWITCH,  /* other: the bridge; number: the MTU */
    SDN_PORT_LEAVE_SWITCH, /* number: 1 if it is a precaution, which may fail */
    SDN_PORT_ACTIONS,
};

struct sdn_port_step {
    enum sdn_port_action action;
    char name[SDN_NAME_MAX];
    char other[SDN_NAME_MAX];
    uint64_t number;
};

/* Starts zeroed. The steps live in the arena. */
struct sdn_port_plan {
    struct sdn_port_step *steps;
    size_t count;
    size_t capacity;
    struct sdn_port_record record; /* after the steps */
};

bool sdn_port_needs_all_links(const struct sdn_port *port, const struct sdn_links *links);

/* Errors: ATL_E_ABSENT the bridge is missing; ATL_E_STATE it cannot carry the VLANs. */
enum atl_code sdn_port_check(const struct sdn_port *port, const struct sdn_port_facts *facts,
                             struct atl_error *err);

/* Errors: those of sdn_port_check(); ATL_E_ABSENT the port's link is missing. */
enum atl_code sdn_port_plan_plug(const struct sdn_port *port, const struct sdn_port_facts *facts,
                                 struct atl_arena *arena, struct sdn_port_plan *plan, struct atl_error *err);

/* Plans the removal of a recorded port. Its link may be gone. */
void sdn_port_plan_unplug(const struct sdn_port_facts *facts, struct atl_arena *arena,
                          struct sdn_port_plan *plan);

/* Plans the removal of queues without a port, and of the bridges for tags that no port uses. */
void sdn_port_plan_leftovers(const struct sdn_links *links, struct atl_arena *arena,
                             struct sdn_port_plan *plan);

/*
 * Returns a record for a port that is on a bridge and has lost its record, so that the port stays connected
 * while it gets its other settings. Returns false if the link has no bridge.
 */
bool sdn_port_adopt(const struct sdn_port *port, const struct sdn_links *links,
                    struct sdn_port_record *ret_record);

/* All VLANs of a port on a VLAN-aware bridge, including the untagged one (0: none). */
void sdn_port_vlans(const struct sdn_port *port, uint32_t untagged, struct sdn_vlans *ret_vlans);

/* Describes the step for the log: "attaching tap100i0 to vmbr0". */
const char *sdn_port_step_describe(const struct sdn_port_step *step, struct atl_arena *arena);

#endif
