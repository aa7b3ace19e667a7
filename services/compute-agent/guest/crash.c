/* The file that arms the crash points of workers. */
#include "guest/crash.h"

#include "io/crash.h"

void compute_crash_at_step(const struct atl_task *task, const char *name)
{
    atl_crash_at(atl_task_state_dir(task), "compute-agent/crash-at", name);
}
