/* The shared steps of updates; see update.h. */
#include "operation/update.h"

#include <string.h>

#include "io/loop.h"
#include "service/notify.h"
#include "task/preview.h"
#include "task/wait.h"

constexpr atl_ns LOOK_PERIOD = 250 * ATL_MS;

enum atl_code compute_op_plan_update(struct compute_op *op, struct atl_error *err)
{
    const struct compute_operation *update = op->operation;
    const struct compute_snapshots file = op->kind->snapshots(op);
    op->snapname = compute_update_name_snapshot(&file, atl_clock_wall_seconds());
    op->description = COMPUTE_UPDATE_NOTE;
    op->operation = &compute_snapshot_operation; /* the hooks refuse more for a snapshot */
    const enum atl_code code = compute_snapshot_operation.check(op, err);
    op->operation = update;
    return code;
}

enum atl_code compute_op_await_ready(struct compute_op *op, const Atoll__Guest__V1__Readiness *readiness,
                                     compute_op_look_fn *look, struct atl_error *err)
{
    struct atl_task *task = op->guest->task;
    struct compute_update_trial trial = {0};
    struct atl_error told = {0};
    const atl_ns began = atl_clock_monotonic();
    for (; !atl_task_stopped(task); atl_task_pause(task, LOOK_PERIOD)) {
        struct atl_error why = {0};
        const enum compute_trial_sign sign = look(op, &why);
        if (sign == COMPUTE_TRIAL_WELL)
            (void)atl_fail(&why, ATL_E_STATE, NULL, "it is healthy, and must stay so for %" PRIu32 " s",
                           compute_ready_after_s(readiness));
        const enum compute_trial_verdict verdict =
            compute_update_judge(&trial, readiness, sign, (atl_clock_monotonic() - began) / ATL_MS);
        if (verdict == COMPUTE_TRIAL_PASSED)
            return ATL_OK;
        if (verdict == COMPUTE_TRIAL_FAILED)
            return atl_fail(err, ATL_E_STATE, NULL, "the guest did not get ready: %s", why.text);
        if (strcmp(why.text, told.text) != 0)
            atl_task_log(task, "waiting for the guest: %s", why.text);
        told = why;
        atl_task_progress(task, 0.8, "waiting until the guest is ready");
    }
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}

enum atl_code compute_op_delete_earlier_updates(struct compute_op *op, struct atl_error *err)
{
    const char *own = op->snapname;
    const struct compute_snapshots file = op->kind->snapshots(op);
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && op->failure.code == ATL_OK &&
           (op->snapname = compute_update_find_earlier(&file, own)) != NULL) {
        atl_task_log(op->guest->task, "deleting the snapshot '%s' of an earlier update", op->snapname);
        compute_snapshots_set(&file, compute_op_find_snapshot(op), "snapstate", "delete");
        code = op->kind->write(op, err);
        if (code == ATL_OK)
            code = compute_delete_snapshot_operation.settle(op, err);
    }
    if (op->failure.code != ATL_OK)
        atl_task_warn(op->guest->task, "%s", op->failure.text);
    op->failure.code = ATL_OK;
    op->snapname = own;
    return code;
}

void compute_op_preview_earlier_updates(struct compute_op *op)
{
    const struct compute_snapshots file = op->kind->snapshots(op);
    for (size_t i = 1; i < *file.count; i++) {
        const struct atl_section *section = &(*file.sections)[i];
        if (compute_update_has_taken(&file, section) && strcmp(section->name, op->snapname) != 0)
            atl_preview_add(atl_task_preview(op->guest->task), ATL_PREVIEW_LOST,
                            (struct atl_preview_item){
                                .code = "snapshot", .vmid = op->guest->vmid, .name = section->name});
    }
}

enum atl_code compute_op_report_rollback(struct compute_op *op, const struct atl_error *cause,
                                         struct atl_error *err)
{
    const struct compute_guest_task *guest = op->guest;
    const char *title = atl_arena_format(guest->arena, "The update of %s %" PRIu32 " was rolled back",
                                         guest->kind->label, guest->vmid);
    const struct atl_notification notification = {.id = atl_task_upid(guest->task),
                                                  .type = "guest",
                                                  .is_error = true,
                                                  .title = title,
                                                  .body = cause->text};
    struct atl_bus *bus = NULL;
    struct atl_error error = {0};
    if (atl_task_bus(guest->task, &bus, &error) != ATL_OK ||
        atl_notification_send_wait(bus, &notification, &error) != ATL_OK)
        atl_task_warn(guest->task, "cannot send the notification: %s", error.text);
    return atl_fail(err, cause->code, NULL, "%s; the update was rolled back", cause->text);
}
