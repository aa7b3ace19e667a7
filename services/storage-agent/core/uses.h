/* Finds the volumes that guests use, according to their configuration files. */
#ifndef STORAGE_CORE_USES_H
#define STORAGE_CORE_USES_H

#include "core/config.h"

struct storage_guest {
    uint32_t vmid;
    bool container;
    bool gets_volumes; /* its lock is that of a task that names new volumes only at its end */
    const char *node;
    const char *file; /* its path in the tree */
    size_t index;     /* in storage_uses.guests */
    size_t first_use; /* in storage_uses.items */
    size_t use_count;
};

struct storage_use {
    const struct storage_guest *guest;
    const char *key;     /* "scsi0" */
    const char *volid;   /* or an absolute path */
    const char *options; /* the other parts except size and format, each with a comma in front */
    const struct storage_definition *storage; /* NULL: a path, or an unknown storage */
    const char *path;   /* equal for all spellings of one volume; the volid if it has no known path */
    const char *parent; /* path of the base of a linked clone, or NULL */
    const char *format; /* "raw", "qcow2"; NULL if unknown */
    uint32_t owner;     /* the guest id in the volume's name, or 0 */
    bool in_section;    /* in a snapshot or in the pending changes */
    bool cdrom;
    bool read_only;
};

/* Begin with {.arena, .config}. Everything is copied into the arena. */
struct storage_uses {
    struct atl_arena *arena;
    const struct storage_config *config;
    bool with_devices; /* also the devices that containers get */
    const struct storage_guest **guests;
    size_t guest_count;
    size_t guest_capacity;
    struct storage_use *items;
    size_t count;
    size_t capacity;
};

/* The guest id of "nodes/NODE/qemu-server/100.conf" or "nodes/NODE/lxc/100.conf"; 0 for any other path. */
uint32_t storage_guest_of_path(const char *path, bool *ret_container);

/* Adds one file of the tree. Files other than guest configurations are skipped. */
void storage_uses_read(struct storage_uses *uses, const char *path, const void *bytes, size_t size);

/*
 * Finds a use that breaks if `node` removes the volume, or returns NULL. A guest on another node counts if
 * the storage is shared. The owner counts only with `with_owner`, but then on any node: its configuration may
 * have been moved away from its only disk.
 */
const struct storage_use *storage_uses_find(const struct storage_uses *uses,
                                            const struct storage_volume *volume, const char *node,
                                            bool with_owner);

#endif
