/* Reads the node's figures for metrics, and the traffic counters of its guests. */
#include "node/figures.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "atoll/store/v1/status.msg.h"
#include "bus/handlers.h"
#include "core/node/host_info.h"
#include "drivers/stalls.h"
#include "io/fs.h"
#include "pure/access/acl.h"

constexpr int INTERFACES_MAX_BYTES = 16 << 20;

Atoll__Store__V1__Stalls *compute_stalls_to_message(const struct compute_stalls *stalls,
                                                    struct atl_arena *arena)
{
    if (!stalls->known)
        return NULL;
    auto message = pb_store_stalls_new(arena);
    pb_store_stalls_set_cpu_some(message, stalls->cpu_some);
    pb_store_stalls_set_cpu_full(message, stalls->cpu_full);
    pb_store_stalls_set_io_some(message, stalls->io_some);
    pb_store_stalls_set_io_full(message, stalls->io_full);
    pb_store_stalls_set_memory_some(message, stalls->memory_some);
    pb_store_stalls_set_memory_full(message, stalls->memory_full);
    return message;
}

/* With thousands of vnets, one listing is much cheaper than a lookup for each interface. */
static struct atl_list list_virtual_interfaces(struct atl_arena *arena)
{
    struct atl_list names = {0};
    DIR *folder = opendir("/sys/devices/virtual/net");
    if (folder == NULL)
        return names;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder))
        atl_list_append(&names, atl_arena_strdup(arena, entry->d_name), arena);
    (void)closedir(folder); /* read-only */
    atl_list_sort(&names);
    return names;
}

/* Counts only interfaces with a device, because bridges, bonds and VLANs repeat their traffic. */
static void add_traffic(Atoll__Store__V1__NodeStatus *node, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf file = {0};
    if (atl_fs_read("/proc/net/dev", INTERFACES_MAX_BYTES, NULL, &file, NULL) != ATL_OK)
        return;
    const char *text = file.data;
    struct compute_traffic traffic;
    const struct atl_list virtual_names = list_virtual_interfaces(arena);
    node->has_netin = node->has_netout = 1;
    while (compute_node_parse_traffic(&text, &traffic)) {
        uint32_t vmid = 0;
        uint32_t index = 0;
        if (compute_node_parse_guest_interface(traffic.name, &vmid, &index) ||
            atl_list_has(&virtual_names, traffic.name) ||
            access(atl_arena_format(arena, "/sys/class/net/%s/device", traffic.name), F_OK) != 0)
            continue;
        node->netin += traffic.received_bytes;
        node->netout += traffic.sent_bytes;
    }
}

void compute_node_add_figures(Atoll__Store__V1__NodeStatus *node, const char *meminfo,
                              struct atl_arena *arena)
{
    const struct compute_stalls stalls = compute_stalls_read_node();
    char *loads[3];
    compute_node_parse_loadavg(compute_read_optional_file("/proc/loadavg", arena), arena, loads);
    node->n_loadavg = ATL_COUNT(loads);
    node->loadavg = atl_arena_array(arena, double, ATL_COUNT(loads));
    for (size_t i = 0; i < ATL_COUNT(loads); i++)
        node->loadavg[i] = strtod(loads[i], NULL);
    pb_store_node_status_set_maxswap(node, compute_node_parse_meminfo(meminfo, "SwapTotal"));
    pb_store_node_status_set_swap(node, node->maxswap - compute_node_parse_meminfo(meminfo, "SwapFree"));
    node->stalls = compute_stalls_to_message(&stalls, arena);
    add_traffic(node, arena);
}

static enum atl_code get_netstat(struct compute_agent *, struct atl_request *request,
                                 const Atoll__Metrics__V1__GetNetstatRequest *, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    ATL_BUF_AT_EXIT struct atl_buf file = {0};
    ATL_TRY(atl_fs_read("/proc/net/dev", INTERFACES_MAX_BYTES, NULL, &file, err));
    auto reply = pb_metrics_get_netstat_reply();
    const char *text = file.data;
    struct compute_traffic traffic;
    size_t capacity = 0;
    while (compute_node_parse_traffic(&text, &traffic)) {
        uint32_t vmid = 0;
        uint32_t index = 0;
        if (!compute_node_parse_guest_interface(traffic.name, &vmid, &index))
            continue;
        auto row = pb_metrics_netstat_row_new(arena);
        pb_metrics_netstat_row_set_vmid(row, vmid);
        pb_metrics_netstat_row_set_dev(row, atl_arena_format(arena, "net%" PRIu32, index));
        pb_metrics_netstat_row_set_in(row, traffic.sent_bytes); /* the guest receives what the host sends */
        pb_metrics_netstat_row_set_out(row, traffic.received_bytes);
        pb_metrics_get_netstat_reply_add_entry(&reply, arena, &capacity, row);
    }
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(metrics_v1_Traffic, struct compute_agent, .GetNetstat_try = get_netstat);

void compute_node_serve_traffic(struct compute_agent *compute)
{
    ATL_SERVE(compute->bus, metrics_v1_Traffic, compute);
}
