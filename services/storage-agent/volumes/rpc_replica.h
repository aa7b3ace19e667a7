/* Replication of volumes; see volume.proto. */
#ifndef STORAGE_RPC_REPLICA_H
#define STORAGE_RPC_REPLICA_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "storage.h"

atl_handler_fn storage_rpc_stage_replica, storage_rpc_unstage_replica, storage_rpc_prune_generations,
    storage_rpc_settle_replica, storage_rpc_drop_replicas;

/* send_staged.c: Send with replica.needed_bytes, which is the length of an image on a scratch volume. */
atl_handler_fn storage_rpc_send_staged;

void storage_serve_replica_digests(struct storage_agent *agent);

/* For Receive, in the loop: finds the job's volume, and checks that this node may hold its replica. */
ATL_MUST_CHECK enum atl_code storage_replica_check_target(struct storage_job *job,
                                                          const Atoll__Storage__V1__ReplicaRequest *params);
/* For Receive and Send, in a thread. They set job->err. */
ATL_MUST_CHECK enum atl_code storage_replica_receive(struct storage_job *job,
                                                     const Atoll__Storage__V1__ReplicaRequest *params,
                                                     struct storage_slot *ret_slot);
ATL_MUST_CHECK enum atl_code storage_replica_open(struct storage_job *job,
                                                  const Atoll__Storage__V1__ReplicaRequest *params,
                                                  int *ret_fd, enum storage_format *ret_format);

#endif
