/* The tasks that change Ceph. They run on one node, and send jobs to the agents of the others. */
#ifndef CEPH_TASKS_TASK_H
#define CEPH_TASKS_TASK_H

#include "client.h"
#include "pure/codec/preview.h"
#include "tree/treelock.h"

constexpr atl_ns CEPH_START_TIMEOUT = 10 * ATL_MINUTE;
constexpr atl_ns CEPH_REPORT_DELAY = 6 * ATL_SECOND; /* the OSDs report placement groups every five seconds */

struct ceph_op {
    struct atl_task *task; /* NULL in a preview */
    struct atl_preview *preview;
    struct atl_bus *bus;
    struct atl_arena *arena;
    struct ceph_client ceph;
    struct ceph_state *state; /* points to ceph.state */
    const Atoll__Ceph__V1__Work *work;
    const void *input;
    const char *node;
    struct atl_treelock lock;
    atl_ns renewed_at;
};

typedef enum atl_code ceph_op_fn(struct ceph_op *op, struct atl_error *err);

/* --- task.c --- */

/* Runs the function as the work of a task. */
enum atl_code ceph_run_task(struct atl_oneshot *call, ceph_op_fn *fn, const void *input,
                            struct atl_error *err);

/* Runs the function to answer a preview. It must only read. */
enum atl_code ceph_run_preview(struct atl_oneshot *call, ceph_op_fn *fn, const void *input,
                               struct atl_error *err);

/*
 * Takes the lock, and reads ceph.conf again. Waits while another task changes the monitors or stops a daemon.
 */
ceph_op_fn ceph_lock;
void ceph_unlock(struct ceph_op *op);
/* Reads a file of the tree. Sets *ret_text to NULL if the file is missing. */
enum atl_code ceph_read_file(struct ceph_op *op, const char *path, char **ret_text, struct atl_error *err);
/*
 * Writes a file of the tree; a NULL text deletes it. Fails for ceph.conf if it has changed since it was read.
 */
enum atl_code ceph_write_file(struct ceph_op *op, const char *path, const char *text, struct atl_error *err);

/* Returns a new job for one daemon. `kind` and `name` may be NULL. */
Atoll__Ceph__V1__Job *ceph_new_daemon_job(const struct ceph_op *op, enum atl_ceph_action action,
                                          const char *kind, const char *name);
/* Runs the job on a node. ret_report may be NULL. Errors: ATL_E_UNAVAILABLE the node is down; those of the
 * job. */
enum atl_code ceph_run_on_node(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                               Atoll__Ceph__V1__Report **ret_report, struct atl_error *err);
/*
 * Runs a job that removes the leftovers of a daemon that Ceph has forgotten. If the node is down, it only
 * warns.
 */
enum atl_code ceph_clean_up_node(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                                 struct atl_error *err);

/* These run commands. They retry while the monitors hold an election, so each command must be idempotent. */
enum atl_code ceph_run_command(struct ceph_op *op, Atoll__Ceph__V1__Command *command, struct atl_error *err);
#define CEPH_RUN_COMMAND(op, err, prefix, ...)                                                               \
    ceph_run_command(op, CEPH_COMMAND((op)->arena, prefix, __VA_ARGS__), err)
enum atl_code ceph_run_commands(struct ceph_op *op, const struct ceph_script *script, struct atl_error *err);
/*
 * Asks Ceph whether these daemons may be stopped or destroyed. Needs CEPH_OSD_MAP.
 * Errors: ATL_E_STATE, with Ceph's reason.
 */
enum atl_code ceph_check_safe(struct ceph_op *op, const char *kind, const char *ids, bool destroys,
                              struct atl_error *err);

struct ceph_goal {
    unsigned int topics;
    /*
     * True if the goal is reached; otherwise *err says why not. Memory from the state's arena lasts only for
     * this call.
     */
    bool (*is_reached)(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err);
    atl_ns timeout;
    const char *kind; /* this and the next two are arguments for is_reached */
    const char *name;
    int64_t incarnation;
};
/* Polls Ceph until the goal is reached. Errors: ATL_E_DEADLINE, with the last reason; ATL_E_CANCELLED. */
enum atl_code ceph_await(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err);
/* Waits until the daemon runs, and ceph_incarnation() differs from `incarnation`. */
enum atl_code ceph_await_daemon(struct ceph_op *op, const char *kind, const char *name, int64_t incarnation,
                                atl_ns timeout, struct atl_error *err);

/* --- the steps that several tasks share. `address` may be NULL. --- */

/* Stops an OSD and marks it as down. Ceph itself would notice the stop only through other OSDs. */
enum atl_code ceph_stop_osd(struct ceph_op *op, const char *node, const char *id, struct atl_error *err);
enum atl_code ceph_add_monitor(struct ceph_op *op, const char *node, const char *name, const char *address,
                               struct atl_error *err);
enum atl_code ceph_add_daemon(struct ceph_op *op, const char *node, const char *kind, const char *name,
                              struct atl_error *err);
/* Creates the OSDs of a job, but does not wait for them to start. *ret_report has their ids. */
enum atl_code ceph_add_osds(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                            Atoll__Ceph__V1__Report **ret_report, struct atl_error *err);
enum atl_code ceph_await_osds(struct ceph_op *op, const char *ids, struct atl_error *err);
enum atl_code ceph_add_pool(struct ceph_op *op, const Atoll__Ceph__V1__CreatePoolRequest *in, bool resumes,
                            struct atl_error *err);

ceph_op_fn ceph_purge, ceph_install, ceph_set_flags, ceph_setup, ceph_create_monitor, ceph_destroy_monitor,
    ceph_create_manager, ceph_destroy_manager, ceph_create_server, ceph_destroy_server, ceph_start_daemons,
    ceph_stop_daemons, ceph_restart_daemons, ceph_restart_all, ceph_restart_osds, ceph_create_osd,
    ceph_destroy_osd, ceph_replace_osd, ceph_create_pool, ceph_update_pool, ceph_destroy_pool,
    ceph_create_file_system, ceph_destroy_file_system;
ceph_op_fn ceph_preview_osd, ceph_preview_pool, ceph_preview_file_system;

#endif
