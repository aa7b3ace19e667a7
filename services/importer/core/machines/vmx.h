/* Reads the machine of a .vmx file. */
#ifndef IMPORTER_CORE_MACHINES_VMX_H
#define IMPORTER_CORE_MACHINES_VMX_H

#include "import/format/machine.h"
#include "pure/formats/lines.h"

constexpr int IMPORTER_VMX_MAX = 1 << 20;

/*
 * Parses a .vmx file into `machine`, of which only the arena is set. The disks get no sizes.
 * Errors: ATL_E_INVALID.
 */
enum atl_code importer_vmx_read(const void *bytes, size_t size, struct atl_machine *machine,
                                struct atl_error *err);

/* Splits a line `key = "value"` in place. Returns false for any other line. Disk descriptors use it too. */
bool importer_vmx_split(char *line, char **ret_key, char **ret_value);

/* Does the work of atl_lines_init() for a file of VMware, which may declare another encoding than UTF-8. */
enum atl_code importer_vmx_lines(struct atl_lines *lines, const void *bytes, size_t size,
                                 struct atl_arena *arena);

#endif
