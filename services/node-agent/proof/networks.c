/* Probes the networks of the guests and of the nodes. Each network and kind of fault gets one check. */
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "proof/proof.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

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

static void test_guest_networks(struct node_proof *proof)
{
    struct atl_arena *arena = proof->call->arena;
    struct atl_error error = {0};
    struct atl_list reported = {0};
    const Atoll__Sdn__V1__CheckReply *probes = NULL;
    auto request = pb_sdn_check_request();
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

/* Returns the finding, or NULL. */
static const char *ping_path(struct atl_oneshot *call, const struct node_proof_path *path,
                             const char **ret_detail)
{
    struct atl_error error = {0};
    const char *text = NULL;
    uint64_t answers[3] = {0};
    const bool is_read = node_proof_probe(call, path->from, "ping", path->address, &text, &error) == ATL_OK &&
                         node_proof_read_numbers(text, ATL_COUNT(answers), answers);
    *ret_detail = atl_arena_format(
        call->arena, "from %s to %s at %s: %s", path->from, path->to, path->address,
        is_read ? atl_arena_format(call->arena, "the MTU is %" PRIu64, answers[2]) : error.text);
    if (!is_read)
        return "step-failed";
    if (answers[0] == 0)
        return "no-ping";
    return answers[1] == 0 ? "wrong-mtu" : NULL;
}

/* A network is reported as good only if all its paths are. */
static void test_node_networks(struct node_proof *proof)
{
    struct atl_arena *arena = proof->call->arena;
    const struct node_proof_paths paths = node_proof_choose_paths(&proof->facts, arena);
    struct atl_list reported = {0};
    for (size_t i = 0; i < paths.count && !atl_task_stopped(proof->call->task); i++) {
        const struct node_proof_path *path = &paths.items[i];
        const char *detail = NULL;
        const char *finding = ping_path(proof->call, path, &detail);
        const char *key = atl_arena_format(arena, "%s %s", finding ?: "", path->network);
        if (finding == NULL || atl_list_has(&reported, key))
            continue;
        atl_list_add(&reported, key, arena);
        atl_list_add(&reported, path->network, arena);
        Atoll__Cluster__V1__ProofCheck *check = node_proof_check(proof, "reach");
        pb_cluster_proof_check_set_subject(check, path->network);
        pb_cluster_proof_check_set_node(check, path->to);
        node_proof_report(proof, check, finding, detail);
    }
    for (size_t i = 0; i < paths.count; i++) {
        if (atl_list_has(&reported, paths.items[i].network))
            continue;
        atl_list_add(&reported, paths.items[i].network, arena);
        Atoll__Cluster__V1__ProofCheck *check = node_proof_check(proof, "reach");
        pb_cluster_proof_check_set_subject(check, paths.items[i].network);
        node_proof_report(proof, check, NULL, NULL);
    }
}

void node_proof_test_networks(struct node_proof *proof)
{
    test_node_networks(proof);
    test_guest_networks(proof);
}
