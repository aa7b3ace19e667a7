/* Plans a replication run. */
#include "core/replica/plan.h"

#include <string.h>

#include "core/ct/backup.h"
#include "core/ct/slots.h"
#include "core/vm/disks.h"
#include "core/vm/domxml.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

constexpr int SECTOR = 512;
constexpr int LATE_WRITES_BYTES = 1 << 30;

static bool is_included(const struct compute_disk *disk)
{
    char storage[101];
    const Atoll__Qemu__V1__Drive *drive = disk->drive;
    if (disk->role == COMPUTE_DISK_MEDIUM || disk->role == COMPUTE_DISK_UNUSED || disk->volid == NULL ||
        !compute_volume_storage(disk->volid, storage, sizeof storage))
        return false;
    return drive == NULL || ((!drive->has_replicate || drive->replicate) && !drive->shared);
}

static enum compute_replica_writer writer_of(const Atoll__Qemu__V1__Config *config,
                                             const struct compute_disk *disk)
{
    if (strcmp(disk->name, "tpmstate0") == 0)
        return COMPUTE_REPLICA_TPM;
    if (strcmp(disk->name, "efidisk0") == 0 && !compute_uses_efi_disk(config))
        return COMPUTE_REPLICA_NOBODY;
    bool only_reads = disk->role == COMPUTE_DISK_CLOUDINIT || compute_volume_is_base(disk->volid) ||
                      (disk->drive != NULL && (disk->drive->ro || disk->drive->snapshot));
    return only_reads ? COMPUTE_REPLICA_NOBODY : COMPUTE_REPLICA_QEMU;
}

struct compute_replica_disk *compute_replica_disks(const Atoll__Qemu__V1__Config *config,
                                                   struct atl_arena *arena, size_t *ret_count)
{
    struct compute_replica_disk *disks = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++) {
        bool is_new = is_included(disk);
        for (size_t i = 0; is_new && i < count; i++)
            is_new = strcmp(disks[i].volid, disk->volid) != 0;
        if (!is_new)
            continue;
        ATL_APPEND(
            arena, disks, count, &capacity,
            (struct compute_replica_disk){.name = disk->name,
                                          .volid = atl_arena_strdup(arena, disk->volid),
                                          .writer = writer_of(config, disk),
                                          .has_iothread = disk->drive != NULL && disk->drive->iothread});
    }
    *ret_count = count;
    return disks;
}

static bool is_mount_included(const Atoll__Lxc__V1__Config *config, const char *slot)
{
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(config, slot);
    if (mp != NULL)
        return (!mp->has_replicate || mp->replicate) && !mp->shared;
    return (!config->rootfs->has_replicate || config->rootfs->replicate) && !config->rootfs->shared;
}

struct compute_replica_disk *compute_replica_ct_disks(const Atoll__Lxc__V1__Config *config,
                                                      struct atl_arena *arena, size_t *ret_count)
{
    struct compute_replica_disk *disks = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(config, arena); slot->name != NULL;
         slot++) {
        if (slot->repeated || !is_mount_included(config, slot->name))
            continue;
        ATL_APPEND(arena, disks, count, &capacity,
                   (struct compute_replica_disk){.name = slot->name,
                                                 .volid = atl_arena_strdup(arena, *slot->volume),
                                                 .writer = COMPUTE_REPLICA_KERNEL});
    }
    *ret_count = count;
    return disks;
}

struct atl_coded_text compute_replica_obstacle(const struct compute_replica_disk *disk, uint32_t vmid,
                                               struct atl_arena *arena)
{
    const char *reason = NULL;
    if (atl_volid_owner(disk->volid) != vmid)
        reason = "belongs to another guest; set replicate=0";
    else if (atl_volid_is_folder(disk->volid) && !disk->has_streams)
        reason = "is a folder, which only ZFS and btrfs can replicate; use a volume with a size, or set "
                 "replicate=0";
    if (reason == NULL)
        return (struct atl_coded_text){0};
    return atl_coded_format(arena, ATL_CODED("disk-not-replicable", "%s: '%s' %s"), disk->name, disk->volid,
                            reason);
}

char *compute_replica_since(const struct compute_replica_disk *disk)
{
    const bool is_difference =
        disk->method == COMPUTE_REPLICA_DIFFERENCE || disk->method == COMPUTE_REPLICA_COMPARE;
    return is_difference ? disk->known->generation : NULL;
}

uint64_t compute_replica_staged_size(const struct compute_replica_disk *disk)
{
    return (disk->size_bytes + SECTOR - 1) / SECTOR * SECTOR;
}

uint64_t compute_replica_needed_bytes(const struct compute_replica_disk *disk)
{
    if (!disk->is_device)
        return compute_replica_since(disk) != NULL ? disk->dirty_bytes : disk->used_bytes;
    const uint64_t most =
        2 * disk->dirty_bytes + LATE_WRITES_BYTES; /* the guest writes after QEMU has counted */
    return disk->method == COMPUTE_REPLICA_DIFFERENCE && most < disk->size_bytes ? most : disk->size_bytes;
}

static const char *reason_for_whole(const struct compute_replica_disk *disk)
{
    if (disk->known == NULL || disk->known->generation == NULL)
        return "the target has no replica of it";
    if (disk->has_streams)
        return disk->has_since ? NULL : "the snapshot of the last run is gone";
    if (disk->known->size_bytes != disk->size_bytes)
        return "its size has changed";
    if (compute_volume_is_base(
            disk->volid)) /* a clone may be reading the replica, so no run writes into it */
        return "it belongs to a template";
    if (disk->writer == COMPUTE_REPLICA_TPM || (disk->writer == COMPUTE_REPLICA_NOBODY && !disk->is_device))
        return "QEMU does not track its changes";
    return disk->has_bitmap || strcmp(disk->format, "raw") == 0 ? NULL
                                                                : "its dirty bitmap is missing or damaged";
}

bool compute_replica_is_current(const Atoll__Replication__V1__ReplicaDisk *known, const char *stamp)
{
    return known != NULL && known->generation != NULL && known->stamp != NULL && stamp != NULL &&
           strcmp(known->stamp, stamp) == 0;
}

enum compute_replica_method compute_replica_choose(const struct compute_replica_disk *disk,
                                                   const char **ret_reason)
{
    *ret_reason = reason_for_whole(disk);
    if (*ret_reason == NULL && disk->has_bitmap && disk->carried != NULL)
        return COMPUTE_REPLICA_DIFFERENCE; /* the staged image carries the bitmaps, even without blocks */
    if (compute_replica_is_current(disk->known, disk->stamp))
        return COMPUTE_REPLICA_UNCHANGED;
    if (*ret_reason != NULL)
        return COMPUTE_REPLICA_WHOLE;
    if (disk->has_streams)
        return COMPUTE_REPLICA_DIFFERENCE;
    if (!disk->has_bitmap)
        return COMPUTE_REPLICA_COMPARE;
    /* A running guest may write after QEMU has counted. */
    return disk->stamp != NULL && disk->dirty_bytes == 0 ? COMPUTE_REPLICA_UNCHANGED
                                                         : COMPUTE_REPLICA_DIFFERENCE;
}

bool compute_replica_bitmap_is_obsolete(const char *bitmap, const Atoll__Replication__V1__Record *record,
                                        const char *volid)
{
    if (!atl_text_begins(bitmap, COMPUTE_REPLICA_BITMAP))
        return false;
    for (size_t i = 0; record != NULL && i < record->n_replica; i++) {
        for (size_t k = 0; k < record->replica[i]->n_disk; k++) {
            const Atoll__Replication__V1__ReplicaDisk *disk = record->replica[i]->disk[k];
            if (disk->generation != NULL && strcmp(disk->volid, volid) == 0 &&
                strcmp(disk->generation, bitmap + strlen(COMPUTE_REPLICA_BITMAP)) == 0)
                return false;
        }
    }
    return true;
}
