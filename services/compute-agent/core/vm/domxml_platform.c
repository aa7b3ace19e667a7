/* The firmware, memory, TPM, sound, IOMMU and memory encryption of a domain. */
#include "core/vm/domxml.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int DIMM_SLOTS = 16;
constexpr int MEMORY_LIMIT_MIB = 256 << 10;
constexpr int APIC_CPUS_MAX = 255;

const struct compute_volume *compute_machine_volume(const struct compute_machine *machine, const char *name)
{
    return ATL_FIND(machine->volumes, machine->volume_count, name, name);
}

/* --- firmware --- */

bool compute_uses_ovmf(const Atoll__Qemu__V1__Config *config)
{
    return atl_text_is(config->bios, "ovmf") || compute_is_arm(config);
}

bool compute_uses_snp(const Atoll__Qemu__V1__Config *config)
{
    return config->amd_sev != NULL && atl_text_is(config->amd_sev->type, "snp");
}

bool compute_uses_efi_disk(const Atoll__Qemu__V1__Config *config)
{
    return config->efidisk0 != NULL && compute_uses_ovmf(config) && !compute_uses_snp(config);
}

/* Debian's firmware for secure boot needs the system management mode of q35. */
bool compute_can_secure_boot(const Atoll__Qemu__V1__Config *config)
{
    return compute_uses_ovmf(config) && compute_is_q35(config) && config->efidisk0 != NULL &&
           atl_text_is(config->efidisk0->efitype, "4m");
}

bool compute_uses_small_ovmf(const Atoll__Qemu__V1__Config *config)
{
    return !compute_is_arm(config) && config->efidisk0 != NULL &&
           !atl_text_is(config->efidisk0->efitype, "4m");
}

void compute_ovmf_files(const Atoll__Qemu__V1__Config *config, const char **ret_code, const char **ret_vars)
{
    if (compute_is_arm(config)) {
        *ret_code = "/usr/share/AAVMF/AAVMF_CODE.fd";
        *ret_vars = "/usr/share/AAVMF/AAVMF_VARS.fd";
        return;
    }
    if (compute_uses_snp(config)) {
        *ret_code = "/usr/share/ovmf/OVMF.amdsev.fd";
        *ret_vars = NULL;
        return;
    }
    bool small = compute_uses_small_ovmf(config);
    *ret_code = small ? "/usr/share/OVMF/OVMF_CODE.fd" : "/usr/share/OVMF/OVMF_CODE_4M.fd";
    *ret_vars = small ? "/usr/share/OVMF/OVMF_VARS.fd" : "/usr/share/OVMF/OVMF_VARS_4M.fd";
    if (config->efidisk0 == NULL || !compute_can_secure_boot(config))
        return;
    *ret_code = "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd";
    if (config->efidisk0->pre_enrolled_keys)
        *ret_vars = "/usr/share/OVMF/OVMF_VARS_4M.ms.fd";
}

static void efi_disk(const struct compute_volume *volume, struct compute_xml *xml)
{
    compute_xml_attr(xml, "type", volume->block ? "block" : "file");
    compute_xml_begin(xml, "source");
    compute_xml_attr(xml, volume->block ? "dev" : "file", volume->path);
    if (volume->shared) /* like a shared disk */
        compute_xml_empty(xml, "seclabel", "model", "dac", "relabel", "no", NULL);
    compute_xml_end(xml);
}

void compute_xml_firmware(const struct compute_guest *guest, struct compute_xml *xml)
{
    const struct compute_machine *machine = guest->machine;
    const struct compute_volume *volume = compute_machine_volume(machine, "efidisk0");
    if (!compute_uses_ovmf(guest->config) || machine->ovmf_code == NULL)
        return;
    compute_xml_begin(xml, "loader");
    if (compute_uses_snp(guest->config)) { /* the processor measures the firmware, so it cannot be flash */
        compute_xml_attr(xml, "type", "rom");
        compute_xml_attr(xml, "stateless", "yes");
        compute_xml_text(xml, machine->ovmf_code);
        compute_xml_end(xml);
        return;
    }
    compute_xml_attr(xml, "readonly", "yes");
    compute_xml_attr(xml, "secure", compute_can_secure_boot(guest->config) ? "yes" : NULL);
    compute_xml_attr(xml, "type", "pflash");
    compute_xml_text(xml, machine->ovmf_code);
    compute_xml_end(xml);
    compute_xml_begin(xml, "nvram");
    if (volume != NULL) {
        efi_disk(volume, xml);
    } else {
        compute_xml_attr(xml, "template", machine->ovmf_vars);
        compute_xml_text(xml, atl_arena_format(guest->arena, "%s/efivars.fd", machine->run_dir));
    }
    compute_xml_end(xml);
}

/* --- memory --- */

static void write_mib(struct compute_xml *xml, const char *name, const char *unit, uint64_t mib)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, mib);
    compute_xml_begin(xml, name);
    compute_xml_attr(xml, "unit", unit);
    if (strcmp(name, "maxMemory") == 0)
        compute_xml_attr_uint(xml, "slots", DIMM_SLOTS);
    compute_xml_text(xml, text);
    compute_xml_end(xml);
}

bool compute_can_hotplug_memory(const Atoll__Qemu__V1__Config *config)
{
    return compute_hotplug_has(config, "memory") && config->numa && config->n_numa_node == 0;
}

void compute_dimm_xml(uint64_t below_mib, uint64_t size_mib, struct compute_xml *xml)
{
    char alias[32];
    (void)snprintf(alias, sizeof alias, "ua-dimm%" PRIu64, below_mib);
    compute_xml_begin(xml, "memory");
    compute_xml_attr(xml, "model", "dimm");
    compute_xml_begin(xml, "target");
    write_mib(xml, "size", "MiB", size_mib);
    compute_xml_element_uint(xml, "node", 0);
    compute_xml_end(xml);
    compute_xml_empty(xml, "alias", "name", alias, NULL);
    compute_xml_end(xml);
}

static void memory_backing(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    const bool no_merging = config->has_allow_ksm ? !config->allow_ksm : guest->machine->is_in_pool;
    if (config->hugepages == NULL && config->n_virtiofs == 0 && !no_merging)
        return;
    compute_xml_begin(xml, "memoryBacking");
    if (config->hugepages != NULL) {
        compute_xml_begin(xml, "hugepages");
        compute_xml_empty(xml, "page", "size", atl_text_is(config->hugepages, "1024") ? "1024" : "2", "unit",
                          "MiB", NULL);
        compute_xml_end(xml);
    }
    if (no_merging)
        compute_xml_empty(xml, "nosharepages", NULL);
    if (config->hugepages != NULL || config->n_virtiofs > 0) /* needs no mounted hugetlbfs */
        compute_xml_empty(xml, "source", "type", "memfd", NULL);
    if (config->n_virtiofs > 0) /* virtiofsd maps the guest's memory */
        compute_xml_empty(xml, "access", "mode", "shared", NULL);
    compute_xml_end(xml);
}

/* The bits of the guest policy, from AMD's specifications of SEV and SEV-SNP. */
constexpr unsigned int NO_DEBUG = 1;
constexpr unsigned int NO_KEY_SHARING = 2;
constexpr unsigned int ENCRYPTED_STATE = 4;
constexpr unsigned int SNP_SMT = 1 << 16;
constexpr unsigned int SNP_ALWAYS_SET = 1 << 17;
constexpr unsigned int SNP_DEBUG = 1 << 19;

static unsigned int encryption_policy(const Atoll__Qemu__V1__AmdSev *sev)
{
    if (atl_text_is(sev->type, "snp"))
        return SNP_ALWAYS_SET | (!sev->has_allow_smt || sev->allow_smt ? SNP_SMT : 0U) |
               (sev->no_debug ? 0U : SNP_DEBUG);
    return (sev->no_debug ? NO_DEBUG : 0U) | (sev->no_key_sharing ? NO_KEY_SHARING : 0U) |
           (atl_text_is(sev->type, "es") ? ENCRYPTED_STATE : 0U);
}

static void memory_encryption(const Atoll__Qemu__V1__AmdSev *sev, struct atl_arena *arena,
                              struct compute_xml *xml)
{
    if (sev == NULL)
        return;
    compute_xml_begin(xml, "launchSecurity");
    compute_xml_attr(xml, "type", atl_text_is(sev->type, "snp") ? "sev-snp" : "sev");
    compute_xml_attr(xml, "kernelHashes", sev->kernel_hashes ? "yes" : NULL);
    compute_xml_element(xml, "policy", atl_arena_format(arena, "0x%04x", encryption_policy(sev)));
    compute_xml_end(xml);
}

static void sleep_states(const Atoll__Qemu__V1__Machine *machine, struct compute_xml *xml)
{
    if (machine == NULL || (!machine->has_enable_s3 && !machine->has_enable_s4))
        return;
    compute_xml_begin(xml, "pm");
    if (machine->has_enable_s3)
        compute_xml_empty(xml, "suspend-to-mem", "enabled", machine->enable_s3 ? "yes" : "no", NULL);
    if (machine->has_enable_s4)
        compute_xml_empty(xml, "suspend-to-disk", "enabled", machine->enable_s4 ? "yes" : "no", NULL);
    compute_xml_end(xml);
}

void compute_xml_platform(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    uint64_t twice = 2 * compute_memory_mib(config);
    if (compute_can_hotplug_memory(config))
        write_mib(xml, "maxMemory", "MiB", twice > MEMORY_LIMIT_MIB ? twice : MEMORY_LIMIT_MIB);
    memory_backing(guest, xml);
    memory_encryption(config->amd_sev, guest->arena, xml);
    sleep_states(config->machine, xml);
}

/* --- devices --- */

bool compute_needs_extended_interrupts(const Atoll__Qemu__V1__Config *config)
{
    return !compute_is_arm(config) && compute_vcpus_max(config) > APIC_CPUS_MAX;
}

bool compute_has_direct_iommu(const Atoll__Qemu__V1__Config *config)
{
    return config->machine != NULL && atl_text_is(config->machine->viommu, "virtio") &&
           !compute_has_pcie(config);
}

/* Returns the model of libvirt's IOMMU, or NULL. */
static const char *iommu_model(const Atoll__Qemu__V1__Config *config)
{
    if (config->machine == NULL || compute_has_direct_iommu(config))
        return NULL;
    return config->machine->viommu ?: compute_needs_extended_interrupts(config) ? "intel" : NULL;
}

/* Interrupt remapping needs KVM's split interrupt controller. */
static bool remaps_interrupts(const struct compute_guest *guest)
{
    return atl_text_is(iommu_model(guest->config), "intel") &&
           compute_uses_kvm(guest->config, guest->machine);
}

void compute_xml_platform_features(const struct compute_guest *guest, struct compute_xml *xml)
{
    if (compute_can_secure_boot(guest->config))
        compute_xml_empty(xml, "smm", "state", "on", NULL);
    if (remaps_interrupts(guest))
        compute_xml_empty(xml, "ioapic", "driver", "qemu", NULL);
}

static void iommu_device(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Machine *machine = guest->config->machine;
    const char *model = iommu_model(guest->config);
    if (model == NULL)
        return;
    compute_xml_begin(xml, "iommu");
    compute_xml_attr(xml, "model", model);
    if (strcmp(model, "intel") == 0)
        compute_xml_empty(
            xml, "driver", "intremap", remaps_interrupts(guest) ? "on" : "off", "caching_mode", "on", "eim",
            compute_needs_extended_interrupts(guest->config) ? "on" : NULL, "aw_bits",
            machine->has_aw_bits ? atl_arena_format(guest->arena, "%.0f", machine->aw_bits) : NULL, NULL);
    compute_xml_end(xml);
}

/* The worker starts swtpm, because libvirt cannot keep its state in a volume. */
static void tpm_device(const struct compute_guest *guest, struct compute_xml *xml)
{
    if (guest->config->tpmstate0 == NULL)
        return;
    compute_xml_begin(xml, "tpm");
    compute_xml_attr(xml, "model", "tpm-tis");
    compute_xml_begin(xml, "backend");
    compute_xml_attr(xml, "type", "external");
    compute_xml_empty(xml, "source", "type", "unix", "mode", "connect", "path",
                      atl_arena_format(guest->arena, "%s/swtpm.sock", guest->machine->run_dir), NULL);
    compute_xml_end(xml);
    compute_xml_end(xml);
}

bool compute_has_spice(const Atoll__Qemu__V1__Config *config)
{
    return config->vga != NULL && config->vga->type != NULL && atl_text_begins(config->vga->type, "qxl");
}

static void sound_device(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Audio0 *audio = config->audio0;
    if (audio == NULL)
        return;
    const char *model = atl_text_is(audio->device, "intel-hda") ? "ich6" : "ich9";
    bool spice = compute_has_spice(config) && !atl_text_is(audio->driver, "none");
    compute_xml_begin(xml, "sound");
    compute_xml_attr(xml, "model", atl_text_is(audio->device, "AC97") ? "ac97" : model);
    compute_xml_pci_address(config, COMPUTE_PCI_SOUND, 0, xml);
    compute_xml_end(xml);
    compute_xml_empty(xml, "audio", "id", "1", "type", spice ? "spice" : "none", NULL);
}

static void shared_memory(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Ivshmem *memory = guest->config->ivshmem;
    if (memory == NULL)
        return;
    compute_xml_begin(xml, "shmem");
    compute_xml_attr(xml, "name",
                     memory->name != NULL
                         ? atl_arena_format(guest->arena, "atoll-shm-%s", memory->name)
                         : atl_arena_format(guest->arena, "atoll-shm-%" PRIu32, guest->vmid));
    compute_xml_empty(xml, "model", "type", "ivshmem-plain", NULL);
    write_mib(xml, "size", "M", (uint64_t)memory->size);
    compute_xml_pci_address(guest->config, COMPUTE_PCI_SHMEM, 0, xml);
    compute_xml_end(xml);
}

void compute_xml_platform_devices(const struct compute_guest *guest, struct compute_xml *xml)
{
    iommu_device(guest, xml);
    tpm_device(guest, xml);
    sound_device(guest->config, xml);
    shared_memory(guest, xml);
}
