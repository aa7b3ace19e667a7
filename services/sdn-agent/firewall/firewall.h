/* The firewall, as the other parts of the agent use it. README.md explains how it works. */
#ifndef SDN_FIREWALL_FIREWALL_H
#define SDN_FIREWALL_FIREWALL_H

#include "atoll/network/v1/network.pb-c.h"
#include "core/ports/port.h"

#define SDN_FIREWALL_PREFIXES "firewall/", "corosync.conf", ".state/witness"

struct atl_request;
struct sdn;
struct sdn_firewall;

/* Registers the methods. After a boot, it loads the node's last rules. */
struct sdn_firewall *sdn_firewall_open(struct sdn *sdn);
/* Leaves the rules in force. */
void sdn_firewall_close(struct sdn_firewall **firewall);
/* Removes the tables. It needs neither loop nor bus. Errors: ATL_E_IO. */
enum atl_code sdn_firewall_tear_down(struct sdn *sdn, struct atl_error *err);

/* True while a large change loads outside the loop. Call sdn_firewall_put_port() only after it. */
bool sdn_firewall_is_loading(const struct sdn_firewall *firewall);
/* Loads what has changed in the tree, or begins to. */
void sdn_firewall_update(struct sdn_firewall *firewall);
/* Does the same after a batch of changes. Returns true if the batch had only files of the firewall. */
bool sdn_firewall_follow_tree(struct sdn_firewall *firewall);
/* Lets the IP filters pass the addresses that the node has leased. */
void sdn_firewall_follow_leases(struct sdn_firewall *firewall);
/* Also follows the node's addresses, and restores what another program has removed. */
void sdn_firewall_repair(struct sdn_firewall *firewall);

/* Sets has_firewall of a port that follows its guest. The value stays while the tree is not known. */
void sdn_firewall_resolve(struct sdn_firewall *firewall, struct sdn_port *port);
/*
 * Puts the rules of a port in force; copies the port. After a failure, the port keeps its former rules.
 * Errors: ATL_E_UNAVAILABLE the rules are not known yet; ATL_E_IO.
 */
enum atl_code sdn_firewall_put_port(struct sdn_firewall *firewall, const struct sdn_port *port,
                                    struct atl_error *err);
/* Returns a warning about a plugged port, or NULL. */
const char *sdn_firewall_advise(struct sdn_firewall *firewall, const struct sdn_port *port,
                                struct atl_arena *arena);

/* Adds a note to the plan for each rule of this node that names its uplink. */
void sdn_firewall_note_uplink(const struct sdn_firewall *firewall, struct atl_request *request,
                              Atoll__Network__V1__UplinkPlan *plan);
/* Makes these rules apply to the bridge before it exists. Errors: ATL_E_UNAVAILABLE; ATL_E_IO. */
enum atl_code sdn_firewall_expect_bridge(struct sdn_firewall *firewall,
                                         const Atoll__Network__V1__UplinkPlan *plan, struct atl_error *err);

/* Copies the words of core/firewall/facts.h for the ports that differ from their files, to publish them. */
void sdn_firewall_note_differences(struct sdn_firewall *firewall, const char *words);

/* These two leave the kernel to the next repair. */
void sdn_firewall_note_port(struct sdn_firewall *firewall, const struct sdn_port *port);
void sdn_firewall_drop_port(struct sdn_firewall *firewall, const char *name);

#endif
