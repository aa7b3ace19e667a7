/* Fuzzes guest files. */
#include "fuzz_codec.h"

#include "atoll/test/v1/test.atl.h"

static bool convert_format(const struct atl_message *table, const char *text, size_t length,
                           struct atl_buf *out)
{
    struct atl_arena arena = {0};
    struct atl_errors errors = {0};
    struct atl_section *sections = NULL;
    size_t count = 0;
    bool taken = atl_guest_decode(table, text, length, &arena, &sections, &count, &errors) == ATL_OK;
    if (taken)
        atl_guest_encode(table, sections, count, out);
    atl_arena_done(&arena);
    return taken;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* Store has no description: its comments are kept as lines */
    fuzz_fixed_point(convert_format, size % 4 == 0 ? &atl_msg_test_v1_Store : &atl_msg_test_v1_Config, data,
                     size);
    return 0;
}
