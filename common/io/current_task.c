/* Keeps the UPID of a worker. */
#include "io/current_task.h"

#include "pure/base/upid.h"

static char current_upid[ATL_UPID_MAX];

void atl_current_task_set(const char *upid)
{
    if (!atl_copy(current_upid, sizeof current_upid, upid))
        current_upid[0] = '\0';
}

const char *atl_current_task(void)
{
    return current_upid[0] != '\0' ? current_upid : NULL;
}
