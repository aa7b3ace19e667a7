/* The calls from the task workers of containers into replication (in replica/). */
#ifndef COMPUTE_CT_REPLICA_HOOKS_H
#define COMPUTE_CT_REPLICA_HOOKS_H

#include "ct/task.h"

/* If a run has frozen the volumes, this waits a moment and then stops the run. Errors: ATL_E_CONFLICT. */
ATL_MUST_CHECK enum atl_code compute_replica_interrupt_ct(struct compute_ct_task *worker,
                                                          struct atl_error *err);

/* Turns this node's replica into the container's volumes, if the container has come here. */
ATL_MUST_CHECK enum atl_code compute_replica_adopt_ct(struct compute_ct_task *worker, struct atl_error *err);

#endif
