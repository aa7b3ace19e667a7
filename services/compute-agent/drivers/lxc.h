/*
 * Controls containers through the kernel and liblxc.
 *
 * All state comes from the kernel: pidfds for the monitor and init, cgroup files for limits and usage, and
 * the network namespace for addresses. Only the start needs liblxc, in the separate program atoll-lxc-start.
 * These functions therefore cannot hang in a library. A restarted agent finds running containers through
 * RUN/lxc/ID/run.
 */
#ifndef COMPUTE_DRIVERS_LXC_H
#define COMPUTE_DRIVERS_LXC_H

#include <stdatomic.h>
#include <sys/types.h>

#include "atoll/lxc/v1/helper.pb-c.h"
#include "atoll/lxc/v1/lxc.pb-c.h"
#include "core/ct/config.h"
#include "core/ct/process.h"
#include "core/ct/stat.h"
#include "io/loop.h"

constexpr int COMPUTE_CT_CPUS_MAX = 1024;
constexpr int COMPUTE_CT_KERNEL_FILE_MAX = 1 << 20;

struct compute_fakes;

/* Host capabilities, probed once. */
struct compute_ct_host {
    unsigned int cgroup_version;
    bool swap_accounting;
    bool apparmor;
    uint32_t cpus;
    char cgroup_base[64];        /* "atoll", plus a hash of the run folder if that is not the default */
    char run_dir[256];           /* RUN/lxc */
    char helper_dir[256];        /* the folder of atoll-lxc-start */
    const atomic_bool *cancel;   /* stops the unpacking of a template; may be NULL */
    struct compute_fakes *fakes; /* NULL except in the fake driver */
};

/* run_dir: RUN. Errors: ATL_E_STATE no cgroups. */
enum atl_code compute_ct_host_probe(const char *run_dir, struct compute_ct_host *ret_host,
                                    struct atl_error *err);

/*
 * Locks a container against other workers on this host, waiting up to 10 s. The lock is a descriptor, so it
 * ends with its holder. `stopped` (may be NULL) is polled to cancel the wait.
 * Errors: ATL_E_CONFLICT, with the text that clients match; ATL_E_IO.
 */
enum atl_code compute_ct_lock(const struct compute_ct_host *host, uint32_t vmid, bool (*stopped)(void *),
                              void *user, int *ret_fd, struct atl_error *err);

/* The same, but other holders of a shared lock do not have to wait. */
enum atl_code compute_ct_lock_shared(const struct compute_ct_host *host, uint32_t vmid, int *ret_fd,
                                     struct atl_error *err);
/* Removes the lock file of a deleted container. The caller holds the lock, and does nothing more with the
 * container. */
void compute_ct_remove_lock(const struct compute_ct_host *host, uint32_t vmid);

/* RUN/lxc/ID in the arena. */
char *compute_ct_folder(const struct compute_ct_host *host, uint32_t vmid, struct atl_arena *arena);

/* --- start and stop: blocking, for task workers --- */

/* Fills in the container's name, its folders and the cgroups to check for leftovers. */
void compute_ct_start_fill(const struct compute_ct_host *host, uint32_t vmid, struct atl_arena *arena,
                           Atoll__Lxc__V1__StartSpec *spec);

struct compute_ct_texts {
    const void *config; /* settings for liblxc */
    size_t config_size;
    const void *seccomp;
    size_t seccomp_size;
};
/* Writes RUN/lxc/ID/config and seccomp. */
enum atl_code compute_ct_start_files(const struct compute_ct_host *host, uint32_t vmid,
                                     const struct compute_ct_texts *texts, struct atl_error *err);

/*
 * Writes the files of a start (RUN/lxc/ID/config, seccomp, order), runs atoll-lxc-start and waits for it.
 * spec's folder, lxc_path, name and cgroup are filled in here. Errors: ATL_E_STATE with liblxc's reason.
 */
enum atl_code compute_ct_start_wait(const struct compute_ct_host *host, uint32_t vmid,
                                    const struct compute_ct_plan *plan, Atoll__Lxc__V1__StartSpec *spec,
                                    struct atl_error *err);

/*
 * Runs atoll-lxc-unpack, appends its report (see ct/lxc-unpack/main.c) and returns its errors. If the setup's
 * ostype is empty, the helper detects it.
 */
enum atl_code compute_ct_unpack_wait(const struct compute_ct_host *host, uint32_t vmid,
                                     Atoll__Lxc__V1__UnpackSpec *spec, struct atl_buf *report,
                                     struct atl_error *err);

/* Runs atoll-lxc-start for one change of a running container. Fills in the spec's folder and processes. */
enum atl_code compute_ct_hotplug_wait(const struct compute_ct_host *host, uint32_t vmid,
                                      const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err);

/*
 * liblxc reboots a container with the settings of its start. After compute_ct_note_change(), a reboot from
 * inside therefore ends as a stop, and compute_ct_wants_start() returns true once.
 */
#define COMPUTE_CT_CHANGED "changed"
#define COMPUTE_CT_REBOOTS "reboots"
void compute_ct_note_change(const struct compute_ct_host *host, uint32_t vmid);
bool compute_ct_wants_start(const struct compute_ct_host *host, uint32_t vmid);

/* The request that atoll-lxc-plug sends, the links for which it has sent it early, and its failure. */
#define COMPUTE_CT_PORTS          "ports"
#define COMPUTE_CT_PORTS_DONE     "ports-done"
#define COMPUTE_CT_PORTS_ERROR    "ports-error"
#define COMPUTE_CT_PORTS_WARNINGS "ports-warnings" /* for the task's log */
constexpr int COMPUTE_CT_PORTS_LOCK_FD = 3;

/*
 * Records in the container's folder (lxc_end.c). The monitor writes each end of process 1. A task that stops
 * the container removes the record, so one that a stopped container still has tells of an end that nobody
 * asked for.
 */
#define COMPUTE_CT_ENDED    "ended"
#define COMPUTE_CT_RESTARTS "restarts"
#define COMPUTE_CT_HEALTH   "health"
#define COMPUTE_CT_WAITING  "waiting" /* like `run`, for an application that waits for its address */
bool compute_ct_read_end(const char *folder, struct compute_ct_end *ret_end);
void compute_ct_write_end(const char *folder, const struct compute_ct_end *end);
void compute_ct_forget_end(const char *folder);
struct compute_ct_restarts compute_ct_read_restarts(const char *folder);
void compute_ct_write_restarts(const char *folder, const struct compute_ct_restarts *restarts);
/* A result that has outlived its lifetime reads as unhealthy. */
enum compute_health compute_ct_read_health(const char *folder);
void compute_ct_write_health(const char *folder, enum compute_health health, atl_ns lifetime);

/* Finds the container's processes, or returns false if it is not running. Removes a stale `run` file. */
bool compute_ct_running(const struct compute_ct_host *host, uint32_t vmid, struct compute_ct_run *ret_run);

/*
 * atoll-lxc-start outlives a worker that is killed, and locks the container's folder while it runs. This
 * waits for its end. Errors: ATL_E_DEADLINE.
 */
enum atl_code compute_ct_await_starter(const struct compute_ct_host *host, uint32_t vmid,
                                       struct atl_error *err);

/* Kills the container and waits until its monitor has cleaned up. Succeeds if it is not running. */
enum atl_code compute_ct_stop_wait(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err);

/*
 * Signals init to power off, and waits. With halt_signal 0, the signal is detected. `stopped` (may be NULL)
 * is polled every 100 ms to cancel the wait. Errors: ATL_E_DEADLINE the container is still running.
 */
enum atl_code compute_ct_shutdown_wait(const struct compute_ct_host *host, uint32_t vmid, int halt_signal,
                                       atl_ns timeout, bool (*stopped)(void *), void *user,
                                       struct atl_error *err);

/* Removes the cgroups and RUN/lxc/ID. The container must be stopped. */
void compute_ct_clean(const struct compute_ct_host *host, uint32_t vmid);

/* Call before an image grows. Errors: ATL_E_STATE the storage is full, or the file system is damaged. */
enum atl_code compute_ct_grow_check_wait(const char *path, uint64_t growth, bool running,
                                         struct atl_error *err);

/* After a failed resize of a stopped container: repairs the file system and restores the image's size. */
enum atl_code compute_ct_grow_undo_wait(const char *path, uint64_t old_bytes, struct atl_error *err);

/*
 * Grows the file system on a volume. For a running container, resizes the mount `slot` online, in the
 * monitor's mount namespace.
 */
enum atl_code compute_ct_grow_wait(const struct compute_ct_host *host, uint32_t vmid, const char *slot,
                                   const char *path, bool running, struct atl_error *err);

enum compute_ct_quiesce { COMPUTE_CT_SYNC, COMPUTE_CT_HOLD, COMPUTE_CT_RELEASE };
/*
 * Writes out, freezes or thaws the file system of the image that a running container has at `slot`. Does
 * nothing if no loop device is mounted there. A frozen file system stays frozen when the caller exits.
 */
enum atl_code compute_ct_quiesce_wait(const struct compute_ct_host *host, uint32_t vmid, const char *slot,
                                      enum compute_ct_quiesce step, struct atl_error *err);

/*
 * Thaws all images before a stop. A killed snapshot can leave one frozen, and the kernel keeps a frozen file
 * system and its loop device even after the last unmount.
 */
void compute_ct_thaw_images(const struct compute_ct_host *host, uint32_t vmid,
                            const struct compute_ct_run *run);

/* After compute_ct_freeze(): waits until all processes stand still. Errors: ATL_E_DEADLINE. */
enum atl_code compute_ct_frozen_wait(const struct compute_ct_host *host, uint32_t vmid,
                                     struct atl_error *err);

struct compute_ct_space {
    uint64_t used_bytes;
    uint64_t total_bytes;
};
/* Measures the root file system. It hangs as long as that file system does. Thread-safe. */
bool compute_ct_space_wait(const struct compute_ct_run *run, struct compute_ct_space *ret_space);

/* --- fast functions, also allowed in the loop --- */

/* Returns the device of the file system that a process has mounted at `place`, or 0. */
dev_t compute_ct_mount_device(pid_t pid, const char *place);

enum atl_code compute_ct_freeze(const struct compute_ct_host *host, uint32_t vmid, bool frozen,
                                struct atl_error *err);
bool compute_ct_is_frozen(const struct compute_ct_host *host, uint32_t vmid);

/* Sets the limits of a running container. Errors: ATL_E_STATE the kernel rejected the named file's value. */
enum atl_code compute_ct_limits_apply(const struct compute_ct_host *host, uint32_t vmid,
                                      const Atoll__Lxc__V1__Config *config,
                                      const struct compute_ct_host_info *host_info, struct atl_error *err);

/*
 * Counts the running containers bound to each CPU, except vmid and containers that may use all CPUs. `load`
 * has host->cpus zeroed entries.
 */
void compute_ct_cpu_load(const struct compute_ct_host *host, uint32_t vmid, uint32_t *load);

struct compute_ct_usage {
    uint64_t memory_bytes;
    uint64_t swap_bytes;
    uint64_t cpu_ns;
    uint64_t read_bytes;
    uint64_t written_bytes;
    uint64_t net_in_bytes; /* from the guest's point of view */
    uint64_t net_out_bytes;
    uint64_t disk_bytes; /* used on the root file system */
    uint64_t disk_total_bytes;
    uint64_t uptime_s;
    int64_t started_s; /* on the boot clock; 0: unknown */
    bool frozen;
    double pressure_cpu_some;
    double pressure_cpu_full;
    double pressure_io_some;
    double pressure_io_full;
    double pressure_memory_some;
    double pressure_memory_full;
};
/* nets: indexes of net[n]. The figures of the disk stay 0, because they need compute_ct_space_wait(). */
void compute_ct_usage(const struct compute_ct_host *host, uint32_t vmid, const struct compute_ct_run *run,
                      const uint32_t *nets, size_t net_count, struct compute_ct_usage *ret_use);

/* Reads the container's interfaces and addresses from the kernel. Errors: ATL_E_STATE it is not running. */
enum atl_code compute_ct_interfaces(const struct compute_ct_run *run, struct atl_arena *arena,
                                    Atoll__Lxc__V1__GetInterfacesReply *reply, struct atl_error *err);

/* Returns the beginnings of the container's /proc/net/tcp and tcp6, which have the listening sockets. */
char *compute_ct_read_sockets(const struct compute_ct_run *run, struct atl_arena *arena);

/* --- internal to the driver --- */

/* Returns a path such as "/sys/fs/cgroup/memory/atoll/101/FILE", in the arena. v2 ignores `controller`. */
char *compute_ct_cgroup_path(const struct compute_ct_host *host, uint32_t vmid, const char *controller,
                             const char *file, struct atl_arena *arena);

#endif
