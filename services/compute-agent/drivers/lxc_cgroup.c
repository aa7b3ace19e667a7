/* Limits, usage and freezing of containers, for cgroup v1 and v2. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "drivers/lxc.h"
#include "io/fs.h"
#include "pure/base/text.h"

/* Returns "" if the file is unreadable. That is normal: controllers are optional, and the files disappear
 * when the container stops. */
static const char *read_statistics(const char *path, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (atl_fs_read(path, COMPUTE_CT_KERNEL_FILE_MAX, NULL, &text, NULL) != ATL_OK)
        return "";
    return atl_arena_strndup(arena, text.data, text.length);
}

char *compute_ct_cgroup_path(const struct compute_ct_host *host, uint32_t vmid, const char *controller,
                             const char *file, struct atl_arena *arena)
{
    if (host->cgroup_version == 2)
        return atl_arena_format(arena, "/sys/fs/cgroup/%s/%" PRIu32 "/%s", host->cgroup_base, vmid, file);
    return atl_arena_format(arena, "/sys/fs/cgroup/%s/%s/%" PRIu32 "/%s", controller, host->cgroup_base, vmid,
                            file);
}

bool compute_ct_is_frozen(const struct compute_ct_host *host, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (host->cgroup_version == 2)
        return compute_ct_keyed(
                   read_statistics(compute_ct_cgroup_path(host, vmid, "", "cgroup.events", &arena), &arena),
                   "frozen") == 1;
    const char *state =
        read_statistics(compute_ct_cgroup_path(host, vmid, "freezer", "freezer.state", &arena), &arena);
    return atl_text_begins(state, "FROZEN") || atl_text_begins(state, "FREEZING");
}

enum atl_code compute_ct_freeze(const struct compute_ct_host *host, uint32_t vmid, bool frozen,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    bool is_v2 = host->cgroup_version == 2;
    const char *path =
        compute_ct_cgroup_path(host, vmid, "freezer", is_v2 ? "cgroup.freeze" : "freezer.state", &arena);
    const char *value = is_v2 ? (frozen ? "1" : "0") : (frozen ? "FROZEN" : "THAWED");
    if (atl_fs_write(path, value, strlen(value), NULL, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "unable to %s CT %" PRIu32 ": %s", frozen ? "freeze" : "thaw",
                        vmid, strerror(errno));
    return ATL_OK;
}

/*
 * In cgroup v1, a cpuset must contain those below it, and they do not follow it. So this widens the cpuset in
 * `path`, and gives the new processors to all below. The caller's write then succeeds or reports the failure.
 */
static void prepare_cpusets(const char *path, const char *cpus, int depth)
{
    constexpr int DEPTH_MAX = 16;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char old[1024];
    if (atl_fs_read_text(path, old, sizeof old, NULL, NULL) != ATL_OK)
        return;
    const char *both = atl_arena_format(&arena, "%s,%.*s", cpus, (int)strcspn(old, "\n"), old);
    const char *top = atl_arena_strndup(&arena, path, (size_t)(strrchr(path, '/') - path));
    DIR *folder = depth < DEPTH_MAX && atl_fs_write(path, both, strlen(both), NULL, NULL) == ATL_OK
                      ? opendir(top)
                      : NULL;
    if (folder == NULL)
        return;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        if (entry->d_type != DT_DIR || strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        const char *below = atl_arena_format(&arena, "%s/%s/cpuset.cpus", top, entry->d_name);
        prepare_cpusets(below, cpus, depth + 1);
        if (atl_fs_write(below, cpus, strlen(cpus), NULL, NULL) != ATL_OK && errno != ENOENT)
            break;
    }
    (void)closedir(folder); /* read-only */
}

/* The kernel rejects a memory limit above the memory+swap limit, so failed writes get a second round. */
enum atl_code compute_ct_limits_apply(const struct compute_ct_host *host, uint32_t vmid,
                                      const Atoll__Lxc__V1__Config *config,
                                      const struct compute_ct_host_info *host_info, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_limit limits[COMPUTE_CT_LIMITS_MAX];
    bool done[COMPUTE_CT_LIMITS_MAX] = {false};
    size_t count = compute_ct_limits(config, host_info, &arena, limits);
    int why = 0;
    size_t bad = 0;
    for (int round = 0; round < 2; round++) {
        bad = count;
        for (size_t i = 0; i < count; i++) {
            if (done[i])
                continue;
            const char *path =
                compute_ct_cgroup_path(host, vmid, limits[i].controller, limits[i].file, &arena);
            if (host->cgroup_version == 1 && strcmp(limits[i].file, "cpuset.cpus") == 0)
                prepare_cpusets(path, limits[i].value, 0);
            done[i] = atl_fs_write(path, limits[i].value, strlen(limits[i].value), NULL, NULL) == ATL_OK;
            if (done[i])
                continue;
            why = errno;
            bad = i;
        }
        if (bad == count)
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_STATE, NULL, "the kernel rejected %s = %s for CT %" PRIu32 ": %s",
                    limits[bad].file, limits[bad].value, vmid, strerror(why));
}

static uint64_t number_or_zero(const char *text)
{
    uint64_t value = compute_ct_number(text);
    return value == UINT64_MAX ? 0 : value;
}

static uint64_t subtract_or_zero(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static void read_usage_v1(const struct compute_ct_host *host, uint32_t vmid, struct atl_arena *arena,
                          struct compute_ct_usage *use)
{
#define FILE_TEXT(controller, file)                                                                          \
    read_statistics(compute_ct_cgroup_path(host, vmid, controller, file, arena), arena)
    uint64_t usage = number_or_zero(FILE_TEXT("memory", "memory.usage_in_bytes"));
    uint64_t both = number_or_zero(FILE_TEXT("memory", "memory.memsw.usage_in_bytes"));
    const char *stat = FILE_TEXT("memory", "memory.stat");
    uint64_t cache =
        compute_ct_keyed(stat, "total_inactive_file") + compute_ct_keyed(stat, "total_active_file");
    use->memory_bytes = subtract_or_zero(usage, cache);
    use->swap_bytes = subtract_or_zero(both, usage);
    use->cpu_ns = number_or_zero(FILE_TEXT("cpuacct", "cpuacct.usage"));
    compute_ct_io(FILE_TEXT("blkio", "blkio.throttle.io_service_bytes_recursive"), 1, &use->read_bytes,
                  &use->written_bytes);
}

static void read_usage_v2(const struct compute_ct_host *host, uint32_t vmid, struct atl_arena *arena,
                          struct compute_ct_usage *use)
{
    uint64_t usage = number_or_zero(FILE_TEXT("", "memory.current"));
    const char *stat = FILE_TEXT("", "memory.stat");
    uint64_t cache = compute_ct_keyed(stat, "inactive_file") + compute_ct_keyed(stat, "active_file");
    use->memory_bytes = subtract_or_zero(usage, cache);
    use->swap_bytes = number_or_zero(FILE_TEXT("", "memory.swap.current"));
    use->cpu_ns = compute_ct_keyed(FILE_TEXT("", "cpu.stat"), "usage_usec") * 1000;
    compute_ct_io(FILE_TEXT("", "io.stat"), 2, &use->read_bytes, &use->written_bytes);
    const char *cpu_pressure = FILE_TEXT("", "cpu.pressure");
    use->pressure_cpu_some = compute_ct_pressure(cpu_pressure, "some");
    use->pressure_cpu_full = compute_ct_pressure(cpu_pressure, "full");
    use->pressure_io_some = compute_ct_pressure(FILE_TEXT("", "io.pressure"), "some");
    use->pressure_io_full = compute_ct_pressure(FILE_TEXT("", "io.pressure"), "full");
    use->pressure_memory_some = compute_ct_pressure(FILE_TEXT("", "memory.pressure"), "some");
    use->pressure_memory_full = compute_ct_pressure(FILE_TEXT("", "memory.pressure"), "full");
#undef FILE_TEXT
}

void compute_ct_usage(const struct compute_ct_host *host, uint32_t vmid, const struct compute_ct_run *run,
                      const uint32_t *nets, size_t net_count, struct compute_ct_usage *ret_use)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_usage use = {.frozen = compute_ct_is_frozen(host, vmid)};
    if (host->cgroup_version == 2)
        read_usage_v2(host, vmid, &arena, &use);
    else
        read_usage_v1(host, vmid, &arena, &use);
    for (size_t i = 0; i < net_count; i++) { /* the host's rx is the guest's tx */
        const char *veth = compute_ct_veth(vmid, nets[i], &arena);
        use.net_out_bytes += number_or_zero(
            read_statistics(atl_arena_format(&arena, "/sys/class/net/%s/statistics/rx_bytes", veth), &arena));
        use.net_in_bytes += number_or_zero(
            read_statistics(atl_arena_format(&arena, "/sys/class/net/%s/statistics/tx_bytes", veth), &arena));
    }
    struct timespec now;
    long ticks = sysconf(_SC_CLK_TCK);
    if (clock_gettime(CLOCK_BOOTTIME, &now) == 0 && ticks > 0) {
        use.started_s = (int64_t)(run->init_start / (uint64_t)ticks);
        use.uptime_s = subtract_or_zero((uint64_t)now.tv_sec, (uint64_t)use.started_s);
    }
    *ret_use = use;
}

void compute_ct_cpu_load(const struct compute_ct_host *host, uint32_t vmid, uint32_t *load)
{
    DIR *folder = opendir(host->run_dir);
    if (folder == NULL)
        return;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        uint32_t other = (uint32_t)compute_ct_number(entry->d_name);
        if (entry->d_name[0] < '1' || entry->d_name[0] > '9' || other == vmid)
            continue;
        uint32_t *bound = atl_arena_array(&arena, uint32_t, host->cpus);
        compute_ct_cpu_list_count(
            read_statistics(compute_ct_cgroup_path(host, other, "cpuset", "cpuset.cpus", &arena), &arena),
            bound, host->cpus);
        uint32_t count = 0;
        for (uint32_t cpu = 0; cpu < host->cpus; cpu++)
            count += bound[cpu];
        for (uint32_t cpu = 0; count < host->cpus && cpu < host->cpus; cpu++)
            load[cpu] += bound[cpu];
    }
    (void)closedir(folder); /* read-only */
}
