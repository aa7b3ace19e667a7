/* /cluster/ceph/setup: asks all nodes for their disks and networks, and shows the plan or starts its task. */
#include <string.h>

#include "atoll/ceph/v1/cluster.atl.h"
#include "atoll/ceph/v1/job.atl.h"
#include "ceph/ceph.h"
#include "core/ceph/setup.h"

#define SURVEY_TIMEOUT ATL_MINUTE

struct survey_op {
    struct storage_job *job;
    struct answer {
        struct survey_op *op;
        const char *node;
        Atoll__Ceph__V1__Host *host; /* NULL: it has not answered */
    } answers[ATL_DIRECTORY_NODES];
    size_t count;
    size_t waiting;
};

static Atoll__Ceph__V1__Plan *make_plan(const struct survey_op *op)
{
    struct storage_job *job = op->job;
    struct storage_ceph_facts *facts = &((struct storage_ceph *)job->extra)->facts;
    struct atl_list silent = {0};
    facts->host_count = 0;
    for (size_t i = 0; i < op->count; i++)
        if (op->answers[i].host != NULL)
            facts->hosts[facts->host_count++] = op->answers[i].host;
        else
            atl_list_add(&silent, op->answers[i].node, &job->arena);
    return storage_ceph_plan_setup(
        facts, storage_ceph_convert(job->input, &atl_msg_ceph_v1_PlanRequest, &job->arena), &job->config,
        &silent);
}

static void finish(const struct survey_op *op)
{
    struct storage_job *job = op->job;
    Atoll__Ceph__V1__Work *work = pb_ceph_work_new(&job->arena);
    work->plan = make_plan(op);
    job->output = &work->plan->base;
    if (atl_request_rpc(job->request) == &atl_rpc_ceph_v1_Cluster_GetPlan) {
        storage_job_end(job);
        return;
    }
    const char *digest = ((const Atoll__Ceph__V1__SetupRequest *)job->input)->digest;
    if (work->plan->n_problems > 0)
        job->code = atl_fail(&job->err, ATL_E_STATE, NULL, "%s", work->plan->problems[0]);
    else if (digest != NULL && strcmp(digest, work->plan->digest) != 0)
        job->code = atl_fail(&job->err, ATL_E_CONFLICT, "digest", "the plan has changed; look at it again");
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_ceph_start_task(job, "cephsetup", "", work);
}

static void on_survey(const struct atl_reply *reply, void *user)
{
    struct answer *answer = user;
    const Atoll__Ceph__V1__Report *report = (const void *)reply->output;
    if (reply->code == ATL_OK && report->host != NULL && report->host->node != NULL)
        answer->host =
            storage_ceph_convert(&report->host->base, &atl_msg_ceph_v1_Host, &answer->op->job->arena);
    if (--answer->op->waiting == 0)
        finish(answer->op);
}

void storage_ceph_rpc_setup(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct storage_job *job = storage_ceph_job(user, request, input, false);
    if (job == NULL)
        return;
    if (atl_request_rpc(request) == &atl_rpc_ceph_v1_Cluster_Setup &&
        storage_ceph_may_edit_storages(job) != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    const struct atl_directory *directory = job->agent->program->directory;
    struct survey_op *op = atl_arena_new(&job->arena, struct survey_op);
    Atoll__Ceph__V1__Job order = pb_ceph_job();
    pb_ceph_job_set_action(&order, "survey");
    op->job = job;
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        if (!atl_directory_at(directory, i)->associate)
            op->answers[op->count++].node =
                atl_arena_strdup(&job->arena, atl_directory_at(directory, i)->node);
    if (op->count == 0)
        op->answers[op->count++].node = job->agent->node;
    op->waiting = op->count;
    for (size_t i = 0; i < op->count; i++) {
        const char *node = op->answers[i].node;
        const struct atl_call_options options = {.deadline = SURVEY_TIMEOUT,
                                                 .node = strcmp(node, job->agent->node) != 0 ? node : NULL};
        op->answers[i].op = op;
        (void)atl_bus_call(job->agent->bus, &atl_rpc_ceph_v1_CephNode_Act, &order.base, &options, on_survey,
                           &op->answers[i]);
    }
}
