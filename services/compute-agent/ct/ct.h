/* The container module of the agent: its state and the methods of atoll.lxc.v1.Lxc. */
#ifndef COMPUTE_CT_CT_H
#define COMPUTE_CT_CT_H

#include "atoll/guest/v1/snapshot.atl.h"
#include "atoll/image/v1/work.pb-c.h"
#include "atoll/lxc/v1/helper.pb-c.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/lxc/v1/volumes.atl.h"
#include "compute.h"
#include "core/ct/doc.h"
#include "core/ct/helper_spec.h"
#include "core/guest/addresses.h"
#include "drivers/lxc_driver.h"
#include "guest/cleanup.h"
#include "guest/guest_info.h"

/* A running container. */
struct compute_ct_guest {
    uint32_t vmid;
    struct compute_ct_run run;
    int monitor_fd; /* pidfd, readable when the container has stopped; -1: no process */
    struct atl_watch *watch;
    struct compute_ct_module *module;
    bool stopped_by_task; /* a task has run the hook script */
    struct compute_ct_usage use;
    atl_ns read_at;                /* of `use`; 0: it is outdated */
    struct compute_ct_space space; /* the last known; see file_calls.h */
    uint32_t space_key;            /* 0: not chosen yet */
    bool is_measuring;
    uint64_t cpu_ns; /* at the last sample */
    atl_ns sampled_at;
    double cpu_cores; /* used between the last two samples, in cores */
    struct compute_addresses addresses;
    atl_ns addresses_due; /* time to read them again */
};

constexpr int COMPUTE_CT_NETS = 32;

struct compute_ct_module {
    struct compute_agent *compute;
    const struct compute_ct_driver *driver;
    struct compute_ct_host host;
    struct compute_guest_info_table *infos;
    struct compute_ct_guest **guests; /* running containers, sorted by vmid */
    size_t guest_count;
    size_t guest_capacity;
    struct compute_ct_start_op *start_ops; /* starts in preparation that have no request */
    struct compute_ct_wait *waits;         /* requests that wait for the end of their task */
    struct atl_pool *file_pool;            /* see file_calls.h */
    struct compute_ct_ended *ended;        /* see ends.c */
    struct atl_scheduler *updates;
    int64_t updates_checked; /* the time up to which the scheduled updates have begun */
    char start_program[320];
    struct atl_process *key_generator; /* NULL: none runs */
    bool has_followed_up;              /* on the containers that stopped while the agent was down */
};

/* Answers a request like Lxc.Create without `restore`. launch may be NULL. Both live as long as the request.
 */
void compute_ct_create_new(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__CreateRequest *in, Atoll__Image__V1__Launch *launch);
/* Queries the driver and updates the list of running containers. NULL: not running. */
struct compute_ct_guest *compute_ct_refresh_guest(struct compute_ct_module *module, uint32_t vmid);
struct compute_ct_guest *compute_ct_find_guest(const struct compute_ct_module *module, uint32_t vmid);

/* Reads the usage of a running container and updates its CPU sample. nets: see compute_guest_info. */
void compute_ct_sample_usage(struct compute_ct_module *module, struct compute_ct_guest *guest, uint64_t nets,
                             atl_ns age_max, struct compute_ct_usage *ret_use);

/* Parses the container's cached file into the arena. Errors: ATL_E_ABSENT. */
enum atl_code compute_ct_load_doc(const struct compute_ct_module *module, uint32_t vmid,
                                  struct atl_arena *arena, struct compute_ct_doc *ret_doc,
                                  struct atl_error *err);

/* Returns the number of CPUs that the container may use. */
double compute_ct_cpu_count(const struct compute_ct_module *module,
                            const struct compute_guest_info *host_info);

/* "running" or "stopped" as clients know it; a frozen container runs. */
const char *compute_ct_state_text(const struct compute_ct_module *module, uint32_t vmid);

/* Starts the task that applies pending changes, and answers when it ends. Its failure is only a warning. */
void compute_ct_hotplug_and_reply(struct compute_ct_module *module, struct atl_request *request,
                                  uint32_t vmid);

/* The methods. */
enum atl_code compute_ct_rpc_list(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__ListRequest *in, struct atl_error *err);
enum atl_code compute_ct_rpc_get_config(struct compute_ct_module *module, struct atl_request *request,
                                        const Atoll__Lxc__V1__GetConfigRequest *in, struct atl_error *err);
void compute_ct_rpc_get_pending(struct compute_ct_module *module, struct atl_request *request,
                                const Atoll__Lxc__V1__GetPendingRequest *in);
void compute_ct_rpc_get_status(struct compute_ct_module *module, struct atl_request *request,
                               const Atoll__Lxc__V1__GetStatusRequest *in);
enum atl_code compute_ct_rpc_get_interfaces(struct compute_ct_module *module, struct atl_request *request,
                                            const Atoll__Lxc__V1__GetInterfacesRequest *in,
                                            struct atl_error *err);
void compute_ct_serve_sockets(struct compute_ct_module *module);
void compute_ct_rpc_create(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__CreateRequest *in);
enum atl_code compute_ct_rpc_delete(struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Lxc__V1__DeleteRequest *in, struct atl_error *err);
void compute_ct_rpc_update_config(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__UpdateConfigRequest *in);
void compute_ct_rpc_start(struct compute_ct_module *module, struct atl_request *request,
                          const Atoll__Lxc__V1__StartRequest *in);
enum atl_code compute_ct_rpc_check_start(struct compute_ct_module *module, struct atl_request *request,
                                         const Atoll__Lxc__V1__CheckStartRequest *in, struct atl_error *err);
void compute_ct_rpc_stop(struct compute_ct_module *module, struct atl_request *request,
                         const Atoll__Lxc__V1__StopRequest *in);
void compute_ct_rpc_shutdown(struct compute_ct_module *module, struct atl_request *request,
                             const Atoll__Lxc__V1__ShutdownRequest *in);
void compute_ct_rpc_reboot(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__RebootRequest *in);
void compute_ct_rpc_suspend(struct compute_ct_module *module, struct atl_request *request,
                            const Atoll__Lxc__V1__SuspendRequest *in);
void compute_ct_rpc_resume(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__ResumeRequest *in);
enum atl_code compute_ct_rpc_resize(struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Lxc__V1__ResizeRequest *in, struct atl_error *err);

/* Returns a task specification with the fields that all tasks need, in the arena. */
Atoll__Lxc__V1__TaskSpec *compute_ct_task_spec_new(const struct compute_ct_module *module, uint32_t vmid,
                                                   struct atl_arena *arena);
/* Starts a task and answers the request with its UPID. */
void compute_ct_start_task(struct compute_ct_module *module, struct atl_request *request, const char *type,
                           const Atoll__Lxc__V1__TaskSpec *spec);

/* Adds a warning to the answer for each setting that has no effect. config may be NULL. */
void compute_ct_warn(struct atl_request *request, const Atoll__Lxc__V1__Config *config);
/* Lists the same for settings that a request sets, and the limits of `nesting`; NULL-terminated. */
char **compute_ct_list_new_warnings(const struct compute_ct_module *module,
                                    const Atoll__Lxc__V1__Config *config, struct atl_arena *arena);
void compute_ct_warn_of_new(const struct compute_ct_module *module, struct atl_request *request,
                            const Atoll__Lxc__V1__Config *config);

/* Prepares a start, starts its task and answers the request. The caller has checked the lock. */
void compute_ct_prepare_start(struct compute_ct_module *module, struct atl_request *request,
                              const struct compute_ct_doc *doc, uint32_t vmid, bool debug);
/* Like compute_ct_prepare_start(), as root@pam without a request: at boot or after a migration. */
void compute_ct_prepare_internal_start(struct compute_ct_module *module, uint32_t vmid);
/* True while an internal start of this container is being prepared. */
bool compute_ct_is_preparing(const struct compute_ct_module *module, uint32_t vmid);
void compute_ct_free_start_ops(struct compute_ct_module *module);

/* Operations on volumes (rpc_volumes.c). _changed() handles the end of a task. */
void compute_ct_volumes_serve(struct compute_ct_module *module);
void compute_ct_volumes_close(struct compute_ct_module *module);
void compute_ct_volumes_changed(struct compute_ct_module *module, const struct atl_task_info *info);
/* Refuses a start while a task that replaces volumes is on its way to lock the file. Errors: ATL_E_STATE. */
enum atl_code compute_ct_check_volumes_idle(const struct compute_ct_module *module, uint32_t vmid,
                                            struct atl_error *err);
enum atl_code compute_ct_rpc_list_snapshots(struct compute_ct_module *module, struct atl_request *request,
                                            const Atoll__Guest__V1__ListSnapshotsRequest *in,
                                            struct atl_error *err);
enum atl_code compute_ct_rpc_create_snapshot(struct compute_ct_module *module, struct atl_request *request,
                                             const Atoll__Lxc__V1__CreateSnapshotRequest *in,
                                             struct atl_error *err);
enum atl_code compute_ct_rpc_get_snapshot_config(struct compute_ct_module *module,
                                                 struct atl_request *request,
                                                 const Atoll__Guest__V1__SnapshotRef *in,
                                                 struct atl_error *err);
enum atl_code compute_ct_rpc_update_snapshot(struct compute_ct_module *module, struct atl_request *request,
                                             const Atoll__Guest__V1__UpdateSnapshotRequest *in,
                                             struct atl_error *err);
void compute_ct_rpc_delete_snapshot(struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Guest__V1__DeleteSnapshotRequest *in);
enum atl_code compute_ct_rpc_roll_back(struct compute_ct_module *module, struct atl_request *request,
                                       const Atoll__Guest__V1__RollbackRequest *in, struct atl_error *err);
enum atl_code compute_ct_rpc_feature(struct compute_ct_module *module, struct atl_request *request,
                                     const Atoll__Guest__V1__FeatureRequest *in, struct atl_error *err);
enum atl_code compute_ct_rpc_clone(struct compute_ct_module *module, struct atl_request *request,
                                   const Atoll__Lxc__V1__CloneRequest *in, struct atl_error *err);

/* Checks a lock that a user sets. lock may be NULL. Errors: ATL_E_DENIED; ATL_E_INVALID only tasks set it. */
enum atl_code compute_ct_check_lock_permission(struct compute_ct_module *module, struct atl_request *request,
                                               const char *lock, struct atl_error *err);

/* Checks the form of the volumes, the hook script and the time zone. Errors: ATL_E_INVALID. */
enum atl_code compute_ct_check_values(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena,
                                      struct atl_error *err);

/*
 * Checks the caller's permission for the options and settings of a new or restored container.
 * present: the file that a restore replaces, or NULL. raw: the section with the new lxc.* lines, or NULL.
 */
enum atl_code compute_ct_check_create(struct compute_ct_module *module, struct atl_request *request,
                                      const Atoll__Lxc__V1__CreateRequest *create,
                                      const struct compute_ct_doc *present, const struct atl_section *raw,
                                      struct atl_error *err);
/* Requires VM.Allocate on the id or the pool. With `restore`, the rule in the proto also accepts VM.Backup.
 */
enum atl_code compute_ct_check_allocate(struct compute_ct_module *module, struct atl_request *request,
                                        const Atoll__Lxc__V1__CreateRequest *create, struct atl_error *err);

/* Returns enough host information to validate a configuration. Does not choose CPUs. */
struct compute_ct_host_info compute_ct_read_host_info(const struct compute_ct_module *module, uint32_t vmid,
                                                      struct atl_arena *arena);

/* Returns the MAC prefix of datacenter.cfg; NULL: the default. */
const char *compute_ct_mac_prefix(const struct compute_ct_module *module, struct atl_arena *arena);

void compute_ct_serve_applications(struct compute_ct_module *module);

/* --- containers that have ended by themselves (ends.c) --- */

/* Looks at the container soon. */
void compute_ct_watch_end(struct compute_ct_module *module, uint32_t vmid);
void compute_ct_free_ends(struct compute_ct_module *module);
bool compute_ct_awaits_restart(struct compute_ct_module *module, uint32_t vmid);
/* Returns the seconds for which a start must watch a container under high availability that has died early.
 */
uint32_t compute_ct_choose_probation(const struct compute_ct_module *module, uint32_t vmid);
/* Adds the image, the health, the exit code and the restarts. */
void compute_ct_add_process_status(struct compute_ct_module *module, const struct compute_ct_doc *doc,
                                   Atoll__Lxc__V1__GetStatusReply *reply);

/* spare_key.c. Does nothing unless a container has asked for a key. */
void compute_ct_refill_spare_key(struct compute_ct_module *module);

/* Fails unless the container runs. For `runs_program`, it must not be paused. Errors: ATL_E_STATE. */
enum atl_code compute_ct_check_enterable(struct compute_ct_module *module, uint32_t vmid, bool runs_program,
                                         struct atl_error *err);

#endif
