/*
 * Scheduled snapshots and their retention. Pure.
 *
 * The name of a snapshot tells its period in UTC, such as auto-daily-20270131. So a period gets one snapshot,
 * and the schedule needs no state.
 */
#ifndef COMPUTE_CORE_GUEST_SCHEDULE_H
#define COMPUTE_CORE_GUEST_SCHEDULE_H

#include "core/guest/snapshots.h"

struct compute_schedule_step {
    const char *name; /* in the file's arena; NULL: nothing is due */
    bool deletes;
};

/* Returns the next step for the setting `snapshot-schedule`. now: seconds since 1970, not negative. */
struct compute_schedule_step compute_schedule_next(const struct compute_snapshots *file, int64_t now);

#define COMPUTE_SCHEDULE_UNDO "undo-until-"
/* Returns the name of a snapshot that the schedule deletes at this time: undo-until-20270131-235959. */
char *compute_schedule_undo_name(int64_t until, struct atl_arena *arena);

#endif
