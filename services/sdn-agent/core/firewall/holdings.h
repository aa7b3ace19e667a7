/* The MAC addresses and IP addresses that guests hold. Their connections end when the guest loses them. */
#ifndef SDN_CORE_FIREWALL_HOLDINGS_H
#define SDN_CORE_FIREWALL_HOLDINGS_H

#include "core/addresses/users.h"
#include "pure/base/buf.h"

/* The texts are never NULL. */
struct sdn_fw_holding {
    const char *bridge;  /* "": it is the MAC address alone */
    const char *address; /* "" likewise */
    const char *mac;
    bool is_near; /* false: it is on a plain bridge of another node, which may be another network */
    bool is_own;  /* false: see sdn_static_standing_of() */
};

struct sdn_fw_holdings {
    struct sdn_fw_holding *items;
    size_t count;
    size_t capacity;
};

/* `nics` are those of all nodes. The result is sorted, and has copies of the texts. */
struct sdn_fw_holdings sdn_fw_holdings_list(const struct sdn_config *config,
                                            const struct sdn_reservations *all,
                                            const struct sdn_guest_nics *nics, const char *node,
                                            struct atl_arena *arena);

/* Lists what has ended, unless a guest has shared it and still has it. The result borrows from `before`. */
struct sdn_fw_holdings sdn_fw_holdings_ended(const struct sdn_fw_holdings *before,
                                             const struct sdn_fw_holdings *after, struct atl_arena *arena);

/* Appends a line for each holding, so that a restarted agent can compare with them. */
void sdn_fw_holdings_write(const struct sdn_fw_holdings *holdings, struct atl_buf *out);
/* Reads such lines, and skips the faulty ones. */
struct sdn_fw_holdings sdn_fw_holdings_read(const char *text, struct atl_arena *arena);

#endif
