/*
 * What the rules depend on in a node's own network, as a list of words that the node also publishes:
 *
 *     address=LINK=CIDR    an address outside the vnets
 *     default=LINK         the link has a default route
 *     private=LINK=CIDR    an address of a bridge that leads only to guests
 *     nat=CIDR             atoll-nat translates this network
 *     moved=CARD=BRIDGE    the bridge has replaced the card, so rules for the card also apply to it
 *     plugged=PORT=FLAG:BRIDGE    a running port whose firewall= or bridge is not that of its guest's file
 */
#ifndef SDN_CORE_FIREWALL_FACTS_H
#define SDN_CORE_FIREWALL_FACTS_H

#include "core/plan.h"
#include "core/ports/port.h"
#include "pure/access/acl.h"

/* Returns the words that come from the interfaces file. */
const char *sdn_fw_facts_of_file(const struct sdn_file *file, const struct sdn_bridge_configs *bridge_configs,
                                 struct atl_arena *arena);

/* Lists the last parts of the words of this kind. `link` selects by the middle part. `facts` may be NULL. */
struct atl_list sdn_fw_facts_values(const char *facts, const char *kind, const char *link,
                                    struct atl_arena *arena);

/* Returns the link that has this address, or NULL. */
const char *sdn_fw_facts_link(const char *facts, const char *address, struct atl_arena *arena);

/* Gives a port the flag and the bridge of the running one, which may be NULL. Returns true if they differ. */
bool sdn_fw_port_take_state(struct sdn_port *port, const struct sdn_port *running);
/* Returns the word for a running port, after a blank. */
const char *sdn_fw_facts_of_port(const struct sdn_port *running, struct atl_arena *arena);
/* Reads the flag and the bridge from such a word. Returns NULL if there is none. */
const struct sdn_port *sdn_fw_facts_port(const char *facts, const char *name, struct atl_arena *arena);

#endif
