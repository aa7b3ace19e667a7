/* The head of an HTTP/1.1 or HTTP/2 request, as the router and the handlers see it. */
#ifndef ATL_HTTP_CORE_HEAD_H
#define ATL_HTTP_CORE_HEAD_H

#include "pure/base/arena.h"
#include "pure/base/base.h"

constexpr int ATL_HTTP_HEADERS_MAX = 64;
constexpr int ATL_HTTP_HEAD_BYTES_MAX = 8192;

/* The status and reason of a refusal. Always static data. */
struct atl_http_fault {
    int status;
    const char *reason;
};

struct atl_http_header {
    const char *name; /* lower case */
    const char *value;
};

/* All texts live in the request's arena. */
struct atl_http_head {
    const char *method;
    const char *path;      /* as sent, before the question mark; begins with a slash, or is "*" */
    const char *query;     /* as sent, after the question mark; never NULL */
    const char *authority; /* HTTP/2: replaces the header Host; may be NULL */
    struct atl_http_header *headers;
    size_t header_count;
    int64_t content_length; /* -1: not given */
    bool keep_alive;        /* HTTP/1 only */
    bool expect_continue;   /* HTTP/1 only */
    bool chunked;           /* HTTP/1 only */
    bool http10;            /* HTTP/1.0 */
    bool http2;
    bool connect; /* HTTP/2: an extended CONNECT for a WebSocket; the method reads GET */
};

/*
 * Splits the target in place into path and query, and strips the authority from "https://host/path". Returns
 * NULL on success, or a fault if the target is not a path, an absolute URL or "*".
 */
const struct atl_http_fault *atl_http_head_target(struct atl_http_head *head, char *target);

/* Reads a Content-Length: digits only, at most 18. */
const struct atl_http_fault *atl_http_head_length(struct atl_http_head *head, const char *value);

/* The first header of that lower-case name, or NULL. */
const char *atl_http_head_find(const struct atl_http_head *head, const char *name);

/* True when the comma-separated list holds the token, ignoring case and parameters behind a semicolon;
 * a token with q=0 does not count. */
bool atl_http_list_has(const char *list, const char *token);

/* True when a Content-Type is this type, ignoring case and parameters. value may be NULL. */
bool atl_http_media_is(const char *value, const char *type);

#endif
