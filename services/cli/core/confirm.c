/* Formats the confirmation of a command. The contract holds the templates. */
#include <json-c/json.h>
#include <string.h>

#include "core/core.h"
#include "pure/base/upid.h"

static const char *value_of(const struct cli_args *args, const char *name, size_t length)
{
    for (size_t i = 0; i < args->count; i++)
        if (strlen(args->params[i].name) == length && strncmp(args->params[i].name, name, length) == 0)
            return args->params[i].value;
    return "";
}

void cli_fill_template(const char *sentence, const struct cli_args *args, struct atl_buf *out)
{
    while (*sentence != '\0') {
        size_t plain = strcspn(sentence, "{");
        atl_buf_add(out, sentence, plain);
        sentence += plain;
        if (*sentence == '\0')
            return;
        size_t name = strcspn(++sentence, "}");
        atl_buf_text(out, value_of(args, sentence, name));
        sentence += name + (sentence[name] == '}');
    }
}

bool cli_task_succeeded(const char *result)
{
    return atl_outcome_is_success(atl_outcome_from_text(result));
}

static bool is_empty(const char *json)
{
    return strcmp(json, "[]") == 0 || strcmp(json, "{}") == 0 || strcmp(json, "null") == 0;
}

void cli_confirm_done(const struct cli_args *args, const char *json, struct atl_buf *out)
{
    const struct atl_rpc *rpc = args->command->rpc;
    const char *done = rpc->words != NULL ? rpc->words->done : NULL;
    if (args->command->shortcut != NULL)
        done = args->command->shortcut->done;
    if (done != NULL) {
        cli_fill_template(done, args, out);
        atl_buf_char(out, '\n');
    } else if (is_empty(json)) {
        atl_buf_text(out, json[0] == '['         ? "There are no entries.\n"
                          : rpc->verb == ATL_GET ? "There is no data.\n"
                                                 : "Done.\n");
    }
}

static void add_change(json_object *row, struct atl_buf *out)
{
    json_object *pending = json_object_object_get(row, "pending");
    json_object *value = json_object_object_get(row, "value");
    const char *key = json_object_get_string(json_object_object_get(row, "key"));
    if (key == NULL || (pending == NULL && json_object_get_int(json_object_object_get(row, "delete")) == 0))
        return;
    atl_buf_printf(out, "  %s: ", key);
    if (value != NULL)
        atl_buf_printf(out, "%s -> ", json_object_get_string(value));
    atl_buf_printf(out, "%s\n", pending != NULL ? json_object_get_string(pending) : "(removed)");
}

void cli_confirm_pending(const struct cli_args *args, const char *json, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf changes = {0};
    json_object *rows = json_tokener_parse(json);
    size_t count = json_object_is_type(rows, json_type_array) ? json_object_array_length(rows) : 0;
    for (size_t i = 0; i < count; i++)
        add_change(json_object_array_get_idx(rows, i), &changes);
    (void)json_object_put(rows);
    if (changes.length == 0)
        return;
    atl_buf_text(out, "These changes take effect at the next restart (");
    cli_fill_template(args->command->rpc->words->restart, args, out);
    atl_buf_printf(out, "):\n%s", changes.data);
}
