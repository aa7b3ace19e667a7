/* Finds the layers of qcow2 chains in the XML of a domain. */
#include "core/vm/layers.h"

#include <string.h>

#include "core/vm/xml.h"
#include "pure/base/text.h"

/* Returns a copy of the next disk element and advances *rest, or returns NULL. */
static const char *next_disk(const char **rest, struct atl_arena *arena)
{
    const char *disk = strstr(*rest, "<disk type='");
    const char *end = disk != NULL ? strstr(disk, "</disk>") : NULL;
    if (end == NULL)
        return NULL;
    *rest = end;
    return atl_arena_strndup(arena, disk, (size_t)(end - disk));
}

static const char *target_of(const char *disk, struct atl_arena *arena)
{
    static const char opening[] = "<target dev='";
    const char *at = strstr(disk, opening);
    at = at != NULL ? at + strlen(opening) : "";
    return atl_arena_strndup(arena, at, strcspn(at, "'"));
}

bool compute_domain_has_qcow2(const char *xml)
{
    return strstr(xml, " type='qcow2'") != NULL;
}

bool compute_domain_has_layers(const char *xml)
{
    static const char block[] = "<disk type='block'";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const char *disk = NULL; (disk = next_disk(&xml, &arena)) != NULL;)
        if (compute_domain_has_qcow2(disk) &&
            (atl_text_begins(disk, block) || strstr(disk, "@layer-") != NULL))
            return true;
    return false;
}

const char *compute_domain_target_of(const char *xml, const char *path, struct atl_arena *arena)
{
    const char *value = atl_arena_format(arena, "='%s'", path);
    for (const char *disk = NULL; (disk = next_disk(&xml, arena)) != NULL;)
        if (strstr(disk, value) != NULL)
            return target_of(disk, arena);
    return NULL;
}

const char *compute_layer_xml(const char *xml, const char *target, const struct compute_volume *layer,
                              struct atl_arena *arena)
{
    COMPUTE_XML_AT_EXIT struct compute_xml out = {0};
    compute_xml_begin(&out, "domainsnapshot");
    compute_xml_begin(&out, "disks");
    for (const char *disk = NULL; (disk = next_disk(&xml, arena)) != NULL;) {
        const char *name = target_of(disk, arena);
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
