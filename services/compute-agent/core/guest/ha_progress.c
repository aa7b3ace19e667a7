/* Decides whether the HA manager has carried out a user's command. */
#include "core/guest/ha_progress.h"

#include <string.h>

/* After this time the manager has read the request, so its record reflects it. */
constexpr int READ_DELAY_S = 4;
/* A request without effect after this time was dropped or is blocked. */
constexpr int ACCEPT_TIMEOUT_S = 30;

static bool is_in(const Atoll__Ha__V1__ResourceRecord *resource, const char *state)
{
    return strcmp(resource->state, state) == 0;
}

static enum compute_ha_outcome check_stop(const Atoll__Ha__V1__ResourceRecord *resource)
{
    if (is_in(resource, "stopped") || (is_in(resource, "error") && resource->failing)) /* it never started */
        return COMPUTE_HA_DONE;
    return is_in(resource, "error") ? COMPUTE_HA_FAILED : COMPUTE_HA_WAITS;
}

static enum compute_ha_outcome check_start(const Atoll__Ha__V1__ResourceRecord *resource, unsigned seconds)
{
    if (is_in(resource, "started"))
        return COMPUTE_HA_DONE;
    bool failed = is_in(resource, "error") && seconds >= READ_DELAY_S;
    return failed || (is_in(resource, "stopped") && seconds >= ACCEPT_TIMEOUT_S) ? COMPUTE_HA_FAILED
                                                                                 : COMPUTE_HA_WAITS;
}

static enum compute_ha_outcome check_move(const Atoll__Ha__V1__HaTask *params,
                                          const Atoll__Ha__V1__ResourceRecord *resource, unsigned seconds)
{
    bool is_moving = is_in(resource, "migrate") || is_in(resource, "relocate");
    bool on_target = params->target != NULL && strcmp(resource->node, params->target) == 0;
    bool is_stable = is_in(resource, "started") || is_in(resource, "stopped");
    bool missed = resource->move_failure != NULL;
    for (size_t i = 0; params->target != NULL && i < resource->n_missed; i++)
        missed = missed || strcmp(resource->missed[i], params->target) == 0;
    if (on_target)
        return is_stable ? COMPUTE_HA_DONE : resource->failing ? COMPUTE_HA_FAILED : COMPUTE_HA_WAITS;
    return !is_moving && (is_stable || resource->failing) &&
                   seconds >= (missed ? READ_DELAY_S : ACCEPT_TIMEOUT_S)
               ? COMPUTE_HA_FAILED
               : COMPUTE_HA_WAITS;
}

enum compute_ha_outcome compute_ha_check_progress(const Atoll__Ha__V1__HaTask *params,
                                                  const Atoll__Ha__V1__ResourceRecord *resource,
                                                  unsigned seconds)
{
    if (resource == NULL)
        return COMPUTE_HA_WAITS;
    if (strcmp(params->verb, "start") == 0)
        return check_start(resource, seconds);
    return strcmp(params->verb, "migrate") == 0 ? check_move(params, resource, seconds)
                                                : check_stop(resource);
}
