/* Relates the reservations of containers to their tasks: vzcreate, vzrestore and vzclone. */
#ifndef COMPUTE_CT_CREATIONS_H
#define COMPUTE_CT_CREATIONS_H

#include "compute.h"

/*
 * Returns the id that a vzrestore or a vzclone has reserved. It is 0 for all other tasks, and for a restore
 * over an existing container. A vzclone is named after its source.
 */
uint32_t compute_ct_reserved_id(const struct compute_agent *compute, const struct atl_task_info *info);

/* Finds the newest task that has reserved the id. */
bool compute_ct_find_creation(const struct compute_agent *compute, uint32_t vmid,
                              struct atl_task_info *ret_info);

#endif
