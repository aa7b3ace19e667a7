/* What the types lvm and lvmthin share. Each function needs the setting vgname. */
#ifndef WORKER_DRIVERS_LVM_H
#define WORKER_DRIVERS_LVM_H

#include "core/lvs.h"
#include "drivers/driver.h"

constexpr atl_ns WORKER_LVM_REPORT_TIMEOUT = 30 * ATL_SECOND;

/*
 * Runs `lvm` with these words, which end with NULL, on the devices of the storage's volume group. ret_output
 * may be NULL. Errors: INVALID, LIMIT, CONFLICT, EXISTS, IO.
 */
enum atl_code worker_lvm_run(struct worker_call *call, const char *const *words, char **ret_output,
                             struct atl_error *err);
#define WORKER_LVM(call, err, ...) worker_lvm_run(call, (const char *const[]){__VA_ARGS__, NULL}, NULL, err)
/* The same for an lvcreate that may be the first command of a request. */
enum atl_code worker_lvm_create(struct worker_call *call, const char *const *words, struct atl_error *err);
/* Runs `lvm` for any group. These two need no setting. */
enum atl_code worker_lvm_run_in(struct worker_call *call, const char *group, const char *const *words,
                                char **ret_output, struct atl_error *err);
/* The same for devices, divided by commas. NULL: all that the filters allow, except the silent ones. */
enum atl_code worker_lvm_run_on(struct worker_call *call, const char *devices, const char *const *words,
                                char **ret_output, struct atl_error *err);
/* Returns the report of lvs about the storage's volume group. */
enum atl_code worker_lvm_report_volumes(struct worker_call *call, char **ret_report, struct atl_error *err);

enum atl_code worker_lvm_read(struct worker_call *call, struct worker_lvs *ret_lvs, struct atl_error *err);
/* Also finds the volume of the request. Errors: ATL_E_ABSENT it is missing or belongs to another storage. */
enum atl_code worker_lvm_find(struct worker_call *call, struct worker_lvs *ret_lvs,
                              const struct worker_lv **ret_lv, struct atl_error *err);

/* Return "VG/NAME", and the name of a snapshot of the request's volume. */
const char *worker_lvm_full_name(const struct worker_call *call, const char *name);
const char *worker_lvm_snapshot_name(const struct worker_call *call, const char *snapshot);
/* Returns the argument for the request's size. LVM rounds it up to whole extents. */
const char *worker_lvm_size(const struct worker_call *call);

worker_verb_fn worker_lvm_list, worker_lvm_inspect, worker_lvm_resize, worker_lvm_rename, worker_lvm_activate,
    worker_lvm_deactivate, worker_lvm_protect;

#endif
