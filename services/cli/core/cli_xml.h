/* A small reader of XML for OVF files. It drops namespace prefixes, and refuses a document type. */
#ifndef CLI_CORE_CLI_XML_H
#define CLI_CORE_CLI_XML_H

#include "pure/arena.h"
#include "pure/error.h"

struct cli_xml_attribute {
    const char *name;
    const char *value;
    const struct cli_xml_attribute *next;
};

struct cli_xml {
    const char *name;
    const char *text; /* before the first child, without the white space around it */
    const struct cli_xml_attribute *attributes;
    struct cli_xml *parent;
    const struct cli_xml *next; /* in the order of the document */
};

/* Returns the first element, in the arena. Returns NULL after an error: ATL_E_INVALID. */
const struct cli_xml *cli_xml_read(const char *text, struct atl_arena *arena, struct atl_error *err);

/* Returns the next element with this name after `from`, or NULL. */
const struct cli_xml *cli_xml_find(const struct cli_xml *from, const char *name);
/* Both return "" for something that is missing. element may be NULL. */
const char *cli_xml_attribute(const struct cli_xml *element, const char *name);
const char *cli_xml_child_text(const struct cli_xml *element, const char *name);

#endif
