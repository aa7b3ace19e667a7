/* A virtual machine's configuration as the XML of a transient libvirt domain. */
#include "core/vm/domxml.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int NAMED_UUID = 37;

/* --- identity ---------------------------------------------------------------------------------------------
 */

static void domain_uuid(const struct compute_guest *guest, char uuid[NAMED_UUID])
{
    const Atoll__Qemu__V1__Smbios1 *smbios = guest->config->smbios1;
    if (smbios != NULL && smbios->uuid != NULL && strlen(smbios->uuid) == NAMED_UUID - 1)
        (void)snprintf(uuid, NAMED_UUID, "%s", smbios->uuid);
    else
        (void)snprintf(uuid, NAMED_UUID, "a7011000-0000-4000-8000-%012u", (unsigned int)guest->vmid);
}

static const char *smbios_text(const struct compute_guest *guest, const char *text)
{
    const Atoll__Qemu__V1__Smbios1 *smbios = guest->config->smbios1;
    if (text == NULL || !smbios->has_base64 || !smbios->base64)
        return text;
    size_t length = strlen(text);
    if (length == 0 || length % 4 != 0 || length > 65536)
        return text;
    unsigned char *bytes = atl_arena_alloc(guest->arena, length + 1);
    int size = EVP_DecodeBlock(bytes, (const unsigned char *)text, (int)length);
    if (size < 0)
        return text;
    while (length > 0 && text[length - 1] == '=') {
        length--;
        size--;
    }
    bytes[size] = '\0';
    return (const char *)bytes;
}

static void domain_sysinfo(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Smbios1 *smbios = guest->config->smbios1;
    if (smbios == NULL)
        return;
    const char *const entries[][2] = {
        {"manufacturer", smbios->manufacturer},
        {"product", smbios->product},
        {"version", smbios->version},
        {"serial", smbios->serial},
        {"sku", smbios->sku},
        {"family", smbios->family},
    };
    char uuid[NAMED_UUID];
    domain_uuid(guest, uuid);
    compute_xml_begin(xml, "sysinfo");
    compute_xml_attr(xml, "type", "smbios");
    compute_xml_begin(xml, "system");
    for (size_t i = 0; i < ATL_COUNT(entries); i++) {
        const char *text = smbios_text(guest, entries[i][1]);
        if (text == NULL)
            continue;
        compute_xml_begin(xml, "entry");
        compute_xml_attr(xml, "name", entries[i][0]);
        compute_xml_text(xml, text);
        compute_xml_end(xml);
    }
    compute_xml_begin(xml, "entry");
    compute_xml_attr(xml, "name", "uuid");
    compute_xml_text(xml, uuid);
    compute_xml_end(xml);
    compute_xml_end(xml);
    compute_xml_end(xml);
}

const char *compute_machine_type(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    const Atoll__Qemu__V1__Machine *machine = config->machine;
    if (machine == NULL || machine->type == NULL)
        return compute_is_arm(config) ? "virt" : "pc";
    const char *type = machine->type;
    size_t length = strcspn(type, "+");
    const char *pxe = strstr(type, ".pxe");
    if (pxe != NULL && (size_t)(pxe - type) < length)
        length = (size_t)(pxe - type);
    return atl_arena_strndup(arena, type, length);
}

static void domain_os(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    compute_xml_begin(xml, "os");
    compute_xml_begin(xml, "type");
    compute_xml_attr(xml, "arch", compute_is_arm(config) ? "aarch64" : "x86_64");
    compute_xml_attr(xml, "machine", guest->machine->held_type ?: compute_machine_type(config, guest->arena));
    compute_xml_text(xml, "hvm");
    compute_xml_end(xml);
    compute_xml_firmware(guest, xml);
    if (compute_has_hardware_3(config)) { /* the menu delays each boot, by default for 2.5 s */
        compute_xml_empty(xml, "bootmenu", "enable", "yes", "timeout", "1000", NULL);
        compute_xml_empty(xml, "bios", "rebootTimeout", "1000", NULL);
    }
    if (config->smbios1 != NULL)
        compute_xml_empty(xml, "smbios", "mode", "sysinfo", NULL);
    compute_xml_end(xml);
}

/* --- limits -----------------------------------------------------------------------------------------------
 */

static void domain_cputune(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    bool limit = config->has_cpulimit && config->cpulimit > 0 && config->cpulimit <= 128;
    if (!config->has_cpuunits && !limit)
        return;
    compute_xml_begin(xml, "cputune");
    if (config->has_cpuunits && config->cpuunits > 0) {
        uint64_t units = (uint64_t)config->cpuunits;
        if (units < 2)
            units = 2;
        if (guest->machine->cgroup2 && units > 10000)
            units = 10000;
        compute_xml_element_uint(xml, "shares", units);
    }
    if (limit) {
        compute_xml_element_uint(xml, "global_period", 100000);
        compute_xml_element_uint(xml, "global_quota", (uint64_t)(config->cpulimit * 100000.0));
    }
    compute_xml_end(xml);
}

static void domain_vcpu(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    uint32_t max = compute_vcpus_max(config);
    uint32_t now = compute_vcpus_now(config);
    compute_xml_begin(xml, "vcpu");
    compute_xml_attr(xml, "placement", "static");
    compute_xml_attr(xml, "cpuset", config->affinity);
    if (now < max)
        compute_xml_attr_uint(xml, "current", now);
    char text[16];
    (void)snprintf(text, sizeof text, "%" PRIu32, max);
    compute_xml_text(xml, text);
    compute_xml_end(xml);
    uint32_t iothreads = compute_iothreads(guest);
    if (iothreads > 0)
        compute_xml_element_uint(xml, "iothreads", iothreads);
}

/* --- small devices ----------------------------------------------------------------------------------------
 */

/* A VM that is fixed to an older machine version keeps the balloon of that time. */
static bool reports_free_pages(const Atoll__Qemu__V1__Config *config)
{
    const uint32_t release = atl_hardware_release(config->machine != NULL ? config->machine->type : NULL);
    return release == 0 || release >= ATL_QEMU_RELEASE(6, 2);
}

static void domain_balloon(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    if (config->has_balloon && config->balloon == 0) {
        compute_xml_empty(xml, "memballoon", "model", "none", NULL);
        return;
    }
    compute_xml_begin(xml, "memballoon");
    compute_xml_attr(xml, "model", "virtio");
    compute_xml_attr(xml, "freePageReporting", reports_free_pages(config) ? "on" : NULL);
    compute_xml_empty(xml, "stats", "period", "2", NULL);
    compute_xml_pci_address(config, COMPUTE_PCI_BALLOON, 0, xml);
    compute_xml_end(xml);
}

static void domain_rng(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Rng0 *rng = config->rng0;
    if (rng == NULL)
        return;
    uint64_t bytes = rng->has_max_bytes && rng->max_bytes >= 0 ? (uint64_t)rng->max_bytes : 1024;
    compute_xml_begin(xml, "rng");
    compute_xml_attr(xml, "model", "virtio");
    if (bytes > 0) {
        compute_xml_begin(xml, "rate");
        compute_xml_attr_uint(xml, "bytes", bytes);
        compute_xml_attr_uint(xml, "period",
                              rng->has_period && rng->period > 0 ? (uint64_t)rng->period : 1000);
        compute_xml_end(xml);
    }
    compute_xml_begin(xml, "backend");
    compute_xml_attr(xml, "model", "random");
    compute_xml_text(xml, rng->source ?: "/dev/urandom");
    compute_xml_end(xml);
    compute_xml_pci_address(config, COMPUTE_PCI_RNG, 0, xml);
    compute_xml_end(xml);
}

static void domain_agent(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    if (config->agent == NULL || !config->agent->enabled || compute_agent_uses_isa(config))
        return;
    compute_xml_begin(xml, "channel");
    compute_xml_attr(xml, "type", "unix");
    compute_xml_empty(xml, "target", "type", "virtio", "name", "org.qemu.guest_agent.0", NULL);
    compute_xml_end(xml);
}

static void domain_watchdog(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Watchdog *watchdog = config->watchdog;
    if (watchdog == NULL)
        return;
    const char *model = watchdog->model ?: "i6300esb";
    const char *action = watchdog->action;
    if (action != NULL && strcmp(action, "debug") == 0)
        action = "none"; /* libvirt has no such action */
    compute_xml_begin(xml, "watchdog");
    compute_xml_attr(xml, "model", model);
    compute_xml_attr(xml, "action", action);
    if (strcmp(model, "i6300esb") == 0)
        compute_xml_pci_address(config, COMPUTE_PCI_WATCHDOG, 0, xml);
    compute_xml_end(xml);
}

static void channel_controller(const Atoll__Qemu__V1__Config *config, enum compute_pci_kind kind,
                               uint32_t index, struct compute_xml *xml)
{
    compute_xml_begin(xml, "controller");
    compute_xml_attr(xml, "type", "virtio-serial");
    compute_xml_attr_uint(xml, "index", index);
    compute_xml_pci_address(config, kind, 0, xml);
    compute_xml_end(xml);
}

/* Follows the channels. Otherwise libvirt would add their controllers in the first free slots. */
static void channel_controllers(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    if (!compute_has_fixed_pci(config) || strstr(xml->out.data, "<channel ") == NULL)
        return;
    if (!compute_has_spice_controller(config) || compute_spice_controller(config) > 0)
        channel_controller(config, COMPUTE_PCI_CHANNELS, 0, xml);
    if (compute_has_spice_controller(config))
        channel_controller(config, COMPUTE_PCI_SPICE, compute_spice_controller(config), xml);
}

static void domain_devices(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    compute_xml_begin(xml, "devices");
    compute_xml_element(xml, "emulator", guest->machine->emulator);
    compute_xml_pci_buses(config, xml);
    compute_xml_storage(guest, xml);
    compute_xml_nets(guest, xml);
    compute_xml_consoles(guest, xml);
    domain_agent(config, xml);
    channel_controllers(config, xml);
    domain_balloon(config, xml);
    domain_rng(config, xml);
    domain_watchdog(config, xml);
    compute_xml_host_devices(guest, xml);
    compute_xml_platform_devices(guest, xml);
    compute_xml_end(xml);
}

void compute_domain_xml(const struct compute_guest *guest, struct compute_xml *xml)
{
    atl_assert(guest->config != NULL);
    atl_assert(guest->machine != NULL);
    const Atoll__Qemu__V1__Config *config = guest->config;
    char name[COMPUTE_DOMAIN_NAME_MAX];
    char uuid[NAMED_UUID];
    compute_domain_name(guest->vmid, name);
    domain_uuid(guest, uuid);
    compute_xml_begin(xml, "domain");
    compute_xml_attr(xml, "type", compute_uses_kvm(config, guest->machine) ? "kvm" : "qemu");
    if (compute_has_args(guest) || compute_needs_overrides(guest))
        compute_xml_attr(xml, "xmlns:qemu", "http://libvirt.org/schemas/domain/qemu/1.0");
    compute_xml_element(xml, "name", name);
    compute_xml_element(xml, "uuid", uuid);
    if (config->vmgenid != NULL && strlen(config->vmgenid) == NAMED_UUID - 1 && !compute_is_arm(config))
        compute_xml_element(xml, "genid", config->vmgenid);
    compute_xml_element(xml, "title", config->name);
    compute_xml_begin(xml, "memory");
    compute_xml_attr(xml, "unit", "MiB");
    char memory[24];
    (void)snprintf(memory, sizeof memory, "%" PRIu64, compute_memory_mib(config));
    compute_xml_text(xml, memory);
    compute_xml_end(xml);
    domain_vcpu(guest, xml);
    domain_cputune(guest, xml);
    domain_sysinfo(guest, xml);
    domain_os(guest, xml);
    compute_xml_features(guest, xml);
    compute_xml_cpu(guest, xml);
    compute_xml_clock(guest, xml);
    compute_xml_element(xml, "on_poweroff", "destroy");
    compute_xml_element(xml, "on_reboot", config->has_reboot && !config->reboot ? "destroy" : "restart");
    compute_xml_element(xml, "on_crash", "destroy");
    compute_xml_platform(guest, xml);
    domain_devices(guest, xml);
    compute_xml_args(guest, xml);
    compute_xml_overrides(guest, xml);
    compute_xml_end(xml);
}
