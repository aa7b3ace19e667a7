/* Fuzzes the readers of archives and of config.db. */
#include <stdlib.h>
#include <unistd.h>

#include "pve/readers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct importer_source source = {.arena = &arena};
    char folder[] = "/tmp/atoll-fuzz-XXXXXX";
    atl_assert(mkdtemp(folder) != NULL);
    if (importer_source_unpack(data, size, folder, &source, NULL) == ATL_OK)
        atl_assert(source.files.count > 0);
    atl_assert(rmdir(folder) == 0); /* no copy of the secrets stays */
    return 0;
}
