/* Sends requests to storage-worker about the volumes of a storage. */

#include "atoll/storage/v1/storage.msg.h"
#include "atoll/storage/v1/worker.atl.h"
#include "core/lock.h"
#include "pure/storage/worker_error.h"
#include "worker/lock.h"
#include "worker/worker.h"

Atoll__Storage__V1__WorkerRequest *storage_worker_request(const struct storage_definition *storage,
                                                          enum atl_worker_verb verb, struct atl_arena *arena)
{
    auto request = pb_storage_worker_request_new(arena);
    pb_storage_worker_request_set_version(request, ATL_WORKER_VERSION);
    pb_storage_worker_request_set_verb(request, atl_worker_verb_to_text(verb));
    pb_storage_worker_request_set_storage(request, storage->id);
    pb_storage_worker_request_set_type(request, storage->type_name);
    pb_storage_worker_request_set_credential(request, storage->secrets.credential);
    request->settings = atl_arena_copy(arena, storage_settings(storage), sizeof *request->settings);
    pb_storage_config_set_path(request->settings, storage->path);
    return request;
}

/* The driver gets a copy of the descriptor, unless that is -1. */
static enum atl_code exchange(const char *line, int descriptor, atomic_uint *progress,
                              struct atl_arena *arena, Atoll__Storage__V1__WorkerReply **ret_reply,
                              struct atl_error *err)
{
    const struct atl_worker_exchange request = {storage_process_run_dir(), line, descriptor, progress};
    return atl_worker_send(&request, arena, ret_reply, err);
}

enum atl_code storage_worker_send(const char *line, atomic_uint *progress, struct atl_arena *arena,
                                  Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err)
{
    return exchange(line, -1, progress, arena, ret_reply, err);
}

enum atl_code storage_worker_call(const struct storage_definition *storage, struct storage_worker_call *call,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena own = {0};
    struct atl_error cause = {0};
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    struct storage_usage usage = {0};
    ATL_CLEANUP(storage_lock_release) struct storage_lock lock = {.turn = -1, .tool = -1};
    ATL_TRY(storage_health_read(storage, STORAGE_LAST, &usage, err));
    if (usage.needs_lock && storage_verb_needs_lock(call->verb))
        ATL_TRY(storage_lock_acquire(storage, &lock, err));
    Atoll__Storage__V1__WorkerRequest *request = storage_worker_request(storage, call->verb, &own);
    pb_storage_worker_request_set_volume(request, call->volume);
    pb_storage_worker_request_set_snapshot(request, call->snapshot);
    pb_storage_worker_request_set_to(request, call->to);
    pb_storage_worker_request_set_since(request, call->since);
    pb_storage_worker_request_set_template_key(request, call->template_key);
    request->folder = request->has_folder = call->folder;
    request->sparse = request->has_sparse = call->sparse;
    request->with_snapshots = request->has_with_snapshots = call->with_snapshots;
    request->size_bytes = call->size_bytes;
    request->vmid = call->vmid;
    request->has_size_bytes = call->size_bytes != 0;
    request->has_vmid = call->vmid != 0;
    request->read_only = request->has_read_only = call->read_only;
    request->for_qemu = request->has_for_qemu = call->for_qemu;
    request->only_reads = request->has_only_reads = call->only_reads;
    request->for_windows = request->has_for_windows = call->for_windows;
    enum atl_code code = exchange(atl_worker_encode(request, &own), call->pipe > 0 ? call->pipe : lock.tool,
                                  call->progress, call->arena ?: &own, &reply, &cause);
    call->reply = call->arena != NULL ? reply : NULL;
    return code == ATL_OK ? code : atl_fail(err, code, NULL, "storage '%s': %s", storage->id, cause.text);
}
