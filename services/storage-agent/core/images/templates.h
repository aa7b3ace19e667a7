/* Container templates: reads the index of a simplestreams server, and names the files. */
#ifndef STORAGE_CORE_IMAGES_TEMPLATES_H
#define STORAGE_CORE_IMAGES_TEMPLATES_H

#include "atoll/image/v1/work.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int STORAGE_TEMPLATES_MAX = 4096;

/* Reads streams/v1/index.json, and returns the path of the list of images. Errors: ATL_E_INVALID. */
enum atl_code storage_streams_path(const char *text, size_t length, struct atl_arena *arena,
                                   const char **ret_path, struct atl_error *err);

/*
 * Reads that list. Returns the newest build of each default variant for amd64 that has a root.tar.xz, sorted
 * by name. Errors: ATL_E_INVALID; ATL_E_LIMIT more than STORAGE_TEMPLATES_MAX.
 */
enum atl_code storage_streams_read(const char *text, size_t length, struct atl_arena *arena,
                                   Atoll__Image__V1__Index **ret_index, struct atl_error *err);

/* "debian-13-standard_20261106-0524_amd64.tar.zst", in the arena. */
char *storage_template_file(const Atoll__Image__V1__Template *template, struct atl_arena *arena);
/* The inverse: "debian-13". Returns NULL for a file that has another form of name. */
const char *storage_template_name(const char *file, struct atl_arena *arena);
/* True if `wanted` is the name, or the name without its numbered release: "alpine" for "alpine-3.23". */
bool storage_template_is(const char *name, const char *wanted);

#endif
