/* The nodes' own Ceph cluster. storage-worker sends the commands and changes a node; the agent decides. */
#ifndef STORAGE_CEPH_CEPH_H
#define STORAGE_CEPH_CEPH_H

#include "atoll/ceph/v1/cluster.atl.h"
#include "atoll/task/v1/common.atl.h"
#include "core/ceph/views.h"
#include "storage.h"

#define STORAGE_CEPH_HOSTS ".state/storage/ceph/" /* + node: Host in job.proto */

/* Begin with {.facts.arena}. */
struct storage_ceph {
    struct storage_ceph_facts facts;
    Atoll__Ceph__V1__Login login;
};

/* --- client.c. The functions that take `err` block. --- */

/* The bytes of a file in the tree; NULL: it is missing. */
void storage_ceph_load(struct storage_ceph *ceph, const struct atl_file *conf,
                       const struct atl_file *keyring);
/* Errors: ATL_E_STATE Ceph has no configuration. */
ATL_MUST_CHECK enum atl_code storage_ceph_require(const struct storage_ceph *ceph, struct atl_error *err);
Atoll__Ceph__V1__Job *storage_ceph_new_job(const struct storage_ceph *ceph, const char *action);
/* Passes the job to this node's worker. The report is empty after a failure. */
ATL_MUST_CHECK enum atl_code storage_ceph_send(Atoll__Ceph__V1__Job *job, struct atl_arena *arena,
                                               Atoll__Ceph__V1__Report **ret_report, struct atl_error *err);
/* Adds reports to the facts, or sets their `failure`. Free them with storage_ceph_facts_done(). */
ATL_MUST_CHECK enum atl_code storage_ceph_learn(struct storage_ceph *ceph, unsigned int topics,
                                                struct atl_error *err);
/* Fails only if Ceph does not answer. */
ATL_MUST_CHECK enum atl_code storage_ceph_ask(const struct storage_ceph *ceph,
                                              Atoll__Ceph__V1__Command *command,
                                              const Atoll__Ceph__V1__Answer **ret_answer,
                                              struct atl_error *err);
/* Also fails if Ceph refuses. Errors: ATL_E_IO no answer; ATL_E_ABSENT; ATL_E_STATE. */
ATL_MUST_CHECK enum atl_code storage_ceph_run(const struct storage_ceph *ceph,
                                              Atoll__Ceph__V1__Command *command, struct atl_error *err);
/* Compares the name of a method on the bus with one such as "Pools.Create". */
bool storage_ceph_is_method(const char *name, const char *method);
/* Converts a message to one with the same field numbers. */
void *storage_ceph_convert(const ProtobufCMessage *message, const struct atl_message *table,
                           struct atl_arena *arena);

/* --- rpc_node.c --- */

/* Creates a job whose `extra` is a struct storage_ceph. Returns NULL if the request has failed. */
struct storage_job *storage_ceph_job(struct storage_agent *agent, struct atl_request *request,
                                     const ProtobufCMessage *input, bool needs_conf);
/* Writes the node's record if it has changed. */
void storage_ceph_publish(struct storage_agent *agent, const Atoll__Ceph__V1__Host *host);
void storage_serve_ceph(struct storage_agent *agent);

/* rpc_read.c, rpc_change.c, rpc_task.c and rpc_setup.c. Each finds its work by the method. */
void storage_ceph_rpc_init(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Ceph__V1__InitRequest *in);
atl_handler_fn storage_ceph_rpc_view, storage_ceph_rpc_local, storage_ceph_rpc_change, storage_ceph_rpc_task,
    storage_ceph_rpc_setup;
/* Starts the task for the job's request, and frees the job. */
void storage_ceph_start_task(struct storage_job *job, const char *type, const char *id,
                             Atoll__Ceph__V1__Work *work);
/* Errors: ATL_E_DENIED. */
ATL_MUST_CHECK enum atl_code storage_ceph_may_edit_storages(struct storage_job *job);

/* --- removal.c. These block, add the affected storages to the work, and put an error into the job. --- */

ATL_MUST_CHECK enum atl_code storage_ceph_check_pool_removal(struct storage_job *job,
                                                             struct storage_ceph *ceph,
                                                             Atoll__Ceph__V1__Work *work);
ATL_MUST_CHECK enum atl_code storage_ceph_check_file_system_removal(struct storage_job *job,
                                                                    const struct storage_ceph *ceph,
                                                                    Atoll__Ceph__V1__Work *work);

/* --- keeper.c: keeps the node's files, daemons and flag noout in line with the tree --- */

#define STORAGE_CEPH_PREFIXES STORAGE_CEPH_CONF, STORAGE_CEPH_KEYRING, STORAGE_CEPH_HOSTS, ".state/ha/node/"
struct storage_ceph_keeper *storage_ceph_keeper_new(struct storage_agent *agent);
void storage_ceph_keeper_free(struct storage_ceph_keeper **keeper);
enum atl_code storage_ceph_rpc_expect_restart(struct storage_agent *agent, struct atl_request *request,
                                              const Atoll__Task__V1__Nothing *in, struct atl_error *err);

/* task.c */
atl_task_fn storage_ceph_task;

#endif
