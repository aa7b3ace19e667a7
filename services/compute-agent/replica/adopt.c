/* Replication: a guest that has come to this node takes over its replica. */
#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "core/vm/disks.h"
#include "io/fs.h"
#include "replica/replica.h"

static const atl_ns lock_within = 60 * ATL_MINUTE; /* the holder may apply a large difference */

static bool has_generations(const Atoll__Replication__V1__Replica *replica)
{
    for (size_t i = 0; i < replica->n_disk; i++)
        if (replica->disk[i]->generation != NULL)
            return true;
    return false;
}

static bool is_used(struct compute_vm_task *worker, const struct compute_file *file, const char *volid)
{
    for (const char **used = compute_file_volumes(file, worker->spec->vmid); *used != NULL; used++)
        if (strcmp(*used, volid) == 0)
            return true;
    return strstr(volid, "-cloudinit") != NULL;
}

static enum atl_code promote_disks(struct compute_vm_task *worker,
                                   const Atoll__Replication__V1__Replica *replica,
                                   const struct compute_file *file, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < replica->n_disk; i++) {
        const Atoll__Replication__V1__ReplicaDisk *disk = replica->disk[i];
        const char *volid = disk->volid;
        struct compute_replica_settling how = {.role = "promote"};
        if (!is_used(worker, file, volid)) { /* the disk was deleted after the last run */
            compute_guest_free_volumes(&worker->guest, &volid, 1);
            continue;
        }
        if (disk->generation == NULL)
            continue;
        if (replica->complete) /* otherwise a guest that migrated live may already have written */
            how.bitmap = atl_arena_format(&worker->arena, COMPUTE_REPLICA_BITMAP "%s", disk->generation);
        code = compute_replica_settle(worker, disk, &how, err);
    }
    return code;
}

/* The former owner keeps volumes with the same ids. This entry allows a later run to replace them. */
static Atoll__Replication__V1__Replica *describe_originals(struct compute_vm_task *worker, char *node,
                                                           const Atoll__Replication__V1__Replica *replica)
{
    Atoll__Replication__V1__Replica *originals = pb_replication_replica_new(&worker->arena);
    originals->node = node;
    for (size_t i = 0; i < replica->n_disk; i++) {
        Atoll__Replication__V1__ReplicaDisk *disk = pb_replication_replica_disk_new(&worker->arena);
        disk->volid = replica->disk[i]->volid;
        pb_replication_replica_add_disk(originals, &worker->arena, NULL, disk);
    }
    return originals;
}

static enum atl_code check_usable(struct compute_vm_task *worker,
                                  const Atoll__Replication__V1__Replica *replica, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    if (replica->complete)
        return ATL_OK;
    if (!has_generations(replica)) {
        atl_task_warn(worker->task, "this node has no replica of the guest; its volumes here are outdated");
        return ATL_OK;
    }
    enum atl_code code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
    if (code != ATL_OK || state != COMPUTE_STOPPED)
        return code;
    return atl_fail(err, ATL_E_STATE, NULL, "the replica of VM %" PRIu32 " on this node is incomplete",
                    worker->spec->vmid);
}

static enum atl_code adopt_locked(struct compute_vm_task *worker, bool migrated, struct atl_error *err)
{
    struct compute_replica_record record = {0};
    struct compute_guest_task guest = worker->guest; /* the caller's copy of the file stays as it is */
    struct compute_file file;
    enum atl_code code = compute_replica_read_record(worker, &record, err);
    if (code != ATL_OK || strcmp(record.data->owner, worker->spec->node) == 0)
        return code;
    code = compute_guest_read_file(&guest, err);
    if (code == ATL_OK)
        code = compute_file_read(guest.file.bytes, guest.file.size, &worker->arena, &file, err);
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, worker->spec->node);
    if (code == ATL_OK && replica != NULL && !migrated)
        code = check_usable(worker, replica, err);
    if (code == ATL_OK && replica != NULL)
        code = promote_disks(worker, replica, &file, err);
    if (code != ATL_OK)
        return code;
    if (replica != NULL) {
        atl_task_log(worker->task, "the guest now uses its replica on this node");
        atl_replica_put(record.data, describe_originals(worker, record.data->owner, replica), &worker->arena);
        atl_replica_remove(record.data, worker->spec->node);
    }
    record.data->owner = worker->spec->node;
    return compute_replica_write_record(worker, &record, err);
}

enum atl_code compute_replica_adopt(struct compute_vm_task *worker, bool migrated, struct atl_error *err)
{
    struct compute_replica_record record = {0};
    ATL_CLOSE_AT_EXIT int lock = -1;
    enum atl_code code = compute_replica_read_record(worker, &record, err);
    if (code != ATL_OK || strcmp(record.data->owner, worker->spec->node) == 0)
        return code;
    code = compute_replica_lock(worker, COMPUTE_REPLICA_ADOPT_LOCK, lock_within, &lock, err);
    return code == ATL_OK ? adopt_locked(worker, migrated, err) : code;
}
