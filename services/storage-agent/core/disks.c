/* Decides which guests and storages lie on a folder, volume group or pool, and plans its storage. */
#include "core/disks.h"

#include <string.h>

#include "atoll/disk/v1/disk.atl.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/codec/codec.h"
#include "pure/storage/storage_types.h"

static bool is_equal(const char *text, const char *other)
{
    return text != NULL && other != NULL && strcmp(text, other) == 0;
}

static bool is_below(const char *path, const char *top)
{
    const size_t length = strlen(top);
    return path != NULL && strncmp(path, top, length) == 0 && (path[length] == '\0' || path[length] == '/');
}

static bool is_folder(const struct storage_place *place)
{
    return atl_storage_type_of(place->type)->kind == ATL_STORAGE_FOLDER;
}

static bool has_datasets(const struct storage_place *place)
{
    return atl_storage_type_of(place->type)->has_datasets;
}

/* Returns the folder in which its files or devices appear. */
static const char *folder_of(const struct storage_place *place, struct atl_arena *arena)
{
    if (is_folder(place))
        return atl_arena_format(arena, "/mnt/pve/%s", place->name);
    return atl_arena_format(arena, has_datasets(place) ? "/%s" : "/dev/%s", place->name);
}

static bool holds_storage(const struct storage_place *place, const struct storage_definition *storage,
                          struct atl_arena *arena)
{
    const Atoll__Storage__V1__Config *settings = storage_settings(storage);
    if (has_datasets(place) && is_equal(storage->type_name, place->type))
        return is_below(settings->pool, place->name);
    if (has_datasets(place) || is_folder(place))
        return is_below(storage->path, folder_of(place, arena));
    if (atl_storage_type_of(place->type)->kind == ATL_STORAGE_GROUP)
        return is_equal(settings->vgname, place->name);
    return is_equal(settings->vgname, place->group) && is_equal(settings->thinpool, place->name);
}

/* A pool's file systems can be mounted anywhere, so the worker also gets the folders that guests use. */
static const char *path_to_protect(const struct storage_use *use, const char *node,
                                   const struct storage_place *removed)
{
    const bool is_here = is_equal(use->guest->node, node);
    if (is_here && removed != NULL && has_datasets(removed))
        return use->storage != NULL ? use->storage->path : use->volid;
    /* The guest of another node can name a disk of a SAN only by its id. */
    return is_below(use->volid, is_here ? "/dev" : "/dev/disk/by-id") ? use->volid : NULL;
}

void storage_disks_protect(const struct storage_uses *uses, const char *node,
                           const struct storage_place *removed, Atoll__Disk__V1__Job *job)
{
    size_t capacity = 0;
    for (size_t i = 0; i < uses->count; i++) {
        const struct storage_use *use = &uses->items[i];
        const char *path = path_to_protect(use, node, removed);
        if (path == NULL)
            continue;
        auto label = pb_disk_label_new(uses->arena);
        pb_disk_label_set_device(label, path);
        label->text =
            atl_arena_format(uses->arena, "guest %" PRIu32 " uses it as %s", use->guest->vmid, use->key);
        pb_disk_job_add_guests(job, uses->arena, &capacity, label);
    }
    for (size_t i = 0; i < uses->config->count; i++) {
        const struct storage_definition *storage = &uses->config->storages[i];
        const char *group = storage_settings(storage)->vgname;
        if (group != NULL && (storage->shared || storage_is_on_node(storage, node)) &&
            (removed == NULL || !holds_storage(removed, storage, uses->arena)))
            pb_disk_job_add_groups(job, uses->arena, NULL, group);
    }
}

bool storage_place_holds(const struct storage_place *place, const struct storage_definition *storage,
                         struct atl_arena *arena)
{
    return (storage->shared || storage_is_on_node(storage, place->node)) &&
           holds_storage(place, storage, arena);
}

enum atl_code storage_place_check_unused(const struct storage_place *place, const struct storage_uses *uses,
                                         struct atl_error *err)
{
    const char *folder = folder_of(place, uses->arena);
    const char *zvols = atl_arena_format(uses->arena, "/dev/zvol/%s", place->name);
    for (size_t i = 0; i < uses->count; i++) {
        const struct storage_use *use = &uses->items[i];
        const bool reaches =
            is_equal(use->guest->node, place->node) || (use->storage != NULL && use->storage->shared);
        const bool lies_there =
            use->storage != NULL
                ? holds_storage(place, use->storage, uses->arena)
                : is_below(use->volid, folder) || (has_datasets(place) && is_below(use->volid, zvols));
        if (reaches && lies_there)
            return atl_fail(err, ATL_E_STATE, NULL,
                            ATL_CODED("file-in-use", "'%s' is in use: guest %" PRIu32 " has '%s' as %s"),
                            place->name, use->guest->vmid, use->volid, use->key);
    }
    for (size_t i = 0; i < uses->config->count; i++) {
        const struct storage_definition *storage = &uses->config->storages[i];
        if (storage_place_holds(place, storage, uses->arena))
            ATL_TRY(storage_check_may_delete(storage, err));
    }
    return ATL_OK;
}

static bool is_own_storage(const struct storage_place *place, const struct storage_definition *storage,
                           struct atl_arena *arena)
{
    return storage != NULL && is_equal(storage->type_name, place->type) &&
           holds_storage(place, storage, arena);
}

static void plan_nodes(const struct storage_place *place, const struct atl_list *nodes,
                       struct atl_arena *arena, Atoll__Disk__V1__Work *work)
{
    work->update = pb_storage_update_request_new(arena);
    work->update->config = pb_storage_config_new(arena);
    work->update->config->nodes = atl_list_to_text(nodes, arena);
    pb_storage_update_request_set_storage(work->update, place->name);
}

static Atoll__Storage__V1__Config *settings_of(const struct storage_place *place, struct atl_arena *arena)
{
    auto settings = pb_storage_config_new(arena);
    pb_storage_config_set_nodes(settings, place->node);
    pb_storage_config_set_content(settings, "images,rootdir");
    if (is_folder(place)) {
        pb_storage_config_set_path(settings, folder_of(place, arena));
        pb_storage_config_set_is_mountpoint(settings, "1");
        pb_storage_config_set_content(settings, "backup,images,import,iso,rootdir,snippets,vztmpl");
    } else if (has_datasets(place)) {
        pb_storage_config_set_pool(settings, place->name);
    } else {
        pb_storage_config_set_vgname(settings, place->name);
        pb_storage_config_set_thinpool(settings, place->group != NULL ? place->name : NULL);
    }
    return settings;
}

enum atl_code storage_place_plan_add(const struct storage_place *place, const struct storage_config *config,
                                     struct atl_arena *arena, Atoll__Disk__V1__Work *work,
                                     struct atl_error *err)
{
    const struct storage_definition *storage = storage_config_find(config, place->name);
    if (storage == NULL) {
        work->create = pb_storage_create_request_new(arena);
        work->create->config = settings_of(place, arena);
        pb_storage_create_request_set_storage(work->create, place->name);
        pb_storage_create_request_set_type(work->create, place->type);
        return ATL_OK;
    }
    if (!is_own_storage(place, storage, arena) || storage->shared)
        return atl_fail(err, ATL_E_EXISTS, "name",
                        ATL_CODED("storage-exists", "storage '%s' already exists with other settings"),
                        place->name);
    if (storage_is_on_node(storage, place->node))
        return ATL_OK;
    struct atl_list nodes = atl_list_from_text(storage->nodes, arena);
    atl_list_add(&nodes, place->node, arena);
    plan_nodes(place, &nodes, arena, work);
    return ATL_OK;
}

void storage_place_plan_removal(const struct storage_place *place, const struct storage_config *config,
                                struct atl_list nodes, struct atl_arena *arena, Atoll__Disk__V1__Work *work)
{
    const struct storage_definition *storage = storage_config_find(config, place->name);
    if (!is_own_storage(place, storage, arena) || !storage_is_on_node(storage, place->node))
        return;
    if (storage->nodes != NULL)
        nodes = atl_list_from_text(storage->nodes, arena);
    atl_list_remove(&nodes, place->node);
    if (nodes.count > 0 && !storage->shared) {
        plan_nodes(place, &nodes, arena, work);
        return;
    }
    work->remove = pb_storage_delete_request_new(arena);
    pb_storage_delete_request_set_storage(work->remove, place->name);
}

static void describe_removed_place(const Atoll__Disk__V1__Job *job, struct atl_preview *preview)
{
    if (is_equal(job->action, "zfsremove"))
        atl_preview_add_named(preview, ATL_PREVIEW_LOST, "pool", job->name);
    if (is_equal(job->action, "dirremove") && job->wipes)
        atl_preview_add_named(preview, ATL_PREVIEW_LOST, "folder", job->name);
    if (is_equal(job->action, "dirremove") && !job->wipes)
        atl_preview_add_named(preview, ATL_PREVIEW_CHANGES, "folder-unmounted", job->name);
    if (is_equal(job->action, "lvmthinremove"))
        atl_preview_add_named(preview, ATL_PREVIEW_CHANGES, "empty-thin-pool", job->name);
    if (is_equal(job->action, "lvmremove") || (job->volume_group != NULL && job->wipes))
        atl_preview_add_named(preview, ATL_PREVIEW_CHANGES, "empty-group", job->volume_group ?: job->name);
}

void storage_disks_describe(const Atoll__Disk__V1__Work *work, struct atl_preview *preview)
{
    describe_removed_place(work->job, preview);
    for (size_t i = 0; i < work->n_disks; i++) {
        const Atoll__Disk__V1__Disk *disk = work->disks[i];
        for (size_t k = 0; is_equal(work->job->action, "wipedisk") && k < disk->n_contents; k++)
            atl_preview_add_removed(preview, (struct atl_preview_item){.code = "device-content",
                                                                       .name = disk->devpath,
                                                                       .before = disk->contents[k]});
        atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                        (struct atl_preview_item){
                            .code = "device-wiped", .name = disk->devpath, .size_bytes = disk->size});
    }
    if (work->remove != NULL || work->update != NULL)
        atl_preview_add_named(preview, ATL_PREVIEW_CHANGES,
                              work->remove != NULL ? "storage" : "storage-leaves-node", work->job->name);
}

char *storage_pool_tree(const Atoll__Disk__V1__PoolStatus *pool, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    uint32_t depth = 0;
    atl_buf_char(&text, '[');
    for (size_t i = 0; i < pool->n_members; i++) {
        const uint32_t next = i + 1 < pool->n_members ? pool->members[i + 1]->depth : 0;
        atl_json_encode(&atl_msg_disk_v1_Member, &pool->members[i]->base, &text, NULL);
        if (next > depth) {
            text.length--; /* the closing brace */
            atl_buf_text(&text, ",\"children\":[");
            depth++;
            continue;
        }
        for (; depth > next; depth--)
            atl_buf_text(&text, "]}");
        atl_buf_text(&text, i + 1 < pool->n_members ? "," : "");
    }
    return atl_arena_format(arena, "%s]", text.data);
}
