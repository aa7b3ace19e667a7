/* Looks up the names of guests, and runs a command for several guests. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "cli.h"
#include "core/everyday.h"
#include "core/guests.h"
#include "core/view.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "pure/codec/preview.h"
#include "pure/formats/json_read.h"

constexpr int TASKS_AT_ONCE = 4;

static enum atl_code fetch_rows(const struct cli_transport *transport, const struct atl_rpc *rpc,
                                json_object **ret_rows, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    const size_t count = rpc == &atl_rpc_cluster_v1_Cluster_ListResources ? 1 : 0;
    ATL_TRY(transport->call(transport->self, rpc, &(const struct atl_param){"type", "vm"}, count, &json,
                            &errors, err));
    *ret_rows = json_tokener_parse(json.data);
    return json_object_is_type(*ret_rows, json_type_array)
               ? ATL_OK
               : atl_fail(err, ATL_E_UNKNOWN, NULL, "the answer is not a list");
}

/* `atoll clone` takes the next free id. */
static enum atl_code add_new_id(struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    if (args->everyday == NULL || cli_command_field(args->command, "newid") == NULL ||
        cli_args_value(args, "newid") != NULL)
        return ATL_OK;
    ATL_TRY(transport->call(transport->self, &atl_rpc_cluster_v1_Cluster_GetNextId, NULL, 0, &json, &errors,
                            err));
    const char *id = json.data + (json.data[0] == '"');
    return cli_args_add(args, "newid", atl_arena_strndup(arena, id, strspn(id, "0123456789")), err);
}

enum atl_code cli_names_resolve(struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *rows = NULL;
    if (cli_former_name_list(args) != NULL) {
        ATL_TRY(fetch_rows(transport, cli_former_name_list(args), &rows, err));
        return cli_former_name_replace(args, rows, arena, err);
    }
    if (!cli_names_are_used(args))
        return ATL_OK;
    ATL_TRY(fetch_rows(transport, &atl_rpc_cluster_v1_Cluster_ListResources, &rows, err));
    ATL_TRY(cli_names_replace(args, rows, arena, err));
    return add_new_id(args, transport, arena, err);
}

/* The status in a list may be some seconds old, so this asks the guest's node. A locked guest has none. */
static bool has_status(const struct cli_args *args, const struct cli_transport *transport,
                       const struct cli_commands *commands, const char *wanted, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const struct atl_param params[] = {{"node", cli_args_value(args, "node")},
                                       {"vmid", cli_args_value(args, "vmid")}};
    const struct atl_rpc *rpc = cli_commands_find(commands, args->command->noun, "status")->rpc;
    if (transport->call(transport->self, rpc, params, ATL_COUNT(params), &json, &(struct atl_errors){0},
                        &(struct atl_error){0}) != ATL_OK)
        return false;
    const char *status =
        cli_json_text(json.data, "qmpstatus", arena) ?: cli_json_text(json.data, "status", arena);
    return atl_text_is(status, wanted) && cli_json_text(json.data, "lock", arena) == NULL;
}

void cli_print_if_stopped(const struct cli_args *args, const struct cli_transport *transport,
                          const struct cli_commands *commands, struct atl_arena *arena)
{
    if (!args->is_link && cli_wants_table(args) && cli_wanted_type(args) != NULL &&
        strcmp(args->command->verb, "snapshot rollback") == 0 &&
        has_status(args, transport, commands, "stopped", arena))
        (void)printf("It is stopped. To start it: atoll start %s\n", cli_args_value(args, "vmid"));
}

/* --- several guests --- */

struct batch {
    const struct cli_args *args;
    const struct cli_commands *commands;
    const struct cli_transport *transport;
    struct atl_arena *arena;
    bool prints_text;
    struct atl_buf rows; /* the results as JSON, separated by commas */
    int exit_code;
};

struct step {
    json_object *guest;
    struct cli_args args;
    const char *upid; /* NULL: no task */
    bool is_needless;
    enum atl_code code;
    struct atl_error error;
    struct atl_errors errors;
};

static bool is_needless(const struct batch *batch, const struct step *step)
{
    const char *wanted = cli_action_of(batch->args)->status;
    if (wanted == NULL || atl_json_get(step->guest, "hastate") != NULL) /* the call also tells HA */
        return false;
    return has_status(&step->args, batch->transport, batch->commands, wanted, batch->arena);
}

static void begin_step(const struct batch *batch, json_object *guest, struct step *step)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    *step = (struct step){.guest = guest};
    cli_batch_command(batch->args, guest, batch->arena, &step->args);
    step->args.output = CLI_OUTPUT_TABLE; /* of its own messages */
    step->is_needless = is_needless(batch, step);
    if (step->is_needless)
        return;
    if (cli_selects_by_name(batch->args))
        step->code = cli_preview_bind(&step->args, batch->transport, atl_json_text(guest, "identity"),
                                      batch->arena, &step->error);
    if (step->code != ATL_OK)
        return;
    step->code = batch->transport->call(batch->transport->self, step->args.command->rpc, step->args.params,
                                        step->args.count, &json, &step->errors, &step->error);
    step->upid = step->code == ATL_OK ? cli_upid_of(batch->arena, json.data) : NULL;
}

static void report_failure(struct batch *batch, const struct step *step)
{
    struct atl_error named = step->error;
    (void)fflush(stdout);
    (void)atl_fail(&named, step->code, NULL, "%s: %s", cli_guest_label(step->guest, batch->arena),
                   step->error.text);
    named.reason = cli_error_reason(&step->error);
    cli_report_for_guest(cli_args_value(&step->args, "vmid"));
    const int code = cli_report_error(&named, &step->errors);
    batch->exit_code = batch->exit_code ?: code;
}

static void print_success(const struct batch *batch, const struct step *step)
{
    const struct cli_action *action = cli_action_of(batch->args);
    const char *snapshot = cli_args_value(&step->args, "snapname");
    char *label = atl_arena_strdup(batch->arena, cli_guest_label(step->guest, batch->arena));
    label[0] = (char)(label[0] & ~0x20);
    if (step->is_needless)
        (void)printf("%s is already %s.\n", label, action->status);
    else if (action->is_setting)
        cli_print_confirmation(&step->args, batch->transport, batch->commands, "null");
    else if (batch->args->no_follow)
        (void)printf("%s: %s\n", label, step->upid ?: "done");
    else
        (void)printf("%s %s%s%s.\n", label, action->done, snapshot != NULL ? " " : "", snapshot ?: "");
    (void)fflush(stdout);
    if (step->upid != NULL && !batch->args->no_follow)
        cli_bin_print_undo(&step->args, batch->transport, step->upid);
}

static void begin_row(struct batch *batch, json_object *guest)
{
    atl_json_add(&batch->rows, "%s{'vmid':%lld,'name':'%s','type':'%s'", batch->rows.length > 0 ? "," : "",
                 (long long)atl_json_number(guest, "vmid"), atl_json_text(guest, "name"),
                 atl_json_text(guest, "type"));
}

static void end_step(struct batch *batch, struct step *step)
{
    if (step->upid != NULL && !batch->args->no_follow)
        step->code = cli_task_read(batch->transport, step->upid, cli_warn_of_line, NULL, &step->error);
    if (step->code != ATL_OK)
        report_failure(batch, step);
    else if (batch->prints_text)
        print_success(batch, step);

    begin_row(batch, step->guest);
    if (step->upid != NULL)
        atl_json_add(&batch->rows, ",'upid':'%s'", step->upid);
    if (step->code != ATL_OK)
        atl_json_add(&batch->rows, ",'error':'%s'", step->error.text);
    atl_buf_char(&batch->rows, '}');
}

static void run_steps(struct batch *batch, const struct cli_selection *selection)
{
    struct step *steps = atl_arena_array(batch->arena, struct step, TASKS_AT_ONCE);
    for (size_t begun = 0, ended = 0; ended < selection->count; ended++) {
        for (; begun < selection->count && begun < ended + TASKS_AT_ONCE; begun++)
            begin_step(batch, selection->guests[begun], &steps[begun % TASKS_AT_ONCE]);
        end_step(batch, &steps[ended % TASKS_AT_ONCE]);
    }
}

static void preview_step(struct batch *batch, json_object *guest, struct step *step)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    *step = (struct step){.guest = guest};
    cli_batch_command(batch->args, guest, batch->arena, &step->args);
    step->code = batch->transport->call(batch->transport->self, step->args.command->rpc, step->args.params,
                                        step->args.count, &json, &step->errors, &step->error);
    begin_row(batch, guest);
    atl_json_add(&batch->rows, ",'preview':%s}", step->code == ATL_OK ? json.data : NULL);
    if (step->code == ATL_OK && batch->prints_text) {
        step->args.output = CLI_OUTPUT_TABLE;
        (void)printf("For %s:\n", cli_guest_label(guest, batch->arena));
        step->code = cli_preview_print(&step->args, json.data, &step->error);
    } else if (step->code == ATL_OK) {
        step->code = cli_preview_check(json.data, &step->error);
    }
    if (step->code != ATL_OK)
        report_failure(batch, step);
}

static enum atl_code refuse_deletion(const struct cli_selection *selection, struct atl_arena *arena,
                                     struct atl_error *err)
{
    (void)fputs("This would delete:\n", stderr);
    for (size_t i = 0; i < selection->count; i++)
        (void)fprintf(stderr, "  %s on %s\n", cli_guest_label(selection->guests[i], arena),
                      atl_json_text(selection->guests[i], "node"));
    return atl_fail(err, ATL_E_INVALID, NULL, "nothing was deleted; add --yes to delete %s",
                    selection->count > 1 ? "them" : "it");
}

static enum atl_code add_snapshot_name(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    const time_t now = time(NULL);
    struct tm local;
    char name[32];
    if (cli_command_field(args->command, "snapname") == NULL || cli_args_value(args, "snapname") != NULL)
        return ATL_OK;
    if (localtime_r(&now, &local) == NULL || strftime(name, sizeof name, "snap-%Y%m%d-%H%M%S", &local) == 0)
        return atl_fail(err, ATL_E_INVALID, "snapname", "the name of the snapshot is missing");
    return cli_args_add(args, "snapname", atl_arena_strdup(arena, name), err);
}

static enum atl_code run_batch(struct batch *batch, struct cli_args *args, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *guests = NULL;
    struct cli_selection selection = {0};
    ATL_TRY(fetch_rows(batch->transport, &atl_rpc_cluster_v1_Cluster_ListResources, &guests, err));
    ATL_TRY(cli_batch_select(args, guests, batch->arena, &selection, err));
    if (cli_batch_lacks_confirmation(args, &selection))
        return refuse_deletion(&selection, batch->arena, err);
    ATL_TRY(cli_params_read(args, batch->arena, err));
    ATL_TRY(add_snapshot_name(args, batch->arena, err));

    if (atl_preview_is_chosen(args->command->rpc, args->params, args->count)) {
        struct step *step = atl_arena_new(batch->arena, struct step);
        for (size_t i = 0; i < selection.count; i++)
            preview_step(batch, selection.guests[i], step);
    } else {
        run_steps(batch, &selection);
    }
    if (batch->prints_text)
        return ATL_OK;
    return cli_print_answer(args, atl_arena_format(batch->arena, "[%s]", batch->rows.data), err);
}

int cli_batch_run(struct cli_args *args, const struct cli_commands *commands,
                  const struct cli_transport *transport, struct atl_arena *arena)
{
    struct atl_error err = {0};
    struct batch batch = {.args = args,
                          .commands = commands,
                          .transport = transport,
                          .arena = arena,
                          .prints_text = args->output == CLI_OUTPUT_AUTO || args->output == CLI_OUTPUT_TABLE};
    const enum atl_code code = run_batch(&batch, args, &err);
    atl_buf_done(&batch.rows);
    return code == ATL_OK ? batch.exit_code : cli_report_error(&err, &(const struct atl_errors){0});
}
