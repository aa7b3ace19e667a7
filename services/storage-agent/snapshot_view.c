/* The overlay replaces the header of the image. The offsets are those of QEMU's qcow2 specification. */
#include "snapshot_view.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "pure/arena.h"

enum {
    VERSION_AT = 4,
    CLUSTER_BITS_AT = 20,
    SIZE_AT = 24,
    L1_SIZE_AT = 36,
    L1_AT = 40,
    REFCOUNTS_AT = 48,
    REFCOUNT_CLUSTERS_AT = 56,
    SNAPSHOT_COUNT_AT = 60,
    SNAPSHOTS_AT = 64,
    AUTOCLEAR_AT = 88
};
/* An entry of the snapshot table: fixed fields, extra data, id and name. */
enum {
    ENTRY_L1_AT = 0,
    ENTRY_L1_SIZE_AT = 8,
    ID_SIZE_AT = 12,
    NAME_SIZE_AT = 14,
    EXTRA_SIZE_AT = 36,
    EXTRA_AT = 40,
    DISK_SIZE_AT = 48,
    ENTRY_BYTES = 56,
    SNAPSHOTS_MAX = 65536,
    NAME_BYTES_MAX = 256
};
/* The clusters of the overlay, after its header. Its L1 table grows with the image, so it comes last. */
enum {
    CLUSTER_BITS = 16,
    CLUSTER = 1 << CLUSTER_BITS,
    OWN_REFCOUNTS = CLUSTER,
    OWN_L2 = 2 * CLUSTER,
    OWN_DATA = 3 * CLUSTER,
    OWN_L1 = 4 * CLUSTER
};

static uint64_t get(const uint8_t *bytes, size_t size)
{
    uint64_t value = 0;
    memcpy((uint8_t *)&value + sizeof value - size, bytes, size);
    return be64toh(value);
}

static void put(uint8_t *bytes, size_t size, uint64_t value)
{
    const uint64_t big = htobe64(value);
    memcpy(bytes, (const uint8_t *)&big + sizeof big - size, size);
}

/* False also for an entry without a size. qemu-img reports a table that cannot be read. */
static bool find_entry(int fd, const uint8_t *head, const char *name, uint8_t ret_entry[ENTRY_BYTES])
{
    uint64_t at = get(head + SNAPSHOTS_AT, 8);
    for (uint64_t i = 0; i < get(head + SNAPSHOT_COUNT_AT, 4) && i < SNAPSHOTS_MAX; i++) {
        char found[NAME_BYTES_MAX];
        if (at > INT64_MAX / 2 || pread(fd, ret_entry, ENTRY_BYTES, (off_t)at) != ENTRY_BYTES)
            return false;
        const uint64_t extra_size = get(ret_entry + EXTRA_SIZE_AT, 4);
        const uint64_t name_size = get(ret_entry + NAME_SIZE_AT, 2);
        const uint64_t name_at = at + EXTRA_AT + extra_size + get(ret_entry + ID_SIZE_AT, 2);
        if (name_size == strlen(name) && name_size <= sizeof found &&
            pread(fd, found, name_size, (off_t)name_at) == (ssize_t)name_size &&
            memcmp(found, name, name_size) == 0)
            return EXTRA_AT + extra_size >= ENTRY_BYTES;
        at = (name_at + name_size + 7) & ~UINT64_C(7);
    }
    return false;
}

static void point_to_snapshot(uint8_t *head, const uint8_t entry[ENTRY_BYTES])
{
    put(head + SIZE_AT, 8, get(entry + DISK_SIZE_AT, 8));
    put(head + L1_SIZE_AT, 4, get(entry + ENTRY_L1_SIZE_AT, 4));
    put(head + L1_AT, 8, get(entry + ENTRY_L1_AT, 8));
    put(head + SNAPSHOT_COUNT_AT, 4, 0);
    if (get(head + VERSION_AT, 4) >= 3)
        put(head + AUTOCLEAR_AT, 8, 0); /* the bitmaps have the current size */
}

/* Returns the length of the overlay. A reader needs no reference counts. */
static uint64_t describe_overlay(uint8_t *overlay, uint64_t image_length)
{
    const uint64_t clusters = (image_length + CLUSTER - 1) / CLUSTER;
    const uint64_t l1_size = clusters / (CLUSTER / 8) + 1;
    put(overlay, 4, UINT32_C(0x514649fb));
    put(overlay + VERSION_AT, 4, 2);
    put(overlay + CLUSTER_BITS_AT, 4, CLUSTER_BITS);
    put(overlay + SIZE_AT, 8, clusters * CLUSTER);
    put(overlay + L1_SIZE_AT, 4, l1_size);
    put(overlay + L1_AT, 8, OWN_L1);
    put(overlay + REFCOUNTS_AT, 8, OWN_REFCOUNTS);
    put(overlay + REFCOUNT_CLUSTERS_AT, 4, 1);
    put(overlay + OWN_L1, 8, OWN_L2);
    put(overlay + OWN_L2, 8, OWN_DATA);
    return OWN_L1 + l1_size * 8;
}

enum atl_code storage_snapshot_view_open(int image_fd, const char *name, int *ret_fd, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const size_t size = OWN_L1 + 8;
    uint8_t *overlay = atl_arena_array(&arena, uint8_t, size);
    uint8_t *head = overlay + OWN_DATA;
    uint8_t entry[ENTRY_BYTES];
    struct stat st;
    *ret_fd = -1;
    if (fstat(image_fd, &st) != 0 || pread(image_fd, head, CLUSTER, 0) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(errno));
    if (!find_entry(image_fd, head, name, entry) || get(entry + DISK_SIZE_AT, 8) == get(head + SIZE_AT, 8))
        return ATL_OK;
    point_to_snapshot(head, entry);
    const uint64_t length = describe_overlay(overlay, (uint64_t)st.st_size);
    const int fd = memfd_create("snapshot-view", MFD_CLOEXEC);
    if (fd >= 0 && ftruncate(fd, (off_t)length) == 0 && pwrite(fd, overlay, size, 0) == (ssize_t)size) {
        *ret_fd = fd;
        return ATL_OK;
    }
    const enum atl_code code = atl_fail(err, ATL_E_IO, NULL, "cannot open the snapshot: %s", strerror(errno));
    if (fd >= 0)
        (void)close(fd);
    return code;
}
