/* Adds the checks of an acceptance test to its result and to its log. */
#include <stdlib.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "proof/proof.h"

constexpr int DETAIL_MAX = 300; /* the whole result is one file of the tree */

Atoll__Cluster__V1__ProofCheck *node_proof_check(const struct node_proof *proof, const char *name)
{
    const Atoll__Cluster__V1__ProofStep *step = proof->step;
    auto check = pb_cluster_proof_check_new(proof->call->arena);
    pb_cluster_proof_check_set_name(check, name);
    check->area = step->area;
    check->node = step->node;
    if (strcmp(step->area, "storage") != 0)
        return check;
    check->subject = step->storage;
    check->type = step->type;
    check->guest = step->guest;
    return check;
}

void node_proof_report(struct node_proof *proof, Atoll__Cluster__V1__ProofCheck *check, const char *finding,
                       const char *detail)
{
    struct atl_oneshot *call = proof->call;
    if (atl_task_stopped(call->task))
        return;
    pb_cluster_proof_check_set_finding(check, finding);
    if (detail != NULL)
        check->detail = atl_arena_format(call->arena, "%.*s", DETAIL_MAX, detail);
    pb_cluster_proof_add_checks(proof->result, call->arena, &proof->check_capacity, check);
    atl_task_log(call->task, "%s",
                 node_proof_check_to_text(node_proof_explain(check, call->arena), call->arena));
}

/* More digits would only show noise. */
static double round_figure(double value, struct atl_arena *arena)
{
    return strtod(atl_arena_format(arena, "%.3g", value), NULL);
}

void node_proof_report_figure(struct node_proof *proof, Atoll__Cluster__V1__ProofCheck *check, double value,
                              double host, const char *unit)
{
    pb_cluster_proof_check_set_value(check, round_figure(value, proof->call->arena));
    pb_cluster_proof_check_set_unit(check, unit);
    if (host >= 0)
        pb_cluster_proof_check_set_host(check, round_figure(host, proof->call->arena));
    node_proof_report(proof, check, node_proof_judge(check, proof->is_emulated), NULL);
}

bool node_proof_report_outcome(struct node_proof *proof, const char *name, atl_ns began, enum atl_code code,
                               const struct atl_error *error)
{
    Atoll__Cluster__V1__ProofCheck *check = node_proof_check(proof, name);
    if (code != ATL_OK)
        node_proof_report(proof, check, "step-failed", error->text);
    else
        node_proof_report_figure(proof, check, (double)(atl_clock_monotonic() - began) / ATL_SECOND, -1, "s");
    return code == ATL_OK;
}

bool node_proof_report_bytes(struct node_proof *proof, const char *name, atl_ns began,
                             const struct atl_guest_ref *guest, const char *known)
{
    struct atl_error error = {0};
    const char *sums = NULL;
    const enum atl_code code = node_proof_run_script(proof->call, guest, NODE_PROOF_READ, &sums, &error);
    const char *difference = code == ATL_OK ? node_proof_compare(known, sums, proof->call->arena) : NULL;
    if (difference == NULL)
        return node_proof_report_outcome(proof, name, began, code, &error);
    node_proof_report(proof, node_proof_check(proof, name),
                      strcmp(name, "write") == 0 ? "lost-write" : "wrong-data", difference);
    return false;
}
