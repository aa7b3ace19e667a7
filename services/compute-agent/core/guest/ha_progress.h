/* Decides whether the HA manager has carried out a user's command. Pure. */
#ifndef COMPUTE_CORE_GUEST_HA_PROGRESS_H
#define COMPUTE_CORE_GUEST_HA_PROGRESS_H

#include "atoll/ha/v1/local.pb-c.h"
#include "atoll/ha/v1/state.pb-c.h"
#include "pure/base/base.h"

enum compute_ha_outcome { COMPUTE_HA_WAITS, COMPUTE_HA_DONE, COMPUTE_HA_FAILED };

/* resource: the manager's record of the guest; NULL: none yet. seconds: time since the request. */
enum compute_ha_outcome compute_ha_check_progress(const Atoll__Ha__V1__HaTask *params,
                                                  const Atoll__Ha__V1__ResourceRecord *resource,
                                                  unsigned seconds);

#endif
