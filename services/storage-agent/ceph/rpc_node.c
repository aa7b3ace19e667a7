/* Passes the jobs of ceph-agent to this node's worker, and records the node's daemons in the tree. */
#include <string.h>

#include "atoll/disk/v1/job.msg.h"
#include "bus/handlers.h"
#include "ceph/ceph.h"
#include "core/disks.h"
#include "io/log.h"
#include "pure/codec/pack.h"
#include "worker/worker.h"

/* The keeper writes the record again within a minute. */
static void on_published(const struct atl_txn_result *result, void *)
{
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
    const char *path = atl_arena_format(&txn.arena, ATL_CEPH_HOSTS "%s", agent->node);
    const struct atl_file *old = atl_tree_cache_get(agent->tree_cache, path);
    const ProtobufCBinaryData bytes = atl_pack(&record.base, &txn.arena);
    if (old != NULL && old->size == bytes.len && memcmp(old->bytes, bytes.data, bytes.len) == 0)
        return;
    atl_txn_exists(&txn, ATL_CEPH_CONF);
    atl_txn_put(&txn, path, bytes.data, bytes.len);
    atl_txn_send(agent->bus, &txn, 0, on_published, NULL);
}

/* --- Act --- */

static void send_to_worker(struct storage_job *job)
{
    Atoll__Ceph__V1__Report *report = NULL;
    job->code = atl_worker_send_ceph(storage_process_run_dir(), job->extra, &job->arena, &report, &job->err);
    job->output = &report->base;
}

static void finish_act(struct storage_job *job)
{
    Atoll__Ceph__V1__Host *host = job->code == ATL_OK ? ((Atoll__Ceph__V1__Report *)job->output)->host : NULL;
    if (host != NULL)
        pb_ceph_host_copy_address(host, &job->arena, storage_address(job->agent));
    if (atl_tree_cache_get(job->agent->tree_cache, ATL_CEPH_CONF) != NULL)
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
    Atoll__Ceph__V1__Job *work = job->extra = atl_repack(&in->base, &atl_msg_ceph_v1_Job, &job->arena);
    work->disks = pb_disk_job_new(&job->arena);
    storage_read_uses(job->agent, "/dev/", &uses);
    storage_disks_protect(&uses, job->agent->node, NULL, work->disks);
    job->pool = job->agent->fetch_pool;
    job->finish = finish_act;
    storage_job_submit(job, send_to_worker);
}

ATL_HANDLERS(ceph_v1_CephNode, struct storage_agent, .Act = handle_act,
             .ExpectRestart_try = storage_ceph_rpc_expect_restart);

void storage_serve_ceph_node(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, ceph_v1_CephNode, agent);
}
