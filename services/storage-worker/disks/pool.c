/* ZFS pools and their devices. Nothing here uses -f, so zpool still refuses what lowers the redundancy. */
#include <string.h>
#include <unistd.h>

#include "core/disks/layout.h"
#include "core/disks/reports.h"
#include "disks/disks.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "tool/module.h"

constexpr atl_ns REPORT_TIMEOUT = 20 * ATL_SECOND;
constexpr int TRIES_MAX = 4;

static bool has_zfs(void)
{
    return access("/sys/module/zfs", F_OK) == 0;
}

enum atl_code worker_disks_ask_zfs(struct worker_disks *disks, struct atl_tool tool, char **ret_output,
                                   struct atl_error *err)
{
    tool.timeout = REPORT_TIMEOUT;
    tool.names_cause_first = true;
    return worker_run(disks->call, &tool, ret_output, err);
}

enum atl_code worker_disks_pools(struct worker_disks *disks, struct atl_error *err)
{
    char *report = NULL;
    if (!has_zfs())
        return ATL_OK;
    const enum atl_code code = worker_disks_ask_zfs(
        disks, ATL_ZPOOL(disks->arena, "list", "-Hp", "-o", WORKER_ZPOOL_COLUMNS), &report, err);
    worker_pools_read(report, disks->arena, disks->report);
    return code == ATL_OK && disks->report->n_pools > 0 ? worker_disks_read_schedules(disks, err) : code;
}

/* -L gives the kernel's names of the devices. */
static enum atl_code read_status(struct worker_disks *disks, const char *flags, struct atl_error *err)
{
    const struct atl_tool tool = ATL_ZPOOL(disks->arena, "status", flags, disks->job->name);
    struct atl_error cause = {0};
    char *report = NULL;
    if (has_zfs() && worker_disks_ask_zfs(disks, tool, &report, &cause) != ATL_OK &&
        !atl_foreign_says(cause.text, ATL_ZFS_LACKS_POOL))
        return atl_fail_as(err, ATL_E_IO, NULL, cause.text, cause.coding);
    disks->report->pool = worker_pool_status_read(&report, disks->arena);
    return disks->report->pool != NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_ABSENT, NULL, "this node has no ZFS pool '%s'", disks->job->name);
}

enum atl_code worker_disks_pool(struct worker_disks *disks, struct atl_error *err)
{
    return read_status(disks, "-pP", err);
}

enum atl_code worker_disks_pool_users(struct worker_disks *disks, struct worker_labels *users,
                                      struct atl_error *err)
{
    char *report = NULL;
    const enum atl_code code =
        has_zfs() ? worker_disks_ask_zfs(disks, ATL_ZPOOL(disks->arena, "status", "-pPL"), &report, err)
                  : ATL_OK;
    for (const Atoll__Disk__V1__PoolStatus *pool = NULL;
         (pool = worker_pool_status_read(&report, disks->arena)) != NULL;)
        for (size_t i = 0; i < pool->n_members; i++)
            worker_labels_add(users, pool->members[i]->name,
                              atl_arena_format(disks->arena, "it belongs to the ZFS pool '%s'", pool->name),
                              disks->arena);
    return code;
}

/*
 * zpool partitions the claimed disks, and then opens the partitions by their links. That fails while udev
 * renews a link, holds a disk open, or is 30 s late. The disks were empty, so they are wiped for the next
 * try, which also waits for udev.
 */
static enum atl_code run_on_claimed(struct worker_disks *disks, const char *const *words,
                                    struct atl_error *err)
{
    for (int tries = 1;; tries++) {
        struct atl_error cause = {0};
        const enum atl_code code = worker_disks_run_tool(disks, atl_zpool(words, disks->arena), &cause);
        if (code == ATL_OK)
            return code;
        if (!atl_foreign_says(cause.text, ATL_ZFS_LACKS_DEVICE) ||
            worker_disks_wipe_noted(disks, NULL) != ATL_OK || tries == TRIES_MAX)
            return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    }
}

static enum atl_code run_with_devices(struct worker_disks *disks, const char **first, struct atl_error *err)
{
    const char **argv = NULL;
    enum atl_code code = worker_pool_command(first, disks->job, disks->arena, &argv, err);
    if (code == ATL_OK)
        code = worker_disks_claim(disks, err);
    if (code == ATL_OK) /* the job has the stable paths now */
        code = worker_pool_command(first, disks->job, disks->arena, &argv, err);
    if (code == ATL_OK && !disks->job->only_checks)
        code = run_on_claimed(disks, argv, err);
    worker_disks_settle(disks);
    return code;
}

enum atl_code worker_disks_create_pool(struct worker_disks *disks, struct atl_error *err)
{
    const Atoll__Disk__V1__Job *job = disks->job;
    const char *first[] = {
        "create",
        "-o",
        atl_arena_format(disks->arena, "ashift=%" PRIu32, job->has_ashift ? job->ashift : 12),
        "-O",
        atl_arena_format(disks->arena, "compression=%s", job->compression ?: "on"),
        job->name,
        NULL};
    if (!has_zfs() && worker_disks_run_tool(disks, atl_module_load("zfs", disks->arena), NULL) != ATL_OK)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                        "this node has no ZFS; install the Debian packages zfs-dkms and " ATL_ZFS_PACKAGE);
    if (worker_disks_pool(disks, NULL) == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, NULL, "name: ZFS pool '%s' already exists", job->name);
    ATL_TRY(run_with_devices(disks, first, err));
    worker_disks_limit_arc(disks);
    return ATL_OK;
}

enum atl_code worker_disks_extend(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(worker_disks_pool(disks, err));
    return run_with_devices(disks, (const char *[]){"add", disks->job->name, NULL}, err);
}

static enum atl_code check_expansion(struct worker_disks *disks, struct atl_error *err)
{
    const struct atl_tool tool =
        ATL_ZPOOL(disks->arena, "get", "-H", "-o", "value", "feature@raidz_expansion", disks->job->name);
    char *state = NULL;
    /* For a feature that it does not know, ZFS 2.1 succeeds without a state. */
    if (worker_disks_ask_zfs(disks, tool, &state, NULL) != ATL_OK || state[0] < 'a' || state[0] > 'z')
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                        "the installed ZFS cannot expand a RAID-Z group; extend the pool with another group");
    if (atl_text_begins(state, "disabled"))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the pool is too old to expand a RAID-Z group; run zpool upgrade first");
    return ATL_OK;
}

static enum atl_code change_member(struct worker_disks *disks, const char *command, struct atl_error *err)
{
    const char *name = disks->job->member ?: "";
    ATL_TRY(worker_disks_pool(disks, err));
    const Atoll__Disk__V1__PoolStatus *pool = disks->report->pool;
    size_t at = 0;
    while (at < pool->n_members &&
           (pool->members[at]->depth == 0 || strcmp(pool->members[at]->name, name) != 0))
        at++;
    if (at == pool->n_members)
        return atl_fail(err, ATL_E_INVALID, NULL, "member: pool '%s' has no '%s'", pool->name, name);
    const bool attaches = strcmp(command, "attach") == 0;
    if (!pool->members[at]->leaf && !attaches)
        return atl_fail(err, ATL_E_INVALID, NULL, "member: '%s' is a group; give one of its disks", name);
    if (attaches && atl_text_begins(name, "raidz"))
        ATL_TRY(check_expansion(disks, err));
    else if (!pool->members[at]->leaf) /* zpool names a mirror by one of its disks */
        name = pool->members[at + 1]->name;
    ATL_TRY(worker_disks_claim(disks, err));
    if (disks->job->only_checks)
        return ATL_OK;
    return run_on_claimed(disks, ATL_ARGS(command, disks->job->name, name, disks->job->devices[0]), err);
}

enum atl_code worker_disks_replace(struct worker_disks *disks, struct atl_error *err)
{
    return change_member(disks, "replace", err);
}

enum atl_code worker_disks_attach(struct worker_disks *disks, struct atl_error *err)
{
    return change_member(disks, "attach", err);
}

static const Atoll__Disk__V1__Label *find_guest_below(const Atoll__Disk__V1__Job *job, const char *folder)
{
    for (size_t i = 0; folder[0] == '/' && i < job->n_guests; i++) {
        const char *rest =
            job->guests[i]->device != NULL ? atl_text_after(job->guests[i]->device, folder) : NULL;
        if (rest != NULL && (rest[0] == '\0' || rest[0] == '/') && job->guests[i]->text != NULL)
            return job->guests[i];
    }
    return NULL;
}

/* zpool would unmount the other datasets before it fails at the root file system. */
static enum atl_code check_mount_points(struct worker_disks *disks, struct atl_error *err)
{
    const struct atl_tool tool =
        ATL_ZFS(disks->arena, "list", "-Hr", "-t", "filesystem", "-o", "mountpoint", disks->job->name);
    char *report = NULL;
    const enum atl_code code = worker_disks_ask_zfs(disks, tool, &report, err);
    for (char *path = NULL; worker_next_row(&report, &path, 1);) {
        if (strcmp(path, "/") == 0 || strcmp(path, "/boot") == 0)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "pool '%s' holds the node's file system %s",
                            disks->job->name, path);
        const Atoll__Disk__V1__Label *guest = find_guest_below(disks->job, path);
        if (guest != NULL)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "pool '%s' holds %s: %s", disks->job->name,
                            guest->device, guest->text);
    }
    return code;
}

enum atl_code worker_disks_remove_pool(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(read_status(disks, "-pPL", err));
    ATL_TRY(check_mount_points(disks, err));
    ATL_TRY(worker_disks_survey(disks, err));
    for (size_t i = 0; i < disks->report->pool->n_members; i++)
        worker_disks_note(disks, disks->report->pool->members[i]->name, 2);
    if (disks->job->only_checks)
        return ATL_OK;
    struct atl_tool tool = ATL_ZPOOL(disks->arena, "destroy", disks->job->name);
    tool.names_cause_first = true;
    ATL_TRY(worker_run(disks->call, &tool, NULL, err));
    return worker_disks_wipe_noted(disks, err);
}
