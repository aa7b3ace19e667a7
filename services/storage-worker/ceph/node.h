/*
 * The jobs about the nodes' own Ceph cluster (proto/atoll/ceph/v1/job.proto). Each change is safe to repeat.
 */
#ifndef WORKER_CEPH_NODE_H
#define WORKER_CEPH_NODE_H

#include "core/ceph.h"
#include "disks/disks.h"
#include "pure/storage/ceph.h"

#define WORKER_CEPH_DATA "/var/lib/ceph"
constexpr atl_ns WORKER_CEPH_STEP_TIMEOUT = 5 * ATL_MINUTE;

struct worker_ceph_job {
    struct worker_call *call;
    struct atl_arena *arena;
    Atoll__Ceph__V1__Job *job;
    enum atl_ceph_action action; /* of the job */
    const Atoll__Ceph__V1__Login *login;
    Atoll__Ceph__V1__Report *report;
    struct worker_disks disks;
};

typedef enum atl_code worker_ceph_fn(struct worker_ceph_job *node, struct atl_error *err);

/* Serves the job in call->in->ceph. */
worker_verb_fn worker_serve_ceph;

/* actions.c: these run a program with the time limit of a step. ret_output may be NULL. */
enum atl_code worker_ceph_run(struct worker_ceph_job *node, const char *package, const char *const *argv,
                              char **ret_output, struct atl_error *err);
enum atl_code worker_ceph_run_tool(struct worker_ceph_job *node, struct atl_tool tool, struct atl_error *err);
#define WORKER_CEPH_RUN(node, err, package, ...)                                                             \
    worker_ceph_run(node, package, (const char *const[]){__VA_ARGS__, NULL}, NULL, err)

/* commands.c */
worker_ceph_fn worker_ceph_commands, worker_ceph_crush, worker_ceph_log;
struct worker_ceph;
/* Connects as client.admin. */
enum atl_code worker_ceph_log_in_as_admin(struct worker_ceph_job *node, struct worker_ceph *ret_ceph,
                                          struct atl_error *err);
/* Sends one command to the monitors. ret_output may be NULL. */
enum atl_code worker_ceph_command(struct worker_ceph_job *node, const char *json, char **ret_output,
                                  struct atl_error *err);
/* Creates the key of an entity, and writes its keyring. `caps` are the items of a JSON array. */
enum atl_code worker_ceph_fetch_key(struct worker_ceph_job *node, const char *entity, const char *caps,
                                    const char *path, struct atl_error *err);

/* images.c: sets the report's text if the job's pool has an RBD image or the data of one. */
worker_ceph_fn worker_ceph_find_image;

/* files.c: the copies of ceph.conf and of the admin's keyring in /etc/ceph */
worker_ceph_fn worker_ceph_write_files, worker_ceph_remove_files;

/* host.c */
worker_ceph_fn worker_ceph_inspect, worker_ceph_survey, worker_ceph_install, worker_ceph_candidate;

/* units.c. A node without systemd supervises each daemon with runsv. */
bool worker_ceph_has_systemd(void);
bool worker_ceph_is_enabled(const struct worker_ceph_job *node, const char *kind, const char *name);
/*
 * Starts, stops or restarts a daemon. ATL_CEPH_CREATE also enables it, and ATL_CEPH_REMOVE stops and disables
 * it.
 */
enum atl_code worker_ceph_control_daemon(struct worker_ceph_job *node, enum atl_ceph_action action,
                                         const char *kind, const char *name, struct atl_error *err);

/* daemons.c. A daemon's folder is built under a temporary name, and renamed when it is complete. */
worker_ceph_fn worker_ceph_sync, worker_ceph_new_key, worker_ceph_create_daemon, worker_ceph_remove_daemon,
    worker_ceph_switch_daemon;
char *worker_ceph_daemon_folder(const struct worker_ceph_job *node, const char *kind, const char *name);
enum atl_code worker_ceph_begin_folder(struct worker_ceph_job *node, const char *kind, const char *name,
                                       const char **ret_draft, struct atl_error *err);
enum atl_code worker_ceph_commit_folder(struct worker_ceph_job *node, const char *draft, const char *kind,
                                        const char *name, struct atl_error *err);

/*
 * osd.c. Checking and creating put the disks into the report's host. Creating also sets the report's text to
 * the new ids.
 */
worker_ceph_fn worker_ceph_check_osd, worker_ceph_create_osd, worker_ceph_destroy_osd,
    worker_ceph_describe_osd;
/* osd_direct.c: an OSD on a whole disk, without ceph-volume */
worker_ceph_fn worker_ceph_create_direct_osd;

#endif
