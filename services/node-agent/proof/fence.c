/* Lets the watchdog reset an empty node, and times the recovery of the test's own guest. */
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/state.atl.h"
#include "proof/proof.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "task/wait.h"

constexpr atl_ns ARM_TIMEOUT = 2 * ATL_MINUTE;
constexpr atl_ns RECOVERY_TIMEOUT = 5 * ATL_MINUTE;
constexpr atl_ns BOOT_TIMEOUT = 15 * ATL_MINUTE;

/* Returns the node on which high availability runs the guest, or NULL. */
static const char *find_running(struct atl_oneshot *call, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena round = {0};
    struct atl_arena *lasting = call->arena;
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    call->arena = &round;
    const enum atl_code code = node_read_resources(call, "vm", &guests, &(struct atl_error){0});
    call->arena = lasting;
    for (size_t i = 0; code == ATL_OK && i < guests->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = guests->entry[i];
        if (row->vmid == vmid && atl_text_is(row->status, "running") && atl_text_is(row->hastate, "started"))
            return atl_arena_strdup(lasting, row->node);
    }
    return NULL;
}

static bool is_armed(struct atl_oneshot *call, const char *node)
{
    struct atl_file file;
    if (atl_oneshot_read(call, atl_arena_format(call->arena, ".state/ha/beat/node/%s", node), &file,
                         &(struct atl_error){0}) != ATL_OK)
        return false;
    const Atoll__Ha__V1__Heartbeat *beat =
        (const void *)atl_unpack(&atl_msg_ha_v1_Heartbeat, file.bytes, file.size, call->arena);
    return beat != NULL && beat->armed;
}

/* Without a shared storage, the VM has no disks and no bytes to compare. */
static enum atl_code prepare_guest(struct node_proof *proof, const struct atl_guest_ref *guest,
                                   const char **ret_known, struct atl_error *err)
{
    struct atl_oneshot *call = proof->call;
    ATL_TRY(node_proof_create_guest(proof, guest, NULL, err));
    if (proof->step->storage != NULL) {
        ATL_TRY(node_proof_start_guest(call, guest, err));
        ATL_TRY(node_proof_run_script(call, guest, NODE_PROOF_WRITE, ret_known, err));
    }
    auto request = pb_ha_add_resource_request();
    request.sid = atl_arena_format(call->arena, "vm:%" PRIu32, guest->vmid);
    pb_ha_add_resource_request_set_failback(&request, false);
    pb_ha_add_resource_request_set_auto_rebalance(&request, false);
    ATL_TRY(ATL_CALL(node_client(call), ha_v1_Ha_AddResource, &request, NULL, err));

    for (struct atl_wait wait = atl_task_wait(call->task, ARM_TIMEOUT, ATL_SECOND); atl_wait_pause(&wait);)
        if (atl_text_is(find_running(call, guest->vmid), guest->node) && is_armed(call, guest->node))
            return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, NULL,
        "high availability does not run the guest on node %s with an armed watchdog; see atoll ha status",
        guest->node);
}

/* Errors: those of a node that does not answer. */
static enum atl_code ask_for_reset(struct node_proof *proof, const char *node, bool *ret_was_reset,
                                   struct atl_error *err)
{
    const struct node_proof_host *host = ATL_FIND(proof->facts.hosts, proof->facts.host_count, name, node);
    atl_assert(host != NULL); /* the plan has only known nodes */
    const char *before = host->node->boot;
    const Atoll__Cluster__V1__ProofNode *now = NULL;
    ATL_TRY(ATL_CALL(node_client(proof->call), cluster_v1_ProofNodes_Describe,
                     node_proof_node_request(proof->call, node, 0), &now, err));
    *ret_was_reset = !atl_text_is(now->boot, before);
    return ATL_OK;
}

/* Returns the node that runs the guest again, or NULL. A node that boots faster than the manager waits keeps
 * it. */
static const char *wait_for_recovery(struct node_proof *proof, const struct atl_guest_ref *guest)
{
    bool was_down = false;
    for (struct atl_wait wait = atl_task_wait(proof->call->task, RECOVERY_TIMEOUT, 250 * ATL_MS);
         atl_wait_pause(&wait);) {
        const char *node = find_running(proof->call, guest->vmid);
        bool was_reset = false;
        was_down |= node == NULL;
        if (node != NULL && strcmp(node, guest->node) != 0)
            return node;
        if (node != NULL && was_down &&
            ask_for_reset(proof, node, &was_reset, &(struct atl_error){0}) == ATL_OK && was_reset)
            return node;
    }
    return NULL;
}

static void time_recovery(struct node_proof *proof, struct atl_guest_ref guest, const char *known,
                          atl_ns began)
{
    struct atl_error error = {0};
    const char *node = wait_for_recovery(proof, &guest);
    if (node == NULL) {
        node_proof_report(proof, node_proof_check(proof, "recovery"), "no-recovery", NULL);
        return;
    }
    if (strcmp(node, guest.node) == 0)
        node_proof_report(proof, node_proof_check(proof, "recovery"), "back-early", NULL);
    else
        (void)node_proof_report_outcome(proof, "recovery", began, ATL_OK, NULL);

    guest.node = node;
    if (known != NULL && node_proof_wait_for_guest(proof->call, &guest, &error) != ATL_OK)
        node_proof_report(proof, node_proof_check(proof, "data"), "step-failed", error.text);
    else if (known != NULL)
        (void)node_proof_report_bytes(proof, "data", began, &guest, known);
}

/* A node that answers from its old boot, after its guest has moved, has escaped its watchdog. */
static void time_return(struct node_proof *proof, const char *node, atl_ns began)
{
    struct atl_error error = {0};
    struct atl_wait wait = atl_task_wait(proof->call->task, BOOT_TIMEOUT, 2 * ATL_SECOND);
    bool was_reset = false;
    enum atl_code code = ATL_OK;
    do
        code = ask_for_reset(proof, node, &was_reset, &error);
    while (code != ATL_OK && atl_wait_pause(&wait));

    if (was_reset)
        (void)node_proof_report_outcome(proof, "reset", began, ATL_OK, NULL);
    else
        node_proof_report(proof, node_proof_check(proof, "reset"), "no-reset",
                          code == ATL_OK ? "the node kept running"
                                         : "the node did not answer within 15 minutes");
}

void node_proof_test_fence(struct node_proof *proof)
{
    struct atl_oneshot *call = proof->call;
    const struct atl_guest_ref guest = {proof->step->node, proof->vmid, false};
    struct atl_error error = {0};
    const char *known = NULL;
    const atl_ns created = atl_clock_monotonic();
    enum atl_code code = prepare_guest(proof, &guest, &known, &error);
    if (code == ATL_OK)
        code = node_proof_require_dispensable(proof, &error);
    if (code == ATL_OK)
        code = ATL_CALL(node_client(call), cluster_v1_ProofNodes_Stall,
                        node_proof_node_request(call, guest.node, guest.vmid), NULL, &error);
    if (!node_proof_report_outcome(proof, "start", created, code, &error))
        return;

    const atl_ns began = atl_clock_monotonic();
    atl_task_log(call->task, "node %s no longer feeds its watchdog", guest.node);
    time_recovery(proof, guest, known, began);
    time_return(proof, guest.node, began);
}
