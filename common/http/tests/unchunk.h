/* Decodes a whole chunked body, for the unit test and the fuzzer. */
#ifndef ATL_HTTP_TESTS_UNCHUNK_H
#define ATL_HTTP_TESTS_UNCHUNK_H

#include "http/core/chunked.h"
#include "pure/base/buf.h"

/* Offers `step` bytes at a time. Returns 200, the status of the fault, or 0 if the body is incomplete. */
static inline int unchunk(const char *bytes, size_t size, size_t step, struct atl_buf *out)
{
    struct atl_http_chunked reader = {0};
    atl_buf_text(out, "");
    for (size_t at = 0; at < size;) {
        size_t offered = size - at < step ? size - at : step;
        struct atl_http_chunk chunk = atl_http_chunked_next(&reader, bytes + at, offered);
        atl_assert(chunk.used > 0 && chunk.used <= offered);
        atl_assert(chunk.size <= INT64_MAX);
        at += chunk.used;
        if (chunk.fault != NULL)
            return chunk.fault->status;
        if (chunk.ended)
            return 200;
        size_t data = chunk.size < size - at ? chunk.size : size - at;
        atl_buf_add(out, bytes + at, data);
        at += data;
    }
    return 0;
}

#endif
