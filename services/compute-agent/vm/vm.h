/* The VM module of the agent: shared state and functions. */
#ifndef COMPUTE_VM_VM_H
#define COMPUTE_VM_VM_H

#include "atoll/image/v1/work.pb-c.h"
#include "atoll/qemu/v1/guest.atl.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "atoll/qemu/v1/work.pb-c.h"
#include "compute.h"
#include "core/guest/addresses.h"
#include "core/guest/guest_states.h"
#include "core/vm/config.h"
#include "guest/cleanup.h"
#include "guest/guest_info.h"
#include "vm/hypervisor.h"

/* The latest sample of a running guest. */
struct compute_vm_guest {
    struct compute_sample sample;
    atl_ns seen_at;
    atl_ns silent_since; /* time of the first sample in a row that QEMU did not answer; 0: it answers */
    double cpu;          /* used share of its processors, 0..1 */
    uint64_t net_before, disk_before;
    struct compute_addresses addresses;
    atl_ns addresses_due; /* time of the next question for them */
    struct {
        bool has_balloon_job;
        bool was_ballooned;   /* the node has taken memory from it, and has not given all back */
        uint64_t usb_devices; /* a hash of the node's devices when they were last compared with its own */
    } kept;                   /* as long as its process lives */
};

struct compute_vm_wait;

struct compute_vm_module {
    struct compute_agent *compute;
    struct compute_hypervisor *hypervisor;
    const struct compute_driver *driver;
    bool known;                   /* the first sample has arrived */
    bool up;                      /* connected to the hypervisor */
    struct compute_vm_guest *vms; /* sorted by vmid */
    size_t vm_count;
    struct compute_device *devices; /* storage for the devices of all samples */
    struct compute_guest_info_table *infos;
    const char *accel; /* "kvm", "tcg"; NULL during the boot probe */
    struct compute_vm_accel *probe;
    struct compute_vm_wait *waits;      /* requests that wait for the end of a task */
    struct compute_vm_exit *exits;      /* results of programs in guests, newest first */
    struct compute_vm_unplugs *unplugs; /* guests that were asked to release a device */
    struct compute_hardware *hardware;  /* mappings, CPU models and host devices */
    uint32_t powered_vmid; /* the guest of the latest power task; the samples may lag behind it */
    atl_ns powered_until;
    struct compute_vm_receive *receives; /* requests that wait until a task listens */
    struct compute_vm_addresses *addresses;
    struct compute_vm_memory *memory;
    struct compute_vm_usb *usb;
};

/* --- state --- */

const struct compute_vm_guest *compute_vm_guest_find(const struct compute_vm_module *qemu, uint32_t vmid);
struct compute_vm_guest *compute_vm_guest_edit(struct compute_vm_module *qemu, uint32_t vmid);
enum compute_state compute_vm_state(const struct compute_vm_module *qemu, uint32_t vmid);
/* Replaces the list of running guests and publishes state changes. */
void compute_vm_store_samples(const struct compute_sample *samples, size_t count, void *qemu);
/*
 * Refreshes the guest's state, then calls `then` in the loop. If the hypervisor is down or busy, `then` sees
 * the last sample.
 */
void compute_vm_refresh_state(struct compute_vm_module *qemu, struct atl_request *request,
                              const ProtobufCMessage *input, uint32_t vmid, atl_handler_fn *then);
/* Answers a request like Qemu.Create without `archive`. launch may be NULL. Both live as long as the request.
 */
void compute_vm_create_new(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__CreateRequest *in, Atoll__Image__V1__Launch *launch);
/* Like compute_vm_look_up_volumes(), but skips the volume `awaited`, which may be NULL. */
void compute_vm_look_up_other_volumes(struct compute_vm_module *qemu, struct atl_request *request,
                                      Atoll__Qemu__V1__Config *set, const char *awaited,
                                      void (*then)(void *user), void *user);
/* Parses the guest's cached file into the arena. ret_text may be NULL. Errors: ATL_E_ABSENT. */
enum atl_code compute_vm_load_config(const struct compute_vm_module *qemu, uint32_t vmid,
                                     struct atl_arena *arena, struct compute_file *ret_file,
                                     const struct atl_file **ret_text, struct atl_error *err);

/* Returns the settings of a snapshot, or the current ones for NULL. Errors: see compute_snapshots_require().
 */
Atoll__Qemu__V1__File *compute_vm_find_settings(struct compute_file *file, const char *snapshot,
                                                bool complete, struct atl_error *err);

/* --- methods --- */

/* Returns a task specification with the fields that all tasks need. request may be NULL. */
Atoll__Qemu__V1__Work *compute_vm_task_spec_new(const struct compute_vm_module *qemu,
                                                struct atl_request *request, uint32_t vmid,
                                                struct atl_arena *arena);
/* Generates missing MAC addresses with the prefix from datacenter.cfg. set may be NULL. */
void compute_vm_fill_macs(const struct compute_vm_module *qemu, Atoll__Qemu__V1__Config *set,
                          struct atl_arena *arena);
/* Normalizes the tags according to tag-style in datacenter.cfg. set may be NULL. */
void compute_vm_normalize_tags(const struct compute_vm_module *qemu, Atoll__Qemu__V1__Config *set,
                               struct atl_arena *arena);
/* Requires Sys.Modify on / for an option that reaches the host or bypasses a lock. Errors: ATL_E_DENIED. */
enum atl_code compute_vm_check_host_permission(const struct compute_vm_module *qemu,
                                               struct atl_request *request, bool is_requested,
                                               const char *field, struct atl_error *err);
/* Checks a lock that a user sets. lock may be NULL. Errors: ATL_E_DENIED; ATL_E_INVALID only tasks set it. */
enum atl_code compute_vm_check_lock_permission(const struct compute_vm_module *qemu,
                                               struct atl_request *request, const char *lock,
                                               struct atl_error *err);
/* A new VM with devices of the host needs VM.Config.HWType on the VM or its pool, as a change does. */
enum atl_code compute_vm_check_create_permission(const struct compute_vm_module *qemu,
                                                 struct atl_request *request,
                                                 const Atoll__Qemu__V1__CreateRequest *in,
                                                 struct atl_error *err);
/* compute_check_settings() for a VM. before is NULL for a new one. */
enum atl_code compute_vm_check_config_permission(const struct compute_vm_module *qemu,
                                                 struct atl_request *request, uint32_t vmid,
                                                 const char *new_pool, const Atoll__Qemu__V1__Config *before,
                                                 const Atoll__Qemu__V1__Config *after, struct atl_error *err);
/*
 * Checks a change with compute_check_settings(). Changing or removing a CD-ROM drive also needs
 * VM.Config.CDROM, any other drive VM.Config.Disk. remove, revert: lists of names, or NULL.
 */
enum atl_code compute_vm_check_change_permission(struct compute_vm_module *qemu, struct atl_request *request,
                                                 uint32_t vmid, const Atoll__Qemu__V1__Config *set,
                                                 const char *remove, const char *revert,
                                                 struct atl_error *err);

/* Prepares the settings of a request (or NULL) for storing: hashes `cipassword` unless the guest runs
 * Windows, drops a masked one, and warns of settings that have no effect. */
enum atl_code compute_vm_check_settings(const struct compute_vm_module *qemu, struct atl_request *request,
                                        uint32_t vmid, Atoll__Qemu__V1__Config *set, struct atl_error *err);

/* Asks the storage-agent for the existing volumes that `set` names (it may be NULL), writes their sizes into
 * it and calls `then`. If a volume cannot be used, the request fails instead. */
void compute_vm_look_up_volumes(struct compute_vm_module *qemu, struct atl_request *request,
                                Atoll__Qemu__V1__Config *set, void (*then)(void *user), void *user);
/* The same for a change. A drive that keeps its volume and size from `now` (it may be NULL) needs no call, so
 * a slow storage does not delay a change of options. */
void compute_vm_look_up_changed_volumes(struct compute_vm_module *qemu, struct atl_request *request,
                                        const Atoll__Qemu__V1__Config *now, Atoll__Qemu__V1__Config *set,
                                        void (*then)(void *user), void *user);
/* Adds the warnings of compute_request_ignored() to the answer. */
void compute_vm_warn_of_bridges(const struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__Config *set);
void compute_vm_warn_ignored(struct atl_request *request, const Atoll__Qemu__V1__Config *set,
                             const Atoll__Qemu__V1__Config *whole);

/* Completes the removal of devices that a guest releases after the request has ended. */
struct compute_vm_unplugs *compute_vm_unplugs_open(struct compute_vm_module *qemu, const char *prefix);
void compute_vm_unplugs_close(struct compute_vm_unplugs **unplugs); /* close the hypervisor first */

/* Keeps the addresses of the running guests current. */
struct compute_vm_addresses *compute_vm_addresses_open(struct compute_vm_module *qemu);
void compute_vm_addresses_close(struct compute_vm_addresses **addresses); /* close the hypervisor first */

/* Sets the balloons, and runs KSM. */
struct compute_vm_memory *compute_vm_memory_open(struct compute_vm_module *qemu);
void compute_vm_memory_close(struct compute_vm_memory **memory); /* close the hypervisor first */

/* Attaches USB devices that appear or return. */
struct compute_vm_usb *compute_vm_usb_open(struct compute_vm_module *qemu);
void compute_vm_usb_close(struct compute_vm_usb **usb); /* close the hypervisor first */

/* Starts a task that changes the configuration. When it ends, the request is answered with no data or with
 * its error. delay, unless 0: the method answers TaskRef, with the id if the task takes longer than this. */
void compute_vm_start_task_and_wait(struct compute_vm_module *qemu, struct atl_request *request,
                                    const Atoll__Qemu__V1__Work *spec, atl_ns delay);
/* Returns false unless the VM is becoming a template. Otherwise calls `retry` afterwards, or in ten seconds.
 */
bool compute_vm_wait_for_conversion(struct compute_vm_module *qemu, struct atl_request *request,
                                    uint32_t vmid, void (*retry)(void *user), void *user);
void compute_vm_wait_ended(struct compute_vm_module *qemu, const struct atl_task_info *info);
void compute_vm_waits_free(struct compute_vm_module *qemu);

void compute_vm_list(struct compute_vm_module *qemu, struct atl_request *request,
                     const Atoll__Qemu__V1__ListRequest *in);
void compute_vm_get_status(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__GetStatusRequest *in);
enum atl_code compute_vm_get_config(struct compute_vm_module *qemu, struct atl_request *request,
                                    const Atoll__Qemu__V1__GetConfigRequest *in, struct atl_error *err);
enum atl_code compute_vm_get_pending(struct compute_vm_module *qemu, struct atl_request *request,
                                     const Atoll__Qemu__V1__GetPendingRequest *in, struct atl_error *err);
void compute_vm_update(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__UpdateConfigRequest *in);
void compute_vm_update_task(struct compute_vm_module *qemu, struct atl_request *request,
                            const Atoll__Qemu__V1__UpdateConfigTaskRequest *in);
void compute_vm_create(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__CreateRequest *in);
void compute_vm_delete(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__DeleteRequest *in);
enum atl_code compute_vm_resize(struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__ResizeRequest *in, struct atl_error *err);
void compute_vm_agent_file_read(struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__AgentFileReadRequest *in);
void compute_vm_agent_file_write(struct compute_vm_module *qemu, struct atl_request *request,
                                 const Atoll__Qemu__V1__AgentFileWriteRequest *in);
atl_handler_fn compute_vm_agent;
void compute_vm_agent_exec(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__AgentExecRequest *in);
void compute_vm_agent_exec_status(struct compute_vm_module *qemu, struct atl_request *request,
                                  const Atoll__Qemu__V1__AgentExecStatusRequest *in);
enum atl_code compute_vm_monitor(struct compute_vm_module *qemu, struct atl_request *request,
                                 const Atoll__Qemu__V1__MonitorRequest *in, struct atl_error *err);

/* Start with `migratedfrom`: asks that node to migrate the running guest here, and answers with its task. */
atl_handler_fn compute_vm_pull;

void compute_vm_rpc_serve(struct compute_vm_module *qemu);
void compute_vm_agent_serve(struct compute_vm_module *qemu);
void compute_vm_cloudinit_serve(struct compute_vm_module *qemu);

/* --- accelerator --- */

struct compute_vm_accel;
/* Tests whether KVM can run guests. The result is cached per kernel and processor. */
void compute_vm_accel_open(struct compute_vm_module *qemu);
void compute_vm_accel_close(struct compute_vm_module *qemu);
/* True if real guests run without KVM on this node. */
bool compute_vm_emulates(const struct compute_vm_module *qemu);

/* Ends the tasks that wait for the guest to shut down. They hold its lock. */
void compute_vm_overrule_shutdown(const struct compute_vm_module *qemu, struct atl_request *request,
                                  uint32_t vmid);

#endif
