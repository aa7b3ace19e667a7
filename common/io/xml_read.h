/* Parses XML with libxml2, which is loaded at the first call. */
#ifndef ATL_IO_XML_READ_H
#define ATL_IO_XML_READ_H

#include "pure/base/error.h"
#include "pure/formats/xml.h"

constexpr int ATL_XML_MAX_BYTES = 8 << 20;

/*
 * Reads UTF-8 whatever the document declares, and other bytes in the declared encoding. Refuses a document
 * type, so no entity expands and no other file is read. The tree lives in the arena. Errors: ATL_E_INVALID,
 * with the line.
 */
enum atl_code atl_xml_read(const void *bytes, size_t size, struct atl_arena *arena, struct atl_xml **ret_top,
                           struct atl_error *err);

/* Does the same for a text of libvirt or of Atoll. Returns NULL if the text is NULL or not XML. */
struct atl_xml *atl_xml_of(const char *text, struct atl_arena *arena);

#endif
