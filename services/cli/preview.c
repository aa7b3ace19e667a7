/* Prints the answer of a command with --preview. */
#include <stdio.h>
#include <time.h>

#include "cli.h"
#include "core/units.h"
#include "pure/codec/preview.h"
#include "pure/formats/json_read.h"

static void add_item_time(json_object *item, const char *key, const char *words, struct atl_buf *out)
{
    const time_t seconds = (time_t)atl_json_number(item, key);
    struct tm local;
    char text[32];
    if (seconds > 0 && localtime_r(&seconds, &local) != NULL &&
        strftime(text, sizeof text, "%Y-%m-%d %H:%M", &local) > 0)
        atl_buf_printf(out, "; %s %s", words, text);
}

static void add_preview_part(json_object *items, const char *title, struct atl_buf *out)
{
    if (atl_json_length(items) > 0)
        atl_buf_printf(out, "%s:\n", title);
    for (size_t i = 0; i < atl_json_length(items); i++) {
        json_object *item = atl_json_at(items, i);
        atl_buf_text(out, "  ");
        cli_value_text(&(const struct cli_table_options){0}, NULL, atl_json_get(item, "text"), out);
        if (atl_json_number(item, "size") > 0) {
            atl_buf_text(out, "; ");
            cli_size_text(atl_json_real(item, "size"), out);
        }
        add_item_time(item, "time", "as of", out);
        add_item_time(item, "until", "until", out);
        atl_buf_char(out, '\n');
    }
}

enum atl_code cli_preview_check(const char *json, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *preview = json_tokener_parse(json);
    json_object *refusals = atl_json_member(preview, "refusals", json_type_array);
    if (refusals == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the answer is not a preview");
    return atl_json_length(refusals) == 0 ? ATL_OK
                                          : atl_fail(err, ATL_E_STATE, NULL, "the call would be refused: %s",
                                                     atl_json_text(atl_json_at(refusals, 0), "text"));
}

enum atl_code cli_preview_print(const struct cli_args *args, const char *json, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *preview = json_tokener_parse(json);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    json_object *refusals = atl_json_member(preview, "refusals", json_type_array);
    if (refusals == NULL)
        return cli_preview_check(json, err);

    if (cli_wants_table(args)) {
        add_preview_part(atl_json_get(preview, "lost"), "Lost for good", &text);
        add_preview_part(atl_json_get(preview, "recoverable"), "Can be brought back", &text);
        add_preview_part(atl_json_get(preview, "changes"), "Also changes", &text);
        if (atl_json_length(refusals) == 0)
            (void)printf("%sThis was a preview. Nothing has changed.\n",
                         text.data ?: "Nothing would be lost.\n");
    } else {
        struct cli_args plain = *args; /* the form of a link suits only the real answer */
        plain.link.form = CLI_FORM_NONE;
        plain.output = args->output == CLI_OUTPUT_AUTO ? CLI_OUTPUT_JSON : args->output;
        ATL_TRY(cli_print_answer(&plain, json, err));
    }
    return cli_preview_check(json, err);
}

static bool names_other_guest(json_object *preview, const char *identity)
{
    static const char *const parts[] = {"lost", "recoverable", "changes"};
    for (size_t i = 0; identity[0] != '\0' && i < ATL_COUNT(parts); i++) {
        json_object *first = atl_json_at(atl_json_get(preview, parts[i]), 0);
        if (atl_json_get(first, "identity") != NULL)
            return strcmp(atl_json_text(first, "identity"), identity) != 0;
    }
    return false;
}

enum atl_code cli_preview_bind(struct cli_args *args, const struct cli_transport *transport,
                               const char *identity, struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_rpc *rpc = args->command->rpc;
    ATL_BUF_AT_EXIT struct atl_buf json = {};
    if (atl_preview_of(rpc) == NULL || cli_args_value(args, atl_preview_digest_field.name) != NULL ||
        cli_args_value(args, atl_preview_field.name) != NULL)
        return ATL_OK;
    struct atl_param *params = atl_arena_array(arena, struct atl_param, args->count + 1);
    memcpy(params, args->params, args->count * sizeof *params);
    params[args->count] = (struct atl_param){atl_preview_field.name, "1"};
    /* The call itself reports an error, and some of its parameters have no preview. */
    if (transport->call(transport->self, rpc, params, args->count + 1, &json, &(struct atl_errors){},
                        &(struct atl_error){}) != ATL_OK)
        return ATL_OK;

    ATL_JSON_AT_EXIT json_object *preview = json_tokener_parse(json.data);
    const char *digest = atl_json_text(preview, "digest");
    if (names_other_guest(preview, identity ?: ""))
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "another guest has taken its id meanwhile; nothing was changed");
    return digest[0] != '\0'
               ? cli_args_add(args, atl_preview_digest_field.name, atl_arena_strdup(arena, digest), err)
               : ATL_OK;
}
