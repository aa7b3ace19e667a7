/*
 * Shared code of VM task workers. A worker is a separate process and may block. It reads the guest from the
 * tree and the storage-agent, and controls the hypervisor through a driver.
 */
#ifndef COMPUTE_VM_TASK_H
#define COMPUTE_VM_TASK_H

#include "atoll/qemu/v1/work.pb-c.h"
#include "atoll/storage/v1/import.pb-c.h"
#include "atoll/storage/v1/volume.pb-c.h"
#include "core/guest/journal.h"
#include "core/hardware/catalog.h"
#include "core/vm/cloudinit.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "core/vm/update.h"
#include "drivers/driver.h"
#include "guest/check.h"
#include "guest/task.h"
#include "guest/task_ports.h"
#include "pure/formats/xml.h"

struct compute_vm_task {
    struct atl_task *task;
    const Atoll__Qemu__V1__Work *spec;
    struct atl_arena arena;
    struct atl_bus *bus;
    const struct compute_driver *driver;
    void *hypervisor;
    struct compute_qmp_daemon *daemon; /* see vm/qmp.h; usually NULL */
    struct compute_guest_task guest;
    struct compute_file file;
    const char *passes_lock;             /* a `lock` that compute_vm_lock_guest() accepts, or NULL */
    const Atoll__Qemu__V1__File *memory; /* a start restores the memory of these settings; NULL: it boots */
    bool starts_paused;
    bool has_sparse_mirror;                   /* the new volume accepts discards, but its disk does not */
    struct compute_mirror_room *mirror_rooms; /* see vm/mirror_room.h */
    bool is_starting; /* or it checks a start; an absent USB device is then left out */
    bool is_stalled;  /* a thread still waits in the driver, which must therefore stay open */
    const Atoll__Guest__V1__Journal
        *journal;                          /* replaces the notes while another node's operation is settled */
    const struct compute_backing *backing; /* for the start of a live restore */
    bool may_have_run; /* this worker has started the guest, or does not know how its start has ended */
};

#define COMPUTE_VM_TASK_AT_EXIT ATL_CLEANUP(compute_vm_task_done)
/* Parses the spec and connects to the bus and the hypervisor. */
enum atl_code compute_vm_task_init(struct compute_vm_task *worker, struct atl_task *task,
                                   struct atl_error *err);
/* The two halves of it, for a task that may not need the hypervisor. A second connect does nothing. */
enum atl_code compute_vm_task_init_offline(struct compute_vm_task *worker, struct atl_task *task,
                                           struct atl_error *err);
enum atl_code compute_vm_task_connect(struct compute_vm_task *worker, struct atl_error *err);
void compute_vm_task_done(struct compute_vm_task *worker);

/*
 * Acquires the guest's tree lock (waits up to 10 s) and reads its configuration.
 * Errors: ATL_E_CONFLICT the tree lock is held; ATL_E_ABSENT no such guest; ATL_E_STATE "VM is locked".
 */
enum atl_code compute_vm_lock_guest(struct compute_vm_task *worker, struct atl_error *err);

enum atl_code compute_vm_read_config(struct compute_vm_task *worker, struct atl_error *err);
/* Writes worker->file. Errors: see compute_guest_write_file(). */
enum atl_code compute_vm_write_config(struct compute_vm_task *worker, struct atl_error *err);

/* --- volumes --- */

/* Volumes that a task created and removes if it fails. */
struct compute_vm_created_volumes {
    const char **volumes;
    size_t count;
    size_t capacity;
    bool in_use;   /* the configuration or the running guest may use them: keep them */
    bool is_noted; /* each new volume goes into the note "loose" */
};

/* The disks that a new VM gets while it runs. */
struct compute_vm_live_import {
    const Atoll__Storage__V1__ReaderJob *job; /* NULL: there are none */
    const char *drives;                       /* a list */
};

/*
 * Takes the tree lock for a resize or a change of the configuration, and checks the digest. Such a task sets
 * no lock in the file. If it is killed, the agent starts it again with its id in spec->upid; this function
 * then takes over its tree lock. Errors: as compute_vm_lock_guest().
 */
enum atl_code compute_vm_lock_for_change(struct compute_vm_task *worker, struct atl_error *err);
/* Writes the note "loose": the volumes that a clean-up removes unless the file names them, one per line. */
void compute_vm_note_loose_volumes(struct compute_vm_task *worker,
                                   const struct compute_vm_created_volumes *created, const char *const *more,
                                   size_t more_count);

/* Creates the new volumes of the configuration and replaces each STORAGE:SIZE with the volume id. */
enum atl_code compute_vm_create_volumes(struct compute_vm_task *worker, Atoll__Qemu__V1__Config *config,
                                        struct compute_vm_created_volumes *created, struct atl_error *err);
/* The same for one drive, which gets an empty volume. */
enum atl_code compute_vm_alloc_drive(struct compute_vm_task *worker, const struct compute_drive *item,
                                     const struct compute_new_volume *new_volume,
                                     struct compute_vm_created_volumes *created, struct atl_error *err);
enum atl_code compute_vm_volume_info(struct compute_vm_task *worker, const char *volid,
                                     const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err);

/* Undoes the preparation of the guest's own volumes after QEMU has exited. A failure is only logged. */
void compute_vm_release_volumes(struct compute_vm_task *worker);
/* Prepares a volume for QEMU, and fills in all of `volume` but its name. */
enum atl_code compute_vm_prepare_volume(struct compute_vm_task *worker,
                                        const Atoll__Storage__V1__PathRequest *request, bool writes,
                                        struct compute_volume *volume, struct atl_error *err);

/* Makes QEMU's user the owner of an image. A failure is only logged. */
void compute_vm_give_to_qemu(const struct compute_vm_task *worker, const char *path);

/* Lets QEMU's user enter the folder images/ID of this file. A check only looks. Errors: ATL_E_DENIED in a
 * check, if that user cannot enter another folder on the path. */
enum atl_code compute_vm_open_folders(struct compute_vm_task *worker, const char *path,
                                      struct atl_error *err);
/* Creates the folder for the sockets of the domain with this id, and returns its path. */
const char *compute_vm_create_run_dir(struct compute_vm_task *worker, uint32_t vmid);

/* Collects volume paths and bridges for compute_domain_xml(), and creates the guest's run folder. */
enum atl_code compute_vm_machine(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                 struct compute_machine *ret_machine, struct atl_error *err);

/* Applies pending changes and starts the guest. The caller holds the tree lock. */
enum atl_code compute_vm_start_guest(struct compute_vm_task *worker, struct atl_error *err);
/* Runs the same steps on worker->file as a check, which `check` collects. Errors: ATL_E_CANCELLED. */
enum atl_code compute_vm_check_start(struct compute_vm_task *worker, struct compute_check *check,
                                     struct atl_error *err);
/* The same for a VM that the task has just imported. Each fault becomes a warning. */
void compute_vm_warn_of_start(struct compute_vm_task *worker);
/* The last step of a check: lets QEMU try the guest's hardware (core/vm/trial.h). */
enum atl_code compute_vm_try_start(struct compute_vm_task *worker, const struct compute_guest *guest,
                                   struct atl_error *err);
/* Warns of the features of the guest's processor that its running QEMU cannot provide. */
void compute_vm_warn_of_features(struct compute_vm_task *worker);
/* For an operation that ends QEMU itself: run the hook pre-stop; release the devices and run post-stop. */
void compute_vm_before_stop(struct compute_vm_task *worker);
void compute_vm_after_stop(struct compute_vm_task *worker);
/* Kills the guest's QEMU process on this node, if it exists. Its unwritten blocks are lost. */
enum atl_code compute_vm_kill_qemu(struct compute_vm_task *worker, struct atl_error *err);
/* Asks the guest to shut down, and waits up to `seconds`. Errors: ATL_E_DEADLINE. */
enum atl_code compute_vm_shut_down(struct compute_vm_task *worker, int64_t seconds, struct atl_error *err);
/* Regenerates the cloud-init drive, if the guest has one. */
enum atl_code compute_vm_write_cloudinit(struct compute_vm_task *worker,
                                         const struct compute_machine *machine, struct atl_error *err);

/* Fills in the first name server and the search domains of the host, for guests that name none. */
void compute_vm_read_host_dns(struct compute_cloudinit_info *info, struct atl_arena *arena);

/* --- network interfaces (task_net.c) --- */

/* Reads and parses the domain of the running guest. It leaves *ret_domain unchanged if the driver has no
 * domains. */
enum atl_code compute_vm_read_domain(struct compute_vm_task *worker, struct atl_xml **ret_domain,
                                     struct atl_error *err);
/* Like compute_vm_ports(). A simulated guest has no ports. */
Atoll__Network__V1__PortsRequest *compute_vm_task_ports(struct compute_vm_task *worker,
                                                        const Atoll__Qemu__V1__Config *config,
                                                        const char *only);
/*
 * Connects an interface of the running guest as worker->file describes it. `element` is its part of the
 * domain.
 */
enum atl_code compute_vm_connect_net(struct compute_vm_task *worker, const char *name,
                                     struct atl_xml *element, struct atl_error *err);
/* Warns of each interface of a running domain whose bridge has a lower MTU. only: a name, or NULL. */
void compute_vm_warn_of_mtus(struct compute_vm_task *worker, const struct atl_xml *domain,
                             const struct compute_machine *machine, const char *only);
/* Adds the device with its link down, and then connects it. Removes it again after a failure. */
enum atl_code compute_vm_add_net(struct compute_vm_task *worker, const char *name, struct atl_xml *element,
                                 struct atl_error *err);

/* --- devices (task_devices.c, task_tpm.c) --- */

/* The part of compute_vm_machine() for firmware, mappings, CPU models and host devices. It changes nothing.
 */
enum atl_code compute_vm_find_devices(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                      struct compute_machine *machine, struct atl_error *err);
/* Reads a file of mappings or CPU models from the tree. A missing file is empty. */
enum atl_code compute_vm_read_catalog(struct compute_vm_task *worker, enum compute_catalog_kind kind,
                                      struct compute_catalog *ret_catalog, struct atl_error *err);
/* Gives a new EFI disk the firmware's variables, and moves those of a disk that has grown to its end. */
enum atl_code compute_vm_fill_efi_disk(const struct compute_machine *machine, struct atl_error *err);
/* The first step of compute_vm_prepare_devices(), which changes nothing. */
enum atl_code compute_vm_check_devices(struct compute_vm_task *worker, const struct compute_machine *machine,
                                       struct atl_error *err);
enum atl_code compute_vm_check_tpm(struct compute_vm_task *worker, const struct compute_machine *machine,
                                   struct atl_error *err);
/*
 * Call it just before QEMU starts: it fills a new EFI disk, creates mediated devices and starts the TPM.
 * Call compute_vm_release_devices() if this or the start fails, and after QEMU has exited.
 */
enum atl_code compute_vm_prepare_devices(struct compute_vm_task *worker,
                                         const struct compute_machine *machine, struct atl_error *err);
void compute_vm_release_devices(struct compute_vm_task *worker);
enum atl_code compute_vm_start_tpm(struct compute_vm_task *worker, const struct compute_machine *machine,
                                   struct atl_error *err);
void compute_vm_stop_tpm(struct compute_vm_task *worker);
/* Ends swtpm without its last write: after a migration, the volume may belong to the other node. */
void compute_vm_kill_tpm(struct compute_vm_task *worker);
/* The path of a small file about a VM, next to its run folder. Unlike that folder, QEMU cannot write there.
 */
char *compute_vm_note_path(const char *run_dir, uint32_t vmid, const char *name, struct atl_arena *arena);

/* --- what this node's QEMU has (task_models.c) --- */

/* Names the machine type and processor model that QEMU lacks, with the commands that mend them; or NULL. */
const char *compute_vm_missing_model(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config);
/* Adds a machine version to the new settings of a Windows guest. present: its settings so far, or NULL. */
void compute_vm_pin_machine(struct compute_vm_task *worker, Atoll__Qemu__V1__Config *set,
                            const Atoll__Qemu__V1__Config *present);
/* The part of compute_vm_machine() for the guest's age, the processor model and the devices in `args`. */
void compute_vm_find_models(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                            struct compute_machine *machine);

/* Logs the settings in `set` (may be NULL) that have no effect. worker->file must contain them. */
void compute_vm_log_without_effect(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *set);
/* The same for new settings; it also logs those that this node cannot start. */
void compute_vm_log_ignored(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *set);

/* Waits for the agent's boot probe and returns "kvm" or "tcg". */
const char *compute_vm_accelerator(struct compute_vm_task *worker);
/* Returns QEMU's version ("7.2.22") in the arena, or NULL if it is unknown. */
const char *compute_vm_qemu_version(struct compute_vm_task *worker);
/* Removes the guest's socket folder. The guest must no longer run on this node. */
void compute_vm_remove_run_dir(const struct compute_vm_task *worker);

/* The tasks, by type. */
atl_task_fn compute_vm_task_start, compute_vm_task_stop, compute_vm_task_shutdown, compute_vm_task_reboot,
    compute_vm_task_reset, compute_vm_task_suspend, compute_vm_task_resume;
atl_task_fn compute_vm_task_check, compute_vm_task_efi_keys, compute_vm_task_usb;
atl_task_fn compute_vm_task_stopped; /* after a guest has stopped by itself */
atl_task_fn compute_vm_task_create, compute_vm_task_config, compute_vm_task_destroy, compute_vm_task_resize;

/* Cuts the power of a running guest, with its hooks, and releases its volumes (task_power.c). */
enum atl_code compute_vm_stop_guest(struct compute_vm_task *worker, struct atl_error *err);
atl_task_fn compute_vm_preview_destroy, compute_vm_preview_config;

#endif
