/* The parts of URLs and of HTTP headers that downloads need. All texts are untrusted; results live in the
 * arena. */
#ifndef STORAGE_CORE_IMAGES_URL_H
#define STORAGE_CORE_IMAGES_URL_H

#include "pure/base/arena.h"

/* For logs and errors: without user, password and query, which may hold secrets. */
char *storage_url_public(const char *url, struct atl_arena *arena);
/* "https://host:8443", without user and password. */
char *storage_url_origin(const char *url, struct atl_arena *arena);
/* The folder of the file, with its final slash. */
char *storage_url_folder(const char *url, struct atl_arena *arena);
/* The last part of the path, decoded. It may be empty. */
char *storage_url_name(const char *url, struct atl_arena *arena);
/* Joins a base, with or without a final slash, and a path that is not encoded yet. */
char *storage_url_join(const char *base, const char *path, struct atl_arena *arena);

/* Returns a parameter of a header such as `attachment; filename="a b"` or `Bearer realm="x",scope=y`, or
 * NULL. */
char *storage_header_parameter(const char *header, const char *name, struct atl_arena *arena);
/* The file name in Content-Disposition (may be NULL) or else in the URL, without folders. NULL: it has none.
 */
char *storage_download_name(const char *disposition, const char *url, struct atl_arena *arena);
/* Reads "bytes 10-99/100". The total is 0 if the server does not know it. */
bool storage_header_range(const char *header, uint64_t *ret_first, uint64_t *ret_total);

#endif
