/* Looks into the tables of the programs that start on demand; see workers.h. */
#include "pure/codec/workers.h"

#include "pure/base/text.h"

bool atl_work_is_due(const struct atl_work *work, int64_t due_at, int64_t now)
{
    return now >= due_at || due_at - now > work->period_s;
}

const char *atl_worker_task_type(const struct atl_worker *worker, const struct atl_rpc *rpc)
{
    for (size_t i = 0; i < worker->work_count; i++)
        if (*worker->works[i].rpc == rpc)
            return worker->works[i].task_type;
    return NULL;
}

const struct atl_worker *atl_worker_of_task(const struct atl_worker *const *workers, const char *type)
{
    for (; workers != NULL && *workers != NULL; workers++)
        for (size_t i = 0; i < (*workers)->work_count; i++)
            if (atl_text_is((*workers)->works[i].task_type, type))
                return *workers;
    return NULL;
}
