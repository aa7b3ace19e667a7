/*
 * Process 1 of a container: combines the user's settings with those of the image, judges its health checks,
 * and decides on its restart. Pure.
 */
#ifndef COMPUTE_CORE_CT_PROCESS_H
#define COMPUTE_CORE_CT_PROCESS_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* True if the container has an image, and its process 1 is no init system. */
bool compute_ct_is_application(const Atoll__Lxc__V1__Config *config);
/* Returns the name of the signal for a shutdown, or NULL if it must be detected. */
const char *compute_ct_stop_signal(const Atoll__Lxc__V1__Config *config);

/* Checks that the container can have this kind of update. Errors: ATL_E_INVALID, ATL_E_STATE. */
enum atl_code compute_ct_check_update(const Atoll__Lxc__V1__Config *config,
                                      const Atoll__Lxc__V1__UpdateRequest *request, bool runs,
                                      struct atl_error *err);

/* --- health --- */

enum compute_health { COMPUTE_HEALTH_NONE, COMPUTE_STARTING, COMPUTE_HEALTHY, COMPUTE_UNHEALTHY };
/* Returns NULL for COMPUTE_HEALTH_NONE. */
const char *compute_health_to_text(enum compute_health health);

struct compute_health_state {
    enum compute_health health;
    uint32_t failures; /* in a row, after the first success */
};
/*
 * Takes the result of a check, and returns the seconds until the next one. A starting container is checked
 * each second, but has as much time as the interval and the retries give it.
 */
uint32_t compute_health_step(struct compute_health_state *state, const Atoll__Lxc__V1__HealthProbe *probe,
                             bool has_passed, int64_t uptime_s);

/* --- restarts --- */

/* A shorter run counts as a failed start. */
constexpr int COMPUTE_CT_STABLE_S = 30;

/* The end of process 1. */
struct compute_ct_end {
    uint32_t code; /* 128 plus the number of a signal */
    int64_t ran_s;
    int64_t time; /* on the monotonic clock, in nanoseconds */
    int monitor;
};

struct compute_ct_restarts {
    uint32_t count;
    uint32_t streak; /* ends since the last stable run */
    int64_t counted; /* time of the last end that the streak has */
    int64_t due;     /* of the next start; 0: none is planned */
};

bool compute_ct_restarts_after(const Atoll__Lxc__V1__Config *config, const struct compute_ct_end *end);
/* Counts an end once. Returns true if it is a failure that begins a streak, which deserves a notification. */
bool compute_ct_count_end(struct compute_ct_restarts *restarts, const struct compute_ct_end *end);
/* Returns the pause before the next start: 1, 2, 4 ... 60 seconds. */
int64_t compute_ct_restart_pause_s(const struct compute_ct_restarts *restarts);

#endif
