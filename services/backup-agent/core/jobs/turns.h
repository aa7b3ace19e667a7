/*
 * The order in which the backup tasks of a node take turns. A turn is the backup of one guest. Pure.
 *
 * The tasks of one user run in the order of their arrival. A turn puts its user back by as long as it took,
 * for each other user that waits, so all get about the same time.
 */
#ifndef BACKUP_CORE_JOBS_TURNS_H
#define BACKUP_CORE_JOBS_TURNS_H

#include "pure/access/acl.h"

constexpr int BACKUP_RUNS_MAX = 64;      /* tasks of one type that run at once */
constexpr int BACKUP_PLACES = 128;       /* the others remember the users of ended tasks */
constexpr int BACKUP_USER_RUNS_MAX = 16; /* unfinished tasks of a user without Sys.Modify */

enum backup_place_state {
    BACKUP_PLACE_ENDED,
    BACKUP_PLACE_AWAY, /* the task wants no turn now */
    BACKUP_PLACE_WAITING,
    BACKUP_PLACE_RUNNING,
    BACKUP_PLACE_STALLED, /* in its turn, the task waits for the guest; others may run */
};

/* The place of one task in the queue. Times are milliseconds since 1970. */
struct backup_place {
    char user[ATL_USERID_MAX + 8]; /* without the token */
    int64_t arrived_ms;
    int64_t due_ms; /* other users go first until then */
    uint32_t state;
    uint32_t vmid;        /* 0: the steps before the first guest */
    uint16_t stops;       /* the task shuts its guests down */
    uint16_t has_script;  /* hook scripts expect that no other job runs between their first and last phase */
    uint32_t has_started; /* since the task last was away */
};

/* True if the waiting place `own` may begin its turn. The array has BACKUP_PLACES entries. */
bool backup_turn_is_due(const struct backup_place *places, size_t own);
/* Returns the new due_ms of a place that has had the node for `used_ms`. */
int64_t backup_turn_charge(const struct backup_place *places, size_t own, int64_t used_ms, int64_t now_ms);
/* True if a user without Sys.Modify may add a task, given the user's and the node's unfinished ones. */
bool backup_turn_admits(size_t own_count, size_t node_count);

#endif
