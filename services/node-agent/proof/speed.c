/* The figures of a node, in a VM and on the host, and the check of the firewall. */
#include "atoll/cluster/v1/config.msg.h"
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/firewall/v1/common.msg.h"
#include "atoll/firewall/v1/firewall.atl.h"
#include "proof/proof.h"
#include "task/wait.h"

constexpr atl_ns FIREWALL_TIMEOUT = 30 * ATL_SECOND;

static enum atl_code measure(struct node_proof *proof, const char *what, const char **ret_text,
                             struct atl_error *err)
{
    const Atoll__Cluster__V1__ProofOutput *output = NULL;
    auto request = pb_cluster_proof_measurement();
    pb_cluster_proof_measurement_set_node(&request, proof->step->node);
    pb_cluster_proof_measurement_set_what(&request, what);
    pb_cluster_proof_measurement_set_vmid(&request, proof->vmid);
    pb_cluster_proof_measurement_set_storage(&request, proof->step->storage);
    ATL_TRY(ATL_CALL(node_client(proof->call), cluster_v1_ProofNodes_Measure, &request, &output, err));
    *ret_text = output->text;
    return ATL_OK;
}

static enum atl_code fail_unreadable(const char *text, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL, "the measurement gave no figures, but '%.80s'", text);
}

static enum atl_code time_on_host(struct node_proof *proof, const char *what, enum node_proof_script script,
                                  double ret_figures[2], struct atl_error *err)
{
    const char *text = NULL;
    ATL_TRY(measure(proof, what, &text, err));
    return node_proof_read_figures(script, text, ret_figures) ? ATL_OK : fail_unreadable(text, err);
}

static enum atl_code time_in_guest(struct node_proof *proof, const struct atl_guest_ref *guest,
                                   enum node_proof_script script, double ret_figures[2],
                                   struct atl_error *err)
{
    const char *text = NULL;
    ATL_TRY(node_proof_run_script(proof->call, guest, script, &text, err));
    return node_proof_read_figures(script, text, ret_figures) ? ATL_OK : fail_unreadable(text, err);
}

/* --- the host alone --- */

static void report_latency(struct node_proof *proof, Atoll__Cluster__V1__ProofCheck *check,
                           const char *address)
{
    struct atl_error error = {0};
    const char *text = NULL;
    uint64_t microseconds = 0;
    enum atl_code code =
        node_proof_probe(proof->call, proof->step->node, check->name, address, &text, &error);
    if (code == ATL_OK && !node_proof_read_numbers(text, 1, &microseconds))
        code = fail_unreadable(text, &error);
    if (code == ATL_OK)
        node_proof_report_figure(proof, check, (double)microseconds / 1000, -1, "ms");
    else
        node_proof_report(proof, check, address != NULL && code == ATL_E_IO ? "link-down" : "step-failed",
                          error.text);
}

/* One direction of each pair is enough for a round trip. */
static void test_links(struct node_proof *proof, const Atoll__Cluster__V1__ConfigNodesRow *other)
{
    const char *const addresses[] = {other->ring0_addr, other->ring1_addr};
    for (size_t i = 0; i < ATL_COUNT(addresses) && strcmp(other->node, proof->step->node) > 0; i++) {
        Atoll__Cluster__V1__ProofCheck *check = node_proof_check(proof, "link");
        check->subject = other->node;
        check->type = atl_arena_format(proof->call->arena, "link%zu", i);
        if (addresses[i] != NULL)
            report_latency(proof, check, addresses[i]);
    }
}

void node_proof_test_host(struct node_proof *proof)
{
    struct atl_error error = {0};
    const Atoll__Cluster__V1__ListConfigNodesRequest request = pb_cluster_list_config_nodes_request();
    const Atoll__Cluster__V1__ListConfigNodesReply *nodes = NULL;
    report_latency(proof, node_proof_check(proof, "fsync"), NULL);
    if (proof->facts.host_count < 2)
        return;
    if (ATL_CALL(node_client(proof->call), cluster_v1_ClusterConfig_ListConfigNodes, &request, &nodes,
                 &error) != ATL_OK) {
        node_proof_report(proof, node_proof_check(proof, "link"), "step-failed", error.text);
        return;
    }

    for (size_t i = 0; i < nodes->n_entry; i++)
        for (size_t k = 0; k < proof->result->n_nodes; k++)
            if (strcmp(proof->result->nodes[k]->node, nodes->entry[i]->node) == 0)
                test_links(proof, nodes->entry[i]);
}

/* --- a VM against the host --- */

/* Some storages have no path for the host, such as Ceph without the kernel's client. */
void node_proof_test_disk(struct node_proof *proof, const struct atl_guest_ref *guest)
{
    struct atl_error error = {0};
    double inside[2] = {0};
    double host[2] = {-1, -1};
    if (time_in_guest(proof, guest, NODE_PROOF_DISK, inside, &error) != ATL_OK) {
        node_proof_report(proof, node_proof_check(proof, "disk-rate"), "step-failed", error.text);
        return;
    }
    if (time_on_host(proof, "disk", NODE_PROOF_DISK, host, &error) != ATL_OK)
        atl_task_log(proof->call->task, "the host has no figure for storage %s: %s", proof->step->storage,
                     error.text);
    node_proof_report_figure(proof, node_proof_check(proof, "disk-rate"), inside[0], host[0], "MiB/s");
    node_proof_report_figure(proof, node_proof_check(proof, "disk-latency"), inside[1], host[1], "ms");
}

static void report_rate(struct node_proof *proof, const char *name, const struct atl_guest_ref *guest)
{
    struct atl_error error = {0};
    double inside[2] = {0};
    double host[2] = {0};
    const bool is_network = strcmp(name, "network") == 0;
    enum atl_code code = is_network
                             ? time_on_host(proof, "guest-network", NODE_PROOF_SEND_TO_GUEST, inside, &error)
                             : time_in_guest(proof, guest, NODE_PROOF_PROCESSOR, inside, &error);
    if (code == ATL_OK)
        code = time_on_host(proof, name, is_network ? NODE_PROOF_SEND_TO_HOST : NODE_PROOF_PROCESSOR, host,
                            &error);
    if (code == ATL_OK)
        node_proof_report_figure(proof, node_proof_check(proof, name), inside[0], host[0], "MiB/s");
    else
        node_proof_report(proof, node_proof_check(proof, name), "step-failed", error.text);
}

static enum atl_code read_ports(struct node_proof *proof, uint64_t ret_is_open[2], struct atl_error *err)
{
    const char *text = NULL;
    ATL_TRY(measure(proof, "ports", &text, err));
    return node_proof_read_numbers(text, 2, ret_is_open) ? ATL_OK : fail_unreadable(text, err);
}

/* The other port must stay open, or a dead guest would pass. The rules belong to the guest, and go with it.
 */
static enum atl_code close_port(struct node_proof *proof, bool *ret_is_closed, struct atl_error *err)
{
    struct atl_oneshot *call = proof->call;
    struct atl_file file;
    uint64_t is_open[2] = {0};
    ATL_TRY(read_ports(proof, is_open, err));
    if (is_open[0] == 0 || is_open[1] == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the ports of the guest are closed before it has a rule");
    ATL_TRY(atl_oneshot_read(call, atl_arena_format(call->arena, "firewall/%" PRIu32 ".fw", proof->vmid),
                             &file, err));
    ATL_TRY(atl_oneshot_write(
        call, &file,
        atl_arena_format(call->arena,
                         "[OPTIONS]\n\nenable: 1\npolicy_in: ACCEPT\n\n[RULES]\n\nIN DROP -p tcp -dport %d\n",
                         NODE_PROOF_CLOSED_PORT),
        err));

    for (struct atl_wait wait = atl_task_wait(call->task, FIREWALL_TIMEOUT, ATL_SECOND);
         is_open[1] != 0 && atl_wait_pause(&wait);)
        ATL_TRY(read_ports(proof, is_open, err));
    if (is_open[0] == 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the firewall has also closed a port that it should leave open");
    *ret_is_closed = is_open[1] == 0;
    return ATL_OK;
}

static void test_firewall(struct node_proof *proof)
{
    Atoll__Cluster__V1__ProofCheck *check = node_proof_check(proof, "firewall");
    struct atl_error error = {0};
    const Atoll__Firewall__V1__ClusterRequest request = pb_firewall_cluster_request();
    const Atoll__Firewall__V1__ClusterOptionsRow *row = NULL;
    bool is_closed = false;
    enum atl_code code =
        ATL_CALL(node_client(proof->call), firewall_v1_Options_GetCluster, &request, &row, &error);
    if (code == ATL_OK && row->options != NULL && row->options->has_enable && row->options->enable == 0)
        node_proof_report(proof, check, "firewall-off", NULL);
    else if (code != ATL_OK || close_port(proof, &is_closed, &error) != ATL_OK)
        node_proof_report(proof, check, "step-failed", error.text);
    else
        node_proof_report(proof, check, is_closed ? NULL : "port-open", NULL);
}

static enum atl_code start_listener(struct node_proof *proof, const struct atl_guest_ref *guest,
                                    struct atl_error *err)
{
    struct atl_oneshot *call = proof->call;
    const char *text = NULL;
    uint64_t has_kvm = 0;
    ATL_TRY(ATL_CALL(node_client(call), cluster_v1_ProofNodes_AddBridge,
                     node_proof_node_request(call, guest->node, guest->vmid), NULL, err));
    ATL_TRY(node_proof_create_guest(proof, guest, node_proof_bridge(call, guest->vmid), err));
    ATL_TRY(node_proof_start_guest(call, guest, err));
    ATL_TRY(node_proof_run_script(call, guest, NODE_PROOF_LISTEN, &text, err));
    if (!node_proof_read_numbers(text, 1, &has_kvm))
        return fail_unreadable(text, err);
    proof->is_emulated = has_kvm == 0;
    return ATL_OK;
}

void node_proof_test_speed(struct node_proof *proof)
{
    const struct atl_guest_ref guest = {proof->step->node, proof->vmid, false};
    struct atl_error error = {0};
    const atl_ns began = atl_clock_monotonic();
    proof->is_emulated = false;
    if (!node_proof_report_outcome(proof, "start", began, start_listener(proof, &guest, &error), &error))
        return;
    report_rate(proof, "processor", &guest);
    report_rate(proof, "network", &guest);
    test_firewall(proof);
}
