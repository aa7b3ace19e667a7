/* Calls the public methods of the cluster. The functions block. */
#ifndef FLEET_CLIENT_API_H
#define FLEET_CLIENT_API_H

#include "core/fleet.h"
#include "service/client.h"

ATL_ONESHOT_DECLARE(fleet_v1_Fleets);

/* Parameters as REST has them. Those without a value are left out. */
#define FLEET_PARAMS(...) ((const struct atl_param[]){__VA_ARGS__, {NULL, NULL}})

/*
 * All results live in the arena of the call. FLEET_SCOPE() gives the call another arena until the end of
 * the block, and then frees it with the JSON answers. Use it in each loop that may last long.
 */
#define FLEET_SCOPE(call)                                                                                    \
    ATL_CLEANUP(fleet_scope_leave) ATL_UNUSED struct fleet_scope scope = fleet_scope_enter(call)
struct fleet_scope {
    struct atl_oneshot *call;
    struct atl_arena *outer_arena;
    json_object *outer_answers;
};
struct fleet_scope fleet_scope_enter(struct atl_oneshot *call);
void fleet_scope_leave(struct fleet_scope *scope);

struct fleet_api {
    struct atl_oneshot *call;
    const char *user; /* NULL: root, which only observes */
};
/* The calls fail with ATL_E_DENIED if the fleet has no owner. */
struct fleet_api fleet_api_of_owner(struct atl_oneshot *call, const Atoll__Fleet__V1__Fleet *settings);

/* Returns NULL for 0. */
const char *fleet_number(const struct atl_oneshot *call, int64_t number);
/* True for the failures that say only that a service or node did not answer. */
bool fleet_is_silence(enum atl_code code);

/* method: "GET /nodes/{node}/status". params and ret_data may be NULL. */
ATL_MUST_CHECK enum atl_code fleet_call(struct fleet_api api, const char *method,
                                        const struct atl_param *params, json_object **ret_data,
                                        struct atl_error *err);
/* method: "POST /status/start" below the guest's path, or "DELETE ". */
ATL_MUST_CHECK enum atl_code fleet_guest_call(struct fleet_api api, const struct fleet_guest *guest,
                                              const char *method, const struct atl_param *params,
                                              json_object **ret_data, struct atl_error *err);
/* Also waits for the task that the method starts. */
ATL_MUST_CHECK enum atl_code fleet_guest_run(struct fleet_api api, const struct fleet_guest *guest,
                                             const char *method, const struct atl_param *params,
                                             struct atl_error *err);
/* Asks the guest's node. record->vmid may be 0. guest->node is tried first. ret_config may be NULL. */
void fleet_guest_observe(struct atl_oneshot *call, const Atoll__Fleet__V1__Record *record,
                         struct fleet_guest *guest, json_object **ret_config);
/* Sets the facts that follow from these values of a status. Each may be NULL. */
void fleet_guest_set_status(struct fleet_guest *guest, const char *status, const char *qmp_status,
                            const char *lock, const char *ha_state);

/* Returns the answer of the task's status method. */
ATL_MUST_CHECK enum atl_code fleet_task_read(struct atl_oneshot *call, const char *upid,
                                             json_object **ret_status, struct atl_error *err);
/* Shows the task's progress in the own task. Errors: ATL_E_STATE it has failed; ATL_E_CANCELLED the own task
 * was stopped. */
ATL_MUST_CHECK enum atl_code fleet_task_wait(struct atl_oneshot *call, const char *upid,
                                             struct atl_error *err);

#endif
