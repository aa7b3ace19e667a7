/*
 * Runs lvm. By itself, it reads all devices of the node, and hangs on any silent one. So a command for a
 * volume group gets only the devices of that group. RUN/storage-worker/groups/NAME remembers them.
 */
#include <string.h>
#include <unistd.h>

#include "core/lvm_scope.h"
#include "drivers/lvm.h"
#include "drivers/reach.h"
#include "io/fs.h"
#include "io/wait.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"

constexpr int LVM_FILE_MAX_BYTES = 1 << 20;

/* The limit for a change is long, because a killed lvm can leave a device suspended. */
constexpr atl_ns CHANGE_TIMEOUT = 10 * ATL_MINUTE;
/* The commands of a request share one check of the devices for this time. */
constexpr atl_ns CHECK_LIFE = 5 * ATL_SECOND;

/* The last check of this process. It may serve several requests. */
static struct {
    char group[128];
    atl_ns ends_at;
} last_check;

static char *read_or_empty(const struct worker_call *call, const char *path)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const bool is_read = atl_fs_read(path, LVM_FILE_MAX_BYTES, NULL, &text, NULL) == ATL_OK;
    return atl_arena_strdup(call->arena, is_read && text.length > 0 ? text.data : "");
}

/* lvm ignores all filters if it gets `devices`. NULL: it reads those that are better than `skipped`. */
struct lvm_scope {
    const char *devices;
    enum worker_reach skipped;
};

static enum atl_code run_lvm(struct worker_call *call, struct lvm_scope scope, const char *const *words,
                             char **ret_output, struct atl_error *err)
{
    static const char *const env[] = {"LVM_SUPPRESS_FD_WARNINGS=1", NULL};
    struct worker_lvm_filters own = {0};
    worker_lvm_filters_read(read_or_empty(call, "/etc/lvm/lvm.conf"), &own);
    worker_lvm_filters_read(read_or_empty(call, "/etc/lvm/lvmlocal.conf"), &own);
    const char *skipped = scope.devices == NULL ? worker_list_by_reach(call, scope.skipped) : "";

    struct atl_argv argv = {.arena = call->arena};
    ATL_ARGV_ADD(&argv, "lvm", words[0], worker_lvm_config(&own, skipped, call->arena));
    if (scope.devices != NULL)
        ATL_ARGV_ADD(&argv, "--devices", scope.devices);
    atl_argv_add_list(&argv, words + 1);
    const struct atl_tool tool = {.argv = argv.items,
                                  .package = "lvm2",
                                  .env = env,
                                  .timeout = ret_output != NULL ? WORKER_LVM_REPORT_TIMEOUT : CHANGE_TIMEOUT};
    struct atl_error error = {0};
    if (worker_run(call, &tool, ret_output, &error) == ATL_OK)
        return ATL_OK;
    return atl_fail_at(err, atl_foreign_lvm_code(error.text), NULL, words[0], error.text, error.coding);
}

enum atl_code worker_lvm_run_on(struct worker_call *call, const char *devices, const char *const *words,
                                char **ret_output, struct atl_error *err)
{
    return run_lvm(call, (struct lvm_scope){devices, WORKER_REACH_SILENT}, words, ret_output, err);
}

/* --- the devices of a group --- */

static const char *find_silent(const struct worker_call *call, const char *devices)
{
    for (char *rest = atl_arena_strdup(call->arena, devices); rest != NULL;) {
        const char *device = strsep(&rest, ",");
        if (worker_find_reach(call, device) == WORKER_REACH_SILENT)
            return device;
    }
    return NULL;
}

/* The group may have grown, or a name may belong to another device by now. */
static bool confirm_members(struct worker_call *call, const char *group, const struct worker_members *known,
                            struct worker_members *ret_members)
{
    const char *const words[] = {
        "vgs", "--noheadings", "--separator=|", "--options", WORKER_MEMBER_COLUMNS, group, NULL};
    char *report = NULL;
    if (worker_lvm_run_on(call, known->devices, words, &report, NULL) != ATL_OK)
        return false;
    *ret_members = worker_members_read(report, group, call->arena);
    return ret_members->is_complete && strcmp(ret_members->uuid, known->uuid) == 0;
}

/* It takes no locks, because a command that hangs on another group holds some. */
static enum atl_code scan_members(struct worker_call *call, const char *group, enum worker_reach skipped,
                                  struct worker_members *ret_members, struct atl_error *err)
{
    const char *const words[] = {"pvs",           "--all",     "--readonly",          "--noheadings",
                                 "--separator=|", "--options", WORKER_MEMBER_COLUMNS, NULL};
    char *report = NULL;
    ATL_TRY(run_lvm(call, (struct lvm_scope){.skipped = skipped}, words, &report, err));
    *ret_members = worker_members_read(report, group, call->arena);
    return ATL_OK;
}

/* The kernel needs some seconds to notice a silent server, so the local disks come first. */
static enum atl_code search_members(struct worker_call *call, const char *group,
                                    struct worker_members *ret_members, struct atl_error *err)
{
    const bool is_remote =
        call->settings != NULL && (call->settings->shared || call->settings->base_ != NULL);
    if (!is_remote) {
        ATL_TRY(scan_members(call, group, WORKER_REACH_REMOTE, ret_members, err));
        if (ret_members->is_complete)
            return ATL_OK;
    }
    return scan_members(call, group, WORKER_REACH_SILENT, ret_members, err);
}

/* A full RUN only makes the next request search again. */
static void remember_members(const struct worker_call *call, const char *path,
                             const struct worker_members *members)
{
    const char *text = atl_arena_format(call->arena, "%s %s", members->uuid, members->devices);
    const struct atl_fs_replace_options options = {
        .temporary = atl_arena_format(call->arena, "%s %d", path, getpid())};
    if (members->is_complete && members->is_unique && strcmp(text, read_or_empty(call, path)) != 0)
        (void)atl_fs_replace(path, text, strlen(text), &options, NULL);
}

/* Without a record, `devices` is NULL. */
static struct worker_members recall_members(const struct worker_call *call, const char *group)
{
    char *record = read_or_empty(call, worker_private_path(call, "groups", group));
    const char *uuid = strsep(&record, " ");
    return (struct worker_members){.uuid = uuid, .devices = record};
}

static bool all_answer(const struct worker_call *call, const struct worker_members *known)
{
    return known->devices != NULL && find_silent(call, known->devices) == NULL;
}

/* lvm must not change a group while a device only waits: it would record that device as lost. */
static enum atl_code find_devices(struct worker_call *call, const char *group, bool must_search,
                                  const char **ret_devices, struct atl_error *err)
{
    atl_assert(group != NULL);
    if (strchr(group, '/') != NULL)
        return atl_fail(err, ATL_E_INVALID, "vgname", "'%s' is not the name of a volume group", group);
    const struct worker_members known = recall_members(call, group);
    struct worker_members members = {0};
    if (must_search || !all_answer(call, &known) || !confirm_members(call, group, &known, &members))
        ATL_TRY(search_members(call, group, &members, err));
    const char *silent =
        known.devices != NULL && !members.is_complete ? find_silent(call, known.devices) : NULL;
    if (silent != NULL)
        return atl_fail(err, ATL_E_IO, NULL, "%s of the volume group '%s' does not answer", silent, group);
    if (members.devices[0] == '\0')
        return atl_fail(err, ATL_E_IO, "vgname", "lvm does not find the volume group '%s'", group);
    remember_members(call, worker_private_path(call, "groups", group), &members);
    *ret_devices = members.devices;
    return ATL_OK;
}

enum atl_code worker_lvm_run_in(struct worker_call *call, const char *group, const char *const *words,
                                char **ret_output, struct atl_error *err)
{
    const char *devices = NULL;
    ATL_TRY(find_devices(call, group, false, &devices, err));
    return worker_lvm_run_on(call, devices, words, ret_output, err);
}

static void note_check(struct worker_call *call)
{
    call->group_checked_at = atl_clock_monotonic();
    const bool fits = atl_copy(last_check.group, sizeof last_check.group, call->settings->vgname);
    last_check.ends_at = fits ? call->group_checked_at + CHECK_LIFE : 0;
}

enum atl_code worker_lvm_run(struct worker_call *call, const char *const *words, char **ret_output,
                             struct atl_error *err)
{
    if (worker_require(call->settings->vgname, "vgname", err) != ATL_OK)
        return ATL_E_INVALID;
    if (call->group_devices == NULL || atl_clock_monotonic() - call->group_checked_at > CHECK_LIFE) {
        ATL_TRY(find_devices(call, call->settings->vgname, false, &call->group_devices, err));
        note_check(call);
    }
    return worker_lvm_run_on(call, call->group_devices, words, ret_output, err);
}

/* lvcreate refuses a group that has grown, so the check of an earlier request is enough. */
enum atl_code worker_lvm_create(struct worker_call *call, const char *const *words, struct atl_error *err)
{
    if (call->group_devices != NULL || atl_clock_monotonic() >= last_check.ends_at ||
        !atl_text_is(last_check.group, call->settings->vgname))
        return worker_lvm_run(call, words, NULL, err);
    const struct worker_members known = recall_members(call, last_check.group);
    if (!all_answer(call, &known))
        return worker_lvm_run(call, words, NULL, err);
    const enum atl_code code = worker_lvm_run_on(call, known.devices, words, NULL, err);
    if (code == ATL_OK)
        return ATL_OK;
    ATL_TRY(find_devices(call, last_check.group, false, &call->group_devices, err));
    note_check(call);
    return atl_text_is(call->group_devices, known.devices) ? code : worker_lvm_run(call, words, NULL, err);
}

/* Most requests begin with this report. If it confirms the remembered devices, they need no other check. */
enum atl_code worker_lvm_report_volumes(struct worker_call *call, char **ret_report, struct atl_error *err)
{
    const char *group = call->settings->vgname;
    const char *columns = WORKER_LVS_COLUMNS "," WORKER_GROUP_COLUMNS;
    const char *const words[] = {"lvs",       "--noheadings", "--separator=|", "--units=b", "--nosuffix",
                                 "--options", columns,        group,           NULL};
    if (call->group_devices != NULL || group == NULL || strchr(group, '/') != NULL)
        return worker_lvm_run(call, words, ret_report, err);
    const struct worker_members known = recall_members(call, group);
    const bool has_report =
        all_answer(call, &known) && worker_lvm_run_on(call, known.devices, words, ret_report, NULL) == ATL_OK;
    const bool is_confirmed = has_report && worker_members_match(*ret_report, &known, call->arena);
    if (is_confirmed)
        call->group_devices = known.devices;
    else /* a group without volumes has no row */
        ATL_TRY(find_devices(call, group, !has_report, &call->group_devices, err));
    note_check(call);
    return is_confirmed ? ATL_OK : worker_lvm_run_on(call, call->group_devices, words, ret_report, err);
}
