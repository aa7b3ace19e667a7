/* All volumes of a VM in one list; see disks.h. */
#include "core/vm/disks.h"

#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/update.h"
#include "core/vm/xml.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/storage/volid.h"

static enum compute_disk_role role_of(const Atoll__Qemu__V1__Drive *drive)
{
    if (compute_drive_is_cloudinit(drive))
        return COMPUTE_DISK_CLOUDINIT;
    bool is_medium =
        compute_drive_is_cdrom(drive) || compute_drive_is_content(drive) || strcmp(drive->file, "none") == 0;
    return is_medium ? COMPUTE_DISK_MEDIUM : COMPUTE_DISK_DATA;
}

static struct compute_disk disk_at(const char *name, enum compute_disk_role role, char **file, char **format)
{
    return (struct compute_disk){.name = name, .role = role, .volid = *file, .file = file, .format = format};
}

struct compute_disk *compute_disks(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    if (config == NULL)
        return atl_arena_new(arena, struct compute_disk);
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, arena, &count);
    struct compute_disk *list = atl_arena_array(arena, struct compute_disk, count + config->n_unused + 3);
    struct compute_disk *next = list;
    for (size_t i = 0; i < count; i++) {
        Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        if (drive->file == NULL)
            continue;
        *next = disk_at(drives[i].name, role_of(drive), &drive->file, &drive->format);
        next++->drive = drive;
    }
    if (config->efidisk0 != NULL && config->efidisk0->file != NULL)
        *next++ =
            disk_at("efidisk0", COMPUTE_DISK_FIRMWARE, &config->efidisk0->file, &config->efidisk0->format);
    if (config->tpmstate0 != NULL && config->tpmstate0->file != NULL)
        *next++ =
            disk_at("tpmstate0", COMPUTE_DISK_FIRMWARE, &config->tpmstate0->file, &config->tpmstate0->format);
    for (size_t i = 0; i < config->n_unused; i++) {
        Atoll__Qemu__V1__Unused *unused = config->unused[i]->value;
        if (unused != NULL && unused->file != NULL)
            *next++ = disk_at(atl_arena_format(arena, "unused%" PRIu32, config->unused[i]->index),
                              COMPUTE_DISK_UNUSED, &unused->file, NULL);
    }
    return list;
}

struct compute_disk *compute_disk_find(const Atoll__Qemu__V1__Config *config, const char *name,
                                       struct atl_arena *arena)
{
    for (struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++) {
        if (strcmp(disk->name, name) == 0)
            return disk;
    }
    return NULL;
}

bool compute_disk_has_state(const struct compute_disk *disk)
{
    return disk->role == COMPUTE_DISK_DATA || disk->role == COMPUTE_DISK_FIRMWARE;
}

void compute_disk_set_volume(struct compute_disk *disk, const char *volid, struct atl_arena *arena)
{
    disk->volid = *disk->file = atl_arena_strdup(arena, volid);
    if (disk->format != NULL)
        *disk->format = NULL; /* the volume's name implies it */
}

bool compute_disk_can_snapshot(const struct compute_disk *disk, const char *method)
{
    return method != NULL && (disk->role == COMPUTE_DISK_FIRMWARE || strcmp(method, "copy") != 0);
}

static bool is_unused_name(const char *name)
{
    return atl_text_begins(name, "unused");
}

bool compute_is_disk_name(const char *name)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    return compute_drive_name(name, &bus, &index) || is_unused_name(name) ||
           compute_list_has("efidisk0,tpmstate0", name);
}

char *compute_memory_storage(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    if (config->vmstatestorage != NULL)
        return config->vmstatestorage;
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++) {
        if (!compute_disk_has_state(disk) || disk->volid[0] == '/')
            continue;
        const char *colon = strchr(disk->volid, ':');
        if (colon != NULL && !atl_volid_is_lun_name(colon + 1)) /* a storage of LUNs creates no volumes */
            return atl_arena_strndup(arena, disk->volid, (size_t)(colon - disk->volid));
    }
    return atl_arena_strdup(arena, "local");
}

char *compute_config_digest(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    char *digest = atl_arena_alloc(arena, ATL_DIGEST_SIZE);
    const ProtobufCBinaryData bytes = atl_pack(&config->base, arena);
    atl_digest((const char *)bytes.data, bytes.len, digest);
    return digest;
}

void compute_config_drop_disk(Atoll__Qemu__V1__Config *config, const char *name, struct atl_arena *arena)
{
    compute_setting_clear(config, name);
    if (config->bootdisk != NULL && strcmp(config->bootdisk, name) == 0)
        config->bootdisk = NULL;
    if (config->boot == NULL || config->boot->order == NULL || !compute_list_has(config->boot->order, name))
        return;
    char *order = atl_arena_strdup(arena, compute_list_remove(config->boot->order, name, arena));
    for (char *comma = order; (comma = strchr(comma, ',')) != NULL;)
        *comma = ';';
    config->boot->order = order;
    if (order[0] == '\0')
        config->boot = NULL;
}

enum atl_code compute_file_take_disk(struct compute_file *file, const char *name,
                                     const Atoll__Qemu__V1__Config *from, const char *from_name,
                                     const Atoll__Storage__V1__VolumeInfo *volume, bool running,
                                     struct atl_error *err)
{
    const char *volid = volume->volid;
    struct atl_arena *arena = file->arena;
    struct atl_errors errors = {0};
    if (file->main->config->template_)
        return atl_fail(err, ATL_E_INVALID, "target-vmid",
                        ATL_CODED("template-disk", "a template cannot get a disk"));
    if (compute_setting_given(file->main->config, name) || compute_setting_given(file->pending->config, name))
        return atl_fail(err, ATL_E_INVALID, "target-disk",
                        ATL_CODED("target-has-disk", "the target already has %s"), name);
    Atoll__Qemu__V1__Config *config =
        running && !is_unused_name(name) ? file->pending->config : file->main->config;
    const char *value = is_unused_name(name) ? volid : compute_setting_get(from, from_name, arena);
    ATL_TRY(compute_setting_set(config, name, value, arena, err));
    struct compute_disk *disk = compute_disk_find(config, name, arena);
    compute_disk_set_volume(disk, volid, arena);
    if (disk->drive != NULL && disk->drive->size == NULL) {
        disk->drive->size = atl_arena_alloc(arena, ATL_NUMBER_MAX);
        compute_size_format(volume->size_bytes, disk->drive->size, ATL_NUMBER_MAX);
    }
    (void)compute_config_check(compute_config_next(file, arena), &errors); /* older faults do not count */
    for (size_t i = 0; i < errors.count; i++) {
        if (atl_text_begins(errors.items[i].field, name))
            return atl_fail_at(err, ATL_E_INVALID, "target-disk", name, errors.items[i].text,
                               errors.items[i].coding);
    }
    return ATL_OK;
}

struct compute_snapshots compute_file_snapshots(struct compute_file *file)
{
    return (struct compute_snapshots){.table = &atl_msg_qemu_v1_File,
                                      .sections = &file->sections,
                                      .count = &file->count,
                                      .arena = file->arena};
}

Atoll__Qemu__V1__File *compute_section_settings(const struct atl_section *section, struct atl_arena *arena)
{
    Atoll__Qemu__V1__File *settings = (Atoll__Qemu__V1__File *)section->message;
    if (settings->config == NULL)
        settings->config = pb_qemu_config_new(arena);
    if (settings->state == NULL)
        settings->state = pb_qemu_state_new(arena);
    return settings;
}

const char **compute_section_volumes(const struct atl_section *section, uint32_t vmid,
                                     struct atl_arena *arena)
{
    const Atoll__Qemu__V1__File *settings = compute_section_settings(section, arena);
    const struct compute_disk *disks = compute_disks(settings->config, arena);
    size_t count = 0;
    while (disks[count].name != NULL)
        count++;
    const char **list = atl_arena_array(arena, const char *, count + 2);
    size_t used = 0;
    for (size_t i = 0; i <= count; i++) {
        const char *volid = i < count ? disks[i].volid : settings->state->vmstate;
        if (volid != NULL && atl_volid_owner(volid) == vmid)
            list[used++] = volid;
    }
    return list;
}

const char **compute_file_volumes(const struct compute_file *file, uint32_t vmid)
{
    const char **list = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < file->count; i++) {
        for (const char **volid = compute_section_volumes(&file->sections[i], vmid, file->arena);
             *volid != NULL; volid++) {
            size_t k = 0;
            while (k < count && !atl_volid_same(list[k], *volid))
                k++;
            list = atl_arena_grow(file->arena, list, count, &capacity, sizeof *list);
            if (k == count)
                list[count++] = *volid;
        }
    }
    list = atl_arena_grow(file->arena, list, count, &capacity, sizeof *list);
    list[count] = NULL;
    return list;
}

bool compute_volume_is_base(const char *volid)
{
    const char *slash = strrchr(volid, '/');
    const char *name = slash ?: strchr(volid, ':');
    return name != NULL && atl_text_begins(name + 1, "base-");
}

bool compute_volume_is_linked(const char *volid)
{
    const char *base = strstr(volid, "base-");
    return volid[0] != '/' && base != NULL && strchr(base, '/') != NULL &&
           (strstr(volid, "/base-") != NULL || strstr(volid, ":base-") != NULL);
}

static bool attaches(const Atoll__Qemu__V1__Config *config, const char *volid, struct atl_arena *arena)
{
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++) {
        if (disk->role != COMPUTE_DISK_UNUSED && atl_volid_same(disk->volid, volid))
            return true;
    }
    return false;
}

const char *compute_file_snapshot_of(const struct compute_file *file, const char *volid)
{
    for (size_t i = 0; i < file->count; i++) {
        const struct atl_section *section = &file->sections[i];
        if (compute_snapshots_is_snapshot(section) &&
            attaches(compute_section_settings(section, file->arena)->config, volid, file->arena))
            return section->name;
    }
    return NULL;
}

void compute_file_roll_back(struct compute_file *file, uint32_t vmid, const char *name)
{
    struct atl_arena *arena = file->arena;
    const struct compute_snapshots snapshots = compute_file_snapshots(file);
    const struct compute_disk *before = compute_disks(file->main->config, arena);
    compute_snapshots_roll_back(&snapshots, name);
    Atoll__Qemu__V1__Config *config = compute_section_settings(file->sections, arena)->config;
    for (const struct compute_disk *disk = before; disk->name != NULL; disk++) {
        if (disk->role == COMPUTE_DISK_UNUSED && attaches(config, disk->volid, arena))
            compute_setting_clear(config, disk->name);
    }
    for (const struct compute_disk *disk = before; disk->name != NULL; disk++) {
        if (compute_disk_has_state(disk) && atl_volid_owner(disk->volid) == vmid &&
            !attaches(config, disk->volid, arena))
            compute_unused_add(config, disk->volid, arena);
    }
}

static char *new_uuid(const uint8_t random[16], struct atl_arena *arena)
{
    char *uuid = atl_arena_alloc(arena, COMPUTE_UUID_SIZE);
    compute_uuid(random, uuid);
    return uuid;
}

void compute_file_clone(struct compute_file *source, const struct atl_section *section,
                        const uint8_t random[32], struct compute_file *ret_clone)
{
    struct atl_arena *arena = source->arena;
    const struct compute_snapshots snapshots = compute_file_snapshots(source);
    compute_file_new(arena, ret_clone);
    ret_clone->sections[0] = compute_snapshots_copy_settings(&snapshots, section, ATL_S_NOT_IN_CLONE);
    ret_clone->main = compute_section_settings(ret_clone->sections, arena);
    Atoll__Qemu__V1__Config *config = ret_clone->main->config;
    config->description = source->main->config->description;
    for (size_t i = 0; i < config->n_net; i++) {
        if (config->net[i]->value != NULL)
            config->net[i]->value->macaddr = NULL;
    }
    if (config->smbios1 == NULL)
        config->smbios1 = pb_qemu_smbios1_new(arena);
    config->smbios1->uuid = new_uuid(random, arena);
    if (config->vmgenid != NULL && strcmp(config->vmgenid, "0") != 0)
        config->vmgenid = new_uuid(random + 16, arena);
}

/* --- moves --- */

enum atl_code compute_disk_check_move(const struct compute_file *file, uint32_t vmid,
                                      const struct compute_disk *disk, bool loses_volume,
                                      struct atl_error *err)
{
    const char *name = disk->name;
    if (!compute_disk_has_state(disk) && disk->role != COMPUTE_DISK_UNUSED)
        return atl_fail(err, ATL_E_STATE, "disk", "you can't move a cdrom: %s", name);
    if (atl_volid_owner(disk->volid) != vmid && (loses_volume || !atl_volid_is_lun(disk->volid)))
        return atl_fail(err, ATL_E_STATE, "disk", "%s: '%s' does not belong to this guest", name,
                        disk->volid);
    if (compute_setting_given(file->pending->config, name) || compute_list_has(file->pending_delete, name))
        return atl_fail(err, ATL_E_STATE, "disk", "%s has a pending change; apply or revert it first", name);

    const char *snapshot = loses_volume ? compute_file_snapshot_of(file, disk->volid) : NULL;
    if (snapshot != NULL)
        return atl_fail(err, ATL_E_STATE, "disk", "%s: snapshot '%s' needs the volume '%s'", name, snapshot,
                        disk->volid);
    return ATL_OK;
}

enum atl_code compute_disk_refuse_same_place(struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, "storage", "you can't move to the same storage with same format");
}

enum atl_code compute_disk_check_new_place(const struct compute_disk *disk, const char *storage,
                                           const char *format, struct atl_error *err)
{
    const char *name = storage != NULL ? atl_text_after(disk->volid, storage) : NULL;
    const char *ending = name != NULL ? strrchr(name, '.') : NULL;
    if (ending == NULL || name[0] != ':' || compute_volume_is_linked(disk->volid))
        return ATL_OK;
    return format == NULL || strcmp(format, ending + 1) == 0 ? compute_disk_refuse_same_place(err) : ATL_OK;
}
