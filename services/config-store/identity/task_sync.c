/* Task "auth-realm-sync": reads the whole directory, then has config-store apply it in one transaction. */
#include "atoll/access/v1/realms.msg.h"
#include "identity/helper.h"
#include "identity/rpc_realms.h"
#include "task/undone.h"

constexpr atl_ns LIST_TIMEOUT = 10 * ATL_MINUTE;
constexpr atl_ns APPLY_DEADLINE = ATL_MINUTE;

static void log_report(struct atl_task *task, const Atoll__Access__V1__SyncReport *report, bool dry_run)
{
    for (size_t i = 0; i < report->n_changes; i++) {
        const Atoll__Access__V1__SyncChange *change = report->changes[i];
        size_t length = 0;
        while ((unsigned char)change->id[length] >= ' ') /* a skipped name may have control characters */
            length++;
        atl_task_log(task, "%s %s '%.*s'", change->action, change->type, (int)length, change->id);
    }
    atl_task_log(task,
                 "%" PRIu32 " added, %" PRIu32 " updated, %" PRIu32 " removed, %" PRIu32
                 " without their permissions, %" PRIu32 " skipped for their names",
                 report->added, report->updated, report->removed, report->revoked, report->skipped);
    if (report->incomplete != NULL)
        atl_task_warn_undone(task, "%s", report->incomplete);
    if (dry_run)
        atl_task_log(task, "dry run: nothing was changed");
}

enum atl_code config_task_sync(struct atl_task *task, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const Atoll__Access__V1__SyncWork *work = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__access__v1__sync_work, &work, err));
    const Atoll__Access__V1__HelperReply *listed = NULL;
    enum atl_code code = config_helper_wait(work->helper, LIST_TIMEOUT, &arena, &listed, err);
    if (code != ATL_OK) {
        atl_task_log(task, "nothing was changed");
        return code;
    }
    atl_task_log(task, "the directory lists %zu users and %zu groups", listed->listing->n_user,
                 listed->listing->n_group);
    auto apply = pb_access_apply_sync_request();
    const ProtobufCMessage *report = NULL;
    apply.realm = work->helper->realm->realm;
    apply.options = work->options;
    apply.listing = listed->listing;
    pb_access_apply_sync_request_set_dry_run(&apply, work->dry_run);
    ATL_TRY(atl_task_call(task, &atl_rpc_access_v1_Realms_ApplySync, &apply.base, APPLY_DEADLINE, &arena,
                          &report, err));
    log_report(task, (const void *)report, work->dry_run);
    return ATL_OK;
}
