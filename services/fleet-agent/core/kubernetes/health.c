/* Reads what a control node reports, and decides which node is dead. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "core/kubernetes/kubernetes.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

enum { KIND, NAME, STATE, VERSION, ADDRESS, ZONE, COLUMNS };
constexpr int WORD_MAX = 63;
constexpr int LINES_MAX = 5000;

/* A column with other bytes ends the line. Missing columns are empty. */
static void split_line(const char *line, char words[COLUMNS][WORD_MAX + 1])
{
    for (size_t i = 0; i < COLUMNS; i++) {
        const size_t length =
            strspn(line, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:+_-");
        if (length > WORD_MAX || strchr(",\n", line[length]) == NULL)
            return;
        memcpy(words[i], line, length);
        line += length + (line[length] == ',');
    }
}

static void read_line(const char *line, Atoll__Kubernetes__V1__Health *health, struct atl_arena *arena)
{
    char words[COLUMNS][WORD_MAX + 1] = {0};
    split_line(line, words);
    Atoll__Kubernetes__V1__NodeHealth *node =
        ATL_FIND_POINTER(health->nodes, health->n_nodes, name, words[NAME]);
    if (atl_text_is(words[KIND], "etcd")) {
        pb_kubernetes_health_set_etcd_members(health, health->etcd_members + 1);
        if (node != NULL)
            node->has_etcd = atl_text_is(words[STATE], "True");
    } else if (atl_text_is(words[KIND], "node") && node != NULL) {
        node->is_ready = atl_text_is(words[STATE], "True");
        node->version = atl_arena_copy_text(arena, atl_text_after(words[VERSION], "v"));
        node->address = atl_arena_strdup(arena, words[ADDRESS]);
        node->zone = atl_arena_strdup(arena, words[ZONE]);
    }
}

Atoll__Kubernetes__V1__Health *fleet_kube_read_health(const char *report,
                                                      const struct fleet_kube_census *census,
                                                      const Atoll__Kubernetes__V1__Health *before,
                                                      struct atl_arena *arena)
{
    auto health = pb_kubernetes_health_new(arena);
    size_t capacity = 0;
    for (size_t i = 0; i < census->count; i++) {
        auto node = pb_kubernetes_node_health_new(arena);
        const Atoll__Kubernetes__V1__NodeHealth *old =
            ATL_FIND_POINTER(before->nodes, before->n_nodes, name, census->nodes[i].name);
        if (old != NULL && old->joined == census->nodes[i].joined)
            *node = *old;
        pb_kubernetes_node_health_set_name(node, census->nodes[i].name);
        node->joined = census->nodes[i].joined;
        node->is_ready = node->has_etcd = false;
        pb_kubernetes_health_add_nodes(health, arena, &capacity, node);
    }
    for (size_t i = 0; i < LINES_MAX && *report != '\0'; i++, report = atl_text_next_line(report))
        read_line(report, health, arena);
    for (size_t i = 0; i < census->count; i++)
        health->nodes[i]->has_etcd &= census->nodes[i].is_control;

    /* Without a ready control node, the fault lies in the cluster, such as a missing pod network. */
    bool is_reliable = false;
    for (size_t i = 0; i < census->count && *report == '\0'; i++)
        is_reliable |= health->nodes[i]->is_ready && health->nodes[i]->has_etcd;
    for (size_t i = 0; i < census->count; i++) {
        Atoll__Kubernetes__V1__NodeHealth *node = health->nodes[i];
        const bool is_failing = is_reliable && !node->is_ready && census->nodes[i].is_watched;
        node->failing_since = is_failing ? node->failing_since ?: census->now : 0;
    }
    return health;
}

bool fleet_kube_has_quorum_without(const Atoll__Kubernetes__V1__Health *health, const char *name)
{
    uint32_t others = 0;
    for (size_t i = 0; i < health->n_nodes; i++)
        others += health->nodes[i]->has_etcd && !atl_text_is(health->nodes[i]->name, name);
    return others > health->etcd_members / 2;
}

const char *fleet_kube_find_dead(const Atoll__Kubernetes__V1__Health *health,
                                 const struct fleet_kube_census *census, uint32_t minutes)
{
    for (size_t i = 0; minutes > 0 && i < census->count; i++) {
        const Atoll__Kubernetes__V1__NodeHealth *node = health->nodes[i];
        if (node->failing_since != 0 && census->now - node->failing_since >= (int64_t)minutes * 60 &&
            (!census->nodes[i].is_control || fleet_kube_has_quorum_without(health, node->name)))
            return node->name;
    }
    return NULL;
}
