/* The dot files of /etc/pve. */
#include "core/mount/status_files.h"

#include <string.h>

#include "atoll/metrics/v1/metrics.atl.h"
#include "core/metrics/cluster_log.h"
#include "pure/base/fnv.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"

constexpr int LOG_ENTRIES = 50;

static void add_quoted(struct atl_buf *out, const char *before, const char *text)
{
    atl_buf_text(out, before);
    atl_json_string(out, text, strlen(text));
}

static void write_members(const struct config_mount_state *state, struct atl_buf *out)
{
    add_quoted(out, "{\n\"nodename\": ", state->node);
    atl_json_add(out, ",\n'version': %" PRIu64, state->members_version);
    if (state->cluster == NULL) {
        atl_buf_text(out, "\n}\n");
        return;
    }
    add_quoted(out, ",\n\"cluster\": { \"name\": ", state->cluster);
    atl_json_add(out, ", 'version': %" PRIu64 ", 'nodes': %zu, 'quorate': %d },\n'nodelist': {",
                 state->config_version, state->member_count, state->quorate);
    for (size_t i = 0; i < state->member_count; i++) {
        const struct config_mount_member *member = &state->members[i];
        add_quoted(out, i > 0 ? ",\n  " : "\n  ", member->name);
        atl_json_add(out, ": { 'id': %" PRIu32 ", 'online': %d", member->id, member->online);
        add_quoted(out, ", \"ip\": ", member->address);
        atl_buf_char(out, '}');
    }
    atl_buf_text(out, "\n  }\n}\n");
}

/* A hash, because a deleted guest leaves no revision behind. */
static uint32_t guests_version(const struct config_tree *tree)
{
    uint32_t hash = ATL_FNV32_INIT;
    for (size_t i = 0; i < tree->guest_count; i++)
        hash = atl_fnv32(hash, &tree->guests[i].file->number, sizeof(uint64_t));
    return hash >> 1;
}

static void write_guests(const struct config_tree *tree, struct atl_buf *out)
{
    atl_json_add(out, "{\n'version': %" PRIu32 ",\n'ids': {", guests_version(tree));
    for (size_t i = 0; i < tree->guest_count; i++) {
        const struct config_file *file = tree->guests[i].file;
        const struct config_guest_path guest = config_guest_path(file->path);
        atl_json_add(out, "%s\n'%" PRIu32 "': ", i > 0 ? "," : "", guest.vmid);
        add_quoted(out, "{ \"node\": ", guest.node);
        atl_json_add(out, ", 'type': '%s', 'version': %" PRIu64 " }",
                     guest.type == CONFIG_QEMU ? "qemu" : "lxc", file->number);
    }
    atl_buf_text(out, "}\n\n}\n");
}

static void write_versions(const struct config_mount_state *state, struct atl_buf *out)
{
    static const char *const paths[] = {"corosync.conf",
                                        "storage.cfg",
                                        "user.cfg",
                                        "domains.cfg",
                                        "notifications.cfg",
                                        "priv/notifications.cfg",
                                        "priv/shadow.cfg",
                                        "priv/acme/plugins.cfg",
                                        "priv/token.cfg",
                                        "datacenter.cfg",
                                        "jobs.cfg",
                                        "ha/resources.cfg",
                                        "ha/rules.cfg",
                                        "ha/groups.cfg",
                                        "ha/fence.cfg",
                                        "status.cfg",
                                        "replication.cfg",
                                        "ceph.conf",
                                        "sdn/vnets.cfg",
                                        "sdn/zones.cfg",
                                        "sdn/controllers.cfg",
                                        "sdn/subnets.cfg",
                                        "sdn/ipams.cfg",
                                        "sdn/dns.cfg",
                                        "sdn/fabrics.cfg",
                                        "virtual-guest/cpu-models.conf",
                                        "firewall/cluster.fw",
                                        "mapping/directory.cfg",
                                        "mapping/pci.cfg",
                                        "mapping/usb.cfg"};
    atl_json_add(out, "{\n'starttime': %" PRId64 ",\n'clinfo': %" PRIu64 ",\n'vmlist': %" PRIu32 ",\n",
                 state->started_s, state->members_version, guests_version(state->tree));
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        const struct config_file *file = config_tree_get(state->tree, paths[i]);
        atl_json_add(out, "'%s': %" PRIu64 ",\n", paths[i], file != NULL ? file->number : 0);
    }
    atl_buf_text(out, "\"kvstore\": {}\n}\n");
}

static void write_log(const struct config_status *status, struct atl_buf *out)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const Atoll__Metrics__V1__GetLogReply *log = config_cluster_log_build(status, NULL, LOG_ENTRIES, &arena);
    atl_buf_text(out, "{\n\"data\": [");
    for (size_t i = 0; i < log->n_entry; i++) {
        atl_buf_text(out, i > 0 ? ",\n" : "\n");
        atl_json_encode(&atl_msg_metrics_v1_LogRow, &log->entry[i]->base, out, NULL);
    }
    atl_buf_text(out, "\n]\n}\n");
}

static void add_pair(struct atl_buf *out, int64_t first, int64_t second)
{
    atl_buf_printf(out, ":%" PRId64 ":%" PRId64, first, second);
}

static void write_node_figures(const struct config_node_row *node, int64_t now_s, struct atl_buf *out)
{
    const Atoll__Cluster__V1__ResourcesRow *row = &node->row;
    const float *now = node->metrics.figures.now;
    atl_buf_printf(out, "pve2-node/%s:%" PRId64 "::%" PRId64 ":%g:%g:%g:%g", node->name, row->uptime, now_s,
                   now[CONFIG_LOAD1], row->maxcpu, row->cpu, now[CONFIG_IOWAIT]);
    add_pair(out, row->maxmem, row->mem);
    atl_buf_printf(out, ":%.0f:%.0f", node->metrics.maxswap, node->metrics.swap);
    add_pair(out, row->maxdisk, row->disk);
    atl_buf_printf(out, ":%.0f:%.0f\n", node->metrics.netin, node->metrics.netout);
}

static void write_guest_figures(const Atoll__Cluster__V1__ResourcesRow *row, int64_t now_s,
                                struct atl_buf *out)
{
    const char *name = row->name ?: "";
    atl_buf_printf(out, "pve2.3-vm/%" PRIu32 ":%" PRId64 ":%.*s:%s:%d:%" PRId64 ":%g:%g", row->vmid,
                   row->uptime, (int)strcspn(name, ":"), name, row->status, row->template_, now_s,
                   row->maxcpu, row->cpu);
    add_pair(out, row->maxmem, row->mem);
    add_pair(out, row->maxdisk, row->disk);
    add_pair(out, row->netin, row->netout);
    add_pair(out, row->diskread, row->diskwrite);
    atl_buf_char(out, '\n');
}

static void write_figures(const struct config_mount_state *state, struct atl_buf *out)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(state->status, &count);
    for (size_t i = 0; i < count; i++)
        if (nodes[i]->online)
            write_node_figures(nodes[i], state->now_s, out);
    struct config_guest_row *const *guests = config_status_guests(state->status, &count);
    for (size_t i = 0; i < count; i++)
        write_guest_figures(&guests[i]->row, state->now_s, out);
    struct config_storage_row *const *storages = config_status_storages(state->status, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = &storages[i]->row;
        atl_buf_printf(out, "pve2-storage/%s/%s:%" PRId64, row->node, row->storage, state->now_s);
        add_pair(out, row->maxdisk, row->disk);
        atl_buf_char(out, '\n');
    }
}

void config_status_file_write(const struct config_mount_state *state, const char *name, struct atl_buf *out)
{
    if (strcmp(name, ".members") == 0)
        write_members(state, out);
    else if (strcmp(name, ".vmlist") == 0)
        write_guests(state->tree, out);
    else if (strcmp(name, ".version") == 0)
        write_versions(state, out);
    else if (strcmp(name, ".clusterlog") == 0)
        write_log(state->status, out);
    else
        write_figures(state, out);
}
