/* What the files of atoll-node-agent share. The program serves one call and may block. All results live in
 * the arena. */
#ifndef NODE_PROGRAM_HOST_H
#define NODE_PROGRAM_HOST_H

#include <string.h>
#include <sys/types.h>

#include "atoll/cluster/v1/options.pb-c.h"
#include "atoll/node/v1/host.pb-c.h"
#include "pure/acl.h"
#include "pure/codec.h"
#include "task/task.h"
#include "tree/txn.h"

struct node_agent {
    struct atl_arena *arena;
    const char *node;
    const char *run_dir;
    const char *state_dir;
    bool is_privileged;   /* the caller has Sys.Modify on / */
    bool changes_targets; /* the caller may change the addresses of notification targets */
    const struct atl_rpc *rpc;
    struct atl_task *task;          /* NULL outside of a task */
    const ProtobufCMessage *output; /* NULL: an empty message */
    Atoll__Node__V1__HostAnswer answer;
    bool skips_task; /* set by a chore that finds no work */
    bool lost_race;  /* a transaction failed because a file had changed */
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_directory *directory; /* of the other nodes; loaded for the first call to one */
};

typedef enum atl_code node_fn(struct node_agent *host, const void *input, struct atl_error *err);

struct node_method {
    const struct atl_rpc *const *rpc;
    node_fn *answer; /* for a task: its checks, or NULL. Runs again after it lost a race in the tree. */
    const char *task_type;
    node_fn *work;
};

/* Each table ends with an empty entry. */
extern const struct node_method node_config_methods[];
extern const struct node_method node_etc_methods[];
extern const struct node_method node_journal_methods[];
extern const struct node_method node_package_methods[];
extern const struct node_method node_report_methods[];
extern const struct node_method node_repository_methods[];
extern const struct node_method node_service_methods[];
extern const struct node_method node_account_methods[];
extern const struct node_method node_certificate_methods[];
extern const struct node_method node_order_methods[];
extern const struct node_method node_plugin_methods[];
extern const struct node_method node_delivery_methods[];
extern const struct node_method node_entry_methods[];
extern const struct node_method node_outbox_methods[];
extern const struct node_method node_upgrade_methods[];
extern const struct node_method node_warning_methods[];

/* --- machine.c --- */

/* Returns "" if the file cannot be read. */
char *node_read_optional(struct node_agent *host, const char *path);
/* A missing file gives "". Errors: ATL_E_IO, ATL_E_LIMIT. */
ATL_MUST_CHECK enum atl_code node_read_file(struct node_agent *host, const char *path, char **ret_text,
                                            struct atl_error *err);
/* Replaces the file atomically and durably. A new file gets the mode; an old one keeps its own. */
ATL_MUST_CHECK enum atl_code node_write_file(const char *path, const char *text, mode_t mode,
                                             struct atl_error *err);
/* Returns the names in a folder, sorted, without hidden ones. */
struct atl_list node_list_folder(struct node_agent *host, const char *path);
/* Returns the path of a file in STATE/compute-agent/host, and creates that folder. */
char *node_state_path(struct node_agent *host, const char *name);
/* Takes the lock with this name until the program ends, or until the caller closes *ret_fd. Errors:
 * ATL_E_CONFLICT. */
ATL_MUST_CHECK enum atl_code node_lock(struct node_agent *host, const char *name, atl_ns timeout, int *ret_fd,
                                       struct atl_error *err);
/* Runs a program and returns its output. Errors: as atl_process_run(). */
ATL_MUST_CHECK enum atl_code node_run(struct node_agent *host, const char *const *argv, atl_ns timeout,
                                      char **ret_output, struct atl_error *err);
/* Returns true at most once in a period, also across restarts. name: of the file that keeps the time. */
bool node_take_turn(struct node_agent *host, const char *name, int64_t period_s);
/* Does systemd run this node from the package? Other nodes never change their host without a request. */
bool node_is_installed(struct node_agent *host);
void node_answer_text(struct node_agent *host, const char *text);
/* Adds a warning to the answer, or to the log of the task. */
void node_warn(struct node_agent *host, const char *text);

/* --- tree.c --- */

/* Calls a service of this node. ret_output may be NULL. */
ATL_MUST_CHECK enum atl_code node_call(struct node_agent *host, const struct atl_rpc *rpc,
                                       const ProtobufCMessage *input, const void **ret_output,
                                       struct atl_error *err);
/* The same for a service of any node. */
ATL_MUST_CHECK enum atl_code node_call_node(struct node_agent *host, const char *node,
                                            const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                            const void **ret_output, struct atl_error *err);
/* A missing file is empty and has the revision zero. */
ATL_MUST_CHECK enum atl_code node_tree_read(struct node_agent *host, const char *path,
                                            struct atl_file *ret_file, struct atl_error *err);
/* Returns the files below the prefix, sorted by path. */
ATL_MUST_CHECK enum atl_code node_tree_list(struct node_agent *host, const char *prefix,
                                            struct atl_file **ret_files, size_t *ret_count,
                                            struct atl_error *err);
/* Replaces a file that must not have changed since it was read. text NULL deletes it. */
void node_tree_put(struct atl_txn *txn, const struct atl_file *file, const char *text);
ATL_MUST_CHECK enum atl_code node_tree_commit(struct node_agent *host, const struct atl_txn *txn,
                                              struct atl_error *err);
/* A transaction with one node_tree_put(). */
ATL_MUST_CHECK enum atl_code node_tree_write(struct node_agent *host, const struct atl_file *file,
                                             const char *text, struct atl_error *err);
/* Stores the packed message if it differs from the file, and updates `file`. */
ATL_MUST_CHECK enum atl_code node_tree_write_message(struct node_agent *host, struct atl_file *file,
                                                     const ProtobufCMessage *message, struct atl_error *err);
ATL_MUST_CHECK enum atl_code node_check_digest(const char *text, const char *expected, struct atl_error *err);
/* Returns datacenter.cfg, or no options if it cannot be read. */
const Atoll__Cluster__V1__Datacenter *node_read_datacenter(struct node_agent *host);
char *node_digest(struct node_agent *host, const char *text);

#endif
