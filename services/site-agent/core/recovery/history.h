/* The guests of a plan and what they need, with dates. All results live in the arena. */
#ifndef SITE_CORE_RECOVERY_HISTORY_H
#define SITE_CORE_RECOVERY_HISTORY_H

#include "core/recovery/needs.h"
#include "core/recovery/plan.h"

constexpr int SITE_HISTORY_S = 400 * 24 * 3600;
constexpr int SITE_HISTORY_BYTES = 160 * 1024; /* of former members, and again of former needs */

struct site_members {
    Atoll__Recovery__V1__Member **items;
    size_t count;
    size_t capacity;
};

struct site_sight {
    struct site_members guests; /* all that a plan could take; it keeps and changes them */
    bool has_answered;          /* otherwise they are the last state of the view, or none */
    int64_t now;
    int64_t before; /* of a recovery; 0: none */
};

/*
 * Makes the list of members for a run, and records what the site has told. Returns whether the site has a
 * guest of the plan.
 */
bool site_history_refresh(Atoll__Recovery__V1__State *state, const Atoll__Recovery__V1__Plan *plan,
                          const struct site_sight *sight, struct atl_arena *arena);
/* True if the plan first saw the member after that time. */
bool site_history_came_after(const Atoll__Recovery__V1__State *state,
                             const Atoll__Recovery__V1__Member *member, int64_t time);
/* Lists the last record of each guest that has left the plan at its site, unless that was accepted. */
struct site_members site_history_list_left(const Atoll__Recovery__V1__State *state,
                                           const Atoll__Recovery__V1__Plan *plan, struct atl_arena *arena);
/* Notes that a restore begins to overwrite the member's copy. */
void site_history_forget_copy(Atoll__Recovery__V1__State *state, Atoll__Recovery__V1__Member *member);

/* Replaces the needs, and keeps those that have changed. */
void site_history_record_needs(Atoll__Recovery__V1__State *state, const struct site_needs *found, int64_t now,
                               struct atl_arena *arena);
/* Returns the needs from before a time; 0 gives the present ones. */
struct site_needs site_history_needs(const Atoll__Recovery__V1__State *state, int64_t before,
                                     struct atl_arena *arena);

#endif
