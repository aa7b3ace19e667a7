/*
 * Moves one guest from the running source. The guest never runs twice: it arrives only when it is stopped and
 * locked there, and it returns there only when it is certain not to run here.
 */
#include "atoll/import/v1/pve.msg.h"
#include "core/import/document.h"
#include "core/pve/remote.h"
#include "pure/pack.h"
#include "pve/worker.h"
#include "task/undone.h"
#include "task/wait.h"

enum { DEFAULT_TIMEOUT_S = 180, DEFAULT_LOCK_TIMEOUT_S = 600 };

struct move_op {
    struct importer_worker *worker;
    const struct importer_move *move;
    Atoll__Import__V1__MoveNote note;
    const char *archive;
    bool is_vm;
};

static const char *path_of(const struct move_op *op, const char *rest)
{
    return atl_arena_format(&op->worker->arena, "/nodes/{node}/%s/{vmid}%s", op->move->kind, rest);
}

#define SOURCE_CALL(op, verb, rest, ...)                                                                     \
    IMPORTER_CALL(verb, path_of(op, rest), {"node", (op)->move->source_node}, {"vmid", (op)->move->vmid},    \
                  __VA_ARGS__)

static enum atl_code read_status(const struct move_op *op, const struct importer_side *side,
                                 json_object **ret_status, struct atl_error *err)
{
    const char *node = side->peer != NULL ? op->move->source_node : op->move->node;
    return importer_side_call(
        side,
        IMPORTER_CALL(ATL_GET, path_of(op, "/status/current"), {"node", node}, {"vmid", op->move->vmid}),
        ret_status, err);
}

static enum atl_code check_running(const struct move_op *op, const struct importer_side *side, bool *ret_runs,
                                   struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *status = NULL;
    const enum atl_code code = read_status(op, side, &status, err);
    *ret_runs = strcmp(atl_json_text(status, "status"), "stopped") != 0;
    return code;
}

static enum atl_code start_guest(const struct move_op *op, const struct importer_side *side,
                                 struct atl_error *err)
{
    const char *node = side->peer != NULL ? op->move->source_node : op->move->node;
    bool runs = false;
    ATL_TRY(check_running(op, side, &runs, err));
    if (runs || !op->note.running)
        return ATL_OK;
    return importer_side_run(
        side, IMPORTER_CALL(ATL_POST, path_of(op, "/status/start"), {"node", node}, {"vmid", op->move->vmid}),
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

static enum atl_code set_on_source(const struct move_op *op, const char *name, const char *value,
                                   struct atl_error *err)
{
    const bool skips = op->is_vm && strcmp(name, "delete") == 0 && strcmp(value, "lock") == 0;
    return importer_side_call(
        &op->worker->source,
        SOURCE_CALL(op, ATL_PUT, "/config", {name, value}, {"skiplock", skips ? "1" : NULL}), NULL, err);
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
    ATL_JSON_AT_EXIT json_object *status = NULL;
    ATL_TRY(read_status(op, &op->worker->source, &status, err));
    *ret_is_locked = strcmp(atl_json_text(status, "lock"), "migrate") == 0;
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
    ATL_TRY(importer_side_call(
        &op->worker->source,
        SOURCE_CALL(op, ATL_PUT, "/config", {"onboot", op->note.onboot ? "0" : NULL}, {"protection", "1"}),
        NULL, err));

    /*
     * Try "migrate", then "backup". Atoll reserves the first for its own tasks in a container, and Proxmox VE
     * may reserve both for root@pam.
     */
    if (set_on_source(op, "lock", "migrate", &error) == ATL_OK ||
        set_on_source(op, "lock", "backup", NULL) == ATL_OK)
        return ATL_OK;

    atl_task_warn(op->worker->task,
                  "cannot lock guest %s on the source (%s); run there as root: %s set %s --lock migrate",
                  op->move->vmid, error.text, command_of(op), op->move->vmid);
    return op->move->needs_lock ? wait_for_lock(op, err) : ATL_OK;
}

static enum atl_code remove_lock(const struct move_op *op, struct atl_error *err)
{
    struct atl_error error = {0};
    if (set_on_source(op, "delete", "lock", &error) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, error.code, NULL, "cannot remove its lock (%s); run there as root: %s unlock %s",
                    error.text, command_of(op), op->move->vmid);
}

static enum atl_code unlock_source(struct move_op *op, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *status = NULL;
    if (!op->note.locked)
        return ATL_OK;

    ATL_TRY(read_status(op, &op->worker->source, &status, err));
    if (atl_json_get(status, "lock") != NULL)
        ATL_TRY(remove_lock(op, err));
    if (op->note.onboot)
        ATL_TRY(set_on_source(op, "onboot", "1", err));
    if (!op->note.protection)
        ATL_TRY(set_on_source(op, "delete", "protection", err));
    op->note.locked = false;
    return store_note(op, true, err);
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

    enum atl_code code = importer_side_run(
        &op->worker->source,
        SOURCE_CALL(op, ATL_POST, "/status/shutdown",
                    {"timeout", atl_arena_format(&op->worker->arena, "%" PRIu32, timeout_s)},
                    {"forceStop", request->force_stop ? "1" : NULL}),
        err);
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
    ATL_TRY(importer_transfer_find(worker, op->move->vmid, &before, err));
    ATL_TRY(importer_side_run(&worker->source,
                              IMPORTER_CALL(ATL_POST, "/nodes/{node}/vzdump", {"node", op->move->source_node},
                                            {"vmid", op->move->vmid}, {"storage", ATL_IMPORT_STORAGE},
                                            {"mode", "snapshot"}, {"remove", "0"}, {"stdexcludes", "0"}),
                              err));
    ATL_TRY(importer_transfer_find(worker, op->move->vmid, &op->archive, err));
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

static enum atl_code restore_guest(const struct move_op *op, struct atl_error *err)
{
    const Atoll__Import__V1__ImportRequest *request = op->worker->work->request;
    const struct importer_move *move = op->move;
    const bool is_live = op->note.running && (!request->has_live_restore || request->live_restore);
    const struct atl_param fixed[] = {{"node", move->node},
                                      {"vmid", move->vmid},
                                      {op->is_vm ? "archive" : "ostemplate", op->archive},
                                      {"storage", move->storage},
                                      {"pool", move->pool},
                                      {"live-restore", is_live ? "1" : NULL},
                                      {"restore", "1"}};
    const size_t count = ATL_COUNT(fixed) - op->is_vm;
    struct atl_param *params =
        atl_arena_array(&op->worker->arena, struct atl_param, count + move->setting_count + 1);
    memcpy(params, fixed, count * sizeof *params);
    memcpy(params + count, move->settings, move->setting_count * sizeof *params);
    return importer_side_run(
        &op->worker->here,
        (struct importer_call){ATL_POST, op->is_vm ? "/nodes/{node}/qemu" : "/nodes/{node}/lxc", params},
        err);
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
    if (op->move->way == IMPORTER_BY_BACKUP)
        return importer_side_run(
            &op->worker->here,
            IMPORTER_CALL(ATL_DELETE, path_of(op, ""), {"node", op->move->node}, {"vmid", op->move->vmid}),
            err);

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_delete(&txn, op->move->path);
    return importer_worker_send(op->worker, &txn, err);
}

static enum atl_code check_absent(const struct move_op *op, struct atl_error *err)
{
    const enum atl_code code = read_status(op, &op->worker->here, NULL, err);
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
    const char *text =
        importer_remote_guest(&remote, atl_arena_format(&worker->arena, "/nodes/%s/%s/%s", move->source_node,
                                                        move->kind, move->vmid));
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
    else if (code != ATL_OK)
        undo_move(op, is_here);
    return code;
}

enum atl_code importer_worker_move(struct importer_worker *worker, const struct importer_move *move,
                                   struct atl_error *err)
{
    struct move_op op = {.worker = worker,
                         .move = move,
                         .note = move->note != NULL ? *move->note : pb_import_move_note(),
                         .is_vm = strcmp(move->kind, "qemu") == 0};
    if (move->way == IMPORTER_ARRIVED)
        ATL_TRY(check_stopped(&op, err));
    else
        ATL_TRY(run_move(&op, err));
    if (move->way == IMPORTER_ARRIVED)
        ATL_TRY(start_guest(&op, &worker->here, err));
    if (move->store != NULL)
        importer_transfer_forget(worker, move->vmid);
    ATL_TRY(store_note(&op, false, err));
    atl_task_log(worker->task, "guest %s is on node '%s'; the source keeps a stopped guest as the way back",
                 move->vmid, move->node);
    atl_task_log(worker->task, "to go back, stop it here and run there as root: %s", move->undo);
    return ATL_OK;
}
