/* Finds the owner node of a guest after a failed migration. Pure. */
#ifndef COMPUTE_CORE_MIGRATION_MOVE_OWNER_H
#define COMPUTE_CORE_MIGRATION_MOVE_OWNER_H

#include "pure/base/base.h"

/* Current state of the guest's file under the source node in the tree. */
enum compute_move_file {
    COMPUTE_FILE_ABSENT,
    COMPUTE_FILE_LOCKED, /* with lock: migrate */
    COMPUTE_FILE_FREE,   /* unlocked: already cleaned up */
};

enum compute_move_verdict {
    COMPUTE_MOVE_SOURCE, /* the source owns the guest and resumes it; the target destroys its copy */
    COMPUTE_MOVE_TARGET, /* the target owns the guest; the source destroys its copy */
    COMPUTE_MOVE_OPEN,   /* a handover may be in progress; rewriting the file decides for the source */
};

/*
 * Only the tree decides. The handover is one transaction: it requires the revision that the source locked,
 * and removes the file from the source node.
 */
enum compute_move_verdict compute_move_choose_owner(enum compute_move_file source, bool at_target);

#endif
