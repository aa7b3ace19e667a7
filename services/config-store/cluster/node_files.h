/* The cluster's files in this node's state folder (DIR). */
#ifndef CONFIG_CLUSTER_NODE_FILES_H
#define CONFIG_CLUSTER_NODE_FILES_H

#include <sys/types.h>

#include "core/cluster/cluster_conf.h"
#include "pure/base/arena.h"

#define CONFIG_CLUSTER_FILE "cluster.conf"
/* Holds the generation of shared secrets that this node uses (cluster/secrets/secrets.h). */
#define CONFIG_GENERATION_FILE "secrets"
/* Replaces tree.db at the next start of a standalone node. */
#define CONFIG_RESTORE_FILE "restore.db"
/* A link into /run. While its target exists, the restore file is for the system that atoll-snapshot boots
 * next. */
#define CONFIG_RESTORE_WAITS_LINK "restore-waits"
/* etcd's configuration; a node without a vote has none. */
#define CONFIG_ETCD_YML  "etcd/etcd.yml"
#define CONFIG_SEAL_FILE "priv.key" /* encrypts priv/; the same on all nodes, never stored in etcd */

struct config_node_files {
    const char *dir;        /* the state folder */
    const char *supervisor; /* runit's service folder; NULL: systemd */
    const char *node;
    int64_t life_s;         /* lifetime of the certificates that this node signs */
    const char *crash_file; /* see cluster/crash.h; NULL outside tests */
    bool is_in_task;        /* no event loop waits for the caller */
};

/* Returns DIR/NAME, in the arena. */
const char *config_node_files_path(const struct config_node_files *node_files, const char *name,
                                   struct atl_arena *arena);

/* Replaces a file atomically and durably, with mode 0600. Errors: ATL_E_IO. */
enum atl_code config_node_files_write(const struct config_node_files *node_files, const char *name,
                                      const struct atl_buf *content, struct atl_error *err);
/* Errors: ATL_E_ABSENT; ATL_E_IO; ATL_E_LIMIT over 1 MiB. */
enum atl_code config_node_files_read(const struct config_node_files *node_files, const char *name,
                                     struct atl_buf *content, struct atl_error *err);
/* Renames a file durably. Errors: ATL_E_IO. */
enum atl_code config_node_files_rename(const struct config_node_files *node_files, const char *from,
                                       const char *to, struct atl_error *err);
void config_node_files_remove(const struct config_node_files *node_files, const char *name);
/* Empties a folder recursively, and creates it if it is missing. Errors: ATL_E_IO. */
enum atl_code config_node_files_empty(const struct config_node_files *node_files, const char *name,
                                      struct atl_error *err);

/* Reads cluster.conf. Without the file, the state is CONFIG_ALONE. Errors: ATL_E_IO, ATL_E_INVALID. */
enum atl_code config_node_files_conf(const struct config_node_files *node_files,
                                     struct config_cluster_conf *ret_conf, struct atl_error *err);
enum atl_code config_node_files_set_conf(const struct config_node_files *node_files,
                                         const struct config_cluster_conf *conf, struct atl_error *err);

#define CONFIG_CERTIFICATE_LIFE INT64_C(31536000) /* seconds; a year */

/* Returns whether this node runs an etcd member (voter.c). */
bool config_node_files_votes(const struct config_node_files *node_files);

/*
 * Makes the node standalone: stops the daemons and deletes the cluster's files. Writes `why` to cluster.why;
 * NULL leaves that file unchanged. Errors: ATL_E_IO, and those of config_daemon_set().
 */
enum atl_code config_node_files_leave(const struct config_node_files *node_files, const char *why,
                                      struct atl_error *err);

#endif
