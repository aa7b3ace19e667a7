/* Parses XML with libxml2; see xml_read.h. */
#include "io/xml_read.h"

#include <libxml/parser.h>
#include <string.h>

#include "io/lazy.h"
#include "pure/base/buf.h"
#include "pure/formats/lines.h"

#define LIBXML(function) ATL_LAZY("libxml2.so.2", function)

static const char *local_name(const xmlChar *name, struct atl_arena *arena)
{
    const char *colon = strchr((const char *)name, ':'); /* stays if the prefix is not declared */
    return atl_arena_strdup(arena, colon != NULL ? colon + 1 : (const char *)name);
}

static const char *join_texts(const xmlNode *node, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (; node != NULL; node = node->next)
        if ((node->type == XML_TEXT_NODE || node->type == XML_CDATA_SECTION_NODE) && node->content != NULL)
            atl_buf_text(&text, (const char *)node->content);
    return text.length > 0 ? atl_arena_strdup(arena, text.data) : "";
}

static const char *prefix_of(const xmlNs *space, struct atl_arena *arena)
{
    return space != NULL ? atl_arena_copy_text(arena, (const char *)space->prefix) : NULL;
}

static struct atl_xml_attribute *copy_attributes(const xmlNode *node, struct atl_arena *arena)
{
    struct atl_xml_attribute *first = NULL;
    struct atl_xml_attribute **link = &first;
    for (const xmlAttr *given = node->properties; given != NULL; given = given->next, link = &(*link)->next) {
        *link = atl_arena_new(arena, struct atl_xml_attribute);
        **link = (struct atl_xml_attribute){.prefix = prefix_of(given->ns, arena),
                                            .name = local_name(given->name, arena),
                                            .value = join_texts(given->children, arena)};
    }
    for (const xmlNs *space = node->nsDef; space != NULL; space = space->next, link = &(*link)->next) {
        *link = atl_arena_new(arena, struct atl_xml_attribute);
        (*link)->name = space->prefix != NULL
                            ? atl_arena_format(arena, "xmlns:%s", (const char *)space->prefix)
                            : "xmlns";
        (*link)->value = atl_arena_copy_text(arena, (const char *)space->href) ?: "";
    }
    return first;
}

/* libxml2 limits the depth to 256. */
static struct atl_xml *copy_element(const xmlNode *node, struct atl_xml *parent, struct atl_arena *arena)
{
    struct atl_xml *element = atl_arena_new(arena, struct atl_xml);
    element->prefix = prefix_of(node->ns, arena);
    element->name = local_name(node->name, arena);
    element->text = join_texts(node->children, arena);
    element->attributes = copy_attributes(node, arena);
    element->parent = parent;
    struct atl_xml **link = &element->child;
    for (const xmlNode *child = node->children; child != NULL; child = child->next) {
        if (child->type != XML_ELEMENT_NODE)
            continue;
        struct atl_xml *copy = copy_element(child, element, arena);
        *link = copy;
        link = &copy->sibling;
    }
    return element;
}

struct parse_op {
    int skipped_lines;
    struct atl_error error;
};

static void on_document_type(void *context, const xmlChar *, const xmlChar *, const xmlChar *)
{
    xmlParserCtxt *parser = context;
    struct parse_op *op = parser->_private;
    (void)atl_fail(&op->error, ATL_E_INVALID, NULL, "line %d: a DOCTYPE is not allowed",
                   parser->input->line + op->skipped_lines);
    LIBXML(xmlStopParser)(parser);
}

/* Later errors follow from the first. */
static void on_error(void *context, const xmlError *error)
{
    struct parse_op *op = ((const xmlParserCtxt *)context)->_private;
    const char *text = error->message ?: "";
    if (error->level == XML_ERR_FATAL && op->error.code == ATL_OK)
        (void)atl_fail(&op->error, ATL_E_INVALID, NULL, "line %d: invalid XML: %.*s",
                       error->line + op->skipped_lines, (int)strcspn(text, "\n"), text);
}

enum atl_code atl_xml_read(const void *bytes, size_t size, struct atl_arena *arena, struct atl_xml **ret_top,
                           struct atl_error *err)
{
    struct parse_op op = {0};
    if (size > ATL_XML_MAX_BYTES)
        return atl_fail(err, ATL_E_INVALID, NULL, "the XML text is larger than %d MiB",
                        ATL_XML_MAX_BYTES >> 20);
    /* Editors save UTF-8 without changing the declaration, so the declaration counts only for other bytes. */
    const bool is_utf8 = atl_text_is_utf8(bytes, size, NULL);
    const char *text = is_utf8 ? atl_text_decode(bytes, size, arena, NULL) : bytes;
    for (; is_utf8 && (*text == '\n' || *text == ' ' || *text == '\t'); text++)
        op.skipped_lines += *text == '\n';
    if (is_utf8 && *text == '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "the XML text is empty");
    xmlParserCtxt *parser = LIBXML(xmlNewParserCtxt)();
    atl_assert(parser != NULL);
    parser->_private = &op;
    parser->sax->internalSubset = on_document_type;
    parser->sax->serror = (xmlStructuredErrorFunc)on_error; /* libxml2 before 2.12 lacks the const */
    xmlDoc *document = LIBXML(xmlCtxtReadMemory)(parser, text, (int)(is_utf8 ? strlen(text) : size), NULL,
                                                 is_utf8 ? "UTF-8" : NULL,
                                                 XML_PARSE_NONET | (is_utf8 ? XML_PARSE_IGNORE_ENC : 0));
    const xmlNode *top = op.error.code == ATL_OK ? LIBXML(xmlDocGetRootElement)(document) : NULL;
    if (top != NULL)
        *ret_top = copy_element(top, NULL, arena);
    LIBXML(xmlFreeDoc)(document);
    LIBXML(xmlFreeParserCtxt)(parser);
    if (top != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL, "%s", op.error.code != ATL_OK ? op.error.text : "invalid XML");
}

struct atl_xml *atl_xml_of(const char *text, struct atl_arena *arena)
{
    struct atl_xml *top = NULL;
    return text != NULL && atl_xml_read(text, strlen(text), arena, &top, NULL) == ATL_OK ? top : NULL;
}
