/* Reads the commands of a batch. */
#include "core/batch.h"

#include <fnmatch.h>
#include <string.h>

#include "pure/formats/json_read.h"

constexpr int COMMANDS_MAX = 100;

/* These need a connection of their own: for a stream, or to detect that a change has cut the client off. */
static bool needs_own_request(const struct atl_rpc *rpc)
{
    static const char *const paths[] = {"*/execute", "*/download", "*websocket", "*/spice*"};
    for (size_t i = 0; i < ATL_COUNT(paths); i++)
        if (fnmatch(paths[i], rpc->path, 0) == 0)
            return true;
    return (rpc->flags & ATL_R_UPLOAD) != 0 ||
           (rpc->verb != ATL_GET && fnmatch("/nodes/{node}/network*", rpc->path, 0) == 0);
}

static enum atl_code decode_arguments(json_object *arguments, struct atl_arena *arena,
                                      struct gateway_command *command, struct atl_error *err)
{
    const char *text = arguments != NULL ? json_object_to_json_string(arguments) : "{}";
    const struct atl_message *table = command->match.rpc->input;
    struct gateway_params body = {0};
    struct atl_errors errors = {0};
    ProtobufCMessage *input = NULL;
    ATL_TRY(atl_json_params(text, strlen(text), arena, &body.items, &body.count, err));
    if (gateway_params_merge(&command->match, &(const struct gateway_params){0}, &body, arena,
                             &command->params, &errors) != ATL_OK ||
        atl_params_decode(table, command->params.items, command->params.count, arena, &input, &errors) !=
            ATL_OK ||
        atl_validate(table, input, &errors) != ATL_OK)
        return atl_fail_at(err, ATL_E_INVALID, NULL, errors.items[0].field, errors.items[0].text,
                           errors.items[0].coding);
    command->input = input;
    return ATL_OK;
}

static enum atl_code parse_command(const struct gateway_router *router, const char *node, json_object *item,
                                   struct atl_arena *arena, struct gateway_command *command,
                                   struct atl_error *err)
{
    const char *path = atl_json_text(item, "path");
    command->verb = gateway_verb_from_text(atl_json_text(item, "method"));
    command->path = atl_arena_format(arena, "/nodes/%s/%s", node, path + strspn(path, "/"));
    if (command->verb == ATL_NO_VERB)
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            "method must be GET, POST, PUT or DELETE; a batch has calls of the API, not shell commands");
    gateway_router_find(router, command->verb, command->path, arena, &command->match);
    if (command->match.rpc == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the API has no such method at %.200s", command->path);
    if (needs_own_request(command->match.rpc))
        return atl_fail(err, ATL_E_INVALID, NULL, "%s needs a request of its own", command->match.rpc->path);
    return decode_arguments(atl_json_get(item, "args"), arena, command, err);
}

enum atl_code gateway_batch_parse(const struct gateway_router *router, const char *node, const char *text,
                                  struct atl_arena *arena, struct gateway_commands *ret_commands,
                                  struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *list = json_tokener_parse(text);
    size_t count = atl_json_length(list);
    if (!json_object_is_type(list, json_type_array) || count > COMMANDS_MAX)
        return atl_fail(err, ATL_E_INVALID, "commands",
                        "the value must be a JSON list of at most %d calls of the API", COMMANDS_MAX);
    struct gateway_command *items = atl_arena_array(arena, struct gateway_command, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct atl_error why = {0};
        if (parse_command(router, node, atl_json_at(list, i), arena, &items[i], &why) != ATL_OK)
            return atl_fail(err, ATL_E_INVALID, "commands", "command %zu: %s", i + 1, why.text);
    }
    *ret_commands = (struct gateway_commands){items, count};
    return ATL_OK;
}
