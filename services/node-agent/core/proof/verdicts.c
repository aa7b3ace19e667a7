/* Judges the figures of an acceptance test, and presents its result; see proof.h. */
#include <string.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "core/proof/proof.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

/* The texts name nothing of the cluster, so a shared result can keep them. The page has them in its area
 * `proof`. */
static const struct finding {
    const char *code;
    const char *verdict;
    const char *text;
    const char *remedy;
} findings[] = {
    {"storage-inactive", "failed", "The storage is not active on the node.",
     "Read the reason in atoll storage status."},
    {"step-failed", "failed", "The operation failed.", "Read the error, and the log of its task."},
    {"lost-write", "failed",
     "The storage lost a write: the guest read other bytes than it had written and flushed.",
     "Put no guest on it. Check its disks, its controller, its write cache and its cables."},
    {"wrong-data", "failed", "After the operation, the guest read other bytes than it had written.",
     "Do not rely on this operation. Check the storages and the memory of the nodes, and report the fault."},
    {"unreachable", "failed", "The network does not connect all its nodes.",
     "Check the cables, the switches, and the firewalls between the nodes."},
    {"missing-vlan", "failed", "A VLAN is missing between the nodes.",
     "Add the VLAN as tagged to the switch ports of all nodes, and to the links between the switches."},
    {"wrong-mtu", "failed", "Small frames arrive, but those of the full MTU do not.",
     "Raise the MTU of the ports and switches between the nodes, or lower that of the network."},
    {"port-open", "failed", "The firewall left a port open that a rule closes.",
     "Read the problems in atoll firewall status."},
    {"link-down", "failed", "The other node does not answer on this link of the cluster.",
     "Check the link. Without it, the cluster has less redundancy than you configured."},
    {"no-reset", "failed", "The watchdog did not reset the node, or the node did not come back.",
     "If it kept running, use no high availability until it has a working watchdog. Otherwise check why it "
     "does not boot."},
    {"no-recovery", "failed", "No other node started the guest.",
     "Read the log of the HA manager, and check the storages and the rules."},
    {"emulated", "warning", "The VM ran without KVM, so it is slow.",
     "Turn on virtualization in the firmware, or nesting in the outer hypervisor."},
    {"slow-processor", "warning", "The VM has less than 70 % of the speed of the host.",
     "Look for other load on the node, and for nested virtualization."},
    {"slow-disk", "warning",
     "The disk is slow: it writes less than 30 MiB/s, or needs more than 10 ms for a write.",
     "Look for other load, a failing disk and a slow storage network. Use SSDs with power-loss protection."},
    {"slow-guest-disk", "warning", "The disk is much slower in the VM than on the host.",
     "Look for other load on the node. Try an I/O thread, or the raw format."},
    {"slow-network", "warning",
     "The network of the VM is slower than 1 Gbit/s, and much slower than that of the host.",
     "Load the kernel module vhost_net, and look for other load on the node."},
    {"slow-fsync", "warning",
     "The slowest 1 % of the flushes under the store take more than 10 ms. That delays changes, and can "
     "reset a node with HA guests.",
     "Put the state of Atoll on an SSD with power-loss protection that guests do not share."},
    {"slow-link", "warning", "The round trip on this link takes more than 5 ms.",
     "Give the cluster a link without storage and backup traffic."},
    {"slow-recovery", "warning", "The guest needed more than 60 s to run on another node.",
     "Lower the tick of high availability, or add a fence device."},
    {"not-removed", "warning", "The test could not remove all that it has created.",
     "The nodes try again each minute."},
    {"little-space", "skipped", "The storage has less than 1 GiB or 5 % free.", NULL},
    {"little-memory", "skipped", "The node has less than 1 GiB of memory available.", NULL},
    {"foreign-volumes", "skipped", "The storage cannot create volumes, and the test uses no existing one.",
     NULL},
    {"no-storage", "skipped", "No tested storage of the node can hold a VM.", NULL},
    {"no-snapshots", "skipped", "The storage has no snapshots.", NULL},
    {"no-backup-storage", "skipped", "The node has no usable storage for backups.", NULL},
    {"no-target", "skipped", "No other tested node has the storage.", NULL},
    {"one-node", "skipped", "The network does not lead to another node.", NULL},
    {"no-ping", "skipped", "The other node does not answer a ping, so the MTU of this network is not tested.",
     NULL},
    {"back-early", "skipped",
     "The node was back before the manager moved its guest, so no other node had to start it.", NULL},
    {"firewall-off", "skipped", "The firewall is off.", NULL},
};

/* The texts above repeat these limits. */
#define PROCESSOR_SHARE 0.7
#define DISK_MIB_S      30.0
#define DISK_WRITE_MS   10.0
#define NETWORK_MIB_S   119.0
#define FSYNC_MS        10.0 /* etcd's own recommendation */
#define LINK_MS         5.0
#define RECOVERY_S      60.0
/* A guest's figure is bad if it is this share of the host's, unless it is good enough in itself. */
#define GUEST_SHARE     0.25
#define GOOD_DISK_MIB_S 200.0
#define GOOD_WRITE_MS   1.0

/* The host tells whether the disk itself is slow. Without its figure, that of the guest must do. */
static const char *judge_disk(const Atoll__Cluster__V1__ProofCheck *check, bool is_rate, bool is_emulated)
{
    const double own = check->has_host ? check->host : check->value;
    const bool is_slow = is_rate ? own < DISK_MIB_S : own > DISK_WRITE_MS;
    const bool loses = is_rate ? check->value < GOOD_DISK_MIB_S && check->value < own * GUEST_SHARE
                               : check->value > GOOD_WRITE_MS && check->value * GUEST_SHARE > own;
    if (is_slow && (check->has_host || !is_emulated))
        return "slow-disk";
    if (!is_slow && !loses)
        return NULL;
    return is_emulated ? "emulated" : "slow-guest-disk";
}

const char *node_proof_judge(const Atoll__Cluster__V1__ProofCheck *check, bool is_emulated)
{
    const struct {
        const char *name;
        bool is_bad;
        const char *finding;
    } rules[] = {{"processor", is_emulated || check->value < check->host * PROCESSOR_SHARE,
                  is_emulated ? "emulated" : "slow-processor"},
                 {"network", check->value < NETWORK_MIB_S && check->value < check->host * GUEST_SHARE,
                  is_emulated ? "emulated" : "slow-network"},
                 {"fsync", check->value > FSYNC_MS, "slow-fsync"},
                 {"link", check->value > LINK_MS, "slow-link"},
                 {"recovery", check->value > RECOVERY_S, "slow-recovery"}};
    if (atl_text_begins(check->name, "disk-"))
        return judge_disk(check, strcmp(check->name, "disk-rate") == 0, is_emulated);
    for (size_t i = 0; i < ATL_COUNT(rules); i++)
        if (strcmp(rules[i].name, check->name) == 0 && rules[i].is_bad)
            return rules[i].finding;
    return NULL;
}

Atoll__Cluster__V1__ProofCheck *node_proof_explain(const Atoll__Cluster__V1__ProofCheck *check,
                                                   struct atl_arena *arena)
{
    static const struct finding none = {.verdict = "ok"};
    static const struct finding newer = {.verdict = "warning",
                                         .text = "A node with a newer version has made this finding."};
    Atoll__Cluster__V1__ProofCheck *copy = atl_arena_copy(arena, check, sizeof *check);
    const struct finding *finding =
        check->finding != NULL ? ATL_FIND(findings, ATL_COUNT(findings), code, check->finding) ?: &newer
                               : &none;
    pb_cluster_proof_check_set_verdict(copy, finding->verdict);
    pb_cluster_proof_check_set_text(copy, finding->text);
    pb_cluster_proof_check_set_remedy(copy, finding->remedy);
    return copy;
}

const char *node_proof_check_to_text(const Atoll__Cluster__V1__ProofCheck *check, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *const words[] = {check->node, check->subject ?: check->area, check->guest, check->name};
    atl_buf_printf(&text, "%-7s", check->verdict);
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (words[i] != NULL)
            atl_buf_printf(&text, " %s", words[i]);
    if (check->has_value)
        atl_buf_printf(&text, ": %g %s", check->value, check->unit);
    if (check->has_host)
        atl_buf_printf(&text, " (host %g)", check->host);
    if (check->text != NULL)
        atl_buf_printf(&text, ". %s", check->text);
    if (check->detail != NULL)
        atl_buf_printf(&text, " [%s]", check->detail);
    return atl_arena_strdup(arena, text.data);
}

/* The names of one kind, in the order in which they appear. */
struct disguise {
    const char *kind;
    const char **names;
    size_t count;
    size_t capacity;
};

static char *disguise_name(struct disguise *disguise, const char *name, struct atl_arena *arena)
{
    size_t at = 0;
    if (name == NULL)
        return NULL;
    while (at < disguise->count && strcmp(disguise->names[at], name) != 0)
        at++;
    if (at == disguise->count)
        ATL_APPEND(arena, disguise->names, disguise->count, &disguise->capacity, name);
    return atl_arena_format(arena, "%s%zu", disguise->kind, at + 1);
}

static void remove_names(Atoll__Cluster__V1__Proof *proof, struct atl_arena *arena)
{
    struct disguise nodes = {.kind = "node"};
    struct disguise storages = {.kind = "storage"};
    struct disguise networks = {.kind = "network"};
    proof->upid = NULL;
    for (size_t i = 0; i < proof->n_nodes; i++)
        proof->nodes[i]->node = disguise_name(&nodes, proof->nodes[i]->node, arena);
    for (size_t i = 0; i < proof->n_checks; i++) {
        Atoll__Cluster__V1__ProofCheck *check = proof->checks[i];
        struct disguise *subjects = atl_text_is(check->area, "network") ? &networks : &storages;
        check->node = disguise_name(&nodes, check->node, arena);
        check->subject =
            disguise_name(atl_text_is(check->area, "host") ? &nodes : subjects, check->subject, arena);
        check->detail = NULL;
    }
}

static bool has_started_guest(const Atoll__Cluster__V1__Proof *proof, const char *node)
{
    for (size_t i = 0; i < proof->n_checks; i++) {
        const Atoll__Cluster__V1__ProofCheck *check = proof->checks[i];
        if (strcmp(check->name, "create") == 0 && check->finding == NULL &&
            (node == NULL || atl_text_is(check->node, node)))
            return true;
    }
    return false;
}

/* A node that has none of the chosen storages leaves no gap. */
static bool is_incomplete(const Atoll__Cluster__V1__Proof *proof)
{
    for (size_t i = 0; i < proof->n_checks; i++) {
        const Atoll__Cluster__V1__ProofCheck *check = proof->checks[i];
        if ((atl_text_is(check->finding, "little-space") || atl_text_is(check->finding, "little-memory")) &&
            !has_started_guest(proof, check->node))
            return true;
    }
    return !has_started_guest(proof, NULL);
}

Atoll__Cluster__V1__Proof *node_proof_present(const Atoll__Cluster__V1__Proof *stored, bool shares,
                                              struct atl_arena *arena)
{
    Atoll__Cluster__V1__Proof *proof = atl_repack(&stored->base, &atl_msg_cluster_v1_Proof, arena);
    const char *worst = proof->n_checks > 0 ? "ok" : NULL;
    for (size_t i = 0; i < proof->n_checks; i++) {
        proof->checks[i] = node_proof_explain(proof->checks[i], arena);
        const char *verdict = proof->checks[i]->verdict;
        if (strcmp(verdict, "failed") == 0 || (strcmp(verdict, "warning") == 0 && strcmp(worst, "ok") == 0))
            worst = verdict;
    }
    if (!atl_text_is(worst, "failed") && is_incomplete(proof))
        worst = "incomplete";
    /* A test that has not reached its end proves nothing, except its failures. */
    if (atl_text_is(proof->state, "done") || atl_text_is(worst, "failed"))
        pb_cluster_proof_set_verdict(proof, worst);
    if (shares)
        remove_names(proof, arena);
    return proof;
}
