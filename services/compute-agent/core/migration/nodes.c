/* Finds the nodes that can run a guest. */
#include "core/migration/nodes.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/storage.atl.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "pure/storage/storage_types.h"

const struct compute_move_storage_config *compute_move_storage_configs(const char *text,
                                                                       struct atl_arena *arena,
                                                                       size_t *ret_count)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    size_t used = 0;
    *ret_count = 0;
    if (atl_sections_decode(&atl_msg_storage_v1_Entry, "type", "storage", text, strlen(text), arena,
                            &sections, &count, NULL) != ATL_OK)
        return NULL;
    struct compute_move_storage_config *storages =
        atl_arena_array(arena, struct compute_move_storage_config, count + 1);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Storage__V1__Entry *entry = (const Atoll__Storage__V1__Entry *)sections[i].message;
        const Atoll__Storage__V1__Config *config = entry->config;
        if (entry->storage == NULL || entry->type == NULL)
            continue;
        storages[used++] = (struct compute_move_storage_config){
            .storage = entry->storage,
            .nodes = config != NULL ? config->nodes : NULL,
            .stream = atl_storage_type_of(entry->type)->stream,
            .has_devices = atl_storage_kind_has_devices(atl_storage_type_of(entry->type)->kind),
            .has_chains = config != NULL && config->snapshot_as_volume_chain,
            .shared = atl_storage_type_of(entry->type)->is_shared ||
                      (config != NULL && config->has_shared && config->shared),
            .disabled = config != NULL && config->has_disable && config->disable};
    }
    *ret_count = used;
    return storages;
}

static const struct compute_move_storage_config *find_storage(
    const struct compute_move_storage_config *storages, size_t count, const char *storage)
{
    for (size_t i = 0; storage != NULL && i < count; i++)
        if (strcmp(storages[i].storage, storage) == 0)
            return &storages[i];
    return NULL;
}

bool compute_move_shared(const struct compute_move_storage_config *storages, size_t count,
                         const char *storage)
{
    const struct compute_move_storage_config *found = find_storage(storages, count, storage);
    return found != NULL && found->shared;
}

bool compute_move_keeps_snapshots(const struct compute_move_storage_config *storages, size_t count,
                                  const struct compute_move_volume *volume)
{
    const struct compute_move_storage_config *found = find_storage(storages, count, volume->storage);
    const bool is_qcow2 = volume->format != NULL && strcmp(volume->format, "qcow2") == 0;
    return found != NULL && (found->has_devices || (found->has_chains && is_qcow2));
}

/* Layers stay on their storage. So do the snapshots of a device, also as copies. */
bool compute_move_reports_snapshots(const Atoll__Storage__V1__VolumeInfo *info)
{
    return info->snapshots != NULL && (strcmp(info->snapshots, "native") == 0 ||
                                       strcmp(info->snapshots, "chain") == 0 || info->grows_outside);
}

const char *compute_move_stream(const struct compute_move_storage_config *storages, size_t count,
                                const struct compute_move_volume *volume)
{
    const struct compute_move_storage_config *found = find_storage(storages, count, volume->storage);
    const char *ending = strrchr(volume->volid, '.');
    const bool is_image = ending != NULL && (strcmp(ending, ".qcow2") == 0 || strcmp(ending, ".vmdk") == 0);
    return found != NULL && !is_image ? found->stream : NULL;
}

const char **compute_move_unavailable(const struct compute_move_volume *volumes, size_t volume_count,
                                      const struct compute_move_storage_config *storages,
                                      size_t storage_count, const char *node, struct atl_arena *arena)
{
    const char **missing = atl_arena_array(arena, const char *, volume_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < volume_count; i++) {
        const struct compute_move_storage_config *found =
            find_storage(storages, storage_count, volumes[i].storage);
        bool known = volumes[i].storage == NULL;
        for (size_t k = 0; !known && k < count; k++)
            known = strcmp(missing[k], volumes[i].storage) == 0;
        bool fits = found != NULL && !found->disabled &&
                    (found->nodes == NULL || compute_list_has(found->nodes, node));
        if (!known && !fits)
            missing[count++] = volumes[i].storage;
    }
    missing[count] = NULL;
    return missing;
}
