/* Chooses the format of an answer. */
#include "atoll/access/v1/access.atl.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/site/v1/site.atl.h"
#include "atoll/task/v1/task.atl.h"
#include "core/box.h"
#include "core/columns.h"
#include "core/core.h"
#include "core/data.h"
#include "core/link.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

static void add_data(const struct cli_args *args, json_object *data, const char *json, struct atl_buf *out)
{
    if (args->output == CLI_OUTPUT_YAML) {
        cli_data_yaml(data, out);
        return;
    }
    const bool is_pretty = args->output == CLI_OUTPUT_JSON_PRETTY && data != NULL;
    if (is_pretty && args->is_link) {
        cli_data_json(data, out);
        return;
    }
    if (args->is_link && data != NULL) {
        cli_data_compact(data, out);
        atl_buf_char(out, '\n');
        return;
    }
    const int style = JSON_C_TO_STRING_PRETTY | JSON_C_TO_STRING_NOSLASHESCAPE;
    atl_buf_printf(out, "%s\n", is_pretty ? json_object_to_json_string_ext(data, style) : json);
}

/* Returns false if the answer gets no table with borders. */
static bool add_box(const struct cli_args *args, const char *json, const struct cli_table_options *options,
                    struct atl_buf *out)
{
    const bool is_pveum = atl_text_is(args->link.program, "pveum");
    if (args->output != CLI_OUTPUT_AUTO && args->output != CLI_OUTPUT_TABLE)
        return false;
    if (args->command == NULL)
        return false;
    const char *columns = cli_columns_find(args->command->rpc);
    if (atl_text_is(args->link.program, "pvenode") && args->command->rpc == &atl_rpc_task_v1_Tasks_List)
        columns = "| upid type id user starttime:t endtime:t status"; /* unsorted: the newest first */
    else if (!is_pveum && !atl_text_is(args->link.program, "pvesh"))
        return false;
    ATL_JSON_AT_EXIT json_object *data = json_tokener_parse(json);
    if (!is_pveum || args->command->rpc != &atl_rpc_access_v1_Access_GetPermissions)
        return cli_box_print(data, columns, options, out);
    cli_box_permissions(data, options, out);
    return true;
}

/* JSON separates the variables of `env` by NUL. Texts for people show \0, as the file does. */
static const char *show_separators(const struct cli_args *args, const char *json, bool is_terminal,
                                   struct atl_buf *shown)
{
    const bool is_text = args->output == CLI_OUTPUT_TABLE || args->output == CLI_OUTPUT_YAML ||
                         (args->output == CLI_OUTPUT_AUTO && (is_terminal || args->is_link));
    if (!is_text || args->command == NULL || atl_message_field(args->command->rpc->output, "env") == NULL ||
        strstr(json, "\\u0000") == NULL)
        return json;
    for (const char *at = json; *at != '\0';) {
        const char *rest = atl_text_after(at, "\\u0000");
        const size_t length = at[0] == '\\' && at[1] != '\0' ? 2 : 1;
        atl_buf_add(shown, rest != NULL ? "\\\\0" : at, rest != NULL ? 3 : length);
        at = rest ?: at + length;
    }
    return shown->data;
}

/* A link such as qm prints the format of the original tool, in a pipe too. */
enum atl_code cli_answer_text(const struct cli_args *args, const char *json, bool is_terminal,
                              struct cli_table_options options, struct atl_buf *out, struct atl_error *err)
{
    const enum cli_form form = args->link.form;
    const bool is_auto = args->output == CLI_OUTPUT_AUTO;
    if (cli_link_flag(args, "quiet", false) || cli_link_flag(args, "silent", false))
        return ATL_OK;
    ATL_BUF_AT_EXIT struct atl_buf shown = {0};
    json = show_separators(args, json, is_terminal, &shown);
    options.has_no_header = cli_link_flag(args, "noheader", args->view.has_no_header);
    options.has_no_border = cli_link_flag(args, "noborder", false);
    options.has_plain_numbers = !cli_link_flag(args, "human-readable", true);
    options.has_plain_flags = args->is_link;
    if (cli_form_has_text(form) &&
        (is_auto || (form == CLI_FORM_CHILDREN && args->output == CLI_OUTPUT_TABLE)))
        return cli_form_print(form, json, &options, out, err);
    if (add_box(args, json, &options, out))
        return ATL_OK;
    const bool is_for_pasting =
        args->command != NULL && (args->command->rpc == &atl_rpc_site_v1_Sites_Invite ||
                                  args->command->rpc == &atl_rpc_kubernetes_v1_Clusters_IssueKubeconfig);
    if (args->output == CLI_OUTPUT_TABLE || (is_auto && (is_terminal || args->is_link || is_for_pasting)))
        return cli_table(json, args->command != NULL ? args->command->rpc->output : NULL, &options, out, err);
    const bool needs_data = args->is_link || (!is_auto && args->output != CLI_OUTPUT_JSON);
    json_object *data = needs_data ? json_tokener_parse(json) : NULL;
    if (form == CLI_FORM_AGENT) {
        json_object *result = json_object_object_get(data, "result");
        add_data(args, result, json_object_to_json_string_ext(result, JSON_C_TO_STRING_NOSLASHESCAPE), out);
    } else {
        add_data(args, data, json, out);
    }
    (void)json_object_put(data);
    return ATL_OK;
}
