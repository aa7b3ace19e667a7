/* Gathers what the plan of a Compose file needs to know about the cluster. */
#include <ctype.h>

#include "atoll/compose/v1/compose.msg.h"
#include "atoll/guest/v1/launch.msg.h"
#include "atoll/lxc/v1/launch.atl.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "atoll/sdn/v1/zone.msg.h"
#include "compose/apply.h"
#include "pure/access/only_choice.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"

constexpr int TENANT_POOLS_MAX = 64;
constexpr int NETWORKS_MAX = 256;
constexpr int NETWORK_NAME_LETTERS = 4; /* a vnet's name has eight characters */

static bool caller_may(struct fleet_apply *apply, const char *path, const char *privilege)
{
    return atl_subject_may(&apply->inventory.subject, path, 0, atl_priv_from_text(privilege));
}

static enum atl_code choose_pool(struct fleet_apply *apply, struct atl_error *err)
{
    struct atl_arena *arena = apply->call->arena;
    const struct atl_acl *acl = apply->inventory.acl;
    const char *parent =
        caller_may(apply, "/pool", "Pool.Allocate") ? NULL : atl_subject_only_pool(&apply->inventory.subject);
    apply->pool =
        parent != NULL ? atl_arena_format(arena, "%s/%s", parent, apply->project.name) : apply->project.name;
    const char *path = atl_arena_format(arena, "/pool/%s", apply->pool);
    const char *inside = atl_arena_format(arena, "%s/", parent ?: "");
    size_t siblings = 0;
    for (size_t i = 0; i < acl->pool_count; i++)
        siblings += atl_text_begins(acl->pools[i].id, inside);
    apply->has_pool = atl_acl_pool(acl, apply->pool) != NULL;
    apply->is_tenant = parent != NULL && !caller_may(apply, path, "Pool.Allocate");
    ATL_TRY(atl_subject_need(
        &apply->inventory.subject, path,
        (const char *const[]){apply->has_pool || apply->is_tenant ? "VM.Allocate" : "Pool.Allocate", NULL},
        err));
    return apply->is_tenant && !apply->has_pool && siblings >= TENANT_POOLS_MAX
               ? atl_fail(err, ATL_E_LIMIT, "name", "the pool %s already has %d pools for projects", parent,
                          TENANT_POOLS_MAX)
               : ATL_OK;
}

/* A container that cannot be read fails the plan, because it may be a service. */
static enum atl_code observe_container(struct fleet_apply *apply, const Atoll__Cluster__V1__ResourcesRow *row,
                                       struct atl_error *err)
{
    struct fleet_container container = {.node = row->node, .vmid = row->vmid};
    const Atoll__Lxc__V1__GetConfigReply *settings = NULL;
    const Atoll__Lxc__V1__GetStatusReply *status = NULL;
    if (ATL_CALL(apply->client, lxc_v1_Lxc_GetConfig,
                 ATL_GUEST_REQUEST(lxc_get_config_request, apply->client, container), &settings,
                 err) != ATL_OK ||
        ATL_CALL(apply->client, lxc_v1_Lxc_GetStatus,
                 ATL_GUEST_REQUEST(lxc_get_status_request, apply->client, container), &status, err) != ATL_OK)
        return atl_fail_from(err, err, "cannot read container %" PRIu32 " of the pool %s: %s", row->vmid,
                             apply->pool, err->text);
    const char *lock = settings->state != NULL ? settings->state->lock : NULL;
    const Atoll__Lxc__V1__ComposeMark *mark = settings->config != NULL ? settings->config->compose : NULL;
    const bool is_service =
        mark != NULL && mark->service != NULL && atl_text_is(mark->project, apply->project.name);
    if (atl_text_is(lock, "create") || (is_service && lock != NULL))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "container %" PRIu32 " of the pool %s is locked (%s); try again after its task",
                        row->vmid, apply->pool, lock);
    container.config = settings->config;
    container.is_running = !atl_text_is(status->status, "stopped");
    container.has_completed = status->has_exitcode && status->exitcode == 0;
    if (is_service)
        ATL_PUSH(apply->call->arena, &apply->changes.containers, container);
    return ATL_OK;
}

static enum atl_code find_missing_paths(struct fleet_apply *apply, struct atl_error *err)
{
    struct atl_arena *arena = apply->call->arena;
    auto request = pb_compose_find_missing_request();
    const Atoll__Compose__V1__MissingPaths *reply = NULL;
    size_t capacity = 0;
    for (size_t i = 0; i < apply->project.services.count; i++) {
        const struct fleet_service *service = apply->project.services.items[i].value;
        for (size_t k = 0; k < service->mounts.count; k++)
            if (service->mounts.items[k].source[0] == '/')
                pb_compose_find_missing_request_add_path(&request, arena, &capacity,
                                                         service->mounts.items[k].source);
    }
    pb_compose_find_missing_request_set_node(&request, apply->node);
    if (request.n_path > 0 && apply->changes.may_change_node)
        ATL_TRY(ATL_CALL(apply->client, compose_v1_Folders_FindMissing, &request, &reply, err));
    for (size_t i = 0; i < (reply != NULL ? reply->n_missing : request.n_path); i++)
        atl_list_add(&apply->changes.missing_paths, reply != NULL ? reply->missing[i] : request.path[i],
                     arena);
    return ATL_OK;
}

/* Asks a launch for the storage that it would choose. */
static enum atl_code choose_storage(struct fleet_apply *apply, struct atl_error *err)
{
    auto request = pb_guest_preview_request();
    const Atoll__Lxc__V1__PreviewReply *preset = NULL;
    pb_guest_preview_request_set_node(&request, apply->node);
    request.storage = apply->project.request->storage;
    ATL_TRY(ATL_CALL(apply->client, lxc_v1_Launcher_Preview, &request, &preset, err));
    const char *volume =
        preset->config != NULL && preset->config->rootfs != NULL ? preset->config->rootfs->volume : NULL;
    if (volume == NULL)
        return atl_fail(err, ATL_E_STATE, "storage", "the preset for containers has no root volume");
    apply->changes.storage = atl_arena_strndup(apply->call->arena, volume, strcspn(volume, ":"));
    return ATL_OK;
}

static const char *name_network(const struct fleet_apply *apply)
{
    char letters[NETWORK_NAME_LETTERS + 1] = "p";
    size_t length = 0;
    for (const char *at = apply->project.name; *at != '\0' && length < NETWORK_NAME_LETTERS; at++)
        if (isalpha((unsigned char)*at))
            letters[length++] = *at;
    return atl_arena_format(apply->call->arena, "%s%04x", letters,
                            atl_fnv32(ATL_FNV32_INIT, apply->pool, strlen(apply->pool)) & 0xffff);
}

static bool is_range_free(const Atoll__Sdn__V1__SubnetList *subnets, const char *cidr)
{
    const struct atl_cidr wanted = atl_cidr_of(cidr);
    for (size_t i = 0; i < subnets->n_entry; i++) {
        const struct atl_cidr taken = atl_cidr_of(subnets->entry[i]->cidr ?: "");
        if (atl_cidr_overlaps(&wanted, &taken))
            return false;
    }
    return true;
}

/* New containers join the network of the others. The first ones get a private network, if the caller may make
 * one. */
static enum atl_code choose_network(struct fleet_apply *apply, struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *other =
        apply->changes.containers.count > 0 ? apply->changes.containers.items[0].config : NULL;
    const Atoll__Sdn__V1__SubnetList *subnets = NULL;
    apply->bridge = apply->project.request->bridge;
    if (apply->bridge == NULL && other != NULL && other->n_net > 0 && other->net[0]->value != NULL) {
        apply->bridge = other->net[0]->value->bridge;
        apply->vlan = (uint32_t)other->net[0]->value->tag;
    }
    if (apply->bridge != NULL || !caller_may(apply, "/sdn", "SDN.Allocate"))
        return ATL_OK;

    apply->bridge = name_network(apply);
    ATL_TRY(ATL_CALL(fleet_root(apply->call), sdn_v1_Subnets_ListAll,
                     pb_sdn_list_vnets_request_new(apply->call->arena), &subnets, err));
    for (size_t i = 0; i < subnets->n_entry; i++)
        if (atl_text_is(subnets->entry[i]->vnet, apply->bridge))
            return ATL_OK;
    for (int i = 0; i < NETWORKS_MAX; i++) {
        apply->new_cidr = atl_arena_format(apply->call->arena, "10.242.%d.0/24", i);
        if (is_range_free(subnets, apply->new_cidr))
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_LIMIT, "bridge",
                    "no network in 10.242.0.0/16 is free; choose an existing one");
}

Atoll__Lxc__V1__DeleteRequest *fleet_apply_removal(const struct fleet_apply *apply,
                                                   const struct fleet_container *container)
{
    Atoll__Lxc__V1__DeleteRequest *request = ATL_GUEST_REQUEST(lxc_delete_request, apply->client, *container);
    pb_lxc_delete_request_set_purge(request, true);
    request->has_force = request->force = container->is_running;
    return request;
}

/* A slip in the file must destroy nothing, so a container goes only if the bin keeps it. */
static enum atl_code foresee_removal(struct fleet_apply *apply, const struct fleet_container *container,
                                     struct atl_error *err)
{
    const Atoll__Preview__V1__Preview *own = NULL;
    struct atl_preview *preview = &apply->changes.preview;
    ATL_TRY(
        ATL_CALL(apply->client, lxc_v1_Lxc_DeletePreview, fleet_apply_removal(apply, container), &own, err));
    if (own->n_refusals > 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the service %s has left the file, but its container cannot go: %s",
                        container->config->compose->service, own->refusals[0]->text);
    bool is_kept = own->n_lost == 0;
    for (size_t i = 0; i < own->n_recoverable; i++) {
        is_kept &= atl_text_is(own->recoverable[i]->source, "bin");
        ATL_PUSH(preview->arena, &preview->parts[ATL_PREVIEW_RECOVERABLE], own->recoverable[i]);
    }
    for (size_t i = 0; i < own->n_changes; i++)
        ATL_PUSH(preview->arena, &preview->parts[ATL_PREVIEW_CHANGES], own->changes[i]);
    return is_kept ? ATL_OK
                   : atl_fail(
                         err, ATL_E_STATE, NULL,
                         "the service %s has left the file, but the bin would not keep its container %" PRIu32
                         "; delete that yourself",
                         container->config->compose->service, container->vmid);
}

static bool has_new_service(const struct fleet_apply *apply)
{
    const struct atl_map *services = &apply->project.services;
    for (size_t i = 0; i < services->count; i++)
        if (ATL_FIND(apply->changes.containers.items, apply->changes.containers.count,
                     config->compose->service, services->items[i].key) == NULL)
            return true;
    return false;
}

enum atl_code fleet_apply_prepare(struct fleet_apply *apply, struct atl_error *err)
{
    struct fleet_changes *changes = &apply->changes;
    apply->project.arena = apply->call->arena;
    apply->inventory.call = apply->call;
    changes->project = &apply->project;
    ATL_TRY(fleet_project_read(&apply->project, err));
    ATL_TRY(fleet_inventory_read(&apply->inventory, err));
    apply->client = fleet_client((struct fleet_api){apply->call, apply->inventory.caller});
    changes->may_change_node = caller_may(apply, "/", "Sys.Modify");
    ATL_TRY(choose_pool(apply, err));
    for (size_t i = 0; i < apply->inventory.resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = apply->inventory.resources->entry[i];
        if (atl_text_is(row->type, "lxc") && atl_text_is(row->pool, apply->pool))
            ATL_TRY(observe_container(apply, row, err));
    }
    apply->node = apply->project.request->target
                      ?: changes->containers.count > 0 ? changes->containers.items[0].node
                                                       : apply->call->node;
    if (has_new_service(apply))
        ATL_TRY(choose_storage(apply, err) ?: choose_network(apply, err));
    ATL_TRY(find_missing_paths(apply, err));

    changes->preview.arena = apply->call->arena;
    if (!apply->has_pool)
        atl_preview_add_named(&changes->preview, ATL_PREVIEW_CHANGES, "pool-new", apply->pool);
    if (apply->new_cidr != NULL)
        atl_preview_add(&changes->preview, ATL_PREVIEW_CHANGES,
                        (struct atl_preview_item){
                            .code = "network-new", .name = apply->bridge, .after = apply->new_cidr});
    ATL_TRY(fleet_changes_plan(changes, err));
    for (size_t i = 0; i < changes->steps.count && changes->steps.items[i].service == NULL; i++)
        ATL_TRY(foresee_removal(apply, changes->steps.items[i].container, err));
    return ATL_OK;
}
