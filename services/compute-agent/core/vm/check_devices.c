/* Checks the firmware, memory and host devices of a VM configuration. */
#include <string.h>

#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "pure/base/text.h"

static void reject_if(struct atl_errors *errors, bool applies, const char *name, const char *text)
{
    if (applies)
        atl_errors_add(errors, name, "%s", text);
}

static void check_state_disk(const struct compute_drive *item, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    struct compute_new_volume fresh;
    bool is_disk = drive->file != NULL && (drive->file[0] == '/' || compute_drive_has_volume(drive)) &&
                   !compute_drive_is_content(drive) && !compute_drive_is_cloudinit(drive);
    reject_if(errors, !is_disk, item->name, "needs a disk volume; write STORAGE:1 to create one");
    reject_if(errors, is_disk && drive->import_from != NULL && !compute_drive_is_new(drive, &fresh),
              item->name, "import-from needs a new volume, as in STORAGE:0,import-from=X");
}

static void check_pci(const Atoll__Qemu__V1__Config *config, const Atoll__Qemu__V1__Hostpci *pci,
                      const char *name, struct atl_errors *errors)
{
    reject_if(errors, pci == NULL || (pci->host == NULL) == (pci->mapping == NULL), name,
              "give either host or mapping");
    if (pci == NULL)
        return;
    reject_if(errors, pci->pcie && !compute_is_q35(config), name, "pcie=1 needs machine=q35");
    reject_if(errors, pci->legacy_igd && compute_is_q35(config), name,
              "legacy-igd=1 needs an i440fx machine");
    reject_if(errors, pci->romfile != NULL && strchr(pci->romfile, '/') != NULL, name,
              "romfile is the name of a file in /usr/share/kvm, without a folder");
}

static void check_slots(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                        struct atl_errors *errors)
{
    const char *tags = "";
    for (size_t i = 0; i < config->n_hostpci; i++)
        check_pci(config, config->hostpci[i]->value,
                  atl_arena_format(arena, "hostpci%" PRIu32, config->hostpci[i]->index), errors);
    for (size_t i = 0; i < config->n_usb; i++) {
        const Atoll__Qemu__V1__Usb *usb = config->usb[i]->value;
        reject_if(errors, usb == NULL || (usb->host == NULL) == (usb->mapping == NULL),
                  atl_arena_format(arena, "usb%" PRIu32, config->usb[i]->index),
                  "give either host or mapping");
    }
    for (size_t i = 0; i < config->n_virtiofs; i++) {
        const Atoll__Qemu__V1__Virtiofs *share = config->virtiofs[i]->value;
        const char *name = atl_arena_format(arena, "virtiofs%" PRIu32, config->virtiofs[i]->index);
        if (share == NULL || share->dirid == NULL) {
            atl_errors_add(errors, name, "give the name of a folder mapping");
            continue;
        }
        reject_if(errors, strlen(share->dirid) > 36, name,
                  "the name of the mapping must have at most 36 characters");
        reject_if(errors, compute_list_has(tags, share->dirid), name, "the VM already has this folder");
        tags = compute_list_add(tags, share->dirid, arena);
    }
}

static void check_platform(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Machine *machine = config->machine;
    const Atoll__Qemu__V1__AmdSev *sev = config->amd_sev;
    if (machine != NULL) {
        bool intel = machine->viommu != NULL && strcmp(machine->viommu, "intel") == 0;
        reject_if(errors,
                  machine->viommu != NULL && !compute_is_q35(config) && !compute_has_direct_iommu(config),
                  "machine", "viommu needs the type q35, or the value virtio on i440fx");
        reject_if(errors,
                  machine->has_aw_bits && (!intel || (machine->aw_bits != 39 && machine->aw_bits != 48)),
                  "machine", "aw-bits needs viommu=intel, and must be 39 or 48");
    }
    reject_if(errors,
              compute_needs_extended_interrupts(config) &&
                  (!compute_is_q35(config) || (machine != NULL && atl_text_is(machine->viommu, "virtio"))),
              "machine", "more than 255 processors need the type q35, without viommu=virtio");
    if (sev != NULL) {
        reject_if(errors, !compute_uses_ovmf(config), "amd-sev", "needs bios=ovmf");
        reject_if(errors, compute_uses_snp(config) && config->efidisk0 != NULL, "efidisk0",
                  "a VM with amd-sev=snp keeps no EFI variables");
    }
    if (config->ivshmem != NULL) {
        int64_t size = config->ivshmem->size;
        reject_if(errors, size < 1 || size > 65536 || (size & (size - 1)) != 0, "ivshmem",
                  "size must be a power of two, at most 65536 MiB");
    }
    if (config->hugepages != NULL)
        reject_if(errors,
                  compute_memory_mib(config) % (strcmp(config->hugepages, "1024") == 0 ? 1024 : 2) != 0,
                  "hugepages", "the memory must be a multiple of the page size");
}

static void check_arm(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                      struct atl_errors *errors)
{
    const char *type = config->machine != NULL ? config->machine->type : NULL;
    reject_if(errors, type != NULL && !atl_text_begins(type, "virt"), "machine",
              "arch=aarch64 needs the type virt");
    reject_if(errors, config->bios != NULL && strcmp(config->bios, "ovmf") != 0, "bios",
              "arch=aarch64 needs ovmf");
    for (size_t i = 0; i < config->n_ide; i++)
        atl_errors_add(errors, atl_arena_format(arena, "ide%" PRIu32, config->ide[i]->index),
                       "arch=aarch64 has no IDE bus; use scsi");
}

void compute_config_check_devices(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, &arena, &count);
    for (size_t i = 0; i < count; i++)
        if (drives[i].bus == COMPUTE_BUSES)
            check_state_disk(&drives[i], errors);
    check_slots(config, &arena, errors);
    check_platform(config, errors);
    if (compute_is_arm(config))
        check_arm(config, &arena, errors);
}
