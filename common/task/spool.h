/* The files in a task's spool folder, shared by the agent, the worker and the reader. */
#ifndef ATL_TASK_SPOOL_H
#define ATL_TASK_SPOOL_H

#include <limits.h>

#include "pure/base/buf.h"
#include "pure/codec/codec.h"
#include "task/task.h"

/* Replaces a file atomically. `mode` is as for open(). */
enum atl_code atl_spool_write(const char *dir, const char *name, const void *bytes, size_t size,
                              unsigned int mode, struct atl_error *err);
/* Appends the file to buf. Returns false if it cannot be read or is larger than max_size. */
bool atl_spool_read(const char *dir, const char *name, size_t max_size, struct atl_buf *buf);

enum atl_code atl_spool_status_write(const char *dir, const struct atl_task_info *info,
                                     struct atl_error *err);
/* Fills all fields except upid and parts. A task without a status is queued. Invalid lines are ignored. */
void atl_spool_status_read(const char *dir, struct atl_task_info *info);
/* For the fuzzer. */
void atl_spool_status_parse(char *text, struct atl_task_info *info);

/* Does a worker hold the lock? */
bool atl_spool_locked(const char *dir);
bool atl_spool_has(const char *dir, const char *name);
/* Appends one line to the log. Control bytes become '?'. Returns false if the log is full or not writable. */
bool atl_spool_log(const char *dir, const char *text);
/* The same for another file of the folder. */
bool atl_spool_append(const char *dir, const char *name, const char *text);
/* Puts the end of a task into info. `detail` is the error, the cause of the interruption, or the number of
 * warnings. Warnings without a number give the exit status "OK". */
void atl_spool_set_end(struct atl_task_info *info, enum atl_outcome outcome, const char *detail);
/* Sets the end and writes it: the last line of the log, then the status. */
void atl_spool_finish(const char *dir, struct atl_task_info *info, enum atl_outcome outcome,
                      const char *detail);
/* Derives the outcome and the reason from the exit status, for a record that has only this text. */
void atl_spool_read_exit(struct atl_task_info *info);
/* Returns the text for atl_upid_passes(): a task that ended with "OK" after warnings counts as a warning. */
const char *atl_spool_filter_text(const char *exit, bool is_warned);
void atl_spool_remove(const char *dir);

/* Returns the last component of a path. */
const char *atl_spool_name(const char *path);

/* secret_specs is that of struct atl_tasks_options. A failure leaves no folder. Errors: ATL_E_IO. */
enum atl_code atl_spool_create(const struct atl_message *const *secret_specs, const char *dir,
                               const struct atl_task_start *start, struct atl_error *err);
/* Makes the action of the task that of this process. */
void atl_spool_adopt_action(const char *dir);
/* The clean-up after a killed worker reads the specification later, but needs no secret. */
void atl_spool_erase_secrets(const char *dir);

/*
 * Lets a worker with another user read the specification and write the log. Only the folder keeps others out.
 * Errors: ATL_E_IO.
 */
enum atl_code atl_spool_share(const char *dir, struct atl_error *err);

#endif
