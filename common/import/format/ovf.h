/* Reads the machine of an OVF file, version 1 or 2, with the extensions of VMware and VirtualBox. */
#ifndef ATL_IMPORT_FORMAT_OVF_H
#define ATL_IMPORT_FORMAT_OVF_H

#include "import/format/machine.h"
#include "import/format/xml.h"

/*
 * Fills a machine that has only its arena. The file of each disk is relative, and never above the folder of
 * the OVF file. Errors: ATL_E_INVALID.
 */
ATL_MUST_CHECK enum atl_code atl_ovf_read(const struct atl_xml *envelope, struct atl_machine *machine,
                                          struct atl_error *err);

#endif
