/*
 * A standby is a worker that starts before its task, so that the task does not wait for the dynamic linker.
 * The agent starts one shortly after each task's start, or at its end if that comes first. If tasks follow
 * each other without a pause, it starts one at once. It ends a standby after a minute without a task, so an
 * idle node has none. A standby also exits when its agent dies.
 */
#ifndef ATL_TASK_STANDBY_H
#define ATL_TASK_STANDBY_H

#include "io/process.h"

/* --- the agent --- */

struct atl_standby;

/* argv is the command of a worker and is copied. argv[2] is the place of the task's folder, and is ignored.
 */
struct atl_standby *atl_standby_new(struct atl_loop *loop, const char *const *argv, size_t folder_max);
void atl_standby_free(struct atl_standby *standby); /* ends a waiting process; accepts NULL */

/*
 * Passes a task's folder and lock to the waiting process, and plans the next one. Returns the process as
 * atl_process_start() does, or NULL if none waits. The lock stays open.
 */
struct atl_process *atl_standby_take(struct atl_standby *standby, const char *dir, int lock,
                                     atl_process_fn *fn, void *user);
/* A worker has exited. Starts the planned process without further delay. */
void atl_standby_note_end(struct atl_standby *standby);

/* --- the worker --- */

/* Loads or initialises something that tasks may need. It must not fail, start a thread or open a connection.
 */
typedef void atl_standby_step_fn(void);

/*
 * In a standby, runs the steps until a task arrives, and waits for it. The process then has the arguments and
 * the lock of any other worker. steps is NULL-terminated, or NULL. Returns false if no task will come.
 */
bool atl_standby_wait(char **argv, atl_standby_step_fn *const *steps);

#endif
