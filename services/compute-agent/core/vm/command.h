/* The QEMU command that libvirt shows for a domain. Pure. */
#ifndef COMPUTE_CORE_VM_COMMAND_H
#define COMPUTE_CORE_VM_COMMAND_H

#include "core/vm/domxml.h"

/*
 * libvirt shows bare interfaces in place of those of the domain. Returns the command with their names,
 * addresses, MTUs and places in the boot order.
 */
const char *compute_command_complete_nets(const struct compute_guest *guest, const struct atl_xml *domain,
                                          const char *command);

#endif
