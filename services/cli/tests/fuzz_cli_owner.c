/* Fuzzes the reader of a container's passwd file. */
#include <string.h>

#include "core/owner.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_FREE_AT_EXIT char *text = atl_alloc0(size + 1);
    uint32_t id = 0;
    if (size > 0)
        memcpy(text, data, size);
    atl_assert(!cli_id_from_text("root", text, &id) || id != UINT32_MAX);
    return 0;
}
