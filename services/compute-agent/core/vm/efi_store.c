/* Places the variable store of the firmware on an EFI disk. */
#include "core/vm/efi_store.h"

#include <string.h>

constexpr int SIGNATURE_AT = 40;
constexpr int HEADER_BYTES = 44;
constexpr int ROUNDING = 1 << 20;

static bool begins_store(const uint8_t *at)
{
    return memcmp(at + SIGNATURE_AT, "_FVH", 4) == 0;
}

/* The newest store ends where the disk ended before its last rounding. */
static const uint8_t *find_store(const uint8_t *disk, size_t disk_size, size_t store_size)
{
    for (size_t end = disk_size / ROUNDING * ROUNDING; end >= store_size && end > 0; end -= ROUNDING)
        if (begins_store(disk + end - store_size))
            return disk + end - store_size;
    return begins_store(disk) ? disk : NULL;
}

bool compute_efi_store_place(uint8_t *disk, size_t disk_size, const uint8_t *template, size_t store_size)
{
    atl_assert(store_size > 0 && store_size <= disk_size);
    uint8_t *place = disk + disk_size - store_size;
    const bool is_new = disk[0] == 0 && memcmp(disk, disk + 1, disk_size - 1) == 0;
    if (!is_new && (store_size < HEADER_BYTES || begins_store(place)))
        return false;
    const uint8_t *store = is_new ? template : find_store(disk, disk_size, store_size);
    if (store != NULL)
        memmove(place, store, store_size);
    return store != NULL;
}
