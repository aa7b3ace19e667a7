/*
 * The multi-mount protection (MMP) of ext4, which volumes from Proxmox VE have. A snapshot of a mounted
 * volume is marked as in use, so the kernel would wait 45 seconds before it mounts the snapshot.
 */
#include <endian.h>
#include <fcntl.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"
#include "tool/ext4.h"

/* Offsets in the volume, as the kernel's documentation of ext4 has them. */
constexpr int LOG_BLOCK_SIZE = 0x418;
constexpr int INCOMPATIBLE_FEATURES = 0x460;
constexpr int MMP_BLOCK = 0x568;
constexpr int FEATURE_MMP = 0x100;
constexpr int LOG_BLOCK_SIZE_MAX = 6;
static const uint32_t mmp_magic = 0x004D4D50;
static const uint32_t sequence_max = 0xE24D4D4F; /* higher ones mean "clean" or "fsck runs" */

struct mmp_block {
    uint32_t magic;
    uint32_t sequence;
    uint64_t time;
    char node[64];
};

static uint32_t read_number(int fd, off_t at)
{
    uint32_t number = 0;
    return pread(fd, &number, sizeof number, at) == sizeof number ? le32toh(number) : 0;
}

static bool is_marked_by_this_node(const char *source)
{
    ATL_CLOSE_AT_EXIT int fd = open(source, O_RDONLY | O_CLOEXEC);
    struct mmp_block mmp;
    struct utsname own;
    if (fd < 0 || (read_number(fd, INCOMPATIBLE_FEATURES) & FEATURE_MMP) == 0)
        return false;
    const uint32_t shift = read_number(fd, LOG_BLOCK_SIZE);
    if (shift > LOG_BLOCK_SIZE_MAX || uname(&own) != 0 ||
        pread(fd, &mmp, sizeof mmp, (off_t)read_number(fd, MMP_BLOCK) * 1024 << shift) != sizeof mmp)
        return false;
    return le32toh(mmp.magic) == mmp_magic && le32toh(mmp.sequence) <= sequence_max &&
           strncmp(mmp.node, own.nodename, sizeof mmp.node) == 0;
}

void compute_ct_mmp_clear(const char *source)
{
    if (!is_marked_by_this_node(source))
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_tool tool = atl_ext4_clear_mmp(source, &arena);
    tool.timeout = ATL_MINUTE;
    (void)atl_tool_run(&tool, &arena, NULL, NULL); /* after a failure, the mount only waits */
}
