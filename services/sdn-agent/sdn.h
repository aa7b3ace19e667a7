/*
 * The shell of sdn-agent: reads the network state, gets a plan from the core, runs it and answers requests.
 *
 * It reconciles every two seconds, and shortly after a change in the kernel or a guest's configuration. A
 * plan only corrects differences, so restarting the agent does not disturb the network.
 */
#ifndef SDN_H
#define SDN_H

#include "addresses/addresses.h"
#include "apply/host/files.h"
#include "dhcp.h"
#include "drivers/driver.h"
#include "firewall/firewall.h"
#include "host/host.h"
#include "leases.h"
#include "ports/ports.h"
#include "push.h"
#include "reach/reach.h"
#include "record.h"
#include "service/cluster.h"
#include "service/service.h"
#include "tree/authorizer.h"
#include "tree/cache.h"
#include "tree/edit.h"
#include "zones/zones.h"

struct sdn_options {
    const char *interfaces; /* the host's file; default /etc/network/interfaces */
};

/* What a folder needs from a later one. The later folder sets its hooks when it opens. */
struct sdn_hooks {
    /*
     * Checks the IPAM and the DNS servers that a request gives to a zone, and makes the transaction depend on
     * them. settings may be NULL. Errors: ATL_E_INVALID; ATL_E_DENIED.
     */
    enum atl_code (*check_zone)(struct sdn_addresses *addresses, struct atl_request *request,
                                const char *zone, const Atoll__Sdn__V1__ZoneSettings *settings,
                                struct atl_txn *txn, struct atl_error *err);
    /*
     * Refuses to delete a subnet in which guests have addresses, or to give its gateway (may be NULL) the
     * address of a guest. Errors: ATL_E_STATE.
     */
    enum atl_code (*check_subnet)(struct sdn_addresses *addresses, const char *zone, const char *subnet,
                                  bool deletes, const char *gateway, struct atl_error *err);

    /* Returns the settings of a plugged port, borrowed until the next change of a port; or NULL. */
    const struct sdn_port *(*find_port)(const struct sdn_port_keeper *keeper, const char *name);
    /* True if a plugged port on the bridge has this MAC address. */
    bool (*is_mac_plugged)(const struct sdn_port_keeper *keeper, const char *bridge, const char *mac);
    /* Runs the jobs of ports that have waited for the firewall. */
    void (*resume_ports)(struct sdn_port_keeper *keeper);
};

struct sdn {
    const struct sdn_options *options;
    struct atl_program *program;
    const char *node;
    uint32_t qemu_uid; /* 0: the node lacks the user of QEMU */
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache; /* see sdn_start() for its files */
    struct atl_edits *edits;
    struct atl_tasks *tasks;
    struct sdn_zones *zones;
    struct atl_authorizer *authorizer;
    struct atl_cluster *cluster;
    const struct sdn_driver *driver;
    void *host; /* the driver's state */
    struct sdn_record record;
    struct sdn_dhcp *dhcp;
    struct atl_buf leasing_ports; /* of lease_release.c */
    char *state_folder;           /* STATE/sdn-agent */
    struct sdn_dhcp_paths paths;
    struct atl_watch *events;
    struct atl_timer *period;
    atl_ns reconcile_cost; /* the duration of the last periodic round */
    struct atl_timer *soon;
    struct sdn_port_keeper *ports;
    struct sdn_addresses *addresses;
    struct sdn_firewall *firewall;
    struct sdn_leases *leases;
    struct sdn_reach *reach;
    struct sdn_hooks hooks;
    struct sdn_pusher pusher;
    size_t host_relays;          /* requests that wait for atoll-network-apply */
    uint64_t last_warnings_hash; /* suppresses repeated warnings in the log */
    uint64_t last_failure_hash;  /* suppresses repeated failures in the log */
};

/* Reads the current state and runs the steps that reach the desired state. */
void sdn_reconcile(struct sdn *sdn);
void sdn_reconcile_soon(struct sdn *sdn);

/* Returns the stored format of the tree; see pure/formats/stored_format.h. */
uint32_t sdn_stored_format(const struct sdn *sdn);

/* Reads the interfaces file into `file`, which starts zeroed. An unreadable file has no bridges. */
const struct sdn_bridge_configs *sdn_read_bridges(const struct sdn *sdn, struct sdn_file *file,
                                                  struct atl_arena *arena);

/* Turns the forwarding of IPv4 on, and records that for the teardown. Errors: ATL_E_IO. */
enum atl_code sdn_enable_forwarding(struct sdn *sdn, struct atl_error *err);

/* rpc.c */
void sdn_serve(struct sdn *sdn);

enum atl_code sdn_start(struct atl_program *program, const struct sdn_options *options, void **ret_self,
                        struct atl_error *err);
void sdn_stop(void *self);

/* Removes all network objects that an agent with these folders created. Returns the exit code. */
int sdn_teardown(const char *run_dir, const char *state_dir);

#endif
