/* Chunked bodies: any bytes give the same result, however they are cut. */
#include <string.h>

#include "unchunk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf whole = {0};
    ATL_BUF_AT_EXIT struct atl_buf cut = {0};
    int first = unchunk((const char *)data, size, size, &whole);
    int second = unchunk((const char *)data, size, 1 + size % 3, &cut);
    atl_assert(first == second);
    atl_assert(whole.length == cut.length);
    atl_assert(memcmp(whole.data, cut.data, whole.length) == 0);
    return 0;
}
