/* Shared by the codec's fuzzers: every format must reach a fixed point after one pass. */
#ifndef ATL_TESTS_FUZZ_CODEC_H
#define ATL_TESTS_FUZZ_CODEC_H

#include <stdlib.h>
#include <string.h>

#include "pure/codec/codec.h"

/* Decodes the bytes and encodes the result. Returns false if they are rejected. */
typedef bool fuzz_format(const struct atl_message *table, const char *text, size_t length,
                         struct atl_buf *out);

/* The output for an accepted input must be accepted too, and must not change again. */
static inline void fuzz_fixed_point(fuzz_format *convert_format, const struct atl_message *table,
                                    const uint8_t *data, size_t size)
{
    struct atl_buf once = {0};
    struct atl_buf twice = {0};
    if (convert_format(table, size == 0 ? "" : (const char *)data, size, &once)) {
        (void)atl_buf_reserve(&once, 0);
        bool taken = convert_format(table, once.data, once.length, &twice);
        atl_assert(taken);
        atl_assert(once.length == twice.length);
        atl_assert(once.length == 0 || memcmp(once.data, twice.data, once.length) == 0);
    }
    atl_buf_done(&once);
    atl_buf_done(&twice);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#endif
