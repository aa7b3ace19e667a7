/* The tables of figures and time frames. */
#include "core/metrics/table.h"

#include <string.h>

#include "pure/base/array.h"

/* The history files have one column for each metric with a `history` name, in this order. */
static const struct config_metric node_metrics[] = {
    {CONFIG_CPU, "cpu", "cpu_current", "cpustat", "cpu", "cpu_usage_ratio", "Used share of all processors."},
    {CONFIG_MAXCPU, "maxcpu", "cpu_max", "cpustat", "cpus", "cpus", "Number of processors."},
    {CONFIG_IOWAIT, "iowait", "cpu_iowait", "cpustat", "wait", "iowait_ratio",
     "Share of time the processors waited for I/O."},
    {CONFIG_LOAD1, "loadavg", "cpu_avg1", "cpustat", "avg1", "load1", "Load average of 1 minute."},
    {CONFIG_LOAD5, NULL, "cpu_avg5", "cpustat", "avg5", "load5", "Load average of 5 minutes."},
    {CONFIG_LOAD15, NULL, "cpu_avg15", "cpustat", "avg15", "load15", "Load average of 15 minutes."},
    {CONFIG_MAXMEM, "memtotal", "mem_total", "memory", "memtotal", "memory_size_bytes", "Total memory."},
    {CONFIG_MEM, "memused", "mem_used", "memory", "memused", "memory_used_bytes", "Memory used."},
    {CONFIG_MEMAVAILABLE, "memavailable", NULL, "memory", "memavailable", "memory_available_bytes",
     "Memory available."},
    {CONFIG_MAXSWAP, "swaptotal", "swap_total", "memory", "swaptotal", "swap_size_bytes",
     "Total swap space."},
    {CONFIG_SWAP, "swapused", "swap_used", "memory", "swapused", "swap_used_bytes", "Swap space used."},
    {CONFIG_MAXDISK, "roottotal", "disk_total", "blockstat", "blocks", "disk_size_bytes",
     "Size of the root file system."},
    {CONFIG_DISK, "rootused", "disk_used", "blockstat", "used", "disk_used_bytes",
     "Space used in the root file system."},
    {CONFIG_NETIN, "netin", "net_in", "nics", "receive", "network_receive_bytes_total", "Bytes received."},
    {CONFIG_NETOUT, "netout", "net_out", "nics", "transmit", "network_transmit_bytes_total", "Bytes sent."},
    {CONFIG_UPTIME, NULL, "uptime", "system", "uptime", "uptime_seconds", "Uptime."},
    {CONFIG_CPU_SOME, "pressurecpusome", NULL, "pressure", "pressurecpusome", "pressure_cpu_some_ratio",
     "Share of time some tasks waited for a processor."},
    {CONFIG_IO_SOME, "pressureiosome", NULL, "pressure", "pressureiosome", "pressure_io_some_ratio",
     "Share of time some tasks waited for I/O."},
    {CONFIG_IO_FULL, "pressureiofull", NULL, "pressure", "pressureiofull", "pressure_io_full_ratio",
     "Share of time all tasks waited for I/O."},
    {CONFIG_MEMORY_SOME, "pressurememorysome", NULL, "pressure", "pressurememorysome",
     "pressure_memory_some_ratio", "Share of time some tasks waited for memory."},
    {CONFIG_MEMORY_FULL, "pressurememoryfull", NULL, "pressure", "pressurememoryfull",
     "pressure_memory_full_ratio", "Share of time all tasks waited for memory."},
};

static const struct config_metric guest_metrics[] = {
    {CONFIG_CPU, "cpu", "cpu_current", "system", "cpu", "cpu_usage_ratio", "Used share of all processors."},
    {CONFIG_MAXCPU, "maxcpu", "cpu_max", "system", "cpus", "cpus", "Number of processors."},
    {CONFIG_MEM, "mem", "mem_used", "system", "mem", "memory_used_bytes", "Memory used."},
    {CONFIG_MAXMEM, "maxmem", "mem_total", "system", "maxmem", "memory_size_bytes", "Total memory."},
    {CONFIG_MEMHOST, "memhost", NULL, "system", "memhost", "memory_host_bytes",
     "Host memory used by the guest."},
    {CONFIG_DISK, "disk", "disk_used", "system", "disk", "disk_used_bytes", "Disk space used."},
    {CONFIG_MAXDISK, "maxdisk", "disk_total", "system", "maxdisk", "disk_size_bytes", "Size of the disk."},
    {CONFIG_NETIN, "netin", "net_in", "system", "netin", "network_receive_bytes_total", "Bytes received."},
    {CONFIG_NETOUT, "netout", "net_out", "system", "netout", "network_transmit_bytes_total", "Bytes sent."},
    {CONFIG_DISKREAD, "diskread", "disk_read", "system", "diskread", "disk_read_bytes_total", "Bytes read."},
    {CONFIG_DISKWRITE, "diskwrite", "disk_write", "system", "diskwrite", "disk_written_bytes_total",
     "Bytes written."},
    {CONFIG_UPTIME, NULL, "uptime", "system", "uptime", "uptime_seconds", "Uptime."},
    {CONFIG_CPU_SOME, "pressurecpusome", NULL, "system", "pressurecpusome", "pressure_cpu_some_ratio",
     "Share of time some tasks waited for a processor."},
    {CONFIG_CPU_FULL, "pressurecpufull", NULL, "system", "pressurecpufull", "pressure_cpu_full_ratio",
     "Share of time all tasks waited for a processor."},
    {CONFIG_IO_SOME, "pressureiosome", NULL, "system", "pressureiosome", "pressure_io_some_ratio",
     "Share of time some tasks waited for I/O."},
    {CONFIG_IO_FULL, "pressureiofull", NULL, "system", "pressureiofull", "pressure_io_full_ratio",
     "Share of time all tasks waited for I/O."},
    {CONFIG_MEMORY_SOME, "pressurememorysome", NULL, "system", "pressurememorysome",
     "pressure_memory_some_ratio", "Share of time some tasks waited for memory."},
    {CONFIG_MEMORY_FULL, "pressurememoryfull", NULL, "system", "pressurememoryfull",
     "pressure_memory_full_ratio", "Share of time all tasks waited for memory."},
};

static const struct config_metric storage_metrics[] = {
    {CONFIG_MAXDISK, "total", "disk_total", "system", "total", "size_bytes", "Size."},
    {CONFIG_DISK, "used", "disk_used", "system", "used", "used_bytes", "Space used."},
};

const struct config_metrics_of_kind config_kinds[CONFIG_KINDS] = {
    [CONFIG_KIND_NODE] = {"node", node_metrics, ATL_COUNT(node_metrics)},
    [CONFIG_KIND_GUEST] = {"guest", guest_metrics, ATL_COUNT(guest_metrics)},
    [CONFIG_KIND_STORAGE] = {"storage", storage_metrics, ATL_COUNT(storage_metrics)},
};

/* A step is one minute. Few rows keep the files small, and a chart shows no more. */
const struct config_timeframe config_timeframes[CONFIG_TIMEFRAMES] = {
    {"hour", 1, 60, false},    {"day", 15, 96, false},    {"week", 120, 84, false},
    {"month", 480, 93, false}, {"year", 5760, 92, false}, {"decade", 43200, 122, true},
};

const struct config_timeframe *config_timeframe_find(const char *name)
{
    return ATL_FIND(config_timeframes, CONFIG_TIMEFRAMES, name, name);
}

const struct config_metric *config_metric_find(enum config_kind kind, const char *history_name)
{
    for (size_t i = 0; i < config_kinds[kind].count; i++) {
        const struct config_metric *metric = &config_kinds[kind].metrics[i];
        if (metric->history != NULL && strcmp(metric->history, history_name) == 0)
            return metric;
    }
    return NULL;
}

bool config_figure_is_counter(enum config_figure figure)
{
    return figure >= CONFIG_NETIN;
}

bool config_value_known(double value)
{
    return value >= 0 && value < 1e19;
}

void config_value_write(struct atl_buf *out, double value)
{
    constexpr int SCALE = 1000000;
    atl_assert(config_value_known(value));
    uint64_t whole = (uint64_t)value;
    uint32_t fraction = (uint32_t)((value - (double)whole) * (double)SCALE + 0.5);
    atl_buf_uint(out, whole + fraction / SCALE);
    fraction %= SCALE;
    char digits[8] = ".";
    size_t length = 1;
    for (uint32_t unit = SCALE / 10; fraction > 0 && unit > 0; fraction %= unit, unit /= 10)
        digits[length++] = (char)('0' + fraction / unit);
    if (length > 1)
        atl_buf_add(out, digits, length);
}
