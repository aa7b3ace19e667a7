/*
 * Moves one guest from the running source. The guest never runs twice: it arrives only when it is stopped and
 * locked there, and it returns there only when it is certain not to run here.
 */
#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/import/v1/pve.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/import/document.h"
#include "core/pve/remote.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pve/worker.h"
#include "task/undone.h"
#include "task/wait.h"

constexpr int DEFAULT_TIMEOUT_S = 180;
constexpr int DEFAULT_LOCK_TIMEOUT_S = 600;

struct move_op {
    struct importer_worker *worker;
    const struct importer_move *move;
    Atoll__Import__V1__MoveNote note;
    const char *archive;
    bool is_vm;
};

static struct atl_guest_ref locate_guest(const struct move_op *op, const struct importer_side *side)
{
    return (struct atl_guest_ref){side->peer != NULL ? op->move->source_node : op->move->node,
                                  op->move->number, !op->is_vm};
}

#define REQUEST_ON(op, side, kind) ATL_GUEST_REQUEST(kind, &(side)->client, locate_guest(op, side))

struct move_status {
    bool runs; /* also if the status is unknown */
    bool is_locked;
    bool is_migrating; /* the lock is "migrate" */
};

static struct move_status judge_status(const char *status, const char *lock)
{
    return (struct move_status){!atl_text_is(status, "stopped"), lock != NULL, atl_text_is(lock, "migrate")};
}

/* Leaves nothing in the worker's arena, because the waits call it often. */
static enum atl_code read_status(const struct move_op *op, const struct importer_side *side,
                                 struct move_status *ret_status, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_guest_ref guest = locate_guest(op, side);
    struct atl_client client = side->client;
    client.arena = &arena;
    if (op->is_vm) {
        const Atoll__Qemu__V1__GetStatusRequest *request =
            ATL_GUEST_REQUEST(qemu_get_status_request, &client, guest);
        const Atoll__Qemu__V1__GetStatusReply *vm = NULL;
        ATL_TRY(ATL_CALL(&client, qemu_v1_Qemu_GetStatus, request, &vm, err));
        *ret_status = judge_status(vm->status, vm->lock);
        return ATL_OK;
    }
    const Atoll__Lxc__V1__GetStatusRequest *request =
        ATL_GUEST_REQUEST(lxc_get_status_request, &client, guest);
    const Atoll__Lxc__V1__GetStatusReply *ct = NULL;
    ATL_TRY(ATL_CALL(&client, lxc_v1_Lxc_GetStatus, request, &ct, err));
    *ret_status = judge_status(ct->status, ct->lock);
    return ATL_OK;
}

static enum atl_code check_running(const struct move_op *op, const struct importer_side *side, bool *ret_runs,
                                   struct atl_error *err)
{
    struct move_status status;
    ATL_TRY(read_status(op, side, &status, err));
    *ret_runs = status.runs;
    return ATL_OK;
}

static struct move_op new_op(struct importer_worker *worker, const struct importer_move *move)
{
    return (struct move_op){.worker = worker,
                            .move = move,
                            .note = move->note != NULL ? *move->note : pb_import_move_note(),
                            .is_vm = strcmp(move->kind, "qemu") == 0};
}

bool importer_runs_on_source(struct importer_worker *worker, const struct importer_move *move)
{
    const struct move_op op = new_op(worker, move);
    bool runs = true;
    return check_running(&op, &worker->source, &runs, NULL) != ATL_OK || runs;
}

static enum atl_code start_guest(const struct move_op *op, const struct importer_side *side,
                                 struct atl_error *err)
{
    bool runs = false;
    ATL_TRY(check_running(op, side, &runs, err));
    if (runs || !op->note.running)
        return ATL_OK;
    if (op->is_vm)
        return importer_side_run(
            side, ATL_REQUEST(qemu_v1_Qemu_Start, REQUEST_ON(op, side, qemu_start_request)), err);
    return importer_side_run(side, ATL_REQUEST(lxc_v1_Lxc_Start, REQUEST_ON(op, side, lxc_start_request)),
                             err);
}

static enum atl_code store_note(struct move_op *op, bool keeps, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    const char *path = atl_arena_format(&txn.arena, IMPORTER_MOVE_NOTES "%s", op->move->vmid);
    const ProtobufCBinaryData bytes = atl_pack(&op->note.base, &txn.arena);
    txn.patient = true;
    if (keeps)
        atl_txn_put(&txn, path, bytes.data, bytes.len);
    else
        atl_txn_delete(&txn, path);
    return importer_worker_send(op->worker, &txn, err);
}

/* --- the source --- */

/* deleted names a setting to remove, or is NULL. */
static enum atl_code configure_source(const struct move_op *op, struct atl_guest_settings settings,
                                      const char *deleted, struct atl_error *err)
{
    const struct importer_side *source = &op->worker->source;
    return atl_guest_configure(&source->client, locate_guest(op, source), settings, deleted, err);
}

/* Sets the guest's lock on the source, or removes it if `lock` is NULL. */
static enum atl_code set_lock(const struct move_op *op, const char *lock, struct atl_error *err)
{
    const struct importer_side *source = &op->worker->source;
    const char *deleted = lock == NULL ? "lock" : NULL;
    if (op->is_vm) {
        Atoll__Qemu__V1__UpdateConfigRequest *request = REQUEST_ON(op, source, qemu_update_config_request);
        pb_qemu_update_config_request_set_lock(request, lock);
        pb_qemu_update_config_request_set_delete(request, deleted);
        request->has_skiplock = request->skiplock = lock == NULL;
        return ATL_CALL(&source->client, qemu_v1_Qemu_UpdateConfig, request, NULL, err);
    }
    Atoll__Lxc__V1__UpdateConfigRequest *request = REQUEST_ON(op, source, lxc_update_config_request);
    pb_lxc_update_config_request_set_lock(request, lock);
    pb_lxc_update_config_request_set_delete(request, deleted);
    return ATL_CALL(&source->client, lxc_v1_Lxc_UpdateConfig, request, NULL, err);
}

static const char *command_of(const struct move_op *op)
{
    return op->is_vm ? "qm" : "pct";
}

/*
 * Tells whether the guest has the lock "migrate" on the source. Another lock does not count, because a task
 * of the source may have set it and will remove it.
 */
static enum atl_code check_locked(const struct move_op *op, bool *ret_is_locked, struct atl_error *err)
{
    struct move_status status;
    ATL_TRY(read_status(op, &op->worker->source, &status, err));
    *ret_is_locked = status.is_migrating;
    return ATL_OK;
}

static enum atl_code wait_for_lock(const struct move_op *op, struct atl_error *err)
{
    const Atoll__Import__V1__ImportRequest *request = op->worker->work->request;
    const uint32_t timeout_s = request->has_lock_timeout ? request->lock_timeout : DEFAULT_LOCK_TIMEOUT_S;
    struct atl_wait wait = atl_task_wait(op->worker->task, timeout_s * ATL_SECOND, 500 * ATL_MS);
    atl_task_log(op->worker->task, "waiting up to %" PRIu32 " s for that lock", timeout_s);
    for (bool has_time = true;; has_time = atl_wait_pause(&wait)) {
        bool is_locked = false;
        ATL_TRY(importer_worker_go_on(op->worker, err));
        ATL_TRY(check_locked(op, &is_locked, err));
        if (is_locked)
            return ATL_OK;
        if (!has_time)
            return atl_fail(err, ATL_E_DEADLINE, NULL,
                            "nobody has locked it on the source; lock it while the move waits, or give "
                            "allow-unlocked");
    }
}

static enum atl_code lock_source(struct move_op *op, struct atl_error *err)
{
    struct atl_error error = {0};
    pb_import_move_note_set_locked(&op->note, true);
    ATL_TRY(store_note(op, true, err));
    const struct atl_guest_settings marks = {
        .has_onboot = op->note.onboot, .has_protection = true, .protection = true};
    ATL_TRY(configure_source(op, marks, NULL, err));

    /*
     * Try "migrate", then "backup". Atoll reserves the first for its own tasks in a container, and Proxmox VE
     * may reserve both for root@pam.
     */
    if (set_lock(op, "migrate", &error) == ATL_OK || set_lock(op, "backup", NULL) == ATL_OK)
        return ATL_OK;

    atl_task_warn(op->worker->task,
                  "cannot lock guest %s on the source (%s); run there as root: %s set %s --lock migrate",
                  op->move->vmid, error.text, command_of(op), op->move->vmid);
    return op->move->needs_lock ? wait_for_lock(op, err) : ATL_OK;
}

static enum atl_code remove_lock(const struct move_op *op, struct atl_error *err)
{
    struct atl_error error = {0};
    if (set_lock(op, NULL, &error) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, error.code, NULL, "cannot remove its lock (%s); run there as root: %s unlock %s",
                    error.text, command_of(op), op->move->vmid);
}

static enum atl_code unlock_source(struct move_op *op, struct atl_error *err)
{
    struct move_status status;
    if (!op->note.locked)
        return ATL_OK;

    ATL_TRY(read_status(op, &op->worker->source, &status, err));
    if (status.is_locked)
        ATL_TRY(remove_lock(op, err));
    if (op->note.onboot)
        ATL_TRY(
            configure_source(op, (struct atl_guest_settings){.has_onboot = true, .onboot = true}, NULL, err));
    if (!op->note.protection)
        ATL_TRY(configure_source(op, (struct atl_guest_settings){0}, "protection", err));
    op->note.locked = false;
    return store_note(op, true, err);
}

static enum atl_code shut_down(const struct move_op *op, uint32_t timeout_s, struct atl_error *err)
{
    const struct importer_side *source = &op->worker->source;
    const bool forces = op->worker->work->request->force_stop;
    if (op->is_vm) {
        Atoll__Qemu__V1__ShutdownRequest *request = REQUEST_ON(op, source, qemu_shutdown_request);
        pb_qemu_shutdown_request_set_timeout(request, timeout_s);
        request->has_forcestop = request->forcestop = forces;
        return importer_side_run(source, ATL_REQUEST(qemu_v1_Qemu_Shutdown, request), err);
    }
    Atoll__Lxc__V1__ShutdownRequest *request = REQUEST_ON(op, source, lxc_shutdown_request);
    pb_lxc_shutdown_request_set_timeout(request, timeout_s);
    request->has_forcestop = request->forcestop = forces;
    return importer_side_run(source, ATL_REQUEST(lxc_v1_Lxc_Shutdown, request), err);
}

/*
 * Shuts the guest down on the source, and polls until it has stopped. Under HA, the shutdown task only passes
 * the request to the manager.
 */
static enum atl_code stop_source(struct move_op *op, struct atl_error *err)
{
    const Atoll__Import__V1__ImportRequest *request = op->worker->work->request;
    const uint32_t timeout_s = request->has_timeout ? request->timeout : DEFAULT_TIMEOUT_S;
    struct atl_wait wait = atl_task_wait(op->worker->task, timeout_s * ATL_SECOND + ATL_MINUTE, 500 * ATL_MS);
    bool runs = true;
    atl_task_log(op->worker->task, "shutting guest %s down on the source", op->move->vmid);

    enum atl_code code = shut_down(op, timeout_s, err);
    while (code == ATL_OK && (code = check_running(op, &op->worker->source, &runs, err)) == ATL_OK && runs)
        code = atl_wait_pause(&wait)
                   ? importer_worker_go_on(op->worker, err)
                   : atl_fail(err, ATL_E_DEADLINE, NULL, "the guest still runs on the source");
    return code;
}

static enum atl_code back_up(struct move_op *op, const char *what, struct atl_error *err)
{
    struct importer_worker *worker = op->worker;
    const char *before = NULL;
    atl_task_log(worker->task, "copying %s of guest %s", what, op->move->vmid);
    ATL_TRY(importer_transfer_find(worker, op->move->number, &before, err));

    auto options = pb_backup_vzdump_options();
    pb_backup_vzdump_options_set_vmid(&options, op->move->vmid);
    pb_backup_vzdump_options_set_storage(&options, ATL_IMPORT_STORAGE);
    pb_backup_vzdump_options_set_mode(&options, "snapshot");
    pb_backup_vzdump_options_set_remove(&options, false);
    pb_backup_vzdump_options_set_stdexcludes(&options, false);
    auto request = pb_backup_vzdump_request();
    pb_backup_vzdump_request_set_node(&request, op->move->source_node);
    request.settings = pb_backup_vzdump_settings_new(&worker->arena);
    request.settings->options = &options;
    ATL_TRY(importer_side_run(&worker->source, ATL_REQUEST(backup_v1_Vzdump_CreateBackup, &request), err));

    ATL_TRY(importer_transfer_find(worker, op->move->number, &op->archive, err));
    if (op->archive == NULL || atl_text_is(before, op->archive))
        return atl_fail(err, ATL_E_STATE, NULL, "the source has made no new backup");
    return ATL_OK;
}

static enum atl_code check_stopped(const struct move_op *op, struct atl_error *err)
{
    bool runs = false;
    ATL_TRY(check_running(op, &op->worker->source, &runs, err));
    return runs ? atl_fail(err, ATL_E_STATE, NULL, "somebody has started the guest on the source") : ATL_OK;
}

static enum atl_code leave_source(struct move_op *op, bool runs, struct atl_error *err)
{
    const bool is_copied = op->move->way == IMPORTER_BY_BACKUP;
    bool has_left = false; /* in an interrupted move; the token may be unable to set that lock again */
    if (!is_copied && !runs && op->note.locked)
        ATL_TRY(check_locked(op, &has_left, err));
    if (has_left)
        return check_stopped(op, err);

    ATL_TRY(unlock_source(op, err));
    if (is_copied && runs)
        ATL_TRY(back_up(op, "the disks", err));
    if (runs)
        ATL_TRY(stop_source(op, err));
    if (is_copied)
        ATL_TRY(back_up(op, runs ? "the last changes" : "the disks", err));
    ATL_TRY(importer_worker_go_on(op->worker, err));
    ATL_TRY(lock_source(op, err));
    return check_stopped(op, err);
}

/* --- this cluster --- */

static enum atl_code write_guest(const struct move_op *op, struct atl_error *err)
{
    const struct importer_move *move = op->move;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_absent(&txn, move->path);
    atl_txn_put_guest(&txn, move->path, move->text, strlen(move->text), move->pool);
    if (move->rules != NULL)
        atl_txn_put(&txn, atl_arena_format(&txn.arena, "firewall/%s.fw", move->vmid), move->rules,
                    strlen(move->rules));
    return importer_worker_send(op->worker, &txn, err);
}

/* Returns a message of this table with the settings that differ from the backup. One that it cannot read is
 * an error. */
static enum atl_code decode_settings(const struct move_op *op, const struct atl_message *table,
                                     ProtobufCMessage **ret_config, struct atl_error *err)
{
    struct atl_arena *arena = &op->worker->arena;
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    if (atl_params_decode(table, op->move->settings, op->move->setting_count, arena, ret_config, errors) !=
        ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s: %s", errors->items[0].field, errors->items[0].text);
    return ATL_OK;
}

static enum atl_code restore_guest(const struct move_op *op, struct atl_error *err)
{
    const Atoll__Import__V1__ImportRequest *import = op->worker->work->request;
    const struct importer_side *here = &op->worker->here;
    const bool is_live = op->note.running && (!import->has_live_restore || import->live_restore);
    ProtobufCMessage *config = NULL;
    ATL_TRY(decode_settings(op, op->is_vm ? &atl_msg_qemu_v1_Config : &atl_msg_lxc_v1_Config, &config, err));
    if (op->is_vm) {
        Atoll__Qemu__V1__CreateRequest *request = REQUEST_ON(op, here, qemu_create_request);
        pb_qemu_create_request_set_archive(request, op->archive);
        pb_qemu_create_request_set_storage(request, op->move->storage);
        pb_qemu_create_request_set_pool(request, op->move->pool);
        request->has_live_restore = request->live_restore = is_live;
        request->config = (Atoll__Qemu__V1__Config *)config;
        return importer_side_run(here, ATL_REQUEST(qemu_v1_Qemu_Create, request), err);
    }
    Atoll__Lxc__V1__CreateRequest *request = REQUEST_ON(op, here, lxc_create_request);
    pb_lxc_create_request_set_ostemplate(request, op->archive);
    pb_lxc_create_request_set_restore(request, true);
    pb_lxc_create_request_set_storage(request, op->move->storage);
    pb_lxc_create_request_set_pool(request, op->move->pool);
    request->has_live_restore = request->live_restore = is_live;
    request->config = (Atoll__Lxc__V1__Config *)config;
    return importer_side_run(here, ATL_REQUEST(lxc_v1_Lxc_Create, request), err);
}

/* True for the errors after which the request may still take effect. */
static bool is_uncertain(enum atl_code code)
{
    return code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || code == ATL_E_CANCELLED ||
           code == ATL_E_CONFLICT;
}

/* Removes a guest that this move has created, but that does not start. Shared disks stay. */
static enum atl_code remove_guest(const struct move_op *op, struct atl_error *err)
{
    bool runs = false;
    ATL_TRY(check_running(op, &op->worker->here, &runs, err));
    if (runs)
        return atl_fail(err, ATL_E_STATE, NULL, "it runs here");
    const struct importer_side *here = &op->worker->here;
    if (op->move->way == IMPORTER_BY_BACKUP && op->is_vm) {
        Atoll__Qemu__V1__DeleteRequest *request = REQUEST_ON(op, here, qemu_delete_request);
        pb_qemu_delete_request_set_for_good(request, true);
        return importer_side_run(here, ATL_REQUEST(qemu_v1_Qemu_Delete, request), err);
    }
    if (op->move->way == IMPORTER_BY_BACKUP) {
        Atoll__Lxc__V1__DeleteRequest *request = REQUEST_ON(op, here, lxc_delete_request);
        pb_lxc_delete_request_set_for_good(request, true);
        return importer_side_run(here, ATL_REQUEST(lxc_v1_Lxc_Delete, request), err);
    }

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_delete(&txn, op->move->path);
    return importer_worker_send(op->worker, &txn, err);
}

static enum atl_code check_absent(const struct move_op *op, struct atl_error *err)
{
    struct move_status status;
    const enum atl_code code = read_status(op, &op->worker->here, &status, err);
    if (code == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, NULL, "this cluster has a guest with its id");
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

/* --- the whole move --- */

static void undo_move(struct move_op *op, bool is_here)
{
    struct atl_error error = {0};
    op->worker->is_undoing = true;
    enum atl_code code = ATL_OK;
    if (op->note.locked)
        code = is_here ? remove_guest(op, &error) : check_absent(op, &error);
    if (code == ATL_OK)
        code = unlock_source(op, &error);
    if (code == ATL_OK)
        code = start_guest(op, &op->worker->source, &error);
    if (code == ATL_OK)
        code = store_note(op, false, &error);
    if (code == ATL_OK)
        atl_task_log(op->worker->task, "guest %s stays on the source", op->move->vmid);
    else
        atl_task_warn_undone(op->worker->task,
                             "cannot return guest %s to the source: %s; run the import again", op->move->vmid,
                             error.text);
}

/*
 * Checks that the guest is unchanged on the source, and stores the note of its move. The plan may be hours
 * old, because earlier moves take time.
 */
static enum atl_code begin_move(struct move_op *op, bool *ret_runs, struct atl_error *err)
{
    struct importer_worker *worker = op->worker;
    const struct importer_move *move = op->move;
    struct importer_source scratch = {.arena = &worker->arena};
    struct importer_remote remote = {
        .get = importer_worker_get_source, .user = worker, .source = &scratch, .err = err};
    const char *text = importer_remote_guest(&remote, move->source_node, move->kind, move->vmid);
    if (remote.code == ATL_OK)
        ATL_TRY(check_running(op, &worker->source, ret_runs, err));
    else
        ATL_TRY(remote.code);
    if (strcmp(text, move->source_text) != 0)
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "its settings have changed on the source; run the import again");

    const struct config_entry *settings =
        config_doc_read(move->path, move->text, strlen(move->text), &worker->arena)->entries[0];
    op->note.source = worker->work->request->source;
    pb_import_move_note_set_store(&op->note, move->store);
    pb_import_move_note_set_text(&op->note, move->text);
    pb_import_move_note_set_running(&op->note, op->note.running || *ret_runs);
    pb_import_move_note_set_onboot(&op->note, config_entry_is_on(settings, "onboot"));
    pb_import_move_note_set_protection(&op->note, config_entry_is_on(settings, "protection"));
    return store_note(op, true, err);
}

/* A failed restore leaves a guest only if the guest has run, or if another guest has taken the id. */
static bool has_run_here(const struct move_op *op)
{
    return op->move->way == IMPORTER_BY_BACKUP && check_absent(op, NULL) == ATL_E_EXISTS;
}

/* The source must not start, because it lacks what the guest has written here. */
static void keep_unfinished(const struct move_op *op)
{
    op->worker->is_unsettled = true;
    atl_task_warn_undone(op->worker->task,
                         "guest %s may have written data here, so it stays locked on the source; repeat the "
                         "restore of '%s' here, or delete the guest here; then run the import again",
                         op->move->vmid, op->archive);
}

static enum atl_code run_move(struct move_op *op, struct atl_error *err)
{
    bool runs = false;
    ATL_TRY(begin_move(op, &runs, err));
    enum atl_code code = leave_source(op, runs, err);
    if (code != ATL_OK) {
        undo_move(op, false);
        return code;
    }

    atl_task_log(op->worker->task, "creating guest %s on node '%s'", op->move->vmid, op->move->node);
    code = op->move->way == IMPORTER_BY_BACKUP ? restore_guest(op, err) : write_guest(op, err);
    const bool is_here = code == ATL_OK;
    if (is_here)
        code = start_guest(op, &op->worker->here, err);
    op->worker->is_unsettled = is_uncertain(code);
    if (op->worker->is_unsettled)
        atl_task_warn_undone(
            op->worker->task,
            "guest %s may still arrive, so it stays locked on the source; run the import again",
            op->move->vmid);
    else if (code != ATL_OK && !is_here && has_run_here(op))
        keep_unfinished(op);
    else if (code != ATL_OK)
        undo_move(op, is_here);
    return code;
}

enum atl_code importer_worker_move(struct importer_worker *worker, const struct importer_move *move,
                                   struct atl_error *err)
{
    struct move_op op = new_op(worker, move);
    if (move->way == IMPORTER_ARRIVED)
        ATL_TRY(check_stopped(&op, err));
    else
        ATL_TRY(run_move(&op, err));
    if (move->way == IMPORTER_ARRIVED)
        ATL_TRY(start_guest(&op, &worker->here, err));
    if (move->store != NULL)
        importer_transfer_forget(worker, move->number);
    ATL_TRY(store_note(&op, false, err));
    atl_task_log(worker->task, "guest %s is on node '%s'; the source keeps a stopped guest as the way back",
                 move->vmid, move->node);
    atl_task_log(worker->task, "to go back, stop it here and run there as root: %s", move->undo);
    return ATL_OK;
}
