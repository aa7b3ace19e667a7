/* Shared steps of the workers in this folder. */
#include "local/task.h"

#include <string.h>

#include "atoll/local/v1/local.atl.h"
#include "ct/hooks.h"
#include "drivers/lxc_mounted.h"

enum atl_code compute_local_read_work(struct atl_task *task, size_t guests_min,
                                      const Atoll__Local__V1__Work **ret_work, struct atl_error *err)
{
    ATL_TRY(ATL_TASK_SPEC(task, atoll__local__v1__work, ret_work, err));
    if ((*ret_work)->n_guest < guests_min)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the task specification names no guest");
    return ATL_OK;
}

enum atl_code compute_local_run_ct(struct atl_task *task, compute_local_ct_fn *fn, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    const Atoll__Local__V1__Work *work = NULL;
    ATL_TRY(compute_local_read_work(task, 1, &work, err));
    ATL_TRY(compute_ct_task_open(&worker, atl_task_with_spec(task, work->guest[0]), err));
    if (worker.driver != &compute_ct_real_driver)
        return atl_fail(err, ATL_E_STATE, NULL, "a simulated container has no file systems");
    return fn(&worker, work, err);
}

enum atl_code compute_local_claim_volumes(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_ct_check_unmounted(&worker->host, worker->vmid, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker->doc), err));
    ATL_TRY(compute_ct_hooks.adopt_replica(worker, err));
    return compute_ct_read_config(worker, err);
}

void compute_local_log_lines(struct atl_task *task, const char *text)
{
    while (text != NULL && *text != '\0') {
        size_t length = strcspn(text, "\n");
        atl_task_log(task, "%.*s", (int)length, text);
        text += length + (text[length] == '\n');
    }
}
