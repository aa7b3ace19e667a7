/* Fuzzes the readers of OVF files and of a container's passwd file. */
#include <string.h>

#include "core/cli_ovf.h"
#include "core/cli_owner.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_FREE_AT_EXIT char *text = atl_alloc0(size + 1);
    struct cli_ovf ovf;
    uint32_t id = 0;
    if (size > 0)
        memcpy(text, data, size);
    atl_assert(!cli_id_from_text("root", text, &id) || id != UINT32_MAX);
    if (cli_ovf_read(text, &arena, &ovf, NULL) != ATL_OK)
        return 0;
    for (size_t i = 0; i < ovf.disk_count; i++) {
        const char *file = ovf.disks[i].file;
        atl_assert(file == NULL || (file[0] != '/' && strncmp(file, "../", 3) != 0));
    }
    return 0;
}
