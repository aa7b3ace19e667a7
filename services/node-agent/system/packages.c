/* Lists, downloads and installs updates with APT. */
#include <string.h>
#include <sys/utsname.h>

#include "atoll/node/v1/apt.msg.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/node/v1/periodic.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "core/packages.h"
#include "io/fs.h"
#include "notify/notify.h"
#include "pure/base/text.h"
#include "service/service.h"
#include "system/system.h"
#include "task/wait.h"
#include "tool/apt.h"

constexpr int DAY_S = 86400;

enum atl_code node_list_updates(struct atl_oneshot *call, Atoll__Node__V1__PackageList **ret_list,
                                struct atl_error *err)
{
    char *text = NULL;
    ATL_TRY(atl_apt_simulate_upgrade(call->arena, &text, err));
    Atoll__Node__V1__PackageList *list = node_parse_simulation(text, call->arena);
    *ret_list = list;
    if (list->n_entry == 0)
        return ATL_OK;

    const char **names = atl_arena_array(call->arena, const char *, list->n_entry + 1);
    for (size_t i = 0; i < list->n_entry; i++)
        names[i] = atl_arena_format(call->arena, "%s=%s", list->entry[i]->package, list->entry[i]->version);
    ATL_TRY(atl_apt_show(names, call->arena, &text, err));
    node_add_descriptions(list, text, call->arena);
    return ATL_OK;
}

enum atl_code node_list_versions(struct atl_oneshot *call, Atoll__Node__V1__PackageList **ret_list,
                                 struct atl_error *err)
{
    char *text = NULL;
    struct utsname system = {0};
    ATL_TRY(atl_apt_list_installed(NODE_DPKG_FORMAT, call->arena, &text, err));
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

static enum atl_code list_packages(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                   struct atl_error *err)
{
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
    if (atl_apt_changelog(package, call->arena, &text, &why) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, "name",
                        "cannot get the changelog of %s; its repository may have none: %s", package,
                        why.text);
    node_answer_text(call, text);
    return ATL_OK;
}

static void log_apt_line(const char *line, void *user)
{
    atl_task_log(user, "%s", line);
}

static void show_apt_progress(double share, const char *step, void *user)
{
    atl_task_progress(user, share, "%s", step);
}

static struct atl_apt apt_of_task(struct atl_task *task)
{
    return (struct atl_apt){.timeout = 4 * ATL_HOUR,
                            .cancel = atl_task_cancel(task),
                            .on_line = log_apt_line,
                            .on_progress = show_apt_progress,
                            .user = task};
}

enum atl_code node_refresh_packages(struct atl_oneshot *call, bool is_quiet, struct atl_error *err)
{
    const struct atl_apt apt = apt_of_task(call->task);
    return atl_apt_update(&apt, ATL_APT_STRICT | (is_quiet ? ATL_APT_QUIET : 0), err);
}

/*
 * Runs APT in its own systemd unit. That frees dpkg from the agent's sandbox, and lets it finish if the task
 * is killed.
 */
enum atl_code node_install_updates(struct atl_oneshot *call, struct atl_error *err)
{
    const struct atl_apt apt = apt_of_task(call->task);
    return atl_apt_upgrade(&apt, node_is_installed(call) ? "atoll-install-updates" : NULL, err);
}

/* Sends a notification with all updates, if one of them was not in the last notification. */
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

    auto message = pb_notification_message();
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

static enum atl_code install(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                             struct atl_error *err)
{
    return node_install_updates(call, err);
}

static enum atl_code check_daily_refresh(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                         struct atl_error *)
{
    call->skips_task = !node_is_installed(call) || !node_take_turn(call, "packages-refreshed", DAY_S);
    return ATL_OK;
}

static enum atl_code refresh_daily(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                   struct atl_error *err)
{
    return refresh_and_count(call, true, true, err);
}

ATL_ONESHOT(node_v1_NodePackages_ListUpdates) = {.answer = list_packages};
ATL_ONESHOT(node_v1_NodePackages_ListVersions) = {.answer = list_packages};
ATL_ONESHOT(node_v1_NodePackages_GetChangelog) = {.answer = get_changelog};
ATL_ONESHOT(node_v1_NodePackages_Refresh) = {.work = refresh};
ATL_ONESHOT(node_v1_NodePackages_Install) = {.work = install};
ATL_ONESHOT(node_v1_HostChores_RefreshPackages) = {.answer = check_daily_refresh, .work = refresh_daily};
