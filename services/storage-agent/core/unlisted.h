/* Finds the disks that no guest uses, for `atoll cluster check`. */
#ifndef STORAGE_CORE_UNLISTED_H
#define STORAGE_CORE_UNLISTED_H

#include "atoll/cluster/v1/check.pb-c.h"
#include "core/uses.h"

/* Begin with {.uses}. The results live in its arena. */
struct storage_unlisted {
    const struct storage_uses *uses;
    const char **keys; /* of the disks that are used */
    size_t key_count;
    size_t key_capacity;
    bool is_sorted;
    Atoll__Cluster__V1__UnlistedVolume **found;
    size_t count;
    size_t capacity;
};

/* Notes the content of a guest's record of replicas. Call it before storage_unlisted_add(). */
void storage_unlisted_read_replicas(struct storage_unlisted *unlisted, const void *bytes, size_t size);
/* Adds the disks of a node's reply that nothing uses. */
void storage_unlisted_add(struct storage_unlisted *unlisted, const char *node,
                          const Atoll__Cluster__V1__InspectReply *reply);
/* Puts the result into the reply, sorted and with each shared disk once. */
void storage_unlisted_finish(struct storage_unlisted *unlisted, Atoll__Cluster__V1__GuestCheckReply *reply);

#endif
