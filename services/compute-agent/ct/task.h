/* Shared code of container task workers. A worker is a separate process and may block. */
#ifndef COMPUTE_CT_TASK_H
#define COMPUTE_CT_TASK_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "core/ct/doc.h"
#include "core/ct/helper_spec.h"
#include "drivers/lxc_driver.h"
#include "guest/check.h"
#include "guest/task.h"

/* An image that the worker has attached. All mounts must use this device, or the file system breaks. */
struct compute_ct_loop {
    const char *image;
    char device[32];
    int fd;
};

struct compute_ct_task {
    struct atl_task *task;
    const Atoll__Lxc__V1__TaskSpec *spec;
    struct atl_arena arena;
    const struct compute_ct_driver *driver;
    struct compute_ct_host host;
    uint32_t vmid;
    bool to_the_end; /* rolling back: calls continue even if the task is stopped */
    bool only_reads; /* compute_ct_task_mount() accepts a volume of a full storage */
    int lock_fd;     /* allows one worker per container; released at exit */
    struct compute_guest_task guest;
    struct compute_ct_doc doc;
    struct compute_ct_loop *loops; /* during a live restore */
    size_t loop_count;
    bool has_started_early; /* a live restore has started the container, which may have stopped since */
};

#define COMPUTE_CT_TASK_AT_EXIT ATL_CLEANUP(compute_ct_task_done)
/* Parses the spec and acquires the container's local lock (waits up to 10 s). */
enum atl_code compute_ct_task_init(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err);
/* The two halves of compute_ct_task_init(). Closing worker->lock_fd releases the lock. */
enum atl_code compute_ct_task_init_unlocked(struct compute_ct_task *worker, struct atl_task *task,
                                            struct atl_error *err);
enum atl_code compute_ct_task_lock(struct compute_ct_task *worker, struct atl_error *err);
void compute_ct_task_done(struct compute_ct_task *worker);

/* Prepares `other` to read and write the file of a second container. It has no driver and no lock. */
void compute_ct_task_init_other(const struct compute_ct_task *worker, uint32_t vmid,
                                struct compute_ct_task *other);

bool compute_ct_task_is_running(const struct compute_ct_task *worker, uint32_t vmid);

typedef bool compute_ct_slot_filter_fn(const char *slot, void *user);
/*
 * Runs the step on the mounted images that `includes` accepts; NULL accepts all. Continues after an error,
 * and returns the first one.
 */
enum atl_code compute_ct_quiesce_images(struct compute_ct_task *worker, compute_ct_slot_filter_fn *includes,
                                        void *user, enum compute_ct_quiesce step, struct atl_error *err);

/* Freezes the container's processes, and waits until they stand still. */
enum atl_code compute_ct_freeze_wait(struct compute_ct_task *worker, struct atl_error *err);

/* Converts a `bwlimit` parameter to KiB/s; 0 means no limit. */
uint64_t compute_ct_bandwidth_limit(double bwlimit);

/* Reads the container's file. Errors: ATL_E_ABSENT "Configuration file '...' does not exist". */
enum atl_code compute_ct_read_config(struct compute_ct_task *worker, struct atl_error *err);
/* Writes worker->doc; may be called repeatedly. Errors: see compute_guest_write_file(). */
enum atl_code compute_ct_write_config(struct compute_ct_task *worker, struct atl_error *err);

/* Collects the host information for compute_ct_compile(). Chooses CPUs by their current load. */
void compute_ct_task_host_info(struct compute_ct_task *worker, const Atoll__Lxc__V1__Config *config,
                               struct compute_ct_host_info *ret_info);

/* Logs the settings that have no effect. The task still ends with OK: many clients send such settings
 * and take any other end for a failure. */
void compute_ct_task_notices(struct compute_ct_task *worker);

/* Returns the folder of the container's log. The worker has read the file. */
char *compute_ct_task_log_folder(struct compute_ct_task *worker);

/* Applies pending changes, looks up the volumes and starts the container. Needs worker->doc. */
enum atl_code compute_ct_start_guest(struct compute_ct_task *worker, struct atl_error *err);

/* Runs the same steps on worker->doc as a check, which `check` collects. Errors: ATL_E_CANCELLED. */
enum atl_code compute_ct_check_start(struct compute_ct_task *worker, struct compute_check *check,
                                     struct atl_error *err);
/* The last step of a check, in place of the driver's start (task_check.c). */
enum atl_code compute_ct_check_host(struct compute_ct_task *worker, const struct compute_ct_plan *plan,
                                    const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err);

/* Kills the running container. hookscript may be NULL. */
enum atl_code compute_ct_stop_guest(struct compute_ct_task *worker, const char *hookscript,
                                    struct atl_error *err);

/* Shuts the container down within the spec's timeout. force: kills it after the timeout. */
enum atl_code compute_ct_halt_guest(struct compute_ct_task *worker, bool force, struct atl_error *err);

/* Looks up the path and format of a volume. */
enum atl_code compute_ct_task_mount(struct compute_ct_task *worker, const struct compute_ct_mount *mount,
                                    Atoll__Lxc__V1__Mount **ret_mount, struct atl_error *err);

constexpr int COMPUTE_CT_TASKS = 24;
extern const struct atl_task_type compute_ct_tasks[COMPUTE_CT_TASKS];

/* Fills the reserved file of the worker with a clone. It is a part of the create task. */
enum atl_code compute_ct_clone(struct compute_ct_task *worker, struct atl_error *err);

/*
 * Creates the volumes that worker->doc gives as STORAGE:SIZE. After a failure, some of them may exist. The
 * quota of a folder is larger than its setting until compute_guest_fit_quota().
 */
enum atl_code compute_ct_create_volumes(struct compute_ct_task *worker, struct atl_error *err);
/* Replaces worker->doc by the configuration of the create request, creates its volumes and unpacks the
 * template. Does not write the file. After a failure, some of the volumes may exist. */
enum atl_code compute_ct_fill_from_template(struct compute_ct_task *worker, struct atl_error *err);
/*
 * Gives `config`, a copy of the container's settings, a new root volume with the image of the create request,
 * the image's settings, and its missing volumes. After a failure, some of the volumes may exist.
 */
enum atl_code compute_ct_fill_new_root(struct compute_ct_task *worker, Atoll__Lxc__V1__Config *config,
                                       struct atl_error *err);
/* Applies `start` and `ha-managed` to a container. Its file must be complete. */
enum atl_code compute_ct_finish_create(struct compute_ct_task *worker, struct atl_error *err);

/* In task_check.c, task_create.c, task_hotplug.c, task_remove.c, task_resize.c and task_update.c. */
atl_task_fn compute_ct_task_check, compute_ct_task_hotplug, compute_ct_task_update, compute_ct_preview_update;
enum atl_code compute_ct_task_create(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_destroy(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_resize(struct atl_task *task, struct atl_error *err);

/* Tells the user that a copy is larger than its original. An original of 0 bytes had no limit. */
void compute_ct_warn_of_growth(struct compute_ct_task *worker, const char *slot, uint64_t old_bytes,
                               uint64_t new_bytes);
/* Replaces a volume by its copy in the settings. The copy of a folder, or a new folder, brings its size. */
void compute_ct_use_copy(struct compute_ct_task *worker, const char *volume, const char *copy);

/* Applies the pending changes of a container that has stopped, unless it is locked. A failure is only logged.
 */
void compute_ct_settle_pending(struct compute_ct_task *worker);

atl_task_fn compute_ct_preview_config, compute_ct_preview_destroy, compute_ct_preview_delete_snapshot,
    compute_ct_preview_roll_back;

#endif
