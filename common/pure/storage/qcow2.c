/* Finds the backing file in the header of a qcow2 image. */
#include "pure/storage/qcow2.h"

#include <string.h>

#include "pure/base/big_endian.h"

constexpr int VERSION_2_BYTES = 72;
constexpr int VERSION_3_BYTES = 104;
constexpr int NAME_MAX_BYTES = 1023;

static const uint32_t backing_format_extension = 0xe2792aca;

static bool names_qcow2(const uint8_t *head, size_t size)
{
    uint64_t at = atl_big_endian_get(head + 4, 4) == 2 ? VERSION_2_BYTES : atl_big_endian_get(head + 100, 4);
    while (at + 8 <= size) {
        const uint64_t type = atl_big_endian_get(head + at, 4);
        const uint64_t length = atl_big_endian_get(head + at + 4, 4);
        at += 8;
        if (type == 0 || length > size - at)
            return false;
        if (type == backing_format_extension)
            return length == 5 && memcmp(head + at, "qcow2", 5) == 0;
        at += (length + 7) / 8 * 8;
    }
    return false;
}

struct atl_qcow2_backing atl_qcow2_find_backing(const char *path, const uint8_t *head, size_t size,
                                                struct atl_arena *arena)
{
    if (size < VERSION_3_BYTES || memcmp(head, "QFI\xfb", 4) != 0)
        return (struct atl_qcow2_backing){0};
    const uint64_t offset = atl_big_endian_get(head + 8, 8);
    const uint64_t length = atl_big_endian_get(head + 16, 4);
    if (offset == 0 || offset > size || length == 0 || length > NAME_MAX_BYTES || length > size - offset)
        return (struct atl_qcow2_backing){0};
    const char *name = atl_arena_strndup(arena, (const char *)head + offset, length);
    const char *slash = name[0] != '/' ? strrchr(path, '/') : NULL;
    return (struct atl_qcow2_backing){
        .path = atl_arena_format(arena, "%.*s%s", slash != NULL ? (int)(slash + 1 - path) : 0, path, name),
        .is_qcow2 = names_qcow2(head, size)};
}
