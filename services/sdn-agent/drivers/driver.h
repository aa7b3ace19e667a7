/*
 * The driver interface that reads and changes the host's network. The only driver is "linux". Call it from
 * the loop's thread: a function blocks for at most one netlink or nftables transaction (a few milliseconds).
 */
#ifndef SDN_DRIVERS_DRIVER_H
#define SDN_DRIVERS_DRIVER_H

#include "core/plan.h"

struct sdn_driver {
    const char *name;
    /* Fills links and addresses of *state; they live in the arena. Errors: ATL_E_IO. */
    enum atl_code (*observe)(void *self, struct atl_arena *arena, struct sdn_state *state,
                             struct atl_error *err);
    /* Creates a bridge and returns its index. `mac` has six bytes, or is NULL. Errors: ATL_E_EXISTS,
     * ATL_E_IO. */
    enum atl_code (*create_bridge)(void *self, const char *name, uint32_t mtu, const uint8_t *mac,
                                   int *ret_index, struct atl_error *err);
    /* Makes a bridge VLAN-aware. */
    enum atl_code (*filter_vlans)(void *self, const char *name, struct atl_error *err);
    enum atl_code (*remove_link)(void *self, const char *name, struct atl_error *err);
    enum atl_code (*add_address)(void *self, const char *name, const struct atl_cidr *address,
                                 struct atl_error *err);
    enum atl_code (*set_up)(void *self, const char *name, bool up, struct atl_error *err);
    enum atl_code (*attach)(void *self, const char *name, const char *bridge, struct atl_error *err);
    enum atl_code (*get_forwarding)(void *self, bool *ret_on, struct atl_error *err);
    enum atl_code (*set_forwarding)(void *self, bool on, struct atl_error *err);
    /*
     * Replaces the table `ip atoll_nat` in one transaction, or removes it if text is NULL. ret_listing is the
     * kernel's new listing, which the caller frees, or NULL after a removal.
     */
    enum atl_code (*load_nat)(void *self, const char *text, char **ret_listing, struct atl_error *err);
    /* The listing, or NULL when there is no such table. */
    char *(*list_nat)(void *self);
    /* events_fd (-1: none) becomes readable when links or addresses change. events_drain empties it. */
    int (*events_fd)(void *self);
    void (*events_drain)(void *self);
    void (*close)(void *self);
};

/* Errors: ATL_E_IO cannot open a netlink socket. */
enum atl_code sdn_linux_open(void **ret_self, struct atl_error *err);
extern const struct sdn_driver sdn_driver_linux;

#endif
