/* Searches the tree of an XML document; see xml.h. */
#include "import/format/xml.h"

#include <string.h>

#include "pure/base/buf.h"

static const struct atl_xml *next_below(const struct atl_xml *top, const struct atl_xml *element)
{
    if (element->child != NULL)
        return element->child;
    while (element != top && element->sibling == NULL)
        element = element->parent;
    return element != top ? element->sibling : NULL;
}

const struct atl_xml *atl_xml_find(const struct atl_xml *top, const struct atl_xml *after, const char *name)
{
    if (top == NULL)
        return NULL;
    const struct atl_xml *element = next_below(top, after ?: top);
    while (element != NULL && strcmp(element->name, name) != 0)
        element = next_below(top, element);
    return element;
}

const struct atl_xml *atl_xml_find_by(const struct atl_xml *top, const char *name, const char *attribute,
                                      const char *value)
{
    const struct atl_xml *element = atl_xml_find(top, NULL, name);
    while (element != NULL && strcmp(atl_xml_attribute(element, attribute), value) != 0)
        element = atl_xml_find(top, element, name);
    return element;
}

const struct atl_xml *atl_xml_child(const struct atl_xml *element, const char *name)
{
    const struct atl_xml *child = element != NULL ? element->child : NULL;
    while (child != NULL && strcmp(child->name, name) != 0)
        child = child->sibling;
    return child;
}

const char *atl_xml_attribute(const struct atl_xml *element, const char *name)
{
    const struct atl_xml_attribute *attribute = element != NULL ? element->attributes : NULL;
    while (attribute != NULL && strcmp(attribute->name, name) != 0)
        attribute = attribute->next;
    return attribute != NULL ? attribute->value : "";
}

const char *atl_xml_child_text(const struct atl_xml *element, const char *name, struct atl_arena *arena)
{
    static const char space[] = " \t\r\n";
    const struct atl_xml *child = atl_xml_child(element, name);
    if (child == NULL)
        return "";
    const char *text = child->text + strspn(child->text, space);
    size_t length = strlen(text);
    while (length > 0 && strchr(space, text[length - 1]) != NULL)
        length--;
    return text[length] == '\0' ? text : atl_arena_strndup(arena, text, length);
}

const char *atl_xml_escape(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (; *text != '\0'; text++) {
        if (strchr("&<>\"'", *text) != NULL)
            atl_buf_printf(&out, "&#%d;", *text);
        else
            atl_buf_char(&out, *text);
    }
    return out.length > 0 ? atl_arena_strdup(arena, out.data) : "";
}
