/* Scratch space for the tasks of compute-agent: the purpose `scratch` of Alloc, and the sweep. */
#ifndef STORAGE_VOLUMES_SCRATCH_H
#define STORAGE_VOLUMES_SCRATCH_H

#include "storage.h"

/*
 * Answers the job's AllocRequest. A storage with files creates nothing, and returns a folder for unnamed
 * files with an empty volume id. Any other storage creates a volume, which the caller must prepare with its
 * pid. That volume is a folder if the storage has such volumes.
 */
void storage_alloc_scratch(struct storage_job *job);

/* Starts the timer that removes the volumes of ended tasks. The loop frees it. */
void storage_start_scratch_sweep(struct storage_agent *agent);

/* True if the guest's file is in this node's folder. */
bool storage_job_has_guest(struct storage_job *job, uint32_t vmid);

#endif
