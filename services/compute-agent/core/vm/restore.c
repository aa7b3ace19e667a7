/* Decides whether a restore can use the volumes that a VM has. */
#include "core/vm/restore.h"

#include <string.h>

#include "core/vm/update.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

/* --- in-place --- */

static size_t count_uses(const Atoll__Qemu__V1__Config *config, const char *volid, struct atl_arena *arena)
{
    size_t count = 0;
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++)
        count += disk->volid != NULL && atl_volid_same(disk->volid, volid);
    return count;
}

static const char *find_drive_obstacle(const struct compute_file *present, uint32_t vmid,
                                       const Atoll__Qemu__V1__Config *config,
                                       const Atoll__Qemu__V1__RestoredDisk *restored)
{
    struct atl_arena *arena = present->arena;
    const struct compute_disk *next = compute_disk_find(config, restored->drive, arena);
    const struct compute_disk *disk = compute_disk_find(present->main->config, restored->drive, arena);
    if (next != NULL && next->role == COMPUTE_DISK_FIRMWARE)
        return NULL;
    if (disk == NULL || disk->role != COMPUTE_DISK_DATA)
        return "the VM has no such disk";
    if (atl_volid_owner(disk->volid) != vmid)
        return "the volume does not belong to the VM";
    if (compute_volume_is_base(disk->volid) || compute_volume_is_linked(disk->volid))
        return "the volume is a linked clone, or the base of one";
    if (count_uses(present->main->config, disk->volid, arena) + count_uses(config, disk->volid, arena) > 1)
        return "another drive uses the volume too";
    if (!atl_text_begins(disk->volid, atl_arena_format(arena, "%s:", restored->storage)))
        return atl_arena_format(arena, "the volume is not on storage '%s'", restored->storage);
    return NULL;
}

const char *compute_in_place_obstacle(const struct compute_file *present, uint32_t vmid,
                                      const Atoll__Qemu__V1__Config *config,
                                      const Atoll__Qemu__V1__Restore *restore)
{
    if (present->main->config->template_ || config->template_)
        return "the volumes of a template are read-only";
    if (compute_restore_list_snapshots(present)[0] != '\0')
        return "the VM has snapshots";
    for (size_t i = 0; i < restore->n_disk; i++) {
        const char *obstacle = find_drive_obstacle(present, vmid, config, restore->disk[i]);
        if (obstacle != NULL)
            return atl_arena_format(present->arena, "%s: %s", restore->disk[i]->drive, obstacle);
    }
    return NULL;
}

const char *compute_in_place_volume_obstacle(const Atoll__Qemu__V1__RestoredDisk *restored,
                                             const Atoll__Storage__V1__VolumeInfo *info)
{
    if (info->size_bytes != restored->size_bytes)
        return "the disk has another size in the backup";
    if (info->parent != NULL || info->n_layers > 1)
        return "the volume has a backing image";
    return compute_list_has("raw,qcow2", info->format) ? NULL : "the volume is neither raw nor qcow2";
}

/* --- keep-writes --- */

enum compute_live_method compute_live_method_of(const struct compute_disk *disk, bool has_qcow2)
{
    if (disk->drive == NULL || disk->drive->ro || disk->drive->snapshot)
        return COMPUTE_LIVE_BEFORE_START;
    if (has_qcow2)
        return COMPUTE_LIVE_PULL;
    /* SCSI commands would bypass an overlay. */
    return disk->drive->scsiblock ? COMPUTE_LIVE_BEFORE_START : COMPUTE_LIVE_OVERLAY;
}

const char *compute_keep_writes_obstacle(const struct compute_disk *disk, bool has_qcow2)
{
    const enum compute_live_method method = compute_live_method_of(disk, has_qcow2);
    if (method == COMPUTE_LIVE_OVERLAY)
        return "its storage has no qcow2, so the writes would go to scratch space";
    if (method == COMPUTE_LIVE_PULL && atl_text_is(disk->drive->cache, "unsafe"))
        return "with cache=unsafe, a power cut could damage the image";
    return NULL;
}

char *compute_unfinished_drives_to_text(const Atoll__Qemu__V1__Config *config, const char *names,
                                        struct atl_arena *arena)
{
    const char *text = "";
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++)
        if (compute_list_has(names, disk->name))
            text = compute_list_add(text, atl_arena_format(arena, "%s=%s", disk->name, disk->volid), arena);
    return atl_arena_strdup(arena, text);
}

enum atl_code compute_unfinished_drives_read(const struct compute_file *file,
                                             const Atoll__Qemu__V1__Restore *restore, const char **ret_names,
                                             struct atl_error *err)
{
    const char *names = "";
    for (char *rest = atl_arena_copy_text(file->arena, file->main->unfinished_drives); rest != NULL;) {
        char *volid = strsep(&rest, ",");
        const char *name = strsep(&volid, "=");
        const struct compute_disk *disk = compute_disk_find(file->main->config, name, file->arena);
        if (disk == NULL || volid == NULL || !atl_text_is(disk->volid, volid))
            return atl_fail(err, ATL_E_STATE, NULL,
                            "cannot continue the restore: %s must have the volume '%s'", name, volid ?: "");
        if (ATL_FIND_POINTER(restore->disk, restore->n_disk, drive, name) == NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "cannot continue the restore: the backup lacks %s", name);
        names = compute_list_add(names, name, file->arena);
    }
    *ret_names = names;
    return ATL_OK;
}

bool compute_restore_can_resume(const struct compute_file *file, const char *archive)
{
    return file->main->unfinished_drives != NULL &&
           atl_text_is(file->main->state->unfinished_restore, archive);
}
