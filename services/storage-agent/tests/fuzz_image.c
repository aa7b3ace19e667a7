/* Untrusted image headers: no read past the end, and sizes stay within the limit. */
#include <string.h>

#include "core/image.h"
#include "core/plan.h"
#include "core/probe.h"
#include "core/snapshot_overlay.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct input {
    const uint8_t *data;
    size_t size;
};

static bool read_input(void *user, uint64_t offset, uint8_t *ret_bytes, size_t size)
{
    const struct input *input = user;
    atl_assert(offset <= INT64_MAX);
    if (offset > input->size || size > input->size - offset)
        return false;
    memcpy(ret_bytes, input->data + offset, size);
    return true;
}

static void find_snapshot(struct input *input)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct storage_image_file file = {.length = input->size, .read = read_input, .user = input};
    struct storage_overlay overlay;
    if (storage_snapshot_overlay(&file, "small", &arena, &overlay))
        atl_assert(overlay.size <= overlay.length);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    find_snapshot(&(struct input){data, size});
    for (enum storage_format format = 0; format < STORAGE_FORMATS; format++) {
        struct storage_image image;
        if (storage_image_read(format, data, size, &image, NULL) == ATL_OK)
            atl_assert(image.size_bytes <= STORAGE_SIZE_MAX);
    }
    struct storage_ends ends = {.length = size};
    enum storage_format found = STORAGE_RAW;
    size_t part = size < STORAGE_SECTOR ? size : STORAGE_SECTOR;
    memcpy(ends.head, data, part);
    memcpy(ends.tail, data + size - part, part);
    (void)storage_probe_is_tar(ends.head);
    if (storage_probe(&ends, "disk.img", &found, NULL) == ATL_OK)
        atl_assert(found != STORAGE_RAW || storage_probe_head(ends.head) == NULL);
    return 0;
}
