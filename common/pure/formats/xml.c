/* Searches, changes and writes the tree of an XML document; see xml.h. */
#include "pure/formats/xml.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/buf.h"

static struct atl_xml *next_below(const struct atl_xml *top, const struct atl_xml *element)
{
    if (element->child != NULL)
        return element->child;
    while (element != top && element->sibling == NULL)
        element = element->parent;
    return element != top ? element->sibling : NULL;
}

struct atl_xml *atl_xml_find(const struct atl_xml *top, const struct atl_xml *after, const char *name)
{
    if (top == NULL)
        return NULL;
    struct atl_xml *element = next_below(top, after ?: top);
    while (element != NULL && name != NULL && strcmp(element->name, name) != 0)
        element = next_below(top, element);
    return element;
}

struct atl_xml *atl_xml_find_by(const struct atl_xml *top, const char *name, const char *attribute,
                                const char *value)
{
    struct atl_xml *element = atl_xml_find(top, NULL, name);
    while (element != NULL && strcmp(atl_xml_attribute(element, attribute), value) != 0)
        element = atl_xml_find(top, element, name);
    return element;
}

struct atl_xml *atl_xml_child(const struct atl_xml *element, const char *name)
{
    struct atl_xml *child = element != NULL ? element->child : NULL;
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

bool atl_xml_has(const struct atl_xml *element, const char *attribute, const char *value)
{
    return strcmp(atl_xml_attribute(element, attribute), value) == 0;
}

uint64_t atl_xml_number(const struct atl_xml *element, const char *attribute)
{
    return strtoull(atl_xml_attribute(element, attribute), NULL, 10);
}

/* --- changing --- */

void atl_xml_set(struct atl_xml *element, const char *attribute, const char *value, struct atl_arena *arena)
{
    struct atl_xml_attribute **link = &element->attributes;
    while (*link != NULL && strcmp((*link)->name, attribute) != 0)
        link = &(*link)->next;
    if (*link == NULL)
        *link = atl_arena_new(arena, struct atl_xml_attribute);
    (*link)->name = attribute;
    (*link)->value = atl_arena_strdup(arena, value);
}

struct atl_xml *atl_xml_add(struct atl_xml *parent, const char *name, struct atl_arena *arena)
{
    struct atl_xml **link = &parent->child;
    while (*link != NULL)
        link = &(*link)->sibling;
    *link = atl_arena_new(arena, struct atl_xml);
    **link = (struct atl_xml){.name = name, .text = "", .parent = parent};
    return *link;
}

void atl_xml_remove(struct atl_xml *element)
{
    if (element == NULL)
        return;
    struct atl_xml **link = &element->parent->child;
    while (*link != element)
        link = &(*link)->sibling;
    *link = element->sibling;
    element->child = NULL;
}

/* --- writing --- */

/* A parser would turn a tab or a line end in an attribute into a space. */
static void write_escaped(const char *text, const char *special, struct atl_buf *out)
{
    for (; *text != '\0'; text++) {
        if (strchr(special, *text) != NULL)
            atl_buf_printf(out, "&#%d;", *text);
        else
            atl_buf_char(out, *text);
    }
}

static void write_name(const char *before, const char *prefix, const char *name, struct atl_buf *out)
{
    atl_buf_printf(out, "%s%s%s%s", before, prefix ?: "", prefix != NULL ? ":" : "", name);
}

static void write_element(const struct atl_xml *element, struct atl_buf *out)
{
    write_name("<", element->prefix, element->name, out);
    for (const struct atl_xml_attribute *attribute = element->attributes; attribute != NULL;
         attribute = attribute->next) {
        write_name(" ", attribute->prefix, attribute->name, out);
        atl_buf_text(out, "='");
        write_escaped(attribute->value, "&<>\"'\t\n\r", out);
        atl_buf_char(out, '\'');
    }
    if (element->child == NULL && element->text[0] == '\0') {
        atl_buf_text(out, "/>");
        return;
    }
    atl_buf_char(out, '>');
    write_escaped(element->child == NULL ? element->text : "", "&<>\r", out);
    for (const struct atl_xml *child = element->child; child != NULL; child = child->sibling)
        write_element(child, out);
    write_name("</", element->prefix, element->name, out);
    atl_buf_char(out, '>');
}

char *atl_xml_write(const struct atl_xml *element, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    write_element(element, &out);
    return atl_arena_strdup(arena, out.data);
}

const char *atl_xml_escape(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    write_escaped(text, "&<>\"'", &out);
    return out.length > 0 ? atl_arena_strdup(arena, out.data) : "";
}
