/*
 * The QMP client of task workers. It talks to the guest's QEMU through the driver, or to a
 * qemu-storage-daemon that opens the disks of a stopped guest.
 *
 * Each function takes `arguments`, an object from COMPUTE_JSON() or NULL.
 * Errors: ATL_E_IO QEMU rejected the command; ATL_E_DEADLINE; those of the driver.
 */
#ifndef COMPUTE_VM_QMP_H
#define COMPUTE_VM_QMP_H

#include "vm/json.h"
#include "vm/task.h"

enum atl_code compute_qmp_run(struct compute_vm_task *worker, const char *command,
                              struct json_object *arguments, struct atl_error *err);
/* The same with the result, which the caller puts. */
enum atl_code compute_qmp_query(struct compute_vm_task *worker, const char *command,
                                struct json_object *arguments, struct json_object **ret_value,
                                struct atl_error *err);
/*
 * For a command that works on an image while the guest stands still. It may take any time, but fails with
 * ATL_E_DEADLINE and sets worker->is_stalled if QEMU neither reads nor writes for two minutes.
 */
enum atl_code compute_qmp_run_watched(struct compute_vm_task *worker, const char *command,
                                      struct json_object *arguments, struct atl_error *err);
/* Runs getfd or add-fd, which give the guest's QEMU a copy of the descriptor. */
enum atl_code compute_qmp_pass_fd(struct compute_vm_task *worker, const char *command,
                                  struct json_object *arguments, int fd, struct atl_error *err);
/* For a caller without a worker. The caller puts the whole answer, which has a member "return" or "error". */
enum atl_code compute_qmp_exchange(const struct compute_driver *driver, void *hypervisor, uint32_t vmid,
                                   const char *command, struct json_object *arguments,
                                   struct json_object **ret_answer, struct atl_error *err);

/* The daemon gets the worker's commands until it is closed. Close it also if the start has failed. */
enum atl_code compute_qmp_open_daemon(struct compute_vm_task *worker, struct atl_error *err);
/* Lets the daemon, if there is one, open a file. io/confine.h has the options. */
enum atl_code compute_qmp_grant(struct compute_vm_task *worker, const char *option, const char *path,
                                struct atl_error *err);
/* Waits until the daemon, if there is one, has closed its images. */
void compute_qmp_close_daemon(struct compute_vm_task *worker);

/* --- the state of the guest, its migration and its jobs (qmp_state.c) --- */

/* The result of query-migrate. */
struct compute_qmp_migration {
    char status[24]; /* "active", "pre-switchover", "completed", "failed", "cancelled", "none" ... */
    uint64_t total, transferred, remaining;
    uint64_t bytes_s;
    uint64_t rounds;
    uint64_t downtime_ms; /* as far as QEMU knows */
    char error[192];
};

/* Looks the running QEMU up in the table of versions. After an upgrade, it is older than the installed one.
 */
enum atl_code compute_qmp_read_traits(struct compute_vm_task *worker, struct compute_qemu_traits *ret_traits,
                                      struct atl_error *err);
enum atl_code compute_qmp_set_capability(struct compute_vm_task *worker, const char *name, bool on,
                                         struct atl_error *err);
enum atl_code compute_qmp_read_migration(struct compute_vm_task *worker,
                                         struct compute_qmp_migration *ret_state, struct atl_error *err);
/* "running", "paused", "inmigrate", "postmigrate" ... */
enum atl_code compute_qmp_read_status(struct compute_vm_task *worker, char status[24], struct atl_error *err);
/* Returns QEMU's block node name for a drive ("scsi0"), in the arena. */
enum atl_code compute_qmp_find_node(struct compute_vm_task *worker, const char *drive, const char **ret_name,
                                    struct atl_error *err);
/* The progress of a mirror job. compute_qmp_read_job() fails with ATL_E_ABSENT if the job does not exist. */
struct compute_qmp_job {
    bool concluded; /* the job has ended; `error` has its result */
    bool ready;
    bool is_synced; /* it is write-blocking and lags no more; QEMU before 8.2 does not tell */
    bool pending;   /* it waits for job-finalize */
    uint64_t done, total;
    char error[192];
};
enum atl_code compute_qmp_read_job(struct compute_vm_task *worker, const char *name,
                                   struct compute_qmp_job *ret_job, struct atl_error *err);
/* Removes a concluded mirror job from QEMU. Does nothing if there is none. */
void compute_qmp_dismiss_job(struct compute_vm_task *worker, const char *name);

/* Lists all block nodes. The caller puts the list. */
enum atl_code compute_qmp_list_nodes(struct compute_vm_task *worker, struct json_object **ret_nodes,
                                     struct atl_error *err);
/* Removes each listed node whose name begins with the prefix. */
enum atl_code compute_qmp_remove_nodes(struct compute_vm_task *worker, struct json_object *nodes,
                                       const char *prefix, struct atl_error *err);
/*
 * Connects to a drive that the target of a migration exports. The connection outlives the jobs that write to
 * it, because QEMU 7.2 aborts if a client leaves the export of a disk with an iothread.
 */
enum atl_code compute_qmp_open_remote(struct compute_vm_task *worker, const char *drive, const char *socket,
                                      struct atl_error *err);
/* Closes these connections after compute_qmp_cancel_migration(). */
void compute_qmp_close_remotes(struct compute_vm_task *worker);
/* The name of the block node of a connection. */
const char *compute_qmp_remote_node(struct compute_vm_task *worker, const char *drive);
/* Starts the NBD server on a Unix socket. */
enum atl_code compute_qmp_start_nbd(struct compute_vm_task *worker, const char *path, struct atl_error *err);

/* Cancel an outgoing migration and its mirror jobs. The second also resumes the guest. Both are idempotent.
 */
enum atl_code compute_qmp_cancel_migration(struct compute_vm_task *worker, struct atl_error *err);
enum atl_code compute_qmp_cancel_and_resume(struct compute_vm_task *worker, struct atl_error *err);
/* Switches then learn the new location of the guest's MAC addresses sooner. A failure is only logged. */
void compute_qmp_announce(struct compute_vm_task *worker);
/* Resumes a guest that has received its memory, and announces its MAC addresses. */
enum atl_code compute_qmp_resume_and_announce(struct compute_vm_task *worker, struct atl_error *err);

#endif
