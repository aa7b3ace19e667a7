/* Memory, swap and processor limits of containers, for both versions of cgroups; the choice of CPUs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/ct/build.h"
#include "pure/base/array.h"

static int64_t mib_bytes(bool given, int64_t mib, int64_t fallback)
{
    static const int64_t max_mib = INT64_C(1) << 40; /* MiB */
    int64_t value = given ? mib : fallback;
    value = value < 0 ? 0 : value;
    return (value > max_mib ? max_mib : value) << 20;
}

int64_t compute_ct_memory_bytes(const Atoll__Lxc__V1__Config *config)
{
    return mib_bytes(config->has_memory, config->memory, COMPUTE_CT_MEMORY_MIB);
}

int64_t compute_ct_swap_bytes(const Atoll__Lxc__V1__Config *config)
{
    return mib_bytes(config->has_swap, config->swap, COMPUTE_CT_SWAP_MIB);
}

uint32_t compute_ct_cpu_weight(const Atoll__Lxc__V1__Config *config, unsigned int cgroup_version)
{
    uint32_t low = cgroup_version == 2 ? 1 : 2;
    uint32_t high = cgroup_version == 2 ? 10000 : 262144;
    if (!config->has_cpuunits)
        return cgroup_version == 2 ? 100 : 1024;
    if (config->cpuunits < low)
        return low;
    return config->cpuunits > high ? high : (uint32_t)config->cpuunits;
}

char *compute_ct_cpu_list(const uint32_t *cpus, size_t count, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    for (size_t i = 0; i < count;) {
        size_t last = i;
        while (last + 1 < count && cpus[last + 1] == cpus[last] + 1)
            last++;
        if (last == i)
            atl_buf_printf(&text, "%s%" PRIu32, i > 0 ? "," : "", cpus[i]);
        else
            atl_buf_printf(&text, "%s%" PRIu32 "-%" PRIu32, i > 0 ? "," : "", cpus[i], cpus[last]);
        i = last + 1;
    }
    char *list = atl_arena_strdup(arena, text.data ?: "");
    atl_buf_done(&text);
    return list;
}

size_t compute_ct_choose_cpus(uint32_t cores_needed, const uint32_t *load, uint32_t cpus, uint32_t *ret)
{
    if (cores_needed == 0 || cores_needed >= cpus)
        return 0;
    for (uint32_t n = 0; n < cores_needed; n++) {
        uint32_t best = UINT32_MAX;
        for (uint32_t cpu = 0; cpu < cpus; cpu++) {
            bool is_chosen = false;
            for (uint32_t i = 0; i < n; i++)
                is_chosen = is_chosen || ret[i] == cpu;
            if (!is_chosen && (best == UINT32_MAX || load[cpu] < load[best]))
                best = cpu;
        }
        atl_assert(best != UINT32_MAX);
        ret[n] = best;
    }
    qsort(ret, cores_needed, sizeof(*ret), atl_compare_uint32);
    return cores_needed;
}

static void add_limit(struct compute_ct_limit *limits, size_t *count, struct compute_ct_limit value)
{
    atl_assert(*count < COMPUTE_CT_LIMITS_MAX);
    limits[(*count)++] = value;
}

static char *format_number(struct atl_arena *arena, int64_t value)
{
    return atl_arena_format(arena, "%" PRId64, value);
}

static void memory_limits(const Atoll__Lxc__V1__Config *config, const struct compute_ct_host_info *host_info,
                          struct atl_arena *arena, struct compute_ct_limit *limits, size_t *count)
{
    int64_t memory = compute_ct_memory_bytes(config);
    int64_t swap = compute_ct_swap_bytes(config);
    if (host_info->cgroup_version == 2) {
        add_limit(limits, count,
                  (struct compute_ct_limit){"memory", "memory.max", format_number(arena, memory)});
        if (host_info->swap_accounting)
            add_limit(limits, count,
                      (struct compute_ct_limit){"memory", "memory.swap.max", format_number(arena, swap)});
        return;
    }
    add_limit(limits, count,
              (struct compute_ct_limit){"memory", "memory.limit_in_bytes", format_number(arena, memory)});
    if (host_info->swap_accounting) /* cgroup v1 limits memory plus swap */
        add_limit(limits, count,
                  (struct compute_ct_limit){"memory", "memory.memsw.limit_in_bytes",
                                            format_number(arena, memory + swap)});
}

static void cpu_limits(const Atoll__Lxc__V1__Config *config, const struct compute_ct_host_info *host_info,
                       struct atl_arena *arena, struct compute_ct_limit *limits, size_t *count)
{
    double cores = config->has_cpulimit ? config->cpulimit : 0;
    cores = cores < (double)COMPUTE_CPU_LIMIT_MAX ? cores : (double)COMPUTE_CPU_LIMIT_MAX;
    int64_t quota = cores > 0 ? (int64_t)(cores * (double)COMPUTE_CPU_PERIOD_US + 0.5) : -1;
    if (quota >= 0 && quota < 1000)
        quota = 1000; /* the kernel's minimum */
    uint32_t weight = compute_ct_cpu_weight(config, host_info->cgroup_version);
    if (host_info->cgroup_version == 2) {
        const char *max = quota > 0 ? atl_arena_format(arena, "%" PRId64 " %d", quota, COMPUTE_CPU_PERIOD_US)
                                    : atl_arena_format(arena, "max %d", COMPUTE_CPU_PERIOD_US);
        add_limit(limits, count, (struct compute_ct_limit){"cpu", "cpu.max", max});
        add_limit(limits, count,
                  (struct compute_ct_limit){"cpu", "cpu.weight", format_number(arena, weight)});
        return;
    }
    add_limit(
        limits, count,
        (struct compute_ct_limit){"cpu", "cpu.cfs_period_us", format_number(arena, COMPUTE_CPU_PERIOD_US)});
    add_limit(limits, count,
              (struct compute_ct_limit){"cpu", "cpu.cfs_quota_us", format_number(arena, quota)});
    add_limit(limits, count, (struct compute_ct_limit){"cpu", "cpu.shares", format_number(arena, weight)});
}

size_t compute_ct_limits(const Atoll__Lxc__V1__Config *config, const struct compute_ct_host_info *host_info,
                         struct atl_arena *arena, struct compute_ct_limit *limits)
{
    size_t count = 0;
    memory_limits(config, host_info, arena, limits, &count);
    cpu_limits(config, host_info, arena, limits, &count);
    if (host_info->cpus != NULL && host_info->cpu_count > 0)
        add_limit(
            limits, &count,
            (struct compute_ct_limit){"cpuset", "cpuset.cpus",
                                      compute_ct_cpu_list(host_info->cpus, host_info->cpu_count, arena)});
    return count;
}

void compute_ct_build_limits(struct compute_ct_build *build)
{
    struct compute_ct_limit limits[COMPUTE_CT_LIMITS_MAX];
    size_t count = compute_ct_limits(build->config, build->host_info, build->arena, limits);
    const char *prefix = build->host_info->cgroup_version == 2 ? "lxc.cgroup2" : "lxc.cgroup";
    for (size_t i = 0; i < count; i++)
        compute_ct_add(build, atl_arena_format(build->arena, "%s.%s", prefix, limits[i].file),
                       limits[i].value);
}
