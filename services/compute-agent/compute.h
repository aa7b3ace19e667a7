/*
 * State and helpers that all modules of compute-agent share.
 *
 * A module (virtual machines, containers, HA, the node) is one const table. compute_open() opens the shared
 * state, then each module; a module registers its methods with ATL_SERVE() in open(). All functions run
 * in the loop's thread. Task workers are separate processes of the same program (common/task/task.h) and have
 * no struct compute_agent.
 */
#ifndef COMPUTE_H
#define COMPUTE_H

#include "atoll/node/v1/host.pb-c.h"
#include "atoll/store/v1/status.pb-c.h"
#include "atoll/task/v1/common.pb-c.h"
#include "bus/bus.h"
#include "core/guest/needs.h"
#include "service/cluster.h"
#include "service/service.h"
#include "task/task.h"
#include "tree/authorizer.h"
#include "tree/cache.h"

struct compute_options {
    const char *node;
    const char *run_dir;     /* "/run/atoll" */
    const char *state_dir;   /* "/var/lib/atoll" */
    const char *driver;      /* for virtual machines: "libvirt" or "fake" */
    const char *libvirt_uri; /* "qemu:///system" */
    const char *accel;       /* "auto", "kvm", "tcg" */
    const char *qemu_user;   /* QEMU's user, who owns its socket folders */
    const char *lxc_path;    /* folder of liblxc's own files; NULL: below state_dir */
    uint32_t fake_guests;    /* number of VMs that the fake driver simulates */
    uint32_t fake_first;     /* id of the first simulated VM */
    const char *lxc_driver;  /* for containers: "lxc" or "fake" */
    uint32_t fake_containers;
};

struct compute_module;

constexpr int COMPUTE_MODULES_MAX = 24;

struct compute_agent {
    struct compute_options options;
    struct atl_program *program;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache; /* user.cfg, storage.cfg, datacenter.cfg, nodes/NODE/, .state/key/ */
    struct atl_tree_cache *all_guests; /* nodes/; it may lag behind tree_cache */
    struct atl_authorizer *authorizer;
    struct atl_cluster *cluster;
    struct atl_tasks *tasks; /* the spool; see common/task/task.h */
    const struct compute_module *modules[COMPUTE_MODULES_MAX];
    void *module_states[COMPUTE_MODULES_MAX];
    size_t module_count;
    struct atl_task_reader *reader;
    struct compute_task_waits *waits;
    struct compute_push *push;
    struct compute_boot *boot;
    struct compute_repairs *repairs;
};

/*
 * Starts a task for the user of a request and answers the request with its id (or the error). For methods
 * that answer atoll.task.v1.TaskRef.
 */
void compute_task_reply(struct compute_agent *compute, struct atl_request *request, const char *type,
                        const char *id, const ProtobufCMessage *spec);

/* Like compute_task_reply(), but does not answer the request. */
enum atl_code compute_task_begin(struct compute_agent *compute, struct atl_request *request, const char *type,
                                 const char *id, const ProtobufCMessage *spec, char ret_upid[ATL_UPID_MAX],
                                 struct atl_error *err);

/* Starts a task as root@pam without a request, for example at boot. ret_upid may be NULL. */
enum atl_code compute_task_begin_internal(struct compute_agent *compute, const char *type, const char *id,
                                          const ProtobufCMessage *spec, char ret_upid[ATL_UPID_MAX],
                                          struct atl_error *err);

/* types: separated by commas. */
bool compute_task_is_of(const struct atl_task_info *info, const char *types);
/* "qmclone-cleanup". It has the worker of "qmclone", and counts as that type for compute_task_is_of(). */
const char *compute_task_cleanup_type(const struct atl_task_info *info, struct atl_arena *arena);
bool compute_task_is_cleanup(const struct atl_task_info *info);
/* Returns the guest that a task is named after, or 0. */
uint32_t compute_task_guest(const struct atl_task_info *info);
/* Returns the id of a task that gives a volume to another guest. target_disk NULL: the same name. */
const char *compute_task_handover_id(uint32_t vmid, const char *disk, uint32_t target_vmid,
                                     const char *target_disk, struct atl_arena *arena);
bool compute_task_is_newer(const struct atl_task_info *task, const struct atl_task_info *other);
/* Returns whether the task has ended with OK or with warnings. */
bool compute_task_succeeded(const struct atl_task_info *info);
/* Adds the warnings in a task's log to the answer of a request that has waited for the task. */
void compute_task_pass_warnings(const struct compute_agent *compute, const char *upid,
                                struct atl_request *request);

/* True for the task of a console session, which changes nothing and delays no other task. */
bool compute_task_is_console(const char *type);
/* True for a task that only waits for other tasks, such as "hastart". */
bool compute_task_only_waits(const char *type);
/* Does this agent run such tasks? The task reader also lists those of the other services. */
bool compute_task_is_own(const char *type);

/* Finds the guest's newest task of this type. Returns false if there is none. */
bool compute_task_newest(const struct compute_agent *compute, const char *type, uint32_t vmid,
                         struct atl_task_info *ret_info);

/* Reads the specification of a task into the arena. Returns NULL if it is missing or invalid. */
const ProtobufCMessage *compute_task_spec(const struct compute_agent *compute, const char *upid,
                                          const struct atl_message *type, struct atl_arena *arena);

/* True for root@pam and for a service that acts without a user; false for a token of root. */
bool compute_is_root(const struct atl_request *request);
/* True if the caller has Sys.Modify on /, which equals root on the nodes. */
bool compute_may_modify_host(const struct compute_agent *compute, const struct atl_request *request);
/*
 * Returns the `startup` for a restore whose request names none: that of the backup if the caller may set it,
 * otherwise the present one, with a warning. Both may be NULL.
 */
char *compute_choose_restored_startup(const struct compute_agent *compute, struct atl_request *request,
                                      bool is_vm, char *present, char *saved);
/* Requires that privilege. action ends the error: "... for ACTION". Errors: ATL_E_DENIED. */
enum atl_code compute_require_host(const struct compute_agent *compute, const struct atl_request *request,
                                   const char *field, const char *action, struct atl_error *err);
/* Every way by which a guest gets settings calls this; see core/guest/needs.h. Errors: ATL_E_DENIED. */
enum atl_code compute_check_settings(const struct compute_agent *compute, struct atl_request *request,
                                     const struct compute_difference *difference, struct atl_error *err);
/* Its part for the addresses and names that other guests have (claims.c). Errors: ATL_E_DENIED;
 * ATL_E_UNAVAILABLE. */
enum atl_code compute_check_claims(const struct compute_agent *compute, struct atl_request *request,
                                   const struct compute_difference *difference, struct atl_error *err);
/* Requires each privilege of the list. Errors: ATL_E_DENIED. */
enum atl_code compute_check_needs(const struct compute_agent *compute, const struct atl_request *request,
                                  const struct compute_need *needs, struct atl_error *err);
/*
 * Checks a restore over an existing guest. VM.Allocate allows all of it. VM.Backup allows only the settings
 * of the backup, and a start needs VM.PowerMgmt. settings: those of the request, or NULL.
 */
enum atl_code compute_check_overwrite(const struct compute_agent *compute, struct atl_request *request,
                                      uint32_t vmid, const ProtobufCMessage *settings, bool starts,
                                      struct atl_error *err);
/* Checks that the caller may use the bridge or vnet. Errors: ATL_E_DENIED. */
enum atl_code compute_check_bridge_permission(struct compute_agent *compute, struct atl_request *request,
                                              const char *bridge, struct atl_error *err);
/* Checks that the caller may create a guest in the pool (NULL: none). Errors: ATL_E_DENIED. */
enum atl_code compute_check_pool_permission(struct compute_agent *compute, struct atl_request *request,
                                            const char *pool, struct atl_error *err);

/* Returns an option of datacenter.cfg, in the arena; NULL if it is not set. */
const char *compute_datacenter(const struct compute_agent *compute, const char *name,
                               struct atl_arena *arena);
/* Returns the text of datacenter.cfg, borrowed until the tree cache changes, or NULL. */
const char *compute_datacenter_text(const struct compute_agent *compute);

constexpr int COMPUTE_WORKERS_MAX = 64;
/* Returns how many guests this node starts, stops or migrates at once: the option `max_workers`. */
uint32_t compute_max_workers(const struct compute_agent *compute);

/* Returns the settings of this node. They are empty if the file is missing or unreadable. */
const Atoll__Node__V1__NodeConfig *compute_node_config(const struct compute_agent *compute,
                                                       struct atl_arena *arena);
/* Returns the bytes that guests can still get. meminfo: the text of /proc/meminfo. */
uint64_t compute_available_memory(const char *meminfo, struct atl_arena *arena);

/* Converts a time of the boot clock to seconds since 1970. Only a step of the wall clock changes the result.
 */
int64_t compute_boot_clock_to_wall_s(int64_t boot_clock_s);

/* Returns a text file of the host, in the arena. Returns "" if it is missing, or after a logged error. */
char *compute_read_optional_file(const char *path, struct atl_arena *arena);

/* A module's contribution to one status push. Messages and texts live in the arena. */
struct compute_status {
    struct atl_arena *arena;
    Atoll__Store__V1__GuestStatus **guests; /* sorted by vmid */
    size_t guest_count;
    Atoll__Store__V1__NodeStatus *node; /* set only by the node module */
};

/* ha_type: "vm" or "ct". */
typedef void compute_state_fn(const char *ha_type, uint32_t vmid, bool is_known, bool is_running, void *user);

/* A guest that starts with the node. */
struct compute_boot_guest {
    uint32_t vmid;
    char startup[128]; /* "order=1,up=30", or empty */
    bool running;
};

struct compute_module {
    const char *name; /* "qemu", "lxc", "node" */
    /* Sets the hooks of the subjects below (vm/hooks.h, ct/hooks.h, migration/hooks.h), also in a worker.
     * Optional. */
    void (*attach)(void);
    /* Registers the methods and watches. The tree cache may still be empty. */
    enum atl_code (*open)(struct compute_agent *compute, void **ret_self, struct atl_error *err);
    void (*close)(void *self);
    /* Called every few seconds; must not block. Optional. */
    void (*status)(void *self, struct compute_status *status);
    /* Reports only whether each guest runs, which costs far less than `status`. Optional. */
    void (*each_state)(void *self, compute_state_fn *fn, void *user);
    /*
     * Lists the guests with `onboot` and returns their number. Called once the tree cache is complete. Sets
     * *ret_known to false while the guests' states are unknown; the caller then retries. Optional.
     */
    size_t (*boot_guests)(void *self, struct compute_boot_guest *guests, size_t capacity, bool *ret_known);
    /* Starts a task that starts the guest, as root@pam. */
    void (*boot_start)(void *self, uint32_t vmid);
    /* True while such a start has no task yet. Optional. */
    bool (*boot_is_preparing)(const void *self, uint32_t vmid);
    /* Worker functions by task type ("qmstart"). A worker gets the options that it needs in its spec. */
    const struct atl_task_type *tasks;
    size_t task_count;
    /*
     * Called when a task of any module starts or ends, or is found ended at the agent's start. Optional.
     */
    void (*task_changed)(void *self, const struct atl_task_info *info);
    /*
     * Gets a request for the status of a task that has just ended. If it was a power task of this module,
     * reads the guest's state, calls compute_task_answer_status() and returns true. Optional.
     */
    bool (*show_result)(void *self, struct atl_request *request, const ProtobufCMessage *input,
                        const struct atl_task_info *info);
    /* Returns the worker program for a task type, or NULL for the agent's own program. Optional. */
    const char *(*program)(const char *type, void *self);
};

/* node/schedule.c */
extern const struct compute_module compute_schedule_module;

extern const struct compute_module compute_vm_module;
extern const struct compute_module compute_ha_module;      /* guest/ha.c */
extern const struct compute_module compute_ct_module;      /* ct/ct.c */
extern const struct compute_module compute_node_module;    /* node/rpc_node.c */
extern const struct compute_module compute_console_module; /* console/sessions.c */

/* Returns the state of a module that is open. */
void *compute_module_state(const struct compute_agent *compute, const struct compute_module *module);

/* On failure *ret_compute may be partly open; pass it to compute_close(). */
enum atl_code compute_open(struct atl_program *program, const struct compute_options *options,
                           struct compute_agent **ret_compute, struct atl_error *err);
void compute_close(struct compute_agent **compute);
/* Calls attach() of all modules. Call it first. */
void compute_attach_modules(void);
/* Returns the task types of all modules, in a static table. */
const struct atl_task_type *compute_task_types(size_t *ret_count);

#endif
