/* Finds the layers of qcow2 chains in the XML of a domain. */
#include "core/vm/layers.h"

#include <string.h>

#include "core/vm/xml.h"

static const char *target_of(const struct atl_xml *disk)
{
    return atl_xml_attribute(atl_xml_child(disk, "target"), "dev");
}

bool compute_domain_has_qcow2(const struct atl_xml *domain)
{
    return atl_xml_find_by(domain, NULL, "type", "qcow2") != NULL;
}

static bool names_layer(const struct atl_xml *disk)
{
    ATL_XML_EACH (source, disk, "source")
        if (strstr(atl_xml_attribute(source, "file"), "@layer-") != NULL ||
            strstr(atl_xml_attribute(source, "name"), "@layer-") != NULL)
            return true;
    return false;
}

bool compute_domain_has_layers(const struct atl_xml *domain)
{
    ATL_XML_EACH (disk, domain, "disk")
        if (compute_domain_has_qcow2(disk) && (atl_xml_has(disk, "type", "block") || names_layer(disk)))
            return true;
    return false;
}

const char *compute_domain_target_of(const struct atl_xml *domain, const char *path)
{
    ATL_XML_EACH (disk, domain, "disk")
        if (compute_domain_names_path(disk, path))
            return target_of(disk);
    return NULL;
}

const char *compute_layer_xml(const struct atl_xml *domain, const char *target,
                              const struct compute_volume *layer, struct atl_arena *arena)
{
    COMPUTE_XML_AT_EXIT struct compute_xml out = {0};
    compute_xml_begin(&out, "domainsnapshot");
    compute_xml_begin(&out, "disks");
    ATL_XML_EACH (disk, domain, "disk") {
        const char *name = target_of(disk);
        const bool is_chosen = strcmp(name, target) == 0;
        compute_xml_begin(&out, "disk");
        compute_xml_attr(&out, "name", name);
        compute_xml_attr(&out, "snapshot", is_chosen ? "external" : "no");
        if (is_chosen) {
            compute_xml_attr(&out, "type", compute_disk_source_type(layer));
            compute_xml_empty(&out, "driver", "type", "qcow2", NULL);
            compute_disk_source_write(layer, layer->shared, &out);
        }
        compute_xml_end(&out);
    }
    compute_xml_end(&out);
    compute_xml_end(&out);
    return atl_arena_strdup(arena, out.out.data);
}
