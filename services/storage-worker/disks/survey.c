/* Collects the facts about the node's disks, and their health. */
#include <dirent.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "disks/disks.h"
#include "drivers/reach.h"
#include "io/process.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/storage/smart.h"

constexpr atl_ns LSBLK_TIMEOUT = 30 * ATL_SECOND;
constexpr atl_ns SMART_TIMEOUT = 10 * ATL_SECOND;
constexpr atl_ns HEALTH_TIMEOUT = 30 * ATL_SECOND; /* for all disks of a list */

static const char *resolve(const struct worker_disks *disks, const char *path)
{
    ATL_FREE_AT_EXIT char *real = atl_text_begins(path, "/dev/") ? realpath(path, NULL) : NULL;
    return atl_arena_strdup(disks->arena, real ?: path);
}

Atoll__Disk__V1__Disk *worker_disks_at(const struct worker_disks *disks, const char *path)
{
    return worker_disks_find(&disks->all, resolve(disks, path));
}

/* A link that names the content vanishes with it. */
static void read_links(const struct worker_disks *disks, struct worker_labels *links)
{
    glob_t found = {0};
    (void)glob("/dev/disk/by-id/*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (strstr(found.gl_pathv[i], "/lvm-pv-uuid-") == NULL && strstr(found.gl_pathv[i], "/dm-") == NULL)
            worker_labels_add(links, resolve(disks, found.gl_pathv[i]), found.gl_pathv[i], disks->arena);
    globfree(&found);
}

static void read_trial_disks(const struct worker_disks *disks, struct worker_labels *loops)
{
    const char *folder = atl_arena_format(disks->arena, "%s/disks/", disks->call->state_dir);
    glob_t found = {0};
    (void)glob("/sys/block/loop*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *file = worker_read_attribute(disks->call, found.gl_pathv[i], "loop/backing_file");
        if (atl_text_begins(file, folder))
            worker_labels_add(loops,
                              atl_arena_format(disks->arena, "/dev%s", strrchr(found.gl_pathv[i], '/')), file,
                              disks->arena);
    }
    globfree(&found);
}

/* It reads only the links, because a look at a file of a dead server would hang. */
static void read_open_files(const struct worker_disks *disks, const char *process,
                            struct worker_labels *users)
{
    static const char *const probes[] = {"systemd-udevd", "(udev-worker)", "multipathd", "smartd",
                                         "smartctl",      "lsblk",         "lvm"};
    const char *program = worker_read_attribute(disks->call, process, "comm");
    for (size_t i = 0; i < ATL_COUNT(probes); i++)
        if (strcmp(program, probes[i]) == 0)
            return;
    DIR *files = opendir(atl_arena_format(disks->arena, "%s/fd", process));
    for (const struct dirent *entry = NULL; files != NULL && (entry = readdir(files)) != NULL;) {
        char target[NAME_MAX] = "";
        if (readlinkat(dirfd(files), entry->d_name, target, sizeof target - 1) > 0 &&
            atl_text_begins(target, "/dev/") && strchr(target + strlen("/dev/"), '/') == NULL &&
            strcmp(target, "/dev/null") != 0)
            worker_labels_add(users, target,
                              atl_arena_format(disks->arena, "process %s (%s) has it open",
                                               strrchr(process, '/') + 1, program),
                              disks->arena);
    }
    if (files != NULL)
        (void)closedir(files);
}

static enum atl_code read_users(struct worker_disks *disks, struct worker_labels *users,
                                struct atl_error *err)
{
    glob_t found = {0};
    for (size_t i = 0; i < disks->job->n_guests; i++) {
        const Atoll__Disk__V1__Label *guest = disks->job->guests[i];
        if (guest->device != NULL && guest->text != NULL)
            worker_labels_add(users, resolve(disks, guest->device), guest->text, disks->arena);
    }
    const enum atl_code code = worker_disks_pool_users(disks, users, err);
    (void)glob("/proc/[0-9]*", GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        worker_progress(0);
        read_open_files(disks, found.gl_pathv[i], users);
    }
    globfree(&found);
    return code;
}

/* Without udev, lsblk knows no signatures. blkid fails for a device that has none. */
static void probe_all(struct worker_disks *disks)
{
    for (size_t i = 0; i < disks->all.n_entry; i++) {
        Atoll__Disk__V1__Disk *disk = disks->all.entry[i];
        if (worker_find_reach(disks->call, disk->devpath) == WORKER_REACH_SILENT)
            continue;
        struct atl_tool tool = atl_disk_probe(disk->devpath, disks->arena);
        tool.timeout = LSBLK_TIMEOUT;
        char *report = NULL;
        if (worker_run(disks->call, &tool, &report, NULL) == ATL_OK)
            worker_disk_add_probe(disk, report, disks->arena);
    }
    worker_disks_share_probes(&disks->all);
}

enum atl_code worker_disks_survey(struct worker_disks *disks, struct atl_error *err)
{
    static const char *const argv[] = {
        "lsblk", "--json", "--bytes", "--paths", "--output", WORKER_LSBLK_COLUMNS, NULL};
    struct worker_disk_facts facts = {.storage_groups = disks->job->groups,
                                      .storage_group_count = disks->job->n_groups};
    char *report = NULL;
    ATL_TRY(
        worker_run(disks->call,
                   &(const struct atl_tool){.argv = argv, .package = "util-linux", .timeout = LSBLK_TIMEOUT},
                   &report, err));
    ATL_TRY(worker_disks_groups(disks, err));
    ATL_TRY(read_users(disks, &facts.users, err));
    facts.lsblk = report;
    facts.groups = disks->groups;
    read_links(disks, &facts.links);
    read_trial_disks(disks, &facts.trial_disks);
    enum atl_code code = worker_disks_read(&facts, disks->arena, &disks->all, err);
    if (access("/run/udev/control", F_OK) != 0)
        probe_all(disks);
    return code != ATL_OK ? code : worker_disks_mark_osds(disks, err);
}

static Atoll__Disk__V1__Smart *read_smart(const struct worker_disks *disks, const char *device, bool wakes)
{
    const struct atl_smart_query query = {.device = device, .wakes = wakes, .with_text = true};
    struct atl_tool tool = atl_smart_query(&query, disks->arena);
    struct atl_error cause = {0};
    char *report = NULL;
    tool.timeout = SMART_TIMEOUT;
    worker_expect(2 * SMART_TIMEOUT);
    const enum atl_code code = atl_tool_run(&tool, disks->arena, &report, &cause);

    Atoll__Disk__V1__Smart *smart = atl_smart_read(report ?: "", disks->arena);
    if (code == ATL_E_ABSENT)
        pb_disk_smart_copy_text(smart, disks->arena, cause.text);
    return smart;
}

enum atl_code worker_disks_list(struct worker_disks *disks, struct atl_error *err)
{
    const enum atl_code code = worker_disks_survey(disks, err);
    const atl_ns deadline = atl_clock_monotonic() + HEALTH_TIMEOUT;
    for (size_t i = 0; disks->job->reads_health && i < disks->all.n_entry && atl_clock_monotonic() < deadline;
         i++) {
        Atoll__Disk__V1__Disk *disk = disks->all.entry[i];
        if (disk->parent != NULL || worker_find_reach(disks->call, disk->devpath) == WORKER_REACH_SILENT)
            continue;
        const Atoll__Disk__V1__Smart *smart = read_smart(disks, disk->devpath, false);
        disk->health = smart->health;
        disk->wearout = smart->wearout;
        disk->has_wearout = smart->has_wearout;
        disk->warnings = smart->warnings;
        disk->n_warnings = smart->n_warnings;
    }
    disks->report->disks = disks->all.entry;
    disks->report->n_disks = disks->all.n_entry;
    return code;
}

enum atl_code worker_disks_smart(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(worker_disks_survey(disks, err));
    const Atoll__Disk__V1__Disk *disk = worker_disks_at(disks, disks->job->devices[0]);
    if (disk == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a disk of this node", disks->job->devices[0]);
    disks->report->smart = read_smart(disks, disk->parent ?: disk->devpath, true);
    return ATL_OK;
}
