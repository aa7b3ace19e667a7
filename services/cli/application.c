/* `atoll logs` and `atoll list --outdated`. */
#include <stdio.h>
#include <string.h>

#include "atoll/guest/v1/application.atl.h"
#include "atoll/lxc/v1/application.atl.h"
#include "cli.h"
#include "core/guests.h"
#include "io/wait.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int LOG_CURSOR_MAX = 40;
constexpr atl_ns FOLLOW_PERIOD = 250 * ATL_MS;

bool cli_log_handles(const struct cli_args *args)
{
    return cli_reads_log(args->command) && strcmp(args->noun, "api") != 0 &&
           (args->follows || args->output == CLI_OUTPUT_AUTO || args->output == CLI_OUTPUT_TABLE);
}

struct log_reader {
    const struct cli_args *args;
    const struct cli_transport *transport;
    char cursor[LOG_CURSOR_MAX]; /* "" before the first answer */
    bool has_more;
};

static enum atl_code print_log_part(struct log_reader *reader, struct atl_errors *errors,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const struct cli_args *args = reader->args;
    const struct atl_param next[] = {{"node", cli_args_value(args, "node")},
                                     {"vmid", cli_args_value(args, "vmid")},
                                     {"cursor", reader->cursor}};
    const bool is_first = reader->cursor[0] == '\0';
    ProtobufCMessage *output = NULL;
    reader->has_more = false;
    ATL_TRY(reader->transport->call(reader->transport->self, args->command->rpc,
                                    is_first ? args->params : next, is_first ? args->count : ATL_COUNT(next),
                                    &json, errors, err));
    ATL_TRY(atl_json_decode(args->command->rpc->output, json.data, json.length, &arena, &output, err));
    const Atoll__Guest__V1__LogPart *part = (const void *)output;
    if (!atl_copy(reader->cursor, sizeof reader->cursor, part->cursor ?: "") || reader->cursor[0] == '\0')
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the answer has no cursor");
    reader->has_more = part->more;
    if (fputs(part->text ?: "", stdout) == EOF || fflush(stdout) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the log");
    return ATL_OK;
}

enum atl_code cli_log_run(struct cli_args *args, const struct cli_transport *transport,
                          struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    struct log_reader reader = {.args = args, .transport = transport};
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(print_log_part(&reader, errors, err));
    enum atl_code code = ATL_OK;
    while (reader.has_more ||
           (args->follows && (code == ATL_OK || code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE))) {
        if (!reader.has_more)
            (void)atl_wait_sleep(FOLLOW_PERIOD, NULL);
        code = print_log_part(&reader, errors, err);
    }
    return code;
}

/* Errors: ATL_E_ABSENT the container is no application. */
static enum atl_code ask_if_outdated(const struct cli_transport *transport, json_object *guest,
                                     bool *ret_is_outdated, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const struct atl_param params[] = {{"node", atl_json_text(guest, "node")},
                                       {"vmid", json_object_get_string(atl_json_get(guest, "vmid")) ?: ""}};
    ATL_TRY(transport->call(transport->self, &atl_rpc_lxc_v1_Applications_CheckImage, params,
                            ATL_COUNT(params), &json, &(struct atl_errors){0}, err));
    ATL_JSON_AT_EXIT json_object *state = atl_json_parse(json.data, json.length);
    *ret_is_outdated = atl_json_number(state, "outdated") != 0;
    return ATL_OK;
}

size_t cli_keep_outdated(const struct cli_transport *transport, struct atl_buf *json)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_JSON_AT_EXIT json_object *guests = json_tokener_parse(json->data);
    ATL_JSON_AT_EXIT json_object *kept = json_object_new_array();
    size_t unknown = 0;
    for (size_t i = 0; i < atl_json_length(guests); i++) {
        json_object *guest = atl_json_at(guests, i);
        struct atl_error error = {0};
        bool is_outdated = false;
        if (strcmp(atl_json_text(guest, "type"), "lxc") != 0)
            continue;
        const enum atl_code code = ask_if_outdated(transport, guest, &is_outdated, &error);
        if (is_outdated)
            (void)json_object_array_add(kept, json_object_get(guest));
        if (code == ATL_OK || code == ATL_E_ABSENT)
            continue;
        cli_warn(atl_arena_format(&arena, "%s: %s", cli_guest_label(guest, &arena), error.text));
        unknown++;
    }
    atl_buf_reset(json);
    atl_buf_text(json, json_object_to_json_string_ext(kept, JSON_C_TO_STRING_NOSLASHESCAPE));
    return unknown;
}
