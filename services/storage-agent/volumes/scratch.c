/* Scratch space for the tasks of compute-agent: the purpose `scratch` of Alloc, and the sweep. */
#include "volumes/scratch.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/lun.h"
#include "drivers/scratch.h"
#include "io/random.h"
#include "worker/worker.h"

constexpr atl_ns SWEEP_PERIOD = 5 * ATL_SECOND;

/* --- Alloc --- */

static void create_volume(struct storage_job *job, Atoll__Storage__V1__AllocatedVolume *reply)
{
    const Atoll__Storage__V1__AllocRequest *request = (const void *)job->input;
    const bool is_folder = (job->storage->formats & 1U << STORAGE_SUBVOL) != 0 && request->format == NULL;
    struct storage_volume volume;
    uint64_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    const bool is_named =
        storage_volume_of_scratch(job->storage->id, request->vmid, is_folder,
                                  atl_arena_format(&job->arena, "%016" PRIx64, random), &volume);
    atl_assert(is_named);
    job->code = storage_scratch_create(job->storage, &volume, request->size_bytes, &job->err);
    pb_storage_allocated_volume_set_volid(reply, storage_volume_to_text(&volume, &job->arena));
    pb_storage_allocated_volume_set_path(reply, storage_volume_path(job->storage, &volume, &job->arena));
    pb_storage_allocated_volume_set_format(reply, storage_format_to_text(volume.format));
    reply->size_bytes = request->size_bytes;
}

static void provide_space(struct storage_job *job)
{
    auto reply = pb_storage_allocated_volume_new(&job->arena);
    job->output = &reply->base;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code != ATL_OK)
        return;
    if (storage_access_of(job->storage) == STORAGE_DEVICES) {
        create_volume(job, reply);
        return;
    }
    pb_storage_allocated_volume_set_volid(reply, "");
    pb_storage_allocated_volume_set_path(reply, job->storage->path);
    pb_storage_allocated_volume_set_format(reply, "subvol");
}

void storage_alloc_scratch(struct storage_job *job)
{
    const Atoll__Storage__V1__AllocRequest *request = (const void *)job->input;
    if (storage_job_storage(job, request->storage, STORAGE_CONTENTS) == ATL_OK &&
        !storage_supports_content(job->storage, STORAGE_ROOTDIR))
        job->code = storage_job_storage(job, request->storage, STORAGE_IMAGES);
    if (job->code == ATL_OK && storage_type_has_luns(job->storage->type_name))
        job->code = atl_fail(&job->err, ATL_E_INVALID, "storage",
                             "storage '%s' cannot create scratch volumes", request->storage);
    if (job->code == ATL_OK && (request->size_bytes == 0 || request->size_bytes > STORAGE_SIZE_MAX))
        job->code = atl_fail(&job->err, ATL_E_INVALID, "size", "the size of the scratch space is invalid");
    if (job->code == ATL_OK)
        storage_job_submit(job, provide_space);
    else
        storage_job_fail(job);
}

/* --- the sweep --- */

/*
 * A node that has failed cannot remove its volumes from a shared storage. The node that gets the guest does
 * that, so it lists the shared storages whenever its guests have changed.
 */
static struct {
    bool is_running;
    uint64_t listed_guests; /* see sum_guests(); as of the last complete listing */
} sweeper;

struct sweep_op {
    uint64_t guests;
    bool lists; /* afterwards: all storages have answered */
    struct storage_volume *found;
    size_t count;
    size_t capacity;
};

static const char *const guest_folders[] = {"qemu-server", "lxc"};

static void add_guest(const char *path, const struct atl_file *, void *user)
{
    uint64_t *sum = user;
    *sum = *sum * UINT64_C(1000000007) + strtoull(strrchr(path, '/') + 1, NULL, 10);
}

static uint64_t sum_guests(struct storage_job *job)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < ATL_COUNT(guest_folders); i++)
        atl_tree_cache_each(job->agent->tree_cache,
                            atl_arena_format(&job->arena, "nodes/%s/%s/", job->agent->node, guest_folders[i]),
                            add_guest, &sum);
    return sum;
}

bool storage_job_has_guest(struct storage_job *job, uint32_t vmid)
{
    for (size_t i = 0; i < ATL_COUNT(guest_folders); i++) {
        const char *path = atl_arena_format(&job->arena, "nodes/%s/%s/%" PRIu32 ".conf", job->agent->node,
                                            guest_folders[i], vmid);
        if (atl_tree_cache_get(job->agent->tree_cache, path) != NULL)
            return true;
    }
    return false;
}

static bool shares_volumes(const struct storage_definition *storage, const char *node)
{
    return storage->shared && storage_check_usable(storage, node, STORAGE_CONTENTS, NULL, NULL) == ATL_OK &&
           storage_access_of(storage) == STORAGE_DEVICES && !storage_type_has_luns(storage->type_name);
}

static bool list_storage(struct storage_job *job, const struct storage_definition *storage)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sweep_op *op = job->extra;
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .arena = &arena};
    if (storage_worker_call(storage, &call, NULL) != ATL_OK)
        return false;
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        const char *name = call.reply->volumes[i]->name;
        if (name == NULL || !storage_name_is_scratch(name))
            continue;
        op->found = atl_arena_grow(&job->arena, op->found, op->count, &op->capacity, sizeof *op->found);
        if (storage_volume_parse(atl_arena_format(&arena, "%s:%s", storage->id, name), NULL,
                                 &op->found[op->count], NULL) == ATL_OK)
            op->count++;
    }
    return true;
}

static void sweep_storages(struct storage_job *job)
{
    struct sweep_op *op = job->extra;
    bool is_complete = true;
    storage_scratch_sweep(&job->config);
    for (size_t i = 0; op->lists && i < job->config.count; i++)
        if (shares_volumes(&job->config.storages[i], job->agent->node))
            is_complete = list_storage(job, &job->config.storages[i]) && is_complete;
    op->lists = op->lists && is_complete;
}

/* The guest is here after the listing, so no task of another node still uses a listed volume. */
static void on_swept(struct storage_job *job)
{
    const struct sweep_op *op = job->extra;
    for (size_t i = 0; i < op->count; i++)
        if (storage_job_has_guest(job, op->found[i].vmid))
            storage_scratch_adopt(&op->found[i]);
    if (op->lists && job->code == ATL_OK)
        sweeper.listed_guests = op->guests;
    sweeper.is_running = false;
    storage_job_free(job);
}

static void start_sweep(void *user)
{
    struct storage_job *job = sweeper.is_running ? NULL : storage_job_new(user, NULL, NULL, NULL);
    if (job == NULL)
        return;
    struct sweep_op *op = atl_arena_new(&job->arena, struct sweep_op);
    op->guests = sum_guests(job);
    op->lists = op->guests != sweeper.listed_guests;
    sweeper.is_running = true;
    job->extra = op;
    job->finish = on_swept;
    storage_job_submit(job, sweep_storages);
}

void storage_start_scratch_sweep(struct storage_agent *agent)
{
    (void)atl_loop_timer(agent->loop, SWEEP_PERIOD, SWEEP_PERIOD, start_sweep, agent);
}
