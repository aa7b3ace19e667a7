/* The chunked transfer coding of HTTP/1.1 (RFC 9112, section 7.1), read strictly and without a buffer. */
#ifndef ATL_HTTP_CORE_CHUNKED_H
#define ATL_HTTP_CORE_CHUNKED_H

#include "http/core/head.h"

/* All zero before the first byte of a body. */
struct atl_http_chunked {
    uint64_t size; /* size of the current chunk */
    unsigned int digits;
    unsigned int ignored; /* bytes of all extensions and trailers */
    uint8_t state;
    bool after_cr;
};

struct atl_http_chunk {
    size_t used;   /* bytes of framing that were read */
    uint64_t size; /* bytes of data that follow them; the caller takes these before it calls again */
    bool ended;    /* the body is complete */
    const struct atl_http_fault *fault; /* not NULL: the connection cannot be used further */
};

/*
 * Reads framing up to the next data, the end of the body or the end of the bytes. Extensions and trailers are
 * ignored, up to ATL_HTTP_HEAD_BYTES_MAX in all.
 */
struct atl_http_chunk atl_http_chunked_next(struct atl_http_chunked *reader, const char *bytes, size_t size);

#endif
