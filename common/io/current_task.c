/* Keeps the UPID of a worker, and the tag of its action. */
#include "io/current_task.h"

#include "io/loop.h"
#include "io/random.h"
#include "pure/base/upid.h"

static char current_upid[ATL_UPID_MAX];
static char current_action[ATL_ACTION_TAG_SIZE];

void atl_current_task_set(const char *upid)
{
    if (!atl_copy(current_upid, sizeof current_upid, upid))
        current_upid[0] = '\0';
}

const char *atl_current_task(void)
{
    return current_upid[0] != '\0' ? current_upid : NULL;
}

void atl_current_action_set(const char *tag)
{
    if (!atl_copy(current_action, sizeof current_action, tag ?: ""))
        current_action[0] = '\0';
}

const char *atl_current_action(void)
{
    return current_action[0] != '\0' ? current_action : NULL;
}

void atl_action_begin(char ret_id[ATL_ACTION_ID_SIZE])
{
    uint32_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    atl_action_make_id(atl_clock_wall_seconds(), random, ret_id);
}
