/* Reads and removes folders, and names temporary files. */
#ifndef STORAGE_FILES_TREE_H
#define STORAGE_FILES_TREE_H

#include <dirent.h>

#include "pure/base/error.h"

/* Converts errno to an error. A full disk or exceeded quota gives ATL_E_LIMIT. */
enum atl_code files_fail(struct atl_error *err, const char *what, const char *name);

/* Opens a directory stream, or returns NULL. fd is borrowed. */
DIR *files_stream(int fd);

/* Generates a temporary name that is unique on this host. */
void files_temporary_name(char *name, size_t size);

/* Removes a tree of any depth without following links or crossing into its parents. `name` in fd is a folder.
 */
enum atl_code files_remove_tree(int fd, const char *name, struct atl_error *err);

#endif
