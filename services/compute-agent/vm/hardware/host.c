/* Reads the PCI and USB devices of the host from sysfs; see host.h. */
#include "vm/hardware/host.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "io/fs.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

const char **compute_host_list(const char *folder, struct atl_arena *arena)
{
    struct dirent **entries = NULL;
    int found = scandir(folder, &entries, NULL, alphasort);
    const char **names = atl_arena_array(arena, const char *, found > 0 ? (size_t)found + 1 : 1);
    size_t count = 0;
    for (int i = 0; i < found; i++) {
        if (entries[i]->d_name[0] != '.')
            names[count++] = atl_arena_strdup(arena, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return names;
}

char *compute_host_read(const char *folder, const char *device, const char *name, struct atl_arena *arena)
{
    char text[512];
    if (atl_fs_read_text(atl_arena_format(arena, "%s/%s/%s", folder, device, name), text, sizeof text,
                         &(const struct atl_fs_read_options){.truncate = true}, NULL) != ATL_OK)
        return NULL;
    size_t length = strlen(text);
    return atl_arena_strndup(arena, text, length > 0 && text[length - 1] == '\n' ? length - 1 : length);
}

int64_t compute_host_number(const char *folder, const char *device, const char *name)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = compute_host_read(folder, device, name, &arena);
    return text != NULL ? strtoll(text, NULL, 10) : 0;
}

/* Returns "VENDOR:DEVICE" from two files, without the prefixes "0x"; "" if one is missing. */
static const char *read_id(const char *folder, const char *device, const char *first, const char *second,
                           struct atl_arena *arena)
{
    const char *vendor = compute_host_read(folder, device, first, arena);
    const char *product = compute_host_read(folder, device, second, arena);
    if (vendor == NULL || product == NULL || strlen(vendor) < 4 || strlen(product) < 4)
        return "";
    return atl_arena_format(arena, "%s:%s", vendor + strlen(vendor) - 4, product + strlen(product) - 4);
}

/* --- PCI --- */

const char *compute_host_pci_link(const char *address, const char *name, struct atl_arena *arena)
{
    char target[512] = "";
    if (readlink(atl_arena_format(arena, COMPUTE_PCI_DEVICES "/%s/%s", address, name), target,
                 sizeof target - 1) <= 0)
        return NULL;
    const char *slash = strrchr(target, '/');
    return atl_arena_strdup(arena, slash != NULL ? slash + 1 : target);
}

int64_t compute_host_iommu_group(const char *address)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *group = compute_host_pci_link(address, "iommu_group", &arena);
    return group != NULL ? strtoll(group, NULL, 10) : -1;
}

static char *add_domain(const char *address, struct atl_arena *arena)
{
    return atl_text_lower(atl_arena_format(
        arena, "%s%s", strchr(address, ':') == strrchr(address, ':') ? "0000:" : "", address));
}

const char *compute_host_pci_first(const char *addresses, struct atl_arena *arena)
{
    const char *first = add_domain(atl_arena_strndup(arena, addresses, strcspn(addresses, ",;")), arena);
    return strchr(first, '.') != NULL ? first : atl_arena_format(arena, "%s.0", first);
}

enum atl_code compute_host_find_pci(const char *addresses, struct atl_arena *arena, const char **ret_list,
                                    struct atl_error *err)
{
    const char **present = compute_host_list(COMPUTE_PCI_DEVICES, arena);
    const char *list = "";
    char *at = atl_arena_strdup(arena, addresses);
    for (const char *item = NULL; (item = atl_text_item(&at, ";")) != NULL;) {
        const char *address = add_domain(item, arena);
        bool found = false;
        for (const char **name = present; *name != NULL; name++) {
            if (!atl_text_begins(*name, address))
                continue;
            list = compute_list_add(list, *name, arena);
            found = true;
        }
        if (!found)
            return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no PCI device %s", address);
    }
    *ret_list = list;
    return ATL_OK;
}

static enum atl_code check_pci_identity(const struct compute_place *place, struct atl_arena *arena,
                                        struct atl_error *err)
{
    const char *address = compute_host_pci_first(place->path, arena);
    const char *id = read_id(COMPUTE_PCI_DEVICES, address, "vendor", "device", arena);
    const char *subsystem =
        read_id(COMPUTE_PCI_DEVICES, address, "subsystem_vendor", "subsystem_device", arena);
    int64_t group = compute_host_iommu_group(address);
    if (strcasecmp(id, place->id) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "PCI device %s has the id %s, but the mapping expects %s",
                        address, id, place->id);
    if (place->subsystem_id != NULL && strcasecmp(subsystem, place->subsystem_id) != 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "PCI device %s has the subsystem id %s, but the mapping expects %s", address,
                        subsystem, place->subsystem_id);
    if (place->iommu_group >= 0 && group != place->iommu_group)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "PCI device %s is in IOMMU group %" PRId64 ", but the mapping expects %" PRId64,
                        address, group, place->iommu_group);
    return ATL_OK;
}

/* --- USB --- */

static const char *read_usb_address(const char *device, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRId64 "/%" PRId64,
                            compute_host_number(COMPUTE_USB_DEVICES, device, "busnum"),
                            compute_host_number(COMPUTE_USB_DEVICES, device, "devnum"));
}

enum atl_code compute_host_find_usb(const char *id, const char *port, struct atl_arena *arena,
                                    const char **ret_address, struct atl_error *err)
{
    for (const char **name = compute_host_list(COMPUTE_USB_DEVICES, arena); *name != NULL; name++) {
        const char *found = read_id(COMPUTE_USB_DEVICES, *name, "idVendor", "idProduct", arena);
        if (found[0] == '\0' || (port != NULL && strcmp(port, *name) != 0) ||
            (id != NULL && strcasecmp(id, found) != 0))
            continue;
        *ret_address = read_usb_address(*name, arena);
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no USB device%s%s%s%s", id != NULL ? " " : "",
                    id ?: "", port != NULL ? " on port " : "", port ?: "");
}

static enum atl_code find_mapped_usb(const char *id, const struct compute_catalog *mappings, const char *node,
                                     const char **ret_address, struct atl_error *err)
{
    struct atl_error cause = {0};
    const struct compute_catalog_entry *entry = compute_catalog_find(mappings, id, &cause);
    if (entry == NULL)
        return atl_fail_as(err, ATL_E_STATE, NULL, cause.text, cause.coding);
    size_t count = 0;
    const struct compute_place *places = compute_catalog_places(mappings, entry, node, &count);
    if (count == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "USB mapping '%s' has no entry for node '%s'", id, node);

    enum atl_code code = ATL_E_ABSENT;
    for (size_t i = 0; i < count && code != ATL_OK; i++)
        code = compute_host_find_usb(places[i].id, places[i].path, mappings->arena, ret_address, err);
    return code;
}

enum atl_code compute_host_find_usb_of(const Atoll__Qemu__V1__Usb *usb,
                                       const struct compute_catalog *mappings, const char *node,
                                       const char **ret_address, struct atl_error *err)
{
    if (usb->mapping != NULL)
        return find_mapped_usb(usb->mapping, mappings, node, ret_address, err);
    const char *host = usb->host ?: "";
    const char *colon = strchr(host, ':');
    /* Both halves have four digits, and may start with "0x". */
    const bool is_id = colon != NULL && colon - host >= 4 && strlen(colon) > 4;
    const char *id =
        is_id ? atl_arena_format(mappings->arena, "%.4s:%s", colon - 4, colon + strlen(colon) - 4) : NULL;
    return compute_host_find_usb(id, is_id ? NULL : host, mappings->arena, ret_address, err);
}

/* A VM keeps its device when a second one of the same kind appears. */
static bool is_still_plugged(const struct atl_xml *domain, const char *name, struct atl_arena *arena)
{
    for (const char **device = compute_host_list(COMPUTE_USB_DEVICES, arena); *device != NULL; device++)
        if (compute_domain_has_usb(domain, name, read_usb_address(*device, arena)))
            return true;
    return false;
}

const struct compute_usb_arrival *compute_host_list_usb_arrivals(const Atoll__Qemu__V1__Config *config,
                                                                 const struct compute_catalog *mappings,
                                                                 const char *node,
                                                                 const struct atl_xml *domain)
{
    struct compute_usb_arrival *list =
        atl_arena_array(mappings->arena, struct compute_usb_arrival, config->n_usb + 1);
    size_t count = 0;
    for (size_t i = 0; i < config->n_usb; i++) {
        const Atoll__Qemu__V1__Usb *usb = config->usb[i]->value;
        struct compute_usb_arrival found = {
            atl_arena_format(mappings->arena, "usb%" PRIu32, config->usb[i]->index), ""};
        if (usb != NULL && !compute_usb_is_spice(usb) &&
            compute_host_find_usb_of(usb, mappings, node, &found.address, NULL) == ATL_OK &&
            !is_still_plugged(domain, found.name, mappings->arena))
            list[count++] = found;
    }
    return list;
}

uint64_t compute_host_hash_usb(void)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    uint64_t hash = ATL_FNV64_INIT;
    for (const char **name = compute_host_list(COMPUTE_USB_DEVICES, &arena); *name != NULL; name++)
        if (strchr(*name, ':') == NULL) /* the others are interfaces, which come and go with their drivers */
            hash = atl_fnv64_text(atl_fnv64_text(hash, *name),
                                  compute_host_read(COMPUTE_USB_DEVICES, *name, "devnum", &arena));
    return hash;
}

enum atl_code compute_host_find_place(enum compute_catalog_kind kind, const struct compute_place *place,
                                      struct atl_arena *arena, const char **ret_found, struct atl_error *err)
{
    struct stat about;
    if (kind == COMPUTE_USB)
        return compute_host_find_usb(place->id, place->path, arena, ret_found, err);
    if (kind == COMPUTE_PCI) {
        ATL_TRY(compute_host_find_pci(place->path, arena, ret_found, err));
        return check_pci_identity(place, arena, err);
    }
    if (stat(place->path, &about) != 0 || !S_ISDIR(about.st_mode))
        return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no folder '%s'", place->path);
    *ret_found = place->path;
    return ATL_OK;
}
