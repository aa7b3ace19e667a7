/* Reads the configuration of Ceph from the tree, and talks to Ceph through storage-worker. */
#ifndef CEPH_CLIENT_H
#define CEPH_CLIENT_H

#include "atoll/ceph/v1/cluster.atl.h"
#include "atoll/ceph/v1/daemon.atl.h"
#include "atoll/ceph/v1/job.atl.h"
#include "atoll/ceph/v1/osd.atl.h"
#include "atoll/ceph/v1/pool.atl.h"
#include "core/setup.h"
#include "core/views.h"
#include "pure/codec/codec.h"
#include "service/oneshot.h"

ATL_ONESHOT_DECLARE(ceph_v1_Cluster);
ATL_ONESHOT_DECLARE(ceph_v1_Daemons);
ATL_ONESHOT_DECLARE(ceph_v1_Osds);
ATL_ONESHOT_DECLARE(ceph_v1_Pools);
ATL_ONESHOT_DECLARE(ceph_v1_CephUpkeep);

/* A client starts zeroed. All functions that take `err` block. */
struct ceph_client {
    struct atl_oneshot *call;
    struct atl_file conf; /* ceph.conf as it was read */
    struct ceph_state state;
    Atoll__Ceph__V1__Login login;
};
#define CEPH_CLIENT_AT_EXIT ATL_CLEANUP(ceph_client_done)
void ceph_client_done(struct ceph_client *ceph);

/* Reads ceph.conf and the admin's keyring, and keeps the rest of the state. Ceph need not be set up. */
enum atl_code ceph_load(struct ceph_client *ceph, struct atl_oneshot *call, struct atl_error *err);
/* Calls ceph_load(), and also reads the records of the nodes. Ceph need not be set up. */
enum atl_code ceph_open_any(struct ceph_client *ceph, struct atl_oneshot *call, struct atl_error *err);
/* Checks that Ceph is set up. Errors: ATL_E_STATE. */
enum atl_code ceph_require(const struct ceph_client *ceph, struct atl_error *err);
/* Calls ceph_open_any(), and then ceph_require(). */
enum atl_code ceph_open(struct ceph_client *ceph, struct atl_oneshot *call, struct atl_error *err);
enum atl_code ceph_read_storages(const struct ceph_client *ceph, struct ceph_storages *ret_storages,
                                 struct atl_error *err);
/* Checks that the caller may add and remove storages. Errors: ATL_E_DENIED. */
enum atl_code ceph_may_edit_storages(const struct ceph_client *ceph, struct atl_error *err);

/* Returns a new job for storage-worker, with the data to log in to Ceph. */
Atoll__Ceph__V1__Job *ceph_new_job(const struct ceph_client *ceph, enum atl_ceph_action action);
/* Passes the job to this node's worker. The report is empty after a failure. */
enum atl_code ceph_send(const struct ceph_client *ceph, Atoll__Ceph__V1__Job *job,
                        Atoll__Ceph__V1__Report **ret_report, struct atl_error *err);
/* Calls this node's storage-agent. The deadline is long enough for slow storages. */
enum atl_code ceph_call_storage_agent(const struct ceph_client *ceph, const struct atl_rpc *rpc,
                                      const ProtobufCMessage *input, const void **ret_output,
                                      struct atl_error *err);

/* Adds Ceph's reports about the topics to the state, or sets its `failure`. */
enum atl_code ceph_read_state(struct ceph_client *ceph, unsigned int topics, struct atl_error *err);
/* Sends a command. Fails only if Ceph does not answer. */
enum atl_code ceph_ask(const struct ceph_client *ceph, Atoll__Ceph__V1__Command *command,
                       const Atoll__Ceph__V1__Answer **ret_answer, struct atl_error *err);
/* Sends a command, and also fails if Ceph refuses. Errors: ATL_E_IO no answer; ATL_E_ABSENT; ATL_E_STATE. */
enum atl_code ceph_run(const struct ceph_client *ceph, Atoll__Ceph__V1__Command *command,
                       struct atl_error *err);

#endif
