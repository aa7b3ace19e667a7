/* Builds the arguments of smartctl, wipefs, blkid, sgdisk, partx, zfs and zpool. */
#include "tool/disk.h"

#define UTIL_LINUX "util-linux"

static struct atl_tool describe_smartctl(const char *const *words, struct atl_arena *arena)
{
    struct atl_tool tool = atl_tool_of("smartmontools", ATL_ARGS("smartctl"), words, arena);
    tool.ignores_status = true;
    return tool;
}

struct atl_tool atl_smart_scan(struct atl_arena *arena)
{
    return describe_smartctl(ATL_ARGS("--json", "--scan"), arena);
}

struct atl_tool atl_smart_query(const struct atl_smart_query *query, struct atl_arena *arena)
{
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, query->with_text ? "--json=o" : "--json", "--health", "--attributes",
                 query->wakes ? "--nocheck=never" : "--nocheck=standby");
    if (query->type != NULL)
        ATL_ARGV_ADD(&words, "--device", query->type);
    ATL_ARGV_ADD(&words, query->device);
    return describe_smartctl(words.items, arena);
}

struct atl_tool atl_disk_list_signatures(const char *device, struct atl_arena *arena)
{
    return atl_tool_of(UTIL_LINUX, ATL_ARGS("wipefs", "--noheadings", "--output=TYPE", device), NULL, arena);
}

struct atl_tool atl_disk_wipe_signatures(const char *device, bool forces, struct atl_arena *arena)
{
    return atl_tool_of(UTIL_LINUX, ATL_ARGS("wipefs", "--all", forces ? "--force" : NULL), ATL_ARGS(device),
                       arena);
}

struct atl_tool atl_disk_probe(const char *device, struct atl_arena *arena)
{
    return atl_tool_of(UTIL_LINUX, ATL_ARGS("blkid", "--probe", "--output=export", device), NULL, arena);
}

struct atl_tool atl_disk_find_zfs_members(const char *const *devices, struct atl_arena *arena)
{
    return atl_tool_of(
        UTIL_LINUX,
        ATL_ARGS("blkid", "--cache-file=/dev/null", "--match-token=TYPE=zfs_member", "--output=device"),
        devices, arena);
}

static struct atl_tool describe_sgdisk(const char *const *words, struct atl_arena *arena)
{
    return atl_tool_of("gdisk", ATL_ARGS("sgdisk", "--clear", "--mbrtogpt"), words, arena);
}

struct atl_tool atl_disk_write_table(const char *disk, const char *uuid, struct atl_arena *arena)
{
    return describe_sgdisk(ATL_ARGS("--disk-guid", uuid ?: "R", disk), arena); /* R is a random one */
}

struct atl_tool atl_disk_write_partition(const char *disk, struct atl_arena *arena)
{
    return describe_sgdisk(ATL_ARGS("--new=1:0:0", "--typecode=1:8300", disk), arena);
}

struct atl_tool atl_disk_partitions(enum atl_partitions_action action, const char *disk,
                                    struct atl_arena *arena)
{
    static const char *const words[][4] = {
        [ATL_PARTITIONS_LIST] = {"partx", "--show", "--noheadings"},
        [ATL_PARTITIONS_ADD] = {"partx", "--add"},
        [ATL_PARTITIONS_FORGET] = {"partx", "--delete"},
    };
    return atl_tool_of(UTIL_LINUX, words[action], ATL_ARGS(disk), arena);
}

struct atl_tool atl_zfs(const char *const *words, struct atl_arena *arena)
{
    return atl_tool_of(ATL_ZFS_PACKAGE, ATL_ARGS("zfs"), words, arena);
}

struct atl_tool atl_zpool(const char *const *words, struct atl_arena *arena)
{
    return atl_tool_of(ATL_ZFS_PACKAGE, ATL_ARGS("zpool"), words, arena);
}
