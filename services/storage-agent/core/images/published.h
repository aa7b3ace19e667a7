/* Reads what publishers put beside their images: files with checksums, and the listings of folders. */
#ifndef STORAGE_CORE_IMAGES_PUBLISHED_H
#define STORAGE_CORE_IMAGES_PUBLISHED_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/*
 * Finds the SHA-256 or SHA-512 sum of a file, and returns it in lower case. Reads the lines `HEX  NAME`,
 * `HEX *NAME` and `SHA256 (NAME) = HEX`, also inside a PGP signature, and a file that has only the sum.
 * Errors: ATL_E_INVALID there is no such sum, or there are two different ones.

 * is_own: the file belongs to this one image, so its only sum applies under any name. */
enum atl_code storage_checksum_find(const void *bytes, size_t size, const char *name, bool is_own,
                                    struct atl_arena *arena, const char **ret_checksum,
                                    struct atl_error *err);

/* Returns the link of an HTML listing that matches the pattern and has the highest version, or NULL. */
const char *storage_listing_newest(const char *html, const char *pattern, struct atl_arena *arena);

#endif
