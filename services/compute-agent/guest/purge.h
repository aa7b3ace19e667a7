/* The backup jobs and fleets that name a guest that is deleted. */
#ifndef COMPUTE_GUEST_PURGE_H
#define COMPUTE_GUEST_PURGE_H

#include "task/task.h"

/* Fails for the source of a fleet. The store would refuse too, but only after the disks are gone. */
enum atl_code compute_guest_check_fleets(struct atl_task *task, uint32_t vmid, struct atl_error *err);
/* Without `purges`, it only names the jobs that keep the id. A failure is a warning. */
void compute_guest_leave_jobs(struct atl_task *task, uint32_t vmid, bool purges);
/* Tells a preview what that would do. */
enum atl_code compute_guest_preview_jobs(struct atl_task *task, uint32_t vmid, bool purges,
                                         struct atl_error *err);

#endif
