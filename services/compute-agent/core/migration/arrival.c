/* The file of a guest that arrives from Proxmox VE; see arrival.h. */
#include "core/migration/arrival.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/ct/slots.h"
#include "core/ct/update.h"
#include "core/guest/snapshots.h"
#include "core/migration/ct.h"
#include "core/vm/disks.h"
#include "core/vm/update.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

static const Atoll__Remote__V1__Imported *find_imported(const Atoll__Remote__V1__AdmitRequest *arrival,
                                                        const char *volid)
{
    return ATL_FIND_POINTER(arrival->volume, arrival->n_volume, volid, volid);
}

static enum atl_code refuse_volume(const char *name, const char *volid, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, name,
                    "'%.200s' did not come through this tunnel; remove it from the guest on the source",
                    volid);
}

/* The source may delete its guest, so no line is left out silently. The error names no value. */
static enum atl_code check_lines(const struct atl_section *section, bool takes_raw, struct atl_error *err)
{
    for (size_t i = 0; i < section->unknown_count; i++)
        if (!takes_raw || !atl_text_begins(section->unknown[i].key, "lxc."))
            return atl_fail(
                err, ATL_E_INVALID, "conf",
                "the setting '%.60s' is unknown or invalid; remove it from the guest on the source",
                section->unknown[i].key);
    return ATL_OK;
}

char *compute_arrival_rename(const char *text, const char *volid, const char *new_volid,
                             struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *rest = text;
    for (const char *at = strstr(text, volid); at != NULL; at = strstr(at + strlen(volid), volid)) {
        if (at == text || strchr(" =", at[-1]) == NULL || strchr(",\n", at[strlen(volid)]) == NULL)
            continue;
        atl_buf_printf(&out, "%.*s%s", (int)(at - rest), rest, new_volid);
        rest = at + strlen(volid);
    }
    return atl_arena_format(arena, "%s%s", out.data ?: "", rest);
}

/* --- VMs --- */

static bool is_free_medium(const struct compute_disk *disk)
{
    const char *name = strchr(disk->volid, ':');
    return disk->role == COMPUTE_DISK_MEDIUM &&
           (strcmp(disk->volid, "none") == 0 ||
            (disk->volid[0] != '/' && name != NULL && atl_text_begins(name, ":iso/")));
}

static enum atl_code check_disk(const Atoll__Remote__V1__AdmitRequest *arrival,
                                const struct compute_disk *disk, struct atl_error *err)
{
    if (is_free_medium(disk))
        return ATL_OK;
    if (find_imported(arrival, disk->volid) == NULL)
        return refuse_volume(disk->name, disk->volid, err);
    /* A qcow2 image may have come as raw. Read as anything else, a raw image could name a backing file. */
    const char *ending = strrchr(disk->volid + strcspn(disk->volid, ":"), '.');
    if (disk->format != NULL && !atl_text_is(*disk->format, ending != NULL ? ending + 1 : "raw"))
        *disk->format = NULL;
    return ATL_OK;
}

static enum atl_code check_vm_settings(const Atoll__Remote__V1__AdmitRequest *arrival,
                                       const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                       struct atl_error *err)
{
    size_t count = 0;
    const struct compute_setting *settings = compute_settings(config, arena, &count);
    for (size_t i = 0; i < count; i++) { /* each value passes the checks of a parameter */
        struct atl_error cause = {0};
        if (compute_setting_set(pb_qemu_config_new(arena), settings[i].name, settings[i].value, arena,
                                &cause) != ATL_OK)
            return atl_fail(err, ATL_E_INVALID, settings[i].name, "%s", cause.text);
    }
    const struct compute_drive *drives = compute_drives_and_state(config, arena, &count);
    for (size_t i = 0; i < count; i++)
        if (drives[i].drive->import_from != NULL)
            return refuse_volume(drives[i].name, drives[i].drive->import_from, err);
    if (config->cdrom != NULL)
        return atl_fail(err, ATL_E_INVALID, "cdrom", "a file has this drive as ide2");
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++)
        ATL_TRY(check_disk(arrival, disk, err));
    return ATL_OK;
}

static void keep_cloudinit_state(const struct compute_file *sent, struct compute_file *file)
{
    const struct atl_section *state = ATL_FIND(sent->sections, sent->count, name, "special:cloudinit");
    if (state == NULL)
        return;
    struct atl_section *sections = atl_arena_array(file->arena, struct atl_section, file->count + 1);
    memcpy(sections, file->sections, file->count * sizeof *sections);
    sections[file->count++] = *state;
    file->sections = sections;
}

enum atl_code compute_arrival_read_vm(const Atoll__Remote__V1__AdmitRequest *arrival, struct atl_arena *arena,
                                      struct compute_file *ret_file, struct atl_error *err)
{
    struct compute_file sent;
    struct compute_file file;
    ATL_TRY(compute_file_read(arrival->config, strlen(arrival->config), arena, &sent, err));
    ATL_TRY(check_lines(&sent.sections[0], false, err));
    ATL_TRY(check_vm_settings(arrival, sent.main->config, arena, err));
    compute_file_new(arena, &file);
    file.main->config = sent.main->config;
    file.main->state->meta = sent.main->state->meta;
    keep_cloudinit_state(&sent, &file);
    const struct compute_disk *disks = compute_disks(file.main->config, arena);
    for (size_t i = 0; i < arrival->n_volume; i++) {
        const struct compute_disk *disk = disks;
        while (disk->name != NULL && strcmp(disk->volid, arrival->volume[i]->volid) != 0)
            disk++;
        if (disk->name == NULL)
            compute_unused_add(file.main->config, arrival->volume[i]->volid, arena);
    }
    *ret_file = file;
    return ATL_OK;
}

/* --- containers --- */

static enum atl_code check_snapshot(const Atoll__Remote__V1__AdmitRequest *arrival,
                                    const struct atl_section *section, struct atl_arena *arena,
                                    struct atl_error *err)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    const Atoll__Lxc__V1__File *file = (const void *)section->message;
    if (section->name[0] == '\0' || section->name[strspn(section->name, letters)] != '\0' ||
        file->snapstate != NULL || file->config == NULL)
        return atl_fail(err, ATL_E_INVALID, "conf",
                        "[%.60s] is not a complete snapshot; delete it on the source", section->name);
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(file->config, arena);
         slot->name != NULL; slot++) {
        const Atoll__Remote__V1__Imported *volume = find_imported(arrival, *slot->volume);
        if (volume == NULL || !volume->has_snapshots)
            return atl_fail(err, ATL_E_INVALID, slot->name, "'%.200s' came without its snapshot '%.60s'",
                            *slot->volume, section->name);
    }
    return ATL_OK;
}

static enum atl_code check_section(const Atoll__Remote__V1__AdmitRequest *arrival,
                                   const struct compute_ct_doc *doc, const struct atl_section *section,
                                   struct atl_error *err)
{
    Atoll__Lxc__V1__File *file = (void *)section->message;
    struct atl_errors *errors = atl_arena_new(doc->arena, struct atl_errors);
    ATL_TRY(check_lines(section, file != doc->pending, err));
    if (file->config != NULL && atl_validate(&atl_msg_lxc_v1_Config, &file->config->base, errors) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, errors->items[0].field, "%s", errors->items[0].text);
    if (file != doc->now && file != doc->pending)
        ATL_TRY(check_snapshot(arrival, section, doc->arena, err));
    /* These lines would make a repair act on the guest. */
    file->journal = file->snapstate = NULL;
    if (file->state != NULL)
        file->state->lock = file->state->unfinished_restore = NULL;
    return ATL_OK;
}

enum atl_code compute_arrival_read_ct(const Atoll__Remote__V1__AdmitRequest *arrival, struct atl_arena *arena,
                                      struct compute_ct_doc *ret_doc, struct atl_error *err)
{
    struct compute_ct_doc doc;
    size_t count = 0;
    ATL_TRY(compute_ct_doc_read(arrival->config, strlen(arrival->config), arena, &doc, err));
    for (size_t i = 0; i < doc.count; i++)
        ATL_TRY(check_section(arrival, &doc, &doc.sections[i], err));
    if (doc.now->config->rootfs == NULL || doc.now->config->rootfs->volume == NULL)
        return atl_fail(err, ATL_E_INVALID, "rootfs", "a container needs a root volume");
    const struct compute_ct_move *named = compute_ct_moves(&doc, &count);
    for (size_t i = 0; i < count; i++)
        if (find_imported(arrival, named[i].volid) == NULL)
            return refuse_volume(named[i].name, named[i].volid, err);
    for (size_t i = 0; i < arrival->n_volume; i++)
        if (ATL_FIND(named, count, volid, arrival->volume[i]->volid) == NULL &&
            !compute_ct_add_unused(doc.now->config, arrival->volume[i]->volid, arena))
            return atl_fail(err, ATL_E_INVALID, "conf", "no slot is free for '%s'",
                            arrival->volume[i]->volid);
    *ret_doc = doc;
    return ATL_OK;
}
