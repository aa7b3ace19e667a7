/* The commands that read and prepare the disks of a node: their health, signatures, partitions and pools. */
#ifndef ATL_TOOL_DISK_H
#define ATL_TOOL_DISK_H

#include "tool/tool.h"

/* --- smartctl. It prints JSON, also for a disk that fails; pure/storage/smart.h reads that. --- */

struct atl_tool atl_smart_scan(struct atl_arena *arena);
struct atl_smart_query {
    const char *device;
    const char *type; /* as in the scan, for a disk behind a RAID controller; may be NULL */
    bool wakes;       /* a disk in standby spins up */
    bool with_text;   /* the report also has the lines for people */
};
struct atl_tool atl_smart_query(const struct atl_smart_query *query, struct atl_arena *arena);

/* --- signatures --- */

/* Prints the type of each signature on a line. */
struct atl_tool atl_disk_list_signatures(const char *device, struct atl_arena *arena);
/* `forces` also erases those of a device that is in use, and a partition table inside a partition. */
struct atl_tool atl_disk_wipe_signatures(const char *device, bool forces, struct atl_arena *arena);
/* Prints KEY=VALUE lines. It fails for a device without a signature. */
struct atl_tool atl_disk_probe(const char *device, struct atl_arena *arena);
/* Prints those of the devices, which end with NULL, that have a label of ZFS. It fails if none has. */
struct atl_tool atl_disk_find_zfs_members(const char *const *devices, struct atl_arena *arena);

/* --- partitions --- */

/* Writes an empty GPT. `uuid` may be NULL. */
struct atl_tool atl_disk_write_table(const char *disk, const char *uuid, struct atl_arena *arena);
/* Writes a GPT with one partition for a Linux file system. */
struct atl_tool atl_disk_write_partition(const char *disk, struct atl_arena *arena);

enum atl_partitions_action {
    ATL_PARTITIONS_LIST,   /* prints a line for each one on the disk */
    ATL_PARTITIONS_ADD,    /* tells the kernel about them */
    ATL_PARTITIONS_FORGET, /* removes them from the kernel */
};
struct atl_tool atl_disk_partitions(enum atl_partitions_action action, const char *disk,
                                    struct atl_arena *arena);

/* --- ZFS. The words end with NULL. --- */

#define ATL_ZFS_PACKAGE "zfsutils-linux"
struct atl_tool atl_zfs(const char *const *words, struct atl_arena *arena);
struct atl_tool atl_zpool(const char *const *words, struct atl_arena *arena);
#define ATL_ZFS(arena, ...)   atl_zfs(ATL_ARGS(__VA_ARGS__), arena)
#define ATL_ZPOOL(arena, ...) atl_zpool(ATL_ARGS(__VA_ARGS__), arena)

#endif
