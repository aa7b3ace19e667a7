/* Replication of volumes; see volume.proto. */
#ifndef STORAGE_RPC_REPLICA_H
#define STORAGE_RPC_REPLICA_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "storage.h"

void storage_rpc_stage_replica(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__ReplicaRequest *in);
void storage_rpc_unstage_replica(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Storage__V1__PathRequest *in);
void storage_rpc_prune_generations(struct storage_agent *agent, struct atl_request *request,
                                   const Atoll__Storage__V1__PruneGenerationsRequest *in);
void storage_rpc_settle_replica(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Storage__V1__ReplicaRequest *params);
void storage_rpc_drop_replicas(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__DropReplicasRequest *in);

/* send_staged.c: Send with replica.needed_bytes, which is the length of an image on a scratch volume. */
atl_handler_fn storage_rpc_send_staged;

void storage_serve_replica_digests(struct storage_agent *agent);

/* For Receive, in the loop: finds the job's volume, and checks that this node may hold its replica. */
enum atl_code storage_replica_check_target(struct storage_job *job,
                                           const Atoll__Storage__V1__ReplicaRequest *params);
/* For Receive and Send, in a thread. They set job->err. */
enum atl_code storage_replica_receive(struct storage_job *job,
                                      const Atoll__Storage__V1__ReplicaRequest *params,
                                      struct storage_slot *ret_slot);
enum atl_code storage_replica_open(struct storage_job *job, const Atoll__Storage__V1__ReplicaRequest *params,
                                   int *ret_fd, enum storage_format *ret_format);

#endif
