/* Writes ovf-env.xml, from which an appliance reads its OVF properties. */
#include <string.h>

#include "core/vm/cloudinit.h"
#include "core/vm/xml.h"
#include "pure/base/map.h"
#include "pure/formats/lines.h"

#define NAMESPACE "http://schemas.dmtf.org/ovf/environment/1"

const char *compute_ovf_environment(const char *properties, struct atl_arena *arena)
{
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    struct atl_map written = {0};
    compute_xml_begin(&xml, "Environment");
    compute_xml_attr(&xml, "xmlns", NAMESPACE);
    compute_xml_attr(&xml, "xmlns:oe", NAMESPACE);
    compute_xml_attr(&xml, "oe:id", "");
    compute_xml_begin(&xml, "PropertySection");
    for (char *rest = atl_arena_strdup(arena, properties); rest != NULL;) {
        char *value = strsep(&rest, "\r\n");
        char *key = atl_text_trim(strsep(&value, "="));
        if (value == NULL || key[0] == '\0' || key[0] == '#' || atl_map_get(&written, key) != NULL)
            continue;
        atl_map_put(&written, key, key, arena);
        compute_xml_empty(&xml, "Property", "oe:key", key, "oe:value", atl_text_trim(value), NULL);
    }
    compute_xml_end(&xml);
    compute_xml_end(&xml);

    /* Appliances often search the file with sed, and expect double quotes. The writer escapes both kinds. */
    char *text = atl_arena_format(arena, "<?xml version='1.0' encoding='UTF-8'?>\n%s", xml.out.data);
    for (char *quote = strchr(text, '\''); quote != NULL; quote = strchr(quote, '\''))
        *quote = '"';
    return text;
}
