/*
 * The queue in which the tasks of one type take turns; core/jobs/turns.h decides. It is a file of places.
 * A task holds a lock on the bytes of its place, so the place of a killed task counts as ended.
 */
#ifndef BACKUP_JOBS_QUEUE_H
#define BACKUP_JOBS_QUEUE_H

#include "core/jobs/turns.h"
#include "io/loop.h"

/* An embedded value. All zero may be passed to _done. */
struct backup_queue {
    bool is_open;
    int fd;
    int mutex_fd;
    size_t own;
    struct backup_place place; /* the caller may set vmid, stops and has_script before it waits */
    atl_ns running_since;
};

/* Takes a place for the owner of a task, in the files PATH.queue and PATH.lock. Errors: IO; LIMIT. */
enum atl_code backup_queue_init(struct backup_queue *queue, const char *path, const char *owner,
                                struct atl_error *err);
/* Ends the turn and gives up the place. */
void backup_queue_done(struct backup_queue *queue);
/* Publishes a new state, and charges the user for a turn that it ends or interrupts. Errors: IO. */
enum atl_code backup_queue_set(struct backup_queue *queue, enum backup_place_state state,
                               struct atl_error *err);
/* Begins the turn of a waiting task. Errors: CONFLICT it is not due; IO. */
enum atl_code backup_queue_try(struct backup_queue *queue, struct atl_error *err);

#endif
