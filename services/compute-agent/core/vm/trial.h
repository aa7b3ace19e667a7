/*
 * The trial of a VM: a paused domain with the same hardware, from which QEMU's own refusals come. It has
 * empty files for disks, and no port, device or file of the host.
 */
#ifndef COMPUTE_CORE_VM_TRIAL_H
#define COMPUTE_CORE_VM_TRIAL_H

#include "core/vm/domxml.h"

/* No guest can have this id, so the agent ignores the domain. */
constexpr int COMPUTE_TRIAL_VMID = 1000000000;

/*
 * Returns the trial of the guest, in its arena. The caller creates the files of its volumes, which are in
 * `folder`. Guests that differ only in names, addresses and volumes have equal trials.
 */
struct compute_guest compute_trial_of(const struct compute_guest *guest, const char *folder);

/* Shortens libvirt's message of a failed start to the last lines of QEMU that are not warnings. */
const char *compute_start_failure_cause(const char *message, struct atl_arena *arena);

#endif
