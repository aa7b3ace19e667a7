/* Adds the resource affinity rules of high availability to the preconditions of a migration. */
#include "migration/affinity.h"

#include <string.h>

#include "atoll/ha/v1/local.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"

struct affinity_op { /* in the request's arena */
    struct atl_request *request;
    Atoll__Qemu__V1__MigratePreconditionReply reply;
};

/*
 * Returns the node's entry in not_allowed_nodes, and moves an allowed node there. NULL: it is in neither
 * list.
 */
static Atoll__Qemu__V1__UnfitNode *disallow_node(Atoll__Qemu__V1__MigratePreconditionReply *reply, char *node,
                                                 struct atl_arena *arena)
{
    Atoll__Qemu__V1__UnfitNodeMap *unfit = reply->not_allowed_nodes;
    for (size_t i = 0; i < unfit->n_entry; i++)
        if (strcmp(unfit->entry[i]->key, node) == 0)
            return unfit->entry[i]->value;

    size_t kept = 0;
    for (size_t i = 0; i < reply->n_allowed_nodes; i++)
        if (strcmp(reply->allowed_nodes[i], node) != 0)
            reply->allowed_nodes[kept++] = reply->allowed_nodes[i];
    if (kept == reply->n_allowed_nodes)
        return NULL; /* it is not a target */

    reply->n_allowed_nodes = kept;
    auto entry = pb_qemu_unfit_node_entry_new(arena);
    entry->key = node;
    entry->value = pb_qemu_unfit_node_new(arena);
    unfit->entry[unfit->n_entry++] = entry;
    return entry->value;
}

static void add_move_effects(Atoll__Qemu__V1__MigratePreconditionReply *reply,
                             const Atoll__Ha__V1__MoveReply *move, struct atl_arena *arena)
{
    reply->dependent_ha_resources = move->comigrated_resources; /* the same for every target */
    reply->n_dependent_ha_resources = move->n_comigrated_resources;
    size_t count = move->n_blocking_resources;
    Atoll__Qemu__V1__UnfitNode *node = count > 0 ? disallow_node(reply, move->requested_node, arena) : NULL;
    if (node == NULL)
        return;

    node->blocking_ha_resources = atl_arena_array(arena, Atoll__Qemu__V1__BlockingResource *, count);
    node->n_blocking_ha_resources = count;
    for (size_t i = 0; i < count; i++) {
        auto one = pb_qemu_blocking_resource_new(arena);
        one->sid = move->blocking_resources[i]->sid;
        one->cause = move->blocking_resources[i]->cause;
        node->blocking_ha_resources[i] = one;
    }
}

static void on_effects_reply(const struct atl_reply *answer, void *user)
{
    struct affinity_op *affinity_op = user;
    if (answer->code == ATL_OK) {
        const Atoll__Ha__V1__EffectsReply *effects = (const void *)answer->output;
        for (size_t i = 0; i < effects->n_move; i++)
            add_move_effects(&affinity_op->reply, effects->move[i], atl_request_arena(affinity_op->request));
    } else {
        atl_request_warn(affinity_op->request, "the rules of high availability were not checked: %s",
                         answer->error.text);
    }
    (void)atl_request_reply(affinity_op->request, &affinity_op->reply.base);
}

void compute_vm_affinity_reply(struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                               const Atoll__Qemu__V1__MigratePreconditionReply *reply)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct affinity_op *affinity_op = atl_arena_new(arena, struct affinity_op);
    *affinity_op = (struct affinity_op){.request = request, .reply = *reply};
    const Atoll__Qemu__V1__UnfitNodeMap *unfit = reply->not_allowed_nodes;
    auto input = pb_ha_effects_request();
    input.sid = atl_arena_format(arena, "vm:%" PRIu32, vmid);
    input.target = atl_arena_array(arena, char *, reply->n_allowed_nodes + unfit->n_entry + 1);
    for (size_t i = 0; i < reply->n_allowed_nodes; i++)
        input.target[input.n_target++] = reply->allowed_nodes[i];
    for (size_t i = 0; i < unfit->n_entry; i++)
        input.target[input.n_target++] = unfit->entry[i]->key;

    const struct atl_call_options options = {.deadline = 3 * ATL_SECOND,
                                             .min_revision = atl_tree_cache_revision(compute->tree_cache)};
    (void)atl_bus_call(compute->bus, &atl_rpc_ha_v1_Affinity_Effects, &input.base, &options, on_effects_reply,
                       affinity_op);
}
