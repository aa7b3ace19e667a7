/*
 * Crash points of migrations: one between every two persistent changes. Tests kill the worker at each point
 * and check the guest. guest/crash.h explains how to arm them.
 */
#ifndef COMPUTE_MIGRATION_CRASH_H
#define COMPUTE_MIGRATION_CRASH_H

#include "task/task.h"

enum compute_crash_point {
    /* container */
    COMPUTE_CRASH_CT_CHECKED,
    COMPUTE_CRASH_CT_LOCKED,
    COMPUTE_CRASH_CT_STOPPED,
    COMPUTE_CRASH_CT_OFFERED,
    COMPUTE_CRASH_CT_SENDING,
    COMPUTE_CRASH_CT_SENT,
    COMPUTE_CRASH_CT_HANDED_OVER,
    COMPUTE_CRASH_CT_STARTED_ON_TARGET,
    COMPUTE_CRASH_CT_FREED,
    /* container: rollback and recovery */
    COMPUTE_CRASH_CT_ROLLED_BACK,
    COMPUTE_CRASH_CT_RESTARTED,
    /* VM: source */
    COMPUTE_CRASH_VM_CONNECTED,
    COMPUTE_CRASH_VM_CHECKED,
    COMPUTE_CRASH_VM_LOCKED,
    COMPUTE_CRASH_VM_PREPARED,
    COMPUTE_CRASH_VM_COPIED,
    COMPUTE_CRASH_VM_SENDING,
    COMPUTE_CRASH_VM_SENT,
    COMPUTE_CRASH_VM_HANDED_OVER,
    COMPUTE_CRASH_VM_ENDED,
    COMPUTE_CRASH_VM_ROLLED_BACK,
    COMPUTE_CRASH_VM_RESUMED,
    /* VM: target */
    COMPUTE_CRASH_VM_LISTENING,
    COMPUTE_CRASH_VM_VOLUMES_CREATED,
    COMPUTE_CRASH_VM_WAITING,
    COMPUTE_CRASH_VM_RECEIVED,
    COMPUTE_CRASH_VM_OWNED,
    COMPUTE_CRASH_VM_RUNNING,
    COMPUTE_CRASH_POINTS,
};
const char *compute_crash_point_to_text(enum compute_crash_point point);

/* Kills or stops the process if this point is armed. */
void compute_crash_at(const struct atl_task *task, enum compute_crash_point point);

#endif
