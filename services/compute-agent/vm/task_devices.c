/* Finds and prepares the firmware and the host devices of a VM. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/hardware/catalog.h"
#include "core/vm/efi_store.h"
#include "io/fs.h"
#include "pure/access/acl.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "tree/txn.h"
#include "vm/hardware/host.h"
#include "vm/task.h"

char *compute_vm_note_path(const char *run_dir, uint32_t vmid, const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/qemu/%" PRIu32 ".%s", run_dir, vmid, name);
}

/* --- lookup --- */

struct search {
    struct compute_vm_task *worker;
    struct compute_host_device *devices;
    size_t count;
    const char *name; /* the setting that is being looked up */
};

enum atl_code compute_vm_read_catalog(struct compute_vm_task *worker, enum compute_catalog_kind kind,
                                      struct compute_catalog *ret_catalog, struct atl_error *err)
{
    struct atl_file file = {0};
    enum atl_code code =
        atl_store_get_wait(worker->bus, compute_catalog_type(kind)->path, &worker->arena, &file, err);
    *ret_catalog = compute_catalog_read(kind, code == ATL_OK ? file.bytes : "", &worker->arena);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

/* Only one process can open an IOMMU group. */
static bool is_in_use(const char *address, struct atl_arena *arena)
{
    const char *group = atl_arena_format(arena, "/dev/vfio/%" PRId64, compute_host_iommu_group(address));
    ATL_CLOSE_AT_EXIT int fd = open(group, O_RDWR | O_CLOEXEC);
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return fd < 0 && errno == EBUSY;
}

/* Rates a PCI device of a mapping. */
static int rate_pci(const struct search *search, const char *found, const char *mdev)
{
    struct atl_arena *arena = &search->worker->arena;
    const char *address = compute_host_pci_first(found, arena);
    if (mdev != NULL) {
        const char *types = atl_arena_format(arena, COMPUTE_PCI_DEVICES "/%s/mdev_supported_types", address);
        return compute_host_number(types, mdev, "available_instances") > 0 ? 2 : 1;
    }
    for (size_t i = 0; i < search->count; i++)
        if (compute_list_has(search->devices[i].source, address))
            return 0;
    return is_in_use(address, arena) ? 1 : 2;
}

static enum atl_code find_mapped(const struct search *search, enum compute_catalog_kind kind, const char *id,
                                 const char *mdev, const char **ret_found, struct atl_error *err)
{
    struct compute_vm_task *worker = search->worker;
    struct compute_catalog catalog;
    ATL_TRY(compute_vm_read_catalog(worker, kind, &catalog, err));
    const struct compute_catalog_entry *entry = compute_catalog_find(&catalog, id, err);
    if (entry == NULL)
        return ATL_E_ABSENT;
    size_t count = 0;
    const struct compute_place *places = compute_catalog_places(&catalog, entry, worker->spec->node, &count);
    int best = 0;
    (void)atl_fail(err, ATL_E_ABSENT, NULL, "%s '%s' has no %sentry for node '%s'",
                   compute_catalog_type(kind)->title, id, count > 0 ? "free " : "", worker->spec->node);
    for (size_t i = 0; i < count; i++) {
        const char *found = "";
        if (compute_host_find_place(kind, &places[i], &worker->arena, &found, err) != ATL_OK)
            continue;
        int rating = kind == COMPUTE_PCI ? rate_pci(search, found, mdev) : 1;
        if (rating > best) {
            best = rating;
            *ret_found = found;
        }
    }
    return best > 0 ? ATL_OK : ATL_E_ABSENT;
}

static enum atl_code find_pci(const struct search *search, const Atoll__Qemu__V1__Hostpci *pci,
                              const char **ret_found, struct atl_error *err)
{
    struct atl_arena *arena = &search->worker->arena;
    if (pci->mapping != NULL)
        ATL_TRY(find_mapped(search, COMPUTE_PCI, pci->mapping, pci->mdev, ret_found, err));
    else
        ATL_TRY(compute_host_find_pci(pci->host, arena, ret_found, err));
    const char *address = compute_host_pci_first(*ret_found, arena);
    if (pci->mdev != NULL)
        *ret_found = address;
    else if (compute_host_iommu_group(address) < 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "PCI device %s is in no IOMMU group; enable the IOMMU in the firmware and the kernel",
                        address);
    return ATL_OK;
}

static enum atl_code find_usb(const struct search *search, const Atoll__Qemu__V1__Usb *usb,
                              const char **ret_found, struct atl_error *err)
{
    struct compute_vm_task *worker = search->worker;
    struct compute_catalog mappings = {.kind = COMPUTE_USB, .arena = &worker->arena};
    if (usb->mapping != NULL)
        ATL_TRY(compute_vm_read_catalog(worker, COMPUTE_USB, &mappings, err));
    const enum atl_code code = compute_host_find_usb_of(usb, &mappings, worker->spec->node, ret_found, err);
    if (code != ATL_E_ABSENT || !search->worker->is_starting)
        return code;
    compute_guest_notice(&search->worker->guest,
                         "%s: %s, so the VM starts without it, and gets it when it is plugged in",
                         search->name, err->text);
    return ATL_OK;
}

/* Starts the lookup of a slot, and returns the place for its result. */
static const char **begin_slot(struct search *search, const char *prefix, uint32_t index)
{
    search->name = atl_arena_format(&search->worker->arena, "%s%" PRIu32, prefix, index);
    search->devices[search->count] = (struct compute_host_device){search->name, ""};
    return &search->devices[search->count++].source;
}

/* Takes the result of the lookup that has just ended, and names its setting in the error. */
static enum atl_code end_slot(const struct search *search, enum atl_code code, struct atl_error *err)
{
    if (code == ATL_OK || compute_guest_assumes(&search->worker->guest, search->name))
        return ATL_OK;
    const struct atl_error cause = *err;
    (void)atl_fail_at(err, code, search->name, search->name, cause.text, cause.coding);
    return compute_guest_pass(&search->worker->guest, code, err);
}

static enum atl_code find_slots(struct search *search, const Atoll__Qemu__V1__Config *config,
                                struct atl_error *err)
{
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const char **found = begin_slot(search, "hostpci", config->hostpci[i]->index);
        ATL_TRY(end_slot(search, find_pci(search, config->hostpci[i]->value, found, err), err));
    }
    for (size_t i = 0; i < config->n_usb; i++) {
        if (compute_usb_is_spice(config->usb[i]->value))
            continue;
        const char **found = begin_slot(search, "usb", config->usb[i]->index);
        ATL_TRY(end_slot(search, find_usb(search, config->usb[i]->value, found, err), err));
    }
    for (size_t i = 0; i < config->n_virtiofs; i++) {
        const char **found = begin_slot(search, "virtiofs", config->virtiofs[i]->index);
        ATL_TRY(end_slot(
            search, find_mapped(search, COMPUTE_DIR, config->virtiofs[i]->value->dirid, NULL, found, err),
            err));
    }
    return ATL_OK;
}

static enum atl_code find_custom_cpu(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                     struct compute_machine *machine, struct atl_error *err)
{
    struct compute_catalog models;
    struct atl_error error = {0};
    if (!compute_cpu_is_custom(config->cpu))
        return ATL_OK;
    if (compute_guest_assumes(&worker->guest, "cpu")) { /* the import brings the model */
        machine->custom_cpu = pb_qemu_cpu_new(&worker->arena);
        return ATL_OK;
    }
    enum atl_code code = compute_vm_read_catalog(worker, COMPUTE_CPU_MODELS, &models, &error);
    if (code == ATL_OK)
        code = compute_cpu_resolve(&models, config->cpu, &machine->custom_cpu, &error);
    return code == ATL_OK ? ATL_OK : atl_fail(err, code, "cpu", "cpu: %s", error.text);
}

static bool has_firmware(const struct compute_machine *machine)
{
    return access(machine->ovmf_code, R_OK) == 0 && access(machine->ovmf_vars, R_OK) == 0;
}

/* deploy/node/keep-firmware.sh makes this copy while the package ovmf has the files. */
static enum atl_code find_kept_firmware(struct compute_vm_task *worker, struct compute_machine *machine,
                                        struct atl_error *err)
{
    const char *folder = atl_arena_format(&worker->arena, "%s/firmware", atl_task_state_dir(worker->task));
    machine->ovmf_code = atl_arena_format(&worker->arena, "%s%s", folder, strrchr(machine->ovmf_code, '/'));
    machine->ovmf_vars = atl_arena_format(&worker->arena, "%s%s", folder, strrchr(machine->ovmf_vars, '/'));
    if (has_firmware(machine))
        return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, "efidisk0",
                    "efidisk0: efitype=2m needs the package ovmf of Debian 12, or its OVMF_CODE.fd and "
                    "OVMF_VARS.fd in %s; or create a new EFI disk with efitype=4m",
                    folder);
}

static enum atl_code find_firmware(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                   struct compute_machine *machine, struct atl_error *err)
{
    static const char *const names[] = {"efidisk0", "tpmstate0"};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        const struct compute_volume *volume = compute_machine_volume(machine, names[i]);
        if (volume != NULL && strcmp(volume->format, "raw") != 0)
            return atl_fail(err, ATL_E_STATE, names[i],
                            "%s: the volume must be raw; convert it with --%s STORAGE:0,import-from=VOLUME",
                            names[i], names[i]);
    }
    if (compute_is_arm(config) && access(machine->emulator, X_OK) != 0)
        return atl_fail(err, ATL_E_ABSENT, "arch",
                        "arch=aarch64 needs the Debian package qemu-system-arm on this node");
    if (!compute_uses_ovmf(config))
        return ATL_OK;
    compute_ovmf_files(config, &machine->ovmf_code, &machine->ovmf_vars);
    if (compute_uses_snp(config)) /* check_encryption() first looks for the hardware */
        return ATL_OK;
    if (has_firmware(machine))
        return ATL_OK;
    if (compute_uses_small_ovmf(config))
        return find_kept_firmware(worker, machine, err);
    return atl_fail(err, ATL_E_ABSENT, "bios", "%s on this node",
                    compute_is_arm(config) ? "arch=aarch64 needs the Debian package qemu-efi-aarch64"
                                           : "bios=ovmf needs the Debian package ovmf");
}

/* A storage may round the EFI disk up. libvirt cannot pass only a part of it. */
static enum atl_code measure_flash(const Atoll__Qemu__V1__Config *config, struct compute_machine *machine,
                                   struct atl_error *err)
{
    const struct compute_volume *volume = compute_machine_volume(machine, "efidisk0");
    struct stat code;
    if (volume == NULL || !compute_uses_efi_disk(config) || compute_is_arm(config) ||
        stat(machine->ovmf_code, &code) != 0)
        return ATL_OK;
    const uint64_t bytes = volume->size_bytes + (uint64_t)code.st_size;
    machine->has_large_flash = bytes > (uint64_t)COMPUTE_FIRMWARE_USUAL_MIB << 20;
    if (bytes <= (uint64_t)COMPUTE_FIRMWARE_MAX_MIB << 20)
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, "efidisk0",
                    "efidisk0: a volume of %" PRIu64
                    " MiB is too large for QEMU; create the EFI disk on a storage "
                    "that rounds it up to at most 8 MiB",
                    volume->size_bytes >> 20);
}

/* A file that was edited by hand has not passed the checks that the lookups rely on. */
static enum atl_code check_slots(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                 struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(&worker->arena, struct atl_errors);
    compute_config_check_devices(config, errors);
    if (errors->count == 0)
        return ATL_OK;
    return atl_fail_at(err, ATL_E_INVALID, errors->items[0].field, errors->items[0].field,
                       errors->items[0].text, errors->items[0].coding);
}

/* Asks config-store, because the agent's cache may lack the pool of a guest that is just being created. */
static bool may_be_in_pool(struct compute_vm_task *worker)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_file file = {0};
    const enum atl_code code = atl_store_get_wait(worker->bus, "user.cfg", &arena, &file, NULL);
    if (code != ATL_OK)
        return code != ATL_E_ABSENT;
    return atl_acl_pool_of(atl_acl_parse(file.bytes, file.size, &arena, NULL), false,
                           atl_arena_format(&arena, "%" PRIu32, worker->spec->vmid)) != NULL;
}

enum atl_code compute_vm_find_devices(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                      struct compute_machine *machine, struct atl_error *err)
{
    size_t slots = config->n_hostpci + config->n_usb + config->n_virtiofs;
    struct search search = {
        .worker = worker, .devices = atl_arena_array(&worker->arena, struct compute_host_device, slots + 1)};
    struct atl_error error = {0};
    if (slots > 0)
        ATL_TRY(check_slots(worker, config, err));
    if (find_slots(&search, config, &error) != ATL_OK)
        return atl_fail_as(err, error.code, error.field, error.text, error.coding);
    ATL_TRY(find_custom_cpu(worker, config, machine, err));
    compute_vm_find_models(worker, config, machine);
    machine->qemu = compute_qemu_traits_of(compute_vm_qemu_version(worker));
    machine->is_in_pool = !config->has_allow_ksm && may_be_in_pool(worker);
    machine->devices = search.devices;
    machine->device_count = search.count;
    ATL_TRY(find_firmware(worker, config, machine, err));
    return measure_flash(config, machine, err);
}

/* --- preparation --- */

static enum atl_code check_efi_disk(const struct compute_machine *machine, struct atl_error *err)
{
    const struct compute_volume *volume = compute_machine_volume(machine, "efidisk0");
    struct stat store;
    if (volume == NULL || volume->size_bytes == 0 || machine->ovmf_vars == NULL ||
        stat(machine->ovmf_vars, &store) != 0 || volume->size_bytes >= (uint64_t)store.st_size)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "efidisk0", "efidisk0: the volume is too small for its efitype");
}

enum atl_code compute_vm_fill_efi_disk(const struct compute_machine *machine, struct atl_error *err)
{
    const struct compute_volume *volume = compute_machine_volume(machine, "efidisk0");
    ATL_BUF_AT_EXIT struct atl_buf disk = {0};
    ATL_BUF_AT_EXIT struct atl_buf store = {0};
    if (volume == NULL || machine->ovmf_vars == NULL)
        return ATL_OK;
    ATL_TRY(atl_fs_read(volume->path, COMPUTE_EFI_DISK_MAX, NULL, &disk, err));
    ATL_TRY(atl_fs_read(machine->ovmf_vars, COMPUTE_EFI_DISK_MAX, NULL, &store, err));
    if (disk.length < store.length || store.length == 0)
        return atl_fail(err, ATL_E_STATE, "efidisk0", "efidisk0: the volume is too small for its efitype");
    if (!compute_efi_store_place((uint8_t *)disk.data, disk.length, (const uint8_t *)store.data,
                                 store.length))
        return ATL_OK;
    return atl_fs_write(volume->path, disk.data, disk.length,
                        &(const struct atl_fs_write_options){.sync = true}, err);
}

static enum atl_code check_encryption(const Atoll__Qemu__V1__Config *config,
                                      const struct compute_machine *machine, struct atl_error *err)
{
    static const char snp_switch[] = "/sys/module/kvm_amd/parameters/sev_snp";
    ATL_BUF_AT_EXIT struct atl_buf enabled = {0};
    if (config->amd_sev != NULL && access("/dev/sev", F_OK) != 0)
        return atl_fail(err, ATL_E_ABSENT, "amd-sev",
                        "amd-sev: this node does not support SEV; /dev/sev is missing");
    if (!compute_uses_snp(config))
        return ATL_OK;
    if (atl_fs_read(snp_switch, 16, NULL, &enabled, NULL) != ATL_OK || enabled.length == 0 ||
        enabled.data[0] != 'Y')
        return atl_fail(err, ATL_E_ABSENT, "amd-sev",
                        "amd-sev: this node does not support SEV-SNP; %s is not Y", snp_switch);
    if (machine->ovmf_code == NULL || access(machine->ovmf_code, R_OK) != 0)
        return atl_fail(err, ATL_E_ABSENT, "amd-sev",
                        "amd-sev: type snp needs bios=ovmf and the Debian package ovmf-amdsev on this node");
    return ATL_OK;
}

static enum atl_code check_huge_pages(const Atoll__Qemu__V1__Config *config, struct atl_error *err)
{
    if (config->hugepages == NULL)
        return ATL_OK;
    bool large = strcmp(config->hugepages, "1024") == 0;
    const char *pool = large ? "hugepages-1048576kB" : "hugepages-2048kB";
    int64_t needed = (int64_t)compute_memory_mib(config) / (large ? 1024 : 2);
    int64_t available = compute_host_number("/sys/kernel/mm/hugepages", pool, "free_hugepages") +
                        compute_host_number("/sys/kernel/mm/hugepages", pool, "nr_overcommit_hugepages");
    if (available >= needed)
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, "hugepages",
                    "hugepages: the VM needs %" PRId64 " pages, but %" PRId64
                    " are free; raise /sys/kernel/mm/hugepages/%s/nr_hugepages",
                    needed, available, pool);
}

static enum atl_code create_mdev(struct compute_vm_task *worker, const struct compute_machine *machine,
                                 const Atoll__Qemu__V1__HostpciSlot *slot, struct atl_error *err)
{
    const char *name = atl_arena_format(&worker->arena, "hostpci%" PRIu32, slot->index);
    const char *parent = compute_machine_device(machine, name);
    const char *uuid = compute_mdev_uuid(worker->spec->vmid, slot->index, &worker->arena);
    const char *path = atl_arena_format(
        &worker->arena, COMPUTE_PCI_DEVICES "/%s/mdev_supported_types/%s/create", parent, slot->value->mdev);
    struct atl_error error = {0};
    enum atl_code code =
        atl_fs_write(path, uuid, strlen(uuid), &(const struct atl_fs_write_options){0}, &error);
    return code == ATL_OK ? ATL_OK
                          : atl_fail(err, code, name,
                                     "%s: PCI device %s cannot create a mediated device of type '%s': %s",
                                     name, parent, slot->value->mdev, error.text);
}

/* The device stays with vfio-pci after the stop, so that the node never sees the guest's disks on it. */
static enum atl_code detach_pci(struct compute_vm_task *worker, const struct compute_machine *machine,
                                const Atoll__Qemu__V1__HostpciSlot *slot, struct atl_error *err)
{
    const char *name = atl_arena_format(&worker->arena, "hostpci%" PRIu32, slot->index);
    if (atl_text_is(slot->value->driver, "keep") || worker->driver->detach_pci == NULL)
        return ATL_OK;
    char *at = atl_arena_strdup(&worker->arena, compute_machine_device(machine, name));
    for (const char *address = NULL; (address = atl_text_item(&at, ",")) != NULL;) {
        struct atl_error error = {0};
        if (atl_text_is(compute_host_pci_link(address, "driver", &worker->arena), "vfio-pci"))
            continue;
        const enum atl_code code = worker->driver->detach_pci(worker->hypervisor, address, &error);
        if (code != ATL_OK)
            return atl_fail(err, code, name, "%s: PCI device %s: %s", name, address, error.text);
    }
    return ATL_OK;
}

/* path may be NULL, or a word such as "socket". */
static enum atl_code check_host_file(struct compute_vm_task *worker, const char *prefix, uint32_t index,
                                     const char *path, struct atl_error *err)
{
    if (path == NULL || path[0] != '/' || access(path, F_OK) == 0 ||
        worker->driver != &compute_libvirt_driver)
        return ATL_OK;
    const char *name = atl_arena_format(&worker->arena, "%s%" PRIu32, prefix, index);
    return compute_guest_pass(&worker->guest,
                              atl_fail(err, ATL_E_ABSENT, name, "%s: this node has no %s", name, path), err);
}

static enum atl_code check_host_files(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                      struct atl_error *err)
{
    for (size_t i = 0; i < config->n_serial; i++)
        ATL_TRY(check_host_file(worker, "serial", config->serial[i]->index, config->serial[i]->value, err));
    for (size_t i = 0; i < config->n_parallel; i++)
        ATL_TRY(
            check_host_file(worker, "parallel", config->parallel[i]->index, config->parallel[i]->value, err));
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const Atoll__Qemu__V1__Hostpci *pci = config->hostpci[i]->value;
        if (pci->romfile != NULL && pci->mdev == NULL)
            ATL_TRY(check_host_file(worker, "hostpci", config->hostpci[i]->index,
                                    atl_arena_format(&worker->arena, "/usr/share/kvm/%s", pci->romfile),
                                    err));
    }
    return ATL_OK;
}

/* A guest that runs already holds its huge pages. */
static bool is_checked_while_running(struct compute_vm_task *worker)
{
    enum compute_state state = COMPUTE_STOPPED;
    return worker->guest.check != NULL &&
           worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, NULL) == ATL_OK &&
           state != COMPUTE_STOPPED;
}

enum atl_code compute_vm_check_devices(struct compute_vm_task *worker, const struct compute_machine *machine,
                                       struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    const struct compute_guest_task *guest = &worker->guest;
    ATL_TRY(compute_guest_pass(guest, check_encryption(config, machine, err), err));
    if (!is_checked_while_running(worker))
        ATL_TRY(compute_guest_pass(guest, check_huge_pages(config, err), err));
    ATL_TRY(compute_guest_pass(guest, check_efi_disk(machine, err), err));
    if (config->tpmstate0 != NULL && worker->driver == &compute_libvirt_driver)
        ATL_TRY(compute_guest_pass(guest, compute_vm_check_tpm(worker, machine, err), err));
    return check_host_files(worker, config, err);
}

/* libvirt refuses to start while the overlay of a run that ended with the node is there. */
static void remove_old_overlays(struct compute_vm_task *worker, const struct compute_machine *machine)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    char domain[COMPUTE_DOMAIN_NAME_MAX];
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, &worker->arena, &count);
    compute_domain_name(worker->spec->vmid, domain);
    for (size_t i = 0; i < count; i++) {
        const struct compute_volume *volume = compute_machine_volume(machine, drives[i].name);
        if (volume != NULL && (drives[i].drive->snapshot || compute_drive_has_overlay(config, &drives[i])))
            (void)unlink(atl_arena_format(&worker->arena, "%s.TRANSIENT-%s", volume->path, domain));
    }
}

enum atl_code compute_vm_prepare_devices(struct compute_vm_task *worker,
                                         const struct compute_machine *machine, struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    compute_vm_release_devices(worker); /* an earlier start may have been interrupted */
    ATL_TRY(compute_vm_check_devices(worker, machine, err));
    remove_old_overlays(worker, machine);
    ATL_TRY(compute_vm_fill_efi_disk(machine, err));
    for (size_t i = 0; i < config->n_hostpci; i++)
        ATL_TRY(config->hostpci[i]->value->mdev != NULL
                    ? create_mdev(worker, machine, config->hostpci[i], err)
                    : detach_pci(worker, machine, config->hostpci[i], err));
    if (config->tpmstate0 != NULL && worker->driver == &compute_libvirt_driver)
        ATL_TRY(compute_vm_start_tpm(worker, machine, err));
    return ATL_OK;
}

void compute_vm_release_devices(struct compute_vm_task *worker)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const char *uuid = compute_mdev_uuid(worker->spec->vmid, config->hostpci[i]->index, &worker->arena);
        (void)atl_fs_write(atl_arena_format(&worker->arena, "/sys/bus/mdev/devices/%s/remove", uuid), "1", 1,
                           &(const struct atl_fs_write_options){0}, NULL); /* it rarely exists */
    }
    compute_vm_stop_tpm(worker);
}
