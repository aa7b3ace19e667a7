/* The configuration of a VM inside a backup; see backup.h. */
#include "core/vm/backup.h"
#include "core/vm/domxml.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "core/guest/restore.h"
#include "core/guest/traits.h"
#include "core/vm/update.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/storage/claim.h"
#include "pure/storage/pve_limits.h"
#include "pure/storage/volid.h"

#define MAP_PREFIX "#qmdump#map:"

constexpr int STORAGE_SIZE = 101;
constexpr int FIRMWARE_MAX = 64 << 20;
constexpr int TPM_STATE_BYTES = 4 << 20;
constexpr int SECTOR = 512;
constexpr int REMARKS_MAX = 128;

/* --- backup --- */

bool compute_backup_includes(const struct compute_disk *disk)
{
    return compute_disk_has_state(disk) && (disk->drive == NULL || !disk->drive->has_backup ||
                                            disk->drive->backup || atl_volid_is_claim(disk->volid));
}

char *compute_backup_device(const char *drive, struct atl_arena *arena)
{
    return atl_arena_format(arena, "drive-%s%s", drive, strcmp(drive, "tpmstate0") == 0 ? "-backup" : "");
}

/* A guest's file has `meta` after the settings. Proxmox VE sorts it among them. */
static void write_with_sorted_meta(const char *text, struct atl_buf *out)
{
    const char *found = strstr(text, "\nmeta: ");
    if (found == NULL) {
        atl_buf_text(out, text);
        return;
    }
    const char *meta = found + 1;
    const char *rest = atl_text_next_line(meta);
    const char *place = text;
    while (strcmp(place, meta) < 0) /* the comments sort before all keys */
        place = atl_text_next_line(place);
    atl_buf_add(out, text, (size_t)(place - text));
    atl_buf_add(out, meta, (size_t)(rest - meta));
    atl_buf_add(out, place, (size_t)(meta - place));
    atl_buf_text(out, rest);
}

enum atl_code compute_backup_write_config(const struct compute_file *file, struct atl_buf *out,
                                          struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf whole = {0};
    struct compute_file copy;
    struct compute_file current;
    compute_file_write(file, &whole);
    ATL_TRY(compute_file_read(whole.data, whole.length, file->arena, &copy, err));
    compute_file_new(file->arena, &current);
    current.sections[0] = copy.sections[0];
    current.main = copy.main;
    compute_settings_drop(&atl_msg_qemu_v1_File, &current.main->base, ATL_S_NOT_IN_BACKUP);
    size_t count = 0;
    const struct compute_setting *list = compute_settings(current.main->config, file->arena, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_pve_setting(list[i].name, list[i].value, file->arena) == NULL)
            compute_setting_clear(current.main->config, list[i].name);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(&current, &text);
    write_with_sorted_meta(text.data ?: "", out);
    return ATL_OK;
}

void compute_backup_write_map(const struct compute_disk *disk, const char *format, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char storage[STORAGE_SIZE];
    bool has_storage = compute_volume_storage(disk->volid, storage, sizeof storage);
    atl_buf_printf(out, MAP_PREFIX "%s:%s:%s:%s:\n", disk->name, compute_backup_device(disk->name, &arena),
                   has_storage ? storage : "", format);
}

char *compute_backup_mask_config(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (const char *line = text; *line != '\0';) {
        const size_t length = strcspn(line, "\n");
        char *key = NULL, *value = NULL;
        (void)atl_text_pair(atl_arena_strndup(arena, line, length), &key, &value);
        if (strcmp(atl_text_lower(key), "cipassword") == 0)
            atl_buf_text(&out, "cipassword: " ATL_SECRET_MASK);
        else
            atl_buf_add(&out, line, length);
        line += length;
        if (*line == '\n')
            atl_buf_char(&out, *line++);
    }
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "");
}

/* swtpm cuts its file to any length, but other programs restore only whole sectors. */
uint64_t compute_backup_firmware_size(const char *drive, uint64_t file_bytes)
{
    if (strcmp(drive, "tpmstate0") != 0)
        return file_bytes;
    return file_bytes < TPM_STATE_BYTES ? TPM_STATE_BYTES : (file_bytes + SECTOR - 1) / SECTOR * SECTOR;
}

#define BITMAP_PREFIX "atoll-backup-"

char *compute_bitmap_family(const char *storage, struct atl_arena *arena)
{
    return atl_arena_format(arena, BITMAP_PREFIX "%s@", storage);
}

char *compute_bitmap_stem(const char *storage, const Atoll__Backup__V1__BackupPlace *place, const char *drive,
                          struct atl_arena *arena)
{
    const Atoll__Backup__V1__Repository *repository = place->repository;
    const char *origin =
        atl_arena_format(arena, "%s %" PRIu32 " %s %s %" PRIu32 " %s", repository->server, repository->port,
                         repository->datastore, repository->namespace_ ?: "", place->vmid, drive);
    return atl_arena_format(arena, "%s%016" PRIx64 "-", compute_bitmap_family(storage, arena),
                            atl_fnv64(ATL_FNV64_INIT, origin, strlen(origin)));
}

int64_t compute_bitmap_time(const char *name, const char *prefix)
{
    const char *dash = strrchr(name, '-');
    return dash != NULL && atl_text_begins(name, prefix) ? strtoll(dash + 1, NULL, 10) : -1;
}

enum compute_block_role compute_block_role_of(const char *driver)
{
    if (compute_list_has("raw,qcow2,vmdk,file,host_device", driver))
        return COMPUTE_BLOCK_IMAGE;
    if (compute_list_has("copy-before-write,copy-on-read,mirror_top,commit_top", driver))
        return COMPUTE_BLOCK_FILTER;
    return COMPUTE_BLOCK_UNKNOWN;
}

bool compute_bitmap_is_backup(const char *name)
{
    return atl_text_begins(name, BITMAP_PREFIX) && strpbrk(name, "\"\\") == NULL;
}

/* --- restore --- */

struct planner {
    const struct compute_restore_input *input;
    struct atl_arena *arena;
    struct compute_restore_plan plan;
    const char *maps; /* the map lines, each after a newline */
    size_t capacity;
};

static void add_remark(struct planner *planner, const char *text)
{
    Atoll__Qemu__V1__Restore *restore = planner->plan.restore;
    if (restore->n_remark <= REMARKS_MAX)
        pb_qemu_restore_add_remark(
            restore, planner->arena, NULL,
            atl_arena_strdup(planner->arena,
                             restore->n_remark < REMARKS_MAX ? text : "further settings do not come back"));
}

/* The remarks name no values, which may be secrets. */
static void remark_on_file(struct planner *planner, const struct compute_file *file)
{
    struct atl_arena *arena = planner->arena;
    for (size_t i = 0; i < file->sections[0].unknown_count; i++)
        add_remark(planner,
                   atl_arena_format(arena, "%.60s: the setting does not come back: it is unknown or invalid",
                                    file->sections[0].unknown[i].key));
    for (const struct compute_disk *disk = compute_disks(file->main->config, arena); disk->name != NULL;
         disk++)
        if (disk->role == COMPUTE_DISK_UNUSED)
            add_remark(planner,
                       atl_arena_format(
                           arena, "%s: the disk does not come back: backups have no data of unused disks",
                           disk->name));
}

/*
 * Atoll wrote no pci-layout before it had the fixed one. Its guests of that time name a stable update of
 * Debian's QEMU as their creator; Proxmox VE never shipped those versions.
 */
static bool has_automatic_layout(const Atoll__Qemu__V1__MetaProperty *meta)
{
    const char *version = meta != NULL && meta->creation_qemu != NULL ? meta->creation_qemu : "";
    if (atl_text_begins(version, "7.2."))
        return strtoul(version + 4, NULL, 10) > 0;
    return atl_text_begins(version, "10.0.") && strtoul(version + 5, NULL, 10) > 2;
}

static void keep_hardware(struct planner *planner, Atoll__Qemu__V1__File *settings)
{
    const Atoll__Qemu__V1__Config *overrides = planner->input->overrides;
    Atoll__Qemu__V1__MetaProperty *meta = settings->state->meta;
    struct atl_errors *errors = atl_arena_new(planner->arena, struct atl_errors);
    if (meta != NULL && atl_validate(&atl_msg_qemu_v1_MetaProperty, &meta->base, errors) != ATL_OK) {
        add_remark(planner, "meta: the setting does not come back: it is invalid");
        meta = NULL;
    }
    planner->plan.restore->meta = meta;
    if (overrides != NULL && overrides->has_hardware_version)
        pb_qemu_config_set_hardware_version(settings->config, overrides->hardware_version);
    if (has_automatic_layout(meta))
        return;
    atl_hardware_adopt(settings->config, meta, planner->arena);
}

/* Other writers put comments with their own data anywhere in the file. They are not the description. */
static enum atl_code read_settings(struct planner *planner, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf settings = {0};
    ATL_BUF_AT_EXIT struct atl_buf maps = {0};
    struct compute_file file;
    size_t count = 0;
    for (const char *line = planner->input->contents->config; *line != '\0';) {
        int length = (int)strcspn(line, "\n");
        if (atl_text_begins(line, MAP_PREFIX))
            atl_buf_printf(&maps, "\n%.*s", length, line);
        else if (!atl_text_begins(line, "#qmdump#") && !atl_text_begins(line, "#vzdump#"))
            atl_buf_printf(&settings, "%.*s\n", length, line);
        line += length + (line[length] == '\n');
    }
    planner->maps = atl_arena_strdup(planner->arena, maps.length > 0 ? maps.data : "");
    const char *text = atl_arena_strdup(planner->arena, settings.length > 0 ? settings.data : "");
    if (compute_file_read(text, strlen(text), planner->arena, &file, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "archive", "the configuration in the backup is damaged");
    remark_on_file(planner, &file);
    compute_settings_drop(&atl_msg_qemu_v1_Config, &file.main->config->base, ATL_S_NOT_IN_RESTORE);
    keep_hardware(planner, file.main);
    /* Each value passes the checks of a parameter. */
    const struct compute_setting *list = compute_settings(file.main->config, planner->arena, &count);
    for (size_t i = 0; i < count; i++) {
        struct atl_error error = {0};
        const Atoll__Qemu__V1__Config *overrides = planner->input->overrides;
        if (compute_setting_set(planner->plan.config, list[i].name, list[i].value, planner->arena, &error) !=
                ATL_OK &&
            (overrides == NULL || !compute_setting_given(overrides, list[i].name)))
            return atl_fail(err, ATL_E_INVALID, "archive", "the backup has an invalid setting %s: %s",
                            list[i].name, error.text);
    }
    return ATL_OK;
}

/* Returns a field of the drive's map line: 0 the device, 1 the storage, 2 the format. NULL if it is empty. */
static char *map_field(const struct planner *planner, const char *drive, int index)
{
    const char *head = atl_arena_format(planner->arena, "\n" MAP_PREFIX "%s:", drive);
    const char *at = strstr(planner->maps, head);
    if (at == NULL)
        return NULL;
    at += strlen(head);
    for (int i = 0; i < index; i++) {
        at += strcspn(at, ":\n");
        at += *at == ':';
    }
    size_t length = strcspn(at, ":\n");
    return length > 0 ? atl_arena_strndup(planner->arena, at, length) : NULL;
}

static const Atoll__Backup__V1__ImageDisk *find_data(const struct planner *planner, const char *drive)
{
    const Atoll__Backup__V1__ImageContents *contents = planner->input->contents;
    const char *device = compute_backup_device(drive, planner->arena);
    return ATL_FIND_POINTER(contents->disk, contents->n_disk, device, device);
}

static char *choose_storage(const struct planner *planner, const struct compute_disk *disk)
{
    char storage[STORAGE_SIZE];
    const char *mapped = map_field(planner, disk->name, 1);
    const char *volid = mapped != NULL ? atl_arena_format(planner->arena, "%s:1", mapped) : disk->volid;
    return compute_restore_storage(planner->input->storage_map, planner->input->storage,
                                   compute_volume_storage(volid, storage, sizeof storage) ? storage : "local",
                                   planner->arena);
}

static enum atl_code plan_data(struct planner *planner, struct compute_disk *disk,
                               const Atoll__Backup__V1__ImageDisk *data, struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *overrides = planner->input->overrides;
    if (overrides != NULL && compute_setting_given(overrides, disk->name))
        return atl_fail(err, ATL_E_INVALID, disk->name,
                        "%s comes from the backup; change it after the restore", disk->name);
    if (data->size_bytes == 0 || (disk->role == COMPUTE_DISK_FIRMWARE && data->size_bytes > FIRMWARE_MAX))
        return atl_fail(err, ATL_E_INVALID, "archive", "%s has an invalid size in the backup", disk->name);
    auto restored = pb_qemu_restored_disk_new(planner->arena);
    restored->drive = atl_arena_strdup(planner->arena, disk->name);
    restored->device = data->device;
    restored->size_bytes = data->size_bytes;
    restored->storage = choose_storage(planner, disk);
    restored->format = disk->role == COMPUTE_DISK_FIRMWARE ? atl_arena_strdup(planner->arena, "raw")
                                                           : map_field(planner, disk->name, 2);
    pb_qemu_restore_add_disk(planner->plan.restore, planner->arena, &planner->capacity, restored);
    compute_disk_set_volume(disk, atl_arena_format(planner->arena, "%s:1", restored->storage),
                            planner->arena);
    return ATL_OK;
}

/* A disk with backup=0 stays attached if the overwritten guest still has it. */
static bool is_still_attached(const struct planner *planner, const struct compute_disk *disk)
{
    const struct compute_disk *present =
        compute_disk_find(planner->input->present, disk->name, planner->arena);
    return present != NULL && strcmp(present->volid, disk->volid) == 0 &&
           !(planner->input->is_unfinished && compute_backup_includes(present) &&
             !atl_volid_is_claim(present->volid));
}

/*
 * Plans a persistent volume of Kubernetes. It outlives the VM, so the restore of the VM never replaces it.
 * The saved data becomes a disk of the VM unless the volume is still attached.
 */
static enum atl_code plan_claim(struct planner *planner, struct compute_disk *disk,
                                const Atoll__Backup__V1__ImageDisk *data, struct atl_error *err)
{
    const bool stays = is_still_attached(planner, disk);
    add_remark(planner, atl_arena_format(
                            planner->arena, "%s: the persistent volume '%.200s' %s", disk->name, disk->volid,
                            stays ? "keeps its present data; a restore under a new id gets the saved data"
                                  : "comes back as a disk of this VM"));
    if (stays)
        return ATL_OK;
    disk->drive->has_backup = false;
    return plan_data(planner, disk, data, err);
}

static enum atl_code plan_disk(struct planner *planner, struct compute_disk *disk, struct atl_error *err)
{
    struct atl_arena *arena = planner->arena;
    const Atoll__Backup__V1__ImageDisk *data = find_data(planner, disk->name);
    if (disk->role == COMPUTE_DISK_CLOUDINIT)
        compute_disk_set_volume(disk, atl_arena_format(arena, "%s:cloudinit", choose_storage(planner, disk)),
                                arena);
    if (!compute_disk_has_state(disk))
        return ATL_OK;
    if (data != NULL && disk->drive != NULL && atl_volid_is_claim(disk->volid))
        return plan_claim(planner, disk, data, err);
    if (data != NULL)
        return plan_data(planner, disk, data, err);
    if (map_field(planner, disk->name, 0) != NULL)
        return atl_fail(err, ATL_E_INVALID, "archive", "the backup lacks the data of %s", disk->name);
    if (disk->volid[0] != '/' && !is_still_attached(planner, disk)) {
        planner->plan.omitted = compute_list_add(planner->plan.omitted, disk->name, arena);
        add_remark(planner, atl_arena_format(
                                arena, "%s: the disk does not come back: the backup has no data of '%.200s'",
                                disk->name, disk->volid));
        compute_config_drop_disk(planner->plan.config, disk->name, arena);
    }
    return ATL_OK;
}

static void clear_origin(Atoll__Qemu__V1__Config *config, bool unique, struct atl_arena *arena)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, arena, &count);
    for (size_t i = 0; i < count; i++) {
        drives[i].drive->import_from = NULL;
        compute_state_disk_store(config, &drives[i]);
    }
    if (config->vmgenid != NULL && strcmp(config->vmgenid, "0") != 0)
        config->vmgenid = atl_arena_strdup(arena, "1"); /* generate a new one */
    if (unique && config->smbios1 != NULL)
        config->smbios1->uuid = NULL;
    for (size_t i = 0; unique && i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            config->net[i]->value->macaddr = NULL;
}

static int compare_drives(const void *one, const void *other)
{
    const Atoll__Qemu__V1__RestoredDisk *const *left = one;
    const Atoll__Qemu__V1__RestoredDisk *const *right = other;
    return strcmp((*left)->drive, (*right)->drive);
}

enum atl_code compute_restore_plan(const struct compute_restore_input *input, struct atl_arena *arena,
                                   struct compute_restore_plan *ret_plan, struct atl_error *err)
{
    struct planner planner = {
        .input = input,
        .arena = arena,
        .plan = {.config = pb_qemu_config_new(arena), .restore = pb_qemu_restore_new(arena), .omitted = ""}};
    size_t count = 0;
    ATL_TRY(read_settings(&planner, err));
    clear_origin(planner.plan.config, input->unique, arena);
    enum atl_code code = ATL_OK;
    for (const struct compute_disk *disk = compute_disks(planner.plan.config, arena);
         code == ATL_OK && disk->name != NULL; disk++)
        code = plan_disk(&planner, compute_disk_find(planner.plan.config, disk->name, arena), err);
    const struct compute_setting *list =
        input->overrides != NULL ? compute_settings(input->overrides, arena, &count) : NULL;
    for (size_t i = 0; code == ATL_OK && list != NULL && i < count; i++)
        code = compute_setting_set(planner.plan.config, list[i].name, list[i].value, arena, err);
    /* The new volumes get their numbers in this order, which is that of Proxmox VE. */
    if (planner.plan.restore->n_disk > 1)
        qsort(planner.plan.restore->disk, planner.plan.restore->n_disk, sizeof *planner.plan.restore->disk,
              compare_drives);
    planner.plan.restore->firewall = input->contents->firewall;
    if (code == ATL_OK)
        *ret_plan = planner.plan;
    return code;
}

static bool is_restored(const Atoll__Qemu__V1__Restore *restore, const char *drive)
{
    return ATL_FIND_POINTER(restore->disk, restore->n_disk, drive, drive) != NULL;
}

void compute_restore_keep_volumes(const Atoll__Qemu__V1__Config *present,
                                  const Atoll__Qemu__V1__Restore *restore, uint32_t vmid,
                                  struct compute_file *file)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(file, &text);
    for (const struct compute_disk *disk = compute_disks(present, file->arena); disk->name != NULL; disk++) {
        if ((disk->role == COMPUTE_DISK_DATA || disk->role == COMPUTE_DISK_UNUSED) &&
            atl_volid_owner(disk->volid) == vmid && !is_restored(restore, disk->name) &&
            !atl_volid_named(text.data, text.length, disk->volid))
            compute_unused_add(file->main->config, disk->volid, file->arena);
    }
}

const char *compute_restore_list_snapshots(const struct compute_file *file)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (const struct atl_section *section = file->sections; section < file->sections + file->count;
         section++) {
        if (!compute_snapshots_is_snapshot(section))
            continue;
        for (const struct compute_disk *disk =
                 compute_disks(compute_section_settings(section, file->arena)->config, file->arena);
             disk->name != NULL; disk++)
            if (compute_disk_has_state(disk) && disk->volid[0] != '/')
                atl_buf_printf(&text, "%s %s\n", section->name, disk->volid);
    }
    return atl_arena_strdup(file->arena, text.length > 0 ? text.data : "");
}
