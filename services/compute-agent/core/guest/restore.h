/* Rules that the restores of VMs and containers share. Pure. */
#ifndef COMPUTE_CORE_GUEST_RESTORE_H
#define COMPUTE_CORE_GUEST_RESTORE_H

#include "core/guest/guest.h"
#include "pure/base/arena.h"

/* Checks the parameter `storage-map`, which may be NULL. Errors: ATL_E_INVALID it is ambiguous. */
enum atl_code compute_restore_check_map(const char *map, struct atl_arena *arena, struct atl_error *err);
/* Returns the storage for a volume that was on `origin`: the map's, or `storage`, or `origin`. Both may be
 * NULL. */
char *compute_restore_storage(const char *map, const char *storage, const char *origin,
                              struct atl_arena *arena);
/* True if the text of storage.cfg has the storage, enabled for the node and with this content type. */
bool compute_restore_storage_accepts(const char *storages, const char *storage, const char *node,
                                     const char *content);

/*
 * A restore that writes into the volumes of a guest's file first sets `unfinished-restore` there. The guest
 * then stays locked until a restore succeeds. `unfinished` is that setting, or NULL.
 */

/* Refuses to start or unlock such a guest. Errors: ATL_E_STATE. */
enum atl_code compute_restore_check_finished(const struct compute_guest_kind *kind, const char *unfinished,
                                             struct atl_error *err);
/* True if a restore may take over the lock of a guest that has no active task. */
bool compute_restore_passes_lock(const char *lock, const char *unfinished, bool is_in_place);
/* Returns the tags during a restore in place: the present and the given ones. style: see pure/guest/tags.h.
 * All may be NULL. */
char *compute_restore_interim_tags(const char *present, const char *given, const char *style,
                                   struct atl_arena *arena);

#endif
