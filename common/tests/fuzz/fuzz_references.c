/* Reads any bytes as each file that has references, forgets all of them, and reads the result. */
#include <string.h>

#include "pure/config/reference_readers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *path_of(const struct atl_file_kind *format, struct atl_arena *arena)
{
    char *path = atl_arena_strdup(arena, format->path);
    for (char *star = strchr(path, '*'); star != NULL; star = strchr(star, '*'))
        *star = '1';
    return path;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (const struct atl_file_kind *format = atl_file_kinds; format->path != NULL; format++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        struct atl_linked_file *file = atl_linked_file_read(path_of(format, &arena), data, size, &arena);
        if (file == NULL || atl_link_reader_of(format)->write == NULL)
            continue;

        for (size_t i = 0; i < file->uses.count; i++)
            (void)atl_linked_file_forget(file, &file->uses.items[i]);
        atl_linked_file_write(file, &text);
        atl_assert(atl_linked_file_read(file->path, text.data, text.length, &arena) != NULL);
    }
    return 0;
}
