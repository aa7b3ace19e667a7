/* The order in which guests start with the node and stop with it. */
#ifndef COMPUTE_CORE_GUEST_STARTUP_H
#define COMPUTE_CORE_GUEST_STARTUP_H

#include "pure/base/base.h"

struct compute_startup {
    uint32_t vmid;
    bool has_order;
    uint32_t order;
    uint32_t up_s;   /* wait after its start, before the next group */
    uint32_t down_s; /* time it has to shut down; 0: the default */
};

constexpr int COMPUTE_DOWN_DEFAULT_S = 180;

/* Parses "order=1,up=30,down=60" or a bare number. NULL or invalid text means no order and no delays. */
void compute_startup_parse(const char *text, uint32_t vmid, struct compute_startup *ret_startup);

/* Sorts by order, then by id; guests without an order are last. Shutdown uses the reverse order. */
void compute_startup_sort(struct compute_startup *list, size_t count);

/* True if list[next] may start together with its predecessor: same order and no delay. */
bool compute_startup_together(const struct compute_startup *list, size_t next);

/* True if the current settings in a guest's file have a volume on the storage. Unused disks do not count. */
bool compute_startup_needs_storage(const char *text, const char *storage);

/*
 * True if the change of `startup` needs Sys.Modify on /, because other guests wait for this one. As in
 * Proxmox VE, the order of a VM counts too, and that of a container does not. The texts may be NULL.
 */
bool compute_startup_needs_host(bool is_vm, const char *before, const char *after);

/* Returns how many guests at the end of the first `remaining` sorted entries shut down together. */
size_t compute_shutdown_group(const struct compute_startup *list, size_t remaining);

#endif
