/*
 * The names of volumes on btrfs. They lie in images/VMID:
 *
 *   vm-100-disk-0/disk.raw      the volume vm-100-disk-0.raw
 *   subvol-100-disk-0.subvol    a folder
 *   SUBVOLUME@NAME              a read-only snapshot of either
 */
#ifndef WORKER_CORE_SUBVOLUME_H
#define WORKER_CORE_SUBVOLUME_H

#include "pure/base/arena.h"

struct worker_subvolume {
    const char *name;
    uint32_t vmid; /* the first number between two dashes; 0: the name has none */
    bool is_folder;
};

struct worker_subvolume worker_subvolume_of(const char *volume, struct atl_arena *arena);

/* Returns the snapshot's name if the entry of a folder is a snapshot of the subvolume, or NULL. */
const char *worker_subvolume_snapshot(const char *subvolume, const char *entry);

#endif
