/* The verbs of atoll-network-apply for the host's network, and what their files share. */
#ifndef SDN_APPLY_HOST_HOST_H
#define SDN_APPLY_HOST_HOST_H

#include "apply/call.h"
#include "atoll/network/v1/root.pb-c.h"
#include "core/host/transition.h"
#include "core/host/trial.h"
#include "io/loop.h"

/* Held while the files change, and during the whole trial of an applied change. */
#define SDN_HOST_LOCK "host"

/* In STATE/network-apply. As long as the previous file is there, the change is not confirmed. */
#define SDN_PREVIOUS_FILE  "interfaces.previous"
#define SDN_ATTEMPTED_FILE "interfaces.attempted"

/* --- stage.c --- */

sdn_verb_fn sdn_verb_stage_interface, sdn_verb_revert_staged, sdn_verb_show_change, sdn_verb_show_uplink;

/* Loads the staged file, or else the live one. Errors: ATL_E_CONFLICT the live file has changed since the
 * staging. */
enum atl_code sdn_stage_load(const struct sdn_call *call, const struct sdn_host_config *live,
                             struct sdn_host_config **ret_config, struct atl_error *err);
enum atl_code sdn_stage_discard(const struct sdn_call *call, struct atl_error *err);

/* Returns the live configuration with the uplink in a bridge. Sets the names in `plan`, also after a failure.
 */
enum atl_code sdn_stage_uplink(const struct sdn_call *call, const struct sdn_host_config *live,
                               Atoll__Network__V1__UplinkPlan *plan, struct sdn_host_config **ret_config,
                               struct atl_error *err);

/* --- change.c --- */

sdn_verb_fn sdn_verb_apply_change, sdn_verb_decide_change;

/* True if a change has left files behind, and no process attends to it. */
bool sdn_change_is_abandoned(const struct sdn_call *call);
/* Rolls such a change back. */
void sdn_change_recover(struct sdn_call *call);
/* At boot, before the network starts: only puts the previous file back. */
void sdn_change_restore(struct sdn_call *call);

/* --- record.c: files --- */

const char *sdn_run_path(const struct sdn_call *call, const char *name);
const char *sdn_state_path(const struct sdn_call *call, const char *name);

/* Returns a small file of RUN/network-apply, or "". */
const char *sdn_mark_read(const struct sdn_call *call, const char *name);
/* Writes a marker file that every user can read. A text of NULL removes the file. */
enum atl_code sdn_mark_write(const struct sdn_call *call, const char *name, const char *text,
                             struct atl_error *err);

/* Replaces a file durably, and gives it the mode of the interfaces file. Follows a symbolic link. */
enum atl_code sdn_host_file_write(const struct sdn_call *call, const char *path, const char *text,
                                  struct atl_error *err);
/* Removes a file durably. It may be missing. */
enum atl_code sdn_host_file_remove(const char *path, struct atl_error *err);

/* `deadline` is monotonic, and 0 unless the change waits. */
void sdn_status_write(const struct sdn_call *call, const char *state, const char *reason, atl_ns deadline);
/* Never returns NULL. `manager` is not set. */
Atoll__Network__V1__ChangeStatus *sdn_status_read(const struct sdn_call *call);

/* --- engine.c: ifupdown and ifupdown2 --- */

enum sdn_engine sdn_engine_find(void);

/* Errors: ATL_E_STATE systemd-networkd or NetworkManager manages the link; *ret_manager then names it. */
enum atl_code sdn_engine_require_link(const struct sdn_link *link, const char **ret_manager,
                                      struct atl_error *err);

/* Changes nothing. Errors: ATL_E_STATE another manager has a link, a package is missing, or ifup rejects the
 * file. */
enum atl_code sdn_engine_check(struct sdn_call *call, const struct sdn_transition *transition,
                               struct atl_error *err);

/* Runs the steps, and makes the new text the live file between ifdown and ifup. A rollback continues after
 * errors. */
enum atl_code sdn_engine_run(struct sdn_call *call, const struct sdn_transition *transition, bool is_rollback,
                             struct atl_error *err);

/* --- probe.c: what the kernel and corosync know --- */

enum atl_code sdn_probe_state(struct atl_arena *arena, struct sdn_state **ret_state, struct atl_error *err);
/* The device is NULL without a default route. */
struct sdn_route sdn_probe_default_route(struct atl_arena *arena);

/* What a change must not break. */
struct sdn_baseline {
    const char *client; /* NULL: the caller is local or unknown, so the default route stands in */
    const char *server;
    struct sdn_route route; /* its source is NULL if there is nothing to keep */
    bool hop_answers;       /* to ARP or neighbour discovery */
    struct sdn_cluster_links links;
    struct sdn_cluster_links applied_links; /* directly after ifup */
};

struct sdn_baseline *sdn_probe_baseline(const Atoll__Network__V1__ApplyChange *request,
                                        struct atl_arena *arena);
void sdn_probe_cluster(struct sdn_cluster_links *ret_links);

/* Both return NULL if all is as before, and otherwise the fault. */
const char *sdn_probe_route_fault(const struct sdn_baseline *baseline, struct atl_arena *arena);
const char *sdn_probe_cluster_fault(const struct sdn_baseline *baseline, struct atl_arena *arena);

#endif
