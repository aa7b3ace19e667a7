/* Tells libvirt where the data of a disk is. */
#include "core/vm/disk_source.h"

#include <stdlib.h>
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

static bool contains(const char *from, const char *to, const char *text)
{
    return memmem(from, (size_t)(to - from), text, strlen(text)) != NULL;
}

/* Two storages can have images of one name. The secret tells them apart. A LUN has a URL as its path. */
bool compute_domain_names_volume(const char *xml, const char *volid, const char *path)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *usage = atl_arena_format(&arena, "usage='%s'", compute_disk_secret_usage(volid, &arena));
    const char *slash = strrchr(volid, '/');
    const char *name =
        atl_arena_format(&arena, "/%s'", slash != NULL ? slash + 1 : volid + strcspn(volid, ":") + 1);
    const char *lun = atl_text_begins(path, "iscsi://") ? strchr(path + 8, '/') : NULL;
    if (lun != NULL && strstr(xml, atl_arena_format(&arena, "protocol='iscsi' name='%s'", lun + 1)) != NULL)
        return true;
    for (const char *disk = strstr(xml, "<disk type='network'"); disk != NULL;
         disk = strstr(disk + 1, "<disk type='network'")) {
        const char *end = strstr(disk, "</source>");
        if (end != NULL && contains(disk, end, usage) && contains(disk, end, name))
            return true;
    }
    return compute_domain_names_path(xml, path);
}

/* --- for migrations and mirrors --- */

/* Replaces the value of the first attribute `type` after `at`. Returns the rest of the text. */
static const char *copy_with_type(const char *from, const char *at, const char *type, struct atl_buf *out)
{
    const char *value = strstr(at, " type='") + strlen(" type='");
    atl_buf_add(out, from, (size_t)(value - from));
    atl_buf_text(out, type);
    return strchr(value, '\'');
}

static const char *find_disk(const char *xml, const char *alias)
{
    const char *found = NULL;
    for (const char *disk = strstr(xml, "<disk type='"); disk != NULL && disk < alias;
         disk = strstr(disk + 1, "<disk type='"))
        found = disk;
    return found;
}

/* Returns where the value of this attribute begins in the <driver> of a drive, or NULL. */
static const char *find_driver_value(const char *xml, const char *drive, const char *name,
                                     struct atl_arena *arena)
{
    const char *alias = strstr(xml, atl_arena_format(arena, "<alias name='ua-%s'/>", drive));
    const char *disk = alias != NULL ? find_disk(xml, alias) : NULL;
    const char *driver = disk != NULL && !contains(disk, alias, "</disk>") ? strstr(disk, "<driver ") : NULL;
    const char *key = atl_arena_format(arena, " %s='", name);
    const char *found =
        driver != NULL && driver < alias ? memmem(driver, strcspn(driver, ">"), key, strlen(key)) : NULL;
    return found != NULL ? found + strlen(key) : NULL;
}

const char *compute_domain_driver_value(const char *xml, const char *drive, const char *name,
                                        struct atl_arena *arena)
{
    const char *value = find_driver_value(xml, drive, name, arena);
    return value != NULL ? atl_arena_strndup(arena, value, strcspn(value, "'")) : NULL;
}

const char *compute_domain_set_driver_value(const char *xml, const char *drive, const char *name,
                                            const char *value, struct atl_arena *arena)
{
    const char *old = find_driver_value(xml, drive, name, arena);
    return old != NULL
               ? atl_arena_format(arena, "%.*s%s%s", (int)(old - xml), xml, value, old + strcspn(old, "'"))
               : xml;
}

unsigned long compute_domain_mirror_index(const char *xml, const char *target)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *end = strstr(xml, atl_arena_format(&arena, "<target dev='%s'", target));
    const char *disk = end != NULL ? find_disk(xml, end) : NULL;
    const char *mirror = disk != NULL ? strstr(disk, "<mirror ") : NULL;
    const char *index = mirror != NULL ? strstr(mirror, " index='") : NULL;
    return index != NULL && index < end ? strtoul(index + strlen(" index='"), NULL, 10) : 0;
}

bool compute_domain_has_source(const char *xml, const struct compute_volume *volume, struct atl_arena *arena)
{
    const char *alias = strstr(xml, atl_arena_format(arena, "<alias name='ua-%s'/>", volume->name));
    const char *disk = alias != NULL ? find_disk(xml, alias) : NULL;
    if (disk == NULL)
        return false;
    const char *element = atl_arena_strndup(arena, disk, (size_t)(alias - disk));
    if (volume->network != NULL)
        return strstr(element, "<disk type='network'") == element;
    return compute_domain_names_path(element, volume->path);
}

const char *compute_domain_set_source(const char *xml, const struct compute_volume *volume,
                                      struct atl_arena *arena)
{
    const char *alias = strstr(xml, atl_arena_format(arena, "<alias name='ua-%s'/>", volume->name));
    const char *disk = alias != NULL ? find_disk(xml, alias) : NULL;
    const char *driver = disk != NULL ? strstr(disk, "<driver name='qemu' type='") : NULL;
    const char *source = driver != NULL ? strstr(driver, "<source ") : NULL;
    const char *tag_end = source != NULL && source < alias ? strchr(source, '>') : NULL;
    const char *closing = tag_end != NULL && tag_end[-1] != '/' ? strstr(tag_end, "</source>") : NULL;
    if (tag_end == NULL || contains(disk, alias, "</disk>"))
        return xml;
    const bool is_file = !volume->block && volume->network == NULL && contains(disk, driver, "type='file'");
    if (is_file && volume->slice_bytes == 0 && compute_domain_has_source(xml, volume, arena) &&
        contains(driver, source, atl_arena_format(arena, " type='%s'", volume->format)))
        return xml;
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    COMPUTE_XML_AT_EXIT struct compute_xml element = {0};
    const char *rest = copy_with_type(xml, disk, compute_disk_source_type(volume), &out);
    rest = copy_with_type(rest, driver, volume->format, &out);
    compute_disk_source_write(volume, volume->shared, &element);
    if (!contains(source, alias, "<backingStore"))
        compute_disk_layers_write(volume, &element);
    atl_buf_add(&out, rest, (size_t)(source - rest));
    return atl_arena_format(arena, "%s%s%s", out.data, element.out.data,
                            closing != NULL ? closing + strlen("</source>") : tag_end + 1);
}
