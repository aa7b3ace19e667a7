/* The members of an OVA file, and the checksums in the manifest of a package. */
#ifndef STORAGE_CORE_IMPORT_PACKAGE_H
#define STORAGE_CORE_IMPORT_PACKAGE_H

#include "atoll/storage/v1/import.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int STORAGE_MEMBERS_MAX = 256;
constexpr int STORAGE_MANIFEST_MAX = 1 << 20;

/* An entry of a tar archive, other than a folder. */
struct storage_tar_entry {
    const char *name;
    const char *oddity; /* "a link" and so on; NULL: a plain file */
    uint64_t offset;
    uint64_t size_bytes;
};

/* Adds the entry to result->members, unless it is a resource fork of macOS. Errors: ATL_E_INVALID. */
enum atl_code storage_members_add(Atoll__Storage__V1__ReaderResult *result,
                                  const struct storage_tar_entry *entry, uint64_t archive_bytes,
                                  struct atl_arena *arena, struct atl_error *err);
/* Puts the OVF file first, and keeps only the members in its folder. Errors: ATL_E_INVALID it is not unique.
 */
enum atl_code storage_members_finish(Atoll__Storage__V1__ReaderResult *result, struct atl_error *err);
/* Returns NULL if there is no such member. */
const Atoll__Storage__V1__ArchiveMember *storage_members_find(const Atoll__Storage__V1__ReaderResult *result,
                                                              const char *name);

/* Removes a leading "./". */
const char *storage_member_plain(const char *name);

struct storage_checksum {
    const char *algorithm; /* "sha1", "sha256" or "sha512"; NULL: the manifest does not list the file */
    const char *digits;    /* in lower case */
};

/* Checks all lines, and finds that of a file. Errors: ATL_E_INVALID, with the line. */
enum atl_code storage_manifest_find(const void *bytes, size_t size, const char *file, struct atl_arena *arena,
                                    struct storage_checksum *ret_checksum, struct atl_error *err);

#endif
