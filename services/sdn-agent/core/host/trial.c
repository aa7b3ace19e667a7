/* The verdict on an applied change; see trial.h. */
#include "core/host/trial.h"

#include <stdio.h>
#include <string.h>

#include "pure/formats/lines.h"

struct sdn_route sdn_route_read(const char *text, struct atl_arena *arena)
{
    struct sdn_route route = {0};
    char *rest = atl_arena_strndup(arena, text, strcspn(text, "\n"));
    const char *key = "";
    for (const char *word; (word = atl_text_item(&rest, "")) != NULL;) {
        const bool is_source = strcmp(key, "src") == 0 || strcmp(key, "from") == 0;
        if (strcmp(word, "inet6") == 0) /* "via inet6 ADDRESS" */
            continue;
        if (strcmp(key, "via") == 0 && route.gateway == NULL)
            route.gateway = word;
        if (strcmp(key, "dev") == 0 && route.device == NULL)
            route.device = word;
        if (is_source && route.source == NULL && strcmp(word, "::") != 0)
            route.source = word;
        key = word;
    }
    return route;
}

bool sdn_route_is_same(const struct sdn_route *before, const struct sdn_route *after)
{
    if (before->source == NULL || after->source == NULL || strcmp(before->source, after->source) != 0)
        return false;
    if (before->gateway == NULL || after->gateway == NULL)
        return before->gateway == after->gateway;
    return strcmp(before->gateway, after->gateway) == 0;
}

/* The keys are sorted, so `connected` comes before the counters of its link. A node's link to itself has no
 * pongs. */
void sdn_cluster_links_read(const char *text, struct sdn_cluster_links *ret_links)
{
    bool is_connected = false;
    ret_links->count = 0;
    for (const char *line = text; *line != '\0'; line += strcspn(line, "\n"), line += *line == '\n') {
        char copy[128];
        char key[32];
        struct sdn_cluster_link link = {0};
        (void)snprintf(copy, sizeof copy, "%.*s", (int)strcspn(line, "\n"), line);
        if (sscanf(copy, "stats.knet.node%9u.link%2u.%31s %*s = %19llu", &link.node, &link.link, key,
                   &link.pongs) != 4)
            continue;
        if (strcmp(key, "connected") == 0)
            is_connected = link.pongs != 0;
        if (strcmp(key, "rx_pong_packets") == 0 && is_connected && link.pongs > 0 &&
            ret_links->count < SDN_CLUSTER_LINKS_MAX)
            ret_links->items[ret_links->count++] = link;
    }
}

static const struct sdn_cluster_link *find_link(const struct sdn_cluster_links *links,
                                                const struct sdn_cluster_link *wanted)
{
    for (size_t i = 0; i < links->count; i++) {
        if (links->items[i].node == wanted->node && links->items[i].link == wanted->link)
            return &links->items[i];
    }
    return NULL;
}

const struct sdn_cluster_link *sdn_cluster_links_find_silent(const struct sdn_cluster_links *before,
                                                             const struct sdn_cluster_links *applied,
                                                             const struct sdn_cluster_links *now)
{
    for (size_t i = 0; i < before->count; i++) {
        const struct sdn_cluster_link *first = find_link(applied, &before->items[i]);
        const struct sdn_cluster_link *last = find_link(now, &before->items[i]);
        if (last == NULL || (first != NULL && last->pongs == first->pongs))
            return &before->items[i];
    }
    return NULL;
}

enum sdn_verdict sdn_trial_judge(const struct sdn_trial_view *view, const char **ret_reason)
{
    if (strcmp(view->order, "confirm") == 0) {
        *ret_reason = "an administrator confirmed it";
        return SDN_TRIAL_CONFIRM;
    }
    if (strcmp(view->order, "rollback") == 0) {
        *ret_reason = "an administrator asked for it";
        return SDN_TRIAL_ROLL_BACK;
    }
    if (view->cluster_fault == NULL && (view->route_fault == NULL || view->has_new_connection)) {
        *ret_reason =
            view->route_fault == NULL ? "the node is reachable as before" : "the caller connected again";
        return SDN_TRIAL_CONFIRM;
    }
    *ret_reason = view->cluster_fault ?: view->route_fault;
    return view->is_overdue ? SDN_TRIAL_ROLL_BACK : SDN_TRIAL_WAIT;
}
