/* The network interfaces of all guests of the cluster. */
#ifndef SDN_CORE_ZONES_NICS_H
#define SDN_CORE_ZONES_NICS_H

#include "core/zones/address.h"

struct sdn_guest_nic {
    const char *node;
    const char *bridge;
    const char *snapshot;            /* NULL: it is in the current or the pending settings */
    const char *hostname;            /* of the guest, or NULL */
    const char *ip[ATL_IP_FAMILIES]; /* `ip` and `ip6` of a container or of cloud-init, or NULL */
    uint32_t vmid;
    uint32_t index; /* 0 for net0 */
    uint32_t mtu;   /* 0: not set; 1: that of the bridge */
    uint32_t tag;   /* 0: none */
    uint8_t mac[SDN_MAC_BYTES];
    bool has_mac;
    bool is_container;
    bool is_template;
    bool is_pending;   /* it takes effect at the next start */
    bool is_migrating; /* the guest may already run on another node */
};

struct sdn_guest_nics {
    struct sdn_guest_nic *items;
    size_t count;
    size_t capacity;
};

/* Returns the present value of a setting of the guest, or NULL. `text` comes from atl_file_plain(). */
const char *sdn_guest_setting(const char *text, const char *key, struct atl_arena *arena);

/* Returns the id of the guest whose file has this path, or 0. */
uint32_t sdn_guest_path_vmid(const char *path);

/* Adds the interfaces that have a bridge. `path` is that of the tree; `text` comes from atl_file_plain(). */
void sdn_guest_nics_read(const char *path, const char *text, struct atl_arena *arena,
                         struct sdn_guest_nics *nics);

/* Adds those of the snapshots too. */
void sdn_guest_nics_read_all(const char *path, const char *text, struct atl_arena *arena,
                             struct sdn_guest_nics *nics);

/* Returns "VM 100 (net0), container 101 (net1)", or NULL if no guest uses the bridge. */
const char *sdn_guest_nics_users(const struct sdn_guest_nics *nics, const char *bridge,
                                 struct atl_arena *arena);

#endif
