/* `atoll ceph setup` on a terminal: shows the plan, and asks. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/ceph/v1/cluster.atl.h"
#include "cli.h"
#include "core/ceph.h"

enum atl_code cli_ceph_confirm(struct cli_args *args, const struct cli_transport *transport,
                               struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (args->command->rpc != &atl_rpc_ceph_v1_Cluster_Setup || strcmp(args->noun, "api") == 0 ||
        cli_args_value(args, "digest") != NULL || !isatty(STDIN_FILENO))
        return ATL_OK;
    ATL_TRY(transport->call(transport->self, &atl_rpc_ceph_v1_Cluster_GetPlan, args->params, args->count,
                            &json, errors, err));
    (void)cli_ceph_text(&atl_rpc_ceph_v1_Cluster_GetPlan, json.data, &text);
    (void)fputs(text.data, stderr);
    if (strstr(json.data, "\"problems\":[]") == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the setup cannot run");
    if (cli_ask("Set up Ceph in this way?", err) != ATL_OK)
        return ATL_E_CANCELLED;
    return cli_args_add(args, "digest", cli_json_text(json.data, "digest", arena), err);
}
