/* Follows the first packet of a connection through the compiled chains. */
#ifndef SDN_CORE_FIREWALL_EXPLAIN_H
#define SDN_CORE_FIREWALL_EXPLAIN_H

#include "atoll/firewall/v1/firewall.pb-c.h"
#include "core/firewall/chain.h"
#include "pure/config/firewall_switches.h"

struct sdn_fw_packet {
    const char *iface; /* of the node, or NULL */
    atl_ip_number source;
    atl_ip_number dest;
    struct sdn_fw_icmp icmp;
    enum atl_ip_family family;
    int protocol;
    uint16_t sport;
    uint16_t dport;
};

/* Returns the first line that matches. */
const struct sdn_fw_line *sdn_fw_chain_decide(const struct sdn_fw_chain *chain,
                                              const struct sdn_fw_packet *packet);
/* "rule 2 of firewall/100.fw (IN ACCEPT -p tcp -dport 443)", or the reason for a built-in line. */
const char *sdn_fw_origin_to_text(const struct sdn_fw_origin *origin, struct atl_arena *arena);

/* The sender or the receiver. */
struct sdn_fw_end {
    const char *label;              /* "guest 100", "node n1" or an address */
    const char *addresses;          /* a list, or NULL */
    const char *node_name;          /* NULL: it is outside the cluster, and the rest is NULL too */
    struct sdn_fw_input *input;     /* of that node */
    const struct atl_fw_file *node; /* that node's file */
    bool is_suspended;
    const struct atl_fw_file *guest; /* NULL: it is the node itself */
    const struct sdn_port *port;
    bool differs_from_file;         /* the running port has another bridge or flag than the guest's file */
    const struct atl_fw_file *vnet; /* of the port's bridge, or NULL */
};

/* True if the rules of the guest apply to this port, while they act. */
bool sdn_fw_covers_port(const struct atl_fw_file *guest, const struct sdn_port *port, uint32_t format);
/* Names the switch that leaves a guest's port or the node unfiltered, or returns NULL. `port` may be NULL. */
const char *sdn_fw_why_open(const struct sdn_fw_input *input, const struct atl_fw_file *own,
                            const struct sdn_port *port);

/* The message lacks the notes. Errors: ATL_E_INVALID the packet is not fully described. */
enum atl_code sdn_fw_explain(const Atoll__Firewall__V1__ExplainRequest *request,
                             const struct sdn_fw_end ends[2], const struct sdn_fw_names *names,
                             struct atl_arena *arena, Atoll__Firewall__V1__Explanation *answer,
                             struct atl_error *err);

#endif
