/*
 * The base rule of nftables. It drops all packets of a link that is in the set `guests` but not in the set
 * `admitted`. Each of the families bridge, inet and arp has a table `atoll_ports` with both sets.
 *
 * The rule needs exact names: a wildcard would also match the links of other programs, such as tap1.
 */
#ifndef SDN_CORE_PORTS_RULES_H
#define SDN_CORE_PORTS_RULES_H

#include "core/interfaces.h"
#include "pure/base/buf.h"

enum sdn_port_set { SDN_SET_GUESTS, SDN_SET_ADMITTED, SDN_PORT_SETS };

/* The content of the sets, sorted. Starts zeroed. */
struct sdn_port_rules {
    struct {
        char (*names)[SDN_NAME_MAX];
        size_t count;
        size_t capacity;
    } sets[SDN_PORT_SETS];
    struct atl_arena arena;
};

void sdn_port_rules_done(struct sdn_port_rules *rules);
bool sdn_port_rules_has(const struct sdn_port_rules *rules, enum sdn_port_set set, const char *name);

/* Adds or removes the name of a port. If that changes the set, appends commands (may be NULL) for it. */
void sdn_port_rules_put(struct sdn_port_rules *rules, enum sdn_port_set set, const char *name, bool is_member,
                        struct atl_buf *commands);

/* Appends the commands that remove the tables and, unless rules is NULL, create them again. */
void sdn_port_rules_write(const struct sdn_port_rules *rules, struct atl_buf *commands);

/* The commands whose output sdn_port_rules_read() takes, and NULL. nftables lists one table per call. */
extern const char *const sdn_port_rules_list[];
/* Fills empty rules. Returns false if a table or a rule is missing, or if the tables disagree. */
bool sdn_port_rules_read(const char *listing, struct sdn_port_rules *rules);

#endif
