/*
 * The task that migrates a container. It runs on the source: it checks both nodes, sets `lock: migrate`,
 * shuts the container down, copies local volumes, commits the handover, starts the container on the target
 * and removes the old volumes. After a failure before the handover, the container stays here in its previous
 * state. If the worker is killed, the agent starts another with `cut_off`.
 */
#include <string.h>

#include "atoll/lxc/v1/migrate.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/volume.h"
#include "ct/hooks.h"
#include "guest/crash.h"
#include "io/loop.h"
#include "io/wait.h"
#include "migration/hooks.h"
#include "migration/module.h"
#include "migration/task_ct.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"
#include "task/undone.h"

constexpr atl_ns ARRIVE_TIME = 15 * ATL_SECOND; /* for the target's cache to see the new guest */
constexpr atl_ns START_TIME = 90 * ATL_SECOND;
static const atl_ns poll_period = 200 * ATL_MS;

/* --- the plan --- */

static enum atl_code query_volume(struct compute_ct_move_op *move_op, struct compute_ct_move *move,
                                  struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    if (!compute_ct_move_is_volume(move))
        return ATL_OK;

    request.volid = atl_arena_strdup(&move_op->worker->arena, move->volid);
    enum atl_code code = atl_task_call(move_op->worker->task, &atl_rpc_storage_v1_Volumes_Path, &request.base,
                                       0, &move_op->worker->arena, &output, err);
    if (code == ATL_E_ABSENT && atl_text_begins(move->name, "unused")) {
        /* It is not replicated, so a failover has left it on another node. */
        atl_task_log(move_op->worker->task, "%s: this node lacks '%s'; the entry stays", move->name,
                     move->volid);
        move->shared = true;
        return ATL_OK;
    }
    if (code != ATL_OK)
        return code;

    const Atoll__Storage__V1__VolumeInfo *info = (const Atoll__Storage__V1__VolumeInfo *)output;
    if (info->holds_subvolumes)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s: a migration would lose the files in the container's own btrfs subvolumes; move "
                        "the volume to another storage first",
                        move->name);
    move->shared = info->has_shared && info->shared;
    move->format = info->format;
    move->stream = info->stream;
    move->size_bytes = info->size_bytes;
    move->used_bytes = info->has_used_bytes ? info->used_bytes : info->size_bytes;
    return ATL_OK;
}

static enum atl_code survey_storage(struct compute_ct_move_op *move_op, const char *storage,
                                    struct compute_ct_move_storage *ret, struct atl_error *err)
{
    struct atl_arena *arena = &move_op->worker->arena;
    auto request = pb_storage_check_request();
    const ProtobufCMessage *output = NULL;
    request.storage = atl_arena_strdup(arena, storage);
    pb_storage_check_request_set_content(&request, "rootdir");
    ATL_TRY(compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Volumes_Check, &request.base, false,
                                        &output, err));

    const Atoll__Storage__V1__CheckReply *reply = (const Atoll__Storage__V1__CheckReply *)output;
    const char **formats = atl_arena_array(arena, const char *, reply->n_format + 1);
    for (size_t i = 0; i < reply->n_format; i++)
        formats[i] = reply->format[i];
    *ret = (struct compute_ct_move_storage){
        .storage = storage,
        .usable = reply->exists && reply->enabled && reply->on_node && reply->active && reply->takes_content,
        .reason = reply->reason,
        .formats = formats,
        .stream = reply->stream,
        .takes_snapshots = reply->has_takes_snapshots ? reply->takes_snapshots : reply->n_format > 1,
        .avail_bytes = reply->has_avail_bytes ? reply->avail_bytes : 0};
    if (!ret->usable)
        return ATL_OK;

    ATL_TRY(compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Conversions_ListReceivable,
                                        &request.base, false, &output, err));
    ret->packs_folders = ((const Atoll__Storage__V1__ReceivableFormats *)output)->packs_folders;
    return ATL_OK;
}

/* Queries each required target storage once. */
static enum atl_code survey_storages(struct compute_ct_move_op *move_op,
                                     struct compute_ct_move_target *target, struct atl_error *err)
{
    struct compute_ct_move_storage *storages =
        atl_arena_array(&move_op->worker->arena, struct compute_ct_move_storage, move_op->count + 1);
    target->storages = storages;
    for (size_t i = 0; i < move_op->count; i++) {
        const char *storage = move_op->moves[i].to_storage;
        bool is_known = storage == NULL;
        for (size_t k = 0; !is_known && k < target->storage_count; k++)
            is_known = strcmp(storages[k].storage, storage) == 0;
        if (!is_known)
            ATL_TRY(survey_storage(move_op, storage, &storages[target->storage_count++], err));
        const struct compute_ct_move *move = &move_op->moves[i];
        if (move->copy && strcmp(move->storage, storage) == 0)
            ATL_TRY(compute_guest_check_encryption(&move_op->worker->guest, storage, move_op->target, err));
    }
    return ATL_OK;
}

static enum atl_code survey_target(struct compute_ct_move_op *move_op, struct compute_ct_move_target *target,
                                   struct atl_error *err)
{
    struct atl_arena *arena = &move_op->worker->arena;
    auto request = pb_lxc_survey_request();
    const ProtobufCMessage *output = NULL;
    const char **bridges = compute_ct_move_bridges(&move_op->worker->doc);
    size_t count = 0;
    while (bridges[count] != NULL)
        count++;
    request.vmid = move_op->worker->vmid;
    request.bridge = atl_arena_array(arena, char *, count + 1);
    for (size_t i = 0; i < count; i++)
        request.bridge[request.n_bridge++] = atl_arena_strdup(arena, bridges[i]);

    enum atl_code code = compute_ct_move_call_target(move_op, &atl_rpc_lxc_v1_Moving_Survey, &request.base,
                                                     false, &output, err);
    if (code != ATL_OK)
        return atl_fail(err, code, "target", "node '%s': %s", move_op->target, err->text);

    const Atoll__Lxc__V1__SurveyReply *reply = (const Atoll__Lxc__V1__SurveyReply *)output;
    const char **missing = atl_arena_array(arena, const char *, reply->n_missing_bridge + 1);
    for (size_t i = 0; i < reply->n_missing_bridge; i++)
        missing[i] = reply->missing_bridge[i];
    target->missing_bridges = missing;
    target->missing_count = reply->n_missing_bridge;
    target->running = reply->has_running && reply->running;
    target->other_hypervisor =
        reply->hypervisor != NULL && strcmp(reply->hypervisor, move_op->worker->spec->driver) != 0;
    return survey_storages(move_op, target, err);
}

static enum atl_code report_errors(struct compute_ct_move_op *move_op, const struct atl_errors *errors,
                                   struct atl_error *err)
{
    if (errors->count == 0)
        return ATL_OK;
    for (size_t i = 0; i < errors->count; i++)
        atl_task_log(move_op->worker->task, "%s: %s", errors->items[i].field, errors->items[i].text);
    return atl_fail(err, ATL_E_STATE, errors->items[0].field,
                    "CT %" PRIu32 " cannot migrate to '%s': %s: %s%s", move_op->worker->vmid, move_op->target,
                    errors->items[0].field, errors->items[0].text,
                    errors->count > 1 ? " (and more, see the log)" : "");
}

/*
 * Checks that the snapshots can move. They need the same stream format on both storages, or a target that
 * takes them as copies.
 */
static void check_snapshots(struct compute_ct_move_op *move_op, const struct compute_ct_move_target *target,
                            struct atl_errors *errors)
{
    for (struct compute_ct_move *move = move_op->moves; move < move_op->moves + move_op->count; move++) {
        for (size_t i = 0; move->copy && i < target->storage_count; i++) {
            const struct compute_ct_move_storage *storage = &target->storages[i];
            if (strcmp(storage->storage, move->to_storage) != 0 || !storage->usable)
                continue;
            if (move->stream != NULL &&
                (storage->stream == NULL || strcmp(move->stream, storage->stream) != 0))
                move->stream = NULL;
            const char *snapshot = compute_ct_move_snapshots(&move_op->worker->doc, move)[0];
            if (snapshot != NULL && (!storage->takes_snapshots || move->as_image))
                atl_errors_add(errors, move->name,
                               "snapshot '%s' cannot be migrated to storage '%s'; delete the snapshot first",
                               snapshot, storage->storage);
        }
    }
}

/*
 * Chooses the size of the image that a folder becomes. The folder may have no quota, or more files than an
 * image of that size holds.
 */
static enum atl_code choose_size(struct compute_ct_move_op *move_op, struct compute_ct_move *move,
                                 struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    if (!move->as_image)
        return ATL_OK;

    pb_storage_path_request_set_volid(&request, move->volid);
    ATL_TRY(atl_task_call(move_op->worker->task, &atl_rpc_storage_v1_Conversions_MeasureFolder, &request.base,
                          0, &move_op->worker->arena, &output, err));
    move->used_bytes = ((const Atoll__Storage__V1__FolderMeasure *)output)->used_bytes;

    const uint64_t quota_bytes = move->size_bytes;
    move->size_bytes = atl_volid_image_bytes_for(quota_bytes, move->used_bytes);
    if (move->size_bytes != quota_bytes)
        atl_task_log(move_op->worker->task, "%s: the image gets %s", move->name,
                     compute_ct_size_text(move->size_bytes, &move_op->worker->arena));
    return ATL_OK;
}

/* Runs all checks without changing anything. */
static enum atl_code plan_migration(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    struct atl_arena *arena = &move_op->worker->arena;
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    struct compute_ct_move_target target = {.running = false};
    enum atl_code code = compute_ct_hooks.adopt_replica(move_op->worker, err);
    move_op->moves = compute_ct_moves(&move_op->worker->doc, &move_op->count);
    for (size_t i = 0; i < move_op->count && code == ATL_OK; i++)
        code = query_volume(move_op, &move_op->moves[i], err);
    if (code != ATL_OK)
        return code;

    compute_ct_move_plan(move_op->worker->vmid, move_op->spec->storages, move_op->moves, move_op->count,
                         arena, errors);
    code = compute_move_hooks.plan_ct_move(move_op, err);
    if (code == ATL_OK)
        code = survey_target(move_op, &target, err);
    if (code == ATL_OK)
        code = compute_ct_move_list_target(move_op, &move_op->keep, err);
    compute_ct_move_match_formats(move_op->moves, move_op->count, &target);
    for (size_t i = 0; i < move_op->count && code == ATL_OK; i++)
        code = choose_size(move_op, &move_op->moves[i], err);
    if (code != ATL_OK)
        return code;

    compute_ct_move_check(&move_op->worker->doc, move_op->moves, move_op->count, &target, errors);
    check_snapshots(move_op, &target, errors);
    return report_errors(move_op, errors, err);
}

/* --- transfer --- */

static bool is_locked(const struct atl_file *file, struct atl_arena *arena)
{
    struct compute_ct_doc doc;
    const char *lock = NULL;
    if (compute_ct_doc_read(file->bytes, file->size, arena, &doc, NULL) == ATL_OK)
        lock = compute_ct_doc_lock(&doc);
    return compute_guest_lock_is(lock, "migrate");
}

static enum atl_code hand_over(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_ct_task *worker = move_op->worker;
    compute_ct_move_rewrite(&worker->doc, move_op->moves, move_op->count);
    compute_ct_doc_write(&worker->doc, &text);
    return compute_handover_commit(&move_op->handover, worker->guest.file.revision, &text, err);
}

/*
 * Updates the replica, and lists the target's volumes again. A copy may take the name of a replica that this
 * step deletes, so the rollback must not keep that name.
 */
static enum atl_code update_replica(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    ATL_TRY(compute_move_hooks.update_for_ct_move(move_op, err));
    if (move_op->keep[0] == NULL)
        return ATL_OK;
    ATL_TRY(compute_ct_move_list_target(move_op, &move_op->keep, err));
    return compute_ct_move_save_notes(move_op, err);
}

static enum atl_code transfer_guest(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    struct compute_ct_task *worker = move_op->worker;
    compute_crash_at_step(worker->task, "ct-locked");
    ATL_TRY(compute_move_hooks.suspend_runs(&worker->guest, err));

    enum atl_code code = ATL_OK;
    if (move_op->was_running) {
        atl_task_log(worker->task, "shutdown CT %" PRIu32, worker->vmid);
        code = compute_ct_halt_guest(worker, true, err);
        compute_crash_at_step(worker->task, "ct-stopped");
    }

    if (code == ATL_OK)
        code = update_replica(move_op, err);
    if (code == ATL_OK)
        code = compute_ct_move_send(move_op, err);
    if (code == ATL_OK && atl_task_stopped(worker->task))
        code = atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(worker->task, "ct-sent");
    return hand_over(move_op, err);
}

/* --- completion and rollback --- */

static enum atl_code request_start(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    auto request = pb_lxc_wake_request();
    const ProtobufCMessage *output = NULL;
    request.vmid = move_op->worker->vmid;
    return compute_ct_move_call_target(move_op, &atl_rpc_lxc_v1_Moving_Wake, &request.base, true, &output,
                                       err);
}

static bool poll_target_running(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    auto request = pb_lxc_look_request();
    const ProtobufCMessage *output = NULL;
    request.vmid = move_op->worker->vmid;
    if (compute_ct_move_call_target(move_op, &atl_rpc_lxc_v1_Moving_Look, &request.base, true, &output,
                                    err) != ATL_OK)
        return false; /* the caller retries */

    const Atoll__Lxc__V1__LookReply *reply = (const Atoll__Lxc__V1__LookReply *)output;
    err->code = ATL_OK;
    if (!reply->running && !reply->starting)
        (void)atl_fail(err, ATL_E_STATE, NULL, "%s", reply->failure ?: "it stopped");
    return reply->running;
}

/*
 * Starts the container on the target and waits for it. A failure is only a warning, because it has migrated.
 */
static void start_on_target(struct compute_ct_move_op *move_op)
{
    struct atl_error error = {0};
    struct atl_wait wait = atl_wait_begin(ARRIVE_TIME, poll_period);
    enum atl_code code = request_start(move_op, &error);
    while (code != ATL_OK && atl_wait_pause(&wait)) /* the target's tree cache may lag */
        code = request_start(move_op, &error);

    bool up = false;
    wait = atl_wait_begin(START_TIME, poll_period);
    while (code == ATL_OK) {
        error = (struct atl_error){0};
        up = poll_target_running(move_op, &error);
        if (up || error.code == ATL_E_STATE || !atl_wait_pause(&wait))
            break;
    }

    if (up)
        atl_task_log(move_op->worker->task, "CT %" PRIu32 " runs on '%s'", move_op->worker->vmid,
                     move_op->target);
    else
        atl_task_warn_undone(move_op->worker->task,
                             "CT %" PRIu32 " is on '%s' now, but was not started there: %s",
                             move_op->worker->vmid, move_op->target, error.text);
}

static void free_source_volumes(struct compute_ct_move_op *move_op)
{
    struct compute_ct_task *worker = move_op->worker;
    for (size_t i = 0; i < move_op->count; i++) {
        auto request = pb_storage_free_request();
        const ProtobufCMessage *output = NULL;
        struct atl_error error = {0};
        if (!move_op->moves[i].copy)
            continue;
        request.volid = atl_arena_strdup(&worker->arena, move_op->moves[i].volid);
        pb_storage_free_request_set_guest(&request, worker->vmid);
        const struct atl_task_call call = {
            .rpc = &atl_rpc_storage_v1_Volumes_Free, .input = &request.base, .to_the_end = true};
        if (atl_task_call_at(worker->task, &call, &worker->arena, &output, &error) != ATL_OK)
            atl_task_warn(worker->task, "the old volume '%s' is left on this node: %s", request.volid,
                          error.text);
        else if (((const Atoll__Storage__V1__FreeReply *)output)->kept != NULL)
            atl_task_warn(worker->task, "%s", ((const Atoll__Storage__V1__FreeReply *)output)->kept);
    }
}

/*
 * Releases the shared volumes on this node. The agent would not, because the container is no longer its own,
 * and an open RBD image would block a rollback.
 */
static void release_shared_volumes(struct compute_ct_move_op *move_op)
{
    struct compute_ct_task *worker = move_op->worker;
    for (const struct compute_ct_move *move = move_op->moves; move < move_op->moves + move_op->count;
         move++) {
        auto request = pb_storage_path_request();
        const ProtobufCMessage *output = NULL;
        struct atl_error error = {0};
        if (!move->shared || !compute_ct_volume_owned(move->volid, worker->vmid))
            continue;
        pb_storage_path_request_set_volid(&request, move->volid);
        const struct atl_task_call call = {
            .rpc = &atl_rpc_storage_v1_Volumes_Release, .input = &request.base, .to_the_end = true};
        if (atl_task_call_at(worker->task, &call, &worker->arena, &output, &error) != ATL_OK)
            atl_task_warn(worker->task, "volume '%s' may stay open on this node: %s", move->volid,
                          error.text);
    }
}

static void finish_migration(struct compute_ct_move_op *move_op)
{
    struct compute_ct_task *worker = move_op->worker;
    compute_crash_at_step(worker->task, "ct-handed-over");
    atl_task_log(worker->task, "CT %" PRIu32 " belongs to node '%s' now", worker->vmid, move_op->target);
    if (move_op->was_running)
        start_on_target(move_op);
    compute_crash_at_step(worker->task, "ct-awake");
    release_shared_volumes(move_op);
    free_source_volumes(move_op);
    compute_move_hooks.finish_ct_move(move_op);
    worker->driver->clean(&worker->host, worker->vmid);
    compute_crash_at_step(worker->task, "ct-freed");
}

static enum atl_code start_again(struct compute_ct_task *worker, struct atl_error *err)
{
    struct compute_ct_run run;
    ATL_TRY(compute_ct_read_config(worker, err));
    if (!worker->driver->running(&worker->host, worker->vmid, &run)) {
        ATL_TRY(compute_ct_start_guest(worker, err));
        atl_task_log(worker->task, "CT %" PRIu32 " runs here again", worker->vmid);
    }
    return ATL_OK;
}

/* Restores the previous state. Unlocks last, so that recovery repeats an interrupted rollback. */
static void roll_back(struct compute_ct_move_op *move_op)
{
    struct compute_ct_task *worker = move_op->worker;
    struct atl_error error = {0};
    worker->to_the_end = true;
    compute_ct_move_clean_target(move_op);
    compute_crash_at_step(worker->task, "ct-taken-back");
    if (move_op->was_running && start_again(worker, &error) != ATL_OK)
        atl_task_warn(worker->task, "CT %" PRIu32 " could not be started here again: %s", worker->vmid,
                      error.text);
    compute_crash_at_step(worker->task, "ct-up-again");

    enum atl_code code = compute_ct_read_config(worker, &error);
    if (code == ATL_OK) {
        compute_ct_doc_set_lock(&worker->doc, NULL);
        code = compute_ct_write_config(worker, &error);
    }
    if (code != ATL_OK)
        atl_task_warn(worker->task, "cannot remove the lock 'migrate': %s", error.text);
}

/* Completes or rolls back the migration of a killed worker. */
static enum atl_code recover_migration(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    struct compute_ct_task *worker = move_op->worker;
    atl_task_log(worker->task, "the migration %s was interrupted", move_op->spec->cut_off);
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(worker->task, &bus, err));
    if (!compute_ct_move_load_notes(move_op, move_op->spec->cut_off))
        return ATL_OK; /* it had changed nothing */

    ATL_TRY(compute_ct_move_save_notes(move_op, err)); /* in case this worker is killed too */
    compute_handover_init(&move_op->handover, &compute_ct_kind, worker->spec->node, move_op->target,
                          worker->vmid);
    enum compute_side side = compute_handover_resolve(&move_op->handover);
    if (side == COMPUTE_SIDE_TARGET) {
        finish_migration(move_op);
    } else if (side == COMPUTE_SIDE_SOURCE) {
        atl_task_log(worker->task, "CT %" PRIu32 " stays here", worker->vmid);
        roll_back(move_op);
    }
    return ATL_OK;
}

static enum atl_code check_and_lock(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    struct compute_ct_task *worker = move_op->worker;
    struct compute_ct_run run;
    enum atl_code code = compute_ct_read_config(worker, err);
    if (code == ATL_OK)
        code = compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker->doc), err);
    move_op->was_running = code == ATL_OK && worker->driver->running(&worker->host, worker->vmid, &run);
    if (move_op->was_running && !(move_op->spec->has_restart && move_op->spec->restart))
        code = atl_fail(err, ATL_E_STATE, "restart",
                        ATL_CODED("ct-migrate-running",
                                  "CT %" PRIu32 " is running; add --restart 1 to migrate it with a restart"),
                        worker->vmid);
    if (code == ATL_OK)
        code = plan_migration(move_op, err);
    if (code == ATL_OK)
        code = compute_ct_move_save_notes(move_op, err);
    if (code != ATL_OK)
        return code;

    compute_crash_at_step(worker->task, "ct-checked");
    compute_ct_doc_set_lock(&worker->doc, "migrate");
    return compute_ct_write_config(worker, err);
}

enum atl_code compute_ct_task_migrate(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct compute_ct_move_op move_op = {.worker = &worker};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    if (worker.spec->move == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot read the task specification");

    move_op.spec = worker.spec->move;
    move_op.target = move_op.spec->target;
    move_op.handover = (struct compute_handover){.task = task, .arena = &worker.arena, .locked = is_locked};
    if (move_op.spec->cut_off != NULL)
        return recover_migration(&move_op, err);

    compute_handover_init(&move_op.handover, &compute_ct_kind, worker.spec->node, move_op.target,
                          worker.vmid);
    ATL_TRY(check_and_lock(&move_op, err));

    enum atl_code code = transfer_guest(&move_op, err);
    /* A handover without an answer may still have committed. */
    enum compute_side side =
        code == ATL_OK ? COMPUTE_SIDE_TARGET : compute_handover_resolve(&move_op.handover);
    if (side == COMPUTE_SIDE_TARGET) {
        finish_migration(&move_op);
        return ATL_OK;
    }

    if (side == COMPUTE_SIDE_SOURCE)
        roll_back(&move_op);
    return code;
}
