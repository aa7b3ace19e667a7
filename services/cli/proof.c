/* `atoll cluster prove`: shows the plan first, and asks on a terminal. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/cluster/v1/proof.atl.h"
#include "cli.h"
#include "pure/codec/codec.h"

enum atl_code cli_proof_confirm(const struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    if (args->command->rpc != &atl_rpc_cluster_v1_Proofs_Prove || strcmp(args->noun, "api") == 0)
        return ATL_OK;
    const struct atl_rpc *rpc = &atl_rpc_cluster_v1_Proofs_GetProofPlan;
    struct atl_param *scope = atl_arena_array(arena, struct atl_param, args->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < args->count; i++)
        if (atl_message_field(rpc->input, args->params[i].name) != NULL)
            scope[count++] = args->params[i];

    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ProtobufCMessage *output = NULL;
    ATL_TRY(transport->call(transport->self, rpc, scope, count, &json, errors, err));
    ATL_TRY(atl_json_decode(rpc->output, json.data, json.length, arena, &output, err));
    const Atoll__Cluster__V1__ProofPlan *plan = (const void *)output;
    for (size_t i = 1; i < plan->n_problems; i++)
        (void)fprintf(stderr, "%s\n", plan->problems[i - 1]);
    if (plan->n_problems > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", plan->problems[plan->n_problems - 1]);

    for (size_t i = 0; i < plan->n_steps; i++)
        (void)fprintf(stderr, "%s: %s\n", plan->steps[i]->node ?: "all nodes", plan->steps[i]->text);
    (void)fprintf(stderr, "\n%s\n\n", plan->limits);
    return isatty(STDIN_FILENO) ? cli_ask("Run this test?", err) : ATL_OK;
}
