/* Removes a deleted guest from the backup jobs. */
#ifndef COMPUTE_GUEST_PURGE_H
#define COMPUTE_GUEST_PURGE_H

#include "task/task.h"

/* Without `purges`, it only names the jobs that keep the id. A failure is a warning. */
void compute_guest_leave_jobs(struct atl_task *task, uint32_t vmid, bool purges);

#endif
