/* Disks that no guest uses; see unlisted.h. */
#include "core/unlisted.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/check.msg.h"
#include "core/plan.h"
#include "pure/base/array.h"
#include "pure/storage/replica_record.h"
#include "pure/storage/volid.h"

constexpr int UNLISTED_MAX = 1000;

/* The path, and for a local storage also the node. NULL if the id is invalid. */
static const char *key_of(const struct storage_uses *uses, const char *node, const char *volid)
{
    struct storage_volume volume;
    if (storage_volume_parse(volid, NULL, &volume, NULL) != ATL_OK)
        return NULL;
    const struct storage_definition *storage = storage_config_find(uses->config, volume.storage);
    if (storage == NULL)
        return NULL;
    return atl_arena_format(uses->arena, "%s %s", storage->shared ? "" : node,
                            storage_volume_path(storage, &volume, uses->arena));
}

/* Stands for all volumes of a guest. */
static const char *key_of_owner(uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu32, vmid);
}

static bool has_key(const struct storage_unlisted *unlisted, const char *key)
{
    return bsearch(&key, unlisted->keys, unlisted->key_count, sizeof key, atl_compare_texts) != NULL;
}

static void add_key(struct storage_unlisted *unlisted, const char *key)
{
    if (key == NULL)
        return;
    ATL_APPEND(unlisted->uses->arena, unlisted->keys, unlisted->key_count, &unlisted->key_capacity, key);
}

void storage_unlisted_read_replicas(struct storage_unlisted *unlisted, const void *bytes, size_t size)
{
    const Atoll__Replication__V1__Record *record = atl_replica_read(bytes, size, unlisted->uses->arena);
    for (size_t i = 0; record != NULL && i < record->n_replica; i++)
        for (size_t k = 0; k < record->replica[i]->n_disk; k++)
            add_key(unlisted,
                    key_of(unlisted->uses, record->replica[i]->node, record->replica[i]->disk[k]->volid));
}

static void index_uses(struct storage_unlisted *unlisted)
{
    const struct storage_uses *uses = unlisted->uses;
    for (size_t i = 0; i < uses->count; i++) {
        const struct storage_use *use = &uses->items[i];
        const char *node = use->storage != NULL && use->storage->shared ? "" : use->guest->node;
        add_key(unlisted, atl_arena_format(uses->arena, "%s %s", node, use->path));
        if (use->storage == NULL) /* a path, which may lie on a shared storage */
            add_key(unlisted, atl_arena_format(uses->arena, " %s", use->path));
        if (use->parent != NULL)
            add_key(unlisted, atl_arena_format(uses->arena, "%s %s", node, use->parent));
    }
    for (size_t i = 0; i < uses->guest_count; i++)
        if (uses->guests[i]->gets_volumes)
            add_key(unlisted, key_of_owner(uses->guests[i]->vmid, uses->arena));
    add_key(unlisted, ""); /* the array must exist */
    qsort(unlisted->keys, unlisted->key_count, sizeof *unlisted->keys, atl_compare_texts);
    unlisted->is_sorted = true;
}

void storage_unlisted_add(struct storage_unlisted *unlisted, const char *node,
                          const Atoll__Cluster__V1__InspectReply *reply)
{
    struct atl_arena *arena = unlisted->uses->arena;
    if (!unlisted->is_sorted)
        index_uses(unlisted);
    for (size_t i = 0; i < reply->n_disk; i++) {
        const char *key = key_of(unlisted->uses, node, reply->disk[i]);
        if (key == NULL || has_key(unlisted, key) ||
            has_key(unlisted, key_of_owner(atl_volid_owner(reply->disk[i]), arena)))
            continue;
        auto volume = pb_cluster_unlisted_volume_new(arena);
        pb_cluster_unlisted_volume_copy_node(volume, arena, node);
        pb_cluster_unlisted_volume_copy_volid(volume, arena, reply->disk[i]);
        ATL_APPEND(arena, unlisted->found, unlisted->count, &unlisted->capacity, volume);
    }
}

static int by_volume(const void *a, const void *b)
{
    const Atoll__Cluster__V1__UnlistedVolume *left = *(Atoll__Cluster__V1__UnlistedVolume *const *)a;
    const Atoll__Cluster__V1__UnlistedVolume *right = *(Atoll__Cluster__V1__UnlistedVolume *const *)b;
    const int order = strcmp(left->volid, right->volid);
    return order != 0 ? order : strcmp(left->node, right->node);
}

void storage_unlisted_finish(struct storage_unlisted *unlisted, Atoll__Cluster__V1__GuestCheckReply *reply)
{
    const char *last = "";
    if (unlisted->count == 0)
        return;
    qsort(unlisted->found, unlisted->count, sizeof(void *), by_volume);
    reply->unlisted = unlisted->found;
    for (size_t i = 0; i < unlisted->count && reply->n_unlisted < UNLISTED_MAX; i++) {
        const char *key = key_of(unlisted->uses, unlisted->found[i]->node, unlisted->found[i]->volid);
        atl_assert(key != NULL);
        if (strcmp(key, last) != 0)
            reply->unlisted[reply->n_unlisted++] = unlisted->found[i];
        last = key;
    }
}
