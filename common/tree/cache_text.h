/* Access to cached files that users may have edited. Each file must come from a tree cache, or be NULL. */
#ifndef ATL_TREE_CACHE_TEXT_H
#define ATL_TREE_CACHE_TEXT_H

#include "pure/formats/warnings.h"
#include "tree/cache.h"

/* Returns the text of atl_file_plain(), or NULL for NULL. It is made once and lives as long as the file. */
const char *atl_tree_cache_plain(const struct atl_file *file);

/* Adds the warnings of atl_file_check() to the answer. Each revision is checked once. */
void atl_tree_cache_warn(const struct atl_file *file, struct atl_request *request);

/* Does the same for a text that is not cached, such as the text that a change writes. */
void atl_request_warn_file(struct atl_request *request, const char *path, const void *bytes, size_t size);
/* Adds the warnings to the answer. Their `file` must be set. */
void atl_request_warn_all(struct atl_request *request, const struct atl_warnings *warnings);

#endif
