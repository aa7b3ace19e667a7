/* The decisions of an update that takes itself back, for VMs and containers. Pure. */
#ifndef COMPUTE_CORE_GUEST_UPDATE_H
#define COMPUTE_CORE_GUEST_UPDATE_H

#include "atoll/guest/v1/application.pb-c.h"
#include "core/guest/snapshots.h"

#define COMPUTE_UPDATE_NOTE "The next update deletes this snapshot, unless you change this text."

/* Returns a name such as before-update-20270110-120000 that the guest does not have yet. */
char *compute_update_name_snapshot(const struct compute_snapshots *file, int64_t now);
/* Returns the name of a snapshot of another update than `own`, or NULL. */
const char *compute_update_find_earlier(const struct compute_snapshots *file, const char *own);
bool compute_update_has_taken(const struct compute_snapshots *file, const struct atl_section *section);

enum compute_trial_sign { COMPUTE_TRIAL_WELL, COMPUTE_TRIAL_UNREADY, COMPUTE_TRIAL_BROKEN };
enum compute_trial_verdict { COMPUTE_TRIAL_GOES_ON, COMPUTE_TRIAL_PASSED, COMPUTE_TRIAL_FAILED };

/* Starts zeroed. Times are milliseconds since the change. */
struct compute_update_trial {
    bool is_well;
    int64_t well_since_ms;
};
uint32_t compute_ready_after_s(const Atoll__Guest__V1__Readiness *readiness);
/* As in a fleet, the time limit does not end a healthy time that has begun. readiness may be NULL. */
enum compute_trial_verdict compute_update_judge(struct compute_update_trial *trial,
                                                const Atoll__Guest__V1__Readiness *readiness,
                                                enum compute_trial_sign sign, int64_t now_ms);

#endif
