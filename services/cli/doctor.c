/* `atoll doctor`, the warnings below `atoll cluster status`, and the progress of `atoll node upgrade`. */
#include "cli.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/bus/v1/oneshot.msg.h"
#include "atoll/cluster/v1/warnings.atl.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/node/v1/host.msg.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"

static void print_warnings(Atoll__Cluster__V1__Warning *const *warnings, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)printf("%s: %s\n  %s\n", warnings[i]->severity, warnings[i]->text, warnings[i]->remedy);
}

static enum atl_code fetch(const struct cli_transport *transport, const struct atl_rpc *rpc,
                           struct atl_arena *arena, ProtobufCMessage **ret_output, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    ATL_TRY(transport->call(transport->self, rpc, NULL, 0, &json, &errors, err));
    return atl_json_decode(rpc->output, json.data, json.length, arena, ret_output, err);
}

void cli_print_cluster_warnings(const struct cli_transport *transport)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error ignored = {0}; /* the warnings only add to the status */
    ProtobufCMessage *output = NULL;
    if (fetch(transport, &atl_rpc_cluster_v1_Warnings_ListWarnings, &arena, &output, &ignored) != ATL_OK)
        return;
    const Atoll__Cluster__V1__WarningList *list = (const void *)output;
    if (list->n_entry > 0)
        (void)putchar('\n');
    print_warnings(list->entry, list->n_entry);
}

/* Prints the step of the current node if it is new. Sets *ret_has_ended after the last node. */
static enum atl_code report_step(const Atoll__Node__V1__UpgradeRun *run, char *last, size_t size,
                                 bool *ret_has_ended, struct atl_error *err)
{
    size_t i = 0;
    while (i < run->n_entry && run->entry[i]->error == NULL && strcmp(run->entry[i]->step, "done") == 0)
        i++;
    *ret_has_ended = i == run->n_entry;
    if (*ret_has_ended)
        return ATL_OK;
    const Atoll__Node__V1__UpgradeNode *node = run->entry[i];
    if (node->error != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the upgrade has stopped at node %s, in the step %s: %s",
                        node->node, node->step, node->error);
    ATL_FREE_AT_EXIT char *line =
        atl_format("%s (%zu of %zu): %s", node->node, i + 1, run->n_entry, node->step);
    if (strcmp(line, last) != 0)
        (void)fprintf(stderr, "%s\n", line);
    (void)atl_copy(last, size, line);
    return ATL_OK;
}

enum atl_code cli_follow_upgrade(const struct cli_transport *transport, struct atl_error *err)
{
    struct atl_wait absence = atl_wait_begin(ATL_HOUR, 0);
    char last[256] = "";
    for (bool has_ended = false; !has_ended; (void)atl_wait_sleep(ATL_SECOND, NULL)) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        ProtobufCMessage *output = NULL;
        enum atl_code code = fetch(transport, &atl_rpc_node_v1_NodeUpgrades_GetUpgrade, &arena, &output, err);
        if (code != ATL_OK && code != ATL_E_DENIED && !atl_wait_is_over(&absence))
            continue; /* the node that answers restarts too */
        if (code == ATL_OK)
            code = report_step((const void *)output, last, sizeof last, &has_ended, err);
        if (code != ATL_OK)
            return code;
        absence = atl_wait_begin(ATL_HOUR, 0);
    }
    (void)fputs("All nodes of the upgrade are done.\n", stderr);
    return ATL_OK;
}

const char *cli_helper_path(const char *name, struct atl_arena *arena)
{
    const char *beside = atl_process_sibling(name, arena);
    return access(beside, X_OK) == 0
               ? beside
               : atl_process_sibling(atl_arena_format(arena, "../libexec/atoll/%s", name), arena);
}

static const char *find_node_name(const char *state_dir, struct atl_arena *arena)
{
    char name[256] = "";
    if (atl_fs_read_text(atl_arena_format(arena, "%s/node-name", state_dir), name, sizeof name, NULL, NULL) !=
        ATL_OK)
        (void)gethostname(name, sizeof name - 1);
    const char *value = strchr(name, '=') != NULL ? strchr(name, '=') + 1 : name;
    return atl_arena_strndup(arena, value, strcspn(value, ".\n"));
}

static enum atl_code ask_host(struct cli_args *args, struct atl_arena *arena,
                              const Atoll__Node__V1__DoctorReply **ret_reply, struct atl_error *err)
{
    const struct atl_rpc *rpc = &atl_rpc_node_v1_Doctor_Check;
    auto call = pb_bus_oneshot_call();
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    cli_find_folders(args);
    if (cli_is_remote(args))
        return atl_fail(err, ATL_E_INVALID, "host",
                        "atoll doctor checks only this machine; use 'atoll node check' for another");
    if (access(args->run_dir, F_OK) != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "this machine is no node: it has no folder %s",
                        args->run_dir);
    if (geteuid() != 0)
        return atl_fail(err, ATL_E_DENIED, NULL, "atoll doctor needs root");
    pb_bus_oneshot_call_set_method(&call, rpc->name);
    pb_bus_oneshot_call_set_run_dir(&call, args->run_dir);
    pb_bus_oneshot_call_set_state_dir(&call, cli_state_dir(args, arena));
    pb_bus_oneshot_call_set_node(&call, find_node_name(call.state_dir, arena));
    const ProtobufCBinaryData input = atl_pack(&call.base, arena);
    const struct atl_process_options options = {
        .argv = (const char *const[]){cli_helper_path("atoll-node-agent", arena), NULL},
        .input = (const char *)input.data,
        .input_size = input.len,
        .capture = ATL_PROCESS_CAPTURE_MAX,
        .timeout = rpc->deadline_ms * ATL_MS};
    ATL_TRY(atl_process_run(&options, &output, NULL, err));
    const Atoll__Bus__V1__OneshotAnswer *answer =
        (const void *)atl_unpack(&atl_msg_bus_v1_OneshotAnswer, output.data, output.length, arena);
    *ret_reply = answer != NULL && answer->code == ATL_OK
                     ? (const void *)atl_unpack(rpc->output, answer->output.data, answer->output.len, arena)
                     : NULL;
    return *ret_reply != NULL ? ATL_OK
                              : atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-node-agent gave no result");
}

int cli_doctor_run(struct cli_args *args, struct atl_arena *arena)
{
    struct atl_error error = {0};
    const Atoll__Node__V1__DoctorReply *reply = NULL;
    if (ask_host(args, arena, &reply, &error) != ATL_OK || reply == NULL)
        return cli_report_error(&error, &(const struct atl_errors){0});
    if (args->output != CLI_OUTPUT_AUTO && args->output != CLI_OUTPUT_TABLE) {
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        atl_json_encode(&atl_msg_node_v1_DoctorReply, &reply->base, &json, NULL);
        return cli_print_answer(args, json.data, &error) != ATL_OK || reply->n_warnings > 0;
    }
    print_warnings(reply->warnings, reply->n_warnings);
    for (size_t i = 0; i < reply->n_unchecked; i++)
        (void)printf("not checked: %s\n", reply->unchecked[i]);
    if (reply->n_warnings == 0)
        (void)puts("The checks found nothing.");
    return reply->n_warnings > 0;
}
