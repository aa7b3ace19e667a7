/* Checks a VM configuration for conflicts between settings. */
#include <stdio.h>
#include <string.h>

#include "core/guest/ports.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "pure/base/text.h"

static void reject_drive_option(struct atl_errors *errors, const struct compute_drive *item, bool given,
                                const char *option)
{
    if (given)
        atl_errors_add(errors, item->name,
                       ATL_CODED("bus-option", "'%s' is not supported on the %s bus; remove it"), option,
                       compute_bus_to_text(item->bus));
}

static void check_bus(const struct compute_drive *item, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    bool ata = item->bus == COMPUTE_IDE || item->bus == COMPUTE_SATA;
    bool scsi = item->bus == COMPUTE_SCSI;
    bool virtio = item->bus == COMPUTE_VIRTIO;
    reject_drive_option(errors, item, ata && drive->has_iothread, "iothread");
    reject_drive_option(errors, item, ata && drive->has_queues, "queues");
    reject_drive_option(errors, item, ata && drive->has_ro, "ro");
    reject_drive_option(errors, item, virtio && drive->has_ssd, "ssd");
    reject_drive_option(errors, item, virtio && drive->wwn != NULL, "wwn");
    reject_drive_option(errors, item, virtio && compute_drive_is_cdrom(drive), "media=cdrom");
    reject_drive_option(errors, item, !scsi && drive->has_scsiblock, "scsiblock");
    reject_drive_option(errors, item, !scsi && drive->vendor != NULL, "vendor");
    reject_drive_option(errors, item, !scsi && drive->product != NULL, "product");
    reject_drive_option(errors, item, !ata && drive->model != NULL, "model");
    reject_drive_option(errors, item, scsi && drive->has_queues && drive->queues > 256, "queues");
}

static bool has_mixed_limits(bool total, bool read, bool write)
{
    return total && (read || write);
}

static void check_limits(const struct compute_drive *item, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Drive *d = item->drive;
    bool bytes = has_mixed_limits((d->has_bps && d->bps > 0) || (d->has_mbps && d->mbps > 0),
                                  (d->has_bps_rd && d->bps_rd > 0) || (d->has_mbps_rd && d->mbps_rd > 0),
                                  (d->has_bps_wr && d->bps_wr > 0) || (d->has_mbps_wr && d->mbps_wr > 0));
    bool operations = has_mixed_limits(d->has_iops && d->iops > 0, d->has_iops_rd && d->iops_rd > 0,
                                       d->has_iops_wr && d->iops_wr > 0);
    if (bytes || operations)
        atl_errors_add(
            errors, item->name,
            ATL_CODED("limit-total", "a total limit cannot be combined with a read or write limit"));
    const double rates[] = {d->mbps, d->mbps_rd, d->mbps_wr, d->mbps_max, d->mbps_rd_max, d->mbps_wr_max};
    for (size_t i = 0; i < ATL_COUNT(rates); i++)
        if (rates[i] < 0 || rates[i] > 1e9)
            atl_errors_add(errors, item->name, "a limit in MB/s must be between 0 and 1000000000");
}

/* True if libvirt accepts the serial number after URL decoding. */
static bool is_valid_serial(const char *text)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789 _.+-";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *serial = compute_url_decode(text, &arena);
    return serial[strspn(serial, allowed)] == '\0';
}

static void check_drive(const struct compute_drive *item, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    struct compute_new_volume fresh = {0};
    if (drive->file == NULL) {
        atl_errors_add(errors, item->name,
                       ATL_CODED("drive-no-volume",
                                 "no volume given; write STORAGE:SIZE, a volume id, or none,media=cdrom"));
        return;
    }
    check_bus(item, errors);
    check_limits(item, errors);
    bool empty = strcmp(drive->file, "none") == 0 || strcmp(drive->file, "cdrom") == 0;
    if (empty && !compute_drive_is_cdrom(drive))
        atl_errors_add(errors, item->name, "'%s' is for CD drives: add media=cdrom, or name a volume",
                       drive->file);
    bool direct =
        drive->cache == NULL || strcmp(drive->cache, "none") == 0 || strcmp(drive->cache, "directsync") == 0;
    if (drive->aio != NULL && strcmp(drive->aio, "native") == 0 && !direct)
        atl_errors_add(errors, item->name,
                       ATL_CODED("aio-native", "aio=native needs cache=none or cache=directsync"));
    bool is_new = compute_drive_is_new(drive, &fresh);
    if (drive->import_from != NULL && (!is_new || fresh.size_bytes != 0 || fresh.cloudinit))
        atl_errors_add(errors, item->name,
                       "import-from needs a new volume of size 0, as in STORAGE:0,import-from=X");
    if (is_new && fresh.size_bytes == 0 && !fresh.cloudinit && drive->import_from == NULL)
        atl_errors_add(errors, item->name,
                       ATL_CODED("volume-size-zero", "the size of a new volume must be larger than 0"));
    if (is_new && !fresh.cloudinit && compute_drive_is_cdrom(drive))
        atl_errors_add(errors, item->name,
                       ATL_CODED("cd-needs-image", "a CD drive needs an image, not a new volume"));
    if (drive->serial != NULL && !is_valid_serial(drive->serial))
        atl_errors_add(errors, item->name,
                       ATL_CODED("serial-letters",
                                 "a serial number may contain only letters, digits, spaces and _ . + -"));
    if (drive->scsiblock && !atl_text_begins(drive->file, "/dev/"))
        atl_errors_add(errors, item->name, "scsiblock needs a SCSI device of the host, such as /dev/sdb");
}

static void check_drives(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    size_t cloudinit = 0;
    const struct compute_drive *drives = compute_drives(config, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        check_drive(&drives[i], errors);
        if (!compute_drive_is_cloudinit(drives[i].drive))
            continue;
        if (++cloudinit > 1)
            atl_errors_add(errors, drives[i].name,
                           ATL_CODED("one-cloud-init", "only one cloud-init drive is allowed"));
    }
}

static void check_net(const Atoll__Qemu__V1__Net *net, const char *name, struct atl_errors *errors)
{
    bool virtio = strcmp(net->model, "virtio") == 0;
    if (net->has_mtu && net->mtu != 1 && (net->mtu < 576 || net->mtu > 65520))
        atl_errors_add(
            errors, name,
            ATL_CODED("mtu-range", "mtu must be 1 (use the MTU of the bridge) or between 576 and 65520"));
    if (!compute_trunks_ok(net->trunks))
        atl_errors_add(errors, name,
                       ATL_CODED("vm-trunks-range", "trunks must be VLANs from 1 to 4094, such as 10;20-29"));
    if (net->has_queues && net->queues > 1 && !virtio)
        atl_errors_add(errors, name, ATL_CODED("queues-virtio", "queues requires the model virtio"));
    if (net->host_tunnel && !virtio)
        atl_errors_add(errors, name, "host-tunnel requires the model virtio");
    unsigned int first = 0;
    if (net->macaddr != NULL && sscanf(net->macaddr, "%2x", &first) == 1 && (first & 1) != 0)
        atl_errors_add(errors, name,
                       ATL_CODED("mac-multicast", "'%s' is a multicast address; use a unicast address"),
                       net->macaddr);
}

static void check_nets(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        char name[16];
        (void)snprintf(name, sizeof name, "net%" PRIu32, config->net[i]->index);
        if (net == NULL || net->model == NULL)
            atl_errors_add(errors, name, "no model given; example: virtio,bridge=vmbr0");
        else
            check_net(net, name, errors);
    }
}

void compute_config_check_boot(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    if (config->boot == NULL || config->boot->order == NULL)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const char *at = config->boot->order; *at != '\0';) {
        size_t length = strcspn(at, ";, ");
        const char *name = atl_arena_strndup(&arena, at, length);
        bool other = atl_text_begins(name, "usb") || atl_text_begins(name, "hostpci");
        if (length > 0 && !other && !compute_setting_given(config, name))
            atl_errors_add(errors, "boot",
                           ATL_CODED("boot-device-absent", "invalid bootorder: device '%s' does not exist"),
                           name);
        at += length;
        at += strspn(at, ";, ");
    }
}

static void check_sizes(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    int64_t memory = (int64_t)compute_memory_mib(config);
    if (memory > 16 * 1024 * 1024)
        atl_errors_add(errors, "memory", "must be at most 16777216 MiB");
    if (config->has_balloon && config->balloon > memory)
        atl_errors_add(errors, "balloon",
                       ATL_CODED("balloon-range", "value must be no more than the memory (%" PRId64 " MiB)"),
                       memory);
    int64_t sockets = config->has_sockets ? config->sockets : 1;
    int64_t cores = config->has_cores ? config->cores : 1;
    if (sockets > 64)
        atl_errors_add(errors, "sockets", "must be between 1 and 64");
    if (cores > 4096 || sockets * cores > 4096)
        atl_errors_add(errors, "cores",
                       ATL_CODED("cpu-count-max", "sockets times cores must be at most 4096"));
    else if (config->has_vcpus && config->vcpus > sockets * cores)
        atl_errors_add(errors, "vcpus",
                       ATL_CODED("vcpus-range", "must be no more than sockets times cores (%" PRId64 ")"),
                       sockets * cores);
}

static void check_agent(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    if (!compute_agent_uses_isa(config))
        return;
    if (compute_is_arm(config))
        atl_errors_add(errors, "agent", "arch=aarch64 has no ISA bus; use type=virtio");
    else if (compute_free_serial_port(config) == COMPUTE_SERIAL_PORTS)
        atl_errors_add(errors, "agent", "type=isa needs a free port, but serial0 to serial3 are all in use");
}

static void check_numa(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    double sum = 0;
    for (size_t i = 0; i < config->n_numa_node; i++)
        if (config->numa_node[i]->value != NULL)
            sum += config->numa_node[i]->value->memory;
    bool on = config->has_numa && config->numa && config->n_numa_node > 0;
    if (on && sum != (double)compute_memory_mib(config))
        atl_errors_add(
            errors, "numa",
            ATL_CODED("numa-memory", "the memory of the NUMA nodes must add up to the memory of the guest"));
}

enum atl_code compute_config_check(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    atl_assert(errors != NULL);
    size_t before = errors->count;
    check_drives(config, errors);
    check_nets(config, errors);
    check_sizes(config, errors);
    check_numa(config, errors);
    check_agent(config, errors);
    compute_config_check_devices(config, errors);
    return errors->count == before ? ATL_OK : ATL_E_INVALID;
}
