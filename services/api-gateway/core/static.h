/* Chooses the file of the web page, its encoding and the headers that answer a request. */
#ifndef GATEWAY_CORE_STATIC_H
#define GATEWAY_CORE_STATIC_H

#include "http/core/head.h"

constexpr int GATEWAY_STATIC_HEADERS_MAX = 8;

/* In the order of preference. */
enum gateway_encoding { GATEWAY_BROTLI, GATEWAY_GZIP, GATEWAY_PLAIN, GATEWAY_ENCODINGS };

struct gateway_static_variant {
    const char *bytes; /* NULL: the file has no such encoding; GATEWAY_PLAIN always exists */
    size_t size;
    const char *etag; /* with its quotes */
};

struct gateway_static_file {
    const char *path; /* "/index.html", "/assets/main-HASH.js" */
    const char *type;
    struct gateway_static_variant variants[GATEWAY_ENCODINGS];
};

struct gateway_static_files {
    struct gateway_static_file *items;
    size_t count;
};

/* All pointers are borrowed from the files or are static. */
struct gateway_static_answer {
    int status; /* 200, 301 or 304 */
    const char *type;
    const char *cache_control;
    const char *bytes;
    size_t size;
    struct atl_http_header headers[GATEWAY_STATIC_HEADERS_MAX];
    size_t header_count;
};

/* Returns the media type for a file name, or NULL if the gateway does not serve such files. */
const char *gateway_static_type(const char *name);

/* Returns the entity tag of these bytes, in the arena. */
const char *gateway_static_etag(const char *bytes, size_t size, struct atl_arena *arena);

/* Returns true for /docs and every path below it. */
bool gateway_static_is_manual(const char *path);

/*
 * Answers GET and HEAD. A browser that asks for HTML gets index.html for every path outside /assets/ and
 * /docs/ that is not a file. A folder of the manual stands for its index.html. Returns false if no file
 * answers.
 */
bool gateway_static_choose(const struct gateway_static_files *files, const struct atl_http_head *head,
                           struct gateway_static_answer *ret_answer);

#endif
