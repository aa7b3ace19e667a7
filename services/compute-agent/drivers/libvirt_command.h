/* Asks libvirt for the QEMU command of a domain that it does not run. */
#ifndef COMPUTE_DRIVERS_LIBVIRT_COMMAND_H
#define COMPUTE_DRIVERS_LIBVIRT_COMMAND_H

#include "pure/base/error.h"

/* Blocks. The caller frees *ret_command. Errors: ATL_E_UNAVAILABLE; ATL_E_STATE libvirt refuses the XML. */
enum atl_code compute_libvirt_command(const char *uri, const char *xml, char **ret_command,
                                      struct atl_error *err);

#endif
