/*
 * The snapshots in a guest's file, for VMs and containers. Pure.
 *
 * A snapshot is a section with the settings of its time. `parent` links the sections into a tree, and the
 * parent of the first section is the snapshot that the guest was last taken or rolled back to.
 */
#ifndef COMPUTE_CORE_GUEST_SNAPSHOTS_H
#define COMPUTE_CORE_GUEST_SNAPSHOTS_H

#include "atoll/guest/v1/snapshot.pb-c.h"
#include "pure/codec/codec.h"

/*
 * A view of a parsed file. The functions change the owner's array through the pointers. The message of the
 * first section keeps its address, but its submessages may be replaced.
 */
struct compute_snapshots {
    const struct atl_message *table; /* of the sections' messages */
    struct atl_section **sections;
    size_t *count;
    struct atl_arena *arena;
};

/* False for the current settings, the pending changes and special sections. */
bool compute_snapshots_is_snapshot(const struct atl_section *section);
size_t compute_snapshots_count(const struct compute_snapshots *file);
/* Returns the snapshot, or NULL. The pointer is valid until a snapshot is added or removed. */
struct atl_section *compute_snapshots_find(const struct compute_snapshots *file, const char *name);
/*
 * Like compute_snapshots_find(), but sets *err when it returns NULL. complete: refuse a snapshot that has a
 * `snapstate`. Errors: ATL_E_ABSENT "snapshot 'x' does not exist"; ATL_E_STATE.
 */
struct atl_section *compute_snapshots_require(const struct compute_snapshots *file, const char *name,
                                              bool complete, struct atl_error *err);

/* Reads a setting of a section, or returns NULL. */
const char *compute_snapshots_get(const struct compute_snapshots *file, const struct atl_section *section,
                                  const char *key);
/* Sets a setting to a value that must be valid. NULL clears it. */
void compute_snapshots_set(const struct compute_snapshots *file, struct atl_section *section, const char *key,
                           const char *value);
/* Returns a deep copy of a section without the settings that have one of the traits `dropped`. */
struct atl_section compute_snapshots_copy_settings(const struct compute_snapshots *file,
                                                   const struct atl_section *section, unsigned int dropped);

/* Errors: ATL_E_INVALID the name is reserved; ATL_E_EXISTS "snapshot name 'x' already used". */
enum atl_code compute_snapshots_check_name(const struct compute_snapshots *file, const char *name,
                                           struct atl_error *err);
/* Adds a snapshot with `snapstate: prepare`. The name has passed the check. description may be NULL. */
struct atl_section *compute_snapshots_add(const struct compute_snapshots *file, const char *name,
                                          const char *description, int64_t now);
/* Clears the snapstate and makes the snapshot the parent of the current settings. */
void compute_snapshots_commit(const struct compute_snapshots *file, const char *name);
/* Removes the section. Its children get its parent. */
void compute_snapshots_remove(const struct compute_snapshots *file, const char *name);
/*
 * Replaces the current settings with those of the snapshot. The description, lock, protection, unused volumes
 * and pending changes stay. The caller turns the volumes that are no longer attached into unused volumes.
 */
void compute_snapshots_roll_back(const struct compute_snapshots *file, const char *name);

/* Builds the answer of the list method. Its last row is "current". */
Atoll__Guest__V1__ListSnapshotsReply *compute_snapshots_list(const struct compute_snapshots *file,
                                                             bool running, const char *digest);

#endif
