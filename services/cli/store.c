/* `atoll store show`, `put` and `edit`. config-store checks the files; this side runs the editor. */
#include "cli.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "atoll/store/v1/store.msg.h"
#include "io/fs.h"
#include "pure/formats/lines.h"

constexpr int UNATTENDED_ROUNDS_MAX = 32;

static enum atl_code fetch_file(const struct cli_args *args, const ProtobufCMessage *input,
                                struct atl_arena *arena, const Atoll__Store__V1__File **ret_file,
                                struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    ATL_TRY(cli_local_send(args, args->command->rpc, input, arena, &output, err));
    *ret_file = ((const Atoll__Store__V1__GetReply *)output)->file;
    return ATL_OK;
}

/* Returns NULL and sets err if the file is not text. */
static const char *text_of(const Atoll__Store__V1__File *file, struct atl_arena *arena, struct atl_error *err)
{
    const char *text =
        file->content.len > 0 ? atl_text_decode(file->content.data, file->content.len, arena, NULL) : "";
    if (text == NULL)
        (void)atl_fail(err, ATL_E_INVALID, "path", "'%s' is not text; atoll store read prints its bytes",
                       file->path);
    return text;
}

static enum atl_code show_file(const struct cli_args *args, const ProtobufCMessage *input,
                               struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Store__V1__File *file = NULL;
    ATL_TRY(fetch_file(args, input, arena, &file, err));
    const char *text = text_of(file, arena, err);
    if (text == NULL)
        return ATL_E_INVALID;
    if (fputs(text, stdout) == EOF || fflush(stdout) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the file: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code store_file(const struct cli_args *args, Atoll__Store__V1__PutRequest put,
                                const struct atl_buf *bytes, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCMessage *output = NULL;
    pb_store_put_request_set_content(&put, bytes->data, bytes->length);
    ATL_TRY(cli_local_send(args, &atl_rpc_store_v1_Store_Put, &put.base, &arena, &output, err));
    if (args->output == CLI_OUTPUT_JSON || args->output == CLI_OUTPUT_JSON_PRETTY) {
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        atl_json_encode(&atl_msg_store_v1_TxnReply, output, &json, NULL);
        (void)puts(json.data);
    } else {
        (void)printf("%s was %s.\n", put.path, put.dry_run ? "checked and not stored" : "stored");
    }
    return ATL_OK;
}

static bool failed_check(enum atl_code code, const struct atl_error *err)
{
    return code == ATL_E_INVALID && strcmp(err->field, "content") == 0;
}

static enum atl_code put_file(const struct cli_args *args, Atoll__Store__V1__PutRequest *put,
                              struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (put->has_content)
        return atl_fail(err, ATL_E_INVALID, "content", "--content cannot be given; it is read from SOURCE");
    enum atl_code code = cli_input_read(put->source, &bytes, err);
    put->source = atl_arena_strdup(arena, cli_input_name(put->source));
    if (code == ATL_OK)
        code = store_file(args, *put, &bytes, err);
    if (!failed_check(code, err))
        return code;
    (void)fprintf(stderr, "atoll: %s\n", err->text);
    return atl_fail(err, code, NULL, "%s was not stored; correct the file%s", put->path,
                    put->force || !atl_text_is_utf8(bytes.data, bytes.length, NULL) ? ""
                                                                                    : ", or use --force");
}

/* --- editing --- */

struct session {
    const struct cli_args *args;
    struct atl_arena *arena;
    Atoll__Store__V1__PutRequest put;
    char *copy; /* path of the file that the editor works on */
    const char *original;
    bool is_changed; /* the user has changed the copy */
};

static const char *getenv_or(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : fallback;
}

/* A shell runs the editor, because its variable may hold options. line 0 opens the file at the top. */
static enum atl_code run_editor(const struct session *session, unsigned long line, struct atl_error *err)
{
    const char *editor = getenv_or(
        "VISUAL", getenv_or("EDITOR", access("/usr/bin/editor", X_OK) == 0 ? "/usr/bin/editor" : "vi"));
    const char *line_option = line > 0 ? atl_arena_format(session->arena, "+%lu", line) : "";
    char shell[] = "/bin/sh";
    char option[] = "-c";
    char *const argv[] = {
        shell, option,        atl_arena_format(session->arena, "%s %s \"$1\"", editor, line_option),
        shell, session->copy, NULL};
    pid_t pid = 0;
    int status = 0;
    int error = posix_spawn(&pid, shell, NULL, NULL, argv, environ);
    if (error != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot start the editor '%s': %s", editor, strerror(error));
    sighandler_t before = signal(SIGINT, SIG_IGN); /* Ctrl-C belongs to the editor */
    bool ended = waitpid(pid, &status, 0) == pid;
    (void)signal(SIGINT, before);
    if (!ended || status != 0)
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the editor '%s' failed; nothing was stored", editor);
    return ATL_OK;
}

static bool equals_text(const struct atl_buf *bytes, const char *text, size_t length)
{
    return bytes->length == length && (length == 0 || memcmp(bytes->data, text, length) == 0);
}

/* On a terminal, prompts so that the user can read the error. Otherwise repeats while the file changes. */
static bool wants_another_round(unsigned round, bool made_changes)
{
    char answer[64];
    if (!isatty(STDIN_FILENO))
        return made_changes && round < UNATTENDED_ROUNDS_MAX;
    (void)fputs("Edit again? [Y/n] ", stderr);
    return fgets(answer, sizeof answer, stdin) != NULL && strchr("nNqQ", answer[0]) == NULL;
}

static enum atl_code edit_until_stored(struct session *session, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf refused = {0};
    const char *path = session->put.path;
    unsigned long line = 0;
    for (unsigned round = 1;; round++) {
        ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
        enum atl_code edited = run_editor(session, line, err);
        enum atl_code code = cli_input_read(session->copy, &bytes, err);
        session->is_changed = !equals_text(&bytes, session->original, strlen(session->original));
        if (code != ATL_OK || edited != ATL_OK)
            return err->code;
        if (!session->is_changed) {
            (void)printf("%s was not changed.\n", path);
            return ATL_OK;
        }
        code = store_file(session->args, session->put, &bytes, err);
        if (code == ATL_E_CONFLICT)
            return atl_fail(err, code, "path",
                            "%s was changed by someone else during the edit; nothing was stored", path);
        if (!failed_check(code, err))
            return code;
        (void)fprintf(stderr, "atoll: %s\n", err->text);
        line = strlen(err->text) > strlen(path) ? strtoul(err->text + strlen(path) + 1, NULL, 10) : 0;
        if (!wants_another_round(round, !equals_text(&bytes, refused.data, refused.length)))
            return atl_fail(err, code, NULL, "%s was not stored", path);
        atl_buf_reset(&refused);
        atl_buf_add(&refused, bytes.data, bytes.length);
    }
}

static enum atl_code write_copy(const struct session *session, struct atl_error *err)
{
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_EXCL, .mode = 0666};
    if (atl_fs_write(session->copy, session->original, strlen(session->original), &options, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", session->copy, strerror(errno));
    return ATL_OK;
}

/* The copy is in a folder that only its owner can open, and so are the editor's backups. */
static enum atl_code edit_copy(struct session *session, struct atl_error *err)
{
    char *folder = atl_arena_format(session->arena, "%s/atoll-edit-XXXXXX", getenv_or("TMPDIR", "/tmp"));
    if (mkdtemp(folder) == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", folder, strerror(errno));
    session->copy = atl_arena_format(session->arena, "%s/%s", folder, basename(session->put.path));
    enum atl_code code = write_copy(session, err);
    if (code == ATL_OK)
        code = edit_until_stored(session, err);
    if (code != ATL_OK && session->is_changed) {
        (void)fprintf(stderr, "atoll: your version is kept in %s\n", session->copy);
        return code;
    }
    (void)unlink(session->copy);
    (void)rmdir(folder);
    return code;
}

static enum atl_code edit_file(const struct cli_args *args, const Atoll__Store__V1__EditRequest *params,
                               struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Store__V1__File *file = NULL;
    ATL_TRY(fetch_file(args, &params->base, arena, &file, err));
    auto unchanged = pb_store_compare();
    unchanged.path = params->path;
    unchanged.revision = file->revision;
    if (file->absent)
        pb_store_compare_set_absent(&unchanged, true);
    struct session session = {
        .args = args, .arena = arena, .put = pb_store_put_request(), .original = text_of(file, arena, err)};
    session.put.path = session.put.source = params->path;
    if (params->force)
        pb_store_put_request_set_force(&session.put, true);
    session.put.compare = &unchanged;
    return session.original != NULL ? edit_copy(&session, err) : ATL_E_INVALID;
}

bool cli_store_handles(const struct cli_args *args)
{
    const struct atl_rpc *rpc = args->command->rpc;
    return !cli_is_remote(args) &&
           (rpc == &atl_rpc_store_v1_Store_Show || rpc == &atl_rpc_store_v1_Store_Put ||
            rpc == &atl_rpc_store_v1_Store_Edit);
}

enum atl_code cli_store_run(const struct cli_args *args, struct atl_arena *arena, struct atl_errors *errors,
                            struct atl_error *err)
{
    const struct atl_rpc *rpc = args->command->rpc;
    ProtobufCMessage *input = NULL;
    enum atl_code code = atl_params_decode(rpc->input, args->params, args->count, arena, &input, errors);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "Parameter verification failed.");
    if (rpc == &atl_rpc_store_v1_Store_Show)
        return show_file(args, input, arena, err);
    if (rpc == &atl_rpc_store_v1_Store_Put)
        return put_file(args, (void *)input, arena, err);
    return edit_file(args, (const void *)input, arena, err);
}
