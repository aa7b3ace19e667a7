/* Reads and edits the record of a guest's replicas. */
#include "pure/replica_record.h"

#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "pure/codec.h"

char *atl_replica_path(uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, ATL_REPLICA_RECORDS "%" PRIu32, vmid);
}

Atoll__Replication__V1__Record *atl_replica_read(const void *bytes, size_t size, struct atl_arena *arena)
{
    return (Atoll__Replication__V1__Record *)atl_unpack(&atl_msg_replication_v1_Record, bytes, size, arena);
}

const uint8_t *atl_replica_pack(const Atoll__Replication__V1__Record *record, struct atl_arena *arena,
                                size_t *ret_size)
{
    uint8_t *bytes = atl_arena_alloc(arena, protobuf_c_message_get_packed_size(&record->base) + 1);
    *ret_size = protobuf_c_message_pack(&record->base, bytes);
    return bytes;
}

Atoll__Replication__V1__Replica *atl_replica_find(const Atoll__Replication__V1__Record *record,
                                                  const char *node)
{
    for (size_t i = 0; record != NULL && i < record->n_replica; i++)
        if (strcmp(record->replica[i]->node, node) == 0)
            return record->replica[i];
    return NULL;
}

Atoll__Replication__V1__ReplicaDisk *atl_replica_find_disk(const Atoll__Replication__V1__Replica *replica,
                                                           const char *volid)
{
    for (size_t i = 0; replica != NULL && i < replica->n_disk; i++)
        if (strcmp(replica->disk[i]->volid, volid) == 0)
            return replica->disk[i];
    return NULL;
}

void atl_replica_remove(Atoll__Replication__V1__Record *record, const char *node)
{
    size_t kept = 0;
    for (size_t i = 0; i < record->n_replica; i++)
        if (strcmp(record->replica[i]->node, node) != 0)
            record->replica[kept++] = record->replica[i];
    record->n_replica = kept;
}

void atl_replica_put(Atoll__Replication__V1__Record *record, Atoll__Replication__V1__Replica *replica,
                     struct atl_arena *arena)
{
    atl_replica_remove(record, replica->node);
    pb_replication_record_add_replica(record, arena, NULL, replica);
}

bool atl_replica_serves(const Atoll__Replication__V1__Record *record, const char *node, const char *volid)
{
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record, node);
    const Atoll__Replication__V1__ReplicaDisk *disk = atl_replica_find_disk(replica, volid);
    return disk != NULL && disk->generation != NULL && replica->complete;
}
