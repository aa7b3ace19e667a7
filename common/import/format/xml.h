/* An XML document as a tree in an arena. Names have no namespace prefix. import/xml_read.h builds it. */
#ifndef ATL_IMPORT_FORMAT_XML_H
#define ATL_IMPORT_FORMAT_XML_H

#include "pure/base/arena.h"

struct atl_xml_attribute {
    const char *name;
    const char *value;
    const struct atl_xml_attribute *next;
};

struct atl_xml {
    const char *name;
    const char *text; /* as it is in the document */
    const struct atl_xml_attribute *attributes;
    const struct atl_xml *parent, *child, *sibling;
};

/* All functions accept NULL for an element. */

/* Returns the next element below `top` with this name, in the order of the document. after NULL: the first.
 */
const struct atl_xml *atl_xml_find(const struct atl_xml *top, const struct atl_xml *after, const char *name);
/* Returns the first element below `top` with this name and this value of an attribute. */
const struct atl_xml *atl_xml_find_by(const struct atl_xml *top, const char *name, const char *attribute,
                                      const char *value);
const struct atl_xml *atl_xml_child(const struct atl_xml *element, const char *name);

/* Both return "" for something that is missing. The text has no white space at its ends. */
const char *atl_xml_attribute(const struct atl_xml *element, const char *name);
const char *atl_xml_child_text(const struct atl_xml *element, const char *name, struct atl_arena *arena);

/* Returns the text with entities for the characters of the markup. */
const char *atl_xml_escape(const char *text, struct atl_arena *arena);

#endif
