/* Compares the file of a guest with the volumes that have its id. */
#include "core/local/rescan.h"

#include <string.h>

#include "core/ct/update.h"
#include "core/vm/disks.h"
#include "core/vm/update.h"
#include "pure/base/number.h"
#include "pure/storage/volid.h"

struct comparison {
    const struct compute_rescan *rescan;
    const char *label;
    struct atl_arena *arena;
    struct atl_buf *changes;
};

/* Two storages may show the same data. Deleting the second name of a volume would destroy the first. */
static bool is_unlisted(const struct compute_rescan *rescan, size_t index)
{
    const Atoll__Storage__V1__VolumeInfo *volume = rescan->volumes[index];
    const char *name = volume->volid + strcspn(volume->volid, ":");
    if (strstr(name, "-cloudinit") != NULL || strstr(name, "-state-") != NULL)
        return false;
    for (size_t i = 0; i < rescan->count; i++) {
        const Atoll__Storage__V1__VolumeInfo *other = rescan->volumes[i];
        const bool has_places = other->place != NULL && volume->place != NULL;
        if (strcmp(has_places ? other->place : other->path, has_places ? volume->place : volume->path) == 0 &&
            (i < index || atl_volid_named(rescan->text, rescan->size, other->volid)))
            return false;
    }
    return true;
}

static void correct_size(const struct comparison *comparison, const char *slot, const char *volid,
                         char **size)
{
    const struct compute_rescan *rescan = comparison->rescan;
    uint64_t configured = 0;
    uint64_t actual = 0; /* a folder has no size */
    for (size_t i = 0; volid != NULL && i < rescan->count; i++)
        if (atl_volid_same(rescan->volumes[i]->volid, volid))
            actual = rescan->volumes[i]->size_bytes;
    if (actual == 0 || (*size != NULL && atl_size_from_text(*size, &configured) && configured == actual))
        return;
    char text[ATL_NUMBER_MAX];
    (void)atl_size_to_text(actual, text);
    atl_buf_printf(comparison->changes, "%s %" PRIu32 " (%s): size of disk '%s' updated from %s to %s\n",
                   comparison->label, rescan->vmid, slot, volid, *size ?: "0", text);
    *size = atl_arena_strdup(comparison->arena, text);
}

static void report_added(const struct comparison *comparison, const char *volid, uint32_t index)
{
    atl_buf_printf(comparison->changes,
                   "%s %" PRIu32 " add unreferenced volume '%s' as 'unused%" PRIu32 "' to config\n",
                   comparison->label, comparison->rescan->vmid, volid, index);
}

void compute_rescan_vm(const struct compute_rescan *rescan, struct compute_file *file,
                       struct atl_buf *changes)
{
    const struct comparison comparison = {rescan, "VM", file->arena, changes};
    Atoll__Qemu__V1__Config *config = file->main->config;
    for (struct compute_disk *disk = compute_disks(config, file->arena); disk->name != NULL; disk++)
        if (disk->role == COMPUTE_DISK_DATA && disk->drive != NULL)
            correct_size(&comparison, disk->name, disk->volid, &disk->drive->size);
    for (size_t i = 0; i < rescan->count; i++) {
        const char *volid = rescan->volumes[i]->volid;
        if (strcmp(rescan->volumes[i]->format, "subvol") == 0 || !is_unlisted(rescan, i))
            continue;
        compute_unused_add(config, volid, file->arena);
        for (size_t k = 0; k < config->n_unused; k++) {
            const Atoll__Qemu__V1__Unused *unused = config->unused[k]->value;
            if (unused != NULL && unused->file != NULL && strcmp(unused->file, volid) == 0)
                report_added(&comparison, volid, config->unused[k]->index);
        }
    }
}

void compute_rescan_ct(const struct compute_rescan *rescan, struct compute_ct_doc *doc,
                       struct atl_buf *changes)
{
    const struct comparison comparison = {rescan, "CT", doc->arena, changes};
    Atoll__Lxc__V1__Config *config = doc->now->config;
    if (config->rootfs != NULL)
        correct_size(&comparison, "rootfs", config->rootfs->volume, &config->rootfs->size);
    for (size_t i = 0; i < config->n_mp; i++)
        if (config->mp[i]->value != NULL)
            correct_size(&comparison, atl_arena_format(doc->arena, "mp%" PRIu32, config->mp[i]->index),
                         config->mp[i]->value->volume, &config->mp[i]->value->size);
    for (size_t i = 0; i < rescan->count; i++) {
        const Atoll__Storage__V1__VolumeInfo *volume = rescan->volumes[i];
        const size_t before = config->n_unused;
        bool fits = strcmp(volume->format, "subvol") == 0 || strcmp(volume->format, "raw") == 0;
        if (fits && is_unlisted(rescan, i) && compute_ct_add_unused(config, volume->volid, doc->arena) &&
            config->n_unused > before)
            report_added(&comparison, volume->volid, config->unused[before]->index);
    }
}
