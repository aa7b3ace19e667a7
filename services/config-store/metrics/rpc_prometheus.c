/* /metrics. The figures are in memory; only the services of the other nodes need a call. */
#include <string.h>

#include "atoll/events/v1/events.msg.h"
#include "atoll/metrics/v1/metrics.msg.h"
#include "cluster/cluster.h"
#include "core/metrics/formats.h"
#include "core/metrics/health.h"
#include "events/events.h"
#include "metrics/metrics.h"
#include "pure/base/array.h"
#include "view/view.h"

constexpr int TEXT_MAX_BYTES = 15 << 20;
constexpr atl_ns POLL_DEADLINE = 2 * ATL_SECOND;

struct node_poll {
    struct config_scrape_op *op;
    struct atl_call *call; /* NULL: answered */
    const char *node;
};

/* Lives in the arena of its request. */
struct config_scrape_op {
    struct config_scrape_op *next;
    struct config_metrics *metrics;
    struct atl_request *request;
    const char *only_node;
    struct node_poll polls[CONFIG_STATUS_NODES_MAX];
    size_t waiting;
    struct config_service_state *services;
    size_t service_count;
    size_t service_capacity;
};

static void add_service(struct config_scrape_op *op, const char *node, const char *service, bool running)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    ATL_APPEND(arena, op->services, op->service_count, &op->service_capacity,
               (struct config_service_state){node, atl_arena_strdup(arena, service), running});
}

static void add_services(struct config_scrape_op *op, const char *node,
                         const Atoll__Events__V1__ListServicesReply *list)
{
    for (size_t i = 0; i < list->n_entry; i++)
        if (list->entry[i]->service != NULL)
            add_service(op, node, list->entry[i]->service, list->entry[i]->pid != 0);
}

static struct config_health read_health(const struct config_scrape_op *op)
{
    struct config_service *config = op->metrics->config;
    const struct atl_membership *members = config_cluster_membership(config->cluster);
    struct config_store_health store;
    config_store_health(config->store, &store);
    return (struct config_health){
        .status = config_view_status(config->view),
        .tree = config_store_tree(config->store),
        .node = op->only_node,
        .now_s = atl_clock_wall_seconds(),
        .quorate = members == NULL || members->quorate,
        .member_count = members != NULL ? members->count : 1,
        .has_witness = members != NULL &&
                       config_cluster_witness(config->cluster, atl_request_arena(op->request)) != NULL,
        .witness_votes = members != NULL && members->qdevice_votes > 0,
        .store_alarm = store.backend.no_space || store.backend.corrupt,
        .services = op->services,
        .service_count = op->service_count,
    };
}

static void answer_scrape(struct config_scrape_op *op)
{
    struct config_scrape_op **link = &op->metrics->scrapes;
    while (*link != op)
        link = &(*link)->next;
    *link = op->next;
    struct atl_subject subject;
    if (!config_get_subject(op->metrics->config, op->request, &subject))
        return;
    const struct config_health health = read_health(op);
    struct config_samples samples = {.status = health.status, .node = op->only_node};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    config_prometheus_write(&samples, &subject, &text);
    config_health_write(&health, &subject, &text);
    if (text.length > TEXT_MAX_BYTES) {
        config_refuse(op->request, ATL_E_LIMIT, NULL,
                      "the figures exceed 15 MiB; ask for one node at a time with 'only-node'");
        return;
    }
    auto reply = pb_metrics_get_prometheus_reply();
    pb_metrics_get_prometheus_reply_set_text(&reply, text.length > 0 ? text.data : "");
    (void)atl_request_reply(op->request, &reply.base);
}

/* Without an answer, only the state of the service that should have answered is known. */
static void on_services(const struct atl_reply *reply, void *user)
{
    struct node_poll *poll = user;
    poll->call = NULL;
    if (reply->code == ATL_OK)
        add_services(poll->op, poll->node, (const void *)reply->output);
    else
        add_service(poll->op, poll->node, "config-store", false);
    if (--poll->op->waiting == 0)
        answer_scrape(poll->op);
}

static void poll_node(struct config_scrape_op *op, const struct config_node_row *node)
{
    const struct config_service *config = op->metrics->config;
    struct atl_arena *arena = atl_request_arena(op->request);
    if (strcmp(node->name, config->program->node) == 0) {
        const Atoll__Events__V1__ListServicesReply own = config_events_own_services(config->program, arena);
        add_services(op, config->program->node, &own);
        return;
    }
    if (node->presence == CONFIG_LOST) /* a dead node must not slow down every scrape */
        return;
    struct node_poll *poll = &op->polls[op->waiting++];
    *poll = (struct node_poll){.op = op, .node = atl_arena_strdup(arena, node->name)};
    const Atoll__Events__V1__ListServicesRequest input = pb_events_list_services_request();
    const struct atl_call_options options = {.deadline = POLL_DEADLINE, .node = poll->node};
    poll->call = atl_bus_call(config->bus, &atl_rpc_events_v1_Events_ListServices, &input.base, &options,
                              on_services, poll);
}

void config_metrics_handle_prometheus(struct config_metrics *metrics, struct atl_request *request,
                                      const Atoll__Metrics__V1__GetPrometheusRequest *in)
{
    struct atl_subject subject;
    if (!config_get_subject(metrics->config, request, &subject))
        return;
    struct config_scrape_op *op = atl_arena_new(atl_request_arena(request), struct config_scrape_op);
    op->next = metrics->scrapes;
    op->metrics = metrics;
    op->request = request;
    op->only_node = in->only_node;
    metrics->scrapes = op;
    size_t count = 0;
    struct config_node_row *const *nodes =
        config_status_nodes(config_view_status(metrics->config->view), &count);
    for (size_t i = 0; i < count; i++)
        if ((op->only_node == NULL || strcmp(op->only_node, nodes[i]->name) == 0) &&
            atl_subject_may(&subject, nodes[i]->acl_path, atl_priv_from_text("Sys.Audit"), 0))
            poll_node(op, nodes[i]);
    if (op->waiting == 0)
        answer_scrape(op);
}

void config_metrics_fail_scrapes(struct config_metrics *metrics)
{
    while (metrics->scrapes != NULL) {
        struct config_scrape_op *op = metrics->scrapes;
        metrics->scrapes = op->next;
        for (size_t i = 0; i < ATL_COUNT(op->polls); i++)
            if (op->polls[i].call != NULL)
                atl_call_cancel(op->polls[i].call);
        config_refuse(op->request, ATL_E_UNAVAILABLE, NULL, "config-store is stopping");
    }
}
