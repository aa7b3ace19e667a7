/* Asks the nodes for what the plan of an acceptance test depends on. */
#include "atoll/ceph/v1/daemon.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "proof/proof.h"

static void read_host(struct atl_oneshot *call, struct node_proof_host *host)
{
    struct atl_error error = {0};
    const void *node = NULL;
    const void *storages = NULL;
    if (node_proof_call(call, host->name, &atl_rpc_cluster_v1_ProofNodes_Describe, NULL, &node, &error) !=
            ATL_OK ||
        node_proof_call(call, host->name, &atl_rpc_storage_v1_Storage_ListOnNode,
                        NODE_PARAMS({"enabled", "1"}, {"format", "1"}), &storages, &error) != ATL_OK)
        host->fault = atl_arena_strdup(call->arena, error.text);
    host->node = node;
    host->storages = storages;
}

/* If Ceph cannot tell, the node stays. */
static enum atl_code read_cluster(struct atl_oneshot *call, const char *fenced,
                                  struct node_proof_facts *facts, struct atl_error *err)
{
    struct atl_file ceph;
    struct atl_error cause = {0};
    const void *output = NULL;
    facts->own = call->node;
    facts->ceph_risk = NULL;
    ATL_TRY(node_read_status(call, &facts->status, err));
    if (fenced == NULL)
        return ATL_OK;
    ATL_TRY(node_read_resources(call, "vm", &facts->guests, err));
    ATL_TRY(atl_oneshot_read(call, "ceph.conf", &ceph, err));
    if (ceph.size == 0)
        return ATL_OK;

    if (node_proof_call(call, call->node, &atl_rpc_ceph_v1_Daemons_GetSafety,
                        NODE_PARAMS({"service", "node"}, {"id", fenced}, {"action", "stop"}), &output,
                        &cause) != ATL_OK)
        facts->ceph_risk = atl_arena_strdup(call->arena, cause.text);
    else if (!((const Atoll__Ceph__V1__Safety *)output)->safe)
        facts->ceph_risk =
            ((const Atoll__Ceph__V1__Safety *)output)->status ?: "not all data would stay available";
    return ATL_OK;
}

enum atl_code node_proof_read_facts(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScope *scope,
                                    struct node_proof_facts *ret_facts, struct atl_error *err)
{
    struct node_proof_facts facts = {0};
    ATL_TRY(read_cluster(call, scope->fence, &facts, err));
    facts.hosts = atl_arena_array(call->arena, struct node_proof_host, facts.status->n_entry + 1);
    for (size_t i = 0; i < facts.status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = facts.status->entry[i];
        if (strcmp(row->type, "node") != 0)
            continue;
        struct node_proof_host *host = &facts.hosts[facts.host_count++];
        *host = (struct node_proof_host){.name = row->name};
        if (row->online && node_proof_includes(scope, row->name))
            read_host(call, host);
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
