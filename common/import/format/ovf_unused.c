/* Names the parts of an OVF file that concern the hardware or the first boot, and that the import does not
 * use. */
#include <string.h>
#include <strings.h>

#include "import/format/ovf.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

constexpr int LIST_BYTES_MAX = 2000;

static void add_name(struct atl_buf *names, const char *name)
{
    if (names->length < LIST_BYTES_MAX)
        atl_buf_printf(names, "%s%.100s", names->length > 0 ? ", " : "", name);
    else if (!atl_text_ends(names->data, " and more"))
        atl_buf_text(names, " and more");
}

static void warn_of_names(struct atl_machine *machine, const char *type, const struct atl_buf *names)
{
    if (names->length > 0)
        atl_machine_warn(machine, type, atl_arena_strdup(machine->arena, names->data), NULL);
}

/* The guest knows a property as CLASS.KEY.INSTANCE. */
static void list_properties(const struct atl_xml *envelope, struct atl_buf *names, struct atl_arena *arena)
{
    for (const struct atl_xml *at = NULL; (at = atl_xml_find(envelope, at, "Property")) != NULL;) {
        const char *class = atl_xml_attribute(at->parent, "class");
        const char *instance = atl_xml_attribute(at->parent, "instance");
        const char *key = atl_xml_attribute(at, "key");
        if (key[0] != '\0')
            add_name(names,
                     atl_arena_format(arena, "%.100s%s%.100s%s%.100s", class, class[0] != '\0' ? "." : "",
                                      key, instance[0] != '\0' ? "." : "", instance));
    }
}

/* True for an element that the reader uses, or that only describes the product. */
static bool is_known_section(const struct atl_xml *element, const char *name)
{
    static const char *const known[] = {
        "AnnotationSection", "DeploymentOptionSection", "DiskSection",
        "EulaSection",       "NetworkSection",          "OperatingSystemSection",
        "ProductSection",    "StorageGroupSection",     "StorageSection"};
    if (strcmp(name, "BootOrderSection") == 0)
        return strcmp(atl_xml_attribute(element, "type"), "disk") == 0;
    return !atl_text_ends(name, "Section") || ATL_TEXTS_HAVE(known, ATL_COUNT(known), name);
}

static void list_sections(const struct atl_xml *parent, const struct atl_xml *hardware, struct atl_buf *names,
                          struct atl_arena *arena)
{
    for (const struct atl_xml *at = parent->child; at != NULL; at = at->sibling) {
        const char *name = atl_ovf_name(at, arena);
        if (at == hardware || is_known_section(at, name))
            continue;
        add_name(names, strcmp(name, "BootOrderSection") == 0
                            ? atl_arena_format(arena, "boot from %.20s", atl_xml_attribute(at, "type"))
                            : name);
    }
}

/* True for a setting of VMware that is off, that the reader uses, or that concerns only VMware's own tools.
 */
static bool is_known_setting(const char *key, const char *value)
{
    static const char *const off[] = {"", "0", "false", "automatic", "hostagent"};
    static const char *const prefixes[] = {"firmware",
                                           "bootOptions.efiSecureBootEnabled",
                                           "uefi.secureBoot.enabled",
                                           "nvram",
                                           "powerOpInfo.",
                                           "tools.",
                                           "svga.",
                                           "pciBridge",
                                           "virtualHW."};
    for (size_t i = 0; i < ATL_COUNT(off); i++)
        if (strcasecmp(value, off[i]) == 0)
            return true;
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        if (atl_text_begins(key, prefixes[i]))
            return true;
    return false;
}

static void list_settings(const struct atl_xml *hardware, struct atl_buf *names)
{
    for (const struct atl_xml *at = hardware->child; at != NULL; at = at->sibling)
        if ((strcmp(at->name, "Config") == 0 || strcmp(at->name, "ExtraConfig") == 0) &&
            !is_known_setting(atl_xml_attribute(at, "key"), atl_xml_attribute(at, "value")))
            add_name(names, atl_xml_attribute(at, "key"));
}

void atl_ovf_warn_of_unused(const struct atl_xml *system, const struct atl_xml *hardware,
                            struct atl_machine *machine)
{
    ATL_BUF_AT_EXIT struct atl_buf properties = {0};
    ATL_BUF_AT_EXIT struct atl_buf settings = {0};
    const struct atl_xml *envelope = system;
    for (const struct atl_xml *parent = system; parent != NULL; parent = parent->parent) {
        list_sections(parent, hardware, &settings, machine->arena);
        envelope = parent;
    }
    list_settings(hardware, &settings);
    list_properties(envelope, &properties, machine->arena);
    warn_of_names(machine, "properties-ignored", &properties);
    warn_of_names(machine, "settings-ignored", &settings);
}
