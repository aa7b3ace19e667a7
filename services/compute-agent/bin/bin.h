/* The methods and tasks of the bin (bin.proto). guest/task_bin.h has the deletion. */
#ifndef COMPUTE_BIN_BIN_H
#define COMPUTE_BIN_BIN_H

#include "atoll/bin/v1/bin.pb-c.h"
#include "compute.h"
#include "guest/task_bin.h"

extern const struct compute_module compute_bin_module;

/* module.c. Returns the entries that can be restored and that the caller has this access to, newest first. */
enum atl_code compute_bin_list(const struct compute_agent *compute, struct atl_request *request,
                               enum atl_bin_access access, struct atl_bin *ret_bin, struct atl_error *err);
/* Finds an entry of the caller by its id, or the newest one of a guest. Errors: ATL_E_ABSENT, ATL_E_DENIED.
 */
enum atl_code compute_bin_require(const struct compute_agent *compute, struct atl_request *request,
                                  const char *id, enum atl_bin_access access, struct atl_bin_entry *ret_entry,
                                  struct atl_error *err);

/* rpc_restore.c */
enum atl_code compute_bin_restore(struct compute_agent *compute, struct atl_request *request,
                                  const Atoll__Bin__V1__RestoreRequest *in, struct atl_error *err);

/* rpc_replace.c. Puts the entry of a replaced guest back in its place, on this node. */
enum atl_code compute_bin_replace(struct compute_agent *compute, struct atl_request *request,
                                  Atoll__Bin__V1__Record *record, struct atl_error *err);

/* rpc_bring_back.c */
void compute_bin_serve_deleted_guests(struct compute_agent *compute);

/* rpc_volume.c */
enum atl_code compute_bin_keep(struct compute_agent *compute, struct atl_request *request,
                               const Atoll__Bin__V1__KeepRequest *in, struct atl_error *err);
/* Restores the volume of an entry that the caller owns, on this node. */
enum atl_code compute_bin_restore_volume(struct compute_agent *compute, struct atl_request *request,
                                         const Atoll__Bin__V1__RestoreRequest *in, struct atl_bin_entry entry,
                                         struct atl_error *err);

/* task.c. Takes over the entry of the task, and returns its guest. Errors: ATL_E_CONFLICT another task was
 * faster. */
enum atl_code compute_bin_take_over(struct atl_task *task, const Atoll__Bin__V1__Work *spec,
                                    struct atl_arena *arena, struct atl_bin_entry *ret_entry,
                                    struct compute_guest_task *ret_guest, struct atl_error *err);
/* Completes an entry in the state "returned", and deletes its record. */
enum atl_code compute_bin_end_return(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                     struct atl_error *err);
atl_task_fn compute_bin_task_keep, compute_bin_task_settle, compute_bin_task_empty, compute_bin_task_restore;
atl_task_fn compute_bin_preview_empty;

#endif
