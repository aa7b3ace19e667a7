/* /nodes/{node}/disks: the changes. storage-worker checks a change before its task starts, and again in the
 * task. */
#include <string.h>

#include "bus/directory.h"
#include "disks/disks.h"
#include "pure/formats/lines.h"

constexpr int DEVICES_MAX = 255;

struct change {
    const char *action;
    Atoll__Disk__V1__Job fields; /* the optional fields of the job */
    const char *devices;         /* a list; may be NULL */
    const char *type;            /* of the storage that may lie there */
    bool removes;
    bool edits_storage;
};

/* The task gets the stable paths, because a disk may be plugged in before it runs. */
static void check_in_worker(struct storage_job *job)
{
    Atoll__Disk__V1__Work *work = job->extra;
    Atoll__Disk__V1__Report *report = NULL;
    pb_disk_job_set_only_checks(work->job, true);
    job->code = atl_worker_send_disks(storage_process_run_dir(), work->job, &job->arena, &report, &job->err);
    pb_disk_job_set_only_checks(work->job, false);
    work->disks = report->disks;
    work->n_disks = report->n_disks;
    for (size_t i = 0; i < work->job->n_devices && i < report->n_disks; i++)
        work->job->devices[i] = report->disks[i]->by_id_link ?: report->disks[i]->devpath;
}

static void start_task(struct storage_job *job)
{
    const Atoll__Disk__V1__Work *work = job->extra;
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    const char *id = work->job->name ?: strrchr(work->disks[0]->devpath, '/') + 1;
    storage_task_reply(job->agent, job->request, work->job->action, id, &work->base);
    storage_job_free(job);
}

static struct atl_list list_nodes(struct storage_job *job)
{
    const struct atl_directory *directory = job->agent->program->directory;
    struct atl_list nodes = {0};
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        if (!atl_directory_at(directory, i)->associate)
            atl_list_add(&nodes, atl_arena_strdup(&job->arena, atl_directory_at(directory, i)->node),
                         &job->arena);
    return nodes;
}

static enum atl_code plan_storage(struct storage_job *job, const struct storage_place *place, bool removes)
{
    static const char *const allocate[] = {"Datastore.Allocate", NULL};
    ATL_TRY(atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), "/storage",
                                   allocate, &job->err));
    if (!removes)
        return storage_place_plan_add(place, &job->config, &job->arena, job->extra, &job->err);
    storage_place_plan_removal(place, &job->config, list_nodes(job), &job->arena, job->extra);
    return ATL_OK;
}

static enum atl_code add_devices(struct storage_job *job, Atoll__Disk__V1__Job *ask, const char *list)
{
    char *rest = atl_arena_strdup(&job->arena, list);
    for (const char *device = NULL; (device = atl_text_item(&rest, ",;")) != NULL;) {
        if (ask->n_devices == DEVICES_MAX)
            return atl_fail(&job->err, ATL_E_INVALID, "devices", "give at most %d devices", DEVICES_MAX);
        pb_disk_job_add_devices(ask, &job->arena, NULL, device);
    }
    return ATL_OK;
}

static void start_change(void *agent, struct atl_request *request, const ProtobufCMessage *input,
                         const struct change *change)
{
    Atoll__Disk__V1__Job *ask = NULL;
    struct storage_job *job = storage_disks_job(agent, request, input, change->action, &ask);
    if (job == NULL)
        return;
    const ProtobufCMessage base = ask->base;
    *ask = change->fields;
    ask->base = base;
    ask->has_wipes = ask->wipes;
    pb_disk_job_set_action(ask, change->action);
    const struct storage_place place = {change->type, ask->name, ask->volume_group, job->agent->node};
    for (size_t i = 0; change->removes && i < job->config.count; i++)
        if (storage_place_holds(&place, &job->config.storages[i], &job->arena))
            storage_job_warn_of_bin(job, job->config.storages[i].id, place.node);
    job->code = storage_disks_add_users(job, change->removes ? &place : NULL);
    if (job->code == ATL_OK && change->devices != NULL)
        job->code = add_devices(job, ask, change->devices);
    if (job->code == ATL_OK && change->edits_storage)
        job->code = plan_storage(job, &place, change->removes);
    job->finish = start_task;
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, check_in_worker);
}

void storage_rpc_initialize_disk(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Disk__V1__InitializeRequest *in)
{
    start_change(agent, request, &in->base,
                 &(const struct change){"diskinit", {.uuid = in->uuid}, .devices = in->disk});
}

void storage_rpc_wipe_disk(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Disk__V1__WipeRequest *in)
{
    start_change(agent, request, &in->base, &(const struct change){"wipedisk", .devices = in->disk});
}

/* --- new folders, groups and pools --- */

void storage_rpc_create_folder(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Disk__V1__CreateFolderRequest *in)
{
    const struct change change = {"dircreate",
                                  {.name = in->name, .filesystem = in->filesystem},
                                  in->device,
                                  "dir",
                                  .edits_storage = in->add_storage};
    start_change(agent, request, &in->base, &change);
}

void storage_rpc_create_group(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Disk__V1__CreateGroupRequest *in)
{
    const struct change change = {
        "lvmcreate", {.name = in->name}, in->device, "lvm", .edits_storage = in->add_storage};
    start_change(agent, request, &in->base, &change);
}

void storage_rpc_create_thin_pool(struct storage_agent *agent, struct atl_request *request,
                                  const Atoll__Disk__V1__CreateGroupRequest *in)
{
    const struct change change = {"lvmthincreate",
                                  {.name = in->name, .volume_group = in->name},
                                  in->device,
                                  "lvmthin",
                                  .edits_storage = in->add_storage};
    start_change(agent, request, &in->base, &change);
}

void storage_rpc_create_pool(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Disk__V1__CreatePoolRequest *in)
{
    const Atoll__Disk__V1__Job fields = {.name = in->name,
                                         .raidlevel = in->raidlevel,
                                         .has_ashift = in->has_ashift,
                                         .ashift = in->ashift,
                                         .compression = in->compression,
                                         .draid = in->draid_config};
    start_change(agent, request, &in->base,
                 &(const struct change){"zfscreate", fields, in->devices, "zfspool",
                                        .edits_storage = in->add_storage});
}

/* --- removals --- */

static void start_removal(void *agent, struct atl_request *request, const ProtobufCMessage *input,
                          const char *action, const char *type)
{
    const Atoll__Disk__V1__RemoveRequest *in = (const void *)input;
    const struct change change = {
        action, {.name = in->name, .wipes = in->cleanup_disks}, NULL, type, true, in->cleanup_config};
    start_change(agent, request, input, &change);
}

void storage_rpc_remove_folder(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Disk__V1__RemoveRequest *in)
{
    start_removal(agent, request, &in->base, "dirremove", "dir");
}

void storage_rpc_remove_group(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Disk__V1__RemoveRequest *in)
{
    start_removal(agent, request, &in->base, "lvmremove", "lvm");
}

void storage_rpc_remove_pool(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Disk__V1__RemoveRequest *in)
{
    start_removal(agent, request, &in->base, "zfsremove", "zfspool");
}

void storage_rpc_remove_thin_pool(struct storage_agent *agent, struct atl_request *request,
                                  const Atoll__Disk__V1__RemoveThinPoolRequest *in)
{
    const Atoll__Disk__V1__Job fields = {
        .name = in->name, .volume_group = in->volume_group, .wipes = in->cleanup_disks};
    start_change(agent, request, &in->base,
                 &(const struct change){"lvmthinremove", fields, NULL, "lvmthin", true, in->cleanup_config});
}

/* --- the devices of a pool --- */

void storage_rpc_scrub(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Disk__V1__PoolRequest *in)
{
    start_change(agent, request, &in->base, &(const struct change){"zfsscrub", .fields.name = in->name});
}

void storage_rpc_replace_member(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Disk__V1__MemberRequest *in)
{
    start_change(agent, request, &in->base,
                 &(const struct change){
                     "zfsreplace", {.name = in->name, .member = in->member}, .devices = in->device});
}

void storage_rpc_attach_member(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Disk__V1__MemberRequest *in)
{
    start_change(
        agent, request, &in->base,
        &(const struct change){"zfsattach", {.name = in->name, .member = in->member}, .devices = in->device});
}

void storage_rpc_extend_pool(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Disk__V1__ExtendRequest *in)
{
    const Atoll__Disk__V1__Job fields = {.name = in->name, .raidlevel = in->raidlevel, .role = in->role};
    start_change(agent, request, &in->base,
                 &(const struct change){"zfsextend", fields, .devices = in->devices});
}
