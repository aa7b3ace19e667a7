/* The compiled form of the rules. Both the text for nftables and the explanations come from it. */
#ifndef SDN_CORE_FIREWALL_CHAIN_H
#define SDN_CORE_FIREWALL_CHAIN_H

#include "core/firewall/input.h"
#include "core/ports/port.h"
#include "pure/formats/warnings.h"

enum sdn_fw_direction { SDN_FW_IN, SDN_FW_OUT, SDN_FW_FORWARD, SDN_FW_DIRECTIONS };
enum sdn_fw_verdict { SDN_FW_ACCEPT, SDN_FW_DROP, SDN_FW_REJECT, SDN_FW_VERDICTS };
extern const char *const sdn_fw_directions[SDN_FW_DIRECTIONS]; /* "in" */
extern const char *const sdn_fw_verdicts[SDN_FW_VERDICTS];     /* "ACCEPT" */

/* A rule of a file, or the reason for a built-in line. */
struct sdn_fw_origin {
    const char *reason; /* NULL: it is a rule */
    const char *id;     /* of its counter, or NULL */
    const char *path;
    const char *group;
    const struct atl_fw_entry *entry;
    size_t position;
};

/* Start with SDN_FW_LINE. All conditions must hold. */
struct sdn_fw_line {
    struct sdn_fw_origin origin;
    const char
        *special; /* a condition in nftables that the first packet of a normal connection never meets */
    const char *iface;
    struct sdn_fw_set *source;
    struct sdn_fw_set *dest;
    struct sdn_fw_ranges sports;
    struct sdn_fw_ranges dports;
    struct sdn_fw_icmp icmp;
    int family;
    int protocol;
    int level; /* of the log; SDN_FW_ANY: no log */
    enum sdn_fw_verdict verdict;
    bool negates_source;
    bool is_arp; /* `source` tests the sender of ARP */
};
#define SDN_FW_LINE                                                                                          \
    ((struct sdn_fw_line){.icmp = {SDN_FW_ANY, SDN_FW_ANY},                                                  \
                          .family = SDN_FW_ANY,                                                              \
                          .protocol = SDN_FW_ANY,                                                            \
                          .level = SDN_FW_ANY})

struct sdn_fw_chain {
    const char *name;          /* "tap100i0-IN" */
    struct sdn_fw_line *lines; /* the last one matches all packets */
    size_t count;
    size_t capacity;
    /* Why a rule that refuses packets is missing, or NULL. The lines then refuse all new connections. */
    const char *fault;
    uint32_t vmid; /* 0: a node or vnet */
    enum sdn_fw_direction direction;
};

/* --- rule.c --- */

void sdn_fw_chain_add(struct sdn_fw_chain *chain, const struct sdn_fw_line *line, struct atl_arena *arena);

/* Returns why the rule cannot be in force in that section of the file. The word of a part is its value. */
struct atl_fw_fault sdn_fw_rule_check(struct sdn_fw_context *context, const struct atl_fw_file *file,
                                      enum atl_fw_part part, const struct atl_fw_entry *entry);
/* Returns 4 or 6 if the valid rule matches only that version of IP, or else 0. */
uint32_t sdn_fw_rule_version(struct sdn_fw_context *context, const struct atl_fw_entry *entry);

/*
 * Adds the file's rules of the chain's direction, with those of their groups. It leaves out a faulty ACCEPT,
 * and sets chain->fault for any other faulty rule. `nic` is "net0" for a guest, and otherwise NULL.
 */
void sdn_fw_chain_add_rules(struct sdn_fw_chain *chain, struct sdn_fw_context *context,
                            const struct atl_fw_file *file, const char *nic);
/* Adds a line for each row, which has the form of a macro. */
void sdn_fw_chain_add_rows(struct sdn_fw_chain *chain, const struct sdn_fw_context *context, const char *rows,
                           const struct sdn_fw_line *model);

/* Adds a warning for each faulty line of the file. */
void sdn_fw_file_check(struct sdn_fw_input *input, const struct atl_fw_file *file,
                       struct atl_warnings *warnings);

/* --- chain.c; the chains borrow from their arguments --- */

/* `node` is the file of the node that the port is on. */
struct sdn_fw_chain sdn_fw_port_chain(struct sdn_fw_context *context, const struct atl_fw_file *node,
                                      const struct sdn_port *port, enum sdn_fw_direction direction);
struct sdn_fw_chain sdn_fw_node_chain(struct sdn_fw_context *context, const struct atl_fw_file *node,
                                      enum sdn_fw_direction direction);
struct sdn_fw_chain sdn_fw_vnet_chain(struct sdn_fw_context *context, const struct atl_fw_file *file,
                                      const char *vnet);

#endif
