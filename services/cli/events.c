/* `atoll events --follow`: repeats the long poll for events and prints one line of JSON per entry. */
#include "cli.h"

#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/events/v1/events.atl.h"
#include "io/wait.h"
#include "pure/formats/json_read.h"

struct follow_op {
    const struct cli_args *args;
    char since[80]; /* empty: start at the newest event */
    bool is_subscribed;
    bool is_busy;
};

static const char *find_param(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, name) == 0)
            return args->params[i].value;
    return NULL;
}

bool cli_events_handles(const struct cli_args *args)
{
    return args->command->rpc == &atl_rpc_events_v1_Events_Read && find_param(args, "wait") == NULL;
}

static const char *format_member(json_object *object, const char *key)
{
    return json_object_to_json_string_ext(json_object_object_get(object, key), JSON_C_TO_STRING_PLAIN);
}

static void print_event(json_object *event)
{
    json_object *entries = json_object_object_get(event, "data");
    for (size_t i = 0; i < atl_json_length(entries); i++)
        (void)printf("{\"id\":%s,\"event\":%s,\"data\":%s}\n", format_member(event, "id"),
                     format_member(event, "event"),
                     json_object_to_json_string_ext(json_object_array_get_idx(entries, i),
                                                    JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE));
}

static enum atl_code print_answer(struct follow_op *op, const char *json, struct atl_error *err)
{
    json_object *answer = json_tokener_parse(json);
    json_object *events = json_object_object_get(answer, "events");
    const char *id = json_object_get_string(json_object_object_get(answer, "id"));
    bool has_id = id != NULL && atl_copy(op->since, sizeof op->since, id);
    op->is_busy = json_object_get_boolean(json_object_object_get(answer, "busy")) != 0;
    for (size_t i = 0; i < atl_json_length(events); i++)
        print_event(json_object_array_get_idx(events, i));
    (void)json_object_put(answer);
    if (!has_id)
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the answer has no event id");
    return fflush(stdout) == 0 ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "cannot write the events");
}

static enum atl_code poll_once(struct follow_op *op, const struct cli_transport *transport,
                               struct atl_errors *errors, struct atl_error *err)
{
    const struct cli_args *args = op->args;
    struct atl_param params[CLI_PARAMS_MAX + 3];
    size_t count = 0;
    for (size_t i = 0; i < args->count; i++)
        if (op->since[0] == '\0' || strcmp(args->params[i].name, "since") != 0)
            params[count++] = args->params[i];
    params[count++] = (struct atl_param){"wait", op->is_subscribed ? "10" : "0"};
    if (op->since[0] != '\0')
        params[count++] = (struct atl_param){"since", op->since};
    if (args->node != NULL)
        params[count++] = (struct atl_param){"node", args->node};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_TRY(transport->call(transport->self, args->command->rpc, params, count, &json, errors, err));
    return print_answer(op, json.data, err);
}

/*
 * The local transport renews root's assertion only when it is about to expire. A service also refuses it
 * after the clock was set back, and a new transport then gets a valid one.
 */
static enum atl_code reopen_transport(struct cli_args *args, struct cli_transport *transport,
                                      struct atl_error *err)
{
    struct cli_transport fresh = {0};
    ATL_TRY(cli_open(args, &fresh, err));
    transport->close(transport->self);
    *transport = fresh;
    return ATL_OK;
}

static bool is_temporary(enum atl_code code)
{
    return code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || code == ATL_E_UNKNOWN;
}

enum atl_code cli_events_follow(struct cli_args *args, struct cli_transport *transport,
                                struct atl_errors *errors, struct atl_error *err)
{
    struct follow_op op = {.args = args};
    ATL_TRY(poll_once(&op, transport, errors, err));
    op.is_subscribed = true;
    (void)fprintf(stderr, "atoll: following events after %s\n", op.since);
    enum atl_code code = ATL_OK;
    for (;;) {
        bool has_failed = code != ATL_OK;
        code = poll_once(&op, transport, errors, err);
        if (code == ATL_E_UNAUTHENTICATED && args->host == NULL) {
            code = reopen_transport(args, transport, err);
            if (code == ATL_OK)
                code = poll_once(&op, transport, errors, err);
        }
        if (code != ATL_OK && !is_temporary(code))
            return code;
        if (code != ATL_OK && !has_failed)
            (void)fprintf(stderr, "atoll: %s; trying again\n", err->text);
        if (code != ATL_OK || op.is_busy)
            (void)atl_wait_sleep(ATL_SECOND, NULL);
    }
}
