/* Extracts names from the help texts of QEMU and from the PCI id database. Pure; results live in the arena.
 */
#ifndef COMPUTE_CORE_HARDWARE_NAMES_H
#define COMPUTE_CORE_HARDWARE_NAMES_H

#include "pure/base/arena.h"

/* These return NULL-terminated lists. The first two read `-cpu help`, the third `-machine help`. */
const char **compute_qemu_cpus(const char *help, struct atl_arena *arena);
const char **compute_qemu_cpu_flags(const char *help, struct atl_arena *arena);
const char **compute_qemu_machines(const char *help, struct atl_arena *arena); /* "pc-q35-7.2" */

bool compute_qemu_lists(const char *const *names, const char *name);
/* The machine type with the highest version, or NULL. */
const char *compute_qemu_newest_machine(const char *const *machines, bool q35);

/* "GenuineIntel", "AuthenticAMD" or "default". */
const char *compute_cpu_vendor(const char *model);

/* Looks up a vendor, or one of its devices, in the text of pci.ids. Ids have the form "8086". May return
 * NULL. */
char *compute_pci_name(const char *database, const char *vendor, const char *device, struct atl_arena *arena);

#endif
