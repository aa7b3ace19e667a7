/* An XML writer that produces well-formed output for any input bytes. */
#include "core/vm/xml.h"

#include <stdarg.h>
#include <string.h>

#include "pure/base/number.h"
#include "pure/formats/utf8.h"

void compute_xml_done(struct compute_xml *xml)
{
    atl_buf_done(&xml->out);
    *xml = (struct compute_xml){0};
}

static void xml_indent(struct compute_xml *xml)
{
    for (unsigned int i = 0; i < xml->depth; i++)
        atl_buf_text(&xml->out, "  ");
}

static void xml_close_tag(struct compute_xml *xml)
{
    if (!xml->in_tag)
        return;
    atl_buf_char(&xml->out, '>');
    xml->in_tag = false;
}

/* Length of the UTF-8 sequence at text when it is valid and XML 1.0 may hold it, else 0. */
static size_t xml_sequence(const unsigned char *text)
{
    if (text[0] < 0x80)
        return text[0] >= 0x20 || text[0] == '\t' || text[0] == '\n' || text[0] == '\r' ? 1 : 0;
    int32_t code = 0;
    const size_t length = atl_utf8_read((const char *)text, strnlen((const char *)text, 4), &code);
    return code == 0xfffe || code == 0xffff ? 0 : length;
}

static void xml_escape(struct compute_xml *xml, const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    while (*at != '\0') {
        size_t length = xml_sequence(at);
        switch (length == 1 ? *at : 0) {
        case '&':
            atl_buf_text(&xml->out, "&amp;");
            break;
        case '<':
            atl_buf_text(&xml->out, "&lt;");
            break;
        case '>':
            atl_buf_text(&xml->out, "&gt;");
            break;
        case '\'':
            atl_buf_text(&xml->out, "&apos;");
            break;
        case '"':
            atl_buf_text(&xml->out, "&quot;");
            break;
        case '\t':
        case '\n':
        case '\r':
            atl_buf_printf(&xml->out, "&#%u;", (unsigned int)*at);
            break;
        default:
            if (length == 0)
                atl_buf_char(&xml->out, '?');
            else
                atl_buf_add(&xml->out, at, length);
            break;
        }
        at += length == 0 ? 1 : length;
    }
}

void compute_xml_begin(struct compute_xml *xml, const char *name)
{
    atl_assert(xml->depth < COMPUTE_XML_DEPTH);
    xml_close_tag(xml);
    if (xml->out.length > 0)
        atl_buf_char(&xml->out, '\n');
    xml_indent(xml);
    atl_buf_char(&xml->out, '<');
    atl_buf_text(&xml->out, name);
    xml->open[xml->depth++] = name;
    if (xml->parent != NULL)
        xml->parent = atl_xml_add(xml->parent, name, xml->arena);
    xml->in_tag = true;
    xml->has_text = false;
}

void compute_xml_end(struct compute_xml *xml)
{
    atl_assert(xml->depth > 0);
    const char *name = xml->open[--xml->depth];
    if (xml->parent != NULL)
        xml->parent = xml->parent->parent;
    if (xml->in_tag) {
        atl_buf_text(&xml->out, "/>");
        xml->in_tag = false;
    } else {
        if (!xml->has_text) {
            atl_buf_char(&xml->out, '\n');
            xml_indent(xml);
        }
        atl_buf_text(&xml->out, "</");
        atl_buf_text(&xml->out, name);
        atl_buf_char(&xml->out, '>');
    }
    xml->has_text = false;
    if (xml->depth == 0)
        atl_buf_char(&xml->out, '\n');
}

void compute_xml_attr(struct compute_xml *xml, const char *name, const char *value)
{
    atl_assert(xml->in_tag);
    if (value == NULL)
        return;
    if (xml->parent != NULL)
        atl_xml_set(xml->parent, name, value, xml->arena);
    atl_buf_char(&xml->out, ' ');
    atl_buf_text(&xml->out, name);
    atl_buf_text(&xml->out, "='");
    xml_escape(xml, value);
    atl_buf_char(&xml->out, '\'');
}

void compute_xml_attr_uint(struct compute_xml *xml, const char *name, uint64_t value)
{
    char text[ATL_NUMBER_MAX];
    (void)atl_uint_to_text(value, text);
    compute_xml_attr(xml, name, text);
}

void compute_xml_text(struct compute_xml *xml, const char *text)
{
    atl_assert(xml->depth > 0);
    xml_close_tag(xml);
    xml_escape(xml, text);
    xml->has_text = true;
}

void compute_xml_element(struct compute_xml *xml, const char *name, const char *text)
{
    if (text == NULL)
        return;
    compute_xml_begin(xml, name);
    compute_xml_text(xml, text);
    compute_xml_end(xml);
}

void compute_xml_element_uint(struct compute_xml *xml, const char *name, uint64_t value)
{
    compute_xml_begin(xml, name);
    xml_close_tag(xml);
    atl_buf_uint(&xml->out, value);
    xml->has_text = true;
    compute_xml_end(xml);
}

void compute_xml_empty(struct compute_xml *xml, const char *name, ...)
{
    compute_xml_begin(xml, name);
    va_list list;
    va_start(list, name);
    for (;;) {
        const char *attribute = va_arg(list, const char *);
        if (attribute == NULL)
            break;
        compute_xml_attr(xml, attribute, va_arg(list, const char *));
    }
    va_end(list);
    compute_xml_end(xml);
}
