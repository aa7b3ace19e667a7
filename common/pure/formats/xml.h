/* An XML document as a tree in an arena. Searches ignore the prefixes of namespaces. io/xml_read.h builds the
 * tree. */
#ifndef ATL_PURE_XML_H
#define ATL_PURE_XML_H

#include "pure/base/arena.h"

struct atl_xml_attribute {
    const char *prefix; /* or NULL */
    const char *name;   /* the declaration of a namespace has its whole name, such as "xmlns:qemu" */
    const char *value;
    struct atl_xml_attribute *next;
};

struct atl_xml {
    const char *prefix; /* or NULL */
    const char *name;
    const char *text; /* as it is in the document */
    struct atl_xml_attribute *attributes;
    struct atl_xml *parent, *child, *sibling;
};

/* --- searching; these functions accept NULL for an element --- */

/*
 * Returns the next element below `top` with this name, in the order of the document. after NULL: the first.
 * name NULL: any name.
 */
struct atl_xml *atl_xml_find(const struct atl_xml *top, const struct atl_xml *after, const char *name);
#define ATL_XML_EACH(element, top, name)                                                                     \
    for (struct atl_xml *element = NULL; (element = atl_xml_find(top, element, name)) != NULL;)

/* Returns the first element below `top` with this name and this value of an attribute. */
struct atl_xml *atl_xml_find_by(const struct atl_xml *top, const char *name, const char *attribute,
                                const char *value);
struct atl_xml *atl_xml_child(const struct atl_xml *element, const char *name);

/* Both return "" for something that is missing. The text has no white space at its ends. */
const char *atl_xml_attribute(const struct atl_xml *element, const char *name);
const char *atl_xml_child_text(const struct atl_xml *element, const char *name, struct atl_arena *arena);

/* Returns whether the attribute has this value. */
bool atl_xml_has(const struct atl_xml *element, const char *attribute, const char *value);
/* Returns the value of an attribute as a number, or 0. */
uint64_t atl_xml_number(const struct atl_xml *element, const char *attribute);

/* --- changing and writing; names are borrowed, and values are copied --- */

void atl_xml_set(struct atl_xml *element, const char *attribute, const char *value, struct atl_arena *arena);
/* Returns a new last child. */
struct atl_xml *atl_xml_add(struct atl_xml *parent, const char *name, struct atl_arena *arena);
/* Takes the element, which may be NULL, out of its parent. A search can go on after a removed element. */
void atl_xml_remove(struct atl_xml *element);

/* Returns the element as XML without indentation. An element with children loses its own text. */
char *atl_xml_write(const struct atl_xml *element, struct atl_arena *arena);

/* Returns the text with entities for the characters of the markup. */
const char *atl_xml_escape(const char *text, struct atl_arena *arena);

#endif
