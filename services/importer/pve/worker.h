/* Declarations that the files of atoll-import-pve share. */
#ifndef IMPORTER_PVE_WORKER_H
#define IMPORTER_PVE_WORKER_H

#include "client/guest.h"
#include "core/pve/import.h"
#include "pure/formats/json_read.h"
#include "pure/guest/import_lock.h"
#include "rest/peer.h"
#include "task/task.h"
#include "tree/treelock.h"
#include "tree/txn.h"

struct importer_worker;

/* One of the two clusters. */
struct importer_side {
    struct importer_worker *worker;
    struct atl_peer *peer;    /* NULL: this cluster */
    struct atl_client client; /* has the worker's arena; it calls this cluster as root@pam */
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
enum atl_code importer_worker_send(struct importer_worker *worker, const struct atl_txn *txn,
                                   struct atl_error *err);

/* --- api.c --- */

void importer_side_init(struct importer_side *side, struct importer_worker *worker);
/*
 * Calls a method. If that starts a task, it copies its log, waits for it, and passes a stop on. ATL_REQUEST()
 * gives rpc and input.
 */
enum atl_code importer_side_run(const struct importer_side *side, const struct atl_rpc *rpc,
                                const ProtobufCMessage *input, struct atl_error *err);
/* Reads the source's version once. *ret_version is in the arena. Errors: those of atl_peer_call_method(). */
enum atl_code importer_read_version(struct atl_peer *peer, struct atl_arena *arena, const char **ret_version,
                                    struct atl_error *err);
/* The `get` function of struct importer_remote. `user` is the worker. */
enum atl_code importer_worker_get_source(void *user, const char *path, json_object **ret_data,
                                         struct atl_error *err);

/* --- facts.c --- */

enum atl_code importer_worker_list_nodes(struct importer_worker *worker, struct atl_list *names,
                                         struct atl_error *err);
/* The `list` function of struct importer_input. `user` is the worker. */
enum atl_code importer_worker_list_fact(void *user, const struct importer_fact_query *query,
                                        struct atl_list *names, struct atl_error *err);

/* --- start_checks.c --- */

/* Adds the findings of the checks of a start to the report. Errors: those of importer_worker_go_on(). */
enum atl_code importer_worker_check_starts(struct importer_worker *worker, struct importer_import *import,
                                           bool is_stored, struct atl_error *err);

/* --- transfer.c and move.c --- */

/* Adds the storage ATL_IMPORT_STORAGE to both clusters, for a backup store of this node. */
enum atl_code importer_transfer_open(struct importer_worker *worker, const char *store,
                                     struct atl_error *err);
/* Removes that storage and its account, also after an interrupted run. */
void importer_transfer_close(struct importer_worker *worker);
/* Returns the guest's newest backup on that storage, in the worker's arena, or NULL. */
enum atl_code importer_transfer_find(struct importer_worker *worker, uint32_t vmid, const char **ret_volid,
                                     struct atl_error *err);
void importer_transfer_forget(struct importer_worker *worker, uint32_t vmid);

/* Returns true unless the source says that the guest is stopped. */
bool importer_runs_on_source(struct importer_worker *worker, const struct importer_move *move);
/*
 * Moves one guest here. After a failure, the guest is on the source as before, unless the log says otherwise.
 */
enum atl_code importer_worker_move(struct importer_worker *worker, const struct importer_move *move,
                                   struct atl_error *err);

#endif
