/* The kinds of objects in the record of changes, and the files that hold them. An object is "KIND/NAME". */
#ifndef CONFIG_CORE_CHANGES_KINDS_H
#define CONFIG_CORE_CHANGES_KINDS_H

#include "pure/base/arena.h"

struct config_change_kind {
    const char *name;
    const char *home;       /* the file that defines all such objects; NULL: each has its own */
    const char *acl_path;   /* after a final '/', the object's name follows; "/" stands for itself */
    const char *privileges; /* one of these lets a user read the object */
    const char *routes;     /* as in pure/config/file_kinds.h; may be NULL */
};

/* Takes an object or the name of a kind. The result for an unknown kind is all zero. */
struct config_change_kind config_change_kind_of(const char *object);
/* Returns the kind whose objects are the sections of this file, or all zero. */
struct config_change_kind config_change_kind_in(const char *path);

/* Returns false for state, locks and the temporary files of editors. */
bool config_changes_follows(const char *path);
/* Returns the object that has the file for itself, as a guest has, or NULL. */
const char *config_changes_owner(const char *path, struct atl_arena *arena);

/*
 * A gap names the scopes that changed in it. A scope is a guest, a node or a file with many objects. The
 * first function returns NULL for a file without objects.
 */
const char *config_changes_scope_of_path(const char *path, struct atl_arena *arena);
const char *config_changes_scope_of_object(const char *object);

/* Returns the file's share of the fingerprint, which is the sum over all files. 0 if it has no scope. */
uint64_t config_changes_fingerprint(const char *path, const void *bytes, size_t size);

#endif
