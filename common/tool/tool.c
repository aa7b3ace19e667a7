/* Starts a program, confined if it has grants, and finds the cause of its failure in its output. */
#include "tool/tool.h"

#include <string.h>

#include "io/confine.h"
#include "io/search_path.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int NOT_FOUND = 127;

void atl_argv_add(struct atl_argv *words, const char *const *more, size_t count)
{
    const char **items = atl_arena_array(words->arena, const char *, words->count + count + 1);
    for (size_t i = 0; i < words->count; i++)
        items[i] = words->items[i];
    for (size_t i = 0; i < count; i++)
        if (more[i] != NULL)
            items[words->count++] = more[i];
    words->items = items;
}

void atl_argv_add_list(struct atl_argv *words, const char *const *list)
{
    size_t count = 0;
    while (list != NULL && list[count] != NULL)
        count++;
    atl_argv_add(words, list, count);
}

struct atl_tool atl_tool_of(const char *package, const char *const *head, const char *const *tail,
                            struct atl_arena *arena)
{
    struct atl_argv words = {.arena = arena};
    atl_argv_add_list(&words, head);
    atl_argv_add_list(&words, tail);
    return (struct atl_tool){.argv = words.items, .package = package};
}

static bool is_confined(const struct atl_tool *tool)
{
    return tool->grants[0].option != NULL;
}

static const char *const *confine(const struct atl_tool *tool, struct atl_arena *arena)
{
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, atl_confine_program(arena));
    if (tool->death_signal != NULL)
        ATL_ARGV_ADD(&words, ATL_CONFINE_DEATH, tool->death_signal);
    for (size_t i = 0; i < ATL_TOOL_GRANTS_MAX && tool->grants[i].option != NULL; i++) {
        atl_assert(tool->grants[i].path != NULL);
        ATL_ARGV_ADD(&words, tool->grants[i].option, tool->grants[i].path);
    }
    atl_argv_add_list(&words, tool->argv);
    return words.items;
}

struct atl_process_options atl_tool_options(const struct atl_tool *tool, struct atl_arena *arena)
{
    int *passed = atl_arena_array(arena, int, 1);
    *passed = tool->passed;
    return (struct atl_process_options){
        .argv = is_confined(tool) ? confine(tool, arena) : tool->argv,
        .env = tool->env,
        .input = tool->input,
        .input_size = tool->input != NULL && tool->input_size == 0 ? strlen(tool->input) : tool->input_size,
        .capture = ATL_PROCESS_CAPTURE_MAX,
        .pass = passed,
        .pass_count = tool->passed > 0,
        .stdin_fd = tool->stdin_fd,
        .stdout_fd = tool->stdout_fd,
        .timeout = tool->timeout,
        .cancel = tool->cancel};
}

/* The dynamic loader uses the same status for a missing library. */
bool atl_tool_is_missing(const char *program, int exit_status)
{
    return exit_status == NOT_FOUND && !atl_search_path_has(program);
}

/* Returns the first or last line that is neither a warning nor a pointer to a manual, or NULL. */
static const char *find_cause(char *text, bool is_first)
{
    const char *cause = NULL;
    char *refusal = text != NULL && strncasecmp(text, "WARNING", 7) == 0 ? strstr(text, "\ncannot ") : NULL;
    if (is_first && refusal != NULL) /* a warning of zfs has further lines */
        text = refusal;
    while (text != NULL && (cause == NULL || !is_first)) {
        const char *line = atl_text_trim(strsep(&text, "\n"));
        if (line[0] != '\0' && strncasecmp(line, "WARNING", 7) != 0 && !atl_text_begins(line, "Refer to") &&
            !atl_text_begins(line, "dmesg(1)"))
            cause = line;
    }
    return cause;
}

struct tool_op {
    const struct atl_tool *tool;
    struct atl_arena *arena;
    char **ret_output;
    struct atl_error *err;
    enum atl_code code;
};

static enum atl_code fail_missing(const struct atl_tool *tool, struct atl_error *err)
{
    return atl_fail(err, ATL_E_ABSENT, NULL, "this node lacks %s; install the Debian package %s",
                    tool->argv[0], tool->package);
}

/* Some programs print their error to the standard output. */
static enum atl_code describe_failure(const struct tool_op *op, const struct atl_process_end *end)
{
    const char *program = op->tool->argv[0];
    ATL_FREE_AT_EXIT char *messages = atl_strdup(end->errors_size > 0 ? end->errors : end->output);
    const char *cause = find_cause(messages, op->tool->names_cause_first);

    if (cause != NULL && op->tool->quotes_cause_alone)
        return atl_fail(op->err, ATL_E_STATE, NULL, "%s", cause);
    if (end->signal != 0)
        return atl_fail(op->err, ATL_E_STATE, NULL, "%s was terminated by signal %d (%s)", program,
                        end->signal, strsignal(end->signal));
    return atl_fail(op->err, ATL_E_STATE, NULL, "%s failed with %d%s%s", program, end->exit_status,
                    cause != NULL ? ": " : "", cause ?: "");
}

static enum atl_code judge_end(const struct tool_op *op, const struct atl_process_end *end)
{
    const struct atl_tool *tool = op->tool;
    if (end->cancelled)
        return atl_fail(op->err, ATL_E_CANCELLED, NULL, "%s was stopped", tool->argv[0]);
    if (end->timed_out)
        return atl_fail(op->err, ATL_E_DEADLINE, NULL, "%s did not finish in time", tool->argv[0]);
    if (is_confined(tool) && atl_tool_is_missing(tool->argv[0], end->exit_status))
        return fail_missing(tool, op->err);
    if (end->exit_status != 0 && !tool->ignores_status)
        return describe_failure(op, end);

    if (op->ret_output != NULL)
        *op->ret_output = atl_arena_strdup(op->arena, end->output);
    if (tool->ret_warnings != NULL)
        *tool->ret_warnings = atl_arena_strdup(op->arena, end->errors);
    return ATL_OK;
}

static void on_tool_ended(const struct atl_process_end *end, void *user)
{
    struct tool_op *op = user;
    op->code = judge_end(op, end);
}

enum atl_code atl_tool_run(const struct atl_tool *tool, struct atl_arena *arena, char **ret_output,
                           struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct tool_op op = {.tool = tool, .arena = arena, .ret_output = ret_output, .err = err};
    const struct atl_process_options options = atl_tool_options(tool, &scratch);

    const enum atl_code code = atl_process_wait(&options, on_tool_ended, &op, err);
    if (code == ATL_E_ABSENT && !is_confined(tool))
        return fail_missing(tool, err);
    return code != ATL_OK ? code : op.code;
}
