/* The methods that start a task, with the checks that need the storages or the caller. */
#include <string.h>

#include "atoll/disk/v1/job.msg.h"
#include "pure/base/array.h"
#include "pure/codec/pack.h"
#include "pure/formats/format.h"
#include "rpc/checks.h"
#include "tasks/task.h"

/*
 * Checks the disks of a new OSD. It asks storage-agent, which alone knows the disks that are in use by guests
 * and storages.
 */
static enum atl_code check_new_osd(struct ceph_client *ceph, const void *input, Atoll__Ceph__V1__Work *,
                                   struct atl_error *err)
{
    const Atoll__Ceph__V1__CreateOsdRequest *in = input;
    Atoll__Ceph__V1__Job *job = ceph_new_job(ceph, ATL_CEPH_CHECK_OSD);
    const void *report = NULL;
    job->layout = in->layout;
    pb_ceph_job_set_count(job, in->osds_per_device);
    return ceph_call_storage_agent(ceph, &atl_rpc_ceph_v1_CephNode_Act, &job->base, &report, err);
}

static enum atl_code check_new_storage(const struct ceph_client *ceph, const char *name,
                                       struct atl_error *err)
{
    const char *expected = NULL;
    struct ceph_storages storages;
    ATL_TRY(ceph_may_edit_storages(ceph, err));
    if (!atl_format_matches("pve-storage-id", name, strlen(name), &expected))
        return atl_fail(err, ATL_E_INVALID, "name", "a storage needs %s", expected);

    ATL_TRY(ceph_read_storages(ceph, &storages, err));
    if (ATL_FIND_POINTER(storages.items, storages.count, storage, name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "name", "storage '%s' already exists", name);
    return ATL_OK;
}

static enum atl_code check_new_pool(struct ceph_client *ceph, const void *input, Atoll__Ceph__V1__Work *,
                                    struct atl_error *err)
{
    const Atoll__Ceph__V1__CreatePoolRequest *in = input;
    const char *application = in->settings != NULL ? in->settings->application : NULL;
    if (in->has_add_storages ? !in->add_storages : in->erasure_coding == NULL)
        return ATL_OK;
    if (application != NULL && strcmp(application, "rbd") != 0)
        return atl_fail(err, ATL_E_INVALID, "add_storages", "only a pool for rbd can be a storage");
    return check_new_storage(ceph, in->name, err);
}

static enum atl_code check_new_file_system(struct ceph_client *ceph, const void *input,
                                           Atoll__Ceph__V1__Work *, struct atl_error *err)
{
    const Atoll__Ceph__V1__AddFileSystemRequest *in = input;
    return in->add_storage ? check_new_storage(ceph, in->name ?: "cephfs", err) : ATL_OK;
}

static enum atl_code check_purge(struct ceph_client *ceph, const void *, Atoll__Ceph__V1__Work *,
                                 struct atl_error *err)
{
    struct ceph_storages storages;
    ATL_TRY(ceph_read_storages(ceph, &storages, err));
    for (size_t i = 0; i < storages.count; i++)
        if (ceph_is_own(&ceph->state, storages.items[i]))
            return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' still uses Ceph",
                            storages.items[i]->storage);
    return ATL_OK;
}

struct task_method {
    const struct atl_message *input; /* the check and the task read the request as this message */
    ceph_op_fn *work;
    const char *id;       /* the parameter that is the task's id; may be NULL */
    ceph_check_fn *check; /* may be NULL */
    bool precedes_setup;  /* Ceph need not be set up */
};

/*
 * Makes a task id from a parameter: the part after the last '/', cut at ID_MAX or at the first character that
 * an id cannot have.
 */
static const char *make_task_id(const struct atl_oneshot *call, const void *input, const char *parameter)
{
    constexpr int ID_MAX = 60;
    const char *text =
        parameter != NULL ? atl_message_text(call->rpc->input, input, parameter, call->arena) : NULL;
    if (text == NULL)
        return "";

    text = strrchr(text, '/') != NULL ? strrchr(text, '/') + 1 : text;
    const size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-");
    return atl_arena_strndup(call->arena, text, length < ID_MAX ? length : ID_MAX);
}

/* Checks the request, or does the work if this process is its task. */
static enum atl_code serve_task(struct atl_oneshot *call, const void *input, const struct task_method *method,
                                struct atl_error *err)
{
    const void *in = atl_repack(input, method->input, call->arena);
    if (call->task != NULL)
        return ceph_run_task(call, method->work, in, err);

    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    auto work = pb_ceph_work_new(call->arena);
    ATL_TRY(method->precedes_setup ? ceph_open_any(&ceph, call, err) : ceph_open(&ceph, call, err));
    if (method->check != NULL)
        ATL_TRY(method->check(&ceph, in, work, err));

    work->hosts = ceph.state.hosts;
    work->n_hosts = ceph.state.host_count;
    call->task_id = make_task_id(call, input, method->id);
    call->task_data = &work->base;
    return atl_rpc_is_preview(call->rpc) ? ceph_run_preview(call, method->work, in, err) : ATL_OK;
}

/* Defines a method with a task. The further arguments are the members of its struct task_method. */
#define TASK(method, message, ...)                                                                           \
    static enum atl_code serve_##method(struct atl_oneshot *call, const void *input, struct atl_error *err)  \
    {                                                                                                        \
        return serve_task(                                                                                   \
            call, input,                                                                                     \
            &(const struct task_method){.input = &atl_msg_ceph_v1_##message, .work = __VA_ARGS__}, err);     \
    }                                                                                                        \
    ATL_ONESHOT(ceph_v1_##method) = {.answer_any = serve_##method, .work_any = serve_##method}

TASK(Cluster_Purge, ClusterRequest, ceph_purge, .check = check_purge);
TASK(Cluster_Install, NodeRequest, ceph_install, .precedes_setup = true);
TASK(Cluster_SetFlags, SetFlagsRequest, ceph_set_flags);
TASK(Cluster_Setup, SetupRequest, ceph_setup, .check = ceph_check_setup, .precedes_setup = true);
TASK(Daemons_AddMonitor, AddMonitorRequest, ceph_create_monitor, .id = "monid");
TASK(Daemons_CreateMonitor, AddMonitorRequest, ceph_create_monitor, .id = "monid");
TASK(Daemons_DestroyMonitor, MonitorRequest, ceph_destroy_monitor, .id = "monid");
TASK(Daemons_AddManager, AddManagerRequest, ceph_create_manager, .id = "id");
TASK(Daemons_CreateManager, AddManagerRequest, ceph_create_manager, .id = "id");
TASK(Daemons_DestroyManager, ManagerRequest, ceph_destroy_manager, .id = "id");
TASK(Daemons_AddServer, AddServerRequest, ceph_create_server, .id = "name");
TASK(Daemons_CreateServer, AddServerRequest, ceph_create_server, .id = "name");
TASK(Daemons_DestroyServer, DestroyServerRequest, ceph_destroy_server, .id = "name");
TASK(Daemons_Start, StopRequest, ceph_start_daemons, .id = "service");
TASK(Daemons_Stop, StopRequest, ceph_stop_daemons, .id = "service");
TASK(Daemons_Restart, StopRequest, ceph_restart_daemons, .id = "service");
TASK(Daemons_RestartAll, RestartAllRequest, ceph_restart_all, .id = "service-type");
TASK(Daemons_RestartOsds, RestartOsdsRequest, ceph_restart_osds, .id = "service-type");
TASK(Osds_Create, CreateOsdRequest, ceph_create_osd, .id = "dev", .check = check_new_osd);
TASK(Osds_Destroy, DestroyOsdRequest, ceph_destroy_osd, .id = "osdid");
TASK(Osds_Replace, ReplaceOsdRequest, ceph_replace_osd, .id = "osdid");
TASK(Pools_Create, CreatePoolRequest, ceph_create_pool, .id = "name", .check = check_new_pool);
TASK(Pools_Update, UpdatePoolRequest, ceph_update_pool, .id = "name");
TASK(Pools_Destroy, DestroyPoolRequest, ceph_destroy_pool, .id = "name", .check = ceph_check_pool_removal);
TASK(Pools_AddFileSystem, AddFileSystemRequest, ceph_create_file_system, .id = "name",
     .check = check_new_file_system);
TASK(Pools_CreateFileSystem, AddFileSystemRequest, ceph_create_file_system, .id = "name",
     .check = check_new_file_system);
TASK(Pools_DestroyFileSystem, DestroyFileSystemRequest, ceph_destroy_file_system, .id = "name",
     .check = ceph_check_file_system_removal);
TASK(Osds_DestroyPreview, DestroyOsdRequest, ceph_preview_osd);
TASK(Pools_DestroyPreview, DestroyPoolRequest, ceph_preview_pool, .check = ceph_check_pool_removal);
TASK(Pools_DestroyFileSystemPreview, DestroyFileSystemRequest, ceph_preview_file_system,
     .check = ceph_check_file_system_removal);
