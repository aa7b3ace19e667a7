/*
 * The programs that start on demand, as the contract describes them (proto/atoll/api/v1/workers.proto). The
 * generator writes the tables, and declares them in workers.atl.h.
 */
#ifndef ATL_PURE_WORKERS_H
#define ATL_PURE_WORKERS_H

#include "pure/codec/contract.h"

/* A method that has a task, or that its server calls by itself. */
struct atl_work {
    const struct atl_rpc *const *rpc;
    const char *task_type;  /* may be NULL */
    const char *while_file; /* the periodic calls need content in this file of the tree; may be NULL */
    uint32_t period_s;      /* 0: not periodic */
    uint32_t delay_s;       /* from the server's start to the first call */
    bool on_leader;         /* only the node that leads makes the periodic calls */
};

struct atl_worker_lane {
    const char *const *task_types; /* NULL-terminated */
    unsigned int slots;
};

struct atl_worker {
    const char *name;                          /* "fleet-agent" */
    const char *program;                       /* "atoll-fleet-agent" */
    const char *server;                        /* "config-store" */
    const struct atl_service *const *services; /* those on the bus; NULL-terminated */
    const struct atl_work *works;
    size_t work_count;
    const struct atl_worker_lane *lanes;
    size_t lane_count;
    /* options.proto explains the rest. The lists have names of methods, and are NULL-terminated or NULL. */
    const char *const *as_root;
    const char *const *as_server;
    bool has_own_user;
    bool keeps_fleets;
};

/* Times are seconds since 1970. The work is also due if the clock was set back. */
bool atl_work_is_due(const struct atl_work *work, int64_t due_at, int64_t now);
/* Returns the type of the method's task, or NULL. */
const char *atl_worker_task_type(const struct atl_worker *worker, const struct atl_rpc *rpc);
/* Returns the worker that runs this type of task, or NULL. workers is NULL-terminated, or NULL. */
const struct atl_worker *atl_worker_of_task(const struct atl_worker *const *workers, const char *type);

#endif
