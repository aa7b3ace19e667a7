/* Volume groups and thin pools. */
#include "drivers/lvm.h"

#include <string.h>
#include <unistd.h>

#include "core/disks/reports.h"
#include "disks/disks.h"

constexpr int METADATA_MIN_MIB = 16;
constexpr int METADATA_MAX_MIB = 16000;

/* The report is empty on a node without LVM. */
static enum atl_code read_report(struct worker_disks *disks, const char *command, const char *columns,
                                 const char *option, char **ret_report, struct atl_error *err)
{
    const char *const words[] = {command,     "--noheadings", "--separator=|", "--units=b", "--nosuffix",
                                 "--options", columns,        option,          NULL};
    *ret_report = NULL;
    return access("/sbin/lvm", X_OK) == 0 ? worker_lvm_run_on(disks->call, NULL, words, ret_report, err)
                                          : ATL_OK;
}

enum atl_code worker_disks_groups(struct worker_disks *disks, struct atl_error *err)
{
    char *report = NULL;
    const enum atl_code code =
        read_report(disks, "pvs", WORKER_PVS_COLUMNS, "--sort=vg_name,pv_name", &report, err);
    disks->groups = disks->report->groups = worker_groups_read(report, disks->arena);
    return code;
}

enum atl_code worker_disks_thin_pools(struct worker_disks *disks, struct atl_error *err)
{
    char *report = NULL;
    const enum atl_code code =
        read_report(disks, "lvs", WORKER_THIN_COLUMNS, "--select=segtype=thin-pool", &report, err);
    worker_thin_pools_read(report, disks->arena, disks->report);
    return code;
}

/* Errors: ATL_E_ABSENT. */
static enum atl_code find_group(struct worker_disks *disks, const char *name,
                                const Atoll__Disk__V1__Group **ret_group, struct atl_error *err)
{
    if (disks->groups == NULL)
        ATL_TRY(worker_disks_groups(disks, err));
    for (size_t i = 0; i < disks->groups->n_children; i++) {
        *ret_group = disks->groups->children[i];
        if (strcmp((*ret_group)->name, name) == 0)
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no volume group '%s'", name);
}

/* LVM refuses a disk with a partition table, even an empty one. */
enum atl_code worker_disks_create_group(struct worker_disks *disks, struct atl_error *err)
{
    const Atoll__Disk__V1__Group *group = NULL;
    const char *name = disks->job->name;
    ATL_TRY(worker_disks_claim(disks, err));
    if (find_group(disks, name, &group, NULL) == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, NULL, "name: volume group '%s' already exists", name);
    if (disks->job->only_checks)
        return ATL_OK;
    enum atl_code code = worker_disks_run_tool(
        disks, atl_disk_wipe_signatures(disks->job->devices[0], false, disks->arena), err);
    worker_disks_settle(disks);
    return code == ATL_OK ? worker_lvm_run_on(disks->call, NULL,
                                              ATL_ARGS("vgcreate", name, disks->job->devices[0]), NULL, err)
                          : code;
}

/* The metadata gets 1 % of the disk, and another 1 % stays free so that it can grow. */
enum atl_code worker_disks_create_thin_pool(struct worker_disks *disks, struct atl_error *err)
{
    const char *name = disks->job->name;
    ATL_TRY(worker_disks_create_group(disks, err));
    if (disks->job->only_checks)
        return ATL_OK;
    uint64_t mib = (disks->report->disks[0]->size / 100) >> 20;
    mib = mib < METADATA_MIN_MIB ? METADATA_MIN_MIB : mib;
    const char *size =
        atl_arena_format(disks->arena, "%" PRIu64 "m", mib < METADATA_MAX_MIB ? mib : METADATA_MAX_MIB);
    const char *device = disks->job->devices[0];
    const enum atl_code code =
        worker_lvm_run_on(disks->call, device,
                          ATL_ARGS("lvcreate", "--yes", "--type=thin-pool", "--extents=99%FREE",
                                   "--poolmetadatasize", size, "--name", name, name),
                          NULL, err);
    if (code != ATL_OK &&
        worker_lvm_run_on(disks->call, device, ATL_ARGS("vgremove", "--force", name), NULL, NULL) == ATL_OK)
        (void)worker_lvm_run_on(disks->call, device, ATL_ARGS("pvremove", device), NULL, NULL);
    return code;
}

/* `own` volumes go with the group. */
static enum atl_code check_removal(struct worker_disks *disks, const char *name, uint64_t own,
                                   struct atl_error *err)
{
    const Atoll__Disk__V1__Group *group = NULL;
    ATL_TRY(worker_disks_survey(disks, err));
    ATL_TRY(find_group(disks, name, &group, err));
    if (group == NULL)
        return ATL_OK;
    if (group->lvcount > own)
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "volume group '%s' still has %" PRIu64 " volumes; remove them first", name,
                        group->lvcount - own);
    for (size_t i = 0; i < group->n_children; i++)
        worker_disks_note(disks, group->children[i]->name, 0);
    return ATL_OK;
}

static enum atl_code remove_group(struct worker_disks *disks, const char *name, struct atl_error *err)
{
    ATL_TRY(worker_lvm_run_in(disks->call, name, ATL_ARGS("vgremove", name), NULL, err));
    return worker_disks_wipe_noted(disks, err);
}

enum atl_code worker_disks_remove_group(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(check_removal(disks, disks->job->name, 0, err));
    return disks->job->only_checks ? ATL_OK : remove_group(disks, disks->job->name, err);
}

/* The kept templates are only a cache, so they go with their pool. */
static enum atl_code count_templates(struct worker_disks *disks, const Atoll__Disk__V1__ThinPool *pool,
                                     uint64_t *ret_count, struct atl_error *err)
{
    char *report = NULL;
    ATL_TRY(read_report(disks, "lvs", WORKER_LVS_COLUMNS, pool->vg, &report, err));
    const struct worker_lvs lvs = worker_lvs_read(report, disks->arena);
    const struct worker_lv *listed = worker_lvs_find(&lvs, pool->lv);
    *ret_count = listed != NULL ? worker_lvs_count_templates(&lvs, listed) : 0;
    return ATL_OK;
}

enum atl_code worker_disks_remove_thin_pool(struct worker_disks *disks, struct atl_error *err)
{
    const Atoll__Disk__V1__Job *job = disks->job;
    const Atoll__Disk__V1__ThinPool *pool = NULL;
    enum atl_code code = worker_disks_thin_pools(disks, err);
    for (size_t i = 0; job->volume_group != NULL && i < disks->report->n_thin_pools; i++)
        if (strcmp(disks->report->thin_pools[i]->lv, job->name) == 0 &&
            strcmp(disks->report->thin_pools[i]->vg, job->volume_group) == 0)
            pool = disks->report->thin_pools[i];
    if (code != ATL_OK)
        return code;
    if (pool == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no thin pool '%s' in that volume group",
                        job->name);
    uint64_t templates = 0;
    if (pool->volumes > 0)
        ATL_TRY(count_templates(disks, pool, &templates, err));
    if (pool->volumes > templates)
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "thin pool '%s' still has %" PRIu64 " volumes; remove them first", pool->lv,
                        pool->volumes - templates);
    if (job->wipes)
        ATL_TRY(check_removal(disks, pool->vg, 1 + templates, err));
    if (job->only_checks)
        return ATL_OK;
    const char *full_name = atl_arena_format(disks->arena, "%s/%s", pool->vg, pool->lv);
    ATL_TRY(worker_lvm_run_in(disks->call, pool->vg, ATL_ARGS("lvremove", "--yes", full_name), NULL, err));
    return job->wipes ? remove_group(disks, pool->vg, err) : ATL_OK;
}
