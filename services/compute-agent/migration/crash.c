/* Crash points of migrations, for tests. */
#include "migration/crash.h"

#include "guest/crash.h"

static const char *const names[COMPUTE_CRASH_POINTS] = {
    [COMPUTE_CRASH_CT_CHECKED] = "ct-checked",
    [COMPUTE_CRASH_CT_LOCKED] = "ct-locked",
    [COMPUTE_CRASH_CT_STOPPED] = "ct-stopped",
    [COMPUTE_CRASH_CT_OFFERED] = "ct-offered",
    [COMPUTE_CRASH_CT_SENDING] = "ct-sending",
    [COMPUTE_CRASH_CT_SENT] = "ct-sent",
    [COMPUTE_CRASH_CT_HANDED_OVER] = "ct-handed-over",
    [COMPUTE_CRASH_CT_STARTED_ON_TARGET] = "ct-awake",
    [COMPUTE_CRASH_CT_FREED] = "ct-freed",
    [COMPUTE_CRASH_CT_ROLLED_BACK] = "ct-taken-back",
    [COMPUTE_CRASH_CT_RESTARTED] = "ct-up-again",
    [COMPUTE_CRASH_VM_CONNECTED] = "vm-source-reached",
    [COMPUTE_CRASH_VM_CHECKED] = "vm-source-checked",
    [COMPUTE_CRASH_VM_LOCKED] = "vm-source-locked",
    [COMPUTE_CRASH_VM_PREPARED] = "vm-source-prepared",
    [COMPUTE_CRASH_VM_COPIED] = "vm-source-copied",
    [COMPUTE_CRASH_VM_SENDING] = "vm-source-sending",
    [COMPUTE_CRASH_VM_SENT] = "vm-source-sent",
    [COMPUTE_CRASH_VM_HANDED_OVER] = "vm-source-handed-over",
    [COMPUTE_CRASH_VM_ENDED] = "vm-source-ended",
    [COMPUTE_CRASH_VM_ROLLED_BACK] = "vm-source-taken-back",
    [COMPUTE_CRASH_VM_RESUMED] = "vm-source-goes-on",
    [COMPUTE_CRASH_VM_LISTENING] = "vm-target-listening",
    [COMPUTE_CRASH_VM_VOLUMES_CREATED] = "vm-target-made",
    [COMPUTE_CRASH_VM_WAITING] = "vm-target-waiting",
    [COMPUTE_CRASH_VM_RECEIVED] = "vm-target-whole",
    [COMPUTE_CRASH_VM_OWNED] = "vm-target-owned",
    [COMPUTE_CRASH_VM_RUNNING] = "vm-target-running",
};

const char *compute_crash_point_to_text(enum compute_crash_point point)
{
    atl_assert(point < COMPUTE_CRASH_POINTS);
    atl_assert(names[point] != NULL);
    return names[point];
}

void compute_crash_at(const struct atl_task *task, enum compute_crash_point point)
{
    compute_crash_at_step(task, compute_crash_point_to_text(point));
}
