/* The method that lists the possible target nodes of a container and its local resources. */
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "bus/directory.h"
#include "core/ct/volume.h"
#include "core/migration/ct.h"
#include "core/migration/nodes.h"
#include "ct/ct.h"
#include "migration/module.h"
#include "pure/base/text.h"
#include "tree/cache_text.h"
#include "tree/cache_ties.h"

struct check_op {
    Atoll__Lxc__V1__MigratePreconditionReply reply;
    struct atl_arena *arena;
    struct compute_move_volume *volumes;
    size_t volume_count;
    const struct compute_move_storage_config *storage_configs;
    size_t storage_count;
    const struct atl_vnet_tie *vnets;
};

static void add_volumes(struct check_op *check_op, const struct compute_ct_doc *doc)
{
    Atoll__Lxc__V1__MigratePreconditionReply *reply = &check_op->reply;
    const struct compute_ct_move *moves = compute_ct_moves(doc, &check_op->volume_count);
    check_op->volumes =
        atl_arena_array(check_op->arena, struct compute_move_volume, check_op->volume_count + 1);
    reply->local_disks =
        atl_arena_array(check_op->arena, Atoll__Lxc__V1__LocalVolume *, check_op->volume_count + 1);
    reply->local_resources = atl_arena_array(check_op->arena, char *, check_op->volume_count + 1);
    for (size_t i = 0; i < check_op->volume_count; i++) {
        const char *storage = compute_ct_volume_store(moves[i].volid, check_op->arena);
        check_op->volumes[i].storage = storage;
        if (moves[i].declared_shared ||
            compute_move_shared(check_op->storage_configs, check_op->storage_count, storage))
            continue;
        if (storage == NULL) {
            reply->local_resources[reply->n_local_resources++] =
                atl_arena_strdup(check_op->arena, moves[i].name);
            continue;
        }
        auto disk = pb_lxc_local_volume_new(check_op->arena);
        disk->volid = atl_arena_strdup(check_op->arena, moves[i].volid);
        disk->is_unused = atl_text_begins(moves[i].name, "unused");
        reply->local_disks[reply->n_local_disks++] = disk;
    }
}

static void add_node(struct check_op *check_op, const char *node)
{
    Atoll__Lxc__V1__MigratePreconditionReply *reply = &check_op->reply;
    const char **missing =
        compute_move_unavailable(check_op->volumes, check_op->volume_count, check_op->storage_configs,
                                 check_op->storage_count, node, check_op->arena);
    auto why = pb_lxc_unfit_node_new(check_op->arena);
    for (const struct atl_vnet_tie *tie = check_op->vnets; tie->key != NULL; tie++)
        if (!atl_list_has(&tie->nodes, node))
            pb_lxc_unfit_node_add_obstacles(
                why, check_op->arena, NULL,
                atl_arena_format(check_op->arena, "%s: " ATL_TIES_LACKS_VNET, tie->key, tie->vnet));
    if (missing[0] == NULL && why->n_obstacles == 0) {
        reply->allowed_nodes[reply->n_allowed_nodes++] = atl_arena_strdup(check_op->arena, node);
        return;
    }

    why->unavailable_storages = atl_arena_array(check_op->arena, char *, check_op->volume_count);
    for (; *missing != NULL; missing++)
        why->unavailable_storages[why->n_unavailable_storages++] =
            atl_arena_strdup(check_op->arena, *missing);

    auto entry = pb_lxc_unfit_node_entry_new(check_op->arena);
    entry->key = atl_arena_strdup(check_op->arena, node);
    entry->value = why;
    reply->not_allowed_nodes->entry[reply->not_allowed_nodes->n_entry++] = entry;
}

void compute_ct_rpc_migrate_precondition(struct atl_request *request, const ProtobufCMessage *input,
                                         void *user)
{
    struct compute_ct_module *module = user;
    const Atoll__Lxc__V1__MigratePreconditionRequest *in =
        (const Atoll__Lxc__V1__MigratePreconditionRequest *)input;
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_directory *directory = module->compute->program->directory;
    const struct atl_file *storages = atl_tree_cache_get(module->compute->tree_cache, "storage.cfg");
    size_t count = atl_directory_count(directory);
    struct atl_error error = {0};
    struct compute_ct_doc doc;
    if (compute_ct_load_doc(module, in->vmid, arena, &doc, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }

    auto unfit = pb_lxc_unfit_node_map();
    struct check_op check_op = {.reply = pb_lxc_migrate_precondition_reply(), .arena = arena};
    check_op.storage_configs = compute_move_storage_configs(
        storages != NULL ? atl_tree_cache_plain(storages) : "", arena, &check_op.storage_count);
    add_volumes(&check_op, &doc);

    const struct atl_ties ties = atl_tree_cache_ties(module->compute->tree_cache, false, arena);
    check_op.vnets = atl_ties_find_vnets(
        &ties, atl_tree_cache_plain(compute_guest_file(module->compute, &compute_ct_kind, in->vmid)), arena);
    unfit.entry = atl_arena_array(arena, Atoll__Lxc__V1__UnfitNodeEntry *, count + 1);
    check_op.reply.running = compute_ct_refresh_guest(module, in->vmid) != NULL;
    check_op.reply.allowed = check_op.reply.allowed_nodes = atl_arena_array(arena, char *, count + 1);
    check_op.reply.not_allowed = check_op.reply.not_allowed_nodes = &unfit;
    for (size_t i = 0; i < count; i++) {
        const char *node = atl_directory_at(directory, i)->node;
        if (!atl_directory_at(directory, i)->associate && strcmp(node, module->compute->options.node) != 0 &&
            (in->target == NULL || strcmp(node, in->target) == 0))
            add_node(&check_op, node);
    }
    check_op.reply.n_allowed = check_op.reply.n_allowed_nodes;
    (void)atl_request_reply(request, &check_op.reply.base);
}
