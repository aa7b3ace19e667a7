/* Reads and checks the files of the tree that the codec knows, by path. file_kinds.h has their table. */
#ifndef ATL_PURE_FILES_H
#define ATL_PURE_FILES_H

#include "pure/config/file_kinds.h" /* IWYU pragma: export */
#include "pure/formats/warnings.h"  /* IWYU pragma: export */

/* Has the applied copies of the files in sdn/. */
#define ATL_APPLIED_SDN "sdn/running/"

/* Returns the codec's table for the file, or NULL. ret_id_field gets NULL unless it is a section file. */
const struct atl_message *atl_file_table(const char *path, const char **ret_id_field);

/* Adds a warning for each line that is not understood. Does nothing unless the row has ATL_CHECK_CODEC. */
void atl_file_check(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings);
/* Does the same for any row with a table, whatever its `check` is. */
void atl_file_check_as(const struct atl_file_kind *kind, const void *bytes, size_t size,
                       struct atl_warnings *warnings);

/*
 * Returns the settings that are in force, in the one spelling that Atoll writes. Code that looks at single
 * lines must read this text, so that it agrees with the codec. Unused lines are left out, except devices of
 * guests: a disk with a mistyped option still ties the guest to its storage.
 * Free the text with free(). It is empty without ATL_CHECK_CODEC, and for a file that is not text.
 */
char *atl_file_plain(const char *path, const void *bytes, size_t size);

/* Returns whether the plain text of a guest has this lock. The locks in its snapshots do not count. */
bool atl_file_has_lock(const char *plain, const char *lock);

/* Does the work of atl_file_plain() and atl_file_check() in one pass. */
char *atl_file_read(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings);

#endif
