/* Reads the version of the node's QEMU. */
#ifndef COMPUTE_VM_QEMU_VERSION_H
#define COMPUTE_VM_QEMU_VERSION_H

#include "pure/base/arena.h"

/* Returns "7.2.22" in the arena, or NULL if the version is unknown. It runs QEMU once after each upgrade. */
const char *compute_read_qemu_version(const char *run_dir, struct atl_arena *arena);

#endif
