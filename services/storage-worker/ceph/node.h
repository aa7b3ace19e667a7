/* The requests about the nodes' own Ceph cluster (proto/atoll/ceph/v1/job.proto). Each change may be
 * repeated. */
#ifndef WORKER_CEPH_NODE_H
#define WORKER_CEPH_NODE_H

#include "core/ceph.h"
#include "disks/disks.h"

#define WORKER_CEPH_DATA         "/var/lib/ceph"
#define WORKER_CEPH_STEP_TIMEOUT (5 * ATL_MINUTE)

struct worker_node {
    struct worker_call *call;
    struct atl_arena *arena;
    Atoll__Ceph__V1__Job *job;
    const Atoll__Ceph__V1__Login *login;
    Atoll__Ceph__V1__Report *report;
    struct worker_disks disks;
};

typedef enum atl_code worker_node_fn(struct worker_node *node, struct atl_error *err);

/* actions.c. ret_output may be NULL. */
ATL_MUST_CHECK enum atl_code worker_node_run(struct worker_node *node, const char *package,
                                             const char *const *argv, char **ret_output,
                                             struct atl_error *err);
ATL_MUST_CHECK enum atl_code worker_node_run_tool(struct worker_node *node, struct atl_tool tool,
                                                  struct atl_error *err);
#define WORKER_NODE_RUN(node, err, package, ...)                                                             \
    worker_node_run(node, package, (const char *const[]){__VA_ARGS__, NULL}, NULL, err)

/* commands.c */
worker_node_fn worker_node_commands, worker_node_crush, worker_node_log;
struct worker_ceph;
/* Connects as client.admin. */
ATL_MUST_CHECK enum atl_code worker_node_log_in(struct worker_node *node, struct worker_ceph *ret_ceph,
                                                struct atl_error *err);
/* Sends one command to the monitors. ret_output may be NULL. */
ATL_MUST_CHECK enum atl_code worker_node_command(struct worker_node *node, const char *json,
                                                 char **ret_output, struct atl_error *err);
/* Creates the key of an entity, and writes its keyring. `caps` are the items of a JSON array. */
ATL_MUST_CHECK enum atl_code worker_node_fetch_key(struct worker_node *node, const char *entity,
                                                   const char *caps, const char *path, struct atl_error *err);

/* images.c: sets the report's text if the job's pool has an RBD image or the data of one. */
worker_node_fn worker_node_find_image;

/* files.c: the copies of ceph.conf and of the admin's keyring in /etc/ceph */
worker_node_fn worker_node_write_files, worker_node_remove_files;

/* host.c */
worker_node_fn worker_node_inspect, worker_node_survey, worker_node_install, worker_node_candidate;

/* units.c. A node without systemd supervises each daemon with runsv. */
bool worker_node_has_systemd(void);
bool worker_node_is_enabled(const struct worker_node *node, const char *kind, const char *name);
/* `verb` is enable, which also starts the daemon, disable, start, stop or restart. */
ATL_MUST_CHECK enum atl_code worker_node_control(struct worker_node *node, const char *verb, const char *kind,
                                                 const char *name, struct atl_error *err);

/* daemons.c. A folder gets its name when it is complete. */
worker_node_fn worker_node_sync, worker_node_new_key, worker_node_create, worker_node_remove,
    worker_node_switch;
char *worker_node_folder(const struct worker_node *node, const char *kind, const char *name);
ATL_MUST_CHECK enum atl_code worker_node_begin_folder(struct worker_node *node, const char *kind,
                                                      const char *name, const char **ret_draft,
                                                      struct atl_error *err);
ATL_MUST_CHECK enum atl_code worker_node_commit_folder(struct worker_node *node, const char *draft,
                                                       const char *kind, const char *name,
                                                       struct atl_error *err);

/* osd.c. The first two put the disks into the report's host. Creating sets its text to the new ids. */
worker_node_fn worker_node_check_osd, worker_node_create_osd, worker_node_destroy_osd,
    worker_node_describe_osd;
/* osd_direct.c: an OSD on a whole disk, without ceph-volume */
worker_node_fn worker_node_create_direct_osd;

#endif
