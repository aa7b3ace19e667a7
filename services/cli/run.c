/* Runs a parsed command and prints its answer or error. */
#include "cli.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/node/v1/care.atl.h"
#include "core/ceph.h"
#include "core/children.h"
#include "core/everyday.h"
#include "core/link.h"
#include "core/program.h"
#include "core/view.h"
#include "io/current_task.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"
#include "session.h"

static void print_error(const struct atl_error *err, const struct atl_errors *errors)
{
    if (errors->count == 1 && strcmp(errors->items[0].text, err->text) == 0) {
        (void)fprintf(stderr, "atoll: %s: %s\n", errors->items[0].field, err->text);
        return;
    }
    (void)fprintf(stderr, "atoll: %s\n", err->text);
    for (size_t i = 0; i < errors->count; i++)
        (void)fprintf(stderr, "  %s: %s\n", errors->items[i].field, errors->items[i].text);
}

static const struct cli_args *link_args;

void cli_report_as_link(const struct cli_args *args)
{
    link_args = args;
}

static const char *hinted_guest;

void cli_report_for_guest(const char *vmid)
{
    hinted_guest = vmid;
}

int cli_report_error(const struct atl_error *err, const struct atl_errors *errors)
{
    if (link_args != NULL)
        return cli_links_report_error(link_args, err, errors);
    print_error(err, errors);
    const char *hint = cli_error_hint(err, errors);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (hint != NULL) {
        cli_fill_hint(hint, hinted_guest, &text);
        (void)fprintf(stderr, "atoll: hint: %s\n", text.data);
    }
    return cli_exit_code(err->code);
}

size_t cli_terminal_width(void)
{
    struct winsize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
        return size.ws_col;
    return 0;
}

static int64_t zone_offset(int64_t seconds)
{
    time_t time = (time_t)seconds;
    struct tm local;
    return localtime_r(&time, &local) != NULL ? local.tm_gmtoff : 0;
}

struct cli_table_options cli_terminal_options(void)
{
    return (struct cli_table_options){.width = cli_terminal_width(), .zone_offset = zone_offset};
}

bool cli_wants_table(const struct cli_args *args)
{
    return args->output == CLI_OUTPUT_TABLE || (args->output == CLI_OUTPUT_AUTO && isatty(STDOUT_FILENO));
}

enum atl_code cli_print_answer(const struct cli_args *args, const char *json, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct cli_table_options options = cli_terminal_options();
    const bool is_prose = cli_wants_table(args) && args->command != NULL && strcmp(args->noun, "ceph") == 0 &&
                          cli_ceph_text(args->command->rpc, json, &text);
    if (args->output == CLI_OUTPUT_CSV)
        cli_view_text(args, json, NULL, options, &text);
    else if (!is_prose)
        ATL_TRY(cli_answer_text(args, json, isatty(STDOUT_FILENO), options, &text, err));
    if (text.data != NULL && fputs(text.data, stdout) == EOF)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the answer");
    return ATL_OK;
}

/* Prints an answer with the columns that come from the cluster's resources, such as a guest's address. */
static enum atl_code print_view(const struct cli_args *args, const struct cli_transport *transport,
                                const char *json, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf resources = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_param type = {"type", cli_view_resource_type(args)};
    struct atl_errors errors = {0};
    if (type.value != NULL && transport->call(transport->self, &atl_rpc_cluster_v1_Cluster_ListResources,
                                              &type, 1, &resources, &errors, err) != ATL_OK) {
        if (args->view.filter_count > 0) /* it would drop rows that match */
            return err->code;
        ATL_FREE_AT_EXIT char *warning = atl_format("some columns are missing: %s", err->text);
        cli_warn(warning);
    }
    struct cli_args shown = *args;
    shown.output = cli_view_output(args, isatty(STDOUT_FILENO));
    cli_view_text(&shown, json, resources.data, cli_terminal_options(), &text);
    if (text.length == 0 && strcmp(json, "[]") != 0 && isatty(STDOUT_FILENO))
        atl_buf_text(&text, "No entry matches.\n");
    if (text.data != NULL && fputs(text.data, stdout) == EOF)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the answer");
    return ATL_OK;
}

void cli_print_confirmation(const struct cli_args *args, const struct cli_transport *transport,
                            const struct cli_commands *commands, const char *json)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_words *words = args->command->rpc->words;
    if (!cli_wants_table(args) || cli_is_download(args->command->rpc) ||
        cli_link_flag(args, "quiet", false) || cli_link_flag(args, "noheader", false) ||
        (args->is_link && !isatty(STDOUT_FILENO)))
        return;
    cli_confirm_done(args, json, &text);
    if (words != NULL && words->pending != NULL && args->command->shortcut == NULL) {
        ATL_BUF_AT_EXIT struct atl_buf path = {0};
        ATL_BUF_AT_EXIT struct atl_buf rows = {0};
        struct atl_errors errors = {0};
        struct atl_error error = {0};
        struct atl_param params[CLI_PARAMS_MAX];
        size_t count = 0;
        cli_fill_template(words->pending, args, &path);
        const struct cli_command *command =
            cli_commands_match(commands, "get", path.data, &arena, params, &count);
        if (command != NULL &&
            transport->call(transport->self, command->rpc, params, count, &rows, &errors, &error) == ATL_OK)
            cli_confirm_pending(args, rows.data, &text);
    }
    if (text.length > 0)
        (void)fputs(text.data, stdout);
}

static bool creates_rule(const struct atl_rpc *rpc)
{
    return strstr(rpc->name, "firewall.v1.Rules.Create") != NULL;
}

bool cli_is_new_position(const struct atl_rpc *rpc, const struct atl_param *param)
{
    return creates_rule(rpc) && strcmp(param->name, "pos") == 0 && param->value[0] >= '1' &&
           param->value[0] <= '9';
}

/* Enables a new firewall rule. pvesh and `atoll api` behave like a client of the REST API instead. */
static enum atl_code adapt_new_rule(struct cli_args *args, struct atl_error *err)
{
    if (!creates_rule(args->command->rpc))
        return ATL_OK;
    if (!args->is_link && strcmp(args->noun, "api") != 0)
        return cli_args_value(args, "enable") == NULL ? cli_args_add(args, "enable", "1", err) : ATL_OK;
    for (size_t i = 0; i < args->count; i++)
        if (cli_is_new_position(args->command->rpc, &args->params[i]))
            args->params[i].value = "0";
    return ATL_OK;
}

static enum atl_code call_command(struct cli_args *args, const struct cli_transport *transport,
                                  struct atl_arena *arena, struct atl_buf *ret_json,
                                  struct atl_errors *errors, struct atl_error *err)
{
    const bool is_by_name = cli_selects_by_name(args);
    ATL_TRY(adapt_new_rule(args, err));
    enum atl_code code = cli_backup_begin(args, arena, err);
    if (code == ATL_OK)
        code = cli_fleet_add_key(args, transport, arena, err);
    if (code == ATL_OK)
        code = cli_params_read(args, arena, err);
    if (code == ATL_OK && cli_lists_all_nodes(args))
        return cli_call_all_nodes(args, transport, ret_json, err);
    if (code == ATL_OK && (args->load_cert != NULL || args->save_cert != NULL))
        return cli_certificate_authorize(args, transport, arena, ret_json, errors, err);
    if (code == ATL_OK)
        code = cli_node_add(args, transport, arena, err);
    if (code == ATL_OK)
        code = cli_ceph_confirm(args, transport, arena, errors, err);
    if (code == ATL_OK)
        code = cli_recovery_confirm(args, transport, arena, err);
    if (code == ATL_OK && is_by_name)
        code = cli_preview_bind(args, transport, NULL, arena, err);
    if (code == ATL_OK)
        code = cli_proof_confirm(args, transport, arena, errors, err);
    if (code == ATL_OK)
        code = transport->call(transport->self, args->command->rpc, args->params, args->count, ret_json,
                               errors, err);
    if (code == ATL_E_ABSENT && args->link.form == CLI_FORM_PATH &&
        cli_root_find_path(args, transport, ret_json))
        return ATL_OK;
    return code;
}

static enum atl_code finish_command(const struct cli_args *args, const struct cli_transport *transport,
                                    struct atl_error *err)
{
    const struct atl_rpc *rpc = args->command->rpc;
    if (args->is_link || strcmp(args->noun, "api") == 0)
        return ATL_OK;
    if (rpc == &atl_rpc_cluster_v1_Cluster_GetStatus && cli_wants_table(args))
        cli_print_cluster_warnings(transport);
    return rpc == &atl_rpc_node_v1_NodeUpgrades_Upgrade && !args->no_follow
               ? cli_follow_upgrade(transport, err)
               : ATL_OK;
}

/* Returns the id of the task that a command follows, or NULL. */
static const char *followed_task(const struct cli_command *command, const char *json, struct atl_arena *arena)
{
    if (command->shortcut != NULL && command->shortcut->follows_task)
        return cli_json_text(json, "upid", arena);
    return (command->rpc->flags & ATL_R_TASK) ? cli_upid_of(arena, json) : NULL;
}

static enum atl_code confirm_command(const struct cli_args *args, const struct cli_transport *transport,
                                     const struct cli_commands *commands, const char *json, bool has_followed,
                                     struct atl_error *err)
{
    if (args->is_link)
        cli_links_print_outcome(args, transport);
    cli_print_confirmation(args, transport, commands, json);
    /* Scripts take the task's id from the last line of pvesh. */
    return has_followed && atl_text_is(args->link.program, "pvesh") ? cli_print_answer(args, json, err)
                                                                    : ATL_OK;
}

static int run_method(struct cli_args *args, const struct cli_transport *transport,
                      const struct cli_commands *commands, struct atl_arena *arena)
{
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    if (args->link.form == CLI_FORM_PVECM_STATUS || args->link.form == CLI_FORM_PVECM_NODES)
        cli_hide_warnings(); /* the status of the cluster has those of all files */
    enum atl_code code = call_command(args, transport, arena, &json, &errors, &err);
    if (code == ATL_OK && args->link.form == CLI_FORM_PVECM_NODES && args->output == CLI_OUTPUT_AUTO)
        cli_mark_offline(transport, &json);
    const char *upid = code == ATL_OK ? followed_task(args->command, json.data, arena) : NULL;
    bool follow = upid != NULL && !args->no_follow;
    if (follow)
        code = args->is_link ? cli_links_follow(args, transport, upid, &err)
                             : cli_task_follow(transport, upid, &err);
    else if (code == ATL_OK && cli_view_applies(args, isatty(STDOUT_FILENO)))
        code = print_view(args, transport, json.data, &err);
    else if (code == ATL_OK && !cli_is_download(args->command->rpc))
        code = cli_print_answer(args, json.data, &err);
    code = cli_backup_end(code, &err);
    if (code == ATL_OK && (follow || upid == NULL))
        code = confirm_command(args, transport, commands, json.data, follow, &err);
    if (code == ATL_OK && follow) {
        cli_bin_print_undo(args, transport, upid);
        cli_print_if_stopped(args, transport, commands, arena);
    }
    if (code == ATL_OK)
        code = finish_command(args, transport, &err);
    return code == ATL_OK ? 0 : cli_report_error(&err, &errors);
}

/* It skips all steps before and after the call: some ask questions, and some change things. */
static enum atl_code run_preview(struct cli_args *args, const struct cli_transport *transport,
                                 struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_TRY(cli_params_read(args, arena, err));
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(
        transport->call(transport->self, args->command->rpc, args->params, args->count, &json, errors, err));
    return cli_preview_print(args, json.data, err);
}

static enum atl_code list_outdated(struct cli_args *args, const struct cli_transport *transport,
                                   struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_TRY(call_command(args, transport, arena, &json, errors, err));
    const size_t unknown = cli_keep_outdated(transport, &json);
    ATL_TRY(print_view(args, transport, json.data, err));
    return unknown == 0
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "%zu of the containers could not be checked", unknown);
}

static enum atl_code list_children(struct cli_args *args, const struct cli_transport *transport,
                                   const struct cli_commands *commands, struct atl_arena *arena,
                                   struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf rows = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const char *path = args->link.path ?: "";
    if (args->command != NULL && cli_children_need_rows(commands, path))
        ATL_TRY(call_command(args, transport, arena, &rows, errors, err));
    ATL_TRY(cli_children_list(commands, path, rows.data, &json, err));
    return cli_print_answer(args, json.data, err);
}

static int run_machine_import(struct cli_args *args, const struct cli_transport *transport,
                              const struct cli_commands *commands, struct atl_arena *arena)
{
    struct atl_error err = {0};
    const size_t given = args->count;
    if (cli_import_machine(args, transport, arena, &err) != ATL_OK)
        return cli_report_error(&err, &(const struct atl_errors){0});
    if (!cli_link_flag(args, "dryrun", false))
        return run_method(args, transport, commands, arena);
    for (size_t i = given; i < args->count; i++)
        (void)printf("%s: %s\n", args->params[i].name, args->params[i].value);
    return 0;
}

typedef enum atl_code runner_fn(struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* Returns the function of a command that needs more than one call, or NULL. */
static runner_fn *runner_of(const struct cli_args *args)
{
    if (cli_pve_handles(args))
        return cli_pve_run;
    if (cli_console_handles(args))
        return cli_console_run;
    if (cli_is_launch(args->command->rpc) && strcmp(args->noun, "api") != 0)
        return cli_launch_run;
    if (args->only_outdated)
        return list_outdated;
    if (cli_log_handles(args))
        return cli_log_run;
    return cli_journal_handles(args) ? cli_journal_run : NULL;
}

static int run_command(struct cli_args *args, const struct cli_transport *transport,
                       const struct cli_commands *commands, struct atl_arena *arena)
{
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    const enum cli_form form = args->link.form;
    enum atl_code code = ATL_OK;
    if (form == CLI_FORM_CHILDREN || args->command == NULL)
        code = list_children(args, transport, commands, arena, &errors, &err);
    else if (atl_preview_is_chosen(args->command->rpc, args->params, args->count))
        code = run_preview(args, transport, arena, &errors, &err);
    else if (cli_root_handles(args))
        code = cli_root_run(args, transport, arena, &errors, &err);
    else if (cli_store_handles(args))
        code = cli_store_run(args, arena, &errors, &err);
    else if (runner_of(args) != NULL)
        code = runner_of(args)(args, transport, arena, &errors, &err);
    else if (form == CLI_FORM_EXEC)
        code = cli_exec_run(args, transport, arena, &errors, &err);
    else if (form == CLI_FORM_IMPORT)
        code = cli_import_disk(args, transport, arena, &err);
    else if (form == CLI_FORM_KEYGEN)
        code = cli_write_corosync_key(cli_link_value(args, "filename"), &err);
    else if (form == CLI_FORM_WAIT)
        code = cli_vm_wait(args, transport, arena, &errors, &err);
    else if (form == CLI_FORM_MONITOR && cli_args_value(args, "command") == NULL)
        code = cli_vm_monitor(args, transport, arena, &errors, &err);
    else if (form == CLI_FORM_OVF || form == CLI_FORM_MACHINE)
        return run_machine_import(args, transport, commands, arena);
    else
        return run_method(args, transport, commands, arena);
    return code == ATL_OK ? 0 : cli_report_error(&err, &errors);
}

int cli_run(struct cli_args *args, const struct cli_commands *commands, struct atl_arena *arena)
{
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    struct cli_transport transport = {0};
    if (args->command != NULL && args->command->rpc == &atl_rpc_node_v1_Doctor_Check)
        return cli_doctor_run(args, arena);
    enum atl_code code = cli_variables_read(args, arena, &err);
    if (code == ATL_OK)
        code = cli_open(args, &transport, &err);
    if (code != ATL_OK)
        return cli_report_error(&err, &errors);
    int exit_code = 0;
    if (cli_is_batch(args)) { /* one undo takes all of it back */
        char action[ATL_ACTION_ID_SIZE];
        atl_action_begin(action);
        atl_current_action_set(action);
    }
    if (cli_is_batch(args))
        exit_code = cli_batch_run(args, commands, &transport, arena);
    else if (cli_names_resolve(args, &transport, arena, &err) != ATL_OK ||
             cli_compose_read(args, &transport, arena, &errors, &err) != ATL_OK)
        exit_code = cli_report_error(&err, &errors);
    else if (cli_runs_program(args) && !args->is_link)
        exit_code = cli_program_run(args, &transport, commands, arena);
    else if (cli_copies_files(args))
        exit_code = cli_copy_run(args, &transport, arena);
    else if (args->command == NULL || !cli_events_handles(args)) /* only `pvesh ls` may have no command */
        exit_code = run_command(args, &transport, commands, arena);
    else if (cli_events_follow(args, &transport, &errors, &err) != ATL_OK)
        exit_code = cli_report_error(&err, &errors);
    transport.close(transport.self);
    return exit_code;
}
