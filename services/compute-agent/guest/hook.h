/* Checks the hook script of a guest in a method, and runs it in a task worker. */
#ifndef COMPUTE_GUEST_HOOK_H
#define COMPUTE_GUEST_HOOK_H

#include "compute.h"
#include "guest/task.h"
#include "pure/base/buf.h"

enum compute_hook_phase { COMPUTE_PRE_START, COMPUTE_POST_START, COMPUTE_PRE_STOP, COMPUTE_POST_STOP };

/*
 * Runs `SCRIPT VMID PHASE` as root and copies its output to the task log. The script has 40 s, which is less
 * than the lifetime of the guest's tree lock. volid: a snippet; NULL: does nothing.
 * Errors: only in COMPUTE_PRE_START. In the other phases a failure is a warning of the task.
 */
enum atl_code compute_guest_run_hook(struct compute_guest_task *guest, const char *volid,
                                     enum compute_hook_phase phase, struct atl_error *err);

/* Copies the output of a script to the task log. Each line gets the prefix. */
void compute_log_output(struct atl_task *task, const char *prefix, const struct atl_buf *output);

/*
 * Calls `then` if the snippet `wanted` exists, and otherwise fails the request. If `wanted` is NULL or equals
 * `present` (may be NULL), it asks no storage and calls `then` at once.
 */
void compute_guest_check_hookscript(const struct compute_agent *compute, struct atl_request *request,
                                    const char *present, const char *wanted, void (*then)(void *user),
                                    void *user);

/* Is it the id of a snippet, STORAGE:snippets/NAME? */
bool compute_is_snippet(const char *volid);

/* Asks the storage-agent for the file of a snippet. The path lives in the arena. */
enum atl_code compute_guest_find_snippet(struct compute_guest_task *guest, const char *volid,
                                         const char **ret_path, struct atl_error *err);

#endif
