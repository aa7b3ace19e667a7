/* A small reader of XML for OVF files. */
#include "core/cli_xml.h"

#include <string.h>

#define BLANKS " \t\r\n"

enum { ELEMENTS_MAX = 20000, DEPTH_MAX = 64 };

struct reader {
    const char *at;
    struct atl_arena *arena;
    struct cli_xml *first;
    struct cli_xml *last;
    struct cli_xml *open;
    size_t count;
    size_t depth;
};

static const char *read_name(struct reader *r)
{
    const size_t length = strcspn(r->at, BLANKS "<>/=");
    const char *colon = memrchr(r->at, ':', length);
    const char *start = colon != NULL ? colon + 1 : r->at;
    r->at += length;
    return atl_arena_strndup(r->arena, start, (size_t)(r->at - start));
}

/* Replaces the five predefined entities, and keeps all others as text. */
static const char *decode_text(const char *text, size_t length, struct atl_arena *arena)
{
    static const char *const entities[] = {"&lt;", "&gt;", "&amp;", "&quot;", "&apos;"};
    static const char characters[] = "<>&\"'";
    char *copy = atl_arena_strndup(arena, text, length);
    char *to = copy;
    for (const char *from = copy; *from != '\0';) {
        size_t i = 0;
        while (i < ATL_COUNT(entities) && strncmp(from, entities[i], strlen(entities[i])) != 0)
            i++;
        const char c = i < ATL_COUNT(entities) ? characters[i] : *from;
        from += i < ATL_COUNT(entities) ? strlen(entities[i]) : 1;
        *to++ = c;
    }
    *to = '\0';
    return copy;
}

static bool read_attribute(struct reader *r, struct cli_xml *element)
{
    struct cli_xml_attribute *attribute = atl_arena_new(r->arena, struct cli_xml_attribute);
    attribute->name = read_name(r);
    r->at += strspn(r->at, BLANKS);
    if (*r->at != '=')
        return false;
    r->at += 1 + strspn(r->at + 1, BLANKS);
    const char *end = *r->at == '"' || *r->at == '\'' ? strchr(r->at + 1, *r->at) : NULL;
    if (end == NULL)
        return false;
    attribute->value = decode_text(r->at + 1, (size_t)(end - r->at - 1), r->arena);
    attribute->next = element->attributes;
    element->attributes = attribute;
    r->at = end + 1;
    return true;
}

static void read_content(struct reader *r, struct cli_xml *element)
{
    const char *text = r->at + strspn(r->at, BLANKS);
    size_t length = strcspn(text, "<");
    while (length > 0 && strchr(BLANKS, text[length - 1]) != NULL)
        length--;
    element->text = decode_text(text, length, r->arena);
}

static bool read_start_tag(struct reader *r)
{
    struct cli_xml *element = atl_arena_new(r->arena, struct cli_xml);
    *element = (struct cli_xml){.name = read_name(r), .text = "", .parent = r->open};
    if (r->last != NULL)
        r->last->next = element;
    else
        r->first = element;
    r->last = element;
    while (*(r->at += strspn(r->at, BLANKS)) != '>' && strncmp(r->at, "/>", 2) != 0)
        if (!read_attribute(r, element))
            return false;
    if (*r->at++ == '>') {
        r->open = element;
        r->depth++;
        read_content(r, element);
    }
    return ++r->count <= ELEMENTS_MAX && r->depth <= DEPTH_MAX;
}

static bool read_end_tag(struct reader *r)
{
    r->at++;
    if (r->open == NULL || strcmp(read_name(r), r->open->name) != 0)
        return false;
    r->open = r->open->parent;
    r->depth--;
    return true;
}

/* r->at is behind a "<". */
static bool read_markup(struct reader *r)
{
    static const char *const skipped[][2] = {{"?", "?>"}, {"!--", "-->"}, {"![CDATA[", "]]>"}};
    for (size_t i = 0; i < ATL_COUNT(skipped); i++) {
        if (strncmp(r->at, skipped[i][0], strlen(skipped[i][0])) != 0)
            continue;
        const char *end = strstr(r->at, skipped[i][1]);
        r->at = end != NULL ? end : r->at;
        return end != NULL;
    }
    if (*r->at == '!')
        return false;
    return *r->at == '/' ? read_end_tag(r) : read_start_tag(r);
}

const struct cli_xml *cli_xml_read(const char *text, struct atl_arena *arena, struct atl_error *err)
{
    struct reader r = {.at = text, .arena = arena};
    bool is_valid = true;
    while (is_valid && *(r.at += strcspn(r.at, "<")) != '\0') {
        r.at++;
        is_valid = read_markup(&r);
    }
    if (is_valid && r.open == NULL && r.first != NULL)
        return r.first;
    size_t line = 1;
    for (const char *at = text; at < r.at; at++)
        line += *at == '\n';
    (void)atl_fail(err, ATL_E_INVALID, NULL, "line %zu: the XML is invalid, too large, or has a DOCTYPE",
                   line);
    return NULL;
}

const struct cli_xml *cli_xml_find(const struct cli_xml *from, const char *name)
{
    const struct cli_xml *element = from->next;
    while (element != NULL && strcmp(element->name, name) != 0)
        element = element->next;
    return element;
}

const char *cli_xml_attribute(const struct cli_xml *element, const char *name)
{
    for (const struct cli_xml_attribute *at = element != NULL ? element->attributes : NULL; at != NULL;
         at = at->next)
        if (strcmp(at->name, name) == 0)
            return at->value;
    return "";
}

static bool is_below(const struct cli_xml *element, const struct cli_xml *ancestor)
{
    while (element != NULL && element != ancestor)
        element = element->parent;
    return element != NULL;
}

const char *cli_xml_child_text(const struct cli_xml *element, const char *name)
{
    for (const struct cli_xml *at = element != NULL ? element->next : NULL; is_below(at, element);
         at = at->next)
        if (at->parent == element && strcmp(at->name, name) == 0)
            return at->text;
    return "";
}
