/* Runs apt-get, apt-cache and dpkg-query, and reads the progress of apt-get. */
#include "tool/apt.h"

#include <stdlib.h>
#include <string.h>

#include "io/wait.h"
#include "pure/base/buf.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "tool/unit.h"

constexpr atl_ns QUERY_TIMEOUT = 50 * ATL_SECOND;
#define NO_QUESTIONS  "DEBIAN_FRONTEND=noninteractive"
#define SHOW_PROGRESS "-oAPT::Status-Fd=1"
#define WAIT_FOR_DPKG "-oDPkg::Lock::Timeout=300"

constexpr int LINE_MAX_BYTES = 4096;

const char *const atl_apt_interactive_upgrade[] = {"/usr/bin/apt-get", "dist-upgrade", NULL};

/* --- questions --- */

static enum atl_code query_apt(const char *const *argv, struct atl_arena *arena, char **ret_report,
                               struct atl_error *err)
{
    const struct atl_tool tool = {.argv = argv, .package = "apt", .timeout = QUERY_TIMEOUT};
    return atl_tool_run(&tool, arena, ret_report, err);
}

enum atl_code atl_apt_simulate_upgrade(struct atl_arena *arena, char **ret_report, struct atl_error *err)
{
    static const char *const argv[] = {"apt-get", "--simulate", "dist-upgrade", NULL};
    return query_apt(argv, arena, ret_report, err);
}

enum atl_code atl_apt_show(const char *const *packages, struct atl_arena *arena, char **ret_report,
                           struct atl_error *err)
{
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, "apt-cache", "show", "--");
    atl_argv_add_list(&words, packages);
    return query_apt(words.items, arena, ret_report, err);
}

enum atl_code atl_apt_changelog(const char *package, struct atl_arena *arena, char **ret_report,
                                struct atl_error *err)
{
    const char *const argv[] = {"apt-get", "-qq", "changelog", "--", package, NULL};
    return query_apt(argv, arena, ret_report, err);
}

enum atl_code atl_apt_list_installed(const char *format, struct atl_arena *arena, char **ret_report,
                                     struct atl_error *err)
{
    const char *const argv[] = {"dpkg-query", "--show", "--showformat", format, NULL};
    const struct atl_tool tool = {.argv = argv, .package = "dpkg", .timeout = 20 * ATL_SECOND};
    return atl_tool_run(&tool, arena, ret_report, err);
}

enum atl_code atl_apt_list_files(const char *package, struct atl_arena *arena, char **ret_report,
                                 struct atl_error *err)
{
    const char *const argv[] = {"dpkg-query", "--listfiles", "--", package, NULL};
    const struct atl_tool tool = {.argv = argv, .package = "dpkg", .timeout = 20 * ATL_SECOND};
    return atl_tool_run(&tool, arena, ret_report, err);
}

enum atl_code atl_apt_list_offers(const char *package, struct atl_arena *arena, char **ret_report,
                                  struct atl_error *err)
{
    const char *const argv[] = {"apt-cache", "-qq", "-oAPT::Cmd::Pattern-Only=true", "madison", "--",
                                package,     NULL};
    return query_apt(argv, arena, ret_report, err);
}

char *atl_apt_find_candidate(const char *package, struct atl_arena *arena)
{
    static const char label[] = "Candidate: ";
    char *report = NULL;
    if (query_apt((const char *const[]){"apt-cache", "policy", package, NULL}, arena, &report, NULL) !=
            ATL_OK ||
        (report = strstr(report, label)) == NULL || report[strlen(label)] == '(')
        return atl_arena_strdup(arena, "");
    report += strlen(label);
    return strsep(&report, "\n");
}

/* --- changes --- */

/* A line of APT::Status-Fd is "dlstatus:N:PERCENT:TEXT" or "pmstatus:PACKAGE[:ARCH]:PERCENT:TEXT". */
const char *atl_apt_read_line(const struct atl_apt *apt, const char *line)
{
    const char *status = atl_text_after(line, "dlstatus:") ?: atl_text_after(line, "pmstatus:");
    if (status == NULL) {
        if (apt->on_line != NULL)
            apt->on_line(line, apt->user);
        return atl_text_after(line, "E: ");
    }

    for (const char *at = strchr(status, ':'); at != NULL && apt->on_progress != NULL;
         at = strchr(at + 1, ':')) {
        char *end = NULL;
        const double percent = strtod(at + 1, &end);
        if (end != at + 1 && *end == ':') {
            apt->on_progress(percent / 100, end + 1, apt->user);
            break;
        }
    }
    return NULL;
}

struct apt_op {
    const struct atl_apt *apt;
    struct atl_buf line;
    char failure[ATL_TEXT_MAX]; /* the first error; later ones are its consequences */
    int exit_status;
};

static bool on_apt_output(const uint8_t *bytes, size_t size, void *user)
{
    struct apt_op *op = user;
    for (size_t i = 0; i < size; i++) {
        const bool ends_line = bytes[i] == '\n' || bytes[i] == '\r';
        if (!ends_line && op->line.length < LINE_MAX_BYTES)
            atl_buf_char(&op->line, (char)bytes[i]);
        if (!ends_line || op->line.length == 0)
            continue;

        const char *failure = atl_apt_read_line(op->apt, op->line.data);
        if (failure != NULL && op->failure[0] == '\0')
            (void)atl_copy(op->failure, sizeof op->failure, failure);
        atl_buf_reset(&op->line);
    }
    return true;
}

static void on_apt_ended(const struct atl_process_end *end, void *user)
{
    struct apt_op *op = user;
    op->exit_status = end->exit_status;
}

/* Runs apt-get once. It uses only the words, the environment and `cancel` of the tool. */
static enum atl_code run_change(const struct atl_apt *apt, const struct atl_tool *tool, struct atl_error *err)
{
    struct apt_op op = {.apt = apt};
    const struct atl_process_options options = {.argv = tool->argv,
                                                .env = tool->env ?: (const char *const[]){NO_QUESTIONS, NULL},
                                                .stdin_fd = apt->stdin_fd,
                                                .timeout = apt->timeout,
                                                .cancel = tool->cancel,
                                                .on_output = on_apt_output,
                                                .merges_errors = true};
    const enum atl_code code = atl_process_wait(&options, on_apt_ended, &op, err);
    atl_buf_done(&op.line);
    if (code != ATL_OK || op.exit_status == 0)
        return code;

    if (apt->cancel != NULL && atomic_load(apt->cancel))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    const char *advice = apt->on_line != NULL ? "see the log of the task" : "see /var/log/apt/term.log";
    return atl_fail(err, ATL_E_STATE, NULL, "apt-get failed: %s",
                    op.failure[0] != '\0' ? op.failure : advice);
}

/* DPkg::Lock::Timeout does not cover the lock of the lists, so this function retries. */
enum atl_code atl_apt_update(const struct atl_apt *apt, unsigned int flags, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_argv words = {.arena = &arena};
    ATL_ARGV_ADD(&words, "apt-get", (flags & ATL_APT_QUIET) != 0 ? "-qq" : "-q",
                 (flags & ATL_APT_STRICT) != 0 ? "--error-on=any" : NULL, SHOW_PROGRESS, "update");
    const struct atl_tool tool = {.argv = words.items, .cancel = apt->cancel};

    struct atl_wait wait = atl_wait_begin(ATL_APT_LOCK_TIMEOUT, 5 * ATL_SECOND);
    wait.cancel = apt->cancel;
    for (;;) {
        struct atl_error cause = {0};
        if (run_change(apt, &tool, &cause) == ATL_OK)
            return ATL_OK;
        if (!atl_foreign_says(cause.text, ATL_APT_IS_LOCKED) || atl_wait_is_over(&wait))
            return atl_fail_from(err, &cause, "%s", cause.text);
        if (apt->on_line != NULL)
            apt->on_line("waiting for the other refresh of the package lists", apt->user);
        (void)atl_wait_pause(&wait);
    }
}

enum atl_code atl_apt_install(const struct atl_apt *apt, const char *const *packages, struct atl_error *err)
{
    static const char *const env[] = {NO_QUESTIONS, "NEEDRESTART_SUSPEND=1", NULL};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_argv words = {.arena = &arena};
    ATL_ARGV_ADD(&words, "apt-get", "install", "--yes", "--quiet", "--no-install-recommends", "--no-upgrade",
                 "--no-remove", WAIT_FOR_DPKG);
    atl_argv_add_list(&words, packages);
    return run_change(apt, &(const struct atl_tool){.argv = words.items, .env = env}, err);
}

enum atl_code atl_apt_upgrade(const struct atl_apt *apt, const char *unit, struct atl_error *err)
{
    static const char *const argv[] = {"apt-get",
                                       "-qy",
                                       SHOW_PROGRESS,
                                       WAIT_FOR_DPKG,
                                       "-oDpkg::Use-Pty=0",
                                       "-oDpkg::Options::=--force-confdef",
                                       "-oDpkg::Options::=--force-confold",
                                       "--no-remove",
                                       "dist-upgrade",
                                       NULL};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_transient_unit transient = {.name = unit, .variable = NO_QUESTIONS};
    const struct atl_tool tool = {.argv = unit != NULL ? atl_unit_wrap(&transient, argv, &arena) : argv};
    return run_change(apt, &tool, err);
}
