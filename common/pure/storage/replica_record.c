/* Reads and edits the record of a guest's replicas. */
#include "pure/storage/replica_record.h"

#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_file.h"
#include "pure/codec/pack.h"
#include "pure/formats/calendar.h"
#include "pure/storage/volid.h"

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
    const ProtobufCBinaryData bytes = atl_pack(&record->base, arena);
    *ret_size = bytes.len;
    return bytes.data;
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

const char *atl_replica_why_unserved(const Atoll__Replication__V1__Record *record, const char *volid,
                                     bool excluded)
{
    if (excluded)
        return "is on a local storage and has replicate=0";
    if (record == NULL || record->n_replica == 0)
        return "is on a local storage and is not replicated";
    for (size_t i = 0; i < record->n_replica; i++) {
        const Atoll__Replication__V1__ReplicaDisk *disk = atl_replica_find_disk(record->replica[i], volid);
        if (disk != NULL && disk->generation != NULL)
            return record->replica[i]->complete ? "has no replica on a node that has the other disks"
                                                : "has an incomplete replica";
    }
    return "has no replica yet";
}

const char *atl_replica_describe_failover(const Atoll__Replication__V1__Record *record,
                                          struct atl_arena *arena)
{
    if (record == NULL || record->failover == NULL)
        return NULL;
    const int64_t time = record->failover->replica_time;
    const struct atl_date date = atl_calendar_date(time / 86400);
    const int second = (int)(time % 86400);
    return atl_arena_format(arena,
                            "started from the replica of %d-%02d-%02d %02d:%02d:%02d UTC; the later writes "
                            "on node '%s' are missing",
                            date.year, date.month, date.day, second / 3600, second / 60 % 60, second % 60,
                            record->failover->node);
}

/* --- the guest's file --- */

const char **atl_replica_volumes_in(const char *text, size_t size, const char *section, uint32_t vmid,
                                    struct atl_arena *arena)
{
    const struct atl_guest_volumes all = atl_guest_volumes_read(text, size, arena);
    const char **volumes = atl_arena_array(arena, const char *, all.count + 1);
    for (size_t i = 0, count = 0; i < all.count; i++)
        if (strcmp(all.items[i].section, section) == 0 && atl_volid_owner(all.items[i].volume) == vmid)
            volumes[count++] = all.items[i].volume;
    return volumes;
}

const char *atl_replica_disk_list(const char *text, size_t size, uint32_t vmid, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    const struct atl_guest_volumes all = atl_guest_volumes_read(text, size, arena);
    for (size_t i = 0; i < all.count; i++) {
        const struct atl_guest_volume *volume = &all.items[i];
        if (volume->section[0] == '\0' && atl_volume_is_attached(volume->role) &&
            !volume->skips_replication && atl_volid_owner(volume->volume) == vmid)
            atl_buf_printf(&list, "%s\n", volume->volume);
    }
    return list.length > 0 ? atl_arena_strndup(arena, list.data, list.length) : "";
}

void atl_replica_note_snapshots(Atoll__Replication__V1__Replica *replica, const char *text, size_t size,
                                struct atl_arena *arena)
{
    size_t capacity = 0;
    const struct atl_guest_file file = atl_guest_file_read(text, size, arena);
    for (size_t i = 0; i < file.count; i++)
        if (file.items[i].key[0] == '\0' && atl_guest_section_is_snapshot(file.items[i].section))
            pb_replication_replica_add_snapshot(replica, arena, &capacity, file.items[i].section);
}

bool atl_replica_follow_file(Atoll__Replication__V1__Record *record, const char *text, size_t size,
                             bool has_other_disks)
{
    bool has_changed = false;
    for (size_t i = 0; i < record->n_replica; i++) {
        Atoll__Replication__V1__Replica *replica = record->replica[i];
        for (size_t k = 0; k < replica->n_disk; k++) {
            Atoll__Replication__V1__ReplicaDisk *disk = replica->disk[k];
            if (disk->generation == NULL || atl_volid_named(text, size, disk->volid))
                continue;
            disk->deleted_generation = ATL_STEAL(disk->generation);
            has_changed = true;
        }
        if (has_other_disks && !replica->outdated) {
            pb_replication_replica_set_outdated(replica, true);
            has_changed = true;
        }
    }
    return has_changed;
}
