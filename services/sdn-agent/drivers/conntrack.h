/* The kernel's table of connections, through libnetfilter_conntrack. Each call blocks until it is done. */
#ifndef SDN_DRIVERS_CONNTRACK_H
#define SDN_DRIVERS_CONNTRACK_H

#include "atoll/network/v1/port.msg.h"
#include "core/firewall/owner.h"

struct nlmsghdr;
struct atl_buf;

struct sdn_conntrack_guest {
    uint32_t nics[SDN_NICS_MAX];
    struct sdn_fw_owner owners[SDN_NICS_MAX];
    size_t count;
};

/*
 * Lists the open connections of the guest, except those with translated addresses. It counts those that do
 * not fit. Errors: ATL_E_IO.
 */
enum atl_code sdn_conntrack_list(const struct sdn_conntrack_guest *guest, struct atl_arena *arena,
                                 Atoll__Network__V1__Connections *connections, struct atl_error *err);
/* Adds or refreshes the entries. Counts those that the kernel refuses. Errors: ATL_E_IO. */
enum atl_code sdn_conntrack_add(const struct sdn_conntrack_guest *guest,
                                const Atoll__Network__V1__Connections *connections, uint32_t *ret_refused,
                                struct atl_error *err);
/* One end of connections. */
struct sdn_conntrack_end {
    struct atl_cidr address; /* an empty text: `owner` names the end */
    struct sdn_fw_owner owner;
    uint16_t zone; /* of the address */
};
/* Removes the entries that have one of the ends. Errors: ATL_E_IO. */
enum atl_code sdn_conntrack_remove(const struct sdn_conntrack_end *ends, size_t count, struct atl_error *err);
/* A connection of TCP or UDP over IPv4. */
struct sdn_conntrack_flow {
    struct atl_cidr dest;     /* of its first packet */
    struct atl_cidr answerer; /* differs from `dest` if the node has translated that */
    uint16_t dport;
    bool is_udp;
};
/* Removes the entries that the function selects. Errors: ATL_E_IO. */
enum atl_code sdn_conntrack_remove_flows(bool (*is_outdated)(const struct sdn_conntrack_flow *flow,
                                                             void *user),
                                         void *user, struct atl_error *err);
/* Appends a line such as "[NEW] tcp 6 120 SYN_SENT src=...", without its end. Returns false for no event. */
bool sdn_conntrack_describe(const struct nlmsghdr *event, struct atl_buf *out);

#endif
