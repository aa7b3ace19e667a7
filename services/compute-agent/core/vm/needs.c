/* The privileges that the settings of a VM need; see core/guest/needs.h. */
#include "core/guest/needs.h"

#include <fnmatch.h>
#include <string.h>

#include "core/hardware/catalog.h"
#include "core/vm/domxml.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

static const char *const allocate[] = {"Datastore.AllocateSpace", NULL};

static void need_host(struct compute_needs *needs, const char *name)
{
    if (name != NULL)
        compute_needs_host(needs, name, atl_arena_format(needs->arena, "option '%s'", name));
}

static void need_host_if_differs(struct compute_needs *needs, const char *name)
{
    need_host(needs, compute_needs_differs(needs, name) ? name : NULL);
}

/* --- the host --- */

static void add_host_devices(struct compute_needs *needs, const Atoll__Qemu__V1__Config *config)
{
    for (size_t i = 0; i < config->n_serial; i++)
        if (config->serial[i]->value != NULL && strcmp(config->serial[i]->value, "socket") != 0)
            need_host(needs, compute_needs_slot(needs, "serial", config->serial[i]->index));
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const Atoll__Qemu__V1__Hostpci *pci = config->hostpci[i]->value;
        if (pci != NULL && (pci->host != NULL || pci->romfile != NULL))
            need_host(needs, compute_needs_slot(needs, "hostpci", config->hostpci[i]->index));
    }
    for (size_t i = 0; i < config->n_usb; i++) {
        const Atoll__Qemu__V1__Usb *usb = config->usb[i]->value;
        if (usb != NULL && usb->host != NULL && !compute_usb_is_spice(usb))
            need_host(needs, compute_needs_slot(needs, "usb", config->usb[i]->index));
    }
    for (size_t i = 0; i < config->n_parallel; i++)
        need_host(needs, compute_needs_slot(needs, "parallel", config->parallel[i]->index));
    if (config->rng0 != NULL && config->rng0->source != NULL &&
        strcmp(config->rng0->source, "/dev/hwrng") == 0)
        need_host_if_differs(needs, "rng0");
}

static void add_host_resources(struct compute_needs *needs, const Atoll__Qemu__V1__Config *config)
{
    if (config->ivshmem != NULL)
        need_host_if_differs(needs, "ivshmem");
    if (config->affinity != NULL)
        need_host_if_differs(needs, "affinity");
    if (config->hugepages != NULL)
        need_host_if_differs(needs, "hugepages");
    if (config->keephugepages)
        need_host_if_differs(needs, "keephugepages");
    for (size_t i = 0; i < config->n_numa_node; i++)
        if (config->numa_node[i]->value != NULL && config->numa_node[i]->value->hostnodes != NULL)
            need_host(needs, compute_needs_slot(needs, "numa", config->numa_node[i]->index));
    /* An administrator may use these two to confine the guest, so their removal needs the privilege too. */
    need_host_if_differs(needs, "hookscript");
    need_host_if_differs(needs, "args");
}

/* --- mappings --- */

static void need_mapping(struct compute_needs *needs, const char *name, const char *kind, const char *id)
{
    static const char *const use[] = {"Mapping.Use", NULL};
    if (name != NULL && id != NULL)
        compute_needs_add(needs, name, atl_arena_format(needs->arena, "/mapping/%s/%s", kind, id), use);
}

static void add_mappings(struct compute_needs *needs, const Atoll__Qemu__V1__Config *config)
{
    for (size_t i = 0; i < config->n_hostpci; i++)
        if (config->hostpci[i]->value != NULL)
            need_mapping(needs, compute_needs_slot(needs, "hostpci", config->hostpci[i]->index), "pci",
                         config->hostpci[i]->value->mapping);
    for (size_t i = 0; i < config->n_usb; i++)
        if (config->usb[i]->value != NULL)
            need_mapping(needs, compute_needs_slot(needs, "usb", config->usb[i]->index), "usb",
                         config->usb[i]->value->mapping);
    for (size_t i = 0; i < config->n_virtiofs; i++)
        if (config->virtiofs[i]->value != NULL)
            need_mapping(needs, compute_needs_slot(needs, "virtiofs", config->virtiofs[i]->index), "dir",
                         config->virtiofs[i]->value->dirid);
    if (compute_cpu_is_custom(config->cpu) && compute_needs_differs(needs, "cpu"))
        need_mapping(needs, "cpu", "cpu", compute_catalog_id(COMPUTE_CPU_MODELS, config->cpu->cputype));
}

/* --- storages --- */

/*
 * DATACENTER/DATASTORE/PATH holds the data of a machine, which an auditor must not copy. An escape can hide
 * the ending .vmdk, so this excludes the other names of that depth.
 */
static bool is_disk_of_esxi(const char *name)
{
    return fnmatch("*/*/*", name, 0) == 0 && fnmatch("*.iso", name, FNM_CASEFOLD) != 0 &&
           fnmatch("*.img", name, FNM_CASEFOLD) != 0 &&
           fnmatch("import/*.ova", name, FNM_CASEFOLD | FNM_PATHNAME | FNM_LEADING_DIR) != 0;
}

void compute_vm_volume_needs(struct compute_needs *needs, const char *field, const char *volume, bool reads)
{
    static const char *const whole[] = {"Datastore.Allocate", NULL};
    static const char *const read_only[] = {"Datastore.AllocateSpace", "Datastore.Audit", NULL};
    char storage[101];
    if (volume == NULL || strcmp(volume, "none") == 0)
        return;
    if (!compute_volume_storage(volume, storage, sizeof storage)) { /* a file or drive of the host */
        need_host(needs, field);
        return;
    }
    const char *name = volume + strlen(storage) + 1;
    const uint32_t owner = atl_volid_owner(volume);
    if (owner == needs->difference->vmid && needs->difference->owns_volumes)
        return;
    /* The data of other guests, which a LUN may hold, is only for users who may do everything on the storage.
     */
    const bool is_foreign = (owner != 0 && owner != needs->difference->vmid) || atl_volid_is_lun_name(name) ||
                            atl_text_begins(name, "backup/") || atl_text_begins(name, "snippets/");
    compute_needs_storage(needs, field, volume,
                          is_foreign                        ? whole
                          : reads && !is_disk_of_esxi(name) ? read_only
                                                            : allocate);
}

static void add_drives(struct compute_needs *needs, const Atoll__Qemu__V1__Config *config)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, needs->arena, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        struct compute_new_volume fresh;
        if (!compute_needs_differs(needs, drives[i].name))
            continue;
        compute_vm_volume_needs(needs, drives[i].name, drive->file,
                                compute_drive_is_cdrom(drive) && !compute_drive_is_new(drive, &fresh));
        compute_vm_volume_needs(needs, drives[i].name, drive->import_from, true);
    }
}

static void add_storages(struct compute_needs *needs, const Atoll__Qemu__V1__Config *config)
{
    const Atoll__Qemu__V1__Cicustom *custom = config->cicustom;
    if (custom != NULL && compute_needs_differs(needs, "cicustom")) {
        const char *const snippets[] = {custom->user, custom->network, custom->meta, custom->vendor};
        for (size_t i = 0; i < ATL_COUNT(snippets); i++)
            compute_vm_volume_needs(needs, "cicustom", snippets[i], true);
    }
    if (config->vmstatestorage != NULL && compute_needs_differs(needs, "vmstatestorage"))
        compute_needs_storage(needs, "vmstatestorage", config->vmstatestorage, allocate);
    add_drives(needs, config);
}

void compute_vm_needs(struct compute_needs *needs)
{
    static const char *const use[] = {"SDN.Use", NULL};
    const Atoll__Qemu__V1__Config *config = (const void *)needs->difference->after;
    add_host_devices(needs, config);
    add_host_resources(needs, config);
    add_mappings(needs, config);
    add_storages(needs, config);
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        const char *name = compute_needs_slot(needs, "net", config->net[i]->index);
        if (name == NULL || net == NULL)
            continue;
        if (net->bridge != NULL)
            compute_needs_bridge(needs, name, net->bridge, net->has_tag ? net->tag : 0, net->trunks);
        else /* QEMU's user-mode network connects from the node itself */
            compute_needs_add(needs, name, "/sdn/zones/localnetwork", use);
    }
}
