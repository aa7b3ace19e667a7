/* The frame that the tasks vzdump and restoretest share: turns, the log and the mail. */
#ifndef BACKUP_JOBS_RUN_H
#define BACKUP_JOBS_RUN_H

#include "atoll/backup/v1/vzdump.pb-c.h"
#include "atoll/store/v1/store.pb-c.h"
#include "core/jobs/selection.h"
#include "jobs/queue.h"
#include "task/task.h"

struct backup_run {
    struct atl_task *task;
    const Atoll__Backup__V1__RunSpec *spec;
    const Atoll__Backup__V1__VzdumpOptions *options; /* with all defaults */
    const char *title;                               /* "Backup" */
    const char *queue_name;
    struct backup_queue queue;
    struct atl_arena arena;
    struct atl_arena turn_arena; /* emptied after each guest */
    struct backup_guest guest;   /* the current guest */
    const char *name;            /* of that guest */
    struct atl_buf log;          /* of that guest */
    struct atl_buf summary;      /* one line for each guest */
    struct atl_buf details;      /* the logs of the failed guests */
    int64_t retention_changed;   /* the last change of the retention; 0: not read yet; -1: none */
    size_t done;
    size_t failed;
    struct atl_error first_failure;
};

/* Errors: ATL_E_INVALID. Call backup_run_done() in any case. */
enum atl_code backup_run_init(struct backup_run *run, struct atl_task *task, struct atl_error *err);
void backup_run_done(struct backup_run *run);

/* Writes a line to the logs of the task and of the guest. level: "INFO", "WARN" or "ERROR". */
ATL_PRINTF(3, 4) void backup_run_log(struct backup_run *run, const char *level, const char *format, ...);
/* Monitors parse these lines. event: "Backup started"; when: seconds since 1970. */
void backup_run_log_time(struct backup_run *run, const char *event, int64_t when);
void backup_run_log_failure(struct backup_run *run, uint32_t vmid, const struct atl_error *error);

/* Joins the queue, and waits up to `lockwait` for the first turn. Errors: DEADLINE; CANCELLED; IO. */
enum atl_code backup_run_lock(struct backup_run *run, struct atl_error *err);

/*
 * Calls a service on the guest's node, or on this node between the guests. The output lives in turn_arena.
 * It works after the task was stopped, too.
 */
enum atl_code backup_run_call(struct backup_run *run, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, const void **ret_output, struct atl_error *err);
/* Like backup_run_call(), for a method that starts a task. Copies its log, and returns its result. */
enum atl_code backup_run_task(struct backup_run *run, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, struct atl_error *err);
/* The same for a task that is no clean-up. Errors: CANCELLED the run was stopped before its start. */
enum atl_code backup_run_work(struct backup_run *run, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, struct atl_error *err);

/* Returns the guests among the listed files. They borrow from the reply. */
struct backup_guests backup_run_guests_of(const Atoll__Store__V1__ListReply *reply, struct atl_arena *arena);

/* Handles run->guest. On success it appends a few words for the summary to `result`. */
typedef enum atl_code backup_turn_fn(struct backup_run *run, struct atl_buf *result, struct atl_error *err);
/* Gives each guest its turn, also after a failed one. Errors: those of backup_run_lock(). */
enum atl_code backup_run_each(struct backup_run *run, backup_turn_fn *turn, struct atl_error *err);
/* Sends the mail and returns the result of the task. code and *err: the error that ended the run early. */
enum atl_code backup_run_finish(struct backup_run *run, enum atl_code code, struct atl_error *err);

/* Pauses while another task backs the guest up. *deadline starts as 0. Errors: ATL_E_DEADLINE after lockwait.
 */
enum atl_code backup_run_await_guest(struct backup_run *run, atl_ns *deadline, struct atl_error *err);

#endif
