/* Plans an acceptance test from what the nodes have answered; see proof.h. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "core/proof/proof.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

#define GIB        (INT64_C(1) << 30)
#define FULL_SHARE 0.95

struct planner {
    const Atoll__Cluster__V1__ProofScope *scope;
    const struct node_proof_facts *facts;
    struct atl_arena *arena;
    Atoll__Cluster__V1__ProofPlan *plan;
    size_t capacity;
};

static bool names(const char *list, const char *item)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_list items = atl_list_from_text(list, &arena);
    return atl_list_has(&items, item);
}

bool node_proof_includes(const Atoll__Cluster__V1__ProofScope *scope, const char *node)
{
    return scope->nodes == NULL || names(scope->nodes, node);
}

ATL_PRINTF(2, 3) static void add_problem(struct planner *planner, const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    pb_cluster_proof_plan_add_problems(planner->plan, planner->arena, NULL,
                                       atl_arena_strdup(planner->arena, text));
}

static Atoll__Cluster__V1__ProofStep *add_step(struct planner *planner, const char *area, const char *node,
                                               const char *text)
{
    auto step = pb_cluster_proof_step_new(planner->arena);
    pb_cluster_proof_step_set_area(step, area);
    pb_cluster_proof_step_set_node(step, node);
    pb_cluster_proof_step_set_text(step, text);
    pb_cluster_proof_plan_add_steps(planner->plan, planner->arena, &planner->capacity, step);
    return step;
}

static void skip_step(struct planner *planner, Atoll__Cluster__V1__ProofStep *step, const char *finding)
{
    auto check = pb_cluster_proof_check();
    pb_cluster_proof_check_set_finding(&check, finding);
    pb_cluster_proof_step_set_finding(step, finding);
    step->text = atl_arena_format(planner->arena, "Leaves out %s%s. %s",
                                  step->storage != NULL ? "storage " : "the speed of guests",
                                  step->storage ?: "", node_proof_explain(&check, planner->arena)->text);
}

/* --- storages --- */

static const Atoll__Storage__V1__OnNodeRow *find_storage(const struct node_proof_host *host, const char *name)
{
    for (size_t i = 0; host->fault == NULL && i < host->storages->n_entry; i++)
        if (strcmp(host->storages->entry[i]->storage, name) == 0)
            return host->storages->entry[i];
    return NULL;
}

static bool is_chosen(const struct planner *planner, const Atoll__Storage__V1__OnNodeRow *storage,
                      const char *content)
{
    return names(storage->content, content) &&
           (planner->scope->storages == NULL || names(planner->scope->storages, storage->storage));
}

/* Returns the finding that keeps the test off the storage, or NULL. */
static const char *find_obstacle(const struct node_proof_host *host,
                                 const Atoll__Storage__V1__OnNodeRow *storage)
{
    if (!storage->active)
        return "storage-inactive";
    if (storage->select_existing)
        return "foreign-volumes";
    if (storage->total > 0 && (storage->avail < GIB || storage->used_fraction > FULL_SHARE))
        return "little-space";
    return host->node->available < GIB ? "little-memory" : NULL;
}

/* Prefers the storage of the guest, and then the one with the most room. */
static const char *choose_backup(const struct node_proof_host *host, const char *own)
{
    const Atoll__Storage__V1__OnNodeRow *best = NULL;
    for (size_t i = 0; i < host->storages->n_entry; i++) {
        const Atoll__Storage__V1__OnNodeRow *storage = host->storages->entry[i];
        if (!names(storage->content, "backup") || find_obstacle(host, storage) != NULL)
            continue;
        if (strcmp(storage->storage, own) == 0)
            return own;
        if (best == NULL || storage->avail > best->avail)
            best = storage;
    }
    return best != NULL ? best->storage : NULL;
}

/* The next node that can take the guest, so that each node also receives one. */
static const char *choose_target(const struct planner *planner, const struct node_proof_host *host,
                                 const char *name)
{
    const struct node_proof_facts *facts = planner->facts;
    for (size_t i = 1; i < facts->host_count; i++) {
        const struct node_proof_host *other =
            &facts->hosts[((size_t)(host - facts->hosts) + i) % facts->host_count];
        const Atoll__Storage__V1__OnNodeRow *storage = find_storage(other, name);
        if (storage != NULL && node_proof_includes(planner->scope, other->name) &&
            find_obstacle(other, storage) == NULL)
            return other->name;
    }
    return NULL;
}

static void place_step(Atoll__Cluster__V1__ProofStep *step, const Atoll__Storage__V1__OnNodeRow *storage,
                       const char *guest)
{
    step->storage = storage->storage;
    step->type = storage->type;
    pb_cluster_proof_step_set_guest(step, guest);
    for (size_t i = 0; storage->formats != NULL && i < storage->formats->n_supported; i++)
        if (strcmp(guest, "vm") == 0 && strcmp(storage->formats->supported[i], "qcow2") == 0)
            pb_cluster_proof_step_set_format(step, "qcow2");
}

static void plan_storage(struct planner *planner, const struct node_proof_host *host,
                         const Atoll__Storage__V1__OnNodeRow *storage, const char *guest)
{
    Atoll__Cluster__V1__ProofStep *step = add_step(planner, "storage", host->name, "");
    const bool is_vm = strcmp(guest, "vm") == 0;
    place_step(step, storage, guest);
    if (find_obstacle(host, storage) != NULL) {
        skip_step(planner, step, find_obstacle(host, storage));
        return;
    }
    pb_cluster_proof_step_set_snapshots(step, storage->snapshots);
    pb_cluster_proof_step_set_backup(step, choose_backup(host, storage->storage));
    pb_cluster_proof_step_set_target(step, choose_target(planner, host, storage->storage));
    step->text = atl_arena_format(
        planner->arena, "Writes known bytes in a %s on %s%s, and compares them after %sa clone%s%s%s%s.",
        is_vm ? "VM" : "container", storage->storage, is_vm ? ", measures the disk" : "",
        step->snapshots ? "a rollback, " : "", step->backup != NULL ? ", a restore from " : "",
        step->backup ?: "", step->target != NULL ? ", a migration to " : "", step->target ?: "");
}

static const Atoll__Storage__V1__OnNodeRow *choose_for_vm(const struct planner *planner,
                                                          const struct node_proof_host *host,
                                                          bool must_be_shared)
{
    for (size_t i = 0; i < host->storages->n_entry; i++) {
        const Atoll__Storage__V1__OnNodeRow *storage = host->storages->entry[i];
        if (is_chosen(planner, storage, "images") && find_obstacle(host, storage) == NULL &&
            (storage->shared || !must_be_shared))
            return storage;
    }
    return NULL;
}

static void plan_node(struct planner *planner, const struct node_proof_host *host)
{
    const Atoll__Storage__V1__OnNodeRow *first = choose_for_vm(planner, host, false);
    Atoll__Cluster__V1__ProofStep *speed =
        add_step(planner, "speed", host->name,
                 "Compares the processor and the network of a VM with the host, on a bridge without an "
                 "uplink. If the firewall is on, it closes a port of that VM.");
    if (first != NULL)
        place_step(speed, first, "vm");
    else
        skip_step(planner, speed, host->node->available < GIB ? "little-memory" : "no-storage");

    for (size_t i = 0; i < host->storages->n_entry; i++) {
        const Atoll__Storage__V1__OnNodeRow *storage = host->storages->entry[i];
        const bool has_vms = is_chosen(planner, storage, "images");
        if (has_vms)
            plan_storage(planner, host, storage, "vm");
        if (is_chosen(planner, storage, "rootdir") && (!has_vms || find_obstacle(host, storage) == NULL))
            plan_storage(planner, host, storage, "ct");
    }
}

/* --- fencing --- */

uint32_t node_proof_find_other_guest(const Atoll__Cluster__V1__ListResourcesReply *guests, const char *node,
                                     uint32_t vmid)
{
    for (size_t i = 0; i < guests->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *guest = guests->entry[i];
        if (atl_text_is(guest->node, node) && guest->vmid != vmid && guest->vmid != vmid + 1)
            return guest->vmid;
    }
    return 0;
}

static bool keeps_quorum(const Atoll__Cluster__V1__GetStatusReply *status, const char *node)
{
    int64_t spare = -1;
    int64_t own = 1;
    for (size_t i = 0; i < status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        if (strcmp(row->type, "cluster") == 0 && row->quorate)
            spare = (int64_t)row->votes - row->needed_votes;
        else if (strcmp(row->name, node) == 0 && row->has_votes)
            own = row->votes;
    }
    return spare >= own && spare > 0;
}

const char *node_proof_find_risk(const struct node_proof_facts *facts, const char *node, uint32_t vmid,
                                 struct atl_arena *arena)
{
    const uint32_t guest = node_proof_find_other_guest(facts->guests, node, vmid);
    if (!keeps_quorum(facts->status, node))
        return atl_arena_format(arena, "the cluster would lose its quorum without node %s", node);
    if (guest != 0)
        return atl_arena_format(arena, "node %s has guest %" PRIu32 "; move all its guests away first", node,
                                guest);
    if (facts->ceph_risk != NULL)
        return atl_arena_format(arena, "Ceph needs node %s: %s", node, facts->ceph_risk);
    if (strcmp(node, facts->own) == 0)
        return atl_arena_format(arena, "node %s cannot watch its own reset; start the test on another node",
                                node);
    return NULL;
}

static void plan_fence(struct planner *planner, const char *node)
{
    const struct node_proof_facts *facts = planner->facts;
    const struct node_proof_host *host = ATL_FIND(facts->hosts, facts->host_count, name, node);
    if (host == NULL || host->fault != NULL || !node_proof_includes(planner->scope, node)) {
        add_problem(planner, "fence: node %s is not among the tested nodes", node);
        return;
    }
    const char *risk = node_proof_find_risk(facts, node, 0, planner->arena);
    if (risk != NULL)
        add_problem(planner, "fence: %s", risk);

    Atoll__Cluster__V1__ProofStep *step = add_step(
        planner, "fence", node,
        "Puts a VM under high availability, lets the watchdog RESET THE NODE, and times the recovery.");
    const Atoll__Storage__V1__OnNodeRow *shared = choose_for_vm(planner, host, true);
    if (shared != NULL)
        place_step(step, shared, "vm");
}

/* --- the whole --- */

static void check_names(struct planner *planner)
{
    const struct node_proof_facts *facts = planner->facts;
    const struct atl_list nodes = atl_list_from_text(planner->scope->nodes, planner->arena);
    const struct atl_list storages = atl_list_from_text(planner->scope->storages, planner->arena);
    for (size_t i = 0; i < nodes.count; i++)
        if (ATL_FIND(facts->hosts, facts->host_count, name, nodes.items[i]) == NULL)
            add_problem(planner, "nodes: the cluster has no node %s", nodes.items[i]);

    for (size_t i = 0; i < storages.count; i++) {
        bool is_known = false;
        for (size_t k = 0; k < facts->host_count; k++) {
            const Atoll__Storage__V1__OnNodeRow *row = find_storage(&facts->hosts[k], storages.items[i]);
            is_known |= row != NULL && (names(row->content, "images") || names(row->content, "rootdir"));
        }
        if (!is_known)
            add_problem(planner, "storages: no tested node has an enabled storage %s for guests",
                        storages.items[i]);
    }
}

static bool is_ready(struct planner *planner, const struct node_proof_host *host)
{
    if (host->fault != NULL)
        add_problem(planner, "node %s does not answer: %s; leave it out with the option nodes", host->name,
                    host->fault);
    else if (host->node->images == NULL)
        add_problem(planner, "node %s lacks the guest images; install the package atoll-guest-images there",
                    host->name);
    return host->fault == NULL;
}

Atoll__Cluster__V1__ProofPlan *node_proof_plan(const Atoll__Cluster__V1__ProofScope *scope,
                                               const struct node_proof_facts *facts, struct atl_arena *arena)
{
    struct planner planner = {
        .scope = scope, .facts = facts, .arena = arena, .plan = pb_cluster_proof_plan_new(arena)};
    const struct node_proof_host *end = facts->hosts + facts->host_count;
    planner.plan->limits =
        atl_arena_format(arena,
                         "The test runs at most two guests at a time, each with one processor and %d MiB. It "
                         "needs less than 1 GiB on a storage, "
                         "takes no address in your networks, and removes all that it creates.",
                         NODE_PROOF_GUEST_MIB);
    check_names(&planner);
    for (const struct node_proof_host *host = facts->hosts; host < end; host++)
        if (node_proof_includes(scope, host->name) && is_ready(&planner, host))
            (void)add_step(
                &planner, "host", host->name,
                "Measures the latency of fsync under the store, and of the links to the other nodes.");
    (void)add_step(&planner, "network", NULL,
                   "Sends small and full-sized frames between the nodes, in their subnets, and on each vnet, "
                   "bridge and VLAN of a guest.");

    for (const struct node_proof_host *host = facts->hosts; host < end; host++)
        if (node_proof_includes(scope, host->name) && host->fault == NULL)
            plan_node(&planner, host);
    if (scope->fence != NULL)
        plan_fence(&planner, scope->fence);
    return planner.plan;
}
