/*
 * Decides which unfinished operation of a guest is repaired next, and when. Pure.
 *
 * A guest has at most one repair at a time. The pause after a failed repair doubles, so that a storage that
 * is away does not fill the list of tasks.
 */
#ifndef COMPUTE_CORE_GUEST_REPAIRS_H
#define COMPUTE_CORE_GUEST_REPAIRS_H

#include "pure/base/upid.h"

constexpr int COMPUTE_UNFINISHED_MAX = 8;
constexpr int COMPUTE_REPAIR_ERROR_MAX = 512;

struct compute_unfinished {
    char operation[32];
    char origin[ATL_UPID_MAX]; /* tells this case from a later one of the same operation */
    bool is_found;             /* by the present look */
    bool is_repaired;          /* a repair of this origin has succeeded, so another would do the same again */
    uint32_t failures;
    atl_ns due_at;
    char error[COMPUTE_REPAIR_ERROR_MAX];
};

struct compute_repair_state { /* of one guest; starts zeroed */
    struct compute_unfinished items[COMPUTE_UNFINISHED_MAX];
    size_t count;
    char running[32]; /* the operation whose repair runs; "": none */
};

/* A look at the guest: begin, one call of note for each operation that it finds, and end. */
void compute_repair_begin_look(struct compute_repair_state *state);
/* Returns whether the caller must start the repair now. The state then counts it as running. */
bool compute_repair_note(struct compute_repair_state *state, const char *operation, const char *origin,
                         atl_ns now);
/* Forgets the operations that this look has not found. */
void compute_repair_end_look(struct compute_repair_state *state);

/* Notes the end of the running repair. error: NULL if it has succeeded. */
void compute_repair_ended(struct compute_repair_state *state, const char *error, atl_ns now);
/* Ends all pauses, because the cause of the failures may have gone. */
void compute_repair_wake(struct compute_repair_state *state);
/* Returns the time of the next attempt, or INT64_MAX if no repair waits. */
atl_ns compute_repair_next_due(const struct compute_repair_state *state);

#endif
