/*
 * Decides when a job runs. Pure: the caller gives the time.
 *
 * All nodes share one JobState for each job. The first node that sees an event divides the selected guests
 * among the nodes, and each node then runs its share. So every guest belongs to exactly one run, even if it
 * migrates or the clocks differ. A node stores a changed state only if no other node has changed it.
 */
#ifndef BACKUP_CORE_JOBS_SCHEDULE_H
#define BACKUP_CORE_JOBS_SCHEDULE_H

#include "atoll/backup/v1/job_state.pb-c.h"
#include "core/jobs/selection.h"
#include "pure/formats/calendar.h"

constexpr int BACKUP_GRACE_SECONDS = 600; /* a run that has not started after this time is missed */

struct backup_schedule {
    const Atoll__Backup__V1__JobEntry *job;
    Atoll__Backup__V1__JobState *state;
    const char *node; /* this node */
    int64_t now;
    atl_zone_fn *zone;
    struct atl_arena *arena;
    bool changed;           /* the state must be stored */
    struct atl_list missed; /* nodes with the new result "missed" */
};

/* Returns the state in the bytes, or a new one if there are none or they are damaged. */
Atoll__Backup__V1__JobState *backup_job_state_read(const void *bytes, size_t size, struct atl_arena *arena);

/* Returns the time of the next run, or 0. */
int64_t backup_job_next_run(const Atoll__Backup__V1__JobEntry *job, int64_t now, atl_zone_fn *zone);
/* The same, but also for a job that is disabled. */
int64_t backup_job_next_event(const Atoll__Backup__V1__JobEntry *job, int64_t now, atl_zone_fn *zone);

/* Returns the newest event that has passed and is not planned yet, or 0. The caller must then plan it. */
int64_t backup_schedule_due(struct backup_schedule *schedule);

/* Gives each node its share of the guests. requested: by a user, outside the schedule. */
void backup_schedule_plan(struct backup_schedule *schedule, const struct backup_guests *guests, int64_t due,
                          bool requested);

/* Marks late runs as missed. Returns this node's share if it must start now, or NULL. */
Atoll__Backup__V1__NodeRun *backup_schedule_take(struct backup_schedule *schedule);

/* Returns this node's share while it runs, or NULL. */
Atoll__Backup__V1__NodeRun *backup_schedule_running(const struct backup_schedule *schedule);
/* upid NULL: the task could not start; end the run next. */
void backup_schedule_start(struct backup_schedule *schedule, Atoll__Backup__V1__NodeRun *run,
                           const char *upid);
/* exit: the exit status of the task. */
void backup_schedule_end(struct backup_schedule *schedule, Atoll__Backup__V1__NodeRun *run, const char *exit,
                         bool is_warned);

/* Returns the seconds after the start of a run at which the guest's turn comes. They never change. */
uint32_t backup_spread_delay(uint32_t vmid, uint32_t spread_minutes);

#endif
