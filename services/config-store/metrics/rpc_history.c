/* rrddata and rrd of nodes, guests and storages. Each request waits for its turn to run atoll-rrd. */
#include <stdlib.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "bus/handlers.h"
#include "core/metrics/history.h"
#include "metrics/metrics.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"
#include "view/view.h"

constexpr int RUNNING_MAX = 2;
constexpr int READS_MAX = 256;
constexpr int OUTPUT_MAX = 1 << 20;
constexpr int FIXED_ARGUMENTS = 9;

static const atl_ns read_timeout = 20 * ATL_SECOND;

/* Lives in the request's arena. */
struct read_op {
    struct read_op *next;
    struct config_readers *readers;
    struct atl_request *request;
    enum config_kind kind;
    const char *name;
    bool is_graph;
    const char *argv[FIXED_ARGUMENTS + CONFIG_FIGURES];
    struct atl_process *process; /* NULL: it waits */
};

struct config_readers {
    struct config_metrics *metrics;
    struct read_op *first; /* oldest first, so the running ones lead */
    size_t count;
};

static void unlink_op(const struct read_op *op)
{
    struct read_op **link = &op->readers->first;
    while (*link != op)
        link = &(*link)->next;
    *link = op->next;
    op->readers->count--;
}

static void reply_graph(const struct read_op *op, const struct atl_process_end *end)
{
    ATL_BUF_AT_EXIT struct atl_buf image = {0};
    auto reply = pb_metrics_graph_reply();
    config_history_write_image(end->output, end->output_size, &image);
    reply.image = image.data;
    reply.filename = atl_arena_format(atl_request_arena(op->request), "%s.png", op->name);
    (void)atl_request_reply(op->request, &reply.base);
}

static void start_waiting(struct config_readers *readers);

static void on_read(const struct atl_process_end *end, void *user)
{
    const struct read_op *op = user;
    struct config_readers *readers = op->readers;
    struct atl_arena *arena = atl_request_arena(op->request);
    struct atl_error error;
    unlink_op(op);
    if (config_metrics_helper_failed(end, &error))
        config_refuse(op->request, error.code, NULL, "cannot read the history: %s", error.text);
    else if (op->is_graph)
        reply_graph(op, end);
    else
        (void)atl_request_reply(op->request,
                                config_history_parse_rows(atl_arena_strdup(arena, end->output), op->kind,
                                                          atl_request_rpc(op->request)->output, arena));
    start_waiting(readers);
}

static bool start_read(struct read_op *op, struct atl_error *err)
{
    const struct atl_process_options options = {
        .argv = op->argv, .capture = OUTPUT_MAX, .timeout = read_timeout};
    if (atl_request_remaining(op->request) <= 0) {
        (void)atl_fail(err, ATL_E_DEADLINE, NULL, "got timeout");
        return false;
    }
    return atl_process_start(op->readers->metrics->config->loop, &options, on_read, op, &op->process, err) ==
           ATL_OK;
}

static void start_waiting(struct config_readers *readers)
{
    size_t running = 0;
    for (struct read_op *op = readers->first; op != NULL && running < RUNNING_MAX;) {
        struct read_op *next = op->next;
        struct atl_error error;
        if (op->process != NULL || start_read(op, &error)) {
            running++;
        } else {
            unlink_op(op);
            atl_request_fail(op->request, &error, NULL);
        }
        op = next;
    }
}

static const char *get_param(struct atl_request *request, const ProtobufCMessage *input, const char *name)
{
    return atl_message_text(atl_request_rpc(request)->input, input, name, atl_request_arena(request));
}

static bool has_node(const struct config_status *status, const char *node)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(status, &count);
    return ATL_FIND_POINTER(nodes, count, name, node) != NULL;
}

static bool has_storage(const struct config_status *status, const char *node, const char *storage)
{
    size_t count = 0;
    struct config_storage_row *const *storages = config_status_storages(status, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(storages[i]->row.node, node) == 0 && strcmp(storages[i]->row.storage, storage) == 0)
            return true;
    return false;
}

/* Sets the kind and the name. Any node may be named for a guest, because the guest may just have moved. */
static enum atl_code find_object(struct read_op *op, const ProtobufCMessage *input, struct atl_error *err)
{
    const struct config_status *status = config_view_status(op->readers->metrics->config->view);
    const char *node = get_param(op->request, input, "node");
    const char *storage = get_param(op->request, input, "storage");
    const char *vmid_text = get_param(op->request, input, "vmid");
    uint32_t vmid = vmid_text != NULL ? (uint32_t)strtoul(vmid_text, NULL, 10) : 0;
    if (!has_node(status, node))
        return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-node", "no such cluster node '%s'"),
                        node);
    if (vmid != 0) {
        const struct config_guest_row *guest = config_status_find_guest(status, vmid);
        bool is_vm = strstr(atl_request_rpc(op->request)->path, "/qemu/") != NULL;
        if (guest == NULL) /* clients ask for containers on the path of VMs too */
            return atl_fail(err, ATL_E_ABSENT, NULL, "%s %u does not exist", is_vm ? "VM" : "container",
                            vmid);
        op->kind = CONFIG_KIND_GUEST;
    } else if (storage != NULL) {
        if (!has_storage(status, node, storage))
            return atl_fail(err, ATL_E_ABSENT, NULL, "storage '%s' does not exist on node '%s'", storage,
                            node);
        op->kind = CONFIG_KIND_STORAGE;
    }
    ATL_BUF_AT_EXIT struct atl_buf name = {0};
    config_history_name(&name, op->kind, node, storage, vmid);
    op->name = atl_arena_strdup(atl_request_arena(op->request), name.data);
    return ATL_OK;
}

static enum atl_code build_arguments(struct read_op *op, const ProtobufCMessage *input, struct atl_error *err)
{
    const struct config_metrics *metrics = op->readers->metrics;
    struct atl_arena *arena = atl_request_arena(op->request);
    const char *function = get_param(op->request, input, "cf");
    const char *figures = get_param(op->request, input, "ds");
    size_t count = 0;
    op->is_graph = figures != NULL;
    op->argv[count++] = metrics->rrd_program;
    op->argv[count++] = op->is_graph ? "graph" : "read";
    op->argv[count++] = metrics->folder;
    op->argv[count++] = atl_arena_format(arena, "%" PRId64, metrics->step_s);
    op->argv[count++] = atl_arena_format(arena, "%" PRId64, atl_clock_wall_seconds());
    op->argv[count++] = op->name;
    op->argv[count++] = get_param(op->request, input, "timeframe");
    op->argv[count++] = function ?: "AVERAGE";
    char *rest = atl_arena_strdup(arena, op->is_graph ? figures : "");
    for (const char *name = atl_text_item(&rest, ",;"); name != NULL; name = atl_text_item(&rest, ",;")) {
        if (config_metric_find(op->kind, name) == NULL)
            return atl_fail(err, ATL_E_INVALID, "ds", "the history of a %s has no figure '%s'",
                            config_kinds[op->kind].name, name);
        if (count + 1 == ATL_COUNT(op->argv))
            return atl_fail(err, ATL_E_INVALID, "ds", "a graph has at most %d figures", CONFIG_FIGURES);
        op->argv[count++] = name;
    }
    if (op->is_graph && count < FIXED_ARGUMENTS)
        return atl_fail(err, ATL_E_INVALID, "ds", "name at least one figure");
    return ATL_OK;
}

static void handle_read(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct config_readers *readers = user;
    struct read_op *op = atl_arena_new(atl_request_arena(request), struct read_op);
    struct atl_error error;
    *op = (struct read_op){.readers = readers, .request = request, .kind = CONFIG_KIND_NODE};
    enum atl_code code = find_object(op, input, &error);
    if (code == ATL_OK)
        code = build_arguments(op, input, &error);
    if (code == ATL_OK && readers->count == READS_MAX)
        code = atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "too many requests for history, try again later");
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    struct read_op **link = &readers->first;
    while (*link != NULL)
        link = &(*link)->next;
    *link = op;
    readers->count++;
    start_waiting(readers);
}

ATL_HANDLERS(metrics_v1_History, struct config_readers, .GetNodeData_any = handle_read,
             .GetNodeGraph_any = handle_read, .GetVmData_any = handle_read, .GetVmGraph_any = handle_read,
             .GetCtData_any = handle_read, .GetCtGraph_any = handle_read, .GetStorageData_any = handle_read,
             .GetStorageGraph_any = handle_read);

struct config_readers *config_readers_new(struct config_metrics *metrics)
{
    struct config_readers *readers = atl_new0(struct config_readers);
    readers->metrics = metrics;
    ATL_SERVE(metrics->config->bus, metrics_v1_History, readers);
    return readers;
}

void config_readers_free(struct config_readers **pointer)
{
    struct config_readers *readers = ATL_STEAL(*pointer);
    while (readers->first != NULL) {
        struct read_op *op = readers->first;
        readers->first = op->next;
        atl_process_free(op->process);
        config_refuse(op->request, ATL_E_UNAVAILABLE, NULL, "config-store is stopping");
    }
    free(readers);
}
