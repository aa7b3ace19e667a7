/* The disks and drives of a virtual machine, over all its buses. */
#include "core/vm/drive.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/disk_source.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

static const char *const bus_names[COMPUTE_BUSES] = {"ide", "sata", "scsi", "virtio"};

const char *compute_bus_to_text(enum compute_bus bus)
{
    atl_assert(bus < COMPUTE_BUSES);
    return bus_names[bus];
}

static void drive_add(struct compute_drive *list, size_t *count, enum compute_bus bus, uint32_t index,
                      Atoll__Qemu__V1__Drive *drive)
{
    if (drive == NULL)
        return;
    struct compute_drive *item = &list[(*count)++];
    item->bus = bus;
    item->index = index;
    item->drive = drive;
    (void)snprintf(item->name, sizeof item->name, "%s%u", bus_names[bus], (unsigned int)(index % 1000));
}

static int drive_order(const void *a, const void *b)
{
    const struct compute_drive *left = a;
    const struct compute_drive *right = b;
    if (left->bus != right->bus)
        return left->bus < right->bus ? -1 : 1;
    return ATL_COMPARE(left->index, right->index);
}

struct compute_drive *compute_drives(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                     size_t *ret_count)
{
    atl_assert(config != NULL);
    size_t capacity = config->n_ide + config->n_sata + config->n_scsi + config->n_virtio;
    struct compute_drive *list =
        atl_arena_array(arena, struct compute_drive, capacity + 2); /* and the state disks */
    size_t count = 0;
    for (size_t i = 0; i < config->n_ide; i++)
        drive_add(list, &count, COMPUTE_IDE, config->ide[i]->index, config->ide[i]->value);
    for (size_t i = 0; i < config->n_sata; i++)
        drive_add(list, &count, COMPUTE_SATA, config->sata[i]->index, config->sata[i]->value);
    for (size_t i = 0; i < config->n_scsi; i++)
        drive_add(list, &count, COMPUTE_SCSI, config->scsi[i]->index, config->scsi[i]->value);
    for (size_t i = 0; i < config->n_virtio; i++)
        drive_add(list, &count, COMPUTE_VIRTIO, config->virtio[i]->index, config->virtio[i]->value);
    qsort(list, count, sizeof *list, drive_order);
    *ret_count = count;
    return list;
}

struct compute_drive *compute_drives_and_state(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                               size_t *ret_count)
{
    struct compute_drive *list = compute_drives(config, arena, ret_count);
    if (config->efidisk0 != NULL) {
        auto drive = pb_qemu_drive_new(arena);
        drive->file = config->efidisk0->file;
        drive->format = config->efidisk0->format;
        drive->import_from = config->efidisk0->import_from;
        drive->size = config->efidisk0->size;
        list[(*ret_count)++] =
            (struct compute_drive){.bus = COMPUTE_BUSES, .name = "efidisk0", .drive = drive};
    }
    if (config->tpmstate0 != NULL) {
        auto drive = pb_qemu_drive_new(arena);
        drive->file = config->tpmstate0->file;
        drive->format = config->tpmstate0->format;
        drive->import_from = config->tpmstate0->import_from;
        drive->size = config->tpmstate0->size;
        list[(*ret_count)++] =
            (struct compute_drive){.bus = COMPUTE_BUSES, .name = "tpmstate0", .drive = drive};
    }
    return list;
}

void compute_state_disk_store(Atoll__Qemu__V1__Config *config, const struct compute_drive *item)
{
    if (strcmp(item->name, "efidisk0") == 0) {
        config->efidisk0->file = item->drive->file;
        config->efidisk0->format = item->drive->format;
        config->efidisk0->import_from = item->drive->import_from;
        config->efidisk0->size = item->drive->size;
    } else if (strcmp(item->name, "tpmstate0") == 0) {
        config->tpmstate0->file = item->drive->file;
        config->tpmstate0->format = item->drive->format;
        config->tpmstate0->import_from = item->drive->import_from;
        config->tpmstate0->size = item->drive->size;
    }
}

/* An EFI disk is exactly as large as OVMF's variable store. */
uint64_t compute_state_disk_bytes(const Atoll__Qemu__V1__Config *config, const char *name)
{
    if (strcmp(name, "tpmstate0") == 0)
        return UINT64_C(4) << 20;
    if (config->arch != NULL && strcmp(config->arch, "aarch64") == 0)
        return UINT64_C(64) << 20;
    const char *type = config->efidisk0->efitype;
    return (type != NULL && strcmp(type, "4m") == 0 ? UINT64_C(528) : UINT64_C(128)) << 10;
}

bool compute_drive_name(const char *name, enum compute_bus *ret_bus, uint32_t *ret_index)
{
    for (unsigned int bus = 0; bus < COMPUTE_BUSES; bus++) {
        size_t length = strlen(bus_names[bus]);
        if (strncmp(name, bus_names[bus], length) != 0 || !isdigit((unsigned char)name[length]))
            continue;
        char *end = NULL;
        unsigned long index = strtoul(name + length, &end, 10);
        if (*end != '\0' || index > 30)
            return false;
        *ret_bus = (enum compute_bus)bus;
        *ret_index = (uint32_t)index;
        return true;
    }
    return false;
}

Atoll__Qemu__V1__Drive *compute_drive_find(const Atoll__Qemu__V1__Config *config, const char *name)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    if (!compute_drive_name(name, &bus, &index))
        return NULL;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const struct compute_drive *list = compute_drives(config, &arena, &count);
    for (size_t i = 0; i < count; i++)
        if (list[i].bus == bus && list[i].index == index)
            return list[i].drive;
    return NULL;
}

bool compute_drive_is_cdrom(const Atoll__Qemu__V1__Drive *drive)
{
    return drive->media != NULL && strcmp(drive->media, "cdrom") == 0;
}

bool compute_drive_is_content(const Atoll__Qemu__V1__Drive *drive)
{
    return compute_drive_has_volume(drive) && strchr(drive->file, '/') != NULL &&
           atl_volid_owner(drive->file) == 0;
}

bool compute_drive_is_cloudinit(const Atoll__Qemu__V1__Drive *drive)
{
    if (drive->file == NULL || compute_drive_is_content(drive))
        return false;
    const char *name = strchr(drive->file, ':');
    if (name == NULL)
        return false;
    if (strcmp(name + 1, "cloudinit") == 0)
        return true;
    const char *base = strrchr(name + 1, '/');
    base = base != NULL ? base + 1 : name + 1;
    if (!atl_text_begins(base, "vm-"))
        return false;
    size_t digits = strspn(base + 3, "0123456789");
    const char *rest = base + 3 + digits;
    if (digits == 0 || !atl_text_begins(rest, "-cloudinit"))
        return false;
    return rest[10] == '\0' || rest[10] == '.';
}

bool compute_volume_storage(const char *volid, char *storage, size_t size)
{
    const char *colon = volid != NULL ? strchr(volid, ':') : NULL;
    if (colon == NULL || colon == volid || volid[0] == '/' || (size_t)(colon - volid) >= size)
        return false;
    memcpy(storage, volid, (size_t)(colon - volid));
    storage[colon - volid] = '\0';
    return true;
}

bool compute_drive_has_volume(const Atoll__Qemu__V1__Drive *drive)
{
    char storage[101];
    return compute_volume_storage(drive->file, storage, sizeof storage);
}

bool compute_drive_is_new(const Atoll__Qemu__V1__Drive *drive, struct compute_new_volume *ret_volume)
{
    struct compute_new_volume volume = {.import_from = drive->import_from};
    if (!compute_volume_storage(drive->file, volume.storage, sizeof volume.storage))
        return false;
    const char *rest = strchr(drive->file, ':') + 1;
    if (strcmp(rest, "cloudinit") == 0) {
        volume.cloudinit = true;
        *ret_volume = volume;
        return true;
    }
    if (rest[0] == '\0' || rest[strspn(rest, "0123456789.")] != '\0')
        return false;
    char *end = NULL;
    double gib = strtod(rest, &end);
    if (*end != '\0' || !(gib >= 0) || gib > 1048576.0 * 1024)
        return false;
    volume.size_bytes = compute_disk_direct_size("raw", (uint64_t)(gib * 1073741824.0));
    *ret_volume = volume;
    return true;
}

bool compute_has_new_volumes(const Atoll__Qemu__V1__Config *config)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_new_volume fresh;
    size_t count = 0;
    const struct compute_drive *drives =
        config != NULL ? compute_drives_and_state(config, &arena, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        if (compute_drive_is_new(drives[i].drive, &fresh))
            return true;
    return false;
}

static int unit_shift(char unit)
{
    switch (unit) {
    case 'K':
    case 'k':
        return 10;
    case 'M':
    case 'm':
        return 20;
    case 'G':
    case 'g':
        return 30;
    case 'T':
    case 't':
        return 40;
    default:
        return -1;
    }
}

enum atl_code compute_size_parse(const char *text, const char *field, uint64_t *ret_bytes,
                                 struct atl_error *err)
{
    size_t whole = strspn(text, "0123456789");
    size_t used = whole;
    if (whole > 0 && text[whole] == '.')
        used += 1 + strspn(text + whole + 1, "0123456789");
    int shift = text[used] == '\0' ? 0 : unit_shift(text[used]);
    bool rest = shift > 0 ? text[used + 1] != '\0' : text[used] != '\0';
    if (whole == 0 || whole > 18 || shift < 0 || rest)
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("size-form", "'%s' is not a size; write it as 32G or 512M"), text);
    double value = strtod(text, NULL) * (double)(UINT64_C(1) << shift);
    if (!(value >= 0) || value > 1152921504606846976.0)
        return atl_fail(err, ATL_E_RANGE, field, "size '%s' is larger than 1 EiB", text);
    if (used == whole) /* exact where a double would round */
        *ret_bytes = (uint64_t)strtoull(text, NULL, 10) << shift;
    else
        *ret_bytes = (uint64_t)value;
    return ATL_OK;
}

void compute_size_format(uint64_t bytes, char *text, size_t size)
{
    static const char units[] = {'\0', 'K', 'M', 'G', 'T'};
    unsigned int unit = 0;
    while (unit < 4 && bytes != 0 && bytes % 1024 == 0) {
        bytes /= 1024;
        unit++;
    }
    if (unit == 0)
        (void)snprintf(text, size, "%" PRIu64, bytes);
    else
        (void)snprintf(text, size, "%" PRIu64 "%c", bytes, units[unit]);
}
