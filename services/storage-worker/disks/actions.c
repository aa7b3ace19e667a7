/* Finds the function for the action of a job about the node's disks. */
#include <string.h>

#include "core/request.h"
#include "disks/disks.h"
#include "pure/base/array.h"

constexpr int NAME = 1;
constexpr int DEVICE = 2;
constexpr int DEVICES = 4;
constexpr int CHANGES = 8;

static const struct action {
    const char *name;
    worker_disks_fn *fn;
    unsigned int needs;
} actions[] = {
    {"list", worker_disks_list, 0},
    {"smart", worker_disks_smart, DEVICE},
    {"diskinit", worker_disks_initialize, DEVICE | CHANGES},
    {"wipedisk", worker_disks_wipe, DEVICE | CHANGES},
    {"folders", worker_disks_folders, 0},
    {"dircreate", worker_disks_create_folder, NAME | DEVICE | CHANGES},
    {"dirremove", worker_disks_remove_folder, NAME | CHANGES},
    {"groups", worker_disks_groups, 0},
    {"lvmcreate", worker_disks_create_group, NAME | DEVICE | CHANGES},
    {"lvmremove", worker_disks_remove_group, NAME | CHANGES},
    {"thin-pools", worker_disks_thin_pools, 0},
    {"lvmthincreate", worker_disks_create_thin_pool, NAME | DEVICE | CHANGES},
    {"lvmthinremove", worker_disks_remove_thin_pool, NAME | CHANGES},
    {"pools", worker_disks_pools, 0},
    {"pool", worker_disks_pool, NAME},
    {"zfscreate", worker_disks_create_pool, NAME | DEVICES | CHANGES},
    {"zfsremove", worker_disks_remove_pool, NAME | CHANGES},
    {"zfsextend", worker_disks_extend, NAME | DEVICES | CHANGES},
    {"zfsreplace", worker_disks_replace, NAME | DEVICE | CHANGES},
    {"zfsattach", worker_disks_attach, NAME | DEVICE | CHANGES},
    {"zfsscrub", worker_disks_scrub, NAME},
    {"stop-scrub", worker_disks_stop_scrub, NAME},
    {"schedule", worker_disks_schedule, NAME},
    {"scrub-due", worker_disks_scrub_due, 0},
    {"arc", worker_disks_arc, 0},
    {"set-arc", worker_disks_set_arc, CHANGES},
};

enum atl_code worker_disks_run_tool(struct worker_disks *disks, struct atl_tool tool, struct atl_error *err)
{
    return worker_run(disks->call, &tool, NULL, err);
}

enum atl_code worker_disks_run(struct worker_disks *disks, const char *package, const char *const *argv,
                               struct atl_error *err)
{
    return worker_run(disks->call, &(const struct atl_tool){.argv = argv, .package = package}, NULL, err);
}

static bool is_complete(const struct action *action, const Atoll__Disk__V1__Job *job)
{
    const char *const words[] = {job->name, job->volume_group, job->filesystem,
                                 job->uuid, job->role,         job->compression};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (words[i] != NULL && !worker_name_ok(words[i]))
            return false;
    return ((action->needs & NAME) == 0 || job->name != NULL) &&
           ((action->needs & DEVICE) == 0 || job->n_devices == 1) &&
           (job->member == NULL || job->member[0] != '-');
}

static const struct action *find_action(const Atoll__Disk__V1__Job *job)
{
    return job->action != NULL ? ATL_FIND(actions, ATL_COUNT(actions), name, job->action) : NULL;
}

static enum atl_code run_disk_action(struct worker_call *call, struct atl_error *err)
{
    struct worker_disks disks = {.call = call, .arena = call->arena, .job = call->in->disks};
    disks.report = call->out->disks = pb_disk_report_new(call->arena);
    const struct action *action = find_action(disks.job);
    atl_assert(action != NULL); /* worker_serve_disks() has checked the job */
    return action->fn(&disks, err);
}

enum atl_code worker_disks_run_locked(struct worker_call *call, worker_verb_fn *fn, struct atl_error *err)
{
    return worker_run_locked(call, "_disks", "the-disks", fn, err);
}

enum atl_code worker_serve_disks(struct worker_call *call, struct atl_error *err)
{
    const Atoll__Disk__V1__Job *job = call->in->disks;
    const struct action *action = find_action(job);
    if (action == NULL || !is_complete(action, job))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "storage-worker does not understand this request about disks");
    if (job->only_checks || (action->needs & CHANGES) == 0)
        return run_disk_action(call, err);
    return worker_disks_run_locked(call, run_disk_action, err);
}
