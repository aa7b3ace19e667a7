/* The frame that the tasks vzdump and restoretest share; see run.h. */
#include "jobs/run.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "atoll/backup/v1/assist.msg.h"
#include "atoll/backup/v1/guest.atl.h"
#include "atoll/backup/v1/vzdump.atl.h"
#include "atoll/store/v1/store.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "core/jobs/mail.h"
#include "core/jobs/schedule.h"
#include "core/jobs/settings.h"
#include "jobs/jobs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "service/notify.h"
#include "task/undone.h"

constexpr int LOG_MAX = 4 << 20;
constexpr int DETAILS_MAX = 256 << 10;
constexpr int LOG_TAIL = 16 << 10;
constexpr int WAIT_MINUTES_MAX = 1000000;
constexpr atl_ns POLL_PERIOD = 250 * ATL_MS;
constexpr atl_ns SILENCE_MAX = 10 * ATL_MINUTE; /* of compute-agent, while its task goes on */
/* Most guests are down by then, so no other backup has to overlap. */
constexpr atl_ns SHUTDOWN_GRACE = 15 * ATL_SECOND;
constexpr atl_ns YIELD_MAX = 24 * ATL_HOUR; /* a task that has begun waits so long for each further turn */

enum atl_code backup_run_init(struct backup_run *run, struct atl_task *task, struct atl_error *err)
{
    *run = (struct backup_run){.task = task};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__backup__v1__run_spec, &run->spec, err));
    run->options = backup_settings_complete(run->spec->settings, &run->arena)->options;
    for (size_t i = 0; i < run->spec->n_warning; i++)
        backup_run_log(run, "WARN", "%s", run->spec->warning[i]);
    return ATL_OK;
}

void backup_run_done(struct backup_run *run)
{
    backup_queue_done(&run->queue);
    atl_buf_done(&run->log);
    atl_buf_done(&run->summary);
    atl_buf_done(&run->details);
    atl_arena_done(&run->turn_arena);
    atl_arena_done(&run->arena);
}

struct stamp {
    char text[32];
};

static struct stamp stamp_of(time_t when)
{
    struct stamp stamp = {""};
    struct tm local;
    if (localtime_r(&when, &local) != NULL)
        (void)strftime(stamp.text, sizeof stamp.text, "%F %T", &local);
    return stamp;
}

void backup_run_log(struct backup_run *run, const char *level, const char *format, ...)
{
    char text[ATL_TASK_LINE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (strcmp(level, "WARN") == 0)
        atl_task_warn(run->task, "%s", text);
    else if (strcmp(level, "ERROR") == 0 || !run->options->quiet)
        atl_task_log(run->task, "%s: %s", level, text);
    if (run->log.length < LOG_MAX)
        atl_buf_printf(&run->log, "%s %s: %s\n", stamp_of(time(NULL)).text, level, text);
}

void backup_run_log_time(struct backup_run *run, const char *event, int64_t when)
{
    backup_run_log(run, "INFO", "%s at %s", event, stamp_of((time_t)when).text);
}

void backup_run_log_failure(struct backup_run *run, uint32_t vmid, const struct atl_error *error)
{
    backup_run_log(run, "ERROR", "%s of VM %" PRIu32 " failed - %s", run->title, vmid, error->text);
    backup_run_log_time(run, "Failed", atl_clock_wall_seconds());
    if (run->options->quiet) /* monitors need the time after each failure */
        atl_task_log(run->task, "INFO: Failed at %s", stamp_of(time(NULL)).text);
}

static enum atl_code pause_run(struct backup_run *run, struct atl_error *err)
{
    if (!atl_task_stopped(run->task))
        (void)atl_loop_wait(atl_task_loop(run->task), NULL, POLL_PERIOD);
    return atl_task_stopped(run->task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped")
                                       : ATL_OK;
}

static atl_ns lock_deadline(const struct backup_run *run)
{
    int64_t minutes = run->options->lockwait < WAIT_MINUTES_MAX ? run->options->lockwait : WAIT_MINUTES_MAX;
    /* The backups that `stop` has stopped need a moment to end. */
    return atl_clock_monotonic() + (minutes + run->options->stop) * ATL_MINUTE;
}

/* The time is part of a backup's name, and the other task may just have backed up the same guest. */
static void await_next_second(struct backup_run *run)
{
    for (int64_t now = atl_clock_wall_seconds(); atl_clock_wall_seconds() == now;)
        (void)atl_loop_wait(atl_task_loop(run->task), NULL, 20 * ATL_MS);
}

/* Ends the current turn, and waits for the next. vmid 0: the steps before the first guest. */
static enum atl_code await_turn(struct backup_run *run, uint32_t vmid, atl_ns deadline, struct atl_error *err)
{
    const atl_ns start = atl_clock_monotonic();
    run->queue.place.vmid = vmid;
    enum atl_code code = backup_queue_set(&run->queue, BACKUP_PLACE_WAITING, err);
    if (code == ATL_OK)
        code = backup_queue_try(&run->queue, err);
    if (code != ATL_E_CONFLICT)
        return code;
    backup_run_log(run, "INFO", "waiting for another job of this node");
    while (code == ATL_E_CONFLICT) {
        if (atl_clock_monotonic() >= deadline)
            return atl_fail(err, ATL_E_DEADLINE, "lockwait",
                            "another job of this node is still running after %" PRId64 " minutes (lockwait)",
                            (atl_clock_monotonic() - start + ATL_SECOND) / ATL_MINUTE);
        code = pause_run(run, err);
        if (code == ATL_OK)
            code = backup_queue_try(&run->queue, err);
    }
    if (code == ATL_OK)
        await_next_second(run);
    return code;
}

enum atl_code backup_run_lock(struct backup_run *run, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path =
        atl_format("%s/backup-agent/%s", atl_task_state_dir(run->task), run->queue_name);
    ATL_TRY(backup_queue_init(&run->queue, path, atl_task_parts(run->task)->user, err));
    run->queue.place.stops = strcmp(run->options->mode, "stop") == 0;
    run->queue.place.has_script = run->options->script != NULL;
    return await_turn(run, 0, lock_deadline(run), err);
}

/* Lets other tasks run while this one waits for its guest. Afterwards it goes on at once, beside them. */
static void set_stalled(struct backup_run *run, bool is_stalled)
{
    struct atl_error error = {0};
    if (run->queue.place.state != (is_stalled ? BACKUP_PLACE_RUNNING : BACKUP_PLACE_STALLED))
        return;
    if (is_stalled)
        backup_run_log(run, "INFO", "other backups may run while this one waits for its guest");
    if (backup_queue_set(&run->queue, is_stalled ? BACKUP_PLACE_STALLED : BACKUP_PLACE_RUNNING, &error) !=
        ATL_OK)
        backup_run_log(run, "WARN", "%s", error.text);
}

enum atl_code backup_run_call(struct backup_run *run, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, const void **ret_output, struct atl_error *err)
{
    const char *node = run->guest.node;
    const ProtobufCMessage *output = NULL;
    const struct atl_task_call call = {
        .rpc = rpc,
        .input = input,
        .node = node != NULL && strcmp(node, atl_task_node(run->task)) != 0 ? node : NULL,
        .to_the_end = true};
    enum atl_code code = atl_task_call_at(run->task, &call, &run->turn_arena, &output, err);
    if (ret_output != NULL)
        *ret_output = output;
    return code;
}

static void copy_lines(struct backup_run *run, const Atoll__Backup__V1__FollowReply *reply)
{
    for (size_t i = 0; i < reply->n_line; i++) {
        const char *line = NULL;
        const enum atl_log_line kind = atl_log_line_read(reply->line[i], &line);
        if (kind == ATL_LINE_WARNING)
            backup_run_log(run, "WARN", "%s", line);
        else if (kind == ATL_LINE_PLAIN)
            backup_run_log(run, "INFO", "%s", atl_text_begins(line, "INFO: ") ? line + 6 : line);
    }
    if (reply->has_progress && run->guest.node != NULL)
        atl_task_progress(run->task, ((double)run->done + reply->progress) / (double)run->spec->n_vmid,
                          "guest %" PRIu32 ": %s", run->guest.vmid, reply->progress_text ?: "");
}

/* Copies the new lines. Sets *ret_ended once the task has ended, and then returns its result. */
static enum atl_code poll_task(struct backup_run *run, Atoll__Backup__V1__FollowRequest *request,
                               atl_ns grace_end, bool *ret_ended, struct atl_error *err)
{
    struct atl_arena kept = run->turn_arena; /* a backup can take many thousand polls */
    const void *output = NULL;
    run->turn_arena = (struct atl_arena){0};
    enum atl_code code =
        backup_run_call(run, &atl_rpc_backup_v1_JobAssist_Follow, &request->base, &output, err);
    const Atoll__Backup__V1__FollowReply *reply = output;
    *ret_ended = code == ATL_OK ? reply->exit != NULL : code != ATL_E_UNAVAILABLE && code != ATL_E_DEADLINE;
    if (code == ATL_OK) {
        copy_lines(run, reply);
        set_stalled(run, reply->waits_for_guest && atl_clock_monotonic() >= grace_end);
        request->start += reply->n_line;
        const enum atl_outcome outcome = atl_outcome_from_text(reply->exit ?: "OK");
        if (outcome == ATL_OUTCOME_WARNINGS)
            atl_task_mark_undone(run->task);
        else if (outcome != ATL_OUTCOME_OK)
            code = atl_fail(err, ATL_E_UNKNOWN, NULL, "%s", reply->exit);
    }
    atl_arena_done(&run->turn_arena);
    run->turn_arena = kept;
    return code;
}

/* is_stopping: the run was stopped before, so this task is a clean-up, which must go on. */
static enum atl_code follow_task(struct backup_run *run, const struct atl_rpc *rpc,
                                 const ProtobufCMessage *input, bool is_stopping, struct atl_error *err)
{
    const void *output = NULL;
    bool ended = false;
    ATL_TRY(backup_run_call(run, rpc, input, &output, err));
    const Atoll__Task__V1__TaskRef *task = output;
    auto request = pb_backup_follow_request();
    atl_ns answered = atl_clock_monotonic();
    const atl_ns grace_end = answered + SHUTDOWN_GRACE;
    request.upid = task->upid;
    if (!is_stopping) /* a full disk must not prevent the backup */
        (void)atl_task_write_note(run->task, BACKUP_FOLLOWED_NOTE, task->upid, NULL);
    enum atl_code code = ATL_OK;
    for (atl_ns pause = 5 * ATL_MS; !ended && atl_clock_monotonic() - answered < SILENCE_MAX;) {
        (void)atl_loop_wait(atl_task_loop(run->task), NULL, pause);
        pause = pause < POLL_PERIOD ? pause + pause / 16 : pause;
        if (!is_stopping && atl_task_stopped(run->task))
            is_stopping =
                backup_run_call(run, &atl_rpc_backup_v1_GuestBackups_Stop, &task->base, NULL, NULL) == ATL_OK;
        code = poll_task(run, &request, grace_end, &ended, err);
        if (code == ATL_OK)
            answered = atl_clock_monotonic();
    }
    set_stalled(run, false);
    return code;
}

enum atl_code backup_run_await_guest(struct backup_run *run, atl_ns *deadline, struct atl_error *err)
{
    if (*deadline == 0) {
        *deadline = lock_deadline(run);
        backup_run_log(run, "INFO", "waiting for another backup of the guest");
    }
    if (atl_clock_monotonic() >= *deadline)
        return atl_fail(err, ATL_E_DEADLINE, "lockwait", "another backup of the guest is still running");
    await_next_second(run);
    return pause_run(run, err);
}

enum atl_code backup_run_task(struct backup_run *run, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, struct atl_error *err)
{
    return follow_task(run, rpc, input, atl_task_stopped(run->task), err);
}

enum atl_code backup_run_work(struct backup_run *run, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, struct atl_error *err)
{
    if (atl_task_stopped(run->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return follow_task(run, rpc, input, false, err);
}

struct backup_guests backup_run_guests_of(const Atoll__Store__V1__ListReply *reply, struct atl_arena *arena)
{
    struct backup_guests guests = {0};
    for (size_t i = 0; i < reply->n_file; i++) {
        const ProtobufCBinaryData *content = &reply->file[i]->content;
        backup_guests_add(&guests, reply->file[i]->path, content->len > 0 ? (const char *)content->data : "",
                          content->len, arena);
    }
    return guests;
}

/* Reads the guest's file into run->guest. Its node is NULL if the guest does not exist. */
static enum atl_code read_guest(struct backup_run *run, uint32_t vmid, struct atl_error *err)
{
    struct atl_arena *arena = &run->turn_arena;
    auto request = pb_store_list_request();
    char *paths[] = {atl_arena_format(arena, "nodes/*/qemu-server/%" PRIu32 ".conf", vmid),
                     atl_arena_format(arena, "nodes/*/lxc/%" PRIu32 ".conf", vmid)};
    struct backup_guests found = {0};
    const void *output = NULL;
    request.prefix = paths;
    request.n_prefix = ATL_COUNT(paths);
    run->guest = (struct backup_guest){.vmid = vmid};
    enum atl_code code = backup_run_call(run, &atl_rpc_store_v1_Store_List, &request.base, &output, err);
    if (code == ATL_OK)
        found = backup_run_guests_of(output, arena);
    if (found.count > 0)
        run->guest = found.items[0];
    return code;
}

static bool is_migrating(struct backup_run *run)
{
    const char *lock =
        run->guest.node != NULL ? backup_guest_option(&run->guest, "lock", &run->turn_arena) : NULL;
    return lock != NULL && strcmp(lock, "migrate") == 0;
}

/* A job waits for the end of a migration, and then handles the guest on its new node. */
static enum atl_code find_guest(struct backup_run *run, uint32_t vmid, struct atl_error *err)
{
    atl_ns deadline = lock_deadline(run);
    enum atl_code code = read_guest(run, vmid, err);
    for (bool first = true;
         code == ATL_OK && run->spec->scheduled && is_migrating(run) && atl_clock_monotonic() < deadline;
         first = false) {
        if (first)
            backup_run_log(run, "INFO", "waiting for the migration of guest %" PRIu32, vmid);
        set_stalled(run, true);
        code = pause_run(run, err);
        atl_arena_reset(&run->turn_arena);
        run->guest = (struct backup_guest){.vmid = vmid};
        if (code == ATL_OK)
            code = read_guest(run, vmid, err);
    }
    set_stalled(run, false);
    const char *node = run->guest.node;
    const char *named = run->spec->settings->options->vmid ?: "";
    if (code == ATL_OK && node == NULL && named[0] != '\0' && !run->spec->scheduled)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the guest does not exist");
    if (code != ATL_OK || node == NULL || strcmp(node, atl_task_node(run->task)) == 0)
        return code;
    if (run->spec->pipe)
        return atl_fail(err, ATL_E_STATE, NULL, "the guest has moved to node %s", node);
    backup_run_log(run, "INFO", "guest %" PRIu32 " has moved to node %s", vmid, node);
    return ATL_OK;
}

static void record_failure(struct backup_run *run, const struct atl_error *error)
{
    if (run->failed++ == 0)
        (void)atl_fail(&run->first_failure, ATL_E_UNKNOWN, NULL, "guest %" PRIu32 ": %s", run->guest.vmid,
                       error->text);
    if (run->details.length < DETAILS_MAX && run->log.length > 0)
        atl_buf_printf(&run->details, "\nLog of guest %" PRIu32 ":\n%s", run->guest.vmid,
                       run->log.data + (run->log.length > LOG_TAIL ? run->log.length - LOG_TAIL : 0));
}

static void take_turn(struct backup_run *run, uint32_t vmid, backup_turn_fn *turn)
{
    ATL_BUF_AT_EXIT struct atl_buf result = {0};
    struct atl_error error = {0};
    atl_buf_reset(&run->log);
    atl_task_progress(run->task, (double)run->done / (double)run->spec->n_vmid, "guest %" PRIu32, vmid);
    enum atl_code code = find_guest(run, vmid, &error);
    const char *name = run->guest.node != NULL ? backup_guest_name(&run->guest, &run->turn_arena) : NULL;
    run->name = name ?: atl_arena_format(&run->turn_arena, "%" PRIu32, vmid);
    if (code != ATL_OK) {
        backup_run_log_failure(run, vmid, &error);
    } else if (run->guest.node == NULL) {
        backup_run_log(run, "WARN", "guest %" PRIu32 " is skipped: it does not exist", vmid);
        atl_task_mark_undone(run->task);
        atl_buf_text(&result, "skipped: the guest does not exist");
    } else {
        code = turn(run, &result, &error);
    }
    if (code != ATL_OK)
        record_failure(run, &error);
    atl_buf_printf(&run->summary, "%-9" PRIu32 " %-20s %s%s\n", vmid, run->name,
                   code == ATL_OK ? "" : "FAILED: ", code == ATL_OK ? result.data : error.text);
    run->done++;
    run->guest = (struct backup_guest){0};
    atl_arena_reset(&run->turn_arena);
}

struct turn {
    uint32_t delay_seconds;
    uint32_t vmid;
};

static int by_delay(const void *a, const void *b)
{
    const struct turn *left = a;
    const struct turn *right = b;
    if (left->delay_seconds != right->delay_seconds)
        return left->delay_seconds < right->delay_seconds ? -1 : 1;
    return ATL_COMPARE(left->vmid, right->vmid);
}

/* Other jobs may run meanwhile. */
static enum atl_code await_start(struct backup_run *run, uint32_t vmid, atl_ns time, struct atl_error *err)
{
    atl_ns remaining = time - atl_clock_monotonic();
    if (remaining <= 0)
        return ATL_OK;
    backup_run_log(run, "INFO", "guest %" PRIu32 " starts in %" PRId64 " s (spread)", vmid,
                   remaining / ATL_SECOND);
    ATL_TRY(backup_queue_set(&run->queue, BACKUP_PLACE_AWAY, err));
    while (atl_clock_monotonic() < time)
        ATL_TRY(pause_run(run, err));
    return ATL_OK;
}

/* `lockwait` limits the wait for a job's start. A job that has given way to others must not fail for it. */
static atl_ns turn_deadline(const struct backup_run *run)
{
    const atl_ns deadline = lock_deadline(run);
    const atl_ns patient = atl_clock_monotonic() + YIELD_MAX;
    return run->done > 0 && run->queue.place.state != BACKUP_PLACE_AWAY && patient > deadline ? patient
                                                                                              : deadline;
}

enum atl_code backup_run_each(struct backup_run *run, backup_turn_fn *turn, struct atl_error *err)
{
    const Atoll__Backup__V1__RunSpec *spec = run->spec;
    struct turn *turns = atl_arena_array(&run->arena, struct turn, spec->n_vmid + 1);
    atl_ns start = atl_clock_monotonic();
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < spec->n_vmid; i++)
        turns[i] = (struct turn){backup_spread_delay(spec->vmid[i], spec->spread_minutes), spec->vmid[i]};
    qsort(turns, spec->n_vmid, sizeof *turns, by_delay);
    for (size_t i = 0; i < spec->n_vmid && code == ATL_OK && !atl_task_stopped(run->task); i++) {
        code = await_start(run, turns[i].vmid, start + turns[i].delay_seconds * ATL_SECOND, err);
        if (code == ATL_OK)
            code = await_turn(run, turns[i].vmid, turn_deadline(run), err);
        if (code == ATL_OK && !atl_task_stopped(run->task))
            take_turn(run, turns[i].vmid, turn);
    }
    return atl_task_stopped(run->task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped") : code;
}

static void notify_targets(struct backup_run *run, bool has_failed, const char *body)
{
    bool is_test = strcmp(atl_task_parts(run->task)->type, "restoretest") == 0;
    const struct atl_notification notification = {
        .id = atl_task_upid(run->task),
        .type = is_test ? "restore-test" : "vzdump",
        .is_error = has_failed,
        .title = backup_mail_title(is_test, atl_task_node(run->task), has_failed ? "failed" : "successful",
                                   &run->arena),
        .body = body,
        .job = run->spec->job};
    struct atl_error error = {0};
    struct atl_bus *bus = NULL;
    if (atl_task_bus(run->task, &bus, &error) != ATL_OK ||
        atl_notification_send_wait(bus, &notification, &error) != ATL_OK)
        backup_run_log(run, "WARN", "cannot queue the notification: %s", error.text);
}

static void send_mail(struct backup_run *run, const char *failure)
{
    const Atoll__Backup__V1__RunSpec *spec = run->spec;
    const char *node = atl_task_node(run->task);
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    auto mail = pb_backup_mail();
    struct atl_error error = {0};
    mail.recipient = spec->recipient;
    mail.n_recipient = spec->n_recipient;
    mail.subject = atl_arena_format(
        &run->arena, "%s %s on %s%s", run->title, failure != NULL ? "failed" : "succeeded", node,
        spec->job != NULL ? atl_arena_format(&run->arena, " (job %s)", spec->job) : "");
    atl_buf_printf(&body, "Node: %s\nTask: %s\nResult: %s\n\n", node, atl_task_upid(run->task),
                   failure ?: "OK");
    atl_buf_text(&body, run->summary.length > 0 ? run->summary.data : "");
    if (run->done < spec->n_vmid)
        atl_buf_printf(&body, "Guests that did not get their turn: %zu\n", spec->n_vmid - run->done);
    atl_buf_text(&body, run->details.length > 0 ? run->details.data : "");
    pb_backup_mail_set_body(&mail, body.data, body.length);
    if (spec->notifies)
        notify_targets(run, failure != NULL, body.data);
    else if (backup_run_task(run, &atl_rpc_backup_v1_JobAssist_SendMail, &mail.base, &error) != ATL_OK)
        backup_run_log(run, "WARN", "cannot send the mail: %s", error.text);
}

enum atl_code backup_run_finish(struct backup_run *run, enum atl_code code, struct atl_error *err)
{
    backup_queue_done(&run->queue);
    if (code == ATL_OK && run->failed > 0)
        code = atl_fail(err, ATL_E_UNKNOWN, NULL, "job errors: %zu of %zu failed; %s", run->failed,
                        run->spec->n_vmid, run->first_failure.text);
    backup_run_log(run, "INFO", "%s job finished %s", run->title,
                   code == ATL_OK ? "successfully" : "with errors");
    if (run->spec->notifies || (run->spec->n_recipient > 0 && (code != ATL_OK || run->spec->mail_success)))
        send_mail(run, code != ATL_OK ? err->text : NULL);
    return code;
}
