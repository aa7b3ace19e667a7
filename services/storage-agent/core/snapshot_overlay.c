/* The overlay replaces the header of the image. The offsets are those of QEMU's qcow2 specification. */
#include "core/snapshot_overlay.h"

#include <string.h>

#include "pure/base/big_endian.h"

constexpr int VERSION_AT = 4;
constexpr int CLUSTER_BITS_AT = 20;
constexpr int SIZE_AT = 24;
constexpr int L1_SIZE_AT = 36;
constexpr int L1_AT = 40;
constexpr int REFCOUNTS_AT = 48;
constexpr int REFCOUNT_CLUSTERS_AT = 56;
constexpr int SNAPSHOT_COUNT_AT = 60;
constexpr int SNAPSHOTS_AT = 64;
constexpr int AUTOCLEAR_AT = 88;
/* An entry of the snapshot table: fixed fields, extra data, id and name. */
constexpr int ENTRY_L1_AT = 0;
constexpr int ENTRY_L1_SIZE_AT = 8;
constexpr int ID_SIZE_AT = 12;
constexpr int NAME_SIZE_AT = 14;
constexpr int EXTRA_SIZE_AT = 36;
constexpr int EXTRA_AT = 40;
constexpr int DISK_SIZE_AT = 48;
constexpr int ENTRY_BYTES = 56;
constexpr int SNAPSHOTS_MAX = 65536;
constexpr int NAME_BYTES_MAX = 256;
/* The clusters of the overlay, after its header. Its L1 table grows with the image, so it comes last. */
constexpr int CLUSTER_BITS = 16;
constexpr int CLUSTER = 1 << CLUSTER_BITS;
constexpr int OWN_REFCOUNTS = CLUSTER;
constexpr int OWN_L2 = 2 * CLUSTER;
constexpr int OWN_DATA = 3 * CLUSTER;
constexpr int OWN_L1 = 4 * CLUSTER;

/* False also for an entry without a size. qemu-img reports a table that cannot be read. */
static bool find_entry(const struct storage_image_file *file, const uint8_t *head, const char *name,
                       uint8_t ret_entry[ENTRY_BYTES])
{
    uint64_t at = atl_big_endian_get(head + SNAPSHOTS_AT, 8);
    for (uint64_t i = 0; i < atl_big_endian_get(head + SNAPSHOT_COUNT_AT, 4) && i < SNAPSHOTS_MAX; i++) {
        uint8_t found[NAME_BYTES_MAX];
        if (at > INT64_MAX / 2 || !file->read(file->user, at, ret_entry, ENTRY_BYTES))
            return false;
        const uint64_t extra_size = atl_big_endian_get(ret_entry + EXTRA_SIZE_AT, 4);
        const uint64_t name_size = atl_big_endian_get(ret_entry + NAME_SIZE_AT, 2);
        const uint64_t name_at = at + EXTRA_AT + extra_size + atl_big_endian_get(ret_entry + ID_SIZE_AT, 2);
        if (name_size == strlen(name) && name_size <= sizeof found &&
            file->read(file->user, name_at, found, name_size) && memcmp(found, name, name_size) == 0)
            return EXTRA_AT + extra_size >= ENTRY_BYTES;
        at = (name_at + name_size + 7) & ~UINT64_C(7);
    }
    return false;
}

static void point_to_snapshot(uint8_t *head, const uint8_t entry[ENTRY_BYTES])
{
    atl_big_endian_put(head + SIZE_AT, 8, atl_big_endian_get(entry + DISK_SIZE_AT, 8));
    atl_big_endian_put(head + L1_SIZE_AT, 4, atl_big_endian_get(entry + ENTRY_L1_SIZE_AT, 4));
    atl_big_endian_put(head + L1_AT, 8, atl_big_endian_get(entry + ENTRY_L1_AT, 8));
    atl_big_endian_put(head + SNAPSHOT_COUNT_AT, 4, 0);
    if (atl_big_endian_get(head + VERSION_AT, 4) >= 3)
        atl_big_endian_put(head + AUTOCLEAR_AT, 8, 0); /* the bitmaps have the current size */
}

/* Returns the length of the overlay. A reader needs no reference counts. */
static uint64_t describe_overlay(uint8_t *overlay, uint64_t image_length)
{
    const uint64_t clusters = (image_length + CLUSTER - 1) / CLUSTER;
    const uint64_t l1_size = clusters / (CLUSTER / 8) + 1;
    atl_big_endian_put(overlay, 4, UINT32_C(0x514649fb));
    atl_big_endian_put(overlay + VERSION_AT, 4, 2);
    atl_big_endian_put(overlay + CLUSTER_BITS_AT, 4, CLUSTER_BITS);
    atl_big_endian_put(overlay + SIZE_AT, 8, clusters * CLUSTER);
    atl_big_endian_put(overlay + L1_SIZE_AT, 4, l1_size);
    atl_big_endian_put(overlay + L1_AT, 8, OWN_L1);
    atl_big_endian_put(overlay + REFCOUNTS_AT, 8, OWN_REFCOUNTS);
    atl_big_endian_put(overlay + REFCOUNT_CLUSTERS_AT, 4, 1);
    atl_big_endian_put(overlay + OWN_L1, 8, OWN_L2);
    atl_big_endian_put(overlay + OWN_L2, 8, OWN_DATA);
    return OWN_L1 + l1_size * 8;
}

bool storage_snapshot_overlay(const struct storage_image_file *file, const char *name,
                              struct atl_arena *arena, struct storage_overlay *ret_overlay)
{
    const size_t size = OWN_L1 + 8;
    uint8_t *overlay = atl_arena_array(arena, uint8_t, size);
    uint8_t *head = overlay + OWN_DATA;
    uint8_t entry[ENTRY_BYTES];
    if (!file->read(file->user, 0, head, file->length < CLUSTER ? (size_t)file->length : CLUSTER) ||
        !find_entry(file, head, name, entry) ||
        atl_big_endian_get(entry + DISK_SIZE_AT, 8) == atl_big_endian_get(head + SIZE_AT, 8))
        return false;
    point_to_snapshot(head, entry);
    *ret_overlay = (struct storage_overlay){.bytes = overlay,
                                            .size = size,
                                            .disk_bytes = atl_big_endian_get(entry + DISK_SIZE_AT, 8),
                                            .length = describe_overlay(overlay, file->length)};
    return true;
}
