/*
 * Gives each disk of a machine a drive. A disk keeps its controller if QEMU has the same. Otherwise Windows
 * gets one for which it has a driver, and Linux gets VirtIO SCSI.
 */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "atoll/storage/v1/import.msg.h"
#include "import/format/machine.h"
#include "pure/base/array.h"

constexpr int BOOT_DISKS_MAX = 8;

static const struct bus {
    const char *name;
    uint32_t drives;
    uint32_t units; /* of a controller at the source */
} buses[] = {[ATL_MACHINE_IDE] = {"ide", 4, 2},
             [ATL_MACHINE_SATA] = {"sata", 6, 30},
             [ATL_MACHINE_SCSI] = {"scsi", 31, 16}};

static bool is_one_of(const char *word, const char *first, const char *second)
{
    return word != NULL && (strcasecmp(word, first) == 0 || strcasecmp(word, second) == 0);
}

/* Debian's firmware for UEFI has no driver for it. */
static bool keeps_pvscsi(const struct atl_machine *machine, const struct atl_machine_disk *disk)
{
    return !machine->has_uefi && disk->bus == ATL_MACHINE_SCSI &&
           is_one_of(disk->model, "pvscsi", "VirtualSCSI");
}

static bool is_virtio(const struct atl_machine_disk *disk)
{
    return disk->bus == ATL_MACHINE_SCSI && is_one_of(disk->model, "virtio-scsi", "VirtioSCSI");
}

static enum atl_machine_bus choose_bus(const struct atl_machine *machine, const struct atl_machine_disk *disk)
{
    if (disk->bus == ATL_MACHINE_IDE || disk->bus == ATL_MACHINE_SATA || keeps_pvscsi(machine, disk) ||
        is_virtio(disk))
        return disk->bus;
    if (is_one_of(machine->ostype, "wxp", "w2k") || is_one_of(machine->ostype, "w2k3", "l24"))
        return ATL_MACHINE_IDE;
    const bool is_windows = machine->ostype != NULL && machine->ostype[0] == 'w';
    return is_windows || is_one_of(disk->model, "lsisas1068", "lsilogicsas") ? ATL_MACHINE_SATA
                                                                             : ATL_MACHINE_SCSI;
}

static const char *choose_scsi_model(struct atl_machine *machine)
{
    bool has_virtio = machine->ostype != NULL && strcmp(machine->ostype, "l26") == 0;
    for (size_t i = 0; i < machine->disk_count; i++) {
        if (keeps_pvscsi(machine, &machine->disks[i]))
            return "pvscsi";
        has_virtio = has_virtio || is_virtio(&machine->disks[i]);
    }
    if (!has_virtio && machine->has_uefi)
        atl_machine_warn(machine, "ovmf-with-lsi-unsupported", "scsihw", "lsi");
    return has_virtio || machine->has_uefi ? "virtio-scsi-single" : "lsi";
}

/* Returns the drive of the disk's own address, or the next free one. taken has a bit for each drive. */
static char *take_drive(const struct atl_machine_disk *disk, const struct bus *bus, uint32_t *taken,
                        struct atl_arena *arena)
{
    const uint64_t own = (uint64_t)disk->controller * bus->units + disk->unit;
    const uint32_t first = own < bus->drives ? (uint32_t)own : 0;
    for (uint32_t i = 0; i < bus->drives; i++) {
        const uint32_t index = (first + i) % bus->drives;
        if ((*taken & 1U << index) != 0)
            continue;
        *taken |= 1U << index;
        return atl_arena_format(arena, "%s%" PRIu32, bus->name, index);
    }
    return NULL;
}

static int by_address(const void *a, const void *b)
{
    const struct atl_machine_disk *left = a;
    const struct atl_machine_disk *right = b;
    if (left->boot_position != right->boot_position)
        return ATL_COMPARE(left->boot_position ?: UINT32_MAX, right->boot_position ?: UINT32_MAX);
    if (left->bus != right->bus)
        return left->bus < right->bus ? -1 : 1;
    if (left->controller != right->controller)
        return left->controller < right->controller ? -1 : 1;
    return ATL_COMPARE(left->unit, right->unit);
}

static void warn_about_controller(struct atl_machine *machine, const struct atl_machine_disk *disk,
                                  enum atl_machine_bus bus, const char *drive)
{
    if (disk->bus == ATL_MACHINE_NVME)
        atl_machine_warn(machine, "nvme-unsupported", drive, NULL);
    else if (bus != disk->bus ||
             (bus == ATL_MACHINE_SCSI && !keeps_pvscsi(machine, disk) && !is_virtio(disk)))
        atl_machine_warn(machine, "controller-changed", drive, disk->model);
}

static void add_drive(const struct atl_machine_disk *disk, char *drive,
                      Atoll__Storage__V1__ImportMetadata *metadata, struct atl_arena *arena)
{
    auto entry = pb_storage_import_disk_entry_new(arena);
    char **boot = &metadata->create_args->boot;
    entry->key = drive;
    entry->value = pb_storage_import_disk_new(arena);
    pb_storage_import_disk_set_volid(entry->value, disk->file);
    if (disk->size_bytes > 0)
        pb_storage_import_disk_set_size(entry->value, disk->size_bytes);
    pb_storage_import_disk_map_add_entry(metadata->disks, arena, NULL, entry);
    if (disk->file != NULL && metadata->disks->n_entry <= BOOT_DISKS_MAX)
        *boot = *boot != NULL ? atl_arena_format(arena, "%s;%s", *boot, drive)
                              : atl_arena_format(arena, "order=%s", drive);
}

enum atl_code atl_machine_assign_drives(struct atl_machine *machine,
                                        Atoll__Storage__V1__ImportMetadata *metadata, struct atl_error *err)
{
    uint32_t taken[ATL_COUNT(buses)] = {0};
    qsort(machine->disks, machine->disk_count, sizeof *machine->disks, by_address);
    for (size_t i = 0; i < machine->disk_count; i++) {
        const struct atl_machine_disk *disk = &machine->disks[i];
        enum atl_machine_bus bus = choose_bus(machine, disk);
        char *drive = take_drive(disk, &buses[bus], &taken[bus], machine->arena);
        if (drive == NULL) {
            bus = bus == ATL_MACHINE_SCSI ? ATL_MACHINE_SATA : ATL_MACHINE_SCSI;
            drive = take_drive(disk, &buses[bus], &taken[bus], machine->arena);
        }
        if (drive == NULL)
            return atl_fail(err, ATL_E_INVALID, NULL, "the machine has more disks than a VM has drives");
        warn_about_controller(machine, disk, bus, drive);
        add_drive(disk, drive, metadata, machine->arena);
    }
    if (taken[ATL_MACHINE_SCSI] != 0)
        pb_storage_import_settings_set_scsihw(metadata->create_args, choose_scsi_model(machine));
    return ATL_OK;
}
