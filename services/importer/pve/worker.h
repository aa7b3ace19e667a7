/* Declarations that the files of atoll-import-pve share. */
#ifndef IMPORTER_PVE_WORKER_H
#define IMPORTER_PVE_WORKER_H

#include "core/pve/import.h"
#include "pure/import_lock.h"
#include "pure/json_read.h"
#include "rest/peer.h"
#include "task/task.h"
#include "tree/treelock.h"
#include "tree/txn.h"

struct importer_worker;

/* One of the two clusters. */
struct importer_side {
    struct importer_worker *worker;
    struct atl_peer *peer; /* NULL: this cluster */
};

struct importer_worker {
    struct atl_task *task;
    struct atl_bus *bus;
    struct atl_arena arena;
    const Atoll__Import__V1__Work *work;
    struct importer_side here;
    struct importer_side source;
    struct config_tree tree;
    struct config_batch changes;
    uint64_t listed_number;       /* of the tree before the changes */
    struct atl_revision revision; /* that the other services must have seen */
    struct atl_treelock lock;
    atl_ns locked_at;
    ProtobufCBinaryData assertion;
    int64_t assertion_expires;
    bool is_undoing;   /* a stop of the task no longer ends a wait */
    bool is_unsettled; /* a restore may still read the transfer storage */
};

typedef enum atl_code importer_worker_fn(struct importer_worker *worker, struct atl_error *err);
importer_worker_fn importer_worker_import, importer_worker_confirm, importer_worker_cancel,
    importer_worker_export;

/* --- tree.c --- */

/* Takes the lock that lets only one task of the cluster change an import. The other functions renew it. */
importer_worker_fn importer_worker_lock;
/*
 * Checks that the task may continue, and renews the lock.
 * Errors: ATL_E_CANCELLED the task is stopped; ATL_E_CONFLICT the lock is lost.
 */
importer_worker_fn importer_worker_go_on;
importer_worker_fn importer_worker_load_tree;
/* Stores worker->changes in their order. Errors: ATL_E_CONFLICT somebody else has changed one of the files.
 */
importer_worker_fn importer_worker_store_changes;
ATL_MUST_CHECK enum atl_code importer_worker_send(struct importer_worker *worker, const struct atl_txn *txn,
                                                  struct atl_error *err);

/* --- api.c --- */

/* A REST call. The path has its parameters in braces, as in the contract. A NULL value is not sent. */
struct importer_call {
    enum atl_verb verb;
    const char *path;
    const struct atl_param *params; /* ends with a NULL name */
};
#define IMPORTER_CALL(verb, path, ...)                                                                       \
    ((struct importer_call){verb, path, (const struct atl_param[]){__VA_ARGS__, {NULL, NULL}}})

/*
 * Makes a REST call to one side; to this cluster as root@pam. The caller frees *ret_data. ret_data may be
 * NULL.
 */
enum atl_code importer_side_call(const struct importer_side *side, struct importer_call call,
                                 json_object **ret_data, struct atl_error *err);
/* Like importer_side_call(). If that starts a task, it copies its log, waits for it, and passes a stop on. */
enum atl_code importer_side_run(const struct importer_side *side, struct importer_call call,
                                struct atl_error *err);
/* The `get` function of struct importer_remote. `user` is the worker. */
enum atl_code importer_worker_get_source(void *user, const char *path, json_object **ret_data,
                                         struct atl_error *err);

/* --- start_checks.c --- */

/* Adds the findings of the checks of a start to the report. Errors: those of importer_worker_go_on(). */
ATL_MUST_CHECK enum atl_code importer_worker_check_starts(struct importer_worker *worker,
                                                          struct importer_import *import, bool is_stored,
                                                          struct atl_error *err);

/* --- transfer.c and move.c --- */

/* Adds the storage ATL_IMPORT_STORAGE to both clusters, for a backup store of this node. */
ATL_MUST_CHECK enum atl_code importer_transfer_open(struct importer_worker *worker, const char *store,
                                                    struct atl_error *err);
/* Removes that storage and its account, also after an interrupted run. */
void importer_transfer_close(struct importer_worker *worker);
/* Returns the guest's newest backup on that storage, in the worker's arena, or NULL. */
ATL_MUST_CHECK enum atl_code importer_transfer_find(struct importer_worker *worker, const char *vmid,
                                                    const char **ret_volid, struct atl_error *err);
void importer_transfer_forget(struct importer_worker *worker, const char *vmid);

/*
 * Moves one guest here. After a failure, the guest is on the source as before, unless the log says otherwise.
 */
ATL_MUST_CHECK enum atl_code importer_worker_move(struct importer_worker *worker,
                                                  const struct importer_move *move, struct atl_error *err);

#endif
