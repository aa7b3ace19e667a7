/* Calls the public methods of the cluster. The functions block. */
#ifndef FLEET_CLIENT_API_H
#define FLEET_CLIENT_API_H

#include "client/bus.h"
#include "client/guest.h"
#include "core/fleet.h"

ATL_ONESHOT_DECLARE(fleet_v1_Fleets);

/*
 * All results live in the arena of the call. FLEET_SCOPE() gives the call another arena until the end of
 * the block, and then frees it. Use it in each loop that may last long.
 */
#define FLEET_SCOPE(call)                                                                                    \
    [[maybe_unused]] ATL_CLEANUP(fleet_scope_leave) struct fleet_scope scope = fleet_scope_enter(call)
struct fleet_scope {
    struct atl_oneshot *call;
    struct atl_arena *outer_arena;
};
struct fleet_scope fleet_scope_enter(struct atl_oneshot *call);
void fleet_scope_leave(struct fleet_scope *scope);

struct fleet_api {
    struct atl_oneshot *call;
    const char *user; /* NULL: root, which only observes */
};
/* The calls fail with ATL_E_DENIED if the fleet has no owner. */
struct fleet_api fleet_api_of_owner(struct atl_oneshot *call, const Atoll__Fleet__V1__Fleet *settings);

/* Returns a client that records its changes in the audit log. It is valid in the present FLEET_SCOPE(). */
const struct atl_client *fleet_client(struct fleet_api api);
/* The same for root. */
const struct atl_client *fleet_root(struct atl_oneshot *call);

/* Returns NULL for 0. */
const char *fleet_format_integer(const struct atl_oneshot *call, int64_t number);
/* True for the failures that say only that a service or node did not answer. */
bool fleet_is_silence(enum atl_code code);

struct atl_guest_ref fleet_guest_ref(const struct fleet_guest *guest);
/* Returns the path of its file in the tree. */
const char *fleet_guest_path(const struct fleet_guest *guest, struct atl_arena *arena);
/* Starts the action, and waits for its task. */
enum atl_code fleet_guest_run(struct fleet_api api, const struct fleet_guest *guest,
                              enum atl_guest_action action, struct atl_error *err);
/* Asks the guest's node. record->vmid may be 0. guest->node is tried first. ret_config may be NULL. */
void fleet_guest_observe(struct atl_oneshot *call, const Atoll__Fleet__V1__Record *record,
                         struct fleet_guest *guest, struct atl_guest_config *ret_config);
/* Sets the facts that follow from these values of a status. Each may be NULL. */
void fleet_guest_set_status(struct fleet_guest *guest, const char *status, const char *qmp_status,
                            const char *lock, const char *ha_state);

/* These four call the guest agent of a VM. */
enum atl_code fleet_agent_ping(struct fleet_api api, const struct fleet_guest *guest, struct atl_error *err);
/* command has the program and two arguments. input may be NULL. */
enum atl_code fleet_agent_exec(struct fleet_api api, const struct fleet_guest *guest,
                               const char *const command[3], const char *input, int64_t *ret_pid,
                               struct atl_error *err);
enum atl_code fleet_agent_read_process(struct fleet_api api, const struct fleet_guest *guest, int64_t pid,
                                       const Atoll__Qemu__V1__AgentExecStatusReply **ret_process,
                                       struct atl_error *err);
/* Runs a command with /bin/sh. Errors: also ATL_E_STATE it has failed, or has not ended within the limit. */
enum atl_code fleet_agent_test(struct fleet_api api, const struct fleet_guest *guest, const char *command,
                               atl_ns limit, struct atl_error *err);

/* Waits as atl_client_wait_task() does, without patience. A stop leaves the other task running. */
enum atl_code fleet_task_wait(struct atl_oneshot *call, const char *upid, struct atl_error *err);

#endif
