/* Turns the findings of sdn-agent's probes into checks: one for each network and kind of fault. */
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "proof/proof.h"
#include "pure/text.h"

static const char *finding_of(const Atoll__Sdn__V1__Finding *probe)
{
    if (strcmp(probe->result, "ok") == 0)
        return probe->nodes < 2 ? "one-node" : NULL;
    if (strcmp(probe->result, "mtu") == 0)
        return "wrong-mtu";
    if (strcmp(probe->result, "unreachable") == 0)
        return probe->tag != 0 ? "missing-vlan" : "unreachable";
    return "step-failed";
}

static char *name_network(const Atoll__Sdn__V1__Finding *probe, struct atl_arena *arena)
{
    if (probe->bridge == NULL)
        return probe->vnet;
    return probe->tag != 0 ? atl_arena_format(arena, "%s.%" PRIu32, probe->bridge, probe->tag)
                           : probe->bridge;
}

static bool is_tested(const struct node_proof *proof, const char *node)
{
    for (size_t i = 0; i < proof->result->n_nodes; i++)
        if (atl_text_is(proof->result->nodes[i]->node, node))
            return true;
    return node == NULL;
}

void node_proof_test_networks(struct node_proof *proof)
{
    struct atl_arena *arena = proof->call->arena;
    struct atl_error error = {0};
    struct atl_list reported = {0};
    const Atoll__Sdn__V1__CheckReply *probes = NULL;
    Atoll__Sdn__V1__CheckRequest request = pb_sdn_check_request();
    pb_sdn_check_request_set_bridges(&request, true);
    if (ATL_CALL(node_client(proof->call), sdn_v1_Sdn_Check, &request, &probes, &error) != ATL_OK) {
        node_proof_report(proof, node_proof_check(proof, "reach"), "step-failed", error.text);
        return;
    }

    for (size_t i = 0; i < probes->n_entry; i++) {
        const Atoll__Sdn__V1__Finding *probe = probes->entry[i];
        Atoll__Cluster__V1__ProofCheck *check = node_proof_check(proof, "reach");
        check->subject = name_network(probe, arena);
        const char *key = atl_arena_format(arena, "%s %s", probe->result, check->subject ?: probe->to ?: "");
        if (atl_list_has(&reported, key) || !is_tested(proof, probe->from) || !is_tested(proof, probe->to))
            continue;
        atl_list_add(&reported, key, arena);
        check->node = probe->to;
        node_proof_report(proof, check, finding_of(probe),
                          probe->from != NULL ? atl_arena_format(arena, "from %s to %s: %s", probe->from,
                                                                 probe->to, probe->message)
                                              : probe->message);
    }
}
