/* Plans, runs and shows an acceptance test. */
#include <unistd.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/storage/v1/remains.msg.h"
#include "io/fs.h"
#include "io/random.h"
#include "proof/proof.h"
#include "pure/access/retired.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "service/service.h"
#include "task/wait.h"

/* High ids have no permissions, pools or jobs that were prepared for another guest. Test restores use the
 * next million. */
constexpr int VMID_FIRST = 998000000;
constexpr int VMID_PAIRS = 400000;
constexpr int ATTEMPTS_MAX = 8;

struct run {
    struct node_proof proof;
    struct atl_file result_file;
    struct atl_file leftovers_file;
    Atoll__Cluster__V1__ProofLeftovers leftovers;
};

static enum atl_code make_plan(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScope *given,
                               struct node_proof_facts *facts, Atoll__Cluster__V1__ProofPlan **ret_plan,
                               struct atl_error *err)
{
    const Atoll__Cluster__V1__ProofScope *scope = given ?: pb_cluster_proof_scope_new(call->arena);
    Atoll__Cluster__V1__Proof *last = NULL;
    struct atl_file file;
    ATL_TRY(node_proof_read_result(call, &file, &last, err));
    ATL_TRY(node_proof_read_facts(call, scope, facts, err));
    *ret_plan = node_proof_plan(scope, facts, call->arena);
    if (strcmp(last->state, "running") == 0)
        pb_cluster_proof_plan_add_problems(*ret_plan, call->arena, NULL,
                                           "another test is running; wait for its end, or stop its task");
    return ATL_OK;
}

static enum atl_code require_plan(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScope *scope,
                                  struct node_proof_facts *facts, Atoll__Cluster__V1__ProofPlan **ret_plan,
                                  struct atl_error *err)
{
    ATL_TRY(make_plan(call, scope, facts, ret_plan, err));
    return (*ret_plan)->n_problems == 0 ? ATL_OK
                                        : atl_fail(err, ATL_E_STATE, NULL, "%s", (*ret_plan)->problems[0]);
}

static enum atl_code get_plan(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScope *in,
                              struct atl_error *err)
{
    struct node_proof_facts facts;
    Atoll__Cluster__V1__ProofPlan *plan = NULL;
    ATL_TRY(make_plan(call, in, &facts, &plan, err));
    call->output = &plan->base;
    return ATL_OK;
}

static enum atl_code check_plan(struct atl_oneshot *call, const Atoll__Cluster__V1__ProveRequest *in,
                                struct atl_error *err)
{
    struct node_proof_facts facts;
    Atoll__Cluster__V1__ProofPlan *plan = NULL;
    return require_plan(call, in->scope, &facts, &plan, err);
}

static enum atl_code get_proof(struct atl_oneshot *call, const Atoll__Cluster__V1__GetProofRequest *in,
                               struct atl_error *err)
{
    Atoll__Cluster__V1__Proof *stored = NULL;
    struct atl_file file;
    ATL_TRY(node_proof_read_result(call, &file, &stored, err));
    call->output = &node_proof_present(stored, in->share, call->arena)->base;
    return ATL_OK;
}

/* --- the task --- */

static enum atl_code is_id_free(struct atl_oneshot *call,
                                const Atoll__Cluster__V1__ListResourcesReply *guests, uint32_t vmid,
                                bool *ret_is_free, struct atl_error *err)
{
    const Atoll__Storage__V1__ListIdsReply *found = NULL;
    auto request = pb_storage_find_remains_request();
    struct atl_file record;
    *ret_is_free = false;
    for (size_t i = 0; i < guests->n_entry; i++)
        if (guests->entry[i]->vmid == vmid)
            return ATL_OK;
    ATL_TRY(atl_oneshot_read(call, atl_retired_path(vmid, call->arena), &record, err));
    pb_storage_find_remains_request_set_vmid(&request, vmid);
    ATL_TRY(ATL_CALL(node_client(call), storage_v1_Remains_SearchIds, &request, &found, err));
    *ret_is_free = found->n_remnant == 0 && atl_oneshot_is_absent(&record);
    return ATL_OK;
}

static enum atl_code choose_ids(struct run *run, struct atl_error *err)
{
    struct atl_oneshot *call = run->proof.call;
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        uint32_t number = 0;
        bool is_free[2] = {false, false};
        atl_random_bytes_or_abort(&number, sizeof number);
        run->proof.vmid = VMID_FIRST + 2 * (number % VMID_PAIRS);
        ATL_TRY(is_id_free(call, guests, run->proof.vmid, &is_free[0], err));
        ATL_TRY(is_id_free(call, guests, run->proof.vmid + 1, &is_free[1], err));
        ATL_TRY(atl_oneshot_read(
            call, atl_arena_format(call->arena, NODE_PROOF_LEFTOVERS "%" PRIu32, run->proof.vmid),
            &run->leftovers_file, err));
        if (is_free[0] && is_free[1] && atl_oneshot_is_absent(&run->leftovers_file))
            break;
        if (i == ATTEMPTS_MAX - 1)
            return atl_fail(err, ATL_E_STATE, NULL, "the guest ids from %d on are in use", VMID_FIRST);
    }
    run->leftovers = pb_cluster_proof_leftovers();
    run->leftovers.vmid = run->proof.vmid;
    pb_cluster_proof_leftovers_set_node(&run->leftovers, call->node);
    pb_cluster_proof_leftovers_set_upid(&run->leftovers, atl_task_upid(call->task));
    return atl_oneshot_write_message(call, &run->leftovers_file, &run->leftovers.base, err);
}

static Atoll__Cluster__V1__Proof *begin_result(struct atl_oneshot *call, const struct node_proof_facts *facts)
{
    auto result = pb_cluster_proof_new(call->arena);
    pb_cluster_proof_set_state(result, "running");
    pb_cluster_proof_set_started(result, atl_clock_wall_seconds());
    pb_cluster_proof_set_version(result, atl_version());
    pb_cluster_proof_set_upid(result, atl_task_upid(call->task));
    for (const struct node_proof_host *host = facts->hosts; host < facts->hosts + facts->host_count; host++) {
        if (host->fault != NULL)
            continue;
        Atoll__Cluster__V1__ProofNode *node = atl_arena_copy(call->arena, host->node, sizeof *node);
        node->images = node->boot = NULL;
        node->has_available = false;
        node->n_addresses = 0;
        pb_cluster_proof_add_nodes(result, call->arena, NULL, node);
    }
    return result;
}

/* The store may be away for a moment, such as after the reset of a node. */
static enum atl_code save(struct atl_oneshot *call, struct atl_file *file, const ProtobufCMessage *message,
                          struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(call->task, ATL_MINUTE, ATL_SECOND);
    enum atl_code code = ATL_OK;
    do
        code = atl_oneshot_write_message(call, file, message, err);
    while (code != ATL_OK && code != ATL_E_CONFLICT && atl_wait_pause(&wait));
    return code == ATL_E_CONFLICT
               ? atl_fail(err, code, NULL, "another test has begun, or another node has ended this one")
               : code;
}

/* If something stays, the file keeps it for the clean-up, and the later steps get other ids. */
static enum atl_code remove_step(struct run *run, struct atl_error *err)
{
    struct node_proof *proof = &run->proof;
    struct atl_wait wait = atl_task_wait(proof->call->task, 30 * ATL_SECOND, 2 * ATL_SECOND);
    struct atl_error cause = {0};
    while (node_proof_remove_all(proof->call, &run->leftovers, &cause) != ATL_OK) {
        if (atl_wait_pause(&wait))
            continue;
        node_proof_report(proof, node_proof_check(proof, "remove"), "not-removed", cause.text);
        return atl_task_stopped(proof->call->task) ? ATL_OK : choose_ids(run, err);
    }
    return ATL_OK;
}

static enum atl_code run_step(struct run *run, Atoll__Cluster__V1__ProofStep *step, struct atl_error *err)
{
    static const struct test {
        const char *area;
        void (*run)(struct node_proof *proof);
        bool creates;
    } tests[] = {{"host", node_proof_test_host, false},
                 {"network", node_proof_test_networks, false},
                 {"speed", node_proof_test_speed, true},
                 {"storage", node_proof_test_storage, true},
                 {"fence", node_proof_test_fence, true}};
    struct node_proof *proof = &run->proof;
    const struct test *test = ATL_FIND(tests, ATL_COUNT(tests), area, step->area);
    proof->step = step;
    if (step->finding != NULL) {
        node_proof_report(proof, node_proof_check(proof, step->storage != NULL ? "create" : "start"),
                          step->finding, NULL);
        return ATL_OK;
    }
    run->leftovers.step = step;
    if (test->creates)
        ATL_TRY(save(proof->call, &run->leftovers_file, &run->leftovers.base, err));
    test->run(proof);
    return test->creates ? remove_step(run, err) : ATL_OK;
}

static enum atl_code run_steps(struct run *run, const Atoll__Cluster__V1__ProofPlan *plan,
                               struct atl_error *err)
{
    struct atl_oneshot *call = run->proof.call;
    for (size_t i = 0; i < plan->n_steps; i++) {
        Atoll__Cluster__V1__ProofStep *step = plan->steps[i];
        ATL_TRY(save(call, &run->result_file, &run->proof.result->base, err));
        atl_task_progress(call->task, (double)i / (double)plan->n_steps, "%s %s %s", step->node ?: "",
                          step->area, step->storage ?: "");
        ATL_TRY(run_step(run, step, err));
        if (atl_task_stopped(call->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the test was stopped");
    }
    return ATL_OK;
}

static void write_file(struct atl_oneshot *call, const Atoll__Cluster__V1__Proof *stored, bool shares)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_error error = {0};
    const char *path = atl_arena_format(call->arena, "%s/proof.json", call->state_dir);
    atl_json_encode(&atl_msg_cluster_v1_Proof, &node_proof_present(stored, shares, call->arena)->base, &json,
                    NULL);
    atl_buf_text(&json, "\n");
    if (atl_fs_replace(path, json.data, json.length, NULL, &error) == ATL_OK)
        atl_task_log(call->task, "The result is in %s on node %s%s.", path, call->node,
                     shares ? ", without names and addresses" : "");
    else
        atl_task_warn(call->task, "%s", error.text);
}

/* Repeats each kind of finding once, with its remedy. */
static enum atl_code sum_up(struct atl_oneshot *call, const Atoll__Cluster__V1__Proof *result,
                            struct atl_error *err)
{
    struct atl_list named = {0};
    size_t failures = 0;
    for (size_t i = 0; i < result->n_checks; i++) {
        const Atoll__Cluster__V1__ProofCheck *check = result->checks[i];
        failures += strcmp(check->verdict, "failed") == 0;
        if (check->remedy == NULL || atl_list_has(&named, check->finding))
            continue;
        atl_list_add(&named, check->finding, call->arena);
        atl_task_warn(call->task, "%s %s", check->text, check->remedy);
    }
    if (atl_text_is(result->verdict, "incomplete"))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the test is incomplete: a node lacks the space or the memory for its guests, or no "
                        "tested storage can hold them");
    return failures == 0
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "%zu of %zu checks failed", failures, result->n_checks);
}

static enum atl_code run_locked(struct atl_oneshot *call, const Atoll__Cluster__V1__ProveRequest *in,
                                struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct run run = {.proof.call = call};
    Atoll__Cluster__V1__ProofPlan *plan = NULL;
    ATL_TRY(node_lock(call, NODE_PROOF_LOCK, 2 * ATL_MINUTE, &lock, err));
    ATL_TRY(atl_oneshot_read(call, NODE_PROOF_PATH, &run.result_file, err));
    ATL_TRY(require_plan(call, in->scope, &run.proof.facts, &plan, err));
    ATL_TRY(choose_ids(&run, err));
    Atoll__Cluster__V1__Proof *result = run.proof.result = begin_result(call, &run.proof.facts);
    ATL_TRY(run_steps(&run, plan, err));

    pb_cluster_proof_set_state(result, "done");
    pb_cluster_proof_set_ended(result, atl_clock_wall_seconds());
    ATL_TRY(save(call, &run.result_file, &result->base, err));
    ATL_TRY(atl_oneshot_write(call, &run.leftovers_file, NULL, err));
    write_file(call, result, in->share);
    return sum_up(call, node_proof_present(result, false, call->arena), err);
}

/* A stopped task has only ten seconds, so another one removes its guests. */
static enum atl_code prove(struct atl_oneshot *call, const Atoll__Cluster__V1__ProveRequest *in,
                           struct atl_error *err)
{
    auto request = pb_node_host_request();
    pb_node_host_request_set_node(&request, call->node);
    const enum atl_code code = run_locked(call, in, err);
    (void)atl_oneshot_call(call, &atl_rpc_cluster_v1_Proofs_Tidy, &request.base, NULL,
                           &(struct atl_error){0}); /* it also runs each minute */
    return code;
}

ATL_ONESHOT(cluster_v1_Proofs_Prove) = {.answer = check_plan, .work = prove};
ATL_ONESHOT(cluster_v1_Proofs_GetProofPlan) = {.answer = get_plan};
ATL_ONESHOT(cluster_v1_Proofs_GetProof) = {.answer = get_proof};
