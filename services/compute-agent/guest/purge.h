/* Removes a deleted guest from the backup jobs. */
#ifndef COMPUTE_GUEST_PURGE_H
#define COMPUTE_GUEST_PURGE_H

#include "task/task.h"

/* For workers. The guest is already gone, so a failure is only a warning. */
void compute_guest_purge_jobs(struct atl_task *task, uint32_t vmid);

#endif
