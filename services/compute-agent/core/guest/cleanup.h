/* Decides which volumes the clean-up of an interrupted creation keeps. Pure. */
#ifndef COMPUTE_CORE_GUEST_CLEANUP_H
#define COMPUTE_CORE_GUEST_CLEANUP_H

#include "pure/base/base.h"

/*
 * Returns whether a clean-up must keep volid ("STORAGE:NAME", or "STORAGE:" for a whole storage).
 * keep: the volumes that had the guest's id before its creation, and "STORAGE:" for each storage that was
 * unreadable then.
 */
bool compute_cleanup_keeps(char *const *keep, size_t count, const char *volid);

#endif
