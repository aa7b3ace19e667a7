/* Finds volumes that two storages show, for example through a symbolic link. */
#include "content/alias.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "core/identity.h"
#include "core/plan.h"
#include "files/files.h"
#include "files/tree.h"
#include "pure/base/text.h"
#include "pure/storage/storage_types.h"

static const char *identity_of(const struct storage_job *job, const struct storage_definition *storage,
                               struct atl_arena *arena)
{
    char *id = atl_arena_alloc(arena, ATL_DIGEST_SIZE);
    storage_identity(storage, job->agent->node, id);
    return id;
}

const char *storage_alias_place(const struct storage_job *job, const struct storage_definition *storage,
                                const struct storage_volume *volume, struct atl_arena *arena)
{
    const char *path = storage_volume_path(storage, volume, arena);
    struct stat folder;
    if (path == NULL || atl_storage_type_of(storage->type_name)->is_plugin)
        return atl_arena_format(arena, "%s/%s", identity_of(job, storage, arena), volume->file);
    if (storage_access_of(storage) == STORAGE_DEVICES ||
        stat(atl_arena_strndup(arena, path, (size_t)(strrchr(path, '/') - path)), &folder) != 0)
        return path;
    return atl_arena_format(arena, "%ju:%ju/%s", (uintmax_t)folder.st_dev, (uintmax_t)folder.st_ino,
                            volume->file);
}

static bool is_candidate(const struct storage_job *job, const struct storage_use *use)
{
    struct storage_volume volume;
    if (use->storage == NULL || use->storage == job->storage || atl_text_begins(use->key, "unused") ||
        !(use->storage->shared || strcmp(use->guest->node, job->agent->node) == 0))
        return false;
    return storage_volume_parse(use->volid, NULL, &volume, NULL) == ATL_OK &&
           volume.vmid == job->volume.vmid && strcmp(volume.file, job->volume.file) == 0;
}

struct storage_uses *storage_alias_candidates(struct storage_job *job)
{
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config};
    size_t kept = 0;
    if (job->volume.content != STORAGE_IMAGES && job->volume.content != STORAGE_ROOTDIR)
        return NULL;
    storage_read_uses(job->agent, job->volume.file, &uses);
    for (size_t i = 0; i < uses.count; i++)
        if (is_candidate(job, &uses.items[i]))
            uses.items[kept++] = uses.items[i];
    uses.count = kept;
    return kept > 0 ? atl_arena_copy(&job->arena, &uses, sizeof uses) : NULL;
}

/* The place of a device is in its settings. A folder may hang, so its storage must be active first. */
static const char *place_if_known(struct storage_job *job, const struct storage_definition *storage)
{
    const struct storage_driver *driver = NULL;
    const bool is_known = storage_access_of(storage) == STORAGE_DEVICES ||
                          (storage_is_on_node(storage, job->agent->node) &&
                           storage_driver_require(storage, &driver, NULL) == ATL_OK &&
                           driver->activate(storage, NULL) == ATL_OK);
    return is_known ? storage_alias_place(job, storage, &job->volume, &job->arena) : NULL;
}

static int open_folder_of_volume(struct storage_job *job, const struct storage_definition *storage)
{
    const char *path = storage_volume_path(storage, &job->volume, &job->arena);
    if (path == NULL || storage_access_of(storage) == STORAGE_DEVICES)
        return -1;
    return files_open(atl_arena_strndup(&job->arena, path, (size_t)(strrchr(path, '/') - path)),
                      O_PATH | O_DIRECTORY | O_CLOEXEC);
}

/*
 * Returns whether the folders of the volume on two storages are one, such as a share under two addresses. It
 * makes a folder with a new name in the first, and looks for that name in the second. A full storage accepts
 * no new folder, so the volume's inode decides there.
 */
static bool shares_folder(struct storage_job *job, const struct storage_definition *other)
{
    ATL_CLOSE_AT_EXIT int own = open_folder_of_volume(job, job->storage);
    ATL_CLOSE_AT_EXIT int second = own >= 0 ? open_folder_of_volume(job, other) : -1;
    struct stat first_file;
    struct stat second_file;
    char mark[NAME_MAX + 1];
    if (second < 0 || files_stat(own, job->volume.file, &first_file) != 0 ||
        files_stat(second, job->volume.file, &second_file) != 0)
        return false;
    files_temporary_name(mark, sizeof mark);
    if (files_mkdirat(own, mark, 0700) != 0)
        return first_file.st_ino == second_file.st_ino;
    const bool is_seen = files_exists(second, mark);
    (void)files_unlinkat(own, mark, AT_REMOVEDIR); /* the next start removes what stays */
    return is_seen;
}

/* Returns whether two storages of Ceph show one image: it has the same pool, size and time of creation. */
static bool shares_image(struct storage_job *job, const struct storage_definition *other)
{
    const Atoll__Storage__V1__Config *own = storage_settings(job->storage);
    const Atoll__Storage__V1__Config *second = storage_settings(other);
    struct storage_info first_image = {0};
    struct storage_info second_image = {0};
    if (!job->storage->type->is_ceph || other->type != job->storage->type ||
        storage_access_of(other) != STORAGE_DEVICES ||
        strcmp(own->pool ?: "rbd", second->pool ?: "rbd") != 0 ||
        strcmp(own->namespace_ ?: "", second->namespace_ ?: "") != 0)
        return false;
    return job->driver->inspect(job->storage, &job->volume, &first_image, NULL) == ATL_OK &&
           job->driver->inspect(other, &job->volume, &second_image, NULL) == ATL_OK &&
           first_image.ctime == second_image.ctime && first_image.size_bytes == second_image.size_bytes;
}

const struct storage_use *storage_alias_find(struct storage_job *job, const struct storage_uses *candidates)
{
    const char *place = candidates != NULL ? place_if_known(job, job->storage) : NULL;
    for (size_t i = 0; place != NULL && i < candidates->count; i++) {
        const struct storage_definition *other = candidates->items[i].storage;
        if (strcmp(identity_of(job, other, &job->arena), identity_of(job, job->storage, &job->arena)) == 0 &&
            strcmp(other->dirs[STORAGE_IMAGES], job->storage->dirs[STORAGE_IMAGES]) == 0)
            return &candidates->items[i]; /* two mounts of one share can have different devices */
        const char *other_place = place_if_known(job, other);
        if (other_place != NULL &&
            (strcmp(other_place, place) == 0 || shares_folder(job, other) || shares_image(job, other)))
            return &candidates->items[i];
    }
    return NULL;
}
