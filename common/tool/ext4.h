/* The commands of e2fsprogs. A device may be a file. */
#ifndef ATL_TOOL_EXT4_H
#define ATL_TOOL_EXT4_H

#include "tool/tool.h"

#define ATL_MKFS_EXT4 "mkfs.ext4"

/* The file system of a container. It reserves no blocks for root. */
struct atl_ext4_volume {
    const char *device;
    uint32_t root_id;    /* the user and group of its top folder */
    bool discards;       /* mkfs discards the device, and then decides itself what to write */
    bool is_zeroed;      /* without `discards`: the journal needs no zeros */
    const char *content; /* a folder that fills it; may be NULL */
};
struct atl_tool atl_ext4_make_volume(const struct atl_ext4_volume *volume, struct atl_arena *arena);
/* For a disk of the node. */
struct atl_tool atl_ext4_make_disk(const char *device, const char *uuid, struct atl_arena *arena);

/* --- These run confined, and may write only to the device. --- */

/* A scratch file system need not survive a crash, and has few files. So it takes little time and space. */
struct atl_tool atl_ext4_make_scratch(const char *device, struct atl_arena *arena);

enum atl_ext4_check {
    ATL_EXT4_CHECK_IF_DIRTY, /* this and the next repair only what is safe to repair */
    ATL_EXT4_CHECK,
    ATL_EXT4_REPAIR_ALL,
};
struct atl_tool atl_ext4_check(enum atl_ext4_check check, const char *device, struct atl_arena *arena);
/* Grows the file system to the size of the device. */
struct atl_tool atl_ext4_grow(const char *device, struct atl_arena *arena);
/* Prints the superblock. */
struct atl_tool atl_ext4_describe(const char *device, struct atl_arena *arena);
/* Clears the mark that protects against a mount on two nodes. */
struct atl_tool atl_ext4_clear_mmp(const char *device, struct atl_arena *arena);

#endif
