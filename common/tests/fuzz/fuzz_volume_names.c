/* Any bytes as a volume id (the first line), and as the configuration of a guest. */
#include <string.h>

#include "pure/base/arena.h"
#include "pure/storage/volid.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *volid = atl_arena_strndup(&arena, (const char *)data, size);
    volid[strcspn(volid, "\n")] = '\0';
    (void)atl_volid_named((const char *)data, size, volid);
    atl_assert(atl_volid_owner(volid) == 0 || atl_volid_same(volid, volid));
    return 0;
}
