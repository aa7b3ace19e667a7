/* The calls from migration into replication, which sets them in its module's attach(); see replica/hooks.h.
 */
#ifndef COMPUTE_MIGRATION_HOOKS_H
#define COMPUTE_MIGRATION_HOOKS_H

#include "migration/task_ct.h"
#include "migration/task_vm_source.h"

struct compute_move_hooks {
    enum atl_code (*suspend_runs)(struct compute_guest_task *guest, struct atl_error *err);
    enum atl_code (*plan_ct_move)(struct compute_ct_move_op *move_op, struct atl_error *err);
    enum atl_code (*update_for_ct_move)(struct compute_ct_move_op *move_op, struct atl_error *err);
    void (*finish_ct_move)(struct compute_ct_move_op *move_op);
    enum atl_code (*plan_move)(struct compute_move_source *source, struct atl_error *err);
    enum atl_code (*prepare_move)(struct compute_move_source *source, struct atl_error *err);
    void (*finish_move)(struct compute_move_source *source);
    void (*track_arrival)(struct compute_vm_task *worker, const Atoll__Qemu__V1__Prepare *prepare);
};

extern struct compute_move_hooks compute_move_hooks;

#endif
