/*
 * A cache of the guest settings that lists and the status view show. Each file is parsed only when it
 * changes: parsing takes tens of microseconds, and clients list thousands of guests every few seconds.
 */
#ifndef COMPUTE_GUEST_GUEST_INFO_H
#define COMPUTE_GUEST_GUEST_INFO_H

#include "tree/cache.h"

struct compute_guest_info {
    uint32_t vmid;
    bool template_;
    bool serial;   /* virtual machines: it has a serial port */
    double cpus;   /* 0: all host CPUs */
    uint64_t nets; /* containers: bit n is set if net[n] exists */
    uint64_t maxmem;
    uint64_t minmem; /* virtual machines: the node may shrink it to this size; 0: it may not */
    uint32_t shares;
    bool has_usb; /* virtual machines: it has a USB device, or one that is absent */
    uint64_t maxswap;
    uint64_t maxdisk;
    char *name; /* these four: atl_strdup() or NULL */
    char *display_name;
    char *tags;
    char *lock;
};

struct compute_guest_info_table;

/* Fills in all fields except vmid. If it fails, the table omits the guest. */
typedef enum atl_code compute_guest_info_fn(const struct atl_file *file, struct compute_guest_info *info);

/*
 * Watches the files "PREFIX100.conf". Never returns NULL. Close the table before the tree cache, and do not
 * run the loop in between.
 */
struct compute_guest_info_table *compute_guest_info_open(struct atl_tree_cache *tree_cache,
                                                         const char *prefix, compute_guest_info_fn *read);
void compute_guest_info_close(struct compute_guest_info_table **table);

/* Calls fn after each change of a guest's file. is_new: the table did not have the guest. One caller only. */
typedef void compute_guest_change_fn(uint32_t vmid, bool is_new, void *user);
void compute_guest_info_on_change(struct compute_guest_info_table *table, compute_guest_change_fn *fn,
                                  void *user);

/* Sorted by id; borrowed until the next round of the loop. */
size_t compute_guest_info_count(const struct compute_guest_info_table *table);
const struct compute_guest_info *compute_guest_info_at(const struct compute_guest_info_table *table,
                                                       size_t index);
/* NULL: no such file, or it cannot be read. */
const struct compute_guest_info *compute_guest_info_find(const struct compute_guest_info_table *table,
                                                         uint32_t vmid);

#endif
