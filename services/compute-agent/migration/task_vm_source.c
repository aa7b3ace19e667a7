/* VM migration: the worker on the source, which drives the protocol. */
#include <stdio.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "atoll/storage/v1/volume.atl.h"
#include "core/migration/nodes.h"
#include "core/vm/disks.h"
#include "core/vm/layers.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "migration/hooks.h"
#include "migration/module.h"
#include "migration/task_vm_source.h"
#include "task/undone.h"
#include "vm/processor.h"

static const atl_ns answer_within = 120 * ATL_SECOND;
static const atl_ns poll_period = 200 * ATL_MS;

void compute_move_source_done(struct compute_move_source *source)
{
    compute_move_tunnel_close(&source->ram);
    compute_move_tunnel_close(&source->nbd);
    compute_move_link_done(&source->link);
    compute_vm_task_done(&source->worker);
}

static bool is_remote(const struct compute_move_source *source)
{
    return source->worker.spec->outgoing != NULL;
}

/* --- messages --- */

enum atl_code compute_move_source_receive_message(struct compute_move_source *source,
                                                  enum compute_move_step step, bool to_the_end,
                                                  const Atoll__Qemu__V1__MigrationMessage **ret_message,
                                                  struct atl_error *err)
{
    /* The target may preallocate volumes of any size before it is ready. */
    const atl_ns end = step == COMPUTE_STEP_READY ? INT64_MAX : atl_clock_monotonic() + answer_within;
    for (;;) {
        const Atoll__Qemu__V1__MigrationMessage *message = NULL;
        enum atl_code code = compute_move_receive_message(&source->link, atl_clock_monotonic() + poll_period,
                                                          &source->worker.arena, &message, err);
        if (code == ATL_E_DEADLINE && !to_the_end && atl_task_stopped(source->worker.task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        if (code == ATL_E_DEADLINE && (to_the_end || atl_clock_monotonic() < end))
            continue;
        if (code != ATL_OK)
            return code;

        const enum compute_move_step received = compute_move_step_from_text(message->kind);
        if (received == COMPUTE_STEP_REFUSED)
            return atl_fail(err, ATL_E_STATE, NULL, "target node: %s", message->error ?: "unknown error");
        const bool is_early = step == COMPUTE_STEP_COMMITTED && received == COMPUTE_STEP_OWNED;
        if (received != step && !is_early)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "unexpected message from the target node");
        *ret_message = message;
        return ATL_OK;
    }
}

/* --- local checks --- */

/* Logs all errors and returns the first. */
static enum atl_code report_errors(struct compute_move_source *source, const struct atl_errors *errors,
                                   struct atl_error *err)
{
    if (errors->count == 0)
        return ATL_OK;
    for (size_t i = 0; i < errors->count; i++)
        atl_task_log(source->worker.task, "%s: %s", errors->items[i].field, errors->items[i].text);
    return atl_fail(err, ATL_E_STATE, errors->items[0].field, "cannot migrate VM %" PRIu32 ": %s: %s",
                    source->worker.spec->vmid, errors->items[0].field, errors->items[0].text);
}

static void read_info(const struct compute_move_source *source, const Atoll__Storage__V1__VolumeInfo *info,
                      struct compute_move_volume *volume)
{
    volume->has_native_snapshots = compute_move_reports_snapshots(info);
    volume->stream = is_remote(source) ? NULL : info->stream;
    volume->path = info->path;
    volume->format = info->format;
    volume->size_bytes = info->size_bytes;
    volume->used_bytes = info->has_used_bytes ? info->used_bytes : 0;
}

static enum atl_code query_volumes(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_move_input *input = &source->input;
    for (size_t i = 0; i < input->volume_count; i++) {
        struct compute_move_volume *volume = &input->volumes[i];
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        if (volume->is_path)
            continue;
        enum atl_code code = compute_vm_volume_info(&source->worker, volume->volid, &info, err);
        if (code == ATL_E_ABSENT && volume->is_memory)
            return atl_fail(err, code, NULL, "%s: its memory '%s' does not exist; delete the snapshot first",
                            volume->name, volume->volid);
        if (code == ATL_E_ABSENT && (volume->unused || volume->pending) && !is_remote(source)) {
            /* It is not replicated, so a failover has left it on another node. */
            atl_task_log(source->worker.task, "%s: this node lacks '%s'; the entry stays", volume->name,
                         volume->volid);
            volume->is_path = volume->declared_shared = true;
            continue;
        }
        if (code != ATL_OK)
            return code;
        volume->shared = info->shared && !is_remote(source);
        volume->declared_shared = volume->declared_shared && !is_remote(source);
        if (volume->unused && !volume->shared && info->vmid != source->worker.spec->vmid)
            return atl_fail(err, ATL_E_STATE, volume->name,
                            "%s: this VM does not own '%s'; delete the entry first", volume->name,
                            volume->volid);
        read_info(source, info, volume);
    }
    return ATL_OK;
}

static enum atl_code read_processor(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    if (!source->input.running || !compute_processor_is_readable(worker->driver, worker->file.main->config))
        return ATL_OK;

    const struct compute_processor_domain domain = compute_processor_domain_of(worker);
    ATL_TRY(compute_processor_read(&domain, &source->cpu, err));
    source->input.source.cpu = source->cpu;
    return ATL_OK;
}

static enum atl_code gather_input(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const Atoll__Qemu__V1__Move *move = worker->spec->move;
    struct compute_move_input *input = &source->input;
    enum compute_state state = COMPUTE_STOPPED;
    ATL_TRY(compute_vm_read_config(worker, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, worker->file.main->state->lock, err));
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    *input = (struct compute_move_input){
        .vmid = worker->spec->vmid,
        .file = &worker->file,
        .running = state != COMPUTE_STOPPED,
        .online = move->has_online && move->online,
        .force = move->has_force && move->force,
        .with_local_disks = move->has_with_local_disks && move->with_local_disks,
        .storages = move->storages,
        .source = {.accel = compute_move_accel(worker), .qemu_version = compute_vm_qemu_version(worker)}};
    source->was_running = state == COMPUTE_RUNNING;
    if (input->running && worker->driver->qmp == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "online", "the driver '%s' cannot migrate a running guest",
                        worker->driver->name);

    ATL_TRY(read_processor(source, err));
    input->volumes = compute_move_volumes(&worker->file, &worker->arena, &input->volume_count);
    enum atl_code code = query_volumes(source, err);
    if (code == ATL_OK)
        code = compute_move_hooks.plan_move(source, err);

    struct atl_errors *errors = atl_arena_new(&worker->arena, struct atl_errors);
    if (code == ATL_OK)
        compute_move_plan(input, &worker->arena, errors);
    return code == ATL_OK ? report_errors(source, errors, err) : code;
}

/* --- the target --- */

static enum atl_code open_link(struct compute_move_source *source, struct atl_error *err)
{
    return atl_stream_connect(&source->offer, "control", atl_clock_monotonic() + 20 * ATL_SECOND,
                              &source->link.stream, err);
}

static enum atl_code connect_target(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    auto request = pb_qemu_receive_request();
    const ProtobufCMessage *output = NULL;
    struct atl_error error = {0};
    request.vmid = worker->spec->vmid;
    request.source = worker->spec->node;
    request.network = worker->spec->move->network;
    request.user = worker->spec->user;

    const struct atl_task_call call = {
        .rpc = &atl_rpc_qemu_v1_Migration_Receive, .input = &request.base, .node = worker->spec->move->peer};
    enum atl_code code = atl_task_call_at(worker->task, &call, &worker->arena, &output, &error);
    if (code != ATL_OK)
        return atl_fail(err, code, error.field[0] != '\0' ? error.field : "target", "node '%s': %s",
                        worker->spec->move->peer, error.text);

    const Atoll__Qemu__V1__ReceiveReply *reply = (const Atoll__Qemu__V1__ReceiveReply *)output;
    atl_task_log(worker->task, "node '%s' receives the guest in task %s", worker->spec->move->peer,
                 reply->upid);
    ATL_TRY(atl_stream_offer_unpack(reply->offer, &source->offer, err));
    return open_link(source, err);
}

static void add_storage(struct compute_move_source *source, Atoll__Qemu__V1__Ask *ask,
                        const struct compute_move_volume *volume)
{
    struct atl_arena *arena = &source->worker.arena;
    const char *content = volume->cdrom && !volume->cloudinit ? "iso" : "images";
    for (size_t i = 0; i < ask->n_storage; i++)
        if (strcmp(ask->storage[i]->storage, volume->to_storage) == 0 &&
            strcmp(ask->storage[i]->content, content) == 0)
            return;

    auto storage = pb_qemu_ask_storage_new(arena);
    storage->storage = atl_arena_strdup(arena, volume->to_storage);
    storage->content = atl_arena_strdup(arena, content);
    ask->storage[ask->n_storage++] = storage;
}

static void store_target_info(struct compute_move_source *source, const Atoll__Qemu__V1__HostInfo *host_info)
{
    struct compute_move_input *input = &source->input;
    struct atl_arena *arena = &source->worker.arena;
    struct compute_move_storage *storages =
        atl_arena_array(arena, struct compute_move_storage, host_info->n_storage + 1);
    const char **bridges = atl_arena_array(arena, const char *, host_info->n_missing_bridge + 1);
    for (size_t i = 0; i < host_info->n_storage; i++) {
        const Atoll__Qemu__V1__HostStorage *one = host_info->storage[i];
        const char **formats = atl_arena_array(arena, const char *, one->n_format + 1);
        for (size_t k = 0; k < one->n_format; k++)
            formats[k] = one->format[k];
        formats[one->n_format] = NULL;
        storages[i] =
            (struct compute_move_storage){.storage = one->storage,
                                          .content = one->content,
                                          .usable = one->usable,
                                          .reason = one->reason,
                                          .formats = formats,
                                          .stream = one->stream,
                                          .avail_bytes = one->has_avail_bytes ? one->avail_bytes : 0};
    }

    for (size_t i = 0; i < host_info->n_missing_bridge; i++)
        bridges[i] = host_info->missing_bridge[i];
    bridges[host_info->n_missing_bridge] = NULL;
    input->target = (struct compute_move_node){.accel = host_info->accel,
                                               .qemu_version = host_info->qemu_version,
                                               .hardware_version = host_info->hardware_version,
                                               .cpu = host_info->cpu};
    input->missing_bridges = bridges;
    input->target_storages = storages;
    input->target_storage_count = host_info->n_storage;
    input->runs_on_target = host_info->has_running && host_info->running;
    input->no_quorum = host_info->has_no_quorum && host_info->no_quorum;
}

/* The target's waiting QEMU has the last word. An earlier question costs time, but may save long copies. */
static Atoll__Qemu__V1__Processor *choose_processor_question(const struct compute_move_source *source)
{
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].move != COMPUTE_MOVE_NONE)
            return source->cpu;
    return NULL;
}

static enum atl_code check_encryption(struct compute_move_source *source, struct atl_error *err)
{
    for (size_t i = 0; !is_remote(source) && i < source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i];
        if (volume->move != COMPUTE_MOVE_NONE && strcmp(volume->storage, volume->to_storage) == 0)
            ATL_TRY(compute_guest_check_encryption(&source->worker.guest, volume->storage,
                                                   source->worker.spec->move->peer, err));
    }
    return ATL_OK;
}

/* Runs all checks before anything changes on either node. */
static enum atl_code check_target(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    auto message = pb_qemu_migration_message();
    auto ask = pb_qemu_ask();
    const Atoll__Qemu__V1__MigrationMessage *answer = NULL;
    const char **bridges = compute_move_bridges(worker->file.main->config, &worker->arena);
    message.ask = &ask;
    ask.cpu = choose_processor_question(source);
    while (!is_remote(source) && bridges[ask.n_bridge] != NULL) /* `incoming` checks the mapped bridges */
        ask.n_bridge++;
    ask.bridge = atl_arena_array(&worker->arena, char *, ask.n_bridge + 1);
    for (size_t i = 0; i < ask.n_bridge; i++)
        ask.bridge[i] = atl_arena_strdup(&worker->arena, bridges[i]);
    ask.storage =
        atl_arena_array(&worker->arena, Atoll__Qemu__V1__AskStorage *, source->input.volume_count + 1);
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (!source->input.volumes[i].is_path)
            add_storage(source, &ask, &source->input.volumes[i]);

    enum atl_code code = compute_move_send_message(&source->link, COMPUTE_STEP_ASK, &message, err);
    if (code == ATL_OK)
        code = compute_move_source_receive_message(source, COMPUTE_STEP_FACTS, false, &answer, err);
    atl_assert(code != ATL_OK || answer != NULL);
    if (code == ATL_OK && answer->facts == NULL)
        code = atl_fail(err, ATL_E_UNAVAILABLE, NULL, "unexpected message from the target node");
    if (code != ATL_OK)
        return code;

    atl_assert(answer->facts != NULL);
    struct atl_errors *errors = atl_arena_new(&worker->arena, struct atl_errors);
    store_target_info(source, answer->facts);
    compute_move_match_streams(&source->input, &worker->arena, errors);
    compute_move_check(&source->input, errors);
    ATL_TRY(report_errors(source, errors, err));
    return check_encryption(source, err);
}

/* --- preparation --- */

/* True if the source deletes the volume after the handover. A replicated volume becomes the replica. */
static bool is_left_behind(const struct compute_move_volume *volume)
{
    return volume->move != COMPUTE_MOVE_NONE && volume->generation == NULL;
}

/* Sets `lock: migrate`, which blocks other changes. The handover compares the resulting revision. */
static enum atl_code lock_guest(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    struct atl_file seen = worker->guest.file;
    struct compute_file file = worker->file;
    ATL_BUF_AT_EXIT struct atl_buf note = {0};
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (is_left_behind(&source->input.volumes[i]))
            atl_buf_printf(&note, "%s\n", source->input.volumes[i].volid);

    ATL_TRY(atl_task_write_note(worker->task, "moved", note.data ?: "", err));
    if (source->was_running)
        ATL_TRY(atl_task_write_note(worker->task, "running", "1\n", err));
    ATL_TRY(compute_vm_lock_guest(worker, err));
    if (worker->guest.file.size != seen.size || memcmp(worker->guest.file.bytes, seen.bytes, seen.size) != 0)
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "the guest's configuration changed during the checks; try again");

    worker->file = file; /* the plan borrows from it */
    worker->file.main->state->lock = atl_arena_strdup(&worker->arena, "migrate");
    source->locked = true; /* a failed write may still have committed */
    enum atl_code code = compute_vm_write_config(worker, err);
    compute_guest_release_lock(&worker->guest);
    return code;
}

static Atoll__Qemu__V1__Moving *describe_volume(struct compute_move_source *source,
                                                const struct compute_move_volume *volume)
{
    struct atl_arena *arena = &source->worker.arena;
    auto planned = pb_qemu_moving_new(arena);
    planned->name = atl_arena_strdup(arena, volume->name);
    planned->volid = atl_arena_strdup(arena, volume->volid);
    planned->storage = atl_arena_strdup(arena, volume->to_storage);
    pb_qemu_moving_copy_format(planned, arena, volume->as_raw ? "raw" : volume->format);
    planned->path = atl_arena_copy_text(arena, volume->path);
    planned->size_bytes = volume->size_bytes;
    planned->has_used_bytes = volume->used_bytes > 0;
    planned->used_bytes = volume->used_bytes;
    planned->move = atl_arena_strdup(arena, compute_move_to_text(volume->move));
    pb_qemu_moving_copy_generation(planned, arena, volume->generation);
    planned->by_stream = planned->has_by_stream = volume->by_stream;
    return planned;
}

/*
 * Sends the volumes that travel as storage streams. They must be complete before the target's QEMU opens
 * them.
 */
static enum atl_code send_streams(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    auto message = pb_qemu_migration_message();
    Atoll__Qemu__V1__Prepare *offer = message.prepare = pb_qemu_prepare_new(&worker->arena);
    const Atoll__Qemu__V1__MigrationMessage *ready = NULL;
    const struct compute_move_volume *volumes = source->input.volumes;
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (volumes[i].by_stream)
            pb_qemu_prepare_add_moving(offer, &worker->arena, NULL, describe_volume(source, &volumes[i]));
    if (offer->n_moving == 0)
        return ATL_OK;

    const uint64_t limit = (compute_move_source_limit(source) / 1024 + offer->n_moving - 1) / offer->n_moving;
    ATL_TRY(compute_move_track_changes(source, err));
    ATL_TRY(compute_move_send_message(&source->link, COMPUTE_STEP_OFFER, &message, err));
    ATL_TRY(compute_move_source_receive_message(source, COMPUTE_STEP_READY, false, &ready, err));

    for (size_t i = 0, at = 0; i < source->input.volume_count; i++) {
        if (!volumes[i].by_stream)
            continue;
        if (at == ready->n_moved || ready->moved[at]->offer == NULL)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "unexpected message from the target node");
        atl_task_log(worker->task, "%s: sending a %s stream", volumes[i].name, volumes[i].stream);
        ATL_TRY(compute_move_send_volume(worker, &volumes[i], ready->moved[at++]->offer, limit, &source->jobs,
                                         err));
    }

    ATL_TRY(compute_move_jobs_done(worker, &source->jobs, err));
    source->jobs.count = 0;
    return ATL_OK;
}

/*
 * Returns the domain's XML for the target, without backing files where they would be wrong. The copy of a
 * linked clone has no base, and the target finds the layers of a chain by itself.
 */
static char *describe_domain(struct compute_move_source *source, struct atl_xml *domain)
{
    bool drops_bases = compute_domain_has_layers(domain);
    for (size_t i = 0; i < source->input.volume_count; i++)
        drops_bases |= source->input.volumes[i].move != COMPUTE_MOVE_NONE &&
                       compute_volume_is_linked(source->input.volumes[i].volid);
    if (drops_bases)
        compute_move_drop_bases(domain);
    return atl_xml_write(domain, &source->worker.arena);
}

static const char *describe_move(const struct compute_move_volume *volume)
{
    if (volume->as_raw)
        return "converted to raw";
    return volume->move == COMPUTE_MOVE_RECREATE ? "recreated" : compute_move_to_text(volume->move);
}

static enum atl_code prepare_target(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    auto message = pb_qemu_migration_message();
    auto prepare = pb_qemu_prepare_new(&worker->arena);
    struct atl_xml *domain = NULL;
    ATL_TRY(compute_move_hooks.prepare_move(source, err));
    ATL_TRY(send_streams(source, err));
    source->prepare = message.prepare = prepare;
    prepare->moving =
        atl_arena_array(&worker->arena, Atoll__Qemu__V1__Moving *, source->input.volume_count + 1);
    for (size_t i = 0; i < source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i];
        if (volume->move != COMPUTE_MOVE_NONE)
            prepare->moving[prepare->n_moving++] = describe_volume(source, volume);
        if (!volume->is_path && volume->generation == NULL)
            atl_task_log(worker->task, "%s: '%s' is %s", volume->name, volume->volid, describe_move(volume));
    }

    enum atl_code code = ATL_OK;
    if (source->input.running)
        code = compute_vm_read_domain(worker, &domain, err);
    if (source->input.running && !is_remote(source))
        compute_move_offer_bitmaps(worker, &source->input, compute_move_source_limit(source), prepare);
    prepare->xml = domain != NULL ? describe_domain(source, domain) : NULL;
    prepare->cpu = source->cpu;
    prepare->rename = source->renames;
    prepare->n_rename = source->rename_count;
    pb_qemu_prepare_set_paused(prepare, !source->was_running);
    prepare->run_dir = atl_arena_format(&worker->arena, "%s/qemu/%" PRIu32, atl_task_run_dir(worker->task),
                                        worker->spec->vmid);
    if (code == ATL_OK)
        code = compute_move_send_message(&source->link, COMPUTE_STEP_PREPARE, &message, err);
    if (code == ATL_OK && source->input.running) /* while the target starts its QEMU */
        code = compute_move_source_configure(source, err);
    return code == ATL_OK
               ? compute_move_source_receive_message(source, COMPUTE_STEP_READY, false, &source->ready, err)
               : code;
}

/* --- handover --- */

static void report_resume_error(struct compute_move_source *source,
                                const Atoll__Qemu__V1__MigrationMessage *answer)
{
    if (answer->error != NULL)
        atl_task_warn_undone(source->worker.task,
                             "the target node owns the guest, but has not resumed it: %s", answer->error);
}

enum atl_code compute_move_source_hand_over(struct compute_move_source *source, struct atl_error *err)
{
    auto message = pb_qemu_migration_message();
    const Atoll__Qemu__V1__MigrationMessage *answer = NULL;
    pb_qemu_migration_message_set_epoch(&message, source->worker.guest.file.revision.epoch);
    pb_qemu_migration_message_set_number(&message, source->worker.guest.file.revision.number);
    pb_qemu_migration_message_set_stay_paused(&message, !source->was_running);
    if (source->input.running && !is_remote(source)) {
        message.connections = compute_move_read_connections(&source->worker);
        pb_qemu_migration_message_set_wants_owned(&message, true);
    }

    ATL_TRY(compute_move_send_message(&source->link, COMPUTE_STEP_COMMIT, &message, err));
    ATL_TRY(compute_move_source_receive_message(source, COMPUTE_STEP_COMMITTED, true, &answer, err));
    atl_assert(answer != NULL);
    source->committed = true;
    source->is_resuming = compute_move_step_from_text(answer->kind) == COMPUTE_STEP_OWNED;
    source->resumed_at = atl_clock_monotonic();
    report_resume_error(source, answer);
    return ATL_OK;
}

static void wait_for_resume(struct compute_move_source *source)
{
    const Atoll__Qemu__V1__MigrationMessage *answer = NULL;
    struct atl_error error = {0};
    if (compute_move_source_receive_message(source, COMPUTE_STEP_COMMITTED, true, &answer, &error) !=
        ATL_OK) {
        atl_task_warn_undone(source->worker.task,
                             "the target node owns the guest, but did not confirm the handover: %s",
                             error.text);
        source->resumed_at = 0;
        return;
    }

    atl_assert(answer != NULL);
    source->resumed_at += (atl_ns)answer->resume_ms * ATL_MS;
    report_resume_error(source, answer);
}

/* Removes the process, the old volumes and the run folder after the handover. */
static void clean_up_source(struct compute_move_source *source)
{
    struct compute_vm_task *worker = &source->worker;
    struct atl_error error = {0};
    if (compute_move_retry(worker, compute_vm_kill_qemu, COMPUTE_MOVE_RETRY_TIME, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot stop the guest's process on the source node: %s", error.text);
    if (source->is_resuming) /* the exit of QEMU takes as long as the resume, so they overlap */
        wait_for_resume(source);
    if (source->stopped_at != 0 && source->resumed_at != 0)
        atl_task_log(worker->task, "the guest was paused for %" PRId64 " ms",
                     (source->resumed_at - source->stopped_at) / ATL_MS);
    compute_crash_at_step(worker->task, "vm-source-ended");
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (is_left_behind(&source->input.volumes[i]))
            compute_guest_free_volumes(&worker->guest, &source->input.volumes[i].volid, 1);
    compute_move_hooks.finish_move(source);
    compute_vm_remove_run_dir(worker);
}

void compute_move_source_disconnect(struct compute_move_source *source)
{
    compute_move_tunnel_close(&source->ram);
    compute_move_tunnel_close(&source->nbd);
    compute_move_link_done(&source->link);
    compute_move_jobs_cancel(&source->worker, &source->jobs);
}

enum atl_code compute_move_source_roll_back(struct compute_move_source *source, enum atl_code why,
                                            struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    struct atl_error error = {0};
    compute_crash_at_step(worker->task, "vm-source-taken-back");
    compute_move_action_fn *action =
        source->was_running ? compute_qmp_cancel_and_resume : compute_qmp_cancel_migration;
    if (source->input.running &&
        compute_move_retry(worker, action, COMPUTE_MOVE_RETRY_TIME, &error) != ATL_OK)
        return atl_fail(err, ATL_E_IO, NULL, "the guest stays here, but cannot be resumed: %s", error.text);

    if (source->input.running) {
        compute_qmp_close_remotes(worker);
        compute_move_forget_changes(source);
    }

    compute_crash_at_step(worker->task, "vm-source-goes-on");
    if (compute_move_retry(worker, compute_move_unlock, COMPUTE_MOVE_RETRY_TIME, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot remove the lock 'migrate': %s", error.text);
    return why;
}

/* After an error: reads the owner from the tree, then completes the migration or rolls it back. */
static enum atl_code resolve_failure(struct compute_move_source *source, enum atl_code why,
                                     struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    struct compute_handover handover;
    compute_move_source_disconnect(source);
    compute_move_handover_init(worker, worker->spec->node, worker->spec->move->peer, &handover);
    if (compute_handover_resolve(&handover) != COMPUTE_SIDE_TARGET)
        return compute_move_source_roll_back(source, why, err);

    atl_task_warn(worker->task, "the target node owns the guest, but did not confirm the handover: %s",
                  err != NULL ? err->text : "");
    clean_up_source(source);
    return ATL_OK;
}

/* --- the task --- */

/* Copies the volumes that QEMU does not write. */
static enum atl_code copy_idle_volumes(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const Atoll__Qemu__V1__MigrationMessage *ready = source->ready;
    uint64_t limit = compute_move_source_limit(source) / 1024;
    size_t count = 0;
    size_t moved = 0;
    for (size_t i = 0; i < source->input.volume_count; i++)
        count +=
            source->input.volumes[i].move == COMPUTE_MOVE_COPY && is_left_behind(&source->input.volumes[i]);

    for (size_t i = 0; i < source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i];
        if (volume->move == COMPUTE_MOVE_NONE)
            continue;
        const Atoll__Qemu__V1__Moved *to = moved < ready->n_moved ? ready->moved[moved++] : NULL;
        if (volume->move != COMPUTE_MOVE_COPY || volume->generation != NULL || volume->by_stream)
            continue;
        if (to == NULL || to->offer == NULL)
            return atl_fail(err, ATL_E_UNAVAILABLE, volume->name,
                            "the target node is not ready to receive '%s'", volume->volid);
        Atoll__Bus__V1__StreamOffer offer = *to->offer;
        if (is_remote(source)) /* the target listens on all its addresses */
            offer.address = source->offer.address;
        ATL_TRY(compute_move_send_volume(worker, volume, &offer, limit > 0 ? (limit + count - 1) / count : 0,
                                         &source->jobs, err));
    }
    return compute_move_jobs_done(worker, &source->jobs, err);
}

/*
 * Copies the snapshots of the copied volumes. Call it after copy_idle_volumes(), which checks the target's
 * answer.
 */
static enum atl_code copy_snapshots(struct compute_move_source *source, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (size_t i = 0, moved = 0; code == ATL_OK && i < source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i];
        if (volume->move == COMPUTE_MOVE_COPY && volume->generation == NULL)
            code = compute_move_send_snapshots(&source->worker, volume, source->ready->moved[moved]->volid,
                                               compute_move_source_limit(source) / 1024, err);
        moved += volume->move != COMPUTE_MOVE_NONE;
    }
    return code;
}

static enum atl_code copy_volumes_at_rest(struct compute_move_source *source, struct atl_error *err)
{
    ATL_TRY(copy_idle_volumes(source, err));
    return copy_snapshots(source, err);
}

static enum atl_code transfer_live_state(struct compute_move_source *source, struct atl_error *err)
{
    return source->input.running ? compute_move_source_transfer(source, err) : ATL_OK;
}

enum atl_code compute_move_source_lock(struct compute_move_source *source, struct atl_error *err)
{
    ATL_TRY(gather_input(source, err));
    if (!source->input.running)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the guest stopped during the checks; try again");
    return lock_guest(source, err);
}

enum atl_code compute_move_source_send(struct compute_move_source *source, struct atl_error *err)
{
    static enum atl_code (*const parts[])(struct compute_move_source *, struct atl_error *) = {
        open_link, check_target, prepare_target, copy_idle_volumes, compute_move_source_transfer};
    for (size_t i = 0; i < ATL_COUNT(parts); i++)
        ATL_TRY(parts[i](source, err));
    return ATL_OK;
}

static const struct {
    enum atl_code (*fn)(struct compute_move_source *source, struct atl_error *err);
    const char *after; /* its crash point */
} steps[] = {
    {connect_target, "vm-source-reached"},
    {check_target, "vm-source-checked"},
    {lock_guest, "vm-source-locked"},
    {prepare_target, "vm-source-prepared"},
    {copy_volumes_at_rest, "vm-source-copied"},
    {transfer_live_state, "vm-source-sent"},
    {compute_move_source_hand_over, "vm-source-handed-over"},
};

/*
 * Tells the target why the migration has failed. Otherwise its task sees only that the connection has ended.
 */
static void report_failure(struct compute_move_source *source, const struct atl_error *cause)
{
    auto message = pb_qemu_migration_message();
    if (source->link.stream == NULL || cause == NULL)
        return;
    pb_qemu_migration_message_copy_error(&message, &source->worker.arena, cause->text);
    (void)compute_move_send_message(&source->link, COMPUTE_STEP_REFUSED, &message, NULL);
}

static enum atl_code run_migration(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    atl_ns began = atl_clock_monotonic();
    enum atl_code code = gather_input(source, err);
    for (size_t i = 0; code == ATL_OK && i < ATL_COUNT(steps); i++) {
        code = steps[i].fn(source, err);
        if (code == ATL_OK)
            compute_crash_at_step(worker->task, steps[i].after);
    }

    if (code != ATL_OK)
        report_failure(source, err);
    if (code != ATL_OK)
        return source->locked ? resolve_failure(source, code, err) : code;

    clean_up_source(source);
    atl_task_log(worker->task, "VM %" PRIu32 " is on node '%s' after %.1f s", worker->spec->vmid,
                 worker->spec->move->peer, (double)(atl_clock_monotonic() - began) / ATL_SECOND);
    return ATL_OK;
}

enum atl_code compute_vm_task_migrate(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_MOVE_SOURCE_AT_EXIT struct compute_move_source source = {0};
    enum atl_code code = compute_vm_task_init(&source.worker, task, err);
    atl_assert(code != ATL_OK || source.worker.spec != NULL);
    if (source.worker.spec != NULL && source.worker.spec->upid != NULL)
        return compute_move_retry(&source.worker, compute_move_recover_source, COMPUTE_MOVE_FOREVER, err);
    return code == ATL_OK ? run_migration(&source, err) : code;
}
