/* The warnings about fleets and Kubernetes clusters. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "core/check_table.h"
#include "health/checks.h"
#include "pure/base/text.h"

static enum atl_code check_kubernetes(struct atl_oneshot *call, struct node_checks *checks,
                                      struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_kubernetes_v1_Clusters_List,
                             &pb_kubernetes_list_request_new(call->arena)->base, &output, err));
    const Atoll__Kubernetes__V1__ClusterList *clusters = output;
    for (size_t i = 0; i < clusters->n_entry; i++) {
        const Atoll__Kubernetes__V1__ClusterRow *row = clusters->entry[i];
        const char *name = row->cluster->name;
        if (atl_text_is(row->status, "degraded") || atl_text_is(row->status, "unknown"))
            node_add_finding(&checks->cluster, &(struct node_finding){.check = &node_kubernetes_unwell,
                                                                      .subject = atl_arena_format(
                                                                          call->arena, "%s/health", name),
                                                                      .words = {name}});
        if (row->ended != NULL)
            node_add_finding(
                &checks->cluster,
                &(struct node_finding){.check = &node_kubernetes_ended,
                                       .subject = atl_arena_format(call->arena, "%s/version", name),
                                       .words = {name, row->cluster->version, row->ended}});
    }
    return ATL_OK;
}

enum atl_code node_check_fleets(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct atl_file file;
    const void *output = NULL;
    if (!checks->leads && !checks->is_thorough)
        return ATL_OK;
    ATL_TRY(atl_oneshot_read(call, "fleets.cfg", &file, err));
    if (file.size == 0)
        return ATL_OK;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_fleet_v1_Fleets_List,
                             &pb_fleet_list_request_new(call->arena)->base, &output, err));

    const Atoll__Fleet__V1__FleetList *fleets = output;
    bool has_kubernetes = false;
    for (size_t i = 0; i < fleets->n_entry; i++) {
        const Atoll__Fleet__V1__FleetRow *row = fleets->entry[i];
        if (row->problem != NULL)
            node_add_finding(&checks->cluster,
                             &(struct node_finding){.check = &node_fleet_halted,
                                                    .subject = row->settings->fleet,
                                                    .words = {row->settings->fleet, row->problem}});
        has_kubernetes |= row->settings->part_of != NULL;
        if (atl_text_is(row->status, "degraded") && row->settings->part_of == NULL)
            node_add_finding(
                &checks->cluster,
                &(struct node_finding){
                    .check = &node_fleet_degraded,
                    .subject = atl_arena_format(call->arena, "%s/health", row->settings->fleet),
                    .words = {row->settings->fleet, atl_arena_format(call->arena, "%" PRIu32, row->ready),
                              atl_arena_format(call->arena, "%" PRIu32, row->wanted)}});
    }
    return has_kubernetes ? check_kubernetes(call, checks, err) : ATL_OK;
}
