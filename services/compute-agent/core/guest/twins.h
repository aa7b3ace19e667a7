/* Finds the interfaces of a copied guest that would take the traffic of another guest. Pure. */
#ifndef COMPUTE_CORE_GUEST_TWINS_H
#define COMPUTE_CORE_GUEST_TWINS_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/base/arena.h"
#include "pure/formats/ip.h"

/* The other guests that have the addresses of an interface. 0: none. */
struct compute_nic_conflict {
    uint32_t mac_holder;
    uint32_t ip_holder;
    const char *ip;
};

/* The pointers point into a configuration. */
struct compute_nic {
    uint32_t index;
    const char *bridge;
    int64_t tag;
    char **mac;
    const char *ip[ATL_IP_FAMILIES]; /* the fixed addresses with their prefixes; NULL: none */
    protobuf_c_boolean *has_link_down, *link_down;
    struct compute_nic_conflict conflict; /* the result of compute_nics_compare() */
    bool owns_mac, owns_ip;               /* likewise: the overwritten guest already has the address */
};

struct compute_nics {
    struct compute_nic *items;
    size_t count;
};

/* List the interfaces in the arena. The list is empty for NULL, and for a text that is no configuration. */
struct compute_nics compute_nics_of_vm(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);
struct compute_nics compute_nics_of_ct(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena);
struct compute_nics compute_nics_of_text(bool is_vm, const char *text, struct atl_arena *arena);
/* Returns NULL if the list lacks the interface. */
struct compute_nic *compute_nics_find(struct compute_nics nics, uint32_t index);

/*
 * Compares the interfaces of the guest `vmid` with one file of the tree. An IP address counts only in the
 * same network, and not on a disconnected interface or in a template.
 */
void compute_nics_compare(struct compute_nics nics, uint32_t vmid, const char *path, const char *text);
/* Returns the results of those comparisons for the addresses that `nic` still has. */
struct compute_nic_conflict compute_nic_find_conflict(struct compute_nics compared,
                                                      const struct compute_nic *nic);

/* The warning for a copy beside its original, which loses the setting. */
#define COMPUTE_COPY_STAYS_OFF "onboot is left out, so that the copy does not start beside its original"

/* Sets link_down, and returns the warning for the user. */
char *compute_nic_disconnect(const struct compute_nic *nic, struct compute_nic_conflict conflict,
                             struct atl_arena *arena);
/* Disconnects the interfaces of a clone that have a fixed address. Returns the warnings, NULL-terminated. */
char **compute_nics_disconnect_clone(struct compute_nics nics, uint32_t source, struct atl_arena *arena);
/* Returns the file of a guest with link_down=1 in the present setting of the interface. */
char *compute_nic_disconnect_in_text(const char *text, uint32_t index, struct atl_arena *arena);

#endif
