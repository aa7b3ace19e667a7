/* The methods that start a task, with the checks that need the storages or the caller. */
#include <string.h>

#include "atoll/ceph/v1/cluster.atl.h"
#include "atoll/ceph/v1/osd.atl.h"
#include "atoll/ceph/v1/pool.atl.h"
#include "ceph/task.h"
#include "core/ceph/setup.h"
#include "core/disks.h"
#include "pure/format.h"

struct start_op {
    struct storage_ceph ceph; /* must be the first member */
    Atoll__Ceph__V1__Work *work;
    Atoll__Ceph__V1__Job *order;
};

enum atl_code storage_ceph_may_edit_storages(struct storage_job *job)
{
    static const char *const allocate[] = {"Datastore.Allocate", NULL};
    return atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), "/storage",
                                  allocate, &job->err);
}

void storage_ceph_start_task(struct storage_job *job, const char *type, const char *id,
                             Atoll__Ceph__V1__Work *work)
{
    const struct storage_ceph_facts *facts = &((const struct storage_ceph *)job->extra)->facts;
    uint8_t *bytes = atl_arena_alloc(&job->arena, protobuf_c_message_get_packed_size(job->input) + 1);
    pb_ceph_work_set_method(work, atl_request_rpc(job->request)->name);
    pb_ceph_work_set_request(work, bytes, protobuf_c_message_pack(job->input, bytes));
    work->hosts = facts->hosts;
    work->n_hosts = facts->host_count;
    storage_task_reply(job->agent, job->request, type, id, &work->base);
    storage_job_free(job);
}

/* The id of a task has no room for every name of a pool. */
static const char *id_of(struct storage_job *job, const struct storage_ceph_task_kind *kind)
{
    enum { ID_MAX = 60 };
    const char *text = kind->id != NULL ? atl_message_text(atl_request_rpc(job->request)->input, job->input,
                                                           kind->id, &job->arena)
                                        : NULL;
    if (text == NULL)
        return "";
    text = strrchr(text, '/') != NULL ? strrchr(text, '/') + 1 : text;
    const size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-");
    return atl_arena_strndup(&job->arena, text, length < ID_MAX ? length : ID_MAX);
}

static void finish(struct storage_job *job)
{
    const struct storage_ceph_task_kind *kind = storage_ceph_task_kind(atl_request_rpc(job->request)->name);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_ceph_start_task(job, kind->type, id_of(job, kind), ((struct start_op *)job->extra)->work);
}

/* --- checks in a thread --- */

static void check_in_worker(struct storage_job *job)
{
    Atoll__Ceph__V1__Report *report = NULL;
    job->code = storage_ceph_send(((struct start_op *)job->extra)->order, &job->arena, &report, &job->err);
}

static void check_pool(struct storage_job *job)
{
    struct start_op *op = job->extra;
    job->code = storage_ceph_check_pool_removal(job, &op->ceph, op->work);
}

static void check_file_system(struct storage_job *job)
{
    struct start_op *op = job->extra;
    job->code = storage_ceph_check_file_system_removal(job, &op->ceph, op->work);
}

/* --- checks in the loop. Each returns a check for a thread, or NULL. --- */

typedef void act_fn(struct storage_job *job);

static act_fn *check_disks(struct storage_job *job, struct start_op *op)
{
    const Atoll__Ceph__V1__CreateOsdRequest *in = (const void *)job->input;
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config, .with_devices = true};
    op->order = storage_ceph_new_job(&op->ceph, "check-osd");
    op->order->layout = in->layout;
    op->order->disks = pb_disk_job_new(&job->arena);
    pb_ceph_job_set_count(op->order, in->osds_per_device);
    storage_read_uses(job->agent, "/dev/", &uses);
    storage_disks_protect(&uses, job->agent->node, NULL, op->order->disks);
    return check_in_worker;
}

static enum atl_code check_new_storage(struct storage_job *job, const char *name)
{
    const char *expected = NULL;
    ATL_TRY(storage_ceph_may_edit_storages(job));
    if (!atl_format_matches("pve-storage-id", name, strlen(name), &expected))
        return atl_fail(&job->err, ATL_E_INVALID, "name", "a storage needs %s", expected);
    if (storage_config_find(&job->config, name) != NULL)
        return atl_fail(&job->err, ATL_E_EXISTS, "name", "storage '%s' already exists", name);
    return ATL_OK;
}

static act_fn *check_new_pool(struct storage_job *job, struct start_op *op)
{
    const Atoll__Ceph__V1__CreatePoolRequest *in = (const void *)job->input;
    const char *use = in->settings != NULL ? in->settings->application : NULL;
    (void)op;
    if (in->has_add_storages ? !in->add_storages : in->erasure_coding == NULL)
        return NULL;
    if (use != NULL && strcmp(use, "rbd") != 0)
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "add_storages", "only a pool for rbd can be a storage");
    else
        job->code = check_new_storage(job, in->name);
    return NULL;
}

static act_fn *check_pool_unused(struct storage_job *job, struct start_op *op)
{
    const Atoll__Ceph__V1__DestroyPoolRequest *in = (const void *)job->input;
    (void)op;
    job->code = in->remove_storages ? storage_ceph_may_edit_storages(job) : ATL_OK;
    return check_pool;
}

static act_fn *check_new_file_system(struct storage_job *job, struct start_op *op)
{
    const Atoll__Ceph__V1__AddFileSystemRequest *in =
        storage_ceph_convert(job->input, &atl_msg_ceph_v1_AddFileSystemRequest, &job->arena);
    (void)op;
    job->code = in->add_storage ? check_new_storage(job, in->name ?: "cephfs") : ATL_OK;
    return NULL;
}

static act_fn *check_file_system_unused(struct storage_job *job, struct start_op *op)
{
    const Atoll__Ceph__V1__DestroyFileSystemRequest *in = (const void *)job->input;
    job->code = in->remove_storages ? storage_ceph_may_edit_storages(job) : ATL_OK;
    (void)op;
    return check_file_system;
}

static act_fn *check_purge(struct storage_job *job, struct start_op *op)
{
    for (size_t i = 0; i < job->config.count; i++)
        if (storage_ceph_is_own(&op->ceph.facts, &job->config.storages[i], "rbd") ||
            storage_ceph_is_own(&op->ceph.facts, &job->config.storages[i], "cephfs"))
            job->code = atl_fail(&job->err, ATL_E_STATE, NULL, "storage '%s' still uses Ceph",
                                 job->config.storages[i].id);
    return NULL;
}

void storage_ceph_rpc_task(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    static const struct {
        const char *method;
        act_fn *(*fn)(struct storage_job *job, struct start_op *op);
    } checks[] = {{"Cluster.Purge", check_purge},
                  {"Osds.Create", check_disks},
                  {"Pools.Create", check_new_pool},
                  {"Pools.Destroy", check_pool_unused},
                  {"Pools.AddFileSystem", check_new_file_system},
                  {"Pools.CreateFileSystem", check_new_file_system},
                  {"Pools.DestroyFileSystem", check_file_system_unused}};
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct storage_job *job = storage_ceph_job(user, request, input, rpc != &atl_rpc_ceph_v1_Cluster_Install);
    act_fn *check = NULL;
    if (job == NULL)
        return;
    struct start_op *op = atl_arena_new(&job->arena, struct start_op);
    *op = (struct start_op){*(struct storage_ceph *)job->extra, pb_ceph_work_new(&job->arena), NULL};
    job->extra = op;
    job->finish = finish;
    for (size_t i = 0; i < ATL_COUNT(checks); i++)
        if (storage_ceph_is_method(rpc->name, checks[i].method))
            check = checks[i].fn(job, op);
    if (job->code == ATL_OK && check != NULL)
        storage_job_submit(job, check);
    else
        finish(job);
}
