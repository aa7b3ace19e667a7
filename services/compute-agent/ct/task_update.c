/*
 * The task that updates a container; see operation/update.h. For a new image it fills a second root volume
 * while the application runs. Only the snapshot names the old one afterwards.
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/guest/v1/journal.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "core/guest/cleanup.h"
#include "core/guest/log_text.h"
#include "ct/journal.h"
#include "drivers/guest_log.h"
#include "guest/cleanup.h"
#include "guest/preview.h"
#include "guest/task_launch.h"
#include "io/process.h"
#include "operation/update.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/socket_table.h"
#include "task/wait.h"
#include "tool/lxc.h"

#define STAGE(name) ATOLL__GUEST__V1__JOURNAL__STAGE__##name

constexpr atl_ns RUN_LIMIT = 6 * 60 * ATL_MINUTE;
constexpr atl_ns READY_COMMAND_LIMIT = 30 * ATL_SECOND;
constexpr atl_ns REBOOT_LIMIT = 10 * ATL_SECOND;

struct container_update {
    struct compute_ct_op ct; /* must be the first member */
    Atoll__Guest__V1__Journal *journal;
    bool needs_address;
    atl_ns seen_running;
    char *log_cursor; /* the end of the log before the change */
    bool has_changed;
};

/* --- commands in the container --- */

struct command_run {
    struct atl_task *task; /* gets the output; NULL: it is dropped */
    struct atl_buf line;
    struct atl_process_end end;
};

static void log_output_line(struct command_run *run)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (run->line.length > 0)
        atl_task_log(run->task, "| %s", compute_log_plain(run->line.data, run->line.length, &arena));
    atl_buf_reset(&run->line);
}

static bool on_command_output(const uint8_t *bytes, size_t size, void *user)
{
    struct command_run *run = user;
    for (size_t i = 0; run->task != NULL && i < size; i++) {
        if (bytes[i] != '\n')
            atl_buf_char(&run->line, (char)bytes[i]);
        if (bytes[i] == '\n' || run->line.length >= ATL_TASK_LINE_MAX / 2)
            log_output_line(run);
    }
    return true;
}

static void on_command_end(const struct atl_process_end *end, void *user)
{
    ((struct command_run *)user)->end = *end;
}

static enum atl_code run_inside(struct compute_ct_task *worker, const char *command, bool is_check,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct command_run run = {.task = is_check ? NULL : worker->task};
    const struct atl_lxc_attach attach = {.lxc_path = worker->host.run_dir,
                                          .name = atl_arena_format(&arena, "%" PRIu32, worker->vmid),
                                          .program = (const char *const[]){"/bin/sh", "-c", command, NULL}};
    const struct atl_process_options options = {.argv = atl_lxc_attach(&attach, &arena).argv,
                                                .input = "",
                                                .on_output = on_command_output,
                                                .merges_errors = true,
                                                .timeout = is_check ? READY_COMMAND_LIMIT : RUN_LIMIT,
                                                .cancel = atl_task_cancel(worker->task)};
    const enum atl_code code = atl_process_wait(&options, on_command_end, &run, err);
    log_output_line(&run);
    atl_buf_done(&run.line);
    if (code != ATL_OK || run.end.exit_status == 0)
        return code;
    const char *subject = is_check ? "ready-command" : "the command";
    if (run.end.exit_status > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s ended with exit code %d", subject, run.end.exit_status);
    return atl_fail(err, ATL_E_STATE, NULL, "%s %s", subject,
                    run.end.timed_out ? "did not end in time" : "was killed");
}

/* --- readiness --- */

static bool has_ipv4_address(struct compute_ct_task *worker, const struct compute_ct_run *run)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto list = pb_lxc_get_interfaces_reply();
    if (worker->driver->interfaces(run, &arena, &list, NULL) != ATL_OK)
        return false;
    for (size_t i = 0; i < list.n_entry; i++)
        if (list.entry[i]->inet != NULL && !atl_text_begins(list.entry[i]->inet, "127."))
            return true;
    return false;
}

static enum atl_code check_demands(struct container_update *update, const struct compute_ct_run *run,
                                   struct atl_error *why)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_task *worker = update->ct.op.worker;
    const Atoll__Guest__V1__Readiness *readiness = worker->spec->update->readiness;
    if (update->needs_address && !has_ipv4_address(worker, run))
        return atl_fail(why, ATL_E_STATE, NULL, "it has no IPv4 address");
    if (readiness == NULL)
        return ATL_OK;
    if (readiness->has_ready_port &&
        !atl_sockets_listen(compute_ct_read_sockets(run, &arena), readiness->ready_port))
        return atl_fail(why, ATL_E_STATE, NULL, "it does not listen on port %" PRIu32, readiness->ready_port);
    return readiness->ready_command != NULL ? run_inside(worker, readiness->ready_command, true, why)
                                            : ATL_OK;
}

/* A system may be in the middle of a reboot. */
static enum compute_trial_sign look_at_container(struct compute_op *op, struct atl_error *why)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct container_update *update = (struct container_update *)op;
    struct compute_ct_task *worker = op->worker;
    struct compute_ct_run run;
    if (!worker->driver->running(&worker->host, worker->vmid, &run)) {
        (void)atl_fail(why, ATL_E_STATE, NULL, "it has stopped");
        return compute_ct_is_application(worker->doc.now->config) ||
                       atl_clock_monotonic() - update->seen_running > REBOOT_LIMIT
                   ? COMPUTE_TRIAL_BROKEN
                   : COMPUTE_TRIAL_UNREADY;
    }
    update->seen_running = atl_clock_monotonic();
    const enum compute_health health =
        compute_ct_read_health(compute_ct_folder(&worker->host, worker->vmid, &arena));
    if (health == COMPUTE_STARTING || health == COMPUTE_UNHEALTHY) {
        (void)atl_fail(why, ATL_E_STATE, NULL, "its health check %s",
                       health == COMPUTE_STARTING ? "has not passed yet" : "fails");
        return health == COMPUTE_STARTING ? COMPUTE_TRIAL_UNREADY : COMPUTE_TRIAL_BROKEN;
    }
    return check_demands(update, &run, why) == ATL_OK ? COMPUTE_TRIAL_WELL : COMPUTE_TRIAL_UNREADY;
}

/* --- the work --- */

static bool has_image(const Atoll__Lxc__V1__Config *config, const char *image, const char *digest)
{
    return digest != NULL && atl_text_is(config->oci->digest, digest) &&
           atl_text_is(config->oci->image, image);
}

static enum atl_code check_update(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    ATL_TRY(compute_ct_check_update(worker->doc.now->config, worker->spec->update,
                                    compute_ct_task_is_running(worker, worker->vmid), err));
    if (compute_ct_is_frozen(&worker->host, worker->vmid))
        return atl_fail(err, ATL_E_STATE, NULL, "the container is frozen; resume it first");
    return compute_op_plan_update(op, err);
}

/* True if only the snapshots of earlier updates have the volume, and have it as their root. */
static bool is_earlier_root(struct compute_op *op, const char *volume)
{
    struct compute_ct_task *worker = op->worker;
    const struct compute_snapshots file = compute_ct_snapshots(&worker->doc);
    bool is_root = false;
    for (const struct compute_ct_slot *slot = compute_ct_slots(worker->doc.now->config, &worker->arena);
         slot->name != NULL; slot++)
        if (strcmp(*slot->volume, volume) == 0)
            return false;
    for (size_t i = 1; i < worker->doc.count; i++) {
        const Atoll__Lxc__V1__Config *config =
            ((const Atoll__Lxc__V1__File *)worker->doc.sections[i].message)->config;
        is_root = is_root || (compute_update_has_taken(&file, &worker->doc.sections[i]) &&
                              compute_ct_is_application(config) && config->rootfs != NULL &&
                              atl_text_is(config->rootfs->volume, volume));
    }
    return is_root;
}

/* The journal's `keep` has the volumes that stay even if the file loses them. All others are the update's. */
static enum atl_code lock_for_update(struct container_update *update, struct atl_error *err)
{
    struct compute_op *op = &update->ct.op;
    struct compute_ct_task *worker = op->worker;
    const Atoll__Storage__V1__ListOfGuestReply *list = NULL;
    size_t count = 0;
    size_t capacity = 0;
    ATL_TRY(compute_guest_list_volumes(op->guest, &list, err));
    update->journal = compute_op_new_journal(op->guest, op->operation);
    char *const *present = compute_cleanup_keep_list(list, &worker->arena, &count);
    char *const *named = compute_ct_doc_volumes(&worker->doc, &(size_t){0});
    for (size_t i = 0; i < count; i++)
        if (!is_earlier_root(op, present[i]))
            pb_guest_journal_add_keep(update->journal, &worker->arena, &capacity, present[i]);
    for (; *named != NULL; named++)
        if (!is_earlier_root(op, *named) && !compute_cleanup_keeps(present, count, *named))
            pb_guest_journal_add_keep(update->journal, &worker->arena, &capacity, *named);
    pb_guest_journal_set_snapname(update->journal, op->snapname);
    if (compute_ct_task_is_running(worker, worker->vmid))
        pb_guest_journal_set_afterwards(update->journal, ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__START);
    return compute_ct_journal_write(worker, update->journal, err);
}

static enum atl_code write_stage(struct compute_ct_task *worker, Atoll__Guest__V1__Journal *journal,
                                 Atoll__Guest__V1__Journal__Stage stage, struct atl_error *err)
{
    pb_guest_journal_set_stage(journal, stage);
    return compute_ct_journal_write(worker, journal, err);
}

static enum atl_code halt_for_update(struct compute_ct_task *worker, struct atl_error *err)
{
    return compute_ct_task_is_running(worker, worker->vmid)
               ? compute_ct_halt_guest(worker, true, err)
               : worker->driver->stop(&worker->host, worker->vmid, err);
}

/* The drafts copy most of the data while the application still runs. */
static enum atl_code stop_and_snapshot(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    for (const struct compute_op_volume *volume = op->kind->volumes(op, NULL); volume->name != NULL; volume++)
        ATL_TRY(op->kind->snapshot_hooks->change_volume(op, COMPUTE_VOLUME_DRAFT, volume, err));
    atl_task_log(worker->task, "shutting the application down");
    ATL_TRY(halt_for_update(worker, err));
    compute_op_crash_at(op, "stopped");
    return compute_snapshot_operation.work(op, err);
}

static enum atl_code replace_image(struct container_update *update, struct atl_error *err)
{
    struct compute_op *op = &update->ct.op;
    struct compute_ct_task *worker = op->worker;
    Atoll__Lxc__V1__Config *config =
        atl_repack(&worker->doc.now->config->base, &atl_msg_lxc_v1_Config, &worker->arena);
    ATL_TRY(compute_ct_fill_new_root(worker, config, err));
    compute_op_crash_at(op, "filled");
    if (has_image(worker->doc.now->config, config->oci->image, config->oci->digest)) {
        atl_task_log(worker->task, "the application already has this image");
        return ATL_OK;
    }
    atl_task_log(worker->task, "the new image is %s (%s)", config->oci->image,
                 config->oci->digest ?: "no digest");
    atl_task_progress(worker->task, 0.5, "taking the snapshot");
    ATL_TRY(stop_and_snapshot(op, err));
    worker->doc.now->config = config;
    ATL_TRY(write_stage(worker, update->journal, STAGE(TRYING), err));
    update->has_changed = true;
    compute_op_crash_at(op, "switched");
    return compute_ct_start_guest(worker, err);
}

static enum atl_code run_change(struct container_update *update, struct atl_error *err)
{
    struct compute_op *op = &update->ct.op;
    struct compute_ct_task *worker = op->worker;
    ATL_TRY(compute_snapshot_operation.work(op, err));
    ATL_TRY(write_stage(worker, update->journal, STAGE(TRYING), err));
    update->has_changed = true;
    atl_task_progress(worker->task, 0.3, "running the command");
    ATL_TRY(run_inside(worker, worker->spec->update->run, false, err));
    if (!worker->spec->update->reboot)
        return ATL_OK;
    atl_task_log(worker->task, "restarting the container");
    ATL_TRY(halt_for_update(worker, err));
    return compute_ct_start_guest(worker, err);
}

static void warn_of_host_folders(struct compute_ct_task *worker)
{
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp != NULL && mp->volume != NULL && mp->volume[0] == '/' && !mp->ro)
            atl_task_warn(worker->task,
                          "mp%" PRIu32 " is a path of the host, so a rollback leaves its files as they are",
                          config->mp[i]->index);
    }
}

static enum atl_code try_update(struct container_update *update, struct atl_error *err)
{
    struct compute_op *op = &update->ct.op;
    struct compute_ct_task *worker = op->worker;
    const Atoll__Guest__V1__Readiness *readiness = worker->spec->update->readiness;
    const char *demand = readiness != NULL ? readiness->ready_when : NULL;
    const char *log_folder = compute_ct_task_log_folder(worker);
    struct compute_ct_run run;
    update->needs_address = demand != NULL ? strcmp(demand, "address") == 0
                                           : worker->driver->running(&worker->host, worker->vmid, &run) &&
                                                 has_ipv4_address(worker, &run);
    update->log_cursor = compute_log_end(log_folder, &worker->arena);
    warn_of_host_folders(worker);
    ATL_TRY(worker->spec->update->run != NULL ? run_change(update, err) : replace_image(update, err));
    if (!update->has_changed)
        return ATL_OK;

    compute_op_crash_at(op, "changed");
    update->seen_running = atl_clock_monotonic();
    const enum atl_code code = compute_op_await_ready(op, readiness, look_at_container, err);
    if (code != ATL_OK) {
        compute_log_show(worker->task, log_folder, update->log_cursor);
        return code;
    }
    atl_task_log(worker->task, "the guest is ready; the snapshot '%s' has its earlier state", op->snapname);
    return write_stage(worker, update->journal, STAGE(PROVEN), err);
}

/* --- settling --- */

static enum atl_code thaw_after_update(struct compute_op *op, struct atl_error *err)
{
    ((struct compute_ct_op *)op)->thaws = true; /* an update refuses a frozen container */
    return op->kind->snapshot_hooks->thaw(op, err);
}

static enum atl_code take_back(struct compute_op *op, Atoll__Guest__V1__Journal *journal,
                               struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    atl_task_log(worker->task, "rolling back to the snapshot '%s'", op->snapname);
    atl_task_progress(worker->task, 0.9, "rolling back");
    ATL_TRY(op->kind->snapshot_hooks->stop(op, err));
    ATL_TRY(
        worker->driver->stop(&worker->host, worker->vmid, err)); /* one that has just ended has its volumes */
    ATL_TRY(compute_rollback_operation.settle(op, err));
    compute_op_crash_at(op, "rolled-back");
    compute_log_note(compute_ct_task_log_folder(worker), "the update was rolled back");
    return write_stage(worker, journal, STAGE(PREPARING), err);
}

/* A container that cannot start is unlocked all the same. */
static enum atl_code start_again(struct compute_op *op, struct atl_error *ret_failure, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    if (compute_ct_task_is_running(worker, worker->vmid))
        return ATL_OK;
    const enum atl_code code = compute_ct_start_guest(worker, ret_failure);
    if (code != ATL_OK && (code == ATL_E_UNAVAILABLE || atl_task_stopped(worker->task)))
        return atl_fail_from(err, ret_failure, "%s", ret_failure->text);
    compute_op_crash_at(op, "restarted");
    return ATL_OK;
}

static enum atl_code free_own_volumes(struct compute_op *op, const Atoll__Guest__V1__Journal *journal,
                                      struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    size_t kept = 0;
    for (size_t i = 0; i < config->n_unused; i++)
        if (config->unused[i]->value == NULL ||
            compute_cleanup_keeps(journal->keep, journal->n_keep, config->unused[i]->value->volume))
            config->unused[kept++] = config->unused[i];
    if (kept < config->n_unused) {
        config->n_unused = kept;
        ATL_TRY(compute_ct_write_config(worker, err));
    }
    ATL_TRY(compute_ct_read_config(worker, err)); /* its pending section is current only after a read */
    return compute_ct_free_unnamed(worker, journal, err);
}

static enum atl_code settle_update(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    Atoll__Guest__V1__Journal *journal =
        compute_journal_read(worker->doc.now->journal, op->operation->lock, &worker->arena);
    struct atl_error start_failure = {0};
    if (journal == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the line 'journal' of the configuration is damaged");
    ATL_TRY(compute_ct_await_starter(&worker->host, worker->vmid, err));
    ATL_TRY(thaw_after_update(op, err));
    if (op->has_failed) /* the job of a call without an answer may still run */
        ATL_TRY(compute_guest_stop_volume_jobs(op->guest, err));
    if (journal->stage == STAGE(TRYING))
        ATL_TRY(take_back(op, journal, err));
    if (journal->afterwards == ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__START)
        ATL_TRY(start_again(op, &start_failure, err));
    ATL_TRY(journal->stage == STAGE(PROVEN) ? compute_op_delete_earlier_updates(op, err)
                                            : compute_delete_snapshot_operation.settle(op, err));
    ATL_TRY(free_own_volumes(op, journal, err));
    if (start_failure.code != ATL_OK)
        op->failure = start_failure;
    return ATL_OK;
}

const struct compute_operation compute_ct_update_operation = {.name = "update",
                                                              .lock = "update",
                                                              .check = check_update,
                                                              .settle = settle_update,
                                                              .release = thaw_after_update};

/* --- the task --- */

static bool is_up_to_date(const struct compute_ct_task *worker)
{
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    return config->oci != NULL && has_image(config, worker->spec->update->image, worker->spec->digest);
}

static enum atl_code run_update(struct container_update *update, struct atl_error *err)
{
    struct compute_op *op = &update->ct.op;
    struct atl_error cause = {0};
    struct atl_error error = {0};
    ATL_TRY(compute_op_check(op, err));
    ATL_TRY(lock_for_update(update, err));
    compute_op_crash_at(op, "locked");
    op->has_failed = try_update(update, &cause) != ATL_OK;
    compute_op_crash_at(op, "worked");
    if (!op->has_failed)
        return compute_op_settle(op, err);
    if (compute_op_settle(op, &error) != ATL_OK)
        return atl_fail(err, cause.code, NULL, "%s; then the return to the earlier state failed: %s",
                        cause.text, error.text);
    return update->has_changed ? compute_op_report_rollback(op, &cause, err)
                               : atl_fail_from(err, &cause, "%s", cause.text);
}

enum atl_code compute_ct_task_update(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init_unlocked(&worker, task, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    if (is_up_to_date(&worker)) {
        atl_task_log(task, "the application already has the newest image of %s", worker.spec->update->image);
        return ATL_OK;
    }
    for (size_t i = 0; i < worker.spec->n_notice; i++)
        atl_task_warn(task, "%s", worker.spec->notice[i]);
    ATL_TRY(compute_guest_download_image(task, worker.spec->launch, err));
    ATL_TRY(compute_ct_task_lock(&worker, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    struct container_update update = {.ct = compute_ct_op(&worker, &compute_ct_update_operation)};
    update.ct.thaws = true;
    return run_update(&update, err);
}

static const char *describe_image(const char *image, const char *digest, struct atl_arena *arena)
{
    return digest != NULL ? atl_arena_format(arena, "%s (%.19s)", image, digest) : image;
}

enum atl_code compute_ct_preview_update(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    if (is_up_to_date(&worker))
        return ATL_OK;
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_ct_update_operation);
    ATL_TRY(compute_op_check(&ct.op, err));
    const Atoll__Lxc__V1__UpdateRequest *request = worker.spec->update;
    const Atoll__Lxc__V1__Config *config = worker.doc.now->config;
    compute_op_preview_earlier_updates(&ct.op);
    if (request->run == NULL) {
        atl_preview_add(atl_task_preview(task), ATL_PREVIEW_RECOVERABLE,
                        (struct atl_preview_item){.code = "disk",
                                                  .vmid = worker.vmid,
                                                  .name = "rootfs",
                                                  .volid = config->rootfs->volume,
                                                  .source = "snapshot"});
        atl_preview_add(
            atl_task_preview(task), ATL_PREVIEW_CHANGES,
            (struct atl_preview_item){
                .code = "setting",
                .vmid = worker.vmid,
                .name = "oci",
                .before = describe_image(config->oci->image ?: "", config->oci->digest, &worker.arena),
                .after = describe_image(request->image, worker.spec->digest, &worker.arena)});
    }
    if (request->run != NULL && !request->reboot)
        return ATL_OK;
    if (compute_ct_task_is_running(&worker, worker.vmid))
        compute_preview_add_change(&worker.guest, "stop");
    compute_preview_add_change(&worker.guest, "start");
    return ATL_OK;
}
