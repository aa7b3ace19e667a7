/* Decisions about allocations; see plan.h. */
#include "core/plan.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/text.h"

constexpr int CLOUDINIT_SIZE = 4 << 20;

static bool ending_of(const char *name, enum storage_format *ret_format)
{
    static const enum storage_format formats[] = {STORAGE_RAW, STORAGE_QCOW2, STORAGE_VMDK, STORAGE_SUBVOL};
    const char *dot = strrchr(name, '.');
    for (size_t i = 0; dot != NULL && i < ATL_COUNT(formats); i++) {
        if (strcmp(dot + 1, storage_format_to_text(formats[i])) == 0) {
            *ret_format = formats[i];
            return true;
        }
    }
    return false;
}

static enum atl_code choose_format(const struct storage_definition *storage,
                                   const struct storage_alloc_options *options,
                                   enum storage_format *ret_format, struct atl_error *err)
{
    enum storage_format named;
    bool has_ending = options->name != NULL && ending_of(options->name, &named);
    enum storage_format format = storage->default_format;
    if (options->purpose != STORAGE_FOR_IMAGES)
        format = STORAGE_RAW;
    if (has_ending)
        format = named;
    if (options->format != NULL && !storage_format_from_text(options->format, &format))
        return atl_fail(err, ATL_E_INVALID, "format", "'%s' is not a volume format", options->format);
    /* Only the disks of VMs can be chains. */
    const bool is_disk = options->purpose == STORAGE_FOR_IMAGES;
    const uint32_t formats = storage_formats_of(storage->type->formats) | (is_disk ? storage->formats : 0);
    if (options->format_is_wish && format != STORAGE_SUBVOL && (formats & 1U << format) == 0)
        format = (formats & 1U << storage->default_format) != 0 ? storage->default_format : STORAGE_RAW;
    if (has_ending && format != named)
        return atl_fail(err, ATL_E_INVALID, "format", "format '%s' does not match the name '%s'",
                        options->format, options->name);
    if ((formats & 1U << format) == 0 && format == STORAGE_SUBVOL && options->size_bytes == 0)
        return atl_fail(err, ATL_E_INVALID, "format",
                        "storage '%s' cannot create volumes of format 'subvol', which the size 0 asks for; "
                        "give a size, such as %s:8",
                        storage->id, storage->id);
    if ((formats & 1U << format) == 0)
        return atl_fail(err, ATL_E_INVALID, "format",
                        ATL_CODED("storage-format", "storage '%s' cannot create volumes of format '%s'"),
                        storage->id, storage_format_to_text(format));
    if (format == STORAGE_SUBVOL && options->purpose != STORAGE_FOR_ROOTDIR)
        return atl_fail(err, ATL_E_INVALID, "format",
                        "format 'subvol' is for the root folders of containers only");
    if (options->purpose == STORAGE_FOR_ROOTDIR && format != STORAGE_SUBVOL && format != STORAGE_RAW)
        return atl_fail(err, ATL_E_INVALID, "format",
                        "a container volume must have format 'raw' or 'subvol', not '%s'",
                        storage_format_to_text(format));
    *ret_format = format;
    return ATL_OK;
}

static enum atl_code check_name(const char *name, uint32_t vmid, enum storage_format format,
                                struct atl_error *err)
{
    char prefix[32];
    (void)snprintf(prefix, sizeof prefix, "%s-%u-", format == STORAGE_SUBVOL ? "subvol" : "vm", vmid);
    size_t length = strlen(prefix);
    if (strncmp(name, prefix, length) != 0 ||
        !((name[length] >= '0' && name[length] <= '9') || (name[length] >= 'A' && name[length] <= 'z')))
        return atl_fail(err, ATL_E_INVALID, "filename", "illegal name '%s' - should be '%s*'", name, prefix);
    return ATL_OK;
}

static enum atl_code plan_size(const struct storage_alloc_options *options, enum storage_format format,
                               uint64_t *ret_size, struct atl_error *err)
{
    uint64_t size = options->size_bytes;
    if (options->purpose == STORAGE_FOR_CLOUDINIT && size == 0)
        size = CLOUDINIT_SIZE;
    if (size > STORAGE_SIZE_MAX)
        return atl_fail(err, ATL_E_INVALID, "size", "%" PRIu64 " bytes exceed the maximum volume size", size);
    if (size == 0 && format != STORAGE_SUBVOL)
        return atl_fail(err, ATL_E_INVALID, "size", "a volume of format '%s' needs a size",
                        storage_format_to_text(format));
    *ret_size = storage_size_round(size);
    return ATL_OK;
}

/* `file` has an extension, which a plain name loses unless it is qcow2. */
static bool name_volume(struct storage_volume *volume, char *file)
{
    if (!volume->is_plain)
        return storage_volume_of_file(STORAGE_IMAGES, volume->vmid, file, volume);
    const bool is_image = volume->format == STORAGE_QCOW2;
    if (!is_image)
        *strrchr(file, '.') = '\0';
    return storage_volume_of_plain(file, volume) && is_image == (volume->format == STORAGE_QCOW2);
}

/* Returns false unless `file` names a base volume of the guest. Only a plain folder begins with "basevol". */
static bool adapt_base_name(const struct storage_volume *volume, char file[STORAGE_FILE_MAX])
{
    char owner[32];
    char adapted[STORAGE_FILE_MAX];
    const int length = snprintf(owner, sizeof owner, "-%u-disk-", volume->vmid);
    const char *rest = file + strcspn(file, "-");
    if ((!atl_text_begins(file, "base-") && !atl_text_begins(file, "basevol-")) ||
        strncmp(rest, owner, (size_t)length) != 0)
        return false;
    const bool is_dataset = volume->is_plain && volume->format == STORAGE_SUBVOL;
    return snprintf(adapted, sizeof adapted, "%s%s", is_dataset ? "basevol" : "base", rest) <
               (int)sizeof adapted &&
           atl_copy(file, STORAGE_FILE_MAX, adapted);
}

enum atl_code storage_plan_alloc(const struct storage_definition *storage,
                                 const struct storage_alloc_options *options, struct storage_plan *ret_plan,
                                 struct atl_error *err)
{
    atl_assert(storage->type != NULL);
    atl_assert(options->vmid >= STORAGE_VMID_MIN);
    struct storage_plan plan = {0};
    enum storage_format format = STORAGE_RAW;
    ATL_TRY(choose_format(storage, options, &format, err));
    ATL_TRY(plan_size(options, format, &plan.size_bytes, err));
    char file[STORAGE_FILE_MAX];
    const char *ending = storage_format_to_text(format);
    enum storage_format named;
    if (options->purpose == STORAGE_FOR_CLOUDINIT)
        (void)snprintf(file, sizeof file, "vm-%u-cloudinit.%s", options->vmid, ending);
    else if (options->name == NULL)
        plan.next_free = true;
    else if (strlen(options->name) + strlen(ending) + 2 > sizeof file)
        return atl_fail(err, ATL_E_INVALID, "filename", "name is longer than %d bytes",
                        STORAGE_FILE_MAX - 10);
    else if (ending_of(options->name, &named))
        (void)atl_copy(file, sizeof file, options->name);
    else
        (void)snprintf(file, sizeof file, "%s.%s", options->name, ending);
    plan.volume = (struct storage_volume){.content = STORAGE_IMAGES,
                                          .format = format,
                                          .vmid = options->vmid,
                                          .is_plain = storage_access_of(storage) == STORAGE_DEVICES};
    if (!plan.next_free) {
        if (!options->takes_base || !adapt_base_name(&plan.volume, file))
            ATL_TRY(check_name(file, options->vmid, format, err));
        if (!name_volume(&plan.volume, file))
            return atl_fail(err, ATL_E_INVALID, "filename", "'%s' is not a valid volume name", options->name);
    }
    (void)atl_copy(plan.volume.storage, sizeof plan.volume.storage, storage->id);
    *ret_plan = plan;
    return ATL_OK;
}

void storage_plan_name(struct storage_plan *plan, uint32_t disk)
{
    atl_assert(plan->next_free);
    char storage[STORAGE_ID_MAX];
    (void)atl_copy(storage, sizeof storage, plan->volume.storage);
    char file[STORAGE_FILE_MAX];
    (void)snprintf(file, sizeof file, "%s-%u-disk-%u.%s",
                   plan->volume.format == STORAGE_SUBVOL ? "subvol" : "vm", plan->volume.vmid, disk,
                   storage_format_to_text(plan->volume.format));
    bool named = name_volume(&plan->volume, file);
    atl_assert(named);
    (void)atl_copy(plan->volume.storage, sizeof plan->volume.storage, storage);
}

void storage_disks_mark_used(struct storage_disks *disks, uint32_t vmid, const char *file)
{
    static const char *const kinds[] = {"vm", "base", "subvol", "basevol"};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        char prefix[48];
        int length = snprintf(prefix, sizeof prefix, "%s-%u-disk-", kinds[i], vmid);
        if (strncmp(file, prefix, (size_t)length) != 0)
            continue;
        uint32_t disk = 0;
        const char *at = file + length;
        for (; *at >= '0' && *at <= '9' && disk < STORAGE_DISKS_MAX; at++)
            disk = disk * 10 + (uint32_t)(*at - '0');
        if (at != file + length && (*at == '.' || *at == '\0') && disk < STORAGE_DISKS_MAX)
            disks->used_bits[disk / 8] |= (uint8_t)(1U << disk % 8);
        return;
    }
}

enum atl_code storage_disks_next(const struct storage_disks *disks, uint32_t from, uint32_t *ret_disk,
                                 struct atl_error *err)
{
    for (uint32_t disk = from; disk < STORAGE_DISKS_MAX; disk++) {
        if ((disks->used_bits[disk / 8] & 1U << disk % 8) == 0) {
            *ret_disk = disk;
            return ATL_OK;
        }
    }
    return atl_fail(err, ATL_E_LIMIT, "filename",
                    "the guest has reached the limit of %d volumes on this storage", STORAGE_DISKS_MAX);
}

enum atl_code storage_size_parse(const char *text, uint64_t *ret_bytes, struct atl_error *err)
{
    uint64_t value = 0;
    const char *at = text;
    for (; *at >= '0' && *at <= '9'; at++) {
        if (value > STORAGE_SIZE_MAX)
            break;
        value = value * 10 + (uint64_t)(*at - '0');
    }
    uint64_t unit = 1024;
    if (*at == 'M')
        unit = (uint64_t)1 << 20;
    if (*at == 'G')
        unit = (uint64_t)1 << 30;
    bool has_unit = *at == 'M' || *at == 'G';
    if (at == text || at[has_unit ? 1 : 0] != '\0')
        return atl_fail(err, ATL_E_INVALID, "size",
                        "'%s' is not a size; give a number of KiB, or a number with M or G", text);
    if (value > STORAGE_SIZE_MAX / unit)
        return atl_fail(err, ATL_E_INVALID, "size", "'%s' exceeds the maximum volume size", text);
    *ret_bytes = value * unit;
    return ATL_OK;
}

uint64_t storage_size_round(uint64_t size_bytes)
{
    return (size_bytes + 511) / 512 * 512;
}

const char *storage_volume_folder(const struct storage_definition *storage,
                                  const struct storage_volume *volume, struct atl_arena *arena)
{
    enum storage_content content = volume->content == STORAGE_ROOTDIR ? STORAGE_IMAGES : volume->content;
    const char *dir = storage->dirs[content];
    if (dir == NULL || content != STORAGE_IMAGES)
        return dir;
    return atl_arena_format(arena, "%s/%u", dir, volume->vmid);
}

/* Two entries for one volume group or one pool give the same text. */
static const char *place_of_devices(const struct storage_definition *storage, struct atl_arena *arena)
{
    const Atoll__Storage__V1__Config *settings = storage_settings(storage);
    if (settings->vgname != NULL)
        return atl_arena_format(arena, "/dev/%s", settings->vgname);
    if (atl_storage_type_of(storage->type_name)->has_datasets && settings->pool != NULL)
        return atl_arena_format(arena, "%s/dev/zvol/%s", settings->portal ?: "", settings->pool);
    if (!atl_storage_type_of(storage->type_name)->is_ceph)
        return atl_arena_format(arena, "%s:", storage->id);
    return atl_arena_format(arena, "rbd:%s/%s/%s", settings->monhost ?: "", settings->pool ?: "rbd",
                            settings->namespace_ ?: "");
}

const char *storage_volume_path(const struct storage_definition *storage, const struct storage_volume *volume,
                                struct atl_arena *arena)
{
    if (storage_access_of(storage) == STORAGE_DEVICES)
        return atl_arena_format(arena, "%s/%s", place_of_devices(storage, arena), volume->file);
    const char *folder = storage_volume_folder(storage, volume, arena);
    if (folder == NULL || storage->path == NULL)
        return NULL;
    return atl_arena_format(arena, "%s/%s/%s", storage->path, folder, volume->file);
}

enum storage_content storage_volume_shown_as(const struct storage_volume *volume, bool owner_is_container)
{
    bool folder = volume->content == STORAGE_IMAGES && owner_is_container && volume->format == STORAGE_RAW;
    return folder ? STORAGE_ROOTDIR : volume->content;
}

bool storage_plan_is_thin(const struct storage_definition *storage, bool is_zeroed)
{
    if (storage_access_of(storage) != STORAGE_DEVICES)
        return storage->formats != 0 && storage->preallocation <= STORAGE_PREALLOCATE_METADATA;
    const bool reserves =
        atl_storage_type_of(storage->type_name)->has_datasets && !storage_settings(storage)->sparse;
    return is_zeroed && !reserves;
}

uint64_t storage_plan_step(const struct storage_definition *storage, enum storage_format format,
                           uint64_t size_bytes)
{
    constexpr int STEPS_MAX = 100;
    constexpr int MIB = 1 << 20;
    const bool writes_data = storage->preallocation > STORAGE_PREALLOCATE_METADATA;
    const bool writes_tables =
        storage->preallocation == STORAGE_PREALLOCATE_METADATA && format == STORAGE_QCOW2;
    if ((format != STORAGE_RAW && format != STORAGE_QCOW2) || (!writes_data && !writes_tables))
        return size_bytes;
    const uint64_t least = writes_data ? UINT64_C(128) << 20 : UINT64_C(256) << 30;
    const uint64_t share = (size_bytes / STEPS_MAX / MIB + 1) * MIB;
    return share > least ? share : least;
}
