/* A guest controls its variable store. The first half of the input is that store, the second the firmware's.
 */
#include <stdlib.h>
#include <string.h>

#include "core/vm/efi_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct compute_efi_enrolment enrolment;
    const size_t half = size / 2;
    if (half == 0)
        return 0;
    ATL_FREE_AT_EXIT uint8_t *store = atl_alloc0(half);
    memcpy(store, data, half);
    if (compute_efi_keys_append(store, data + size - half, half, &enrolment, NULL) == ATL_OK)
        compute_efi_keys_commit(store, half);
    return 0;
}
