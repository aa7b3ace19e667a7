/* Asks all nodes for their disks and networks, and plans the setup. */
#include <string.h>

#include "bus/directory.h"
#include "pure/codec/pack.h"
#include "rpc/checks.h"

constexpr atl_ns SURVEY_TIMEOUT = ATL_MINUTE;

struct survey {
    struct atl_arena *arena;
    struct survey_answer {
        struct survey *survey;
        const char *node;
        Atoll__Ceph__V1__Host *host; /* NULL: it has not answered */
    } answers[ATL_DIRECTORY_NODES];
    size_t count;
    size_t waiting;
};

static void on_surveyed(const struct atl_reply *reply, void *user)
{
    struct survey_answer *answer = user;
    const Atoll__Ceph__V1__Report *report = (const void *)reply->output;
    if (reply->code == ATL_OK && report->host != NULL && report->host->node != NULL)
        answer->host = atl_repack(&report->host->base, &atl_msg_ceph_v1_Host, answer->survey->arena);
    answer->survey->waiting--;
}

static enum atl_code survey_nodes(struct atl_oneshot *call, struct survey *survey, struct atl_error *err)
{
    const struct atl_directory *directory = atl_oneshot_directory(call);
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        if (!atl_directory_at(directory, i)->associate)
            survey->answers[survey->count++].node = atl_directory_at(directory, i)->node;
    if (survey->count == 0)
        survey->answers[survey->count++].node = call->node;
    else
        ATL_TRY(atl_oneshot_join_cluster(call, err));

    struct atl_bus *bus = NULL;
    auto job = pb_ceph_job();
    pb_ceph_job_set_action(&job, atl_ceph_action_to_text(ATL_CEPH_SURVEY));
    ATL_TRY(atl_oneshot_bus(call, &bus, err));
    survey->waiting = survey->count;
    for (struct survey_answer *answer = survey->answers; answer < survey->answers + survey->count; answer++) {
        const struct atl_call_options options = {
            .deadline = SURVEY_TIMEOUT, .node = strcmp(answer->node, call->node) != 0 ? answer->node : NULL};
        answer->survey = survey;
        (void)atl_bus_call(bus, &atl_rpc_ceph_v1_CephNode_Act, &job.base, &options, on_surveyed, answer);
    }

    while (survey->waiting > 0)
        atl_loop_step(call->loop, ATL_SECOND);
    return ATL_OK;
}

/* Plans the setup. The answers of the nodes replace their records in the state. */
static enum atl_code make_plan(struct ceph_client *ceph, const Atoll__Ceph__V1__PlanRequest *in,
                               Atoll__Ceph__V1__Plan **ret_plan, struct atl_error *err)
{
    struct atl_arena *arena = ceph->call->arena;
    struct survey *survey = atl_arena_new(arena, struct survey);
    struct ceph_storages storages;
    survey->arena = arena;
    ATL_TRY(ceph_read_storages(ceph, &storages, err));
    ATL_TRY(survey_nodes(ceph->call, survey, err));

    struct atl_list silent = {0};
    ceph->state.hosts = atl_arena_array(arena, Atoll__Ceph__V1__Host *, survey->count);
    ceph->state.host_count = 0;
    for (size_t i = 0; i < survey->count; i++)
        if (survey->answers[i].host != NULL)
            ceph->state.hosts[ceph->state.host_count++] = survey->answers[i].host;
        else
            atl_list_add(&silent, survey->answers[i].node, arena);
    *ret_plan = ceph_plan_setup(&ceph->state, in, &storages, &silent);
    return ATL_OK;
}

static enum atl_code show_plan(struct atl_oneshot *call, const Atoll__Ceph__V1__PlanRequest *in,
                               struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    Atoll__Ceph__V1__Plan *plan = NULL;
    ATL_TRY(ceph_load(&ceph, call, err));
    ATL_TRY(make_plan(&ceph, in, &plan, err));
    call->output = &plan->base;
    return ATL_OK;
}

enum atl_code ceph_check_setup(struct ceph_client *ceph, const void *input, Atoll__Ceph__V1__Work *work,
                               struct atl_error *err)
{
    const Atoll__Ceph__V1__SetupRequest *in = input;
    ATL_TRY(ceph_may_edit_storages(ceph, err));
    ATL_TRY(make_plan(ceph, atl_repack(&in->base, &atl_msg_ceph_v1_PlanRequest, ceph->call->arena),
                      &work->plan, err));

    if (work->plan->n_problems > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", work->plan->problems[0]);
    if (in->digest != NULL && strcmp(in->digest, work->plan->digest) != 0)
        return atl_fail(err, ATL_E_CONFLICT, "digest", "the plan has changed; look at it again");
    return ATL_OK;
}

ATL_ONESHOT(ceph_v1_Cluster_GetPlan) = {.answer = show_plan};
