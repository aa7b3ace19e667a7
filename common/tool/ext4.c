/* Builds the arguments of mkfs.ext4, e2fsck, resize2fs, dumpe2fs and tune2fs. */
#include "tool/ext4.h"

#include "io/confine.h"

static struct atl_tool describe_on_device(const char *const *words, const char *device,
                                          struct atl_arena *arena)
{
    return atl_tool_of("e2fsprogs", words, ATL_ARGS(device), arena);
}

static struct atl_tool confine_to_device(const char *const *words, const char *device,
                                         struct atl_arena *arena)
{
    struct atl_tool tool = describe_on_device(words, device, arena);
    tool.grants[0] = (struct atl_tool_grant){ATL_CONFINE_WRITE, device};
    return tool;
}

/* Old data in a journal could be replayed after a crash. */
struct atl_tool atl_ext4_make_volume(const struct atl_ext4_volume *volume, struct atl_arena *arena)
{
    const char *writes =
        volume->discards
            ? "discard"
            : atl_arena_format(arena, "nodiscard,lazy_itable_init=1,lazy_journal_init=%d", volume->is_zeroed);
    const char *options = atl_arena_format(arena, "root_owner=%" PRIu32 ":%" PRIu32 ",%s", volume->root_id,
                                           volume->root_id, writes);

    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, ATL_MKFS_EXT4, "-qF", "-m0", "-E", options);
    if (volume->content != NULL)
        ATL_ARGV_ADD(&words, "-d", volume->content);
    return describe_on_device(words.items, volume->device, arena);
}

struct atl_tool atl_ext4_make_disk(const char *device, const char *uuid, struct atl_arena *arena)
{
    return describe_on_device(ATL_ARGS(ATL_MKFS_EXT4, "-qF", "-U", uuid), device, arena);
}

struct atl_tool atl_ext4_make_scratch(const char *device, struct atl_arena *arena)
{
    return confine_to_device(ATL_ARGS(ATL_MKFS_EXT4, "-qF", "-b4096", "-m0", "-N256",
                                      "-O^has_journal,^resize_inode,sparse_super2",
                                      "-Enodiscard,lazy_itable_init=1,num_backup_sb=0,packed_meta_blocks=1"),
                             device, arena);
}

struct atl_tool atl_ext4_check(enum atl_ext4_check check, const char *device, struct atl_arena *arena)
{
    static const char *const options[] = {
        [ATL_EXT4_CHECK_IF_DIRTY] = "-p", [ATL_EXT4_CHECK] = "-fp", [ATL_EXT4_REPAIR_ALL] = "-fy"};
    return confine_to_device(ATL_ARGS("e2fsck", options[check]), device, arena);
}

struct atl_tool atl_ext4_grow(const char *device, struct atl_arena *arena)
{
    return confine_to_device(ATL_ARGS("resize2fs", "--"), device, arena);
}

struct atl_tool atl_ext4_describe(const char *device, struct atl_arena *arena)
{
    return confine_to_device(ATL_ARGS("dumpe2fs", "-h"), device, arena);
}

struct atl_tool atl_ext4_clear_mmp(const char *device, struct atl_arena *arena)
{
    return confine_to_device(ATL_ARGS("tune2fs", "-f", "-E", "clear_mmp"), device, arena);
}
