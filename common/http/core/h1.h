/*
 * A strict parser of HTTP/1.1 request heads. It rejects any input that two parsers could read differently.
 * Its only state is the scan offset.
 */
#ifndef ATL_HTTP_CORE_H1_H
#define ATL_HTTP_CORE_H1_H

#include "http/core/head.h"
#include "pure/base/buf.h"

/* Progress of the search for the end of a head. All zero before the first byte of a request. */
struct atl_http_h1_scan {
    size_t at;         /* bytes scanned */
    size_t line_start; /* offset of the current line */
    size_t skipped;    /* an empty line before the request line */
    unsigned int lines;
};

/*
 * Searches for the empty line that ends a head. Call it again after appending more bytes. *ret_size is the
 * size of the head including that line, or 0 while it is incomplete. Returns a fault for a line without CR
 * LF, too many lines or too many bytes.
 */
[[nodiscard]] const struct atl_http_fault *atl_http_h1_find_end(struct atl_http_h1_scan *scan,
                                                                const char *bytes, size_t length,
                                                                size_t *ret_size);

/*
 * Parses a complete head, as measured by atl_http_h1_find_end(), and copies its texts to the arena. Returns
 * NULL on success. After a fault the connection cannot be used further.
 */
[[nodiscard]] const struct atl_http_fault *atl_http_h1_parse(const char *bytes, size_t size,
                                                             struct atl_arena *arena,
                                                             struct atl_http_head *head);

/* The fault of a head that lacks only the header Host. Such a head is parsed completely. */
extern const struct atl_http_fault atl_http_no_host;

/* Appends the whole answer to a request that came without TLS: a redirect to https, or 400 if it names no
 * usable host. head is NULL if the request could not be read. */
void atl_http_h1_redirect(const struct atl_http_head *head, struct atl_buf *out);

/* Appends a reason phrase as one line of limited length, without control bytes. */
void atl_http_h1_reason(struct atl_buf *out, const char *reason);

/* The standard reason phrase of a status, for answers without a specific message. */
const char *atl_http_status_phrase(int status);

#endif
