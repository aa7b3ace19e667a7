/* Disks, drives and their controllers in a domain. */
#include "core/vm/disk_source.h"
#include "core/vm/domxml.h"

#include <stdio.h>
#include <string.h>

#include "core/vm/config.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int LSI_UNITS = 7;
constexpr int SD_OF_SATA = 32;
constexpr int SD_OF_IDE = 40;

/* Maps the API's controller models to libvirt's names. */
static const struct {
    const char *name;
    const char *model;
} scsi_models[] = {
    {"lsi", "lsilogic"},
    {"lsi53c810", "lsilogic"},
    {"virtio-scsi-pci", "virtio-scsi"},
    {"virtio-scsi-single", "virtio-scsi"},
    {"megasas", "lsisas1078"},
    {"pvscsi", "vmpvscsi"},
};

static const char *scsi_hardware(const Atoll__Qemu__V1__Config *config)
{
    if (config->scsihw != NULL)
        return config->scsihw;
    return compute_is_arm(config) ? "virtio-scsi-pci" : "lsi";
}

static const char *scsi_model(const Atoll__Qemu__V1__Config *config)
{
    for (size_t i = 0; i < ATL_COUNT(scsi_models); i++)
        if (strcmp(scsi_models[i].name, scsi_hardware(config)) == 0)
            return scsi_models[i].model;
    return "lsilogic";
}

bool compute_scsi_is_single(const Atoll__Qemu__V1__Config *config)
{
    return strcmp(scsi_hardware(config), "virtio-scsi-single") == 0;
}

bool compute_scsi_is_virtio(const Atoll__Qemu__V1__Config *config)
{
    return strcmp(scsi_model(config), "virtio-scsi") == 0;
}

static void device_letters(const char *prefix, uint32_t index, char target[8])
{
    atl_assert(index < 26 * 27);
    if (index < 26)
        (void)snprintf(target, 8, "%s%c", prefix, (char)('a' + index));
    else
        (void)snprintf(target, 8, "%s%c%c", prefix, (char)('a' + index / 26 - 1), (char)('a' + index % 26));
}

void compute_disk_target(const Atoll__Qemu__V1__Config *config, enum compute_bus bus, uint32_t index,
                         char target[8])
{
    index %= 31;
    switch (bus) {
    case COMPUTE_SCSI:
        device_letters("sd", index, target);
        break;
    case COMPUTE_SATA:
        device_letters("sd", SD_OF_SATA + index, target);
        break;
    case COMPUTE_VIRTIO:
        device_letters("vd", index, target);
        break;
    default:
        if (compute_is_q35(config))
            device_letters("sd", SD_OF_IDE + index, target);
        else
            device_letters("hd", index, target);
        break;
    }
}

bool compute_drive_wants_iothread(const Atoll__Qemu__V1__Config *config, const struct compute_drive *item)
{
    if (!item->drive->has_iothread || !item->drive->iothread)
        return false;
    return item->bus == COMPUTE_VIRTIO || (item->bus == COMPUTE_SCSI && compute_scsi_is_single(config));
}

/* The iothread of a drive, from 1; 0: it has none. */
static uint32_t iothread_of(const struct compute_guest *guest, enum compute_bus bus, uint32_t index)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(guest->config, guest->arena, &count);
    uint32_t number = 0;
    for (size_t i = 0; i < count; i++) {
        if (!compute_drive_wants_iothread(guest->config, &drives[i]))
            continue;
        number++;
        if (drives[i].bus == bus && drives[i].index == index)
            return guest->iothread > 0 ? guest->iothread : number;
    }
    return 0;
}

uint32_t compute_iothreads(const struct compute_guest *guest)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(guest->config, guest->arena, &count);
    uint32_t number = 0;
    for (size_t i = 0; i < count; i++)
        number += compute_drive_wants_iothread(guest->config, &drives[i]);
    return number;
}

/* --- one disk ---------------------------------------------------------------------------------------------
 */

static const struct compute_volume *find_volume(const struct compute_guest *guest, const char *name)
{
    return ATL_FIND(guest->machine->volumes, guest->machine->volume_count, name, name);
}

static const char *disk_cache(const Atoll__Qemu__V1__Drive *drive, const struct compute_volume *volume)
{
    const char *cache = drive->cache ?: "none";
    if (volume->no_direct && strcmp(cache, "none") == 0)
        return "writeback";
    if (volume->no_direct && strcmp(cache, "directsync") == 0)
        return "writethrough";
    return cache;
}

static bool wants_discard(const Atoll__Qemu__V1__Drive *drive)
{
    return atl_text_is(drive->discard, "on");
}

static const char *disk_io(const struct compute_guest *guest, const Atoll__Qemu__V1__Drive *drive,
                           const struct compute_volume *volume, const char *cache)
{
    const bool direct = strcmp(cache, "none") == 0 || strcmp(cache, "directsync") == 0;
    if (drive->aio != NULL && strcmp(drive->aio, "native") == 0 && !direct)
        return "threads"; /* QEMU refuses native without O_DIRECT */
    const bool gets_holes = volume->medium == COMPUTE_ALLOCATED_FILE && wants_discard(drive);
    return drive->aio
               ?: compute_qemu_choose_aio(&guest->machine->qemu,
                                          gets_holes ? COMPUTE_SPARSE_FILE : volume->medium, direct);
}

/* With `snapshot`, libvirt puts a qcow2 image over the volume. */
static const char *disk_zeroes(const struct compute_guest *guest, const Atoll__Qemu__V1__Drive *drive,
                               const struct compute_volume *volume)
{
    if (drive->has_detect_zeroes && !drive->detect_zeroes)
        return "off";
    return compute_qemu_choose_zeroes(&guest->machine->qemu, drive->snapshot ? "qcow2" : volume->format,
                                      wants_discard(drive));
}

static void disk_driver(const struct compute_guest *guest, const struct compute_drive *item,
                        const struct compute_volume *volume, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    compute_xml_begin(xml, "driver");
    compute_xml_attr(xml, "name", "qemu");
    if (compute_drive_is_cdrom(drive)) {
        compute_xml_attr(xml, "type", compute_drive_is_cloudinit(drive) ? volume->format : "raw");
        compute_xml_end(xml);
        return;
    }
    const char *cache = disk_cache(drive, volume);
    const char *werror = drive->werror;
    if (werror != NULL && strcmp(werror, "enospc") == 0)
        werror = "enospace";
    const char *rerror = drive->rerror;
    const struct compute_backing *backing = guest->machine->backing;
    if (backing != NULL && backing->pauses_on_error && compute_list_has(backing->drives, item->name))
        werror = rerror = "stop";
    /* A server reports a full pool as any other error, for which QEMU would not pause the guest. */
    if (werror == NULL && volume->network != NULL && strcmp(volume->network->protocol, "iscsi") == 0) {
        werror = "stop";
        rerror = rerror ?: "report";
    }
    compute_xml_attr(xml, "type", volume->format);
    compute_xml_attr(xml, "cache", cache);
    compute_xml_attr(xml, "error_policy", werror);
    compute_xml_attr(xml, "rerror_policy", rerror);
    compute_xml_attr(xml, "io", disk_io(guest, drive, volume, cache));
    compute_xml_attr(xml, "discard", wants_discard(drive) ? "unmap" : "ignore");
    compute_xml_attr(xml, "detect_zeroes", disk_zeroes(guest, drive, volume));
    uint32_t iothread = item->bus == COMPUTE_VIRTIO ? iothread_of(guest, item->bus, item->index) : 0;
    if (iothread > 0)
        compute_xml_attr_uint(xml, "iothread", iothread);
    if (item->bus == COMPUTE_VIRTIO && drive->has_queues && drive->queues > 0)
        compute_xml_attr_uint(xml, "queues", (uint64_t)drive->queues);
    compute_xml_end(xml);
}

static uint64_t bytes_limit(bool has_bytes, int64_t bytes, bool has_mb, double mb)
{
    if (has_mb && mb > 0 && mb < 1e12)
        return (uint64_t)(mb * 1048576.0);
    return has_bytes && bytes > 0 ? (uint64_t)bytes : 0;
}

static uint64_t plain_limit(bool has, int64_t value)
{
    return has && value > 0 ? (uint64_t)value : 0;
}

void compute_disk_limits(const Atoll__Qemu__V1__Drive *drive,
                         struct compute_disk_limit ret_limits[COMPUTE_DISK_LIMITS])
{
    const Atoll__Qemu__V1__Drive *d = drive;
    uint64_t burst = bytes_limit(false, 0, d->has_mbps_max, d->mbps_max);
    uint64_t burst_rd = bytes_limit(false, 0, d->has_mbps_rd_max, d->mbps_rd_max);
    uint64_t burst_wr = bytes_limit(false, 0, d->has_mbps_wr_max, d->mbps_wr_max);
    uint64_t ops = plain_limit(d->has_iops_max, d->iops_max);
    uint64_t ops_rd = plain_limit(d->has_iops_rd_max, d->iops_rd_max);
    uint64_t ops_wr = plain_limit(d->has_iops_wr_max, d->iops_wr_max);
    const struct compute_disk_limit limits[COMPUTE_DISK_LIMITS] = {
        {"total_bytes_sec", bytes_limit(d->has_bps, d->bps, d->has_mbps, d->mbps)},
        {"read_bytes_sec", bytes_limit(d->has_bps_rd, d->bps_rd, d->has_mbps_rd, d->mbps_rd)},
        {"write_bytes_sec", bytes_limit(d->has_bps_wr, d->bps_wr, d->has_mbps_wr, d->mbps_wr)},
        {"total_iops_sec", plain_limit(d->has_iops, d->iops)},
        {"read_iops_sec", plain_limit(d->has_iops_rd, d->iops_rd)},
        {"write_iops_sec", plain_limit(d->has_iops_wr, d->iops_wr)},
        {"total_bytes_sec_max", burst},
        {"read_bytes_sec_max", burst_rd},
        {"write_bytes_sec_max", burst_wr},
        {"total_iops_sec_max", ops},
        {"read_iops_sec_max", ops_rd},
        {"write_iops_sec_max", ops_wr},
        {"total_bytes_sec_max_length", burst ? plain_limit(d->has_bps_max_length, d->bps_max_length) : 0},
        {"read_bytes_sec_max_length",
         burst_rd ? plain_limit(d->has_bps_rd_max_length, d->bps_rd_max_length) : 0},
        {"write_bytes_sec_max_length",
         burst_wr ? plain_limit(d->has_bps_wr_max_length, d->bps_wr_max_length) : 0},
        {"total_iops_sec_max_length", ops ? plain_limit(d->has_iops_max_length, d->iops_max_length) : 0},
        {"read_iops_sec_max_length",
         ops_rd ? plain_limit(d->has_iops_rd_max_length, d->iops_rd_max_length) : 0},
        {"write_iops_sec_max_length",
         ops_wr ? plain_limit(d->has_iops_wr_max_length, d->iops_wr_max_length) : 0},
    };
    memcpy(ret_limits, limits, sizeof limits);
}

static void disk_limits(const Atoll__Qemu__V1__Drive *drive, struct compute_xml *xml)
{
    struct compute_disk_limit limits[COMPUTE_DISK_LIMITS];
    compute_disk_limits(drive, limits);
    bool begun = false;
    for (size_t i = 0; i < ATL_COUNT(limits); i++) {
        if (limits[i].value == 0)
            continue;
        if (!begun)
            compute_xml_begin(xml, "iotune");
        begun = true;
        compute_xml_element_uint(xml, limits[i].name, limits[i].value);
    }
    if (begun)
        compute_xml_end(xml);
}

static const char *disk_bus(const Atoll__Qemu__V1__Config *config, enum compute_bus bus)
{
    if (bus == COMPUTE_IDE && compute_is_q35(config))
        return "sata"; /* q35 has no IDE; use its first AHCI controller */
    return compute_bus_to_text(bus);
}

static void disk_address(const struct compute_guest *guest, const struct compute_drive *item,
                         struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    uint32_t controller = 0;
    uint32_t bus = 0;
    uint32_t target = 0;
    uint32_t unit = item->index;
    const bool has_own_lun = (compute_has_pve_hardware(config) && compute_scsi_is_virtio(config)) ||
                             (compute_has_hardware_3(config) && atl_text_is(config->scsihw, "megasas"));
    if (item->bus == COMPUTE_VIRTIO) {
        compute_xml_pci_address(config, COMPUTE_PCI_VIRTIO, item->index, xml);
        return;
    }
    if (item->bus == COMPUTE_IDE && !compute_is_q35(config)) {
        bus = item->index / 2;
        unit = item->index % 2;
    } else if (item->bus == COMPUTE_IDE && compute_has_pve_hardware(config)) {
        unit = item->index / 2 + item->index % 2 * 2; /* the masters come first */
    } else if (item->bus == COMPUTE_SATA) {
        controller = compute_is_q35(config) ? 1 : 0;
    } else if (item->bus == COMPUTE_SCSI && compute_scsi_is_single(config)) {
        controller = item->index;
        unit = has_own_lun ? item->index : 0;
    } else if (item->bus == COMPUTE_SCSI && strcmp(scsi_model(config), "lsilogic") == 0) {
        controller = item->index / LSI_UNITS;
        unit = item->index % LSI_UNITS;
    } else if (item->bus == COMPUTE_SCSI && !has_own_lun) {
        target = item->index;
        unit = 0;
    }
    compute_xml_begin(xml, "address");
    compute_xml_attr(xml, "type", "drive");
    compute_xml_attr_uint(xml, "controller", controller);
    compute_xml_attr_uint(xml, "bus", bus);
    compute_xml_attr_uint(xml, "target", target);
    compute_xml_attr_uint(xml, "unit", unit);
    compute_xml_end(xml);
}

static void disk_source(const Atoll__Qemu__V1__Drive *drive, const struct compute_volume *volume,
                        struct compute_xml *xml)
{
    if (volume->path == NULL || (drive->file != NULL && strcmp(drive->file, "none") == 0))
        return; /* a drive without a medium */
    compute_disk_source_write(
        volume, volume->shared && !compute_drive_is_cdrom(drive) && !compute_drive_is_content(drive), xml);
    compute_disk_layers_write(volume, xml);
}

static const struct compute_volume *find_overlay(const struct compute_guest *guest, const char *name)
{
    const struct compute_backing *backing = guest->machine->backing;
    for (size_t i = 0; backing != NULL && i < backing->overlay_count; i++)
        if (strcmp(backing->overlays[i].name, name) == 0)
            return &backing->overlays[i];
    return NULL;
}

static void disk_backing(const struct compute_guest *guest, const char *name, struct compute_xml *xml)
{
    const struct compute_backing *backing = guest->machine->backing;
    if (backing == NULL || (!compute_list_has(backing->drives, name) && find_overlay(guest, name) == NULL))
        return;
    compute_xml_begin(xml, "backingStore");
    compute_xml_attr(xml, "type", "network");
    compute_xml_empty(xml, "format", "type", "raw", NULL);
    compute_xml_begin(xml, "source");
    compute_xml_attr(xml, "protocol", "nbd");
    compute_xml_attr(xml, "name", atl_arena_format(guest->arena, "drive-%s", name));
    compute_xml_empty(xml, "host", "transport", "unix", "socket", backing->socket, NULL);
    compute_xml_end(xml);
    compute_xml_empty(xml, "backingStore", NULL);
    compute_xml_end(xml);
}

static void disk_names(const struct compute_guest *guest, const struct compute_drive *item,
                       struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    if (drive->serial != NULL)
        compute_xml_element(xml, "serial", compute_url_decode(drive->serial, guest->arena));
    else if (item->bus == COMPUTE_SCSI && !drive->scsiblock && compute_has_pve_hardware(guest->config))
        /* libvirt makes it the disk's identifier. An override of device_id would miss hotplugged disks. */
        compute_xml_element(xml, "serial", atl_arena_format(guest->arena, "drive-%s", item->name));
    if (drive->wwn != NULL && strlen(drive->wwn) > 2 && item->bus != COMPUTE_VIRTIO)
        compute_xml_element(xml, "wwn", drive->wwn + 2);
    if (item->bus == COMPUTE_SCSI && !compute_drive_is_cdrom(drive)) {
        compute_xml_element(xml, "vendor", drive->vendor);
        compute_xml_element(xml, "product", drive->product);
    }
}

static void disk_xml(const struct compute_guest *guest, const struct compute_drive *item, uint32_t boot,
                     struct compute_xml *xml)
{
    static const struct compute_volume nothing = {.format = "raw"};
    const struct compute_volume *volume = find_volume(guest, item->name);
    if (volume == NULL)
        volume = &nothing;
    const struct compute_volume *overlay = find_overlay(guest, item->name);
    struct compute_volume tuned = *volume; /* the driver's settings outlast an overlay */
    if (overlay != NULL) {
        tuned.format = overlay->format;
        tuned.medium = COMPUTE_NETWORK_DISK; /* its `threads` suit both the overlay and the volume */
        tuned.no_direct = tuned.no_direct || overlay->no_direct;
        volume = overlay;
    }
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    bool cdrom = compute_drive_is_cdrom(drive);
    char target[8];
    char alias[20];
    compute_disk_target(guest->config, item->bus, item->index, target);
    (void)snprintf(alias, sizeof alias, "ua-%s", item->name);
    compute_xml_begin(xml, "disk");
    compute_xml_attr(xml, "type", compute_disk_source_type(volume));
    const char *device = drive->scsiblock && volume->block ? "lun" : "disk";
    compute_xml_attr(xml, "device", cdrom ? "cdrom" : device);
    if (!cdrom && drive->has_snapshot && drive->snapshot)
        compute_xml_attr(xml, "snapshot", "no");
    disk_driver(guest, item, &tuned, xml);
    disk_source(drive, volume, xml);
    disk_backing(guest, item->name, xml);
    compute_xml_begin(xml, "target");
    compute_xml_attr(xml, "dev", target);
    compute_xml_attr(xml, "bus", disk_bus(guest->config, item->bus));
    if (drive->has_ssd && drive->ssd && item->bus != COMPUTE_VIRTIO)
        compute_xml_attr_uint(xml, "rotation_rate", 1);
    compute_xml_end(xml);
    if (!cdrom)
        disk_limits(drive, xml);
    if (cdrom || (drive->has_ro && drive->ro))
        compute_xml_empty(xml, "readonly", NULL);
    if (!cdrom && drive->has_snapshot && drive->snapshot)
        compute_xml_empty(xml, "transient", NULL);
    disk_names(guest, item, xml);
    if (boot > 0) {
        compute_xml_begin(xml, "boot");
        compute_xml_attr_uint(xml, "order", boot);
        compute_xml_end(xml);
    }
    compute_xml_empty(xml, "alias", "name", alias, NULL);
    disk_address(guest, item, xml);
    compute_xml_end(xml);
}

bool compute_drive_has_overlay(const Atoll__Qemu__V1__Config *config, const struct compute_drive *item)
{
    return compute_has_pve_hardware(config) && (item->bus == COMPUTE_IDE || item->bus == COMPUTE_SATA) &&
           compute_drive_is_content(item->drive) && atl_text_is(item->drive->media, "disk");
}

void compute_disk_xml(const struct compute_guest *guest, const struct compute_drive *item, uint32_t boot,
                      struct compute_xml *xml)
{
    Atoll__Qemu__V1__Drive drive = *item->drive;
    struct compute_drive shown = *item;
    shown.drive = &drive;
    if (compute_drive_has_overlay(guest->config, item)) {
        drive.has_snapshot = drive.snapshot = true;
    } else if (compute_drive_is_content(&drive)) {
        drive.has_ro = drive.ro = true;
        drive.has_snapshot = drive.has_ssd = false;
        if (item->bus == COMPUTE_IDE || item->bus == COMPUTE_SATA) /* these buses have no read-only disks */
            drive.media = atl_arena_strdup(guest->arena, "cdrom");
    }
    disk_xml(guest, &shown, boot, xml);
}

void compute_domain_retune(struct atl_xml *domain, const struct compute_guest *guest)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(guest->config, guest->arena, &count);
    for (const struct compute_drive *item = drives; item < drives + count; item++) {
        const struct compute_volume *volume = find_volume(guest, item->name);
        const char *cache = compute_domain_driver_value(domain, item->name, "cache");
        if (volume == NULL || cache == NULL)
            continue;
        compute_domain_set_driver_value(domain, item->name, "io", disk_io(guest, item->drive, volume, cache),
                                        guest->arena);
        compute_domain_set_driver_value(domain, item->name, "detect_zeroes",
                                        disk_zeroes(guest, item->drive, volume), guest->arena);
    }
}

/* --- controllers and all disks ----------------------------------------------------------------------------
 */

static void begin_controller(struct compute_xml *xml, const char *type, uint32_t index, const char *model)
{
    compute_xml_begin(xml, "controller");
    compute_xml_attr(xml, "type", type);
    compute_xml_attr_uint(xml, "index", index);
    compute_xml_attr(xml, "model", model);
}

void compute_scsi_controller_xml(const struct compute_guest *guest, uint32_t index, struct compute_xml *xml)
{
    begin_controller(xml, "scsi", index, scsi_model(guest->config));
    if (compute_scsi_is_single(guest->config)) {
        char name[16];
        (void)snprintf(name, sizeof name, "scsi%u", (unsigned int)index);
        const Atoll__Qemu__V1__Drive *drive = compute_drive_find(guest->config, name);
        uint32_t iothread = iothread_of(guest, COMPUTE_SCSI, index);
        uint64_t queues =
            drive != NULL && drive->has_queues && drive->queues > 0 ? (uint64_t)drive->queues : 0;
        if (iothread > 0 || queues > 0) {
            compute_xml_begin(xml, "driver");
            if (iothread > 0)
                compute_xml_attr_uint(xml, "iothread", iothread);
            if (queues > 0)
                compute_xml_attr_uint(xml, "queues", queues);
            compute_xml_end(xml);
        }
    }
    compute_xml_pci_address(guest->config,
                            compute_scsi_is_single(guest->config) ? COMPUTE_PCI_SINGLE : COMPUTE_PCI_SCSI,
                            index, xml);
    compute_xml_end(xml);
}

/* Writes all controllers up to the highest index, because libvirt would fill gaps with another model. */
static void scsi_controllers(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    uint32_t count =
        config->scsihw != NULL && compute_scsi_is_virtio(config) && !compute_scsi_is_single(config) ? 1 : 0;
    for (size_t i = 0; i < config->n_scsi; i++) {
        uint32_t index = config->scsi[i]->index % 31;
        uint32_t need = 1;
        if (compute_scsi_is_single(config))
            need = index + 1;
        else if (strcmp(scsi_model(config), "lsilogic") == 0)
            need = index / LSI_UNITS + 1;
        if (need > count)
            count = need;
    }
    for (uint32_t i = 0; i < count; i++)
        compute_scsi_controller_xml(guest, i, xml);
}

void compute_xml_storage(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    const char *names[COMPUTE_BOOT_MAX];
    size_t boot_count = compute_boot_order(config, guest->arena, names);
    scsi_controllers(guest, xml);
    if (config->n_sata > 0 && compute_is_q35(config)) {
        begin_controller(xml, "sata", 0, NULL);
        compute_xml_end(xml);
    }
    if (config->n_sata > 0) {
        begin_controller(xml, "sata", compute_is_q35(config) ? 1 : 0, NULL);
        compute_xml_pci_address(config, COMPUTE_PCI_SATA, 0, xml);
        compute_xml_end(xml);
    }
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, guest->arena, &count);
    for (size_t i = 0; i < count; i++) {
        uint32_t boot = 0;
        for (size_t k = 0; k < boot_count; k++)
            if (strcmp(names[k], drives[i].name) == 0)
                boot = (uint32_t)k + 1;
        compute_disk_xml(guest, &drives[i], boot, xml);
    }
}
