/* Finds the nodes that can access a guest's disks. */
#include "core/disks.h"

#include <string.h>

#include "atoll/storage/v1/storage.atl.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "core/config.h"
#include "pure/base/array.h"
#include "pure/base/coded.h"
#include "pure/codec/guest_file.h"
#include "pure/storage/storage_types.h"

struct crm_storages crm_storages_read(const char *text, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    struct crm_storages storages = {.count = 0};
    if (text == NULL || atl_sections_decode(&atl_msg_storage_v1_Entry, "type", "storage", text, strlen(text),
                                            arena, &sections, &count, NULL) != ATL_OK)
        return storages;
    struct crm_storage *storage = atl_arena_array(arena, struct crm_storage, count + 1);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Storage__V1__Entry *entry = (const Atoll__Storage__V1__Entry *)sections[i].message;
        const Atoll__Storage__V1__Config *config = entry->config;
        if (entry->storage == NULL || entry->type == NULL)
            continue;
        storage[storages.count++] = (struct crm_storage){
            .name = entry->storage,
            .nodes = config != NULL ? config->nodes : NULL,
            .shared = atl_storage_type_of(entry->type)->is_shared || (config != NULL && config->shared)};
    }
    storages.storage = storage;
    return storages;
}

/* --- disks in a guest's configuration --- */

struct lookup_op {
    const struct crm_storages *storages;
    struct atl_arena *arena;
    Atoll__Ha__V1__GuestView *guest;
    const struct atl_guest_volume *disk; /* the one in question */
    bool is_inactive;                    /* its storage, on some node */
};

static struct crm_storage *find_storage(const struct crm_storages *storages, const char *name)
{
    return ATL_FIND(storages->storage, storages->count, name, name);
}

void crm_storages_report(struct crm_storages *storages, const char *name, const char *node, bool is_active,
                         struct atl_arena *arena)
{
    struct crm_storage *storage = find_storage(storages, name);
    if (storage == NULL)
        return;
    if (!is_active)
        storage->has_failed = true;
    else if (storage->active_on == NULL)
        storage->active_on = node;
    else
        storage->active_on = atl_arena_format(arena, "%s,%s", storage->active_on, node);
}

void crm_storages_judge_replica(struct crm_storages *storages, const Atoll__Replication__V1__JobState *job,
                                int64_t seen, struct atl_arena *arena)
{
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(storages->replicas, job->target);
    if (replica == NULL || job->max_age_s <= 0)
        return;
    const int64_t newest = replica->time > job->last_sync ? replica->time : job->last_sync;
    if (seen > newest && (uint64_t)seen - (uint64_t)newest > (uint64_t)job->max_age_s)
        atl_list_add(&storages->stale, replica->node, arena);
}

/* A node has a local volume if it has the original, or a complete replica that is not too old. */
static bool has_volume(const struct lookup_op *lookup_op, const char *node, const char *volume)
{
    const Atoll__Replication__V1__Record *replicas = lookup_op->storages->replicas;
    return strcmp(node, lookup_op->guest->node) == 0 ||
           (atl_replica_serves(replicas, node, volume) && !atl_list_has(&lookup_op->storages->stale, node));
}

static struct atl_coded_text describe_cause(const struct lookup_op *lookup_op, const char *list,
                                            const char *volume)
{
    const char *state = "is a path of the host without shared=1";
    if (lookup_op->is_inactive)
        state = "is on a storage that is inactive on the other nodes";
    else if (list != NULL)
        state = "is on a storage that the other nodes do not have";
    else if (lookup_op->storages->stale.count > 0 && volume[0] != '/')
        state = "has a replica that is too old, because its replication job does not succeed";
    else if (volume[0] != '/')
        state = atl_replica_why_unserved(lookup_op->storages->replicas, volume,
                                         lookup_op->disk->skips_replication);
    return atl_coded_format(lookup_op->arena, ATL_CODED("tie-disk", "%s (%s) %s"), lookup_op->disk->key,
                            volume, state);
}

/* Keeps only the nodes in `list`; NULL keeps the nodes that have the local volume. */
static void restrict_nodes(struct lookup_op *lookup_op, const char *storage, const char *list,
                           const char *volume)
{
    Atoll__Ha__V1__GuestView *guest = lookup_op->guest;
    size_t kept = 0;
    for (size_t i = 0; i < guest->n_disk_node; i++)
        if (list != NULL ? crm_list_has(list, guest->disk_node[i])
                         : has_volume(lookup_op, guest->disk_node[i], volume))
            guest->disk_node[kept++] = guest->disk_node[i];
    if (kept < guest->n_disk_node)
        guest->disks_on = atl_arena_format(lookup_op->arena, "'%s'", storage);
    const bool has_no_other = kept == 0 || (kept == 1 && strcmp(guest->disk_node[0], guest->node) == 0);
    if (kept < guest->n_disk_node && has_no_other && guest->disks_cause == NULL) {
        const struct atl_coded_text cause = describe_cause(lookup_op, list, volume);
        guest->disks_cause = cause.text;
        guest->disks_coding = cause.coding;
    }
    guest->n_disk_node = kept;
}

static void index_disk(struct lookup_op *lookup_op)
{
    const char *volume = lookup_op->disk->volume;
    const char *colon = strchr(volume, ':');
    lookup_op->is_inactive = false;
    if (volume[0] == '/') {
        if (!lookup_op->disk->is_shared)
            restrict_nodes(lookup_op, volume, NULL, volume);
        return;
    }
    if (colon == NULL) /* a drive without a medium */
        return;
    const char *name = atl_arena_strndup(lookup_op->arena, volume, (size_t)(colon - volume));
    const struct crm_storage *storage = find_storage(lookup_op->storages, name);
    lookup_op->is_inactive = storage != NULL && storage->shared && storage->has_failed;
    if (storage == NULL || !storage->shared)
        restrict_nodes(lookup_op, name, NULL, volume);
    else if (storage->has_failed)
        restrict_nodes(lookup_op, name, storage->active_on ?: "", volume);
    else if (storage->nodes != NULL)
        restrict_nodes(lookup_op, name, storage->nodes, volume);
}

void crm_disks_index(const struct crm_storages *storages, const char *config, const char *const *nodes,
                     size_t node_count, struct atl_arena *arena, Atoll__Ha__V1__GuestView *guest)
{
    struct lookup_op lookup_op = {.storages = storages, .arena = arena, .guest = guest};
    guest->disk_node = atl_arena_array(arena, char *, node_count + 1);
    for (size_t i = 0; i < node_count; i++)
        guest->disk_node[guest->n_disk_node++] = (char *)(uintptr_t)nodes[i];
    const struct atl_guest_volumes volumes = atl_guest_volumes_read(config, strlen(config), arena);
    for (size_t i = 0; i < volumes.count; i++) {
        lookup_op.disk = &volumes.items[i];
        if (lookup_op.disk->section[0] == '\0' && atl_volume_is_attached(lookup_op.disk->role))
            index_disk(&lookup_op);
    }
    if (guest->disks_on == NULL)
        guest->n_disk_node = 0;
}
