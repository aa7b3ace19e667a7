/* The table of the methods for Ceph, and the jobs that tasks send to this node. */
#include <string.h>

#include "atoll/ceph/v1/cluster.atl.h"
#include "atoll/ceph/v1/daemon.atl.h"
#include "atoll/ceph/v1/job.atl.h"
#include "atoll/ceph/v1/osd.atl.h"
#include "atoll/ceph/v1/pool.atl.h"
#include "bus/handlers.h"
#include "ceph/ceph.h"
#include "core/disks.h"
#include "io/log.h"

static void add_host(const char *path, const struct atl_file *file, void *user)
{
    struct storage_job *job = user;
    struct storage_ceph_facts *facts = &((struct storage_ceph *)job->extra)->facts;
    Atoll__Ceph__V1__Host *host =
        (void *)atl_unpack(&atl_msg_ceph_v1_Host, file->bytes, file->size, facts->arena);
    if (host == NULL || facts->host_count == ATL_DIRECTORY_NODES)
        return;
    host->node = atl_arena_strdup(facts->arena, path + strlen(STORAGE_CEPH_HOSTS));
    if (strcmp(host->node, job->agent->node) == 0 ||
        atl_directory_node(job->agent->program->directory, host->node) != NULL)
        facts->hosts[facts->host_count++] = host;
}

struct storage_job *storage_ceph_job(struct storage_agent *agent, struct atl_request *request,
                                     const ProtobufCMessage *input, bool needs_conf)
{
    struct storage_job *job = storage_job_new(agent, request, input, NULL);
    if (job == NULL)
        return NULL;
    struct storage_ceph *ceph = job->extra = atl_arena_new(&job->arena, struct storage_ceph);
    ceph->facts.arena = &job->arena;
    ceph->facts.hosts = atl_arena_array(&job->arena, Atoll__Ceph__V1__Host *, ATL_DIRECTORY_NODES);
    storage_ceph_load(ceph, atl_tree_cache_get(agent->tree_cache, STORAGE_CEPH_CONF),
                      atl_tree_cache_get(agent->tree_cache, STORAGE_CEPH_KEYRING));
    atl_tree_cache_each(agent->tree_cache, STORAGE_CEPH_HOSTS, add_host, job);
    job->pool = agent->ceph_pool;
    if (!needs_conf || storage_ceph_require(ceph, &job->err) == ATL_OK)
        return job;
    storage_job_fail(job);
    return NULL;
}

/* The keeper writes the record again within a minute. */
static void on_published(const struct atl_txn_result *result, void *user)
{
    (void)user;
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_WARNING, "ceph-record", "cannot record the node's Ceph daemons: %s", result->error.text);
}

void storage_ceph_publish(struct storage_agent *agent, const Atoll__Ceph__V1__Host *host)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    if (host == NULL || host->node == NULL)
        return;
    Atoll__Ceph__V1__Host record = *host;
    record.address = NULL;
    record.n_networks = record.n_disks = 0;
    const char *path = atl_arena_format(&txn.arena, STORAGE_CEPH_HOSTS "%s", agent->node);
    const struct atl_file *old = atl_tree_cache_get(agent->tree_cache, path);
    uint8_t *bytes = atl_arena_alloc(&txn.arena, protobuf_c_message_get_packed_size(&record.base) + 1);
    const size_t size = protobuf_c_message_pack(&record.base, bytes);
    if (old != NULL && old->size == size && memcmp(old->bytes, bytes, size) == 0)
        return;
    atl_txn_exists(&txn, STORAGE_CEPH_CONF);
    atl_txn_put(&txn, path, bytes, size);
    atl_txn_send(agent->bus, &txn, 0, on_published, NULL);
}

/* --- Act --- */

static void act(struct storage_job *job)
{
    Atoll__Ceph__V1__Report *report = NULL;
    job->code = storage_ceph_send(job->extra, &job->arena, &report, &job->err);
    job->output = &report->base;
}

static void finish_act(struct storage_job *job)
{
    Atoll__Ceph__V1__Host *host = job->code == ATL_OK ? ((Atoll__Ceph__V1__Report *)job->output)->host : NULL;
    if (host != NULL)
        pb_ceph_host_copy_address(host, &job->arena, storage_address(job->agent));
    if (atl_tree_cache_get(job->agent->tree_cache, STORAGE_CEPH_CONF) != NULL)
        storage_ceph_publish(job->agent, host);
    storage_job_end(job);
}

static void handle_act(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Ceph__V1__Job *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config, .with_devices = true};
    Atoll__Ceph__V1__Job *order = job->extra =
        storage_ceph_convert(&in->base, &atl_msg_ceph_v1_Job, &job->arena);
    order->disks = pb_disk_job_new(&job->arena);
    storage_read_uses(job->agent, "/dev/", &uses);
    storage_disks_protect(&uses, job->agent->node, NULL, order->disks);
    job->pool = job->agent->fetch_pool; /* requests to a cluster without quorum may fill the other one */
    job->finish = finish_act;
    storage_job_submit(job, act);
}

ATL_HANDLERS(ceph_v1_Cluster, struct storage_agent, .GetPlan_any = storage_ceph_rpc_setup,
             .Setup_any = storage_ceph_rpc_setup, .Purge_any = storage_ceph_rpc_task,
             .Install_any = storage_ceph_rpc_task, .SetFlags_any = storage_ceph_rpc_task,
             .ListReleases_any = storage_ceph_rpc_local, .GetLog_any = storage_ceph_rpc_local,
             .Initialize = storage_ceph_rpc_init, .GetOverview_any = storage_ceph_rpc_view,
             .GetHealth_any = storage_ceph_rpc_view, .GetStatus_any = storage_ceph_rpc_view,
             .GetNodeStatus_any = storage_ceph_rpc_view, .GetMetadata_any = storage_ceph_rpc_view,
             .ListFlags_any = storage_ceph_rpc_view, .GetFlag_any = storage_ceph_rpc_view,
             .GetFile_any = storage_ceph_rpc_view, .ListSettings_any = storage_ceph_rpc_view,
             .GetValues_any = storage_ceph_rpc_view, .SetFlag_any = storage_ceph_rpc_change,
             .SetNoout_any = storage_ceph_rpc_change, .SetSetting_any = storage_ceph_rpc_change);
ATL_HANDLERS(ceph_v1_Daemons, struct storage_agent, .ListMonitors_any = storage_ceph_rpc_view,
             .ListManagers_any = storage_ceph_rpc_view, .ListServers_any = storage_ceph_rpc_view,
             .GetSafety_any = storage_ceph_rpc_change, .AddMonitor_any = storage_ceph_rpc_task,
             .CreateMonitor_any = storage_ceph_rpc_task, .DestroyMonitor_any = storage_ceph_rpc_task,
             .AddManager_any = storage_ceph_rpc_task, .CreateManager_any = storage_ceph_rpc_task,
             .DestroyManager_any = storage_ceph_rpc_task, .AddServer_any = storage_ceph_rpc_task,
             .CreateServer_any = storage_ceph_rpc_task, .DestroyServer_any = storage_ceph_rpc_task,
             .Start_any = storage_ceph_rpc_task, .Stop_any = storage_ceph_rpc_task,
             .Restart_any = storage_ceph_rpc_task, .RestartAll_any = storage_ceph_rpc_task,
             .RestartOsds_any = storage_ceph_rpc_task);
ATL_HANDLERS(ceph_v1_Osds, struct storage_agent, .GetTree_any = storage_ceph_rpc_view,
             .List_any = storage_ceph_rpc_view, .Create_any = storage_ceph_rpc_task,
             .Destroy_any = storage_ceph_rpc_task, .Replace_any = storage_ceph_rpc_task,
             .MarkIn_any = storage_ceph_rpc_change, .MarkOut_any = storage_ceph_rpc_change,
             .Scrub_any = storage_ceph_rpc_change, .GetDetails_any = storage_ceph_rpc_local,
             .GetVolume_any = storage_ceph_rpc_local);
ATL_HANDLERS(ceph_v1_Pools, struct storage_agent, .List_any = storage_ceph_rpc_view,
             .Get_any = storage_ceph_rpc_view, .ListRules_any = storage_ceph_rpc_view,
             .ListFileSystems_any = storage_ceph_rpc_view, .GetCrush_any = storage_ceph_rpc_local,
             .CreateRule_any = storage_ceph_rpc_change, .DestroyRule_any = storage_ceph_rpc_change,
             .Create_any = storage_ceph_rpc_task, .Update_any = storage_ceph_rpc_task,
             .Destroy_any = storage_ceph_rpc_task, .AddFileSystem_any = storage_ceph_rpc_task,
             .CreateFileSystem_any = storage_ceph_rpc_task, .DestroyFileSystem_any = storage_ceph_rpc_task);
ATL_HANDLERS(ceph_v1_CephNode, struct storage_agent, .Act = handle_act,
             .ExpectRestart_try = storage_ceph_rpc_expect_restart);

void storage_serve_ceph(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, ceph_v1_Cluster, agent);
    ATL_SERVE(agent->bus, ceph_v1_Daemons, agent);
    ATL_SERVE(agent->bus, ceph_v1_Osds, agent);
    ATL_SERVE(agent->bus, ceph_v1_Pools, agent);
    ATL_SERVE(agent->bus, ceph_v1_CephNode, agent);
}
