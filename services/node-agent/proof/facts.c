/* Asks the nodes for what the plan of an acceptance test depends on. */
#include "atoll/ceph/v1/daemon.msg.h"
#include "atoll/cluster/v1/config.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "proof/proof.h"

constexpr int EXAMINED_MAX = 3; /* a silent node costs four seconds */

static void read_host(struct atl_oneshot *call, struct node_proof_host *host)
{
    struct atl_error error = {0};
    auto request = pb_storage_list_on_node_request();
    pb_storage_list_on_node_request_set_node(&request, host->name);
    pb_storage_list_on_node_request_set_enabled(&request, true);
    pb_storage_list_on_node_request_set_format(&request, true);
    if (ATL_CALL(node_client(call), cluster_v1_ProofNodes_Describe,
                 node_proof_node_request(call, host->name, 0), &host->node, &error) != ATL_OK ||
        ATL_CALL(node_client(call), storage_v1_Storage_ListOnNode, &request, &host->storages, &error) !=
            ATL_OK)
        host->fault = atl_arena_strdup(call->arena, error.text);
}

/* The cluster also drops a running node that has lost its link to only one other. */
static const char *explain_absence(struct atl_oneshot *call, const Atoll__Cluster__V1__GetStatusReply *status,
                                   const char *node)
{
    struct atl_error error = {0};
    const Atoll__Cluster__V1__ListConfigNodesRequest request = pb_cluster_list_config_nodes_request();
    const Atoll__Cluster__V1__ListConfigNodesReply *nodes = NULL;
    const char *address = NULL;
    const char *text = NULL;
    if (ATL_CALL(node_client(call), cluster_v1_ClusterConfig_ListConfigNodes, &request, &nodes, &error) ==
        ATL_OK)
        for (size_t i = 0; i < nodes->n_entry; i++)
            address = strcmp(nodes->entry[i]->node, node) == 0 ? nodes->entry[i]->ring0_addr : address;
    const char *reaching = NULL;
    const char *cut = NULL;
    for (size_t i = 0; address != NULL && i < status->n_entry && (reaching == NULL || cut == NULL); i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        if (strcmp(row->type, "node") != 0 || !row->online)
            continue;
        const enum atl_code code = node_proof_probe(call, row->name, "link", address, &text, &error);
        if (code == ATL_E_IO && cut != NULL)
            break; /* two nodes miss it, and none has reached it */
        reaching = code == ATL_OK ? row->name : reaching;
        cut = code == ATL_E_IO ? row->name : cut;
    }
    if (reaching == NULL)
        return "it is offline";
    return cut == NULL
               ? "its machine runs, so check its services and its links to all nodes"
               : atl_arena_format(call->arena, "the link between %s and %s is cut, although %s reaches it",
                                  cut, node, reaching);
}

/* If Ceph cannot tell, the node stays. */
static enum atl_code read_cluster(struct atl_oneshot *call, const char *fenced,
                                  struct node_proof_facts *facts, struct atl_error *err)
{
    struct atl_file ceph;
    struct atl_error cause = {0};
    facts->own = call->node;
    facts->ceph_risk = NULL;
    ATL_TRY(node_read_status(call, &facts->status, err));
    if (fenced == NULL)
        return ATL_OK;
    ATL_TRY(node_read_resources(call, "vm", &facts->guests, err));
    ATL_TRY(atl_oneshot_read(call, "ceph.conf", &ceph, err));
    if (ceph.size == 0)
        return ATL_OK;

    const Atoll__Ceph__V1__Safety *safety = NULL;
    auto request = pb_ceph_safety_request();
    pb_ceph_safety_request_set_node(&request, call->node);
    pb_ceph_safety_request_set_service(&request, "node");
    pb_ceph_safety_request_set_id(&request, fenced);
    pb_ceph_safety_request_set_action(&request, "stop");
    if (ATL_CALL(node_client(call), ceph_v1_Daemons_GetSafety, &request, &safety, &cause) != ATL_OK)
        facts->ceph_risk = atl_arena_strdup(call->arena, cause.text);
    else if (!safety->safe)
        facts->ceph_risk = safety->status ?: "not all data would stay available";
    return ATL_OK;
}

enum atl_code node_proof_read_facts(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScope *scope,
                                    struct node_proof_facts *ret_facts, struct atl_error *err)
{
    struct node_proof_facts facts = {0};
    ATL_TRY(read_cluster(call, scope->fence, &facts, err));
    facts.hosts = atl_arena_array(call->arena, struct node_proof_host, facts.status->n_entry + 1);
    size_t examined = 0;
    for (size_t i = 0; i < facts.status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = facts.status->entry[i];
        if (strcmp(row->type, "node") != 0)
            continue;
        struct node_proof_host *host = &facts.hosts[facts.host_count++];
        *host = (struct node_proof_host){.name = row->name};
        if (row->online && node_proof_includes(scope, row->name))
            read_host(call, host);
        else if (node_proof_includes(scope, row->name) && examined++ < EXAMINED_MAX)
            host->fault = explain_absence(call, facts.status, row->name);
        else
            host->fault = "it is offline";
    }
    *ret_facts = facts;
    return ATL_OK;
}

enum atl_code node_proof_require_dispensable(struct node_proof *proof, struct atl_error *err)
{
    struct node_proof_facts facts = proof->facts;
    ATL_TRY(read_cluster(proof->call, proof->step->node, &facts, err));
    const char *risk = node_proof_find_risk(&facts, proof->step->node, proof->vmid, proof->call->arena);
    return risk == NULL ? ATL_OK : atl_fail(err, ATL_E_STATE, "fence", "%s", risk);
}
