/* Starts, finds and stops containers. */
#include "drivers/lxc.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "drivers/lxc_mounted.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/loop.h"
#include "io/process.h"
#include "io/wait.h"
#include "pure/base/buf.h"
#include "pure/base/fnv.h"

constexpr int START_LIMIT_S = 120;
constexpr int UNPACK_LIMIT_S = 3600;
constexpr int STOP_LIMIT_S = 60;
constexpr int GROW_LIMIT_S = 3600;
constexpr int POLL_MS = 100;
constexpr int MONITOR_PATIENCE_S = 5;

static const struct atl_fs_read_options read_start = {.truncate = true};

/* --- the host --- */

static bool path_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

/* The helpers are next to this program in a build tree, and otherwise in the installation folder. */
static void find_helpers(char *folder, size_t size)
{
    ATL_FREE_AT_EXIT char *helper = atl_process_sibling_dup("atoll-lxc-start");
    if (!path_exists(helper) || !atl_copy(folder, size, dirname(helper)))
        (void)snprintf(folder, size, "/usr/libexec/atoll");
}

enum atl_code compute_ct_host_probe(const char *run_dir, struct compute_ct_host *ret_host,
                                    struct atl_error *err)
{
    struct compute_ct_host host = {0};
    struct statfs info;
    if (statfs("/sys/fs/cgroup", &info) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "this machine has no cgroups: %s", strerror(errno));
    host.cgroup_version = info.f_type == CGROUP2_SUPER_MAGIC ? 2 : 1;
    host.swap_accounting = host.cgroup_version == 2
                               ? path_exists("/proc/swaps")
                               : path_exists("/sys/fs/cgroup/memory/memory.memsw.limit_in_bytes");
    host.apparmor = path_exists("/sys/kernel/security/apparmor/profiles");
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    host.cpus = cpus > 0 && cpus <= COMPUTE_CT_CPUS_MAX ? (uint32_t)cpus : 1;
    if ((size_t)snprintf(host.run_dir, sizeof host.run_dir, "%s/lxc", run_dir) >= sizeof host.run_dir)
        return atl_fail(err, ATL_E_INVALID, "run-dir", "the path is too long");
    /* The hash keeps the cgroups of two agents on one machine apart, for example in tests. */
    uint32_t hash = atl_fnv32_text(ATL_FNV32_INIT, run_dir);
    if (strcmp(run_dir, "/run/atoll") == 0)
        (void)snprintf(host.cgroup_base, sizeof host.cgroup_base, "atoll");
    else
        (void)snprintf(host.cgroup_base, sizeof host.cgroup_base, "atoll-%08" PRIx32, hash);
    find_helpers(host.helper_dir, sizeof host.helper_dir);
    *ret_host = host;
    return ATL_OK;
}

char *compute_ct_folder(const struct compute_ct_host *host, uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%" PRIu32, host->run_dir, vmid);
}

/* --- files for a start --- */

static enum atl_code write_new(const char *path, const void *bytes, size_t size, struct atl_error *err)
{
    (void)unlink(path); /* left by the previous run */
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_EXCL | O_NOFOLLOW, .mode = 0600};
    return atl_fs_write(path, bytes, size, &options, err);
}

/* The folders must be searchable for all, because the container's root accesses them with mapped ids. */
static enum atl_code create_run_folder(const struct compute_ct_host *host, const char *folder,
                                       struct atl_error *err)
{
    if ((mkdir(host->run_dir, 0711) != 0 && errno != EEXIST) ||
        (mkdir(folder, 0711) != 0 && errno != EEXIST) || chmod(host->run_dir, 0711) != 0 ||
        chmod(folder, 0711) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", folder, strerror(errno));
    return ATL_OK;
}

/* Returns the helper's last error line. Lines with a level prefix are only log messages. */
static const char *last_error_line(struct atl_buf *errors)
{
    const char *last = NULL;
    char *rest = errors->data;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
        if (line[0] != '\0' && line[0] != '<')
            last = line;
    return last;
}

static enum atl_code run_helper(const struct compute_ct_host *host, const char *name, const char *spec_path,
                                int limit_s, const atomic_bool *cancel, struct atl_buf *output,
                                struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    ATL_FREE_AT_EXIT char *program = atl_format("%s/%s", host->helper_dir, name);
    const char *const argv[] = {program, spec_path, NULL};
    const struct atl_process_options options = {
        .argv = argv, .capture = 65536, .timeout = limit_s * ATL_SECOND, .cancel = cancel};
    enum atl_code code = atl_process_run(&options, output, &errors, err);
    const char *reason = code == ATL_E_STATE ? last_error_line(&errors) : NULL;
    return reason != NULL ? atl_fail(err, code, NULL, "%s", reason) : code;
}

void compute_ct_start_fill(const struct compute_ct_host *host, uint32_t vmid, struct atl_arena *arena,
                           Atoll__Lxc__V1__StartSpec *spec)
{
    spec->name = atl_arena_format(arena, "%" PRIu32, vmid);
    spec->lxc_path = atl_arena_strdup(arena, host->run_dir);
    spec->folder = compute_ct_folder(host, vmid, arena);
    spec->cgroup = atl_arena_array(arena, char *, 2);
    spec->cgroup[0] = atl_arena_format(arena, "%s/%" PRIu32, host->cgroup_base, vmid);
    spec->cgroup[1] = atl_arena_format(arena, "%s/monitor-%" PRIu32, host->cgroup_base, vmid);
    spec->n_cgroup = 2;
}

enum atl_code compute_ct_start_files(const struct compute_ct_host *host, uint32_t vmid,
                                     const struct compute_ct_texts *texts, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *folder = compute_ct_folder(host, vmid, &arena);
    ATL_TRY(compute_ct_check_unmounted(host, vmid, err));
    ATL_TRY(create_run_folder(host, folder, err));
    ATL_TRY(write_new(atl_arena_format(&arena, "%s/config", folder), texts->config, texts->config_size, err));
    return write_new(atl_arena_format(&arena, "%s/seccomp", folder), texts->seccomp, texts->seccomp_size,
                     err);
}

enum atl_code compute_ct_start_wait(const struct compute_ct_host *host, uint32_t vmid,
                                    const struct compute_ct_plan *plan, Atoll__Lxc__V1__StartSpec *spec,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf config = {0};
    Atoll__Lxc__V1__StartSpec filled = *spec;
    compute_ct_start_fill(host, vmid, &arena, &filled);
    size_t size = atoll__lxc__v1__start_spec__get_packed_size(&filled);
    uint8_t *packed = atl_arena_alloc(&arena, size);
    (void)atoll__lxc__v1__start_spec__pack(&filled, packed); /* fills exactly that size */
    compute_ct_plan_text(plan, &config);
    const struct compute_ct_texts texts = {.config = config.data,
                                           .config_size = config.length,
                                           .seccomp = plan->seccomp,
                                           .seccomp_size = strlen(plan->seccomp)};
    const char *spec_path = atl_arena_format(&arena, "%s/order", filled.folder);
    enum atl_code code = compute_ct_start_files(host, vmid, &texts, err);
    if (code == ATL_OK)
        code = write_new(spec_path, packed, size, err);
    if (code == ATL_OK)
        code = run_helper(host, "atoll-lxc-start", spec_path, START_LIMIT_S, NULL, NULL, err);
    (void)unlink(spec_path); /* may not exist */
    return code;
}

enum atl_code compute_ct_await_starter(const struct compute_ct_host *host, uint32_t vmid,
                                       struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/%" PRIu32, host->run_dir, vmid);
    ATL_CLOSE_AT_EXIT int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct atl_wait wait = atl_wait_begin(START_LIMIT_S * ATL_SECOND, POLL_MS * ATL_MS);
    if (fd >= 0 && !atl_lock_wait(fd, ATL_LOCK_EXCLUSIVE, &wait))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "an earlier start of CT %" PRIu32 " does not end", vmid);
    return ATL_OK;
}

enum atl_code compute_ct_hotplug_wait(const struct compute_ct_host *host, uint32_t vmid,
                                      const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    struct compute_ct_run run;
    if (!compute_ct_running(host, vmid, &run))
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("ct-stopped", "CT %" PRIu32 " not running"), vmid);
    Atoll__Lxc__V1__HotplugSpec filled = *spec;
    filled.folder = compute_ct_folder(host, vmid, &arena);
    filled.init = run.init;
    filled.monitor = run.monitor;
    uint8_t *packed = atl_arena_alloc(&arena, atoll__lxc__v1__hotplug_spec__get_packed_size(&filled));
    const char *path = atl_arena_format(&arena, "%s/order", filled.folder);
    const char *const argv[] = {atl_arena_format(&arena, "%s/atoll-lxc-start", host->helper_dir), "--hotplug",
                                path, NULL};
    const struct atl_process_options options = {
        .argv = argv, .capture = 65536, .timeout = START_LIMIT_S * ATL_SECOND};
    enum atl_code code = write_new(path, packed, atoll__lxc__v1__hotplug_spec__pack(&filled, packed), err);
    if (code == ATL_OK)
        code = atl_process_run(&options, NULL, &errors, err);
    (void)unlink(path); /* may not exist */
    const char *reason = code == ATL_E_STATE ? last_error_line(&errors) : NULL;
    return reason != NULL ? atl_fail(err, code, NULL, "%s", reason) : code;
}

void compute_ct_note_change(const struct compute_ct_host *host, uint32_t vmid)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%" PRIu32 "/" COMPUTE_CT_CHANGED, host->run_dir, vmid);
    (void)write_new(path, "", 0, NULL); /* without it, the next start applies the change */
}

bool compute_ct_wants_start(const struct compute_ct_host *host, uint32_t vmid)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%" PRIu32 "/" COMPUTE_CT_REBOOTS, host->run_dir, vmid);
    return unlink(path) == 0;
}

enum atl_code compute_ct_unpack_wait(const struct compute_ct_host *host, uint32_t vmid,
                                     Atoll__Lxc__V1__UnpackSpec *spec, struct atl_buf *report,
                                     struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *folder = compute_ct_folder(host, vmid, &arena);
    spec->folder = folder;
    size_t size = atoll__lxc__v1__unpack_spec__get_packed_size(spec);
    uint8_t *packed = atl_arena_alloc(&arena, size);
    (void)atoll__lxc__v1__unpack_spec__pack(spec, packed); /* fills exactly that size */
    spec->folder = NULL;
    const char *spec_path = atl_arena_format(&arena, "%s/order", folder);
    enum atl_code code = create_run_folder(host, folder, err);
    if (code == ATL_OK)
        code = write_new(spec_path, packed, size, err);
    if (code == ATL_OK)
        code = run_helper(host, spec->archive[0] != '\0' ? "atoll-lxc-unpack" : "atoll-lxc-setup", spec_path,
                          UNPACK_LIMIT_S, spec->archive[0] != '\0' || spec->n_mount > 1 ? host->cancel : NULL,
                          report, err);
    (void)unlink(spec_path); /* holds a password's hash */
    return code;
}

/* --- running containers --- */

/* Finds the monitor's new child after the container has rebooted. */
static bool find_init(struct compute_ct_run *run)
{
    char path[64];
    char text[256] = "";
    (void)snprintf(path, sizeof path, "/proc/%d/task/%d/children", run->monitor, run->monitor);
    if (atl_fs_read_text(path, text, sizeof text, &read_start, NULL) != ATL_OK)
        return false;
    int init = (int)strtol(text, NULL, 10);
    uint64_t started = init > 1 ? atl_process_started(init) : 0;
    if (started == 0)
        return false;
    run->init = init;
    run->init_start = started;
    return true;
}

bool compute_ct_running(const struct compute_ct_host *host, uint32_t vmid, struct compute_ct_run *ret_run)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_run run;
    const char *path = atl_arena_format(&arena, "%s/%" PRIu32 "/run", host->run_dir, vmid);
    char text[256];
    if (atl_fs_read_text(path, text, sizeof text, &read_start, NULL) != ATL_OK || text[0] == '\0')
        return false;
    if (!compute_ct_run_from_text(text, &run) || atl_process_started(run.monitor) != run.monitor_start) {
        (void)unlink(path); /* stale */
        return false;
    }
    if (atl_process_started(run.init) != run.init_start && !find_init(&run))
        return false; /* stopping or rebooting */
    *ret_run = run;
    return true;
}

/* --- stopping --- */

static int process_fd(pid_t pid, uint64_t started)
{
    int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (fd >= 0 && atl_process_started(pid) == started)
        return fd;
    if (fd >= 0)
        (void)close(fd); /* the pid was reused */
    return -1;
}

/* Waits until the process of a pidfd has exited. */
static bool wait_for_exit(int fd, atl_ns deadline, bool (*stopped)(void *), void *user)
{
    for (;;) {
        struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
        atl_ns remaining = deadline - atl_clock_monotonic();
        int wait_ms =
            remaining <= 0 ? 0 : (int)(remaining / ATL_MS < POLL_MS ? remaining / ATL_MS + 1 : POLL_MS);
        if (poll(&poll_fd, 1, wait_ms) > 0)
            return true;
        if (remaining <= 0 || (stopped != NULL && stopped(user)))
            return false;
    }
}

/* The process may have exited already, or fd may be -1. */
static void send_signal(int fd, int number)
{
    if (fd >= 0)
        (void)syscall(SYS_pidfd_send_signal, fd, number, NULL, 0);
}

/* Waits for the monitor of a killed container. A monitor that outlasts init by some seconds is killed too. */
static bool end_monitor(int monitor, int init)
{
    const atl_ns deadline = atl_clock_monotonic() + STOP_LIMIT_S * ATL_SECOND;
    send_signal(monitor, SIGCONT);
    if (init >= 0 && !wait_for_exit(init, deadline, NULL, NULL))
        return false;
    if (wait_for_exit(monitor, atl_clock_monotonic() + MONITOR_PATIENCE_S * ATL_SECOND, NULL, NULL))
        return true;
    send_signal(monitor, SIGKILL);
    return wait_for_exit(monitor, deadline, NULL, NULL);
}

/* The monitor of a container that has just ended still has its volumes, and has yet to record the end. */
static enum atl_code finish_end(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *folder = compute_ct_folder(host, vmid, &arena);
    struct compute_ct_run run;
    char text[256];
    const bool has_run = atl_fs_read_text(atl_arena_format(&arena, "%s/run", folder), text, sizeof text,
                                          &read_start, NULL) == ATL_OK &&
                         compute_ct_run_from_text(text, &run);
    ATL_CLOSE_AT_EXIT int monitor = has_run ? process_fd(run.monitor, run.monitor_start) : -1;
    if (monitor >= 0 && !end_monitor(monitor, -1))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the monitor of CT %" PRIu32 " does not end", vmid);
    compute_ct_forget_end(folder);
    return ATL_OK;
}

enum atl_code compute_ct_stop_wait(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err)
{
    struct compute_ct_run run;
    if (!compute_ct_running(host, vmid, &run))
        return finish_end(host, vmid, err);
    ATL_CLOSE_AT_EXIT int monitor = process_fd(run.monitor, run.monitor_start);
    ATL_CLOSE_AT_EXIT int init = process_fd(run.init, run.init_start);
    compute_ct_thaw_images(host, vmid, &run);
    send_signal(init, SIGKILL);
    if (compute_ct_is_frozen(host, vmid)) {
        ATL_TRY(compute_ct_freeze(host, vmid, false, err)); /* frozen processes cannot exit */
    }
    if (monitor >= 0 && !end_monitor(monitor, init))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "CT %" PRIu32 " did not stop within %d s of being killed",
                        vmid, STOP_LIMIT_S);
    compute_ct_clean(host, vmid);
    return ATL_OK;
}

static int detect_halt_signal(pid_t init)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%d/status", (int)init);
    ATL_BUF_AT_EXIT struct atl_buf status = {0};
    bool is_readable = atl_fs_read(path, COMPUTE_CT_KERNEL_FILE_MAX, NULL, &status, NULL) == ATL_OK;
    return compute_ct_halt_signal(is_readable ? status.data : "", SIGRTMIN);
}

enum atl_code compute_ct_shutdown_wait(const struct compute_ct_host *host, uint32_t vmid, int halt_signal,
                                       atl_ns timeout, bool (*stopped)(void *), void *user,
                                       struct atl_error *err)
{
    struct compute_ct_run run;
    if (!compute_ct_running(host, vmid, &run))
        return finish_end(host, vmid, err);
    ATL_CLOSE_AT_EXIT int monitor = process_fd(run.monitor, run.monitor_start);
    ATL_CLOSE_AT_EXIT int init = process_fd(run.init, run.init_start);
    if (halt_signal == 0)
        halt_signal = detect_halt_signal(run.init);
    compute_ct_thaw_images(host, vmid, &run);
    send_signal(init, halt_signal);
    send_signal(monitor, SIGCONT); /* a stopped monitor would never report the end */
    if (compute_ct_is_frozen(host, vmid))
        ATL_TRY(compute_ct_freeze(host, vmid, false, err));
    if (monitor >= 0 && !wait_for_exit(monitor, atl_clock_monotonic() + timeout, stopped, user))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "CT %" PRIu32 " did not shut down in time - got timeout",
                        vmid);
    compute_ct_clean(host, vmid);
    return ATL_OK;
}

/* --- clean-up --- */

static void remove_cgroup(const char *hierarchy, const char *base, const char *name)
{
    static const char *const below[] = {"/ns", ""};
    for (size_t i = 0; i < ATL_COUNT(below); i++) {
        ATL_FREE_AT_EXIT char *path = atl_format(
            "/sys/fs/cgroup%s%s/%s/%s%s", hierarchy[0] != '\0' ? "/" : "", hierarchy, base, name, below[i]);
        (void)rmdir(path); /* if it is busy, the next start tries again */
    }
}

void compute_ct_clean(const struct compute_ct_host *host, uint32_t vmid)
{
    static const char *const v1_hierarchies[] = {"cpu",     "cpuacct",    "cpuset",   "memory",     "devices",
                                                 "freezer", "blkio",      "pids",     "systemd",    "unified",
                                                 "hugetlb", "net_cls",    "net_prio", "perf_event", "rdma",
                                                 "misc",    "cpu,cpuacct"};
    static const char *const v2_hierarchies[] = {""};
    static const char *const files[] = {"run",
                                        "config",
                                        "seccomp",
                                        "order",
                                        "log",
                                        "mknod.sock",
                                        COMPUTE_CT_CHANGED,
                                        COMPUTE_CT_REBOOTS,
                                        COMPUTE_CT_ENDED,
                                        COMPUTE_CT_RESTARTS,
                                        COMPUTE_CT_HEALTH,
                                        COMPUTE_CT_WAITING,
                                        COMPUTE_CT_PORTS,
                                        COMPUTE_CT_PORTS_DONE,
                                        COMPUTE_CT_PORTS_ERROR};
    const char *const *hierarchies = host->cgroup_version == 2 ? v2_hierarchies : v1_hierarchies;
    size_t count = host->cgroup_version == 2 ? ATL_COUNT(v2_hierarchies) : ATL_COUNT(v1_hierarchies);
    ATL_FREE_AT_EXIT char *guest = atl_format("%" PRIu32, vmid);
    ATL_FREE_AT_EXIT char *monitor = atl_format("monitor-%" PRIu32, vmid);
    for (size_t i = 0; i < count; i++) {
        remove_cgroup(hierarchies[i], host->cgroup_base, guest);
        remove_cgroup(hierarchies[i], host->cgroup_base, monitor);
    }
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/%" PRIu32 "/%s", host->run_dir, vmid, files[i]);
        (void)unlink(path); /* may not exist */
    }
    ATL_FREE_AT_EXIT char *devices = atl_format("%s/%" PRIu32 "/dev", host->run_dir, vmid);
    (void)rmdir(devices); /* may not exist */
    ATL_FREE_AT_EXIT char *root = atl_format("%s/%" PRIu32 "/rootfs", host->run_dir, vmid);
    (void)rmdir(root); /* the mount point is empty on the host */
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/%" PRIu32, host->run_dir, vmid);
    if (rmdir(folder) == 0 || errno == ENOENT)
        return;
    for (unsigned int i = 0; i < 256; i++) {
        ATL_FREE_AT_EXIT char *slot = atl_format("%s/%" PRIu32 "/mp%u", host->run_dir, vmid, i);
        if (rmdir(slot) != 0 && errno == ENOTDIR)
            break;
    }
    (void)rmdir(folder); /* stays if it contains unknown files */
}
