/* The record of a guest's replicas (replica.proto). Results live in the arena. */
#ifndef ATL_PURE_REPLICA_RECORD_H
#define ATL_PURE_REPLICA_RECORD_H

#include "atoll/replication/v1/replica.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"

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
/* Why no other node has this local volume, such as "has no replica yet". excluded: it has replicate=0. */
const char *atl_replica_why_unserved(const Atoll__Replication__V1__Record *record, const char *volid,
                                     bool excluded);
/* Says what the guest lost when it came to its node, or returns NULL. record may be NULL. */
const char *atl_replica_describe_failover(const Atoll__Replication__V1__Record *record,
                                          struct atl_arena *arena);

/* Lists the guest's own volumes that a section of its file names; NULL-terminated. */
const char **atl_replica_volumes_in(const char *text, size_t size, const char *section, uint32_t vmid,
                                    struct atl_arena *arena);
/* Returns a text that differs for two files of a guest if a run would copy other volumes. */
const char *atl_replica_disk_list(const char *text, size_t size, uint32_t vmid, struct atl_arena *arena);
/* Adds the names of the snapshots in a guest's file to the replica. */
void atl_replica_note_snapshots(Atoll__Replication__V1__Replica *replica, const char *text, size_t size,
                                struct atl_arena *arena);
/*
 * Updates the record for a new file of the guest. The replica of a volume that the file no longer names
 * becomes unusable, because a later volume may get its id. Returns true if the record has changed.
 */
bool atl_replica_follow_file(Atoll__Replication__V1__Record *record, const char *text, size_t size,
                             bool has_other_disks);

#endif
