/* Checks whether a change of the settings would affect a running domain. */
#include "core/vm/domxml.h"

#include <string.h>

#include "core/guest/ports.h"
#include "core/vm/disk_source.h"
#include "pure/base/text.h"

constexpr int NETS_MAX = 32;

static void describe_port(const Atoll__Network__V1__PortsRequest *ports, struct atl_buf *out)
{
    const Atoll__Network__V1__Nic *nic = ports->n_nic > 0 ? ports->nic[0] : NULL;
    if (nic != NULL)
        atl_buf_printf(out, "%s %" PRIu32 " %s %.9g %" PRIu32 " %d %d %d\n", nic->bridge, nic->tag,
                       nic->trunks ?: "", nic->rate, nic->mtu > 1 ? nic->mtu : 0, nic->link_down,
                       nic->firewall, nic->has_firewall);
}

/* Returns a medium that gives a disk without `aio` the one that its node has chosen, or else `threads`. */
static enum compute_disk_medium find_chosen_medium(const Atoll__Qemu__V1__Config *now,
                                                   const struct atl_xml *domain, const char *name)
{
    const Atoll__Qemu__V1__Drive *drive = compute_drive_find(now, name);
    const char *aio =
        drive != NULL && drive->aio == NULL ? compute_domain_driver_value(domain, name, "io") : NULL;
    if (atl_text_is(aio, "io_uring"))
        return COMPUTE_SPARSE_FILE;
    return atl_text_is(aio, "native") ? COMPUTE_SLOW_DEVICE : COMPUTE_NETWORK_DISK;
}

/* The domain on an imagined node where every setting has an effect, and the defaults are those of the running
 * VM. */
static void build_reference_xml(const Atoll__Qemu__V1__Config *config, const Atoll__Qemu__V1__Config *now,
                                const struct atl_xml *domain, struct compute_xml *xml)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_machine machine = {.accel = "kvm",
                                      .emulator = "",
                                      .run_dir = "",
                                      .ovmf_code = "",
                                      .ovmf_vars = "",
                                      .qemu = {.io_uring_is_safe = true}};
    const struct compute_drive *drives = compute_drives(config, &arena, &machine.volume_count);
    struct compute_volume *volumes = atl_arena_array(&arena, struct compute_volume, machine.volume_count + 1);
    struct compute_bridge *bridges = atl_arena_array(&arena, struct compute_bridge, config->n_net + 1);
    for (size_t i = 0; i < machine.volume_count; i++) {
        const Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        bool format_counts = drive->format != NULL && !compute_drive_has_volume(drive);
        volumes[i] = (struct compute_volume){
            .path = drive->file,
            .format = format_counts ? drive->format : "raw",
            .block = atl_xml_has(compute_domain_device(domain, drives[i].name), "type", "block"),
            .medium = find_chosen_medium(now, domain, drives[i].name)};
        (void)atl_copy(volumes[i].name, sizeof volumes[i].name, drives[i].name);
    }
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && config->net[i]->value->bridge != NULL)
            bridges[machine.bridge_count++] = (struct compute_bridge){config->net[i]->value->bridge, 1};
    machine.volumes = volumes;
    machine.bridges = bridges;
    compute_domain_xml(&(const struct compute_guest){.config = config, .machine = &machine, .arena = &arena},
                       xml);
    for (uint32_t index = 0; index < NETS_MAX; index++) /* the domain does not have the settings of ports */
        describe_port(compute_vm_ports(config, 0, atl_arena_format(&arena, "net%" PRIu32, index), &arena),
                      &xml->out);
    atl_buf_printf(&xml->out, "%d\n", config->freeze);        /* an argument of the start */
    atl_buf_printf(&xml->out, "%d\n", config->has_allow_ksm); /* its default depends on the VM's pool */
}

bool compute_domain_same(const Atoll__Qemu__V1__Config *left, const Atoll__Qemu__V1__Config *right,
                         const struct atl_xml *domain)
{
    COMPUTE_XML_AT_EXIT struct compute_xml one = {0};
    COMPUTE_XML_AT_EXIT struct compute_xml other = {0};
    build_reference_xml(left, left, domain, &one);
    build_reference_xml(right, left, domain, &other);
    return strcmp(one.out.data, other.out.data) == 0;
}
