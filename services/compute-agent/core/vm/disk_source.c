/* Tells libvirt where the data of a disk is. */
#include "core/vm/disk_source.h"

#include <string.h>

#include "core/vm/disks.h"
#include "pure/base/text.h"

const char *compute_disk_source_type(const struct compute_volume *volume)
{
    if (volume->network != NULL)
        return "network";
    return volume->block ? "block" : "file";
}

static void write_network(const struct compute_volume *volume, struct compute_xml *xml)
{
    const Atoll__Storage__V1__NetworkSource *network = volume->network;
    compute_xml_attr(xml, "protocol", network->protocol);
    compute_xml_attr(xml, "name", network->name);
    for (size_t i = 0; i < network->n_hosts; i++)
        compute_xml_empty(xml, "host", "name", network->hosts[i]->name, "port", network->hosts[i]->port,
                          NULL);
    if (network->config != NULL)
        compute_xml_empty(xml, "config", "file", network->config, NULL);
    if (network->initiator != NULL) {
        compute_xml_begin(xml, "initiator");
        compute_xml_empty(xml, "iqn", "name", network->initiator, NULL);
        compute_xml_end(xml);
    }
    if (network->key == NULL)
        return;
    compute_xml_begin(xml, "auth");
    compute_xml_attr(xml, "username", network->user);
    compute_xml_empty(xml, "secret", "type", "ceph", "usage", volume->secret_usage, NULL);
    compute_xml_end(xml);
}

static void write_slice(uint64_t size_bytes, struct compute_xml *xml)
{
    compute_xml_begin(xml, "slices");
    compute_xml_begin(xml, "slice");
    compute_xml_attr(xml, "type", "storage");
    compute_xml_attr_uint(xml, "offset", 0);
    compute_xml_attr_uint(xml, "size", size_bytes);
    compute_xml_end(xml);
    compute_xml_end(xml);
}

void compute_disk_source_write(const struct compute_volume *volume, bool keeps_owner, struct compute_xml *xml)
{
    compute_xml_begin(xml, "source");
    if (volume->network != NULL)
        write_network(volume, xml);
    else
        compute_xml_attr(xml, volume->block ? "dev" : "file", volume->path);
    if (volume->slice_bytes != 0)
        write_slice(volume->slice_bytes, xml);
    /*
     * Otherwise libvirt resets the image's owner when the source domain of a migration ends, and the migrated
     * guest loses access (decision 0011). Each node has its own file for a device.
     */
    if (keeps_owner && !volume->block && volume->network == NULL)
        compute_xml_empty(xml, "seclabel", "model", "dac", "relabel", "no", NULL);
    compute_xml_end(xml);
}

void compute_disk_layers_write(const struct compute_volume *volume, struct compute_xml *xml)
{
    const size_t count = volume->block ? volume->layer_count : 0;
    for (size_t i = count; i-- > 0;) {
        compute_xml_begin(xml, "backingStore");
        compute_xml_attr(xml, "type", "block");
        compute_xml_empty(xml, "format", "type", "qcow2", NULL);
        compute_xml_empty(xml, "source", "dev", volume->layers[i]->path, NULL);
    }
    for (size_t i = 0; i < count; i++)
        compute_xml_end(xml);
}

uint64_t compute_disk_direct_size(const char *format, uint64_t size_bytes)
{
    const uint64_t unit = format == NULL || strcmp(format, "raw") == 0 ? 4096 : 1;
    return (size_bytes + unit - 1) / unit * unit;
}

char *compute_disk_secret_usage(const char *volid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "atoll-%.*s", (int)strcspn(volid, ":"), volid);
}

/* Two storages can have images of one name. The secret tells them apart. A LUN has a URL as its path. */
bool compute_domain_names_volume(const struct atl_xml *domain, const char *volid, const char *path)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *usage = compute_disk_secret_usage(volid, &arena);
    const char *slash = strrchr(volid, '/');
    const char *ending =
        atl_arena_format(&arena, "/%s", slash != NULL ? slash + 1 : volid + strcspn(volid, ":") + 1);
    const char *lun = atl_text_begins(path, "iscsi://") ? strchr(path + 8, '/') : NULL;
    ATL_XML_EACH (source, domain, "source") {
        const char *name = atl_xml_attribute(source, "name");
        if (lun != NULL && atl_xml_has(source, "protocol", "iscsi") && strcmp(name, lun + 1) == 0)
            return true;
        if (strcmp(source->parent->name, "disk") == 0 && atl_text_ends(name, ending) &&
            atl_xml_find_by(source->parent, "secret", "usage", usage) != NULL)
            return true;
    }
    return compute_domain_names_path(domain, path);
}

/* --- for migrations and mirrors --- */

static struct atl_xml *find_driver(const struct atl_xml *domain, const char *drive)
{
    return atl_xml_child(compute_domain_device(domain, drive), "driver");
}

const char *compute_domain_driver_value(const struct atl_xml *domain, const char *drive, const char *name)
{
    const char *value = atl_xml_attribute(find_driver(domain, drive), name);
    return value[0] != '\0' ? value : NULL;
}

void compute_domain_set_driver_value(struct atl_xml *domain, const char *drive, const char *name,
                                     const char *value, struct atl_arena *arena)
{
    if (value != NULL && compute_domain_driver_value(domain, drive, name) != NULL)
        atl_xml_set(find_driver(domain, drive), name, value, arena);
}

unsigned long compute_domain_mirror_index(const struct atl_xml *domain, const char *target)
{
    ATL_XML_EACH (disk, domain, "disk")
        if (atl_xml_has(atl_xml_child(disk, "target"), "dev", target))
            return atl_xml_number(atl_xml_child(atl_xml_child(disk, "mirror"), "source"), "index");
    return 0;
}

bool compute_domain_has_source(const struct atl_xml *domain, const struct compute_volume *volume)
{
    const struct atl_xml *disk = compute_domain_device(domain, volume->name);
    return volume->network != NULL ? atl_xml_has(disk, "type", "network")
                                   : compute_domain_names_path(disk, volume->path);
}

void compute_domain_set_source(struct atl_xml *domain, const struct compute_volume *volume,
                               struct atl_arena *arena)
{
    struct atl_xml *disk = compute_domain_device(domain, volume->name);
    struct atl_xml *driver = atl_xml_child(disk, "driver");
    struct atl_xml *source = atl_xml_child(disk, "source");
    if (source == NULL || atl_xml_has(driver, "type", ""))
        return;
    const bool is_file = !volume->block && volume->network == NULL && atl_xml_has(disk, "type", "file");
    if (is_file && volume->slice_bytes == 0 && compute_domain_has_source(domain, volume) &&
        atl_xml_has(driver, "type", volume->format))
        return;
    COMPUTE_XML_AT_EXIT struct compute_xml writer = {.parent = disk, .arena = arena};
    atl_xml_set(disk, "type", compute_disk_source_type(volume), arena);
    atl_xml_set(driver, "type", volume->format, arena);
    atl_xml_remove(source);
    compute_disk_source_write(volume, volume->shared, &writer);
    if (atl_xml_child(disk, "backingStore") == NULL)
        compute_disk_layers_write(volume, &writer);
}
