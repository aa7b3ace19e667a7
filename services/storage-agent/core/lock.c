/* Decides who may take the lock of a shared storage; see worker/lock.h. */
#include "core/lock.h"

#include <string.h>

const char *storage_lock_name(const struct storage_definition *storage, struct atl_arena *arena)
{
    const char *group = storage_settings(storage)->vgname;
    return group != NULL ? atl_arena_format(arena, "group-%.100s", group)
                         : atl_arena_format(arena, "storage-%s", storage->id);
}

const char *storage_lock_path(const struct storage_definition *storage, struct atl_arena *arena)
{
    return atl_arena_format(arena, ".state/storage/lock/%s", storage_lock_name(storage, arena));
}

bool storage_verb_needs_lock(enum atl_worker_verb verb)
{
    return verb != ATL_VERB_LIST && verb != ATL_VERB_INSPECT && verb != ATL_VERB_ACTIVATE &&
           verb != ATL_VERB_DEACTIVATE && verb != ATL_VERB_WIPE;
}

bool storage_node_is_watched(const struct storage_fencing *fencing, const char *boot)
{
    const Atoll__Ha__V1__NodeLock *lock = fencing->lock;
    const Atoll__Ha__V1__Heartbeat *heartbeat = fencing->heartbeat;
    if (lock == NULL || heartbeat == NULL || fencing->record == NULL || lock->boot == NULL)
        return false;
    return !lock->fenced && !fencing->record->fenced && heartbeat->armed &&
           heartbeat->incarnation == lock->incarnation && strcmp(lock->boot, boot) == 0;
}

bool storage_lock_is_available(const Atoll__Storage__V1__StorageLock *held, const char *node,
                               const Atoll__Ha__V1__NodeRecord *holder)
{
    return held == NULL || strcmp(held->node, node) == 0 ||
           (held->is_watched && holder != NULL && holder->fenced);
}
