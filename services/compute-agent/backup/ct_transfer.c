/* Runs the two programs that move the files of a container, and relays their messages. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/backup/v1/files.msg.h"
#include "atoll/lxc/v1/files.msg.h"
#include "backup/ct_backup.h"
#include "backup/file_stream.h"
#include "core/ct/backup.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "task/undone.h"

constexpr int OUTPUT_MAX = 1 << 16;
constexpr int STEP_MS = 100;
constexpr int LOG_PERIOD_S = 30;

struct program {
    struct atl_task *task;
    struct atl_process *process; /* NULL: it does not run */
    bool has_failed;
    int exit_status;
    char reason[ATL_TEXT_MAX]; /* empty if it has failed only because the other program has */
};

struct transfer_op {
    struct compute_ct_task *worker;
    struct compute_ct_transfer *transfer;
    struct program files;
    struct program mover;
    int control_fd;
    struct atl_watch *watch; /* NULL after the helper has closed its end */
    atl_ns logged_at;
    bool has_started; /* the container of a live restore */
};

enum atl_code compute_ct_files_spec(struct compute_ct_task *worker,
                                    bool (*includes)(const char *slot, void *user), void *user,
                                    Atoll__Lxc__V1__FilesSpec **ret_spec, struct atl_error *err)
{
    struct atl_arena *arena = &worker->arena;
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    const struct atl_line *raw = NULL;
    const size_t raw_count = compute_ct_doc_raw(&worker->doc, &raw);
    struct compute_ct_host_info host_info;
    struct compute_ct_plan plan = {0};
    if (worker->driver->quiesce == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "containers of the driver '%s' have no files",
                        worker->driver->name);
    compute_ct_task_host_info(worker, config, &host_info);
    enum atl_code code = compute_ct_compile(config, raw, raw_count, &host_info, arena, &plan, err);
    auto spec = pb_lxc_files_spec_new(arena);
    spec->folder = worker->host.run_dir;
    spec->map = compute_ct_map_build(config, raw, raw_count, &host_info, arena);
    compute_ct_map_add_ranges(spec->map, &worker->doc);
    spec->volume = atl_arena_array(arena, Atoll__Lxc__V1__FilesVolume *, plan.mount_count);
    spec->covered = atl_arena_array(arena, char *, plan.mount_count);
    for (size_t i = 0; code == ATL_OK && i < plan.mount_count; i++) {
        const struct compute_ct_mount *mount = &plan.mounts[i];
        char *path = atl_arena_strdup(arena, mount->target + 1);
        if (i > 0 && (mount->bind || !includes(mount->slot, user))) {
            spec->covered[spec->n_covered++] = path;
            continue;
        }
        Atoll__Lxc__V1__FilesVolume *volume = spec->volume[spec->n_volume++] = pb_lxc_files_volume_new(arena);
        volume->path = path;
        code = compute_ct_task_mount(worker, mount, &volume->mount, err);
        if (code == ATL_OK) {
            volume->mount->quota = false;
            volume->mount->inherit = NULL;
        }
    }
    if (code == ATL_OK)
        *ret_spec = spec;
    return code;
}

/* --- the programs --- */

static void on_program_end(const struct atl_process_end *end, void *user)
{
    struct program *program = user;
    for (const char *at = end->output; at != NULL && *at != '\0'; at += strspn(at, "\n")) {
        atl_task_log(program->task, "%.*s", (int)strcspn(at, "\n"), at);
        at += strcspn(at, "\n");
    }
    program->process = NULL;
    program->exit_status = end->exit_status;
    program->has_failed = end->exit_status != 0;
    if (!program->has_failed || end->exit_status == ATL_FILE_STREAM_BROKEN || end->signal == SIGPIPE)
        return;
    const char *text = end->errors + strspn(end->errors, "\n");
    ATL_FREE_AT_EXIT char *reason = text[0] != '\0'
                                        ? atl_strndup(text, strcspn(text, "\n"))
                                        : atl_format("a helper ended unexpectedly (signal %d)", end->signal);
    (void)atl_copy(program->reason, sizeof program->reason, reason); /* a cut reason still helps */
}

static enum atl_code start_program(struct transfer_op *op, struct program *program, const char *name,
                                   const ProtobufCMessage *input, struct atl_process_options options,
                                   struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", op->worker->host.helper_dir, name);
    ATL_FREE_AT_EXIT uint8_t *packed = atl_alloc0(protobuf_c_message_get_packed_size(input));
    const char *const argv[] = {path, NULL};
    options.argv = argv;
    options.input = (const char *)packed;
    options.input_size = protobuf_c_message_pack(input, packed);
    options.capture = OUTPUT_MAX;
    program->task = op->worker->task;
    return atl_process_start(atl_task_loop(program->task), &options, on_program_end, program,
                             &program->process, err);
}

static enum atl_code start_programs(struct transfer_op *op, struct atl_error *err)
{
    const struct compute_ct_transfer *transfer = op->transfer;
    int stream[2] = {-1, -1};
    int control[2] = {-1, -1};
    const bool has_sockets = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, stream) == 0 &&
                             socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, control) == 0;
    ATL_CLOSE_AT_EXIT int files_end = stream[0];
    ATL_CLOSE_AT_EXIT int mover_end = stream[1];
    ATL_CLOSE_AT_EXIT int control_end = control[1];
    op->control_fd = control[0];
    if (!has_sockets)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket: %s", strerror(errno));
    const bool is_live = transfer->spec->live;
    const size_t skip = transfer->job->place->repository != NULL ? 1 : 0;
    const int mover_fds[] = {transfer->archive_fd, mover_end};
    /* The helper shares the lock, so that nobody mounts the volumes before its mounts are gone. */
    const int files_fds[] = {control_end, op->worker->lock_fd,
                             is_live ? transfer->fanotify_fd : transfer->scratch_fd};
    const bool needs_mover = !is_live || transfer->job->place->repository != NULL;
    if (needs_mover)
        ATL_TRY(start_program(op, &op->mover, "atoll-backup-files", &transfer->job->base,
                              (struct atl_process_options){.pass = mover_fds + skip, .pass_count = 2 - skip},
                              err));
    return start_program(
        op, &op->files, "atoll-lxc-files", &transfer->spec->base,
        (struct atl_process_options){.pass = files_fds,
                                     .pass_count = transfer->spec->has_monitor || is_live ? 3 : 2,
                                     .stdout_fd = needs_mover ? files_end : transfer->archive_fd},
        err);
}

/* --- messages of atoll-lxc-files --- */

static void report_progress(struct transfer_op *op, const char *text)
{
    const struct compute_ct_transfer *transfer = op->transfer;
    char *label = NULL;
    const uint64_t bytes = strtoull(text, &label, 10);
    const bool reads_file =
        transfer->spec->restore && transfer->job->place->repository == NULL && !op->has_started;
    const double done = reads_file ? (double)lseek(transfer->archive_fd, 0, SEEK_CUR) : (double)bytes;
    const double part = transfer->total_bytes > 0 ? done / (double)transfer->total_bytes : 0;
    label += strspn(label, " ");
    if (!transfer->spec->restore &&
        transfer->job->place->repository == NULL) /* a hint that shortens the final sync */
        (void)sync_file_range(transfer->archive_fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    atl_task_progress(op->worker->task, part < 0.99 ? part : 0.99, "%s: %" PRIu64 " MiB", label, bytes >> 20);
    if (atl_clock_monotonic() - op->logged_at > LOG_PERIOD_S * ATL_SECOND) {
        op->logged_at = atl_clock_monotonic();
        ATL_FREE_AT_EXIT char *share =
            part > 0 && part < 1 ? atl_format(" (%.0f%%)", part * 100) : atl_strdup("");
        atl_task_log(op->worker->task, "%s: %" PRIu64 " MiB%s", label, bytes >> 20, share);
    }
    compute_crash_at_step(op->worker->task, op->has_started ? "ct-restore-filling" : "ct-files-moving");
}

/* The container must never see the files that are still empty. The helper waits for the clean-up. */
static void kill_started(struct transfer_op *op)
{
    struct compute_ct_task *worker = op->worker;
    struct atl_error error = {0};
    if (!op->has_started)
        return;
    if (worker->driver->stop(&worker->host, worker->vmid, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    worker->driver->clean(&worker->host, worker->vmid);
}

static void answer_helper(const struct transfer_op *op)
{
    (void)send(op->control_fd, "g", 1, MSG_NOSIGNAL); /* a helper that has ended reports its own error */
}

static enum atl_code handle_message(struct transfer_op *op, const char *text, struct atl_error *err)
{
    const bool freeze = strcmp(text, "freeze") == 0;
    if (atl_text_begins(text, "progress "))
        report_progress(op, text + 9);
    else if (atl_text_begins(text, "log "))
        atl_task_log(op->worker->task, "%s", text + 4);
    else if (atl_text_begins(text, "count "))
        op->transfer->read_bytes = strtoull(text + 6, NULL, 10);
    else if (atl_text_begins(text, "warn "))
        atl_task_warn(op->worker->task, "%s", text + 5);
    if (atl_text_begins(text, "warn ") && !op->transfer->spec->ignore_errors)
        atl_task_mark_undone(op->worker->task);
    if (strcmp(text, "failed") == 0) {
        kill_started(op);
        answer_helper(op);
    }
    if (atl_text_begins(text, "ready ") && op->transfer->spec->live && !op->has_started) {
        op->has_started = true;
        op->transfer->total_bytes = strtoull(text + 6, NULL, 10);
        return op->transfer->start(op->transfer->user, err);
    }
    if (op->transfer->pause == NULL || (!freeze && strcmp(text, "thaw") != 0))
        return ATL_OK;
    ATL_TRY(op->transfer->pause(op->transfer->user, freeze, err));
    answer_helper(op);
    return ATL_OK;
}

/* Only wakes the loop: handling a message may block. */
static void on_control_ready(void *, unsigned int)
{
}

static enum atl_code relay_messages(struct transfer_op *op, struct atl_error *err)
{
    struct atl_task *task = op->worker->task;
    enum atl_code code = ATL_OK;
    op->watch = atl_loop_fd(atl_task_loop(task), op->control_fd, ATL_READ, on_control_ready, NULL);
    while (code == ATL_OK && (op->watch != NULL || op->files.process != NULL || op->mover.process != NULL)) {
        char text[ATL_TEXT_MAX + 1] = "";
        const ssize_t got =
            op->watch != NULL ? recv(op->control_fd, text, sizeof text - 1, MSG_DONTWAIT) : -1;
        if (got > 0)
            code = handle_message(op, text, err);
        else if (got == 0 || (errno != EAGAIN && errno != EINTR))
            atl_watch_free(ATL_STEAL(op->watch));
        if (got <= 0)
            atl_loop_step(atl_task_loop(task), STEP_MS * ATL_MS);
        if (code == ATL_OK && atl_task_stopped(task))
            code = atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    }
    atl_watch_free(ATL_STEAL(op->watch));
    return code;
}

enum atl_code compute_ct_transfer_wait(struct compute_ct_task *worker, struct compute_ct_transfer *transfer,
                                       struct atl_error *err)
{
    struct transfer_op op = {.worker = worker, .transfer = transfer, .logged_at = atl_clock_monotonic()};
    enum atl_code code = start_programs(&op, err);
    if (code == ATL_OK)
        code = relay_messages(&op, err);
    if (code != ATL_OK || op.files.has_failed || op.mover.has_failed)
        kill_started(&op);
    /* atoll-lxc-files ends by itself when its sockets close, and only after its child. */
    atl_process_free(op.mover.process);
    atl_close_ptr(&op.control_fd);
    while (op.files.process != NULL)
        atl_loop_step(atl_task_loop(worker->task), STEP_MS * ATL_MS);
    transfer->may_retry = code == ATL_OK && op.mover.exit_status == ATL_FILE_STREAM_RETRY;
    if (code != ATL_OK || (!op.files.has_failed && !op.mover.has_failed))
        return code;
    const bool has_both = op.files.reason[0] != '\0' && op.mover.reason[0] != '\0';
    const bool has_none = op.files.reason[0] == '\0' && op.mover.reason[0] == '\0';
    return atl_fail(err, ATL_E_IO, NULL, "cannot %s '%s': %s%s%s",
                    transfer->spec->restore ? "restore" : "write", transfer->job->place->volid,
                    has_none ? ATL_FILE_STREAM_ENDED : op.files.reason, has_both ? "; " : "",
                    op.mover.reason);
}

enum atl_code compute_ct_check_snapshot_wait(struct compute_ct_task *worker,
                                             const Atoll__Backup__V1__BackupPlace *place,
                                             struct atl_error *err)
{
    struct transfer_op op = {.worker = worker};
    Atoll__Backup__V1__BackupPlace copy = *place;
    auto job = pb_backup_files_job();
    pb_backup_files_job_set_action(&job, "check");
    job.place = &copy;
    ATL_TRY(
        start_program(&op, &op.mover, "atoll-backup-files", &job.base, (struct atl_process_options){0}, err));
    while (op.mover.process != NULL && !atl_task_stopped(worker->task))
        atl_loop_step(atl_task_loop(worker->task), STEP_MS * ATL_MS);
    if (op.mover.process != NULL) {
        atl_process_free(op.mover.process);
        return atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    }
    return op.mover.has_failed
               ? atl_fail(err, ATL_E_IO, NULL, "cannot restore '%s': %s", place->volid, op.mover.reason)
               : ATL_OK;
}
