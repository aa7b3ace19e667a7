/* `atoll apply`: adds what lies beside a Compose file to the parameters. */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/compose/v1/compose.atl.h"
#include "cli.h"
#include "core/everyday.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/utf8.h"

#define WORD_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

struct compose_input {
    struct cli_args *args;
    struct atl_arena *arena;
    const char *folder;
    struct atl_error *err;
};

static enum atl_code read_text_file(const struct compose_input *op, const char *path, const char **ret_text)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {};
    ATL_TRY(cli_input_read(path, &bytes, op->err));
    *ret_text = atl_arena_strdup(op->arena, bytes.data ?: "");
    return strlen(*ret_text) == bytes.length && atl_utf8_valid(*ret_text, bytes.length)
               ? ATL_OK
               : atl_fail(op->err, ATL_E_INVALID, NULL, "%s is no UTF-8 text; save it in that encoding",
                          cli_input_name(path));
}

static const char *path_beside(const struct compose_input *op, const char *path)
{
    if (path[0] == '~')
        return atl_arena_format(op->arena, "%s%s", getenv("HOME") ?: "", path + 1);
    return path[0] == '/' ? path : atl_arena_format(op->arena, "%s/%s", op->folder, path);
}

static bool is_absent(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = text; (at = strstr(at, word)) != NULL; at++)
        if ((at == text || strchr(WORD_LETTERS, at[-1]) == NULL) &&
            strspn(at + strlen(word), WORD_LETTERS) == 0)
            return true;
    return false;
}

/* Sends only the variables of the shell that the files name. An option `variable` overrides one. */
static enum atl_code add_shell_variables(const struct compose_input *op, const char *texts)
{
    for (char **entry = environ; *entry != NULL; entry++) {
        const size_t length = strspn(*entry, WORD_LETTERS);
        bool is_wanted = length > 0 && (*entry)[length] == '=' &&
                         (atl_text_begins(*entry, "COMPOSE_") ||
                          has_word(texts, atl_arena_strndup(op->arena, *entry, length)));
        for (size_t i = 0; i < op->args->count; i++)
            is_wanted &= strcmp(op->args->params[i].name, "variable") != 0 ||
                         strncmp(op->args->params[i].value, *entry, length + 1) != 0;
        if (is_wanted)
            ATL_TRY(cli_args_add(op->args, "variable", *entry, op->err));
    }
    return ATL_OK;
}

/* A path that cannot be read counts as filled. */
static bool has_content(const char *path)
{
    DIR *folder = opendir(path);
    if (folder == NULL)
        return errno != ENOENT;
    const struct dirent *entry = NULL;
    while ((entry = readdir(folder)) != NULL &&
           (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0))
        continue;
    const bool has_entry = entry != NULL;
    (void)closedir(folder);
    return has_entry;
}

/* The node names the paths. Another node must not fetch any file that it likes, so a path must stand in the
 * user's files. */
static enum atl_code add_attachments(const struct compose_input *op,
                                     const Atoll__Compose__V1__PathList *paths, const char *texts)
{
    for (size_t i = 0; i < paths->n_env_file; i++) {
        const char *path = path_beside(op, paths->env_file[i]);
        const char *text = "";
        if (strstr(texts, paths->env_file[i]) == NULL)
            return atl_fail(op->err, ATL_E_INVALID, NULL,
                            "write the path '%s' of env_file whole, in the file or in .env",
                            paths->env_file[i]);
        if (is_absent(path))
            continue;
        ATL_TRY(read_text_file(op, path, &text));
        ATL_TRY(cli_args_add(op->args, "attachment",
                             atl_arena_format(op->arena, "%s\n%s", paths->env_file[i], text), op->err));
    }
    for (size_t i = 0; i < paths->n_mounted; i++)
        if (has_content(path_beside(op, paths->mounted[i])))
            ATL_TRY(cli_args_add(op->args, "filled", paths->mounted[i], op->err));
    return ATL_OK;
}

static enum atl_code list_paths(const struct compose_input *op, const struct cli_transport *transport,
                                struct atl_errors *errors, ProtobufCMessage **ret_paths)
{
    const struct atl_rpc *rpc = &atl_rpc_compose_v1_Projects_ListPaths;
    struct atl_param *params = atl_arena_array(op->arena, struct atl_param, op->args->count);
    ATL_BUF_AT_EXIT struct atl_buf json = {};
    size_t count = 0;
    for (size_t i = 0; i < op->args->count; i++)
        if (atl_message_field(rpc->input, op->args->params[i].name) != NULL)
            params[count++] = op->args->params[i];
    ATL_TRY(transport->call(transport->self, rpc, params, count, &json, errors, op->err));
    return atl_json_decode(rpc->output, json.data, json.length, op->arena, ret_paths, op->err);
}

/* The options with secrets name files. */
static enum atl_code read_options(const struct compose_input *op)
{
    struct cli_args *args = op->args;
    if (cli_args_value(args, "dotenv") == NULL && !is_absent(path_beside(op, ".env")))
        ATL_TRY(cli_args_add(args, "dotenv", atl_arena_format(op->arena, "@%s", path_beside(op, ".env")),
                             op->err));
    for (size_t i = 0; i < args->count; i++) {
        struct atl_param *param = &args->params[i];
        const struct atl_field *field = cli_command_field(args->command, param->name);
        if (field != NULL && (field->flags & ATL_F_SECRET) != 0)
            ATL_TRY(read_text_file(op, param->value + (param->value[0] == '@'), &param->value));
    }
    return ATL_OK;
}

enum atl_code cli_compose_read(struct cli_args *args, const struct cli_transport *transport,
                               struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    if (!cli_applies_compose(args))
        return ATL_OK;
    struct atl_param *file = ATL_FIND(args->params, args->count, name, "file");
    const char *path = file != NULL ? file->value + (file->value[0] == '@') : "-";
    ATL_FREE_AT_EXIT char *folder =
        realpath(atl_arena_format(arena, "%.*s.", (int)(atl_path_name(path) - path), path), NULL);
    const struct compose_input op = {args, arena, folder ?: ".", err};
    ProtobufCMessage *paths = NULL;
    if (file == NULL)
        return atl_fail(err, ATL_E_INVALID, "file", "name the Compose file");
    ATL_TRY(read_options(&op));
    const char *texts = atl_arena_format(arena, "%s\n%s", file->value, cli_args_value(args, "dotenv") ?: "");
    ATL_TRY(add_shell_variables(&op, texts));
    ATL_TRY(list_paths(&op, transport, errors, &paths));
    ATL_TRY(add_attachments(&op, (const void *)paths, texts));
    return cli_args_value(args, "folder") == NULL
               ? cli_args_add(args, "folder", atl_arena_strdup(arena, atl_path_name(op.folder)), err)
               : ATL_OK;
}
