/*
 * The calls from containers into the subjects above them. Each subject sets its members in its module's
 * attach(), before the agent or a worker starts.
 */
#ifndef COMPUTE_CT_HOOKS_H
#define COMPUTE_CT_HOOKS_H

#include "ct/ct.h"
#include "ct/journal.h"

typedef enum atl_code compute_ct_worker_fn(struct compute_ct_task *worker, struct atl_error *err);

struct compute_ct_hooks {
    /* --- migration/; see migration/module.h --- */
    enum atl_code (*receive)(struct compute_guest_task *task,
                             const Atoll__Remote__V1__IncomingRequest *incoming, struct atl_error *err);
    atl_handler_fn *migrate;
    atl_handler_fn *migrate_precondition;

    /* --- replica/; see replica/hooks.h --- */
    compute_ct_worker_fn *interrupt_replica;
    compute_ct_worker_fn *adopt_replica;

    /* --- backup/; see backup/ct_backup.h --- */
    void (*start_restore)(struct compute_ct_module *module, struct atl_request *request,
                          const Atoll__Lxc__V1__CreateRequest *create);
    compute_ct_worker_fn *restore_new;
};

extern struct compute_ct_hooks compute_ct_hooks;

#endif
