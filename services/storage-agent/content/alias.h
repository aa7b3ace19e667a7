/*
 * Two storages may show the same data, for example through a symbolic link, or one Ceph pool with and without
 * krbd. A volume then has two ids, and removing either destroys both.
 */
#ifndef STORAGE_CONTENT_ALIAS_H
#define STORAGE_CONTENT_ALIAS_H

#include "core/uses.h"
#include "storage.h"

/* Returns a text that is equal for all ids of a volume on this node. It blocks, and the storage must be
 * active. */
const char *storage_alias_place(const struct storage_job *job, const struct storage_definition *storage,
                                const struct storage_volume *volume, struct atl_arena *arena);

/*
 * In the loop: returns the disks of guests that have the name of the job's volume on another storage, or
 * NULL. Unused disks do not count, so that a guest with both ids can be destroyed.
 */
struct storage_uses *storage_alias_candidates(struct storage_job *job);

/* In the job's thread: returns the candidate that is the job's volume, or NULL. candidates may be NULL. */
const struct storage_use *storage_alias_find(struct storage_job *job, const struct storage_uses *candidates);

#endif
