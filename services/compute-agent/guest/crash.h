/* Crash points of workers. Root arms them in STATE/compute-agent/crash-at, as io/crash.h describes. */
#ifndef COMPUTE_GUEST_CRASH_H
#define COMPUTE_GUEST_CRASH_H

#include "task/task.h"

/* Kills or stops the process if the point with this name is armed: "ct-snapshot-locked". */
void compute_crash_at_step(const struct atl_task *task, const char *name);

#endif
