/* The names of processor flags, which QEMU, Linux and libvirt spell differently. Pure. */
#ifndef COMPUTE_CORE_VM_CPU_FLAGS_H
#define COMPUTE_CORE_VM_CPU_FLAGS_H

#include "pure/base/arena.h"

/* Lists such as "+aes;-pcid", which name each flag once. */
struct compute_cpu_flags {
    const char *for_libvirt;
    const char *for_qemu; /* libvirt lacks them */
};
/* If a list has a flag twice, the last one counts. */
struct compute_cpu_flags compute_cpu_flags_split(const char *flags, struct atl_arena *arena);

/* Returns the first flag of the list that QEMU lacks, or NULL. `known` has its names, and ends with NULL. */
const char *compute_cpu_flags_find_unknown(const char *flags, const char *const *known,
                                           struct atl_arena *arena);

#endif
