/* Container migration: copies volumes to the target, and removes the copies after a failure. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "atoll/storage/v1/volume.msg.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "migration/task_ct.h"
#include "pure/base/text.h"

constexpr int WAIT_MS = 500;
constexpr int CANCEL_TRIES = 60;

enum atl_code compute_ct_move_call_target(struct compute_ct_move_op *move_op, const struct atl_rpc *rpc,
                                          const ProtobufCMessage *input, bool to_the_end,
                                          const ProtobufCMessage **ret_output, struct atl_error *err)
{
    const struct atl_task_call call = {
        .rpc = rpc, .input = input, .node = move_op->target, .to_the_end = to_the_end};
    return atl_task_call_at(move_op->worker->task, &call, &move_op->worker->arena, ret_output, err);
}

/* --- notes for recovery, one per line --- */

enum atl_code compute_ct_move_save_notes(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_printf(&text, "target %s\n", move_op->target);
    if (move_op->was_running)
        atl_buf_text(&text, "running 1\n");
    if (move_op->job != NULL)
        atl_buf_printf(&text, "job %s\n", move_op->job);
    for (size_t i = 0; move_op->keep[i] != NULL; i++)
        atl_buf_printf(&text, "keep %s\n", move_op->keep[i]);
    for (size_t i = 0; i < move_op->count; i++)
        if (move_op->moves[i].copy)
            atl_buf_printf(&text, "copy %s\n", move_op->moves[i].volid);
        else if (move_op->moves[i].shared)
            atl_buf_printf(&text, "shared %s\n", move_op->moves[i].volid);
    return atl_task_write_note(move_op->worker->task, "move", text.data, err);
}

bool compute_ct_move_load_notes(struct compute_ct_move_op *move_op, const char *upid)
{
    struct atl_arena *arena = &move_op->worker->arena;
    const char *text = atl_task_read_note(move_op->worker->task, upid, "move", arena);
    size_t lines = 0;
    size_t kept = 0;
    for (const char *at = text; *at != '\0'; at++)
        lines += *at == '\n';
    move_op->keep = atl_arena_array(arena, const char *, lines + 1);
    move_op->moves = atl_arena_array(arena, struct compute_ct_move, lines + 1);
    for (const char *at = text; *at != '\0';) {
        size_t length = strcspn(at, "\n");
        size_t key_length = strcspn(at, " \n");
        const char *value =
            key_length < length ? atl_arena_strndup(arena, at + key_length + 1, length - key_length - 1) : "";
        if (atl_text_begins(at, "target "))
            move_op->target = value;
        else if (atl_text_begins(at, "running "))
            move_op->was_running = true;
        else if (atl_text_begins(at, "job "))
            move_op->job = value;
        else if (atl_text_begins(at, "keep "))
            move_op->keep[kept++] = value;
        else if (atl_text_begins(at, "copy "))
            move_op->moves[move_op->count++] = (struct compute_ct_move){.volid = value, .copy = true};
        else if (atl_text_begins(at, "shared "))
            move_op->moves[move_op->count++] = (struct compute_ct_move){.volid = value, .shared = true};
        at += length;
        at += *at == '\n';
    }
    return lines > 0;
}

/* --- copying --- */

enum atl_code compute_ct_move_list_target(struct compute_ct_move_op *move_op, const char ***ret_volumes,
                                          struct atl_error *err)
{
    auto request = pb_storage_list_of_guest_request();
    const ProtobufCMessage *output = NULL;
    request.vmid = move_op->worker->vmid;
    ATL_TRY(compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Volumes_ListOfGuest, &request.base, true,
                                        &output, err));

    const Atoll__Storage__V1__ListOfGuestReply *reply = (const Atoll__Storage__V1__ListOfGuestReply *)output;
    const char **volumes = atl_arena_array(&move_op->worker->arena, const char *, reply->n_volume + 1);
    size_t count = 0;
    for (size_t i = 0; i < reply->n_volume; i++)
        if (!reply->volume[i]->has_shared || !reply->volume[i]->shared)
            volumes[count++] = reply->volume[i]->volid;
    *ret_volumes = volumes;
    return ATL_OK;
}

/*
 * Returns the name for the copy, which it gets if that is free on the target. A folder that becomes an image
 * loses "subvol" and its extension.
 */
static char *choose_name(const struct compute_ct_move *move, struct atl_arena *arena)
{
    const char *name = strrchr(move->volid, strchr(move->volid, '/') != NULL ? '/' : ':') + 1;
    if (!move->as_image)
        return atl_arena_strdup(arena, name);
    const char *rest = name + strcspn(name, "-");
    return atl_arena_format(arena, "%s%.*s", atl_text_begins(name, "base") ? "base" : "vm",
                            (int)strcspn(rest, "."), rest);
}

static enum atl_code start_receive_job(struct compute_ct_move_op *move_op, const struct compute_ct_move *move,
                                       const char *snapshot,
                                       const Atoll__Storage__V1__ReceiveReply **ret_reply,
                                       struct atl_error *err)
{
    struct atl_arena *arena = &move_op->worker->arena;
    const ProtobufCMessage *output = NULL;
    auto request = pb_storage_receive_request();
    request.storage = atl_arena_strdup(arena, move->to_storage);
    request.vmid = move_op->worker->vmid;
    pb_storage_receive_request_set_purpose(&request, "rootdir");
    request.format = atl_arena_strdup(arena, move->format);
    request.name = choose_name(move, arena);
    request.network = move_op->spec->network;
    request.as_image = request.has_as_image = move->as_image;
    request.stream = request.has_stream = move->stream != NULL;
    request.size_bytes = move->size_bytes;
    pb_storage_receive_request_set_used_bytes(&request, move->used_bytes);
    if (snapshot != NULL) {
        request.snapshot = pb_storage_snapshot_request_new(arena);
        pb_storage_snapshot_request_copy_volid(request.snapshot, arena, move->to_volid);
        pb_storage_snapshot_request_copy_name(request.snapshot, arena, snapshot);
    }

    enum atl_code code = compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Volumes_Receive,
                                                     &request.base, false, &output, err);
    *ret_reply = (const Atoll__Storage__V1__ReceiveReply *)output;
    return code;
}

/* Waits until the job of the local storage-agent has ended. */
static enum atl_code wait_sent(struct compute_ct_move_op *move_op, const struct compute_ct_move *move,
                               const char *job, struct atl_error *err)
{
    double per_byte = move_op->total_bytes > 0 ? 0.8 / (double)move_op->total_bytes : 0;
    const struct compute_volume_copy copy = {job, move->name, 0.1 + per_byte * (double)move_op->done_bytes,
                                             per_byte * (double)move->used_bytes};
    return compute_guest_wait_copy(&move_op->worker->guest, &copy, err);
}

/* Sends the volume, or one of its snapshots. The volume must be sent before its snapshots. */
static enum atl_code send_volume(struct compute_ct_move_op *move_op, struct compute_ct_move *move,
                                 const char *snapshot, struct atl_error *err)
{
    struct compute_ct_task *worker = move_op->worker;
    const Atoll__Storage__V1__ReceiveReply *receiver = NULL;
    const ProtobufCMessage *output = NULL;
    atl_ns began = atl_clock_monotonic();
    ATL_TRY(start_receive_job(move_op, move, snapshot, &receiver, err));
    move_op->job = receiver->job;
    if (snapshot != NULL && strcmp(receiver->volid, move->to_volid) != 0)
        return atl_fail(err, ATL_E_STATE, move->name,
                        "the target cannot receive snapshots; upgrade it first");

    compute_crash_at_step(worker->task, "ct-offered");
    ATL_TRY(compute_ct_move_save_notes(move_op, err));
    auto request = pb_storage_send_request();
    request.volid = atl_arena_strdup(&worker->arena, move->volid);
    pb_storage_send_request_copy_snapshot(&request, &worker->arena, snapshot);
    request.offer = receiver->offer;
    request.stream = request.has_stream = move->stream != NULL;
    request.target_storage =
        atl_arena_strndup(&worker->arena, receiver->volid, strcspn(receiver->volid, ":"));
    request.has_bwlimit_kib_s = move_op->spec->has_limit_kib_s;
    request.bwlimit_kib_s = move_op->spec->limit_kib_s;
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Send, &request.base, 0, &worker->arena,
                          &output, err));

    char *job = ((const Atoll__Storage__V1__SendReply *)output)->job;
    compute_crash_at_step(worker->task, "ct-sending");
    enum atl_code code = wait_sent(move_op, move, job, err);
    if (code != ATL_OK) {
        compute_guest_cancel_copy(&move_op->worker->guest, job);
        return code;
    }

    move->to_volid = receiver->volid;
    move_op->done_bytes += move->used_bytes;
    if (snapshot != NULL)
        atl_task_log(worker->task, "%s: copied snapshot '%s'", move->name, snapshot);
    else
        atl_task_log(worker->task, "%s: copied '%s' to '%s' on the target (%" PRIu64 " bytes, %.1f s)",
                     move->name, move->volid, move->to_volid, move->size_bytes,
                     (double)(atl_clock_monotonic() - began) / (double)ATL_SECOND);
    return ATL_OK;
}

enum atl_code compute_ct_move_send(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    const struct compute_ct_doc *doc = &move_op->worker->doc;
    for (size_t i = 0; i < move_op->count; i++) {
        const struct compute_ct_move *move = &move_op->moves[i];
        if (!move->copy)
            continue;
        move_op->total_bytes += move->used_bytes;
        for (const char **name = compute_ct_move_snapshots(doc, move); *name != NULL; name++)
            move_op->total_bytes += move->used_bytes; /* an estimate */
    }

    for (size_t i = 0; i < move_op->count && code == ATL_OK; i++) {
        struct compute_ct_move *move = &move_op->moves[i];
        if (!move->copy)
            continue;
        code = send_volume(move_op, move, NULL, err);
        for (const char **name = compute_ct_move_snapshots(doc, move); code == ATL_OK && *name != NULL;
             name++)
            code = send_volume(move_op, move, *name, err);
    }
    return code;
}

/* --- rollback --- */

/* Cancels the receive job on the target and waits for its end. */
static enum atl_code cancel_target_job(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    auto cancel = pb_storage_import_cancel_request();
    auto wait = pb_storage_import_wait_request();
    const ProtobufCMessage *output = NULL;
    if (move_op->job == NULL)
        return ATL_OK;

    cancel.job = wait.job = atl_arena_strdup(&move_op->worker->arena, move_op->job);
    pb_storage_import_wait_request_set_wait_ms(&wait, WAIT_MS);
    enum atl_code code = compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Volumes_ImportCancel,
                                                     &cancel.base, true, &output, err);
    for (int i = 0; i < CANCEL_TRIES && code == ATL_OK; i++) {
        code = compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Volumes_ImportWait, &wait.base, true,
                                           &output, err);
        if (code == ATL_OK &&
            strcmp(((const Atoll__Storage__V1__ImportWaitReply *)output)->state, "running") != 0)
            break;
    }
    return code == ATL_E_ABSENT ? ATL_OK : code; /* the job vanished with a restart of its agent */
}

static bool is_kept(const struct compute_ct_move_op *move_op, const char *volid)
{
    for (size_t i = 0; move_op->keep[i] != NULL; i++)
        if (strcmp(move_op->keep[i], volid) == 0)
            return true;
    return false;
}

void compute_ct_move_clean_target(struct compute_ct_move_op *move_op)
{
    const char **volumes = NULL;
    struct atl_error error = {0};
    enum atl_code code = cancel_target_job(move_op, &error);
    if (code == ATL_OK)
        code = compute_ct_move_list_target(move_op, &volumes, &error);

    for (size_t i = 0; code == ATL_OK && volumes[i] != NULL; i++) {
        auto request = pb_storage_free_request();
        const ProtobufCMessage *output = NULL;
        if (is_kept(move_op, volumes[i]))
            continue;
        request.volid = atl_arena_strdup(&move_op->worker->arena, volumes[i]);
        pb_storage_free_request_set_guest(&request, move_op->worker->vmid);
        code = compute_ct_move_call_target(move_op, &atl_rpc_storage_v1_Volumes_Free, &request.base, true,
                                           &output, &error);
        if (code == ATL_OK)
            compute_guest_log_freed(move_op->worker->task, volumes[i], move_op->target, (const void *)output);
    }

    if (code != ATL_OK)
        atl_task_warn(move_op->worker->task, "volumes of this guest may be left on '%s': %s", move_op->target,
                      error.text);
}
