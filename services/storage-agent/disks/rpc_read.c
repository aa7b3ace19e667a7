/* /nodes/{node}/disks: the methods that start no task. */
#include <string.h>

#include "atoll/disk/v1/disk.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "disks/disks.h"
#include "pure/formats/calendar.h"

constexpr int ARC_MIN_MIB = 64;

struct storage_job *storage_disks_job(struct storage_agent *agent, struct atl_request *request,
                                      const ProtobufCMessage *input, const char *action,
                                      Atoll__Disk__V1__Job **ret_request)
{
    struct storage_job *job = storage_job_new(agent, request, input, NULL);
    if (job == NULL)
        return NULL;
    Atoll__Disk__V1__Work *work = job->extra = pb_disk_work_new(&job->arena);
    *ret_request = work->job = pb_disk_job_new(&job->arena);
    pb_disk_job_set_action(work->job, action);
    job->pool = agent->fetch_pool;
    return job;
}

enum atl_code storage_disks_add_users(struct storage_job *job, const struct storage_place *removed)
{
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config, .with_devices = true};
    storage_read_uses(job->agent, removed != NULL ? NULL : "/dev/", &uses);
    storage_disks_protect(&uses, job->agent->node, removed, ((Atoll__Disk__V1__Work *)job->extra)->job);
    return removed != NULL ? storage_place_check_unused(removed, &uses, &job->err) : ATL_OK;
}

static bool is_wanted(const Atoll__Disk__V1__ListRequest *in, const Atoll__Disk__V1__Disk *disk)
{
    if (disk->parent != NULL && !in->include_partitions)
        return false;
    if (in->type == NULL || disk->used == NULL)
        return true;
    return strcmp(in->type, "journal_disks") == 0 &&
           (strcmp(disk->used, "LVM") == 0 || (disk->gpt && disk->parent == NULL));
}

static ProtobufCMessage *list_disks(struct storage_job *job, const Atoll__Disk__V1__Report *report)
{
    auto list = pb_disk_disk_list_new(&job->arena);
    list->entry = report->disks;
    for (size_t i = 0; i < report->n_disks; i++) {
        if (!report->disks[i]->has_wearout)
            pb_disk_disk_set_unknown_wearout(report->disks[i], "\"N/A\"");
        if (is_wanted((const void *)job->input, report->disks[i]))
            list->entry[list->n_entry++] = report->disks[i];
    }
    return &list->base;
}

static ProtobufCMessage *answer_of(struct storage_job *job, const struct atl_rpc *rpc,
                                   const Atoll__Disk__V1__Report *report)
{
    struct atl_arena *arena = &job->arena;
    if (rpc == &atl_rpc_disk_v1_Disks_List)
        return list_disks(job, report);
    if (rpc == &atl_rpc_disk_v1_Disks_ListFolders) {
        auto list = pb_disk_folders_new(arena);
        list->entry = report->folders;
        list->n_entry = report->n_folders;
        return &list->base;
    }
    if (rpc == &atl_rpc_disk_v1_Disks_ListThinPools) {
        auto list = pb_disk_thin_pools_new(arena);
        list->entry = report->thin_pools;
        list->n_entry = report->n_thin_pools;
        return &list->base;
    }
    if (rpc == &atl_rpc_disk_v1_Disks_ListPools) {
        auto list = pb_disk_pools_new(arena);
        list->entry = report->pools;
        list->n_entry = report->n_pools;
        return &list->base;
    }
    if (rpc == &atl_rpc_disk_v1_Disks_GetPool && report->pool != NULL) {
        report->pool->children = storage_pool_tree(report->pool, arena);
        return &report->pool->base;
    }
    if (report->smart != NULL && ((const Atoll__Disk__V1__SmartRequest *)job->input)->healthonly) {
        report->smart->n_attributes = 0;
        report->smart->text = report->smart->type = NULL;
    }
    if (report->smart != NULL)
        return &report->smart->base;
    if (report->groups != NULL)
        return &report->groups->base;
    return report->arc != NULL ? &report->arc->base : &pb_task_nothing_new(arena)->base;
}

static void ask_worker(struct storage_job *job)
{
    const struct atl_rpc *rpc = atl_request_rpc(job->request);
    Atoll__Disk__V1__Report *report = NULL;
    job->code = atl_worker_send_disks(storage_process_run_dir(), ((Atoll__Disk__V1__Work *)job->extra)->job,
                                      &job->arena, &report, &job->err);
    if (job->code == ATL_OK)
        job->output = answer_of(job, rpc, report);
}

static void submit(struct storage_job *job)
{
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, ask_worker);
}

static void handle_report(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Disk__V1__NodeRequest *in)
{
    const struct {
        const struct atl_rpc *rpc;
        const char *action;
    } reports[] = {{&atl_rpc_disk_v1_Disks_ListFolders, "folders"},
                   {&atl_rpc_disk_v1_Disks_ListGroups, "groups"},
                   {&atl_rpc_disk_v1_Disks_ListThinPools, "thin-pools"},
                   {&atl_rpc_disk_v1_Disks_ListPools, "pools"},
                   {&atl_rpc_disk_v1_Disks_GetArc, "arc"}};
    Atoll__Disk__V1__Job *ask = NULL;
    size_t at = 0;
    while (at + 1 < ATL_COUNT(reports) && reports[at].rpc != atl_request_rpc(request))
        at++;
    struct storage_job *job = storage_disks_job(agent, request, &in->base, reports[at].action, &ask);
    if (job != NULL)
        submit(job);
}

static void handle_list(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Disk__V1__ListRequest *in)
{
    Atoll__Disk__V1__Job *ask = NULL;
    struct storage_job *job = storage_disks_job(agent, request, &in->base, "list", &ask);
    if (job == NULL)
        return;
    pb_disk_job_set_reads_health(ask, !in->skipsmart);
    job->code = storage_disks_add_users(job, NULL);
    submit(job);
}

static void handle_smart(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Disk__V1__SmartRequest *in)
{
    Atoll__Disk__V1__Job *ask = NULL;
    struct storage_job *job = storage_disks_job(agent, request, &in->base, "smart", &ask);
    if (job == NULL)
        return;
    pb_disk_job_add_devices(ask, &job->arena, NULL, in->disk);
    submit(job);
}

static void handle_pool(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Disk__V1__PoolRequest *in)
{
    Atoll__Disk__V1__Job *ask = NULL;
    struct storage_job *job = storage_disks_job(agent, request, &in->base, "pool", &ask);
    if (job == NULL)
        return;
    ask->name = in->name;
    submit(job);
}

static void handle_schedule(struct storage_agent *agent, struct atl_request *request,
                            const Atoll__Disk__V1__UpdatePoolRequest *in)
{
    Atoll__Disk__V1__Job *ask = NULL;
    struct atl_calendar calendar;
    struct atl_error cause = {0};
    struct storage_job *job = storage_disks_job(agent, request, &in->base, "schedule", &ask);
    if (job == NULL)
        return;
    ask->name = in->name;
    ask->schedule = strcmp(in->scrub_schedule, "default") != 0 ? in->scrub_schedule : NULL;
    if (ask->schedule != NULL && atl_calendar_parse(ask->schedule, &calendar, &cause) != ATL_OK)
        job->code = atl_fail_as(&job->err, ATL_E_INVALID, "scrub-schedule", cause.text, cause.coding);
    submit(job);
}

static void handle_set_arc(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Disk__V1__SetArcRequest *in)
{
    const uint64_t mib = in->max;
    Atoll__Disk__V1__Job *ask = NULL;
    struct storage_job *job = storage_disks_job(agent, request, &in->base, "set-arc", &ask);
    if (job == NULL)
        return;
    pb_disk_job_set_arc_bytes(ask, mib << 20);
    if (mib != 0 && mib < ARC_MIN_MIB)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "max", "ZFS needs at least %d MiB", ARC_MIN_MIB);
    submit(job);
}

ATL_HANDLERS(disk_v1_Disks, struct storage_agent, .List = handle_list, .GetSmart = handle_smart,
             .Initialize = storage_rpc_initialize_disk, .Wipe = storage_rpc_wipe_disk,
             .ListFolders = handle_report, .CreateFolder = storage_rpc_create_folder,
             .RemoveFolder = storage_rpc_remove_folder, .ListGroups = handle_report,
             .CreateGroup = storage_rpc_create_group, .RemoveGroup = storage_rpc_remove_group,
             .ListThinPools = handle_report, .CreateThinPool = storage_rpc_create_thin_pool,
             .RemoveThinPool = storage_rpc_remove_thin_pool, .ListPools = handle_report,
             .CreatePool = storage_rpc_create_pool, .GetPool = handle_pool, .UpdatePool = handle_schedule,
             .RemovePool = storage_rpc_remove_pool, .Scrub = storage_rpc_scrub,
             .Replace = storage_rpc_replace_member, .Attach = storage_rpc_attach_member,
             .Extend = storage_rpc_extend_pool, .GetArc = handle_report, .SetArc = handle_set_arc,
             .WipePreview = storage_rpc_wipe_disk, .RemoveFolderPreview = storage_rpc_remove_folder,
             .RemoveGroupPreview = storage_rpc_remove_group,
             .RemoveThinPoolPreview = storage_rpc_remove_thin_pool,
             .RemovePoolPreview = storage_rpc_remove_pool);

void storage_serve_disks(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, disk_v1_Disks, agent);
}
