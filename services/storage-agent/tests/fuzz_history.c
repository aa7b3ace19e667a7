/* The list of snapshots from another node: no crash, and an accepted list is written back as it came. */
#include <string.h>

#include "core/history.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *head = atl_arena_strndup(&arena, (const char *)data, size);
    const char *text = atl_arena_format(&arena, "%s\n+" STORAGE_MOVE_SNAPSHOT "\n", head);
    struct storage_history history;
    (void)storage_generation_of_snapshot(head, &arena);
    if (storage_history_read(atl_arena_strdup(&arena, text), head[0] == '=' ? "a" : NULL,
                             STORAGE_MOVE_SNAPSHOT, &arena, &history, NULL) != ATL_OK)
        return 0;
    atl_assert(strcmp(storage_history_write(&history, &arena), text) == 0);
    atl_assert(strpbrk(text, "/@ ") == NULL);
    return 0;
}
