/* Reads the machine of an OVF file, version 0.9, 1 or 2, with the extensions of VMware and VirtualBox. */
#ifndef ATL_IMPORT_FORMAT_OVF_H
#define ATL_IMPORT_FORMAT_OVF_H

#include "import/format/machine.h"
#include "pure/formats/xml.h"

/*
 * Fills a machine that has only its arena, and may have the wanted `configuration`. The file of each disk is
 * relative, and never above the folder of the OVF file. Errors: ATL_E_INVALID.
 */
enum atl_code atl_ovf_read(const struct atl_xml *envelope, struct atl_machine *machine,
                           struct atl_error *err);

/* --- for this folder --- */

/* Returns the name of an element. Version 0.9 has <Section> and <Content>, with that name in their type. */
const char *atl_ovf_name(const struct atl_xml *element, struct atl_arena *arena);
/* Warns of the properties, sections and settings that concern the machine and that the reader does not use.
 */
void atl_ovf_warn_of_unused(const struct atl_xml *system, const struct atl_xml *hardware,
                            struct atl_machine *machine);

#endif
