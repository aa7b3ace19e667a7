/* Lists, downloads and installs updates with APT. */
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

#include "atoll/node/v1/apt.msg.h"
#include "atoll/node/v1/chores.atl.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/notification/v1/notification.msg.h"
#include "core/packages.h"
#include "io/fs.h"
#include "io/process.h"
#include "notify/notify.h"
#include "pure/text.h"
#include "service/service.h"
#include "system/system.h"
#include "task/wait.h"

#define QUERY_TIMEOUT (50 * ATL_SECOND)
#define LOCK_TIMEOUT  (300 * ATL_SECOND)

enum { DAY_S = 86400 };

enum atl_code node_list_updates(struct atl_oneshot *call, Atoll__Node__V1__PackageList **ret_list,
                                struct atl_error *err)
{
    char *text = NULL;
    ATL_TRY(node_run(call, (const char *const[]){"apt-get", "--simulate", "dist-upgrade", NULL},
                     QUERY_TIMEOUT, &text, err));
    Atoll__Node__V1__PackageList *list = node_parse_simulation(text, call->arena);
    *ret_list = list;
    if (list->n_entry == 0)
        return ATL_OK;
    const char **argv = atl_arena_array(call->arena, const char *, list->n_entry + 4);
    argv[0] = "apt-cache";
    argv[1] = "show";
    argv[2] = "--";
    for (size_t i = 0; i < list->n_entry; i++)
        argv[3 + i] =
            atl_arena_format(call->arena, "%s=%s", list->entry[i]->package, list->entry[i]->version);
    ATL_TRY(node_run(call, argv, QUERY_TIMEOUT, &text, err));
    node_add_descriptions(list, text, call->arena);
    return ATL_OK;
}

enum atl_code node_list_versions(struct atl_oneshot *call, Atoll__Node__V1__PackageList **ret_list,
                                 struct atl_error *err)
{
    char *text = NULL;
    static const char format[] = NODE_DPKG_FORMAT;
    struct utsname system = {0};
    ATL_TRY(node_run(call, (const char *const[]){"dpkg-query", "--show", "--showformat", format, NULL},
                     20 * ATL_SECOND, &text, err));
    (void)uname(&system);
    const char *own = atl_arena_format(
        call->arena,
        "pve-manager\t%s\tall\tinstalled\tadmin\toptional\tAtoll, under the name that clients look for",
        atl_version());
    Atoll__Node__V1__PackageList *list =
        node_parse_installed(atl_arena_format(call->arena, "%s\n%s", own, text), call->arena);
    list->entry[0]->manager_version = list->entry[0]->version;
    list->entry[0]->running_kernel = atl_arena_strdup(call->arena, system.release);
    pb_node_package_set_restart_kernel(list->entry[0], node_find_newer_kernel(list, system.release));
    *ret_list = list;
    return ATL_OK;
}

static enum atl_code list_packages(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                                   struct atl_error *err)
{
    (void)in;
    Atoll__Node__V1__PackageList *list = NULL;
    ATL_TRY((call->rpc == &atl_rpc_node_v1_NodePackages_ListUpdates ? node_list_updates
                                                                    : node_list_versions)(call, &list, err));
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_changelog(struct atl_oneshot *call, const Atoll__Node__V1__ChangelogRequest *in,
                                   struct atl_error *err)
{
    struct atl_error why = {0};
    char *text = NULL;
    const char *package =
        in->version != NULL ? atl_arena_format(call->arena, "%s=%s", in->name, in->version) : in->name;
    if (node_run(call, (const char *const[]){"apt-get", "-qq", "changelog", "--", package, NULL},
                 QUERY_TIMEOUT, &text, &why) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, "name",
                        "cannot get the changelog of %s; its repository may have none: %s", package,
                        why.text);
    node_answer_text(call, text);
    return ATL_OK;
}

struct apt_run {
    struct atl_task *task;
    struct atl_buf line;
    char failure[ATL_TEXT_MAX];
    int exit_status;
};

/* A line of APT::Status-Fd is "dlstatus:N:PERCENT:TEXT" or "pmstatus:PACKAGE[:ARCH]:PERCENT:TEXT". */
static void handle_line(struct apt_run *run, const char *line)
{
    if (atl_text_begins(line, "E: ") && run->failure[0] == '\0')
        (void)atl_copy(run->failure, sizeof run->failure, line + 3);
    if (!atl_text_begins(line, "dlstatus:") && !atl_text_begins(line, "pmstatus:")) {
        atl_task_log(run->task, "%s", line);
        return;
    }
    for (const char *at = strchr(line + 9, ':'); at != NULL; at = strchr(at + 1, ':')) {
        char *end = NULL;
        double percent = strtod(at + 1, &end);
        if (end == at + 1 || *end != ':')
            continue;
        atl_task_progress(run->task, percent / 100, "%s", end + 1);
        return;
    }
}

static bool on_output(const uint8_t *bytes, size_t size, void *user)
{
    struct apt_run *run = user;
    for (size_t i = 0; i < size; i++) {
        bool ends_line = bytes[i] == '\n' || bytes[i] == '\r';
        if (!ends_line && run->line.length < ATL_TASK_LINE_MAX)
            atl_buf_char(&run->line, (char)bytes[i]);
        if (!ends_line || run->line.length == 0)
            continue;
        handle_line(run, run->line.data);
        atl_buf_reset(&run->line);
    }
    return true;
}

static void on_ended(const struct atl_process_end *end, void *user)
{
    struct apt_run *run = user;
    run->exit_status = end->exit_status;
}

static enum atl_code run_apt(struct atl_oneshot *call, const char *const *argv, bool may_stop,
                             struct atl_error *err)
{
    struct apt_run run = {.task = call->task};
    const struct atl_process_options options = {
        .argv = argv,
        .env = (const char *const[]){"DEBIAN_FRONTEND=noninteractive", NULL},
        .timeout = 4 * ATL_HOUR,
        .cancel = may_stop ? atl_task_cancel(call->task) : NULL,
        .on_output = on_output,
        .merges_errors = true};
    enum atl_code code = atl_process_wait(&options, on_ended, &run, err);
    atl_buf_done(&run.line);
    if (code != ATL_OK || run.exit_status == 0)
        return code;
    if (atl_task_stopped(call->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return atl_fail(err, ATL_E_STATE, NULL, "apt-get failed: %s",
                    run.failure[0] != '\0' ? run.failure : "see the log of the task");
}

/* DPkg::Lock::Timeout does not cover the lock of the lists, which another refresh may hold. */
enum atl_code node_refresh_packages(struct atl_oneshot *call, bool is_quiet, struct atl_error *err)
{
    const char *const argv[] = {
        "apt-get", is_quiet ? "-qq" : "-q", "--error-on=any", "-oAPT::Status-Fd=1", "update", NULL};
    for (struct atl_wait wait = atl_task_wait(call->task, LOCK_TIMEOUT, 5 * ATL_SECOND);;) {
        struct atl_error cause = {0};
        const enum atl_code code = run_apt(call, argv, true, &cause);
        if (code == ATL_OK)
            return code;
        if (strstr(cause.text, "Could not get lock") == NULL || atl_wait_is_over(&wait))
            return atl_fail(err, code, NULL, "%s", cause.text);
        atl_task_log(call->task, "waiting for the other refresh of the package lists");
        (void)atl_wait_pause(&wait);
    }
}

/* A unit of its own frees dpkg from the agent's sandbox, and lets it finish if the task is killed. */
enum atl_code node_install_updates(struct atl_oneshot *call, struct atl_error *err)
{
    enum { OWN_UNIT_WORDS = 7 };
    static const char *const argv[] = {"systemd-run",
                                       "--quiet",
                                       "--wait",
                                       "--pipe",
                                       "--collect",
                                       "--unit=atoll-install-updates",
                                       "--setenv=DEBIAN_FRONTEND=noninteractive",
                                       "apt-get",
                                       "-qy",
                                       "-oAPT::Status-Fd=1",
                                       "-oDPkg::Lock::Timeout=300",
                                       "-oDpkg::Use-Pty=0",
                                       "-oDpkg::Options::=--force-confdef",
                                       "-oDpkg::Options::=--force-confold",
                                       "--no-remove",
                                       "dist-upgrade",
                                       NULL};
    return run_apt(call, node_is_installed(call) ? argv : argv + OWN_UNIT_WORDS, false, err);
}

/* Sends the whole list if it has a version that the last notification lacked. */
static enum atl_code announce_updates(struct atl_oneshot *call, const Atoll__Node__V1__PackageList *list,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    const char *path = node_state_path(call, "packages-announced");
    const char *announced = node_read_optional(call, path);
    bool has_news = false;
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Node__V1__Package *package = list->entry[i];
        const char *line = atl_arena_format(call->arena, "  %s %s%s\n", package->package, package->version,
                                            package->security ? " (security)" : "");
        has_news = has_news || strstr(announced, line) == NULL;
        atl_buf_text(&lines, line);
    }
    if (!has_news)
        return ATL_OK;
    Atoll__Notification__V1__Message message = pb_notification_message();
    message.id = atl_arena_format(call->arena, "updates %s", node_digest(call, lines.data));
    message.type = atl_arena_strdup(call->arena, "package-updates");
    message.severity = atl_arena_strdup(call->arena, "info");
    message.title = atl_arena_format(call->arena, "New software packages available (%s)", call->node);
    ATL_TRY(node_notify(
        call, &message,
        atl_arena_format(call->arena, "Node %s has these updates:\n\n%s", call->node, lines.data), err));
    return node_write_file(path, lines.data, 0600, err);
}

static enum atl_code refresh_and_count(struct atl_oneshot *call, bool is_quiet, bool notifies,
                                       struct atl_error *err)
{
    Atoll__Node__V1__PackageList *list = NULL;
    ATL_TRY(node_refresh_packages(call, is_quiet, err));
    ATL_TRY(node_list_updates(call, &list, err));
    atl_task_log(call->task, "updates: %zu", list->n_entry);
    return notifies ? announce_updates(call, list, err) : ATL_OK;
}

static enum atl_code refresh(struct atl_oneshot *call, const Atoll__Node__V1__RefreshRequest *in,
                             struct atl_error *err)
{
    return refresh_and_count(call, in->quiet, in->notify, err);
}

static enum atl_code install(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                             struct atl_error *err)
{
    (void)in;
    return node_install_updates(call, err);
}

static enum atl_code check_daily_refresh(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                                         struct atl_error *err)
{
    (void)in;
    (void)err;
    call->skips_task = !node_is_installed(call) || !node_take_turn(call, "packages-refreshed", DAY_S);
    return ATL_OK;
}

static enum atl_code refresh_daily(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                                   struct atl_error *err)
{
    (void)in;
    return refresh_and_count(call, true, true, err);
}

ATL_ONESHOT(node_v1_NodePackages_ListUpdates) = {.answer = list_packages};
ATL_ONESHOT(node_v1_NodePackages_ListVersions) = {.answer = list_packages};
ATL_ONESHOT(node_v1_NodePackages_GetChangelog) = {.answer = get_changelog};
ATL_ONESHOT(node_v1_NodePackages_Refresh) = {.task_type = "aptupdate", .work = refresh};
ATL_ONESHOT(node_v1_NodePackages_Install) = {.task_type = "aptupgrade", .work = install};
ATL_ONESHOT(node_v1_HostChores_RefreshPackages) = {
    .answer = check_daily_refresh, .task_type = "aptupdate", .work = refresh_daily};
