/* Parses XML with libxml2, which is loaded at the first call. */
#ifndef ATL_IMPORT_XML_READ_H
#define ATL_IMPORT_XML_READ_H

#include "import/format/xml.h"
#include "pure/base/error.h"

constexpr int ATL_XML_MAX_BYTES = 8 << 20;

/*
 * Reads UTF-8 whatever the document declares, and other bytes in the declared encoding. Refuses a document
 * type, so no entity expands and no other file is read. The tree lives in the arena. Errors: ATL_E_INVALID,
 * with the line.
 */
enum atl_code atl_xml_read(const void *bytes, size_t size, struct atl_arena *arena,
                           const struct atl_xml **ret_top, struct atl_error *err);

#endif
