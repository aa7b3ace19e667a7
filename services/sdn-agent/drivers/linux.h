/* Internals of the Linux driver, shared by its files. */
#ifndef SDN_DRIVERS_LINUX_H
#define SDN_DRIVERS_LINUX_H

#include <libmnl/libmnl.h>

#include "drivers/driver.h"
#include "drivers/nft_session.h"

constexpr int SDN_REQUEST_MAX = 1024;
#define SDN_TAG_ALIAS "created by Atoll for the tag of a guest"

struct sdn_linux {
    struct mnl_socket *requests;
    struct mnl_socket *events;
    struct mnl_socket *netfilter;
    struct sdn_nft_session nft;
    uint32_t own_transactions; /* of nftables */
    char *nat_listing;         /* at nat_generation */
    uint32_t nat_generation;
    bool is_probed;
    bool takes_chain_rules;
    unsigned int sequence;
    bool interrupted; /* the kernel changed a list while we read it */
};

/* Sends a request and reads replies until the acknowledgement or the end of the dump. Sets errno on failure.
 */
bool sdn_netlink_run(struct sdn_linux *host, struct nlmsghdr *header, mnl_cb_t parse, void *user);
/* Begins a request about a link in the buffer. */
struct ifinfomsg;
struct nlmsghdr *sdn_netlink_link_request(char *buffer, uint16_t type, uint16_t flags,
                                          struct ifinfomsg **ret_info);
/* Converts errno to ATL_E_EXISTS, ATL_E_ABSENT or ATL_E_IO, with the text "WHAT 'NAME': CAUSE". */
enum atl_code sdn_netlink_fail(struct atl_error *err, const char *what, const char *name);

/* Limits both directions of a port, or removes the limit if bytes_s is 0. */
enum atl_code sdn_linux_set_rate(void *host, const char *port, uint64_t bytes_s, struct atl_error *err);

enum atl_code sdn_nft_load(void *self, const char *text, char **ret_listing, struct atl_error *err);
char *sdn_nft_list(void *self);

#endif
