/* Any bytes as the header of a qcow2 image. */
#include "pure/storage/qcow2.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_qcow2_backing backing = atl_qcow2_find_backing("/images/disk", data, size, &arena);
    atl_assert(backing.path != NULL ? backing.path[0] == '/' : !backing.is_qcow2);
    return 0;
}
