/*
 * Guests under high availability. The agent forwards a user's command to the manager (ha-crm). ha-lrm then
 * sends the command back, and the agent executes it.
 */
#ifndef COMPUTE_GUEST_HA_H
#define COMPUTE_GUEST_HA_H

#include "guest/guest.h"

/* True if the guest is an HA resource and its state is not "ignored". */
bool compute_ha_managed(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                        uint32_t vmid);

/*
 * Adds a warning to the answer if the guest is managed and the other cluster nodes cannot reach the volume.
 * name: the setting. volid: a volume, STORAGE:SIZE or a host path. A replica counts as reachable, unless the
 * volume declines it.
 */
void compute_ha_warn_local(const struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                           const char *name, const char *volid, bool declines_replica);

struct compute_ha_request {
    const struct compute_guest_kind *kind;
    uint32_t vmid;
    const char *verb;   /* "start", "stop" (at once), "shutdown", "migrate" */
    const char *target; /* migrate */
    bool has_timeout;   /* shutdown only */
    int64_t timeout_s;
    bool spare; /* shutdown: leave the guest running after the timeout */
};
/*
 * If the guest is managed and the caller is not ha-lrm, answers the request with a task that forwards the
 * command to the manager, and returns true.
 */
bool compute_ha_forward(struct compute_agent *compute, struct atl_request *request,
                        const struct compute_ha_request *params);

/*
 * Refuses to delete a guest that is an HA resource, unless purge is set. *ret_forget: the task must call
 * compute_ha_remove(). Errors: ATL_E_STATE.
 */
enum atl_code compute_ha_check_removal(const struct compute_agent *compute,
                                       const struct compute_guest_kind *kind, uint32_t vmid, bool purge,
                                       bool *ret_forget, struct atl_error *err);
/* If is_requested, checks that the caller may add HA resources. Errors: ATL_E_DENIED. */
enum atl_code compute_ha_check_add_permission(struct compute_agent *compute, struct atl_request *request,
                                              bool is_requested, struct atl_error *err);

/* For workers: adds the HA resource in state "started" or "stopped". Errors: from ha-crm. */
enum atl_code compute_ha_add(struct atl_task *task, const struct compute_guest_kind *kind, uint32_t vmid,
                             bool started, struct atl_error *err);
/* For workers: removes the HA resource, also from rules. A missing resource is not an error. */
enum atl_code compute_ha_remove(struct atl_task *task, const struct compute_guest_kind *kind, uint32_t vmid,
                                struct atl_error *err);

/* The field `ha` of a guest's status: {"managed":1,"state":"started"}; in the arena. */
const char *compute_ha_json(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                            uint32_t vmid, struct atl_arena *arena);

#endif
