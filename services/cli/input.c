/* Reads the local files that options name: texts, secrets, tokens and SSH keys. */
#include "cli.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "core/everyday.h"
#include "core/text.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/ssh_keys.h"

constexpr int INPUT_BYTES_MAX = 8 << 20;

const char *cli_input_name(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

enum atl_code cli_ask(const char *question, struct atl_error *err)
{
    char answer[16] = "";
    (void)fprintf(stderr, "%s [y/N] ", question);
    if (fgets(answer, sizeof answer, stdin) == NULL || (answer[0] != 'y' && answer[0] != 'Y'))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "nothing was changed");
    return ATL_OK;
}

static enum atl_code read_stream(FILE *file, const char *name, bool one_line, struct atl_buf *out,
                                 struct atl_error *err)
{
    (void)atl_buf_reserve(out, 0);
    for (int c; (c = getc(file)) != EOF;) {
        if (out->length == INPUT_BYTES_MAX)
            return atl_fail(err, ATL_E_INVALID, NULL, "%s is larger than %d MiB", name,
                            INPUT_BYTES_MAX >> 20);
        atl_buf_char(out, (char)c);
        if (c == '\n' && one_line)
            break;
    }
    return ferror(file) ? atl_fail(err, ATL_E_INVALID, NULL, "cannot read '%s': %s", name, strerror(errno))
                        : ATL_OK;
}

enum atl_code cli_input_read(const char *path, struct atl_buf *out, struct atl_error *err)
{
    if (strcmp(path, "-") == 0)
        return read_stream(stdin, cli_input_name(path), false, out, err);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read '%s': %s", path, strerror(errno));
    enum atl_code code = read_stream(file, path, isatty(fileno(file)), out, err);
    (void)fclose(file);
    return code;
}

/* Reads one line of standard input. On a terminal it prints a prompt and turns off the echo. */
static enum atl_code read_hidden(const char *prompt, struct atl_buf *out, struct atl_error *err)
{
    struct termios before;
    bool terminal = tcgetattr(STDIN_FILENO, &before) == 0;
    if (terminal) {
        struct termios quiet = before;
        quiet.c_lflag &= (tcflag_t)~ECHO;
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet);
        (void)fprintf(stderr, "%s: ", prompt);
    }
    enum atl_code code = read_stream(stdin, cli_input_name("-"), true, out, err);
    if (terminal) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
        (void)fputc('\n', stderr);
    }
    return code;
}

/* Stores the result of a parser of core/text.h and prints its warnings. */
static enum atl_code set_parsed_value(struct atl_param *param, const char *value,
                                      const struct atl_warnings *warnings, struct atl_error *err)
{
    if (value == NULL)
        return atl_fail(err, ATL_E_INVALID, param->name, "%s", warnings->items[warnings->count - 1].text);
    for (size_t i = 0; i < warnings->count; i++)
        cli_warn(warnings->items[i].text);
    param->value = value;
    return ATL_OK;
}

static enum atl_code read_secret(struct atl_param *param, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *path = param->value + (param->value[0] == '@');
    struct atl_warnings warnings = {.arena = arena, .file = cli_input_name(path)};
    bool from_stdin = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
    if (from_stdin)
        ATL_TRY(read_hidden(param->name, &bytes, err));
    else
        ATL_TRY(cli_input_read(path, &bytes, err));
    return set_parsed_value(param, cli_text_password(bytes.data, bytes.length, &warnings), &warnings, err);
}

/* The value is the keys themselves, FILE, @FILE or -. */
static enum atl_code read_keys(struct atl_param *param, bool url_encoded, struct atl_arena *arena,
                               struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *path = param->value + (param->value[0] == '@');
    struct atl_warnings warnings = {.arena = arena};
    bool valid = atl_ssh_keys_check(param->name, param->value, url_encoded, NULL) == ATL_OK;
    if (valid && (!url_encoded || strpbrk(param->value, " \t") == NULL))
        return ATL_OK;
    if (valid || strchr(path, '\n') != NULL)
        return set_parsed_value(
            param, cli_text_keys(param->value, strlen(param->value), url_encoded, &warnings), &warnings, err);
    warnings.file = cli_input_name(path);
    ATL_TRY(cli_input_read(path, &bytes, err));
    return set_parsed_value(param, cli_text_keys(bytes.data, bytes.length, url_encoded, &warnings), &warnings,
                            err);
}

/* "@home" is ordinary text unless such a file exists. "@/...", "@./..." and "@../..." are always files. */
static bool names_a_file(const char *path)
{
    struct stat info;
    if (path[strspn(path, ".")] == '/')
        return true;
    return stat(path, &info) == 0 ? !S_ISDIR(info.st_mode) : errno == EACCES;
}

static enum atl_code read_text(struct atl_param *param, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *path = param->value + (param->value[0] == '@');
    struct atl_warnings warnings = {.arena = arena, .file = cli_input_name(path)};
    bool from_stdin = strcmp(path, "-") == 0;
    if (!from_stdin && !names_a_file(path)) {
        cli_warn(atl_arena_format(
            arena, "--%s: no file '%s', so the value is used as text (--%s=TEXT never reads a file)",
            param->name, path, param->name));
        return ATL_OK;
    }
    if (from_stdin && isatty(STDIN_FILENO))
        (void)fprintf(stderr, "%s (end with Ctrl-D):\n", param->name);
    ATL_TRY(cli_input_read(path, &bytes, err));
    return set_parsed_value(param, cli_text_value(bytes.data, bytes.length, &warnings), &warnings, err);
}

/* pvesm takes the name of a file without the @, or the keyring itself. A Ceph key ends with =. */
static bool names_keyring_file(const struct cli_args *args, const struct atl_param *param)
{
    const char *value = param->value;
    return strcmp(param->name, "keyring") == 0 &&
           (!args->is_link || strcmp(value, "-") == 0 ||
            (value[0] != '\0' && strchr(value, '\n') == NULL && !atl_text_ends(value, "=")));
}

/* Certificates, keys and the variables of an ACME plugin have several lines, so their options name a file. */
static bool takes_file(const struct cli_args *args, const struct atl_param *param)
{
    bool is_text = strchr(param->value, '\n') != NULL && args->is_link;
    return strcmp(args->noun, "certificate") == 0 && !is_text &&
           (strcmp(param->name, "certificates") == 0 || strcmp(param->name, "key") == 0 ||
            strcmp(param->name, "data") == 0);
}

static enum atl_code read_whole_file(struct atl_param *param, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *path = param->value + (param->value[0] == '@');
    struct atl_warnings warnings = {.arena = arena, .file = cli_input_name(path)};
    ATL_TRY(cli_input_read(path, &bytes, err));
    ATL_TRY(set_parsed_value(param, cli_text_value(bytes.data, bytes.length, &warnings), &warnings, err));
    if (strcmp(param->name, "data") == 0)
        param->value = atl_base64_encode(param->value, strlen(param->value), arena);
    return ATL_OK;
}

enum atl_code cli_params_read(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    for (size_t i = 0; i < args->count && !cli_applies_compose(args); i++) {
        struct atl_param *param = &args->params[i];
        const struct atl_field *field = cli_command_field(args->command, param->name);
        bool is_literal = args->is_link && strcmp(param->value, "-") != 0;
        bool url_encoded = strcmp(param->name, "sshkeys") == 0;
        struct atl_error cause = {0};
        enum atl_code code = ATL_OK;
        if (url_encoded || strcmp(param->name, "ssh-public-keys") == 0)
            code = read_keys(param, url_encoded, arena, &cause);
        else if (takes_file(args, param) || names_keyring_file(args, param))
            code = read_whole_file(param, arena, &cause);
        else if (field != NULL && (field->flags & ATL_F_SECRET) != 0 && !is_literal)
            code = read_secret(param, arena, &cause);
        else if (args->reads_text[i])
            code = read_text(param, arena, &cause);
        if (code != ATL_OK)
            return atl_fail(err, code, param->name, "--%s: %s", param->name, cause.text);
    }
    return ATL_OK;
}

static enum atl_code read_variables(struct atl_param *param, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *path = param->value + (param->value[0] == '@');
    struct atl_warnings warnings = {.arena = arena, .file = cli_input_name(path)};
    ATL_TRY(cli_input_read(path, &bytes, err));
    return set_parsed_value(param, cli_text_variables(bytes.data, bytes.length, &warnings), &warnings, err);
}

/* all: each variable follows a separator. clears: the user has given an empty --env. */
static enum atl_code add_variables(struct cli_args *args, const char *all, bool clears, struct atl_error *err)
{
    if (all[0] == '\0')
        return clears ? cli_args_add(args, "env", "", err) : ATL_OK;
    const bool merges = !args->is_link && !atl_text_is(args->noun, "api") && !clears &&
                        cli_command_field(args->ct_command ?: args->command, "merge-env") != NULL &&
                        cli_args_value(args, "merge-env") == NULL;
    ATL_TRY(cli_args_add(args, "env", all + 2, err));
    return merges ? cli_args_add(args, "merge-env", "1", err) : ATL_OK;
}

enum atl_code cli_variables_read(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    if (!cli_takes_variables(args->ct_command ?: args->command))
        return ATL_OK;
    ATL_BUF_AT_EXIT struct atl_buf of_files = {0};
    ATL_BUF_AT_EXIT struct atl_buf given = {0};
    bool clears = false;
    size_t kept = 0;
    for (size_t i = 0; i < args->count; i++) {
        struct atl_param param = args->params[i];
        const bool is_env = strcmp(param.name, "env") == 0;
        const bool is_file = strcmp(param.name, "env-file") == 0 || (is_env && args->reads_text[i]);
        if (is_file)
            ATL_TRY(read_variables(&param, arena, err));
        if (!is_env && !is_file) {
            args->reads_text[kept] = args->reads_text[i];
            args->params[kept++] = param;
        } else if (param.value[0] == '\0') {
            clears = clears || !is_file;
        } else if (param.value[strcspn(param.value, "= ")] != '=') {
            return atl_fail(err, ATL_E_INVALID, "env", "--env must be NAME=VALUE");
        } else {
            atl_buf_printf(is_file ? &of_files : &given, "\\0%s", param.value);
        }
    }
    if (kept == args->count)
        return ATL_OK;

    for (; args->count > kept; args->count--)
        args->reads_text[args->count - 1] = false;
    const char *all =
        atl_arena_format(arena, "%s%s", of_files.data ?: "", given.data ?: ""); /* the last one counts */
    return add_variables(args, all, clears, err);
}

enum atl_code cli_token_read(const struct cli_args *args, char **ret_token, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *variable = getenv("ATOLL_TOKEN");
    struct atl_warnings warnings = {.arena = &arena, .file = args->token_file ?: "ATOLL_TOKEN"};
    struct atl_param token = {.name = "token-file"};
    struct atl_error cause = {0};
    enum atl_code code = ATL_OK;
    if (args->token_file != NULL)
        code = cli_input_read(args->token_file, &bytes, &cause);
    else if (variable != NULL)
        atl_buf_text(&bytes, variable);
    else
        code = atl_fail(&cause, ATL_E_INVALID, NULL,
                        "set ATOLL_TOKEN=USER@REALM!NAME=SECRET, or use --token-file FILE");
    if (code == ATL_OK)
        code =
            set_parsed_value(&token, cli_text_token(bytes.data, bytes.length, &warnings), &warnings, &cause);
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, token.name, "no token: %s", cause.text);
    *ret_token = atl_strdup(token.value);
    return ATL_OK;
}
