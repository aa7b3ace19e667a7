/* Shared steps of the workers in this folder. */
#include "local/task.h"

#include <string.h>

#include "atoll/local/v1/local.atl.h"
#include "ct/hooks.h"
#include "drivers/lxc_mounted.h"

const Atoll__Local__V1__Work *compute_local_read_work(const uint8_t *spec, size_t size, size_t guests_min,
                                                      struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Local__V1__Work *work = (const void *)atl_unpack(&atl_msg_local_v1_Work, spec, size, arena);
    if (work != NULL && work->n_guest >= guests_min)
        return work;
    (void)atl_fail(err, ATL_E_INTERNAL, NULL, "cannot read the task specification");
    return NULL;
}

enum atl_code compute_local_run_ct(struct atl_task *task, const uint8_t *spec, size_t size,
                                   compute_local_ct_fn *fn, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    const Atoll__Local__V1__Work *work = compute_local_read_work(spec, size, 1, &arena, err);
    if (work == NULL)
        return ATL_E_INTERNAL;
    ATL_TRY(compute_ct_task_open(&worker, task, work->guest[0].data, work->guest[0].len, err));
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
