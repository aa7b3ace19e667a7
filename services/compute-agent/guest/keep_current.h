/* The option keep-current of a rollback: an ordinary snapshot, which the schedule deletes after the days of
 * the bin. */
#ifndef COMPUTE_GUEST_KEEP_CURRENT_H
#define COMPUTE_GUEST_KEEP_CURRENT_H

#include "atoll/guest/v1/snapshot.pb-c.h"
#include "compute.h"
#include "guest/task.h"

/* For the method. Names the snapshot, or leaves *ret_name alone without the option. Errors: ATL_E_DENIED. */
enum atl_code compute_keep_current_plan(const struct compute_agent *compute, struct atl_request *request,
                                        const Atoll__Guest__V1__RollbackRequest *in, char **ret_name,
                                        struct atl_error *err);
/*
 * For the worker, before it locks the guest. name NULL: it does nothing. Errors: ATL_E_STATE a storage could
 * then no longer roll back to `target`; the snapshot is gone again.
 */
enum atl_code compute_keep_current(struct compute_guest_task *guest, const char *name, const char *target,
                                   struct atl_error *err);

/* For a preview. Errors: ATL_E_STATE the volume's storage rolls back only to the newest snapshot. */
enum atl_code compute_keep_current_foresee(struct compute_guest_task *guest, const char *volid,
                                           struct atl_error *err);
enum atl_code compute_keep_current_expiry(const struct compute_guest_task *guest, int64_t *ret_time,
                                          struct atl_error *err);

#endif
