/* Replication: a guest that has come to this node takes over its replica. */
#include <stdlib.h>
#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "atoll/storage/v1/volume.atl.h"
#include "core/ct/slots.h"
#include "core/vm/disks.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "replica/replica.h"

static const atl_ns lock_within = 60 * ATL_MINUTE; /* the holder may apply a large difference */

static bool has_generations(const Atoll__Replication__V1__Replica *replica)
{
    for (size_t i = 0; i < replica->n_disk; i++)
        if (replica->disk[i]->generation != NULL)
            return true;
    return false;
}

/* Lists the volumes in the current file, NULL-terminated. The caller's copy of the file stays as it is. */
static enum atl_code list_volumes(const struct compute_guest_task *guest, const char *const **ret_volumes,
                                  struct atl_error *err)
{
    struct compute_guest_task reader = *guest;
    struct compute_file file;
    struct compute_ct_doc doc;
    size_t count = 0;
    ATL_TRY(compute_guest_read_file(&reader, err));
    if (guest->kind == &compute_ct_kind) {
        ATL_TRY(compute_ct_doc_read(reader.file.bytes, reader.file.size, guest->arena, &doc, err));
        *ret_volumes = (const char *const *)compute_ct_doc_volumes(&doc, &count);
        return ATL_OK;
    }
    ATL_TRY(compute_file_read(reader.file.bytes, reader.file.size, guest->arena, &file, err));
    *ret_volumes = compute_file_volumes(&file, guest->vmid);
    return ATL_OK;
}

static bool is_used(const char *const *volumes, const char *volid)
{
    for (const char *const *used = volumes; used != NULL && *used != NULL; used++)
        if (strcmp(*used, volid) == 0)
            return true;
    return strstr(volid, "-cloudinit") != NULL;
}

/* True if a volume of the guest has stayed on the old node. */
static bool lacks_volume(struct compute_guest_task *guest, const char *const *volumes,
                         const Atoll__Replication__V1__Replica *replica)
{
    for (const char *const *volid = volumes; volid != NULL && *volid != NULL; volid++) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        if (atl_replica_find_disk(replica, *volid) == NULL &&
            compute_guest_call_volume(guest, &atl_rpc_storage_v1_Volumes_Path, *volid, &info, NULL) != ATL_OK)
            return true;
    }
    return false;
}

static enum atl_code promote_disks(struct compute_guest_task *guest,
                                   const Atoll__Replication__V1__Replica *replica, struct atl_error *err)
{
    const char *const *volumes = NULL;
    ATL_TRY(list_volumes(guest, &volumes, err));
    for (size_t i = 0; i < replica->n_disk; i++) {
        Atoll__Replication__V1__ReplicaDisk disk = *replica->disk[i];
        const char *volid = disk.volid;
        struct compute_replica_settling how = {.role = "promote"};
        const bool is_dropped = !is_used(volumes, volid); /* after the last run */
        /* A disk move or a conversion to a template renames a volume. This may be its only copy. */
        if (is_dropped && !lacks_volume(guest, volumes, replica)) {
            compute_guest_free_volumes(guest, &volid, 1);
            continue;
        }
        if (is_dropped && disk.generation == NULL)
            disk.generation = disk.deleted_generation;
        if (disk.generation == NULL)
            continue;
        if (is_dropped)
            atl_task_warn(guest->task, "keeping '%s': it may hold the data of a volume that this node lacks",
                          volid);
        if (replica->complete) /* otherwise a guest that migrated live may already have written */
            how.bitmap = atl_arena_format(guest->arena, COMPUTE_REPLICA_BITMAP "%s", disk.generation);
        ATL_TRY(compute_replica_settle(guest, &disk, &how, err));
    }
    return ATL_OK;
}

/* Removes the replicas of deleted volumes whose ids now belong to other volumes. */
static enum atl_code drop_namesakes(struct compute_guest_task *guest,
                                    const Atoll__Replication__V1__Replica *replica, struct atl_error *err)
{
    auto kept = pb_replication_replica();
    const char *const *volumes = NULL;
    ATL_TRY(list_volumes(guest, &volumes, err));
    for (size_t i = 0; i < replica->n_disk; i++) {
        Atoll__Replication__V1__ReplicaDisk *disk = replica->disk[i];
        if (disk->deleted_generation == NULL || !is_used(volumes, disk->volid))
            pb_replication_replica_add_disk(&kept, guest->arena, NULL, disk);
        else
            atl_task_log(guest->task, "'%s' is newer than the replica, so this node lacks it", disk->volid);
    }
    if (kept.n_disk == replica->n_disk)
        return ATL_OK;
    for (const char *const *volid = volumes; *volid != NULL; volid++) {
        auto disk = pb_replication_replica_disk_new(guest->arena);
        pb_replication_replica_disk_copy_volid(disk, guest->arena, *volid);
        if (atl_replica_find_disk(replica, *volid) == NULL)
            pb_replication_replica_add_disk(&kept, guest->arena, NULL, disk);
    }
    return compute_replica_drop(guest, NULL, &kept, err);
}

/* --- snapshots: a replica has those of its last run if its storage has streams, and otherwise none --- */

static bool has_snapshot(const Atoll__Storage__V1__VolumeInfo *info, const char *name)
{
    return ATL_TEXTS_HAVE(info->snapshot_names, info->n_snapshot_names, name);
}

/* The volumes of a snapshot that lack its data on this node, and those that have it. */
struct survivors {
    size_t lost;
    size_t intact;
    bool lacks_memory;
};

static enum atl_code count_volumes(struct compute_guest_task *guest,
                                   const Atoll__Replication__V1__Replica *replica, const char *name,
                                   struct survivors *ret_survivors, struct atl_error *err)
{
    const char *time =
        atl_guest_file_value(guest->file.bytes, guest->file.size, name, "snaptime", guest->arena);
    const bool is_newer = time != NULL && strtoll(time, NULL, 10) > replica->time;
    for (const char **volid =
             atl_replica_volumes_in(guest->file.bytes, guest->file.size, name, guest->vmid, guest->arena);
         *volid != NULL; volid++) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        if (strstr(*volid, "-cloudinit") != NULL)
            continue;
        const bool is_replica = atl_replica_find_disk(replica, *volid) != NULL;
        struct atl_error error = {0};
        const enum atl_code code = compute_replica_describe(guest, *volid, &info, &error);
        if (is_replica && code != ATL_OK && code != ATL_E_ABSENT)
            return atl_fail_as(err, code, NULL, error.text, error.coding);
        if (code == ATL_E_ABSENT && strstr(*volid, "-state-") != NULL)
            ret_survivors->lacks_memory = true;
        else if (code == ATL_E_ABSENT || (is_replica && (is_newer || !has_snapshot(info, name))))
            ret_survivors->lost++;
        else
            ret_survivors->intact++;
    }
    return ATL_OK;
}

/* A snapshot that still has data somewhere is only marked, so that its deletion frees that data. */
static enum atl_code drop_snapshots(struct compute_guest_task *guest,
                                    const Atoll__Replication__V1__Replica *replica,
                                    const struct compute_snapshots *snapshots, bool *ret_changed,
                                    struct atl_error *err)
{
    for (size_t i = *snapshots->count; i > 1; i--) {
        struct atl_section *section = &(*snapshots->sections)[i - 1];
        const char *name = section->name;
        struct survivors survivors = {0};
        if (compute_snapshots_is_snapshot(section) &&
            count_volumes(guest, replica, name, &survivors, err) != ATL_OK)
            return ATL_E_UNAVAILABLE;
        if (survivors.lost == 0 && survivors.lacks_memory) {
            atl_task_log(guest->task, "snapshot '%s' has lost its memory, which is not replicated", name);
            compute_snapshots_set(snapshots, section, "vmstate", NULL);
            *ret_changed = true;
        }
        if (survivors.lost == 0)
            continue;
        atl_task_log(guest->task, "snapshot '%s' is lost, because the replica lacks it", name);
        if (survivors.intact > 0)
            compute_snapshots_set(snapshots, section, "snapstate", "delete");
        else
            compute_snapshots_remove(snapshots, name);
        *ret_changed = true;
    }
    return ATL_OK;
}

/*
 * The guest has deleted these since the last run. On ZFS they would block each rollback. The snapshots of
 * other programs stay.
 */
static enum atl_code delete_unlisted(struct compute_guest_task *guest,
                                     const Atoll__Replication__V1__Replica *replica,
                                     const struct compute_snapshots *snapshots, struct atl_error *err)
{
    for (size_t i = 0; i < replica->n_disk; i++) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        if (compute_replica_describe(guest, replica->disk[i]->volid, &info, NULL) != ATL_OK)
            continue;
        for (size_t k = 0; k < replica->n_snapshot; k++) {
            const char *name = replica->snapshot[k];
            if (has_snapshot(info, name) && compute_snapshots_find(snapshots, name) == NULL)
                ATL_TRY(compute_guest_snapshot_volume(guest, COMPUTE_VOLUME_DELETE_SNAPSHOT, info->volid,
                                                      name, err));
        }
    }
    return ATL_OK;
}

static enum atl_code forget_snapshots(const struct compute_guest_task *guest,
                                      const Atoll__Replication__V1__Replica *replica, struct atl_error *err)
{
    struct compute_guest_task writer = *guest;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_file file;
    struct compute_ct_doc doc;
    const bool is_ct = guest->kind == &compute_ct_kind;
    ATL_TRY(compute_guest_read_file(&writer, err));
    if (is_ct)
        ATL_TRY(compute_ct_doc_read(writer.file.bytes, writer.file.size, guest->arena, &doc, err));
    else
        ATL_TRY(compute_file_read(writer.file.bytes, writer.file.size, guest->arena, &file, err));
    const struct compute_snapshots snapshots =
        is_ct ? compute_ct_snapshots(&doc) : compute_file_snapshots(&file);
    bool has_changed = false;
    ATL_TRY(drop_snapshots(&writer, replica, &snapshots, &has_changed, err));
    ATL_TRY(delete_unlisted(&writer, replica, &snapshots, err));
    if (!has_changed)
        return ATL_OK;
    if (is_ct)
        compute_ct_doc_write(&doc, &text);
    else
        compute_file_write(&file, &text);
    return compute_guest_write_file(&writer, &text, err);
}

/* The former owner keeps volumes with the same ids. This entry allows a later run to replace them. */
static Atoll__Replication__V1__Replica *describe_originals(struct compute_guest_task *guest, char *node,
                                                           const Atoll__Replication__V1__Replica *replica)
{
    auto originals = pb_replication_replica_new(guest->arena);
    originals->node = node;
    for (size_t i = 0; i < replica->n_disk; i++) {
        auto disk = pb_replication_replica_disk_new(guest->arena);
        disk->volid = replica->disk[i]->volid;
        pb_replication_replica_add_disk(originals, guest->arena, NULL, disk);
    }
    return originals;
}

static Atoll__Replication__V1__Failover *describe_failover(struct compute_guest_task *guest, char *node,
                                                           const Atoll__Replication__V1__Replica *replica)
{
    auto failover = pb_replication_failover_new(guest->arena);
    failover->node = node;
    failover->replica_time = replica->time;
    return failover;
}

static enum atl_code check_usable(struct compute_guest_task *guest, struct compute_vm_task *vm,
                                  const Atoll__Replication__V1__Replica *replica, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    if (replica->complete)
        return ATL_OK;
    if (!has_generations(replica)) {
        atl_task_warn(guest->task, "this node has no replica of the guest; its volumes here are outdated");
        return ATL_OK;
    }
    if (vm != NULL)
        ATL_TRY(vm->driver->state(vm->hypervisor, guest->vmid, &state, err));
    if (state != COMPUTE_STOPPED)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "the replica of guest %" PRIu32 " on this node is incomplete",
                    guest->vmid);
}

static enum atl_code adopt_locked(struct compute_guest_task *guest, struct compute_vm_task *vm, bool migrated,
                                  struct atl_error *err)
{
    struct compute_replica_record record = {0};
    ATL_TRY(compute_replica_read_record(guest, &record, err));
    if (strcmp(record.data->owner, guest->node) == 0)
        return ATL_OK;
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, guest->node);
    enum atl_code code = ATL_OK;
    if (replica != NULL && !migrated)
        code = check_usable(guest, vm, replica, err);
    const bool fails_over = replica != NULL && !migrated && !replica->is_final && has_generations(replica);
    if (code == ATL_OK && replica != NULL)
        code = drop_namesakes(guest, replica, err);
    if (code == ATL_OK && replica != NULL)
        code = promote_disks(guest, replica, err);
    if (code == ATL_OK && fails_over)
        code = forget_snapshots(guest, replica, err);
    if (code != ATL_OK)
        return code;
    record.data->failover = fails_over ? describe_failover(guest, record.data->owner, replica) : NULL;
    if (replica != NULL) {
        Atoll__Replication__V1__Replica *originals = describe_originals(guest, record.data->owner, replica);
        atl_task_log(guest->task, "the guest now uses its replica on this node");
        pb_replication_replica_set_outdated(originals, fails_over);
        if (migrated || replica->is_final)
            pb_replication_replica_set_vacated(originals, atl_clock_wall_seconds());
        atl_replica_put(record.data, originals, guest->arena);
        atl_replica_remove(record.data, guest->node);
    }
    pb_replication_record_copy_owner(record.data, guest->arena, guest->node);
    return compute_replica_write_record(guest, &record, err);
}

/* vm is NULL for a container. *ret_failed_over: the guest's file may have changed, also in another task. */
static enum atl_code adopt_replica(struct compute_guest_task *guest, struct compute_vm_task *vm,
                                   bool migrated, bool *ret_failed_over, struct atl_error *err)
{
    struct compute_replica_record record = {0};
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(compute_replica_read_record(guest, &record, err));
    if (strcmp(record.data->owner, guest->node) != 0) {
        ATL_TRY(compute_replica_lock(guest, COMPUTE_REPLICA_ADOPT_LOCK, lock_within, &lock, err));
        ATL_TRY(adopt_locked(guest, vm, migrated, err));
        ATL_TRY(compute_replica_read_record(guest, &record, err));
    }
    if (record.data->failover == NULL)
        return ATL_OK;
    atl_task_log(guest->task, "after its last failover the guest %s",
                 atl_replica_describe_failover(record.data, guest->arena));
    *ret_failed_over = true;
    return ATL_OK;
}

enum atl_code compute_replica_adopt(struct compute_vm_task *worker, bool migrated, struct atl_error *err)
{
    bool failed_over = false;
    ATL_TRY(adopt_replica(&worker->guest, worker, migrated, &failed_over, err));
    if (!failed_over || worker->guest.file.bytes == NULL)
        return ATL_OK;
    struct compute_guest_task reader = worker->guest;
    ATL_TRY(compute_guest_read_file(&reader, err));
    if (atl_revision_equal(reader.file.revision, worker->guest.file.revision))
        return ATL_OK;
    return compute_vm_read_config(worker, err);
}

enum atl_code compute_replica_adopt_ct(struct compute_ct_task *worker, struct atl_error *err)
{
    bool failed_over = false;
    ATL_TRY(adopt_replica(&worker->guest, NULL, false, &failed_over, err));
    return failed_over ? compute_ct_read_config(worker, err) : ATL_OK;
}
