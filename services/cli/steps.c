/* Choosing the transport, following a task, and printing warnings. */
#include "cli.h"
#include "io/loop.h"

#include <json-c/json.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/task/v1/task.atl.h"
#include "io/wait.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

void cli_find_folders(struct cli_args *args)
{
    if (args->run_dir == NULL)
        args->run_dir = getenv("ATOLL_RUN_DIR") != NULL ? getenv("ATOLL_RUN_DIR") : "/run/atoll";
    if (args->state_dir == NULL)
        args->state_dir = getenv("ATOLL_STATE_DIR");
}

bool cli_is_remote(const struct cli_args *args)
{
    return args->host != NULL || args->site != NULL;
}

enum atl_code cli_open(struct cli_args *args, struct cli_transport *ret_transport, struct atl_error *err)
{
    if (args->host == NULL) {
        args->host = getenv("ATOLL_HOST");
        args->host_is_inherited = true;
    }
    cli_find_folders(args);
    if (args->host == NULL && args->site != NULL)
        return cli_site_open(args, ret_transport, err);
    return args->host != NULL ? cli_remote_open(args, ret_transport, err)
                              : cli_local_open(args, ret_transport, err);
}

const char *cli_json_text(const char *json, const char *key, struct atl_arena *arena)
{
    json_object *object = json_tokener_parse(json);
    json_object *value = NULL;
    const char *text = NULL;
    if (json_object_is_type(object, json_type_object) && json_object_object_get_ex(object, key, &value) &&
        value != NULL)
        text = atl_arena_strdup(arena, json_object_get_string(value));
    (void)json_object_put(object);
    return text;
}

/* --- tasks --- */

struct log {
    cli_line_fn *fn; /* NULL: the log is not read */
    void *user;
    uint64_t next;
    bool is_polled;
};

static void print_log(json_object *lines, struct log *log)
{
    size_t count = json_object_is_type(lines, json_type_array) ? json_object_array_length(lines) : 0;
    for (size_t i = 0; i < count; i++) {
        json_object *line = json_object_array_get_idx(lines, i);
        uint64_t number = (uint64_t)json_object_get_int64(json_object_object_get(line, "n"));
        const char *text = json_object_get_string(json_object_object_get(line, "t"));
        if (number <= log->next || text == NULL)
            continue;
        log->fn(text, log->user);
        log->next = number;
    }
    (void)fflush(stdout);
}

static enum atl_code read_log(const struct cli_transport *transport, const char *node, const char *upid,
                              struct log *log, struct atl_error *err)
{
    char start[24];
    (void)snprintf(start, sizeof start, "%" PRIu64, log->next);
    const struct atl_param params[] = {{"node", node}, {"upid", upid}, {"start", start}, {"limit", "1000"}};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    ATL_TRY(transport->call(transport->self, &atl_rpc_task_v1_Tasks_GetLog, params, ATL_COUNT(params), &json,
                            &errors, err));
    json_object *lines = json_tokener_parse(json.data);
    print_log(lines, log);
    (void)json_object_put(lines);
    return ATL_OK;
}

char *cli_upid_of(struct atl_arena *arena, const char *json)
{
    size_t length = strlen(json);
    if (length < 2 || json[0] != '"')
        return NULL;
    return atl_arena_strndup(arena, json + 1, length - 2);
}

/* Waits for the task's end, or for more lines. Proxmox VE refuses that, and is polled. */
static enum atl_code await_status(const struct cli_transport *transport, const char *node, const char *upid,
                                  struct log *log, struct atl_buf *json, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *lines = atl_format("%" PRIu64, log->next);
    const struct atl_param params[] = {{"node", node}, {"upid", upid}, {"wait", "10"}, {"lines", lines}};
    const struct atl_rpc *rpc = &atl_rpc_task_v1_Tasks_GetStatus;
    struct atl_errors errors = {0};
    if (!log->is_polled && !transport->polls_tasks) {
        const enum atl_code code =
            transport->call(transport->self, rpc, params, log->fn != NULL ? 4 : 3, json, &errors, err);
        if (code != ATL_E_INVALID && code != ATL_E_UNIMPLEMENTED)
            return code;
        log->is_polled = true;
        errors = (struct atl_errors){0};
    }
    return transport->call(transport->self, rpc, params, 2, json, &errors, err);
}

static enum atl_code wait_for_task(const struct cli_transport *transport, const char *upid, struct log log,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *node = atl_text_begins(upid, "UPID:") ? upid + 5 : upid;
    node = atl_arena_strndup(&arena, node, strcspn(node, ":"));
    const atl_ns began = atl_clock_monotonic();
    for (;;) {
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        const atl_ns asked = atl_clock_monotonic();
        const uint64_t known_lines = log.next;
        ATL_TRY(await_status(transport, node, upid, &log, &json, err));
        if (log.fn != NULL) /* after the status, so that no line is missed */
            ATL_TRY(read_log(transport, node, upid, &log, err));
        const char *status = cli_json_text(json.data, "status", &arena);
        const char *result = cli_json_text(json.data, "exitstatus", &arena);
        if (status != NULL && strcmp(status, "stopped") == 0) {
            if (result != NULL && cli_task_succeeded(result))
                return ATL_OK;
            return atl_fail(err, ATL_E_UNKNOWN, NULL, "%s", result ?: "the task ended without a result");
        }
        if (atl_clock_monotonic() - asked >= (log.next > known_lines ? 100 * ATL_MS : ATL_SECOND))
            continue;
        /* The node has not waited. The pause grows with the task's age, so it adds only a few percent. */
        atl_ns pause = 2 * ATL_MS + (atl_clock_monotonic() - began) / 20;
        (void)atl_wait_sleep(pause < 500 * ATL_MS ? pause : 500 * ATL_MS, NULL);
    }
}

static struct sigaction interrupt_before;

static void on_interrupt(int number)
{
    static const char hint[] =
        "\natoll: hint: the task continues; see 'atoll task list', 'atoll task wait' and 'atoll task stop'\n";
    (void)!write(STDERR_FILENO, hint, sizeof hint - 1);
    (void)sigaction(number, &interrupt_before, NULL);
    (void)raise(number);
}

enum atl_code cli_task_read(const struct cli_transport *transport, const char *upid, cli_line_fn *fn,
                            void *user, struct atl_error *err)
{
    (void)sigaction(SIGINT, NULL, &interrupt_before);
    if (interrupt_before.sa_handler == SIG_DFL)
        (void)sigaction(SIGINT, &(struct sigaction){.sa_handler = on_interrupt}, NULL);
    enum atl_code code = wait_for_task(transport, upid, (struct log){.fn = fn, .user = user}, err);
    (void)sigaction(SIGINT, &interrupt_before, NULL);
    return code;
}

static void print_line(const char *line, void *)
{
    (void)puts(line);
}

enum atl_code cli_task_follow(const struct cli_transport *transport, const char *upid, struct atl_error *err)
{
    return cli_task_read(transport, upid, print_line, NULL, err);
}

void cli_warn_of_line(const char *line, void *)
{
    if (atl_log_line_read(line, &line) == ATL_LINE_WARNING)
        cli_warn(line);
    else if (atl_text_begins(line, "| ")) /* the output of a guest that has failed */
        (void)fprintf(stderr, "%s\n", line);
}

enum atl_code cli_task_wait(const struct cli_transport *transport, const char *upid, struct atl_error *err)
{
    return wait_for_task(transport, upid, (struct log){.fn = cli_warn_of_line}, err);
}

static bool hides_warnings;

void cli_hide_warnings(void)
{
    hides_warnings = true;
}

void cli_warn(const char *text)
{
    static char printed[64][ATL_TEXT_MAX];
    static size_t count;
    struct atl_error clean; /* without control characters */
    if (hides_warnings)
        return;
    (void)atl_fail(&clean, ATL_E_INVALID, NULL, "%s", text);
    for (size_t i = 0; i < count; i++)
        if (strcmp(printed[i], clean.text) == 0)
            return;
    if (count < ATL_COUNT(printed))
        (void)atl_copy(printed[count++], ATL_TEXT_MAX, clean.text);
    (void)fprintf(stderr, "atoll: warning: %s\n", clean.text);
}
