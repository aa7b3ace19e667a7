/*
 * The handover changes the owner node of a paused or stopped guest. One transaction renames the guest's file,
 * provided that it is unchanged since it was read with `lock: migrate`. Only the tree decides the owner. A
 * worker that does not know the outcome reads the tree and rewrites the source file, so that a delayed
 * handover can no longer commit.
 */
#ifndef COMPUTE_GUEST_HANDOVER_H
#define COMPUTE_GUEST_HANDOVER_H

#include "guest/task.h"

struct compute_handover {
    struct atl_task *task;
    struct atl_arena *arena;
    char source[COMPUTE_GUEST_PATH_MAX]; /* "nodes/n1/lxc/101.conf" */
    char target[COMPUTE_GUEST_PATH_MAX];
    /* Returns whether the file has `lock: migrate`. */
    bool (*locked)(const struct atl_file *file, struct atl_arena *arena);
};

enum compute_side {
    COMPUTE_SIDE_SOURCE,  /* the source keeps the guest; it is still locked and needs a rollback */
    COMPUTE_SIDE_SETTLED, /* the guest was already rolled back and unlocked, or deleted */
    COMPUTE_SIDE_TARGET,
};

void compute_handover_init(struct compute_handover *handover, const struct compute_guest_kind *kind,
                           const char *source, const char *target, uint32_t vmid);

/* Reads the source file into the arena, bypassing caches. Errors: no quorum, or no answer. */
enum atl_code compute_handover_read(const struct compute_handover *handover, bool *ret_found,
                                    struct atl_file *ret_file, struct atl_error *err);

/*
 * Renames the file and replaces its text, if it still has this revision. Errors: ATL_E_CONFLICT the file has
 * changed. After any other error the transaction may have committed: call compute_handover_resolve().
 */
enum atl_code compute_handover_commit(const struct compute_handover *handover, struct atl_revision revision,
                                      const struct atl_buf *text, struct atl_error *err);

/* Writes the file of a new clone, and hands it to the node `target` unless that is NULL. Errors: as above. */
enum atl_code compute_handover_clone(struct compute_guest_task *clone, const char *target,
                                     const struct atl_buf *text, struct atl_error *err);

/*
 * Returns the final owner and prevents any pending handover. Retries until the tree answers, which can take
 * long without a quorum; it then logs a warning.
 */
enum compute_side compute_handover_resolve(const struct compute_handover *handover);

#endif
