/* The tasks that change Ceph. They run on one node, and send jobs to the agents of the others. */
#ifndef STORAGE_CEPH_TASK_H
#define STORAGE_CEPH_TASK_H

#include "ceph/ceph.h"
#include "tree/treelock.h"

#define STORAGE_CEPH_START_TIMEOUT (10 * ATL_MINUTE)
#define STORAGE_CEPH_REPORT_DELAY  (6 * ATL_SECOND) /* the OSDs report placement groups every five seconds */

struct storage_ceph_op {
    struct atl_task *task;
    struct atl_bus *bus;
    struct atl_arena *arena;
    struct storage_ceph ceph;
    struct storage_ceph_facts *facts; /* those of `ceph` */
    const Atoll__Ceph__V1__Work *work;
    const void *input;
    const char *node;
    struct atl_revision revision; /* of ceph.conf */
    struct atl_treelock lock;
    atl_ns renewed_at;
};

typedef enum atl_code storage_ceph_op_fn(struct storage_ceph_op *op, struct atl_error *err);

struct storage_ceph_task_kind {
    const char *method;
    const char *type;
    const char *id;                  /* the parameter that is the task's id; may be NULL */
    const struct atl_message *input; /* the function reads the request as this message */
    storage_ceph_op_fn *fn;
};
/* Returns NULL for another method. */
const struct storage_ceph_task_kind *storage_ceph_task_kind(const char *method);

/* --- task.c --- */

/* Waits until no other task changes the monitors or stops a daemon, and reads ceph.conf again. */
storage_ceph_op_fn storage_ceph_lock;
void storage_ceph_unlock(struct storage_ceph_op *op);
/* Returns NULL in *ret_text if the file is missing. */
ATL_MUST_CHECK enum atl_code storage_ceph_read_file(struct storage_ceph_op *op, const char *path,
                                                    char **ret_text, struct atl_error *err);
/* A NULL text deletes the file. A write of ceph.conf fails if somebody else has changed it. */
ATL_MUST_CHECK enum atl_code storage_ceph_write_file(struct storage_ceph_op *op, const char *path,
                                                     const char *text, struct atl_error *err);

/* kind and name may be NULL. */
Atoll__Ceph__V1__Job *storage_ceph_order(const struct storage_ceph_op *op, const char *action,
                                         const char *kind, const char *name);
/* Runs the job on a node. ret_report may be NULL. Errors: ATL_E_UNAVAILABLE the node is down; those of the
 * job. */
ATL_MUST_CHECK enum atl_code storage_ceph_act(struct storage_ceph_op *op, const char *node,
                                              Atoll__Ceph__V1__Job *job, Atoll__Ceph__V1__Report **ret_report,
                                              struct atl_error *err);
/* The same for the remains of a daemon that Ceph has forgotten. A node that is down gives a warning. */
ATL_MUST_CHECK enum atl_code storage_ceph_clean(struct storage_ceph_op *op, const char *node,
                                                Atoll__Ceph__V1__Job *job, struct atl_error *err);

/* These two repeat a command while the monitors hold an election, so it must be idempotent. */
ATL_MUST_CHECK enum atl_code storage_ceph_do(struct storage_ceph_op *op, Atoll__Ceph__V1__Command *command,
                                             struct atl_error *err);
#define STORAGE_CEPH_DO(op, err, prefix, ...)                                                                \
    storage_ceph_do(op, STORAGE_CEPH_COMMAND((op)->arena, prefix, __VA_ARGS__), err)
ATL_MUST_CHECK enum atl_code storage_ceph_do_all(struct storage_ceph_op *op,
                                                 const struct storage_ceph_script *script,
                                                 struct atl_error *err);
/* Asks Ceph whether these daemons may go. Needs CEPH_OSD_MAP. Errors: ATL_E_STATE, with Ceph's reason. */
ATL_MUST_CHECK enum atl_code storage_ceph_check_safe(struct storage_ceph_op *op, const char *kind,
                                                     const char *ids, bool destroys, struct atl_error *err);

struct storage_ceph_goal {
    unsigned int topics;
    /* Otherwise it says why not. Memory that it takes from the facts lasts for this call. */
    bool (*is_reached)(struct storage_ceph_op *op, const struct storage_ceph_goal *goal,
                       struct atl_error *err);
    atl_ns timeout;
    const char *kind; /* these three for the function */
    const char *name;
    int64_t incarnation;
};
/* Errors: ATL_E_DEADLINE, with the last reason; ATL_E_CANCELLED. */
ATL_MUST_CHECK enum atl_code storage_ceph_await(struct storage_ceph_op *op,
                                                const struct storage_ceph_goal *goal, struct atl_error *err);
/* Waits until the daemon is at work, in another incarnation than this one. */
ATL_MUST_CHECK enum atl_code storage_ceph_await_daemon(struct storage_ceph_op *op, const char *kind,
                                                       const char *name, int64_t incarnation, atl_ns timeout,
                                                       struct atl_error *err);

/* --- the steps that several tasks share. `address` may be NULL. --- */

/* Also tells Ceph, which notices a stopped OSD only through other OSDs. */
ATL_MUST_CHECK enum atl_code storage_ceph_stop_osd(struct storage_ceph_op *op, const char *node,
                                                   const char *id, struct atl_error *err);
ATL_MUST_CHECK enum atl_code storage_ceph_add_monitor(struct storage_ceph_op *op, const char *node,
                                                      const char *name, const char *address,
                                                      struct atl_error *err);
ATL_MUST_CHECK enum atl_code storage_ceph_add_daemon(struct storage_ceph_op *op, const char *node,
                                                     const char *kind, const char *name,
                                                     struct atl_error *err);
/* Does not wait for the OSDs to start. ret_report has their ids. */
ATL_MUST_CHECK enum atl_code storage_ceph_add_osds(struct storage_ceph_op *op, const char *node,
                                                   Atoll__Ceph__V1__Job *job,
                                                   Atoll__Ceph__V1__Report **ret_report,
                                                   struct atl_error *err);
ATL_MUST_CHECK enum atl_code storage_ceph_await_osds(struct storage_ceph_op *op, const char *ids,
                                                     struct atl_error *err);
ATL_MUST_CHECK enum atl_code storage_ceph_add_pool(struct storage_ceph_op *op,
                                                   const Atoll__Ceph__V1__CreatePoolRequest *in, bool resumes,
                                                   struct atl_error *err);

storage_ceph_op_fn storage_ceph_purge, storage_ceph_install, storage_ceph_set_flags, storage_ceph_setup,
    storage_ceph_create_monitor, storage_ceph_destroy_monitor, storage_ceph_create_manager,
    storage_ceph_destroy_manager, storage_ceph_create_server, storage_ceph_destroy_server,
    storage_ceph_switch, storage_ceph_restart_all, storage_ceph_restart_osds, storage_ceph_create_osd,
    storage_ceph_destroy_osd, storage_ceph_replace_osd, storage_ceph_create_pool, storage_ceph_update_pool,
    storage_ceph_destroy_pool, storage_ceph_create_file_system, storage_ceph_destroy_file_system;

#endif
