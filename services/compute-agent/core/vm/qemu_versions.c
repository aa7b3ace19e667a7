/* The one table of QEMU's versions; see qemu_versions.h. */
#include "core/vm/qemu_versions.h"

#include <stdlib.h>

#include "pure/base/text.h"

#define VERSION(major, minor, micro) ((major) * 1000000UL + (minor) * 1000UL + (micro))

constexpr int IO_URING = 1;
constexpr int QCOW2_UNMAP = 2;
constexpr int SATA_TRIM = 4;
constexpr int EMULATION = 8;
constexpr int LATE_BLOCKING = 16;

/*
 * Each row holds from its version up to the next row. A later series lacks the fixes that came after its
 * first release, so it gets them only from a version that is known to have them. The comments name QEMU's
 * commits.
 */
static const struct {
    unsigned long from;
    unsigned int traits;
} rows[] = {
    {VERSION(0, 0, 0), 0},
    {VERSION(8, 2, 0), LATE_BLOCKING},
    {VERSION(10, 0, 0), LATE_BLOCKING | EMULATION},
    {VERSION(10, 0, 7), LATE_BLOCKING | EMULATION | IO_URING},                            /* eb3e5de450 */
    {VERSION(10, 0, 10), LATE_BLOCKING | EMULATION | IO_URING | SATA_TRIM},               /* 0f7f9e0fe0 */
    {VERSION(10, 0, 11), LATE_BLOCKING | EMULATION | IO_URING | SATA_TRIM | QCOW2_UNMAP}, /* 9c3d7bf39f */
    {VERSION(10, 1, 0), LATE_BLOCKING | EMULATION},
    {VERSION(10, 1, 3), LATE_BLOCKING | EMULATION | IO_URING},
    {VERSION(11, 1, 0), LATE_BLOCKING | EMULATION | IO_URING | SATA_TRIM | QCOW2_UNMAP},
};

static unsigned long read_version(const char *text)
{
    unsigned long parts[3] = {0};
    for (size_t i = 0; i < ATL_COUNT(parts) && text != NULL; i++) {
        char *end = NULL;
        parts[i] = strtoul(text, &end, 10);
        if (parts[i] > 999)
            return 0;
        text = *end == '.' ? end + 1 : NULL;
    }
    return VERSION(parts[0], parts[1], parts[2]);
}

struct compute_qemu_traits compute_qemu_traits_of(const char *version)
{
    const unsigned long number = read_version(version);
    size_t at = ATL_COUNT(rows) - 1;
    while (rows[at].from > number)
        at--;
    const unsigned int traits = rows[at].traits;
    return (struct compute_qemu_traits){.io_uring_is_safe = (traits & IO_URING) != 0,
                                        .qcow2_unmaps_safely = (traits & QCOW2_UNMAP) != 0,
                                        .sata_trims_safely = (traits & SATA_TRIM) != 0,
                                        .emulation_moves_live = (traits & EMULATION) != 0,
                                        .mirrors_block_late = (traits & LATE_BLOCKING) != 0};
}

/* `native` needs direct access, and it blocks QEMU while a sparse file grows. */
const char *compute_qemu_choose_aio(const struct compute_qemu_traits *traits, enum compute_disk_medium medium,
                                    bool is_direct)
{
    const char *native = is_direct ? "native" : "threads";
    switch (medium) {
    case COMPUTE_SPARSE_FILE:
        return traits->io_uring_is_safe ? "io_uring" : "threads";
    case COMPUTE_ALLOCATED_FILE:
        return traits->io_uring_is_safe ? "io_uring" : native;
    case COMPUTE_CIFS_FILE:
        return traits->io_uring_is_safe ? native : "threads";
    case COMPUTE_DEVICE:
        return traits->io_uring_is_safe && !is_direct ? "io_uring" : native;
    case COMPUTE_SLOW_DEVICE:
        return native;
    case COMPUTE_NETWORK_DISK:
        break;
    }
    return "threads";
}

const char *compute_qemu_choose_zeroes(const struct compute_qemu_traits *traits, const char *format,
                                       bool discards)
{
    return discards && (traits->qcow2_unmaps_safely || !atl_text_is(format, "qcow2")) ? "unmap" : "on";
}

/* No supported version can be told that its target already reads as zeros, so the rule is the same for all.
 */
enum compute_mirror_remedy compute_qemu_choose_remedy(const struct compute_mirror_target *target)
{
    if (target->allocates_zeros)
        return COMPUTE_MIRROR_FILLS;
    if (!atl_text_is(target->format, "raw") || target->discards)
        return COMPUTE_MIRROR_PLAIN;
    return target->detects_zeroes ? COMPUTE_MIRROR_DISCARDS : COMPUTE_MIRROR_FILLS;
}
