/* /nodes/{node}/scan: asks storage-worker what a server or this node offers. */
#include "atoll/storage/v1/scan.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "atoll/storage/v1/worker.atl.h"
#include "backup/server.h"
#include "bus/handlers.h"
#include "storage.h"
#include "worker/worker.h"

struct scan_op {
    const char *type;
    Atoll__Storage__V1__Config settings;
    const char *password;
    void (*answer)(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings, size_t count);
};

static void run_scan(struct storage_job *job)
{
    struct scan_op *op = job->extra;
    auto entry = pb_storage_entry();
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    entry.config = &op->settings;
    const struct storage_definition storage = {
        .id = "scan", .type_name = op->type, .entry = &entry, .secrets.credential = op->password ?: ""};
    const char *line =
        atl_worker_encode(storage_worker_request(&storage, ATL_VERB_SCAN, &job->arena), &job->arena);
    job->code = storage_worker_send(line, NULL, &job->arena, &reply, &job->err);
    if (job->code == ATL_OK)
        op->answer(job, reply->findings, reply->n_findings);
}

static void start_scan(void *agent, struct atl_request *request, const ProtobufCMessage *input,
                       const struct scan_op *op)
{
    struct storage_job *job = storage_job_new(agent, request, input, NULL);
    if (job == NULL)
        return;
    job->extra = atl_arena_copy(&job->arena, op, sizeof *op);
    job->pool = job->agent->fetch_pool;
    storage_job_submit(job, run_scan);
}

static void answer_nfs(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                       size_t count)
{
    auto reply = pb_storage_nfs_exports_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_nfs_export_new(&job->arena);
        row->path = findings[i]->name;
        pb_storage_nfs_export_set_options(row, findings[i]->detail ?: "");
        pb_storage_nfs_exports_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_nfs(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__ScanServerRequest *in)
{
    struct scan_op op = {.type = "nfs", .settings = pb_storage_config(), .answer = answer_nfs};
    op.settings.server = in->server;
    start_scan(agent, request, &in->base, &op);
}

static void answer_cifs(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                        size_t count)
{
    auto reply = pb_storage_cifs_shares_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_cifs_share_new(&job->arena);
        row->share = findings[i]->name;
        pb_storage_cifs_share_set_description(row, findings[i]->detail ?: "");
        pb_storage_cifs_shares_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_cifs(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__ScanCifsRequest *in)
{
    struct scan_op op = {
        .type = "cifs", .settings = pb_storage_config(), .password = in->password, .answer = answer_cifs};
    op.settings.server = in->server;
    op.settings.username = in->username;
    op.settings.domain = in->domain;
    start_scan(agent, request, &in->base, &op);
}

static void answer_glusterfs(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                             size_t count)
{
    auto reply = pb_storage_gluster_volumes_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_gluster_volume_new(&job->arena);
        row->volname = findings[i]->name;
        pb_storage_gluster_volumes_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_glusterfs(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__ScanServerRequest *in)
{
    struct scan_op op = {.type = "glusterfs", .settings = pb_storage_config(), .answer = answer_glusterfs};
    op.settings.server = in->server;
    start_scan(agent, request, &in->base, &op);
}

static void answer_lvm(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                       size_t count)
{
    auto reply = pb_storage_volume_groups_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_volume_group_new(&job->arena);
        row->vg = findings[i]->name;
        pb_storage_volume_groups_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_lvm(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__ScanRequest *in)
{
    start_scan(agent, request, &in->base,
               &(const struct scan_op){.type = "lvm", .settings = pb_storage_config(), .answer = answer_lvm});
}

static void answer_lvmthin(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                           size_t count)
{
    auto reply = pb_storage_thin_pools_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_thin_pool_new(&job->arena);
        row->lv = findings[i]->name;
        pb_storage_thin_pools_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_lvmthin(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__ScanThinRequest *in)
{
    struct scan_op op = {.type = "lvmthin", .settings = pb_storage_config(), .answer = answer_lvmthin};
    op.settings.vgname = in->vg;
    start_scan(agent, request, &in->base, &op);
}

static void answer_iscsi(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                         size_t count)
{
    auto reply = pb_storage_iscsi_targets_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_iscsi_target_new(&job->arena);
        row->target = findings[i]->name;
        row->portal = findings[i]->detail;
        pb_storage_iscsi_targets_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_iscsi(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__ScanIscsiRequest *in)
{
    struct scan_op op = {.type = "iscsi", .settings = pb_storage_config(), .answer = answer_iscsi};
    op.settings.portal = in->portal;
    start_scan(agent, request, &in->base, &op);
}

static void answer_zfs(struct storage_job *job, Atoll__Storage__V1__WorkerFinding *const *findings,
                       size_t count)
{
    auto reply = pb_storage_zfs_pools_new(&job->arena);
    for (size_t i = 0, capacity = 0; i < count; i++) {
        auto row = pb_storage_zfs_pool_new(&job->arena);
        row->pool = findings[i]->name;
        pb_storage_zfs_pools_add_entry(reply, &job->arena, &capacity, row);
    }
    job->output = &reply->base;
}

static void handle_zfs(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__ScanRequest *in)
{
    start_scan(
        agent, request, &in->base,
        &(const struct scan_op){.type = "zfspool", .settings = pb_storage_config(), .answer = answer_zfs});
}

ATL_HANDLERS(storage_v1_Scan, struct storage_agent, .Nfs = handle_nfs, .Cifs = handle_cifs,
             .Glusterfs = handle_glusterfs, .Lvm = handle_lvm, .Lvmthin = handle_lvmthin,
             .Iscsi = handle_iscsi, .Zfs = handle_zfs, .Pbs = storage_rpc_scan_pbs);

void storage_serve_scans(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Scan, agent);
}
