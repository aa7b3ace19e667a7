/* Converts the source's domain for the target of a migration. */
#include <string.h>

#include "core/migration/vm.h"
#include "pure/base/text.h"

static void replace_value(const char **value, const struct compute_move_text *texts, size_t count,
                          struct atl_arena *arena)
{
    for (size_t i = 0; i < count; i++) {
        const char *rest = atl_text_after(*value, texts[i].from);
        if (rest != NULL && (rest[0] == '\0' || (texts[i].prefix && rest[0] == '/'))) {
            *value = atl_arena_format(arena, "%s%s", texts[i].to, rest);
            return;
        }
    }
}

static void replace_values(struct atl_xml *domain, const struct compute_move_text *texts, size_t count,
                           struct atl_arena *arena)
{
    ATL_XML_EACH (element, domain, NULL) {
        replace_value(&element->text, texts, count, arena);
        for (struct atl_xml_attribute *attribute = element->attributes; attribute != NULL;
             attribute = attribute->next)
            replace_value(&attribute->value, texts, count, arena);
    }
}

static struct atl_xml *add_qemu_element(struct atl_xml *parent, const char *name, struct atl_arena *arena)
{
    struct atl_xml *element = atl_xml_add(parent, name, arena);
    element->prefix = "qemu";
    return element;
}

/* Makes QEMU wait for an incoming migration, unless an earlier migration has done so. A later command gives
 * the address. */
static void add_incoming(struct atl_xml *domain, struct atl_arena *arena)
{
    struct atl_xml *line =
        atl_xml_child(domain, "commandline") ?: add_qemu_element(domain, "commandline", arena);
    if (atl_xml_find_by(line, "arg", "value", "-incoming") != NULL)
        return;
    atl_xml_set(domain, "xmlns:qemu", "http://libvirt.org/schemas/domain/qemu/1.0", arena);
    atl_xml_set(add_qemu_element(line, "arg", arena), "value", "-incoming", arena);
    atl_xml_set(add_qemu_element(line, "arg", arena), "value", "defer", arena);
}

void compute_move_domain(struct atl_xml *domain, const struct compute_move_text *texts, size_t count,
                         struct atl_arena *arena)
{
    replace_values(domain, texts, count, arena);
    add_incoming(domain, arena);
}

/* Returns the folder of the first socket whose folder has this ending, or NULL. */
static const char *find_socket_folder(const struct atl_xml *domain, const char *ending,
                                      struct atl_arena *arena)
{
    ATL_XML_EACH (element, domain, NULL)
        for (const struct atl_xml_attribute *attribute = element->attributes; attribute != NULL;
             attribute = attribute->next) {
            const char *name =
                atl_text_ends(attribute->value, ".sock") ? strrchr(attribute->value, '/') : NULL;
            const char *folder =
                name != NULL ? atl_arena_strndup(arena, attribute->value, (size_t)(name - attribute->value))
                             : "";
            if (atl_text_ends(folder, ending))
                return folder;
        }
    return NULL;
}

void compute_move_set_run_dir(struct atl_xml *domain, const char *run_dir, struct atl_arena *arena)
{
    const char *old =
        find_socket_folder(domain, atl_arena_format(arena, "/qemu%s", strrchr(run_dir, '/')), arena);
    replace_values(domain, &(struct compute_move_text){.from = old, .to = run_dir, .prefix = true},
                   old != NULL, arena);
}

void compute_move_drop_bases(struct atl_xml *domain)
{
    ATL_XML_EACH (base, domain, "backingStore")
        atl_xml_remove(base);
}
