/* The jobs of a deleted guest, for its return from a backup (pure/guest/former_guest.h). Results live in the
 * arena.
 */
#ifndef COMPUTE_CORE_BIN_FORMER_H
#define COMPUTE_CORE_BIN_FORMER_H

#include "core/bin/belongings.h"
#include "pure/guest/former_guest.h"

/*
 * Returns the line for the guest of a record that has its file and its belongings. Of a job, it keeps all
 * settings only if the job goes with the guest.
 */
char *compute_former_describe(const Atoll__Bin__V1__Record *record, struct atl_arena *arena);

/* Plans the call that gives the guest `vmid` the place that `former_vmid` had in a job. present: jobs.cfg. */
struct compute_bin_call compute_former_plan_job(struct atl_param job, uint32_t former_vmid, uint32_t vmid,
                                                const char *present, struct atl_arena *arena);

#endif
