/* The decisions of an upgrade. */
#include "core/upgrade.h"

#include <string.h>

#include "atoll/node/v1/care.msg.h"
#include "pure/access/acl.h"
#include "pure/formats/lines.h"

Atoll__Node__V1__UpgradeNode *node_find_turn(const Atoll__Node__V1__UpgradeRun *run)
{
    for (size_t i = 0; i < run->n_entry; i++) {
        Atoll__Node__V1__UpgradeNode *node = run->entry[i];
        if (node->error != NULL || node->node == NULL || node->step == NULL)
            return NULL;
        if (strcmp(node->step, "done") != 0)
            return node;
    }
    return NULL;
}

enum atl_code node_require_all_nodes(const Atoll__Cluster__V1__GetStatusReply *status, struct atl_error *err)
{
    for (size_t i = 0; i < status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        if (strcmp(row->type, "node") == 0 && !row->online)
            return atl_fail(err, ATL_E_STATE, NULL, "node %s is offline; an upgrade needs all nodes",
                            row->name);
        if (row->has_quorate && !row->quorate)
            return atl_fail(err, ATL_E_STATE, NULL, "the cluster has no quorum");
        if (row->witness != NULL && !row->witness_votes)
            return atl_fail(err, ATL_E_STATE, NULL, "the witness does not vote");
    }
    return ATL_OK;
}

static Atoll__Node__V1__UpgradeNode *plan_node(const char *name, const char *restart,
                                               const Atoll__Node__V1__UpgradeRun *last,
                                               struct atl_arena *arena)
{
    auto node = pb_node_upgrade_node_new(arena);
    node->node = atl_arena_strdup(arena, name);
    node->step = atl_arena_strdup(arena, "waiting");
    node->restart = atl_arena_strdup(arena, restart ?: "always");
    for (size_t i = 0; i < last->n_entry; i++) {
        const Atoll__Node__V1__UpgradeNode *old = last->entry[i];
        if (old->node == NULL || old->step == NULL || strcmp(old->node, name) != 0 ||
            strcmp(old->step, "done") == 0)
            continue;
        node->guests = old->guests;
        node->n_guests = old->n_guests;
        pb_node_upgrade_node_set_maintenance(node, old->maintenance);
    }
    return node;
}

static bool is_left_empty(const Atoll__Node__V1__UpgradeNode *node)
{
    return node->node != NULL && node->step != NULL && strcmp(node->step, "done") != 0 &&
           strcmp(node->step, "check") != 0 && (node->n_guests > 0 || node->maintenance);
}

bool node_is_restart_overdue(const Atoll__Node__V1__UpgradeNode *node, int64_t now)
{
    return node->boot != NULL && node->restart != NULL && strcmp(node->restart, "always") == 0 &&
           strcmp(node->step, "restart") == 0 && now - node->changed > NODE_RESTART_MAX_S;
}

enum atl_code node_plan_upgrade(const Atoll__Node__V1__UpgradeRequest *request,
                                const Atoll__Node__V1__UpgradeRun *last,
                                const Atoll__Cluster__V1__GetStatusReply *status, struct atl_arena *arena,
                                Atoll__Node__V1__UpgradeRun **ret_run, struct atl_error *err)
{
    struct atl_list members = {0};
    if ((request->nodes != NULL && request->nodes[0] != '\0') == (request->all != 0))
        return atl_fail(err, ATL_E_INVALID, "nodes", "give either the names of nodes or --all");
    if (node_find_turn(last) != NULL)
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "node %s is being upgraded; wait, or run 'atoll node rolling-upgrade cancel'",
                        node_find_turn(last)->node);

    ATL_TRY(node_require_all_nodes(status, err));
    for (size_t i = 0; i < status->n_entry; i++)
        if (strcmp(status->entry[i]->type, "node") == 0)
            atl_list_add(&members, status->entry[i]->name, arena);

    auto run = pb_node_upgrade_run_new(arena);
    char *rest = request->all ? atl_list_to_text(&members, arena) : atl_arena_strdup(arena, request->nodes);
    for (const char *name; (name = atl_text_item(&rest, ",;")) != NULL;) {
        if (!atl_list_has(&members, name))
            return atl_fail(err, ATL_E_INVALID, "nodes",
                            "'%s' is not a node of the cluster, or is named twice", name);
        atl_list_remove(&members, name);
        pb_node_upgrade_run_add_entry(run, arena, NULL, plan_node(name, request->restart, last, arena));
    }

    for (size_t i = 0; i < last->n_entry; i++) {
        const Atoll__Node__V1__UpgradeNode *old = last->entry[i];
        if (is_left_empty(old) && atl_list_has(&members, old->node))
            return atl_fail(
                err, ATL_E_INVALID, "nodes",
                "the last run has stopped at node %s, which must get its guests back; name it too",
                old->node);
    }
    *ret_run = run;
    return ATL_OK;
}
