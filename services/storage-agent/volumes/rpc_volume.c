/* The Volumes service, used by compute-agent; see volume.proto. */
#include "volumes/rpc_volume.h"

#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "content/alias.h"
#include "core/history.h"
#include "drivers/bin.h"
#include "drivers/device.h"
#include "drivers/scratch.h"
#include "import/import.h"
#include "pure/storage/storage_types.h"
#include "pure/storage/volid.h"
#include "remains/remains.h"
#include "transfer/copy_job.h"
#include "volumes/bin.h"
#include "volumes/rpc_replica.h"
#include "volumes/scratch.h"

/* --- Path, Prepare and Release --- */

Atoll__Storage__V1__VolumeInfo *storage_volume_info_new(struct atl_arena *arena,
                                                        const struct storage_definition *storage,
                                                        const struct storage_volume *volume,
                                                        const struct storage_info *info, bool container)
{
    auto out = pb_storage_volume_info_new(arena);
    out->volid = atl_arena_strdup(arena, storage_volume_to_text(volume, arena));
    const struct storage_location location =
        storage_driver_find(storage->type_name)->locate(storage, volume, arena);
    pb_storage_volume_info_copy_path(out, arena, info->path[0] != '\0' ? info->path : location.path);
    pb_storage_volume_info_copy_kind(out, arena, location.kind);
    const char *snapshots = info->is_chain ? "chain" : location.snapshots;
    pb_storage_volume_info_copy_snapshots(out, arena,
                                          container && location.snapshots_need_vm ? NULL : snapshots);
    pb_storage_volume_info_set_linkable(out, location.linkable);
    pb_storage_volume_info_set_grows_outside(out, location.grows_outside);
    pb_storage_volume_info_set_freezes(out, location.freezes);
    out->has_holds_subvolumes = out->holds_subvolumes = info->holds_subvolumes;
    pb_storage_volume_info_set_stream(out, storage_stream_of(storage, volume));
    pb_storage_volume_info_set_is_base(out, volume->base);
    out->content =
        atl_arena_strdup(arena, storage_content_to_text(storage_volume_shown_as(volume, container)));
    out->format = atl_arena_strdup(arena, storage_format_to_text(volume->format));
    out->size_bytes = info->size_bytes;
    pb_storage_volume_info_set_used_bytes(out, info->used_bytes);
    out->has_vmid = volume->vmid != 0;
    out->vmid = volume->vmid;
    if (volume->parent[0] != '\0')
        out->parent = atl_arena_strdup(arena, volume->parent);
    out->storage_type = atl_arena_strdup(arena, storage->type_name);
    pb_storage_volume_info_set_shared(out, storage->shared);
    pb_storage_volume_info_set_ctime(out, info->ctime);
    return out;
}

void storage_job_describe(struct storage_job *job, const struct storage_volume *volume, bool container)
{
    struct storage_info info;
    job->code = job->driver->inspect(job->storage, volume, &info, &job->err);
    if (job->code == ATL_OK)
        job->output = &storage_volume_info_new(&job->arena, job->storage, volume, &info, container)->base;
}

struct path_op {
    bool container;
    bool prepares;
};

static void list_snapshots(struct storage_job *job, Atoll__Storage__V1__VolumeInfo *info)
{
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    job->code = device_describe(job->storage, job->volume.file, &job->arena, &found, &job->err);
    if (job->code != ATL_OK)
        return;
    info->snapshot_names = atl_arena_array(&job->arena, char *, found->n_snapshots + 1);
    info->generations = atl_arena_array(&job->arena, char *, found->n_snapshots + 1);
    for (size_t i = 0; i < found->n_snapshots; i++) {
        char *generation = storage_generation_of_snapshot(found->snapshots[i], &job->arena);
        if (generation != NULL)
            info->generations[info->n_generations++] = generation;
        if (!storage_snapshot_is_hidden(found->snapshots[i]))
            info->snapshot_names[info->n_snapshot_names++] = found->snapshots[i];
    }
}

static void inspect_volume(struct storage_job *job)
{
    const struct path_op *op = job->extra;
    const Atoll__Storage__V1__PathRequest *params = (const void *)job->input;
    struct storage_preparation preparation = {.snapshot = params->snapshot,
                                              .holder_pid = params->holder_pid,
                                              .for_qemu = params->for_qemu,
                                              .only_reads = params->only_reads,
                                              .for_windows = params->for_windows,
                                              .arena = &job->arena};
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK && job->volume.is_plain && storage_name_is_scratch(job->volume.file))
        job->code = op->prepares && params->holder_pid != 0
                        ? storage_scratch_hold(&job->volume, params->holder_pid, &job->err)
                        : atl_fail(&job->err, ATL_E_INVALID, "volid", "'%s' is the scratch space of a task",
                                   job->volume.name);
    if (job->code == ATL_OK && op->prepares && job->driver->prepare != NULL)
        job->code = job->driver->prepare(job->storage, &job->volume, &preparation, &job->err);
    if (job->code == ATL_OK)
        storage_job_describe(job, &job->volume, op->container);
    if (job->code != ATL_OK)
        return;
    Atoll__Storage__V1__VolumeInfo *info = (void *)job->output;
    info->network = preparation.network;
    info->is_full = info->has_is_full = preparation.is_full;
    info->layers = preparation.layers;
    info->n_layers = preparation.layer_count;
    if (preparation.path != NULL)
        pb_storage_volume_info_set_path(info, preparation.path);
    if (params->lists_snapshots && info->stream != NULL)
        list_snapshots(job, info);
}

static void find_volume(struct atl_request *request, const ProtobufCMessage *input, void *user, bool prepares)
{
    const Atoll__Storage__V1__PathRequest *params = (const void *)input;
    struct storage_job *job = storage_job_new(user, request, input, NULL);
    if (job == NULL)
        return;
    if (params->to_import && !prepares && storage_foreign_is_disk(&job->config, params->volid)) {
        storage_foreign_answer_path(job, params->volid);
        return;
    }
    if (storage_job_volume(job, NULL, params->volid, "volid") != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    size_t count = 0;
    const uint32_t *containers = storage_container_ids(job->agent, &job->arena, &count);
    struct path_op *op = atl_arena_new(&job->arena, struct path_op);
    *op = (struct path_op){storage_id_in(containers, count, job->volume.vmid), prepares};
    job->extra = op;
    storage_job_submit(job, inspect_volume);
}

static void rpc_path(struct storage_agent *agent, struct atl_request *request,
                     const Atoll__Storage__V1__PathRequest *in)
{
    find_volume(request, &in->base, agent, false);
}

static void rpc_prepare(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__PathRequest *in)
{
    find_volume(request, &in->base, agent, true);
}

static void release_volume(struct storage_job *job)
{
    if (job->driver->release != NULL)
        job->code = job->driver->release(job->storage, &job->volume, &job->err);
    job->output = &pb_storage_release_reply_new(&job->arena)->base;
}

static void rpc_release(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__PathRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    if (storage_job_volume(job, NULL, params->volid, "volid") != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, release_volume);
}

/* --- Free and Resize --- */

static void set_kept(struct storage_job *job, uint32_t guest, const char *reason)
{
    auto reply = pb_storage_free_reply_new(&job->arena);
    reply->kept = atl_arena_format(&job->arena, "volume '%s' is kept: guest %u %s",
                                   storage_volume_to_text(&job->volume, &job->arena), guest, reason);
    job->output = &reply->base;
}

static void answer_kept(struct storage_job *job, uint32_t guest, const char *reason)
{
    set_kept(job, guest, reason);
    storage_job_end(job);
}

static void free_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__FreeRequest *params = (const void *)job->input;
    const struct storage_use *alias = storage_alias_find(job, job->extra);
    bool was_there = false;
    if (alias != NULL && params->has_guest)
        set_kept(job, alias->guest->vmid, atl_arena_format(&job->arena, "uses it as '%s'", alias->volid));
    else if (alias != NULL)
        storage_job_in_use(job, alias);
    else
        job->code = storage_check_may_delete(job->storage, &job->err)
                        ?: storage_bin_remove_clones(job->storage, &job->volume, &job->err);
    if (alias != NULL || job->code != ATL_OK)
        return;
    job->code = job->driver->remove(job->storage, &job->volume, &was_there, &job->err);
    auto reply = pb_storage_free_reply_new(&job->arena);
    pb_storage_free_reply_set_was_there(reply, was_there);
    job->output = &reply->base;
}

static bool enters_bin(struct storage_job *job)
{
    const struct atl_bin *bin = storage_bin_keeper_entries(job->agent->bin_keeper);
    const char *volid = storage_volume_to_text(&job->volume, &job->arena);
    for (size_t i = 0; i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        const bool is_dropped = atl_bin_state_of(record) == ATL_BIN_MOVING && record->transit->is_dropped &&
                                strcmp(record->node, job->agent->node) == 0;
        for (size_t k = 0; is_dropped && k < record->n_volume; k++)
            if (atl_volid_same(record->volume[k]->volid, volid))
                return true;
    }
    return false;
}

static void rpc_free(struct storage_agent *agent, struct atl_request *request,
                     const Atoll__Storage__V1__FreeRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    if (storage_job_volume(job, NULL, params->volid, "volid") != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    const struct storage_use *use = storage_job_find_use(job, false);
    bool owns =
        job->volume.vmid == params->guest && job->volume.vmid != 0 && job->volume.content != STORAGE_BACKUP;
    if (params->dry_run) {
        auto reply = pb_storage_free_reply_new(&job->arena);
        pb_storage_free_reply_set_used_by(reply, use != NULL ? use->guest->vmid : 0);
        job->output = &reply->base;
        storage_job_end(job);
    } else if (params->has_guest && !owns) {
        answer_kept(job, params->guest, "does not own it");
    } else if (params->has_guest && job->storage->entry->imported) {
        answer_kept(job, params->guest, "has it on a storage that waits for the confirmation of an import");
    } else if (use == NULL && enters_bin(job)) {
        auto reply = pb_storage_free_reply_new(&job->arena);
        pb_storage_free_reply_set_enters_bin(reply, true);
        job->output = &reply->base;
        storage_job_end(job);
    } else if (use == NULL) {
        storage_copies_stop_streams(job->agent->copies, &job->volume, NULL);
        job->extra = storage_alias_candidates(job);
        storage_job_submit(job, free_volume);
    } else if (params->has_guest) {
        answer_kept(job, use->guest->vmid, "uses it");
    } else {
        storage_job_in_use(job, use);
        storage_job_fail(job);
    }
}

static void fit_quota(struct storage_job *job)
{
    const Atoll__Storage__V1__ResizeRequest *params = (const void *)job->input;
    struct storage_usage usage = {0};
    struct storage_info info = {0};
    job->code = job->driver->read_usage(job->storage, &usage, &job->err);
    if (job->code == ATL_OK && (!usage.has_quotas || job->volume.format != STORAGE_SUBVOL))
        job->code = atl_fail(&job->err, ATL_E_INVALID, "volid", "'%s' has no quota", params->volid);
    if (job->code == ATL_OK)
        job->code = device_fit_quota(job->storage, job->volume.file, params->size_bytes, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->inspect(job->storage, &job->volume, &info, &job->err);
    auto reply = pb_storage_resize_reply_new(&job->arena);
    reply->size_bytes = info.size_bytes;
    job->output = &reply->base;
}

static void resize_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__ResizeRequest *params = (const void *)job->input;
    uint64_t size = 0;
    const bool makes_room = params->is_open && job->driver->make_room != NULL;
    job->code = (makes_room ? job->driver->make_room : job->driver->grow)(
        job->storage, &job->volume, params->size_bytes, &size, &job->err);
    auto reply = pb_storage_resize_reply_new(&job->arena);
    reply->size_bytes = size;
    job->output = &reply->base;
}

static void rpc_resize(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__ResizeRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    if (storage_job_volume(job, NULL, params->volid, "volid") != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    storage_job_expect_zeros(job, params->size_bytes);
    storage_job_submit(job, params->fits_quota ? fit_quota : resize_volume);
}

/* --- ListOfGuest --- */

static Atoll__Storage__V1__VolumeInfo *describe_listed(const struct storage_job *job,
                                                       const struct storage_definition *storage,
                                                       const struct storage_volume *volume,
                                                       const struct storage_info *info,
                                                       struct atl_arena *arena)
{
    const bool *is_container = job->extra;
    Atoll__Storage__V1__VolumeInfo *out =
        storage_volume_info_new(arena, storage, volume, info, *is_container);
    pb_storage_volume_info_set_place(out, storage_alias_place(job, storage, volume, arena));
    return out;
}

static void rpc_list_of_guest(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Storage__V1__ListOfGuestRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    size_t count = 0;
    const uint32_t *containers = storage_container_ids(job->agent, &job->arena, &count);
    bool *is_container = job->extra = atl_arena_new(&job->arena, bool);
    *is_container = storage_id_in(containers, count, params->vmid);
    storage_list_of_guest(job, describe_listed);
}

/* --- Check --- */

static void check_storage(struct storage_job *job)
{
    Atoll__Storage__V1__CheckReply *reply = job->extra;
    struct storage_usage usage = {0};
    struct atl_error err = {0};
    if (reply->reason == NULL || !reply->takes_content) {
        enum atl_code code = job->driver->activate(job->storage, &err);
        if (code == ATL_OK)
            code = job->driver->read_usage(job->storage, &usage, &err);
        reply->active = code == ATL_OK;
        if (code != ATL_OK && reply->reason == NULL)
            reply->reason = atl_arena_strdup(&job->arena, err.text);
        reply->has_avail_bytes = reply->has_total_bytes = code == ATL_OK;
        reply->avail_bytes += usage.avail_bytes;
        reply->total_bytes = usage.total_bytes;
        reply->has_free_bytes = code == ATL_OK;
        reply->free_bytes = usage.avail_bytes;
        pb_storage_check_reply_set_thin(reply, storage_plan_is_thin(job->storage, usage.is_zeroed));
        pb_storage_check_reply_set_quotas(reply, usage.has_quotas);
        pb_storage_check_reply_set_encrypted(reply, usage.is_encrypted);
        pb_storage_check_reply_set_takes_snapshots(reply, job->driver->adopt_snapshot != NULL);
        pb_storage_check_reply_set_stream(reply, atl_storage_type_of(job->storage->type_name)->stream);
    }
    job->output = &reply->base;
}

static void describe_storage(struct storage_job *job, Atoll__Storage__V1__CheckReply *reply)
{
    const struct storage_definition *storage = job->storage;
    reply->has_active = true;
    /* The bin gives its space to whoever needs it. */
    reply->avail_bytes = atl_bin_bytes_at(storage_bin_keeper_entries(job->agent->bin_keeper),
                                          (struct atl_bin_place){storage->id, job->agent->node});
    pb_storage_check_reply_set_enabled(reply, !storage->disabled);
    pb_storage_check_reply_set_on_node(reply, storage_is_on_node(storage, job->agent->node));
    pb_storage_check_reply_set_shared(reply, storage->shared);
    pb_storage_check_reply_set_migration_bytes_s(reply,
                                                 storage_bandwidth_limit(storage, STORAGE_MIGRATING, 0));
    reply->type = atl_arena_strdup(&job->arena, storage->type_name);
    reply->default_format = atl_arena_strdup(&job->arena, storage_format_to_text(storage->default_format));
    reply->format = atl_arena_array(&job->arena, char *, STORAGE_FORMATS);
    for (uint32_t i = 0; storage->type != NULL && i < STORAGE_FORMATS; i++) {
        if ((storage->formats & 1U << i) != 0)
            reply->format[reply->n_format++] = atl_arena_strdup(&job->arena, storage_format_to_text(i));
    }
}

static void rpc_check(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__CheckRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    auto reply = pb_storage_check_reply_new(&job->arena);
    job->extra = reply;
    job->output = &reply->base;
    enum storage_content content = STORAGE_CONTENTS;
    if (params->content != NULL &&
        !storage_content_from_text(params->content, strlen(params->content), &content)) {
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "content", "'%s' is not a content type", params->content);
        storage_job_fail(job);
        return;
    }
    if (storage_job_storage(job, params->storage, content) != ATL_OK)
        reply->reason = atl_arena_strdup(&job->arena, job->err.text);
    reply->exists = job->storage != NULL;
    if (reply->exists)
        describe_storage(job, reply);
    reply->has_takes_content = reply->exists;
    reply->takes_content =
        reply->exists && (content == STORAGE_CONTENTS || storage_supports_content(job->storage, content));
    bool usable = reply->exists && reply->enabled && reply->on_node &&
                  storage_driver_require(job->storage, &job->driver, NULL) == ATL_OK;
    job->code = ATL_OK;
    if (usable)
        storage_job_submit(job, check_storage);
    else
        storage_job_end(job);
}

static void rpc_send(struct storage_agent *agent, struct atl_request *request,
                     const Atoll__Storage__V1__SendRequest *in)
{
    const Atoll__Storage__V1__ReplicaRequest *replica = in->replica;
    (replica != NULL && replica->has_needed_bytes ? storage_rpc_send_staged
                                                  : storage_rpc_send)(request, &in->base, agent);
}

ATL_HANDLERS(storage_v1_Volumes, struct storage_agent, .Alloc = storage_rpc_alloc,
             .Import = storage_rpc_import, .ImportWait_try = storage_rpc_import_wait,
             .ImportCancel = storage_rpc_import_cancel, .StopImports = storage_rpc_stop_imports,
             .Receive = storage_rpc_receive, .Send = rpc_send, .Snapshot = storage_rpc_snapshot,
             .FindSnapshot = storage_rpc_find_snapshot, .Rollback = storage_rpc_rollback,
             .DeleteSnapshot = storage_rpc_delete_snapshot, .StageReplica = storage_rpc_stage_replica,
             .UnstageReplica = storage_rpc_unstage_replica, .PruneGenerations = storage_rpc_prune_generations,
             .SettleReplica = storage_rpc_settle_replica, .DropReplicas = storage_rpc_drop_replicas,
             .Copy = storage_rpc_copy, .Template = storage_rpc_template, .Link = storage_rpc_link,
             .Rename = storage_rpc_rename, .Prepare = rpc_prepare, .Release = rpc_release, .Path = rpc_path,
             .Free = rpc_free, .Resize = rpc_resize, .ListOfGuest = rpc_list_of_guest, .Check = rpc_check,
             .Publish = storage_rpc_publish);

void storage_serve_volumes(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Volumes, agent);
    storage_serve_replica_digests(agent);
    storage_start_scratch_sweep(agent);
}
