/* Runs requests as jobs: the loop reads the tree, and a pool thread does the blocking work; see storage.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/server.h"
#include "bin_use.h"
#include "core/chain.h"
#include "core/lun.h"
#include "core/secrets.h"
#include "drivers/mounted.h"
#include "pure/base/array.h"
#include "pure/codec/guest_file.h"
#include "storage.h"
#include "task/request.h"
#include "tree/cache_text.h"
#include "volumes/bin.h"
#include "worker/worker.h"

/* Each request to storage-worker has the credential, so a changed one takes effect at once. */
static void read_credential(const struct storage_agent *agent, struct storage_definition *storage,
                            struct atl_arena *arena)
{
    const char *path =
        storage_credential_path(storage->type_name, storage->id, storage_settings(storage), arena);
    const struct atl_file *file = path != NULL ? atl_tree_cache_get(agent->tree_cache, path) : NULL;
    storage->secrets.credential =
        file != NULL ? storage_credential_read(storage->type_name, file->bytes, file->size, arena) : "";
}

enum atl_code storage_read_config(const struct storage_agent *agent, struct atl_arena *arena,
                                  struct storage_config *ret_config, struct atl_error *err)
{
    if (!atl_tree_cache_ready(agent->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the storage-agent is waiting for config-store, try again");
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, "storage.cfg");
    size_t size = file != NULL ? file->size : 0;
    /* Copy the text, because the tree cache may change while a thread reads it. */
    const char *text = size > 0 ? atl_arena_copy(arena, file->bytes, size) : NULL;
    ATL_TRY(storage_config_read(text, size, arena, ret_config, err));
    for (size_t i = 0; i < ret_config->count; i++)
        read_credential(agent, &ret_config->storages[i], arena);
    return ATL_OK;
}

struct storage_job *storage_job_new(struct storage_agent *agent, struct atl_request *request,
                                    const ProtobufCMessage *input, const char *node)
{
    struct storage_job *job = atl_new0(struct storage_job);
    job->agent = agent;
    job->request = request;
    job->input = input;
    if (node != NULL && strcmp(node, agent->node) != 0)
        job->code =
            atl_fail(&job->err, ATL_E_UNAVAILABLE, "node", "this is node '%s', not '%s'", agent->node, node);
    if (job->code == ATL_OK)
        job->code = storage_read_config(agent, &job->arena, &job->config, &job->err);
    if (job->code == ATL_OK)
        return job;
    storage_job_fail(job);
    return NULL;
}

void storage_job_warn(struct storage_job *job)
{
    static const char *const any[] = {"Datastore.Audit", "Datastore.Allocate", NULL};
    struct atl_warnings warnings = {.arena = &job->arena, .file = "storage.cfg"};
    const struct atl_principal *principal = atl_request_principal(job->request);
    if (atl_authorizer_require(job->agent->authorizer, principal, "/storage", any, NULL) != ATL_OK)
        return;
    atl_tree_cache_warn(atl_tree_cache_get(job->agent->tree_cache, warnings.file), job->request);
    storage_config_check(&job->config, &warnings);
    for (size_t i = 0; i < warnings.count; i++)
        atl_request_warn(job->request, "%s", warnings.items[i].text);
}

void storage_job_free(struct storage_job *job)
{
    if (job->creates_storage) {
        job->agent->secrets.creations--;
        storage_secrets_request_sweep(job->agent);
    }
    atl_arena_done(&job->arena);
    free(job);
}

void storage_job_fail(struct storage_job *job)
{
    atl_assert(job->err.code != ATL_OK);
    if (job->request != NULL)
        atl_request_fail(job->request, &job->err, job->errors.count > 0 ? &job->errors : NULL);
    storage_job_free(job);
}

void storage_job_end(struct storage_job *job)
{
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    if (job->request != NULL) {
        atl_assert(job->output != NULL);
        (void)atl_request_reply(job->request, job->output);
    }
    storage_job_free(job);
}

static void run_job(struct atl_pool_job *pool_job)
{
    struct storage_job *job = (struct storage_job *)pool_job;
    job->act(job);
    storage_mounted_leave();
}

static void on_job_done(struct atl_pool_job *pool_job)
{
    struct storage_job *job = (struct storage_job *)pool_job;
    if (pool_job->dropped)
        job->code =
            atl_fail(&job->err, ATL_E_UNAVAILABLE, NULL, "the storage-agent is being stopped, try again");
    if (job->finish != NULL)
        job->finish(job);
    else
        storage_job_end(job);
}

void storage_job_expect_zeros(struct storage_job *job, uint64_t size_bytes)
{
    struct storage_usage usage = {0};
    if (size_bytes > (uint64_t)1 << 30 && storage_access_of(job->storage) == STORAGE_DEVICES &&
        storage_health_peek(job->storage, &usage) && !usage.is_zeroed)
        job->pool = job->agent->clone_pool;
}

void storage_job_submit(struct storage_job *job, void (*act)(struct storage_job *job))
{
    job->act = act;
    job->pool_job.run = run_job;
    job->pool_job.done = on_job_done;
    struct atl_error err = {0};
    bool is_slow = job->is_slow || (job->driver != NULL && job->driver->is_backup_server);
    if (is_slow || job->driver == NULL) /* a job without a driver may visit all storages */
        storage_read_secrets(job->agent, &job->config, &job->arena);
    is_slow = is_slow || (job->driver != NULL && job->driver->is_import_server);
    struct atl_pool *usual = is_slow ? job->agent->backup_pool : job->agent->pool;
    job->pool_job.dropped = usual == NULL; /* a job may go on to its next step while the agent stops */
    if (usual != NULL && atl_pool_add(job->pool ?: usual, &job->pool_job, &err) == ATL_OK)
        return; /* the pool now owns the job */
    job->code = err.code;
    job->err = err;
    on_job_done(&job->pool_job);
}

enum atl_code storage_job_storage(struct storage_job *job, const char *id, enum storage_content content)
{
    job->code = storage_config_require(&job->config, id, &job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_check_usable(job->storage, job->agent->node, content, "content", &job->err);
    if (job->code == ATL_OK)
        job->code = storage_driver_require(job->storage, &job->driver, &job->err);
    return job->code;
}

enum atl_code storage_job_volume(struct storage_job *job, const char *storage, const char *volume,
                                 const char *field)
{
    if (storage == NULL || volume[strcspn(volume, ":/")] == ':') {
        job->code = storage_volume_parse(volume, field, &job->volume, &job->err);
        if (job->code == ATL_OK && storage != NULL && strcmp(storage, job->volume.storage) != 0)
            job->code = atl_fail(&job->err, ATL_E_INVALID, field, "volume '%s' is not on storage '%s'",
                                 volume, storage);
    } else {
        job->code = storage_volume_parse_name(volume, field, &job->volume, &job->err);
        (void)atl_copy(job->volume.storage, sizeof job->volume.storage, storage);
    }
    if (job->code != ATL_OK)
        return job->code;
    if (storage_job_storage(job, job->volume.storage, STORAGE_CONTENTS) == ATL_OK &&
        (job->driver->is_import_server ||
         job->driver->is_backup_server != storage_volume_is_store_backup(&job->volume) ||
         (job->volume.is_plain && job->volume.format == STORAGE_QCOW2 &&
          !storage_type_has_chains(job->storage->type_name)) ||
         (job->volume.is_plain && job->volume.format == STORAGE_SUBVOL &&
          (job->storage->formats & 1U << STORAGE_SUBVOL) == 0) ||
         (storage_stream_of(job->storage, &job->volume) != NULL &&
          !storage_volume_names_owner(&job->volume)) ||
         storage_volume_is_lun(&job->volume) != storage_type_has_luns(job->storage->type_name) ||
         job->volume.is_plain != (storage_access_of(job->storage) == STORAGE_DEVICES)))
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, field, "a storage of type '%s' has no volume like '%s'",
                     job->storage->type_name, job->volume.name);
    if (job->code != ATL_OK || job->volume.content != STORAGE_BACKUP)
        return job->code;

    const struct atl_list hidden = storage_job_hidden_backups(job);
    const char *volid = storage_volume_to_text(&job->volume, &job->arena);
    if (atl_list_has(&hidden, volid))
        job->code = atl_fail(&job->err, ATL_E_ABSENT, field, "volume '%s' does not exist", volid);
    return job->code;
}

struct storage_job *storage_job_of_disk(struct storage_agent *agent, struct atl_request *request,
                                        const ProtobufCMessage *input, const char *volid)
{
    struct storage_job *job = storage_job_new(agent, request, input, NULL);
    if (job == NULL)
        return NULL;
    if (storage_job_volume(job, NULL, volid, "volid") == ATL_OK && job->volume.content != STORAGE_IMAGES &&
        job->volume.content != STORAGE_ROOTDIR)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "volid", "'%s' is not the volume of a guest", volid);
    if (job->code == ATL_OK)
        return job;
    storage_job_fail(job);
    return NULL;
}

/* --- guests in the tree --- */

struct search {
    const char *word;
    struct storage_uses *uses;
};

static void read_guest(const char *path, const struct atl_file *file, void *user)
{
    const struct search *search = user;
    if (file == NULL)
        return;
    if (search->word == NULL || atl_guest_file_may_name(file->bytes, file->size, search->word))
        storage_uses_read(search->uses, path, file->bytes, file->size);
}

void storage_read_uses(const struct storage_agent *agent, const char *word, struct storage_uses *uses)
{
    struct search search = {.word = word, .uses = uses};
    atl_tree_cache_each(agent->tree_cache, "nodes/", read_guest, &search);
}

const struct storage_use *storage_job_find_use(struct storage_job *job, bool with_owner)
{
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config};
    storage_read_uses(job->agent, job->volume.file, &uses);
    return storage_uses_find(&uses, &job->volume, job->agent->node, with_owner);
}

void storage_job_in_use(struct storage_job *job, const struct storage_use *use)
{
    job->code =
        atl_fail(&job->err, ATL_E_STATE, NULL,
                 ATL_CODED("volume-in-use",
                           "cannot remove '%s': guest %u uses it, remove %s from its configuration first"),
                 storage_volume_to_text(&job->volume, &job->arena), use->guest->vmid, use->key);
}

struct containers {
    struct atl_arena *arena;
    uint32_t *ids;
    size_t count;
    size_t capacity;
};

static void collect_container(const char *path, const struct atl_file *file, void *user)
{
    struct containers *containers = user;
    bool container = false;
    uint32_t vmid = storage_guest_of_path(path, &container);
    if (file == NULL || vmid == 0 || !container)
        return;
    ATL_APPEND(containers->arena, containers->ids, containers->count, &containers->capacity, vmid);
}

const uint32_t *storage_container_ids(const struct storage_agent *agent, struct atl_arena *arena,
                                      size_t *ret_count)
{
    struct containers containers = {.arena = arena};
    atl_tree_cache_each(agent->tree_cache, "nodes/", collect_container, &containers);
    if (containers.count > 1)
        qsort(containers.ids, containers.count, sizeof *containers.ids, atl_compare_uint32);
    *ret_count = containers.count;
    return containers.ids;
}

bool storage_id_in(const uint32_t *ids, size_t count, uint32_t vmid)
{
    return count > 0 && bsearch(&vmid, ids, count, sizeof *ids, atl_compare_uint32) != NULL;
}

/* --- tasks --- */

enum atl_code storage_task_begin(struct storage_agent *agent, struct atl_request *request, const char *type,
                                 const char *id, const ProtobufCMessage *spec, char ret_upid[ATL_UPID_MAX],
                                 struct atl_error *err)
{
    return atl_task_start_for(agent->tasks, request,
                              (struct atl_task_start){.type = type, .id = id, .spec = spec}, ret_upid, err);
}

void storage_task_reply(struct storage_agent *agent, struct atl_request *request, const char *type,
                        const char *id, const ProtobufCMessage *spec)
{
    atl_task_reply(agent->tasks, request, (struct atl_task_start){.type = type, .id = id, .spec = spec});
}

bool storage_job_may_allocate(struct storage_job *job, const char *storage)
{
    static const char *const allocate[] = {"Datastore.Allocate", NULL};
    const char *path = atl_arena_format(&job->arena, "/storage/%s", storage);
    return atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), path, allocate,
                                  NULL) == ATL_OK;
}

enum atl_code storage_job_may_see(struct storage_job *job, const struct storage_volume *volume,
                                  struct atl_error *err)
{
    static const char *const disk[] = {"VM.Config.Disk", NULL};
    static const char *const backup[] = {"VM.Backup", NULL};
    if (volume->vmid == 0 && volume->content != STORAGE_BACKUP)
        return ATL_OK;
    if (storage_job_may_allocate(job, volume->storage))
        return ATL_OK;
    const char *path = atl_arena_format(&job->arena, "/vms/%u", volume->vmid);
    return atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), path,
                                  volume->content == STORAGE_BACKUP ? backup : disk, err);
}
