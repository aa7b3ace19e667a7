/*
 * The check of a start. It runs the steps of the start itself, with guest->check set. A step then changes
 * nothing, and the steps continue after a fault.
 */
#ifndef COMPUTE_GUEST_CHECK_H
#define COMPUTE_GUEST_CHECK_H

#include "atoll/start/v1/check.pb-c.h"
#include "guest/task.h"
#include "pure/base/map.h"

/* The findings of one task, which may check several guests. */
struct compute_check {
    struct atl_arena arena;
    Atoll__Start__V1__Finding **items;
    size_t count;
    size_t capacity;
    struct atl_map trials; /* the result of each domain that QEMU has tried; see vm/task_trial.c */

    /* These describe the current guest. */
    bool is_import;      /* the caller gave its file. A lock or a template is no fault then. */
    const char *assumed; /* a list of settings whose volume or bridge counts as present; may be NULL */
};
#define COMPUTE_CHECK_AT_EXIT ATL_CLEANUP(compute_check_done)
void compute_check_done(struct compute_check *check);

/* Takes the result of a step. A start gets the code back. A check records a failure, and gets ATL_OK. */
enum atl_code compute_guest_pass(const struct compute_guest_task *guest, enum atl_code code,
                                 const struct atl_error *err);
/* The same for a step of one setting. The finding names it, also if the error does not. */
enum atl_code compute_guest_pass_setting(const struct compute_guest_task *guest, const char *setting,
                                         enum atl_code code, const struct atl_error *err);
/* Writes a warning to the log of a start, or records it for a check. */
ATL_PRINTF(2, 3) void compute_guest_notice(const struct compute_guest_task *guest, const char *format, ...);

/* True in a check that takes the volume or bridge of this setting as present. */
bool compute_guest_assumes(const struct compute_guest_task *guest, const char *setting);
void compute_guest_assume(const struct compute_guest_task *guest, const char *setting);

/* The steps of a check for the guest's lock (may be NULL), and for each of its ports. */
void compute_guest_check_start_lock(const struct compute_guest_task *guest, const char *lock);
struct Atoll__Network__V1__PortsRequest;
void compute_guest_check_each_port(const struct compute_guest_task *guest,
                                   const struct Atoll__Network__V1__PortsRequest *ports);

/* Writes the findings to the task's log. Errors: ATL_E_STATE one is a fault. */
enum atl_code compute_guest_log_findings(const struct compute_guest_task *guest, struct atl_error *err);

#endif
