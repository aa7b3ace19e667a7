/* The record of a guest's replicas (replica.proto). Results live in the arena. */
#ifndef ATL_PURE_REPLICA_RECORD_H
#define ATL_PURE_REPLICA_RECORD_H

#include "atoll/replication/v1/replica.pb-c.h"
#include "pure/arena.h"
#include "pure/buf.h"

#define ATL_REPLICA_RECORDS    ".state/replica/"
#define ATL_REPLICA_JOB_STATES ".state/backup/replication/" /* JobState in replication.proto */

char *atl_replica_path(uint32_t vmid, struct atl_arena *arena);
/* Returns NULL if the bytes are not a valid record. */
Atoll__Replication__V1__Record *atl_replica_read(const void *bytes, size_t size, struct atl_arena *arena);
const uint8_t *atl_replica_pack(const Atoll__Replication__V1__Record *record, struct atl_arena *arena,
                                size_t *ret_size);

/* Both accept NULL, and return NULL if there is no such entry. */
Atoll__Replication__V1__Replica *atl_replica_find(const Atoll__Replication__V1__Record *record,
                                                  const char *node);
Atoll__Replication__V1__ReplicaDisk *atl_replica_find_disk(const Atoll__Replication__V1__Replica *replica,
                                                           const char *volid);

/* Replaces the entry of replica->node, or adds one. The record borrows the replica. */
void atl_replica_put(Atoll__Replication__V1__Record *record, Atoll__Replication__V1__Replica *replica,
                     struct atl_arena *arena);
void atl_replica_remove(Atoll__Replication__V1__Record *record, const char *node);

/* True if a guest that needs this local volume can start on the node. record may be NULL. */
bool atl_replica_serves(const Atoll__Replication__V1__Record *record, const char *node, const char *volid);

#endif
