/* An XML writer that produces well-formed output for any input bytes. */
#ifndef COMPUTE_CORE_VM_XML_H
#define COMPUTE_CORE_VM_XML_H

#include "pure/base/buf.h"
#include "pure/formats/xml.h"

constexpr int COMPUTE_XML_DEPTH = 48; /* each of up to 32 layers of a disk lies inside the one above */

/*
 * A zeroed struct is an empty document. Element and attribute names must be literals: they are not checked.
 */
struct compute_xml {
    struct atl_buf out;
    const char *open[COMPUTE_XML_DEPTH];
    unsigned int depth;
    bool in_tag; /* the start tag still takes attributes */
    bool has_text;
    struct atl_xml *parent;  /* if it is set, elements and their attributes are also added to this tree */
    struct atl_arena *arena; /* of that tree */
};

#define COMPUTE_XML_AT_EXIT ATL_CLEANUP(compute_xml_done)
void compute_xml_done(struct compute_xml *xml);

void compute_xml_begin(struct compute_xml *xml, const char *name);
void compute_xml_end(struct compute_xml *xml);
/* Attributes of the element that was begun last. NULL values are left out. */
void compute_xml_attr(struct compute_xml *xml, const char *name, const char *value);
void compute_xml_attr_uint(struct compute_xml *xml, const char *name, uint64_t value);
void compute_xml_text(struct compute_xml *xml, const char *text);
/* <name>text</name>; NULL: nothing. */
void compute_xml_element(struct compute_xml *xml, const char *name, const char *text);
void compute_xml_element_uint(struct compute_xml *xml, const char *name, uint64_t value);
/* <name a='1' b='2'/>: pairs of name and value, ended by NULL. A NULL value leaves its attribute out. */
void compute_xml_empty(struct compute_xml *xml, const char *name, ...) __attribute__((sentinel));

#endif
