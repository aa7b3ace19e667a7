/* Connects the limits of pools to the tree. */
#include "identity/pool_guard.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/pool/v1/pool.msg.h"
#include "pure/base/text.h"
#include "tree/objects.h"

/* Commits the queued transactions first, because the authorizer knows only committed members. */
static struct config_pools current_pools(struct config_service *config, struct atl_arena *arena)
{
    (void)config_store_tree(config->store);
    struct config_pools pools =
        config_pools_read(config_store_ahead(config->store), atl_authorizer_acl(config->authorizer), arena);
    pools.now = atl_clock_wall_seconds();
    return pools;
}

static bool has_limits(const struct config_service *config)
{
    size_t size = 0;
    (void)config_text_ahead(config, CONFIG_POOL_LIMITS, &size);
    return size > 0;
}

static struct config_op growth_marker(struct config_service *config, struct atl_arena *arena)
{
    const char *text = atl_arena_format(arena, "%" PRIu64 "\n", config_store_ahead(config->store)->number);
    return (struct config_op){
        .kind = CONFIG_PUT, .path = CONFIG_POOL_GROWTH, .bytes = (const uint8_t *)text, .size = strlen(text)};
}

enum atl_code config_pool_guard_txn(struct config_service *config,
                                    const Atoll__Store__V1__TxnRequest *message, struct config_txn *txn,
                                    struct config_op *ops, struct atl_arena *arena, struct atl_error *err)
{
    struct config_guest_change *changes =
        atl_arena_array(arena, struct config_guest_change, message->n_operation + 1);
    size_t count = 0;
    for (size_t i = 0; i < message->n_operation && has_limits(config); i++) {
        const struct config_guest_path guest = config_guest_path(ops[i].path);
        const char *pool = message->operation[i]->pool;
        if (ops[i].kind == CONFIG_PUT && guest.type != CONFIG_NO_GUEST)
            changes[count++] = (struct config_guest_change){
                .vmid = guest.vmid, .pool = pool != NULL && pool[0] != '\0' ? pool : NULL, .put = &ops[i]};
    }
    if (count == 0)
        return ATL_OK;
    const struct config_pools pools = current_pools(config, arena);
    bool grows = false;
    ATL_TRY(config_pools_check(&pools, changes, count, &grows, err));
    if (grows)
        ops[txn->op_count++] = growth_marker(config, arena);
    return ATL_OK;
}

/* A volume grows before its guest's file says so. Until then, nothing else may take the room. */
static bool reserve_room(struct config_edit *edit, const void *input)
{
    const Atoll__Pool__V1__CheckGrowthRequest *params = input;
    struct atl_arena *arena = atl_request_arena(edit->request);
    struct config_pools pools = current_pools(edit->config, arena);
    const struct config_guest_change change = {.vmid = params->vmid, .resize_bytes = params->more_bytes};
    const struct config_op reservation = config_pool_reserve(&pools, params->vmid, params->more_bytes);
    struct atl_error error;
    bool grows = false;
    pools.resizing = params->vmid;
    if (config_pools_check(&pools, &change, 1, &grows, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    if (grows) {
        edit->ops[edit->op_count++] = growth_marker(edit->config, arena);
        edit->ops[edit->op_count++] = reservation;
    } else {
        config_edit_delete(edit, reservation.path);
    }
    config_edit_finish(edit);
    return true;
}

enum atl_code config_handle_check_growth(struct config_service *config, struct atl_request *request,
                                         const Atoll__Pool__V1__CheckGrowthRequest *params,
                                         struct atl_error *err)
{
    if (params->has_more_bytes && has_limits(config)) {
        config_edit_run(config, request, reserve_room, params);
        return ATL_OK;
    }
    const struct config_pools pools = current_pools(config, atl_request_arena(request));
    const struct config_file *file = config_tree_guest(pools.tree, params->vmid);
    const struct config_op put = {
        .path = file != NULL ? file->path : "", .bytes = params->content.data, .size = params->content.len};
    const struct config_guest_change change = {
        .vmid = params->vmid, .put = params->has_content ? &put : NULL, .resize_bytes = params->more_bytes};
    bool grows = false;
    ATL_TRY(config_pools_check(&pools, &change, 1, &grows, err));
    config_reply_nothing(request);
    return ATL_OK;
}

/* --- changes of pools --- */

static bool store_limits(struct config_edit *edit, const struct atl_objects *limits)
{
    struct atl_error error;
    if (atl_objects_check_readable(limits, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_edit_objects(edit, limits, NULL);
    return true;
}

/* The owner of a pool must not raise its limits, so they need the privilege on the pool above it. */
static bool may_set_limits(struct config_edit *edit, const char *pool)
{
    struct atl_subject caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    char *parent = atl_arena_format(atl_request_arena(edit->request), "/pool/%s", pool);
    struct atl_error error;
    *strrchr(parent, '/') = '\0';
    return atl_subject_need(&caller, parent, (const char *const[]){"Pool.Allocate", NULL}, &error) ==
               ATL_OK ||
           config_edit_refuse(edit, &error);
}

static bool is_given(const Atoll__Pool__V1__PoolLimits *change)
{
    return change != NULL && (change->has_max_guests || change->has_max_cores || change->has_max_memory ||
                              change->has_max_disk || change->ports != NULL);
}

/* The ports are a right on the nodes, which only its holder can pass on. */
static bool may_set_ports(struct config_edit *edit, const Atoll__Pool__V1__PoolLimits *before,
                          const char *ports)
{
    struct atl_subject caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    struct atl_error error;
    return ports == NULL || ports[strspn(ports, "0,; ")] == '\0' ||
           (before != NULL && atl_text_is(before->ports, ports)) ||
           atl_subject_need(&caller, "/nodes", (const char *const[]){"Sys.Modify", NULL}, &error) == ATL_OK ||
           config_edit_refuse(edit, &error);
}

bool config_pool_guard_edit(struct config_edit *edit, const char *pool,
                            const Atoll__Pool__V1__PoolLimits *change, const char *joining)
{
    struct atl_arena *arena = atl_request_arena(edit->request);
    struct config_pools pools = current_pools(edit->config, arena);
    if (is_given(change)) {
        if (!may_set_ports(edit, config_pool_limits(&pools.limits, pool), change->ports))
            return false;
        config_pool_limits_change(&pools.limits, pool, change);
        if (!may_set_limits(edit, pool) || !store_limits(edit, &pools.limits))
            return false;
    }
    const struct atl_list ids = atl_list_from_text(joining, arena);
    struct config_guest_change *changes = atl_arena_array(arena, struct config_guest_change, ids.count + 1);
    for (size_t i = 0; i < ids.count; i++)
        changes[i] =
            (struct config_guest_change){.vmid = (uint32_t)strtoul(ids.items[i], NULL, 10), .pool = pool};
    struct atl_error error;
    bool grows = false;
    if (config_pools_check(&pools, changes, ids.count, &grows, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    if (grows)
        edit->ops[edit->op_count++] = growth_marker(edit->config, arena);
    return true;
}

bool config_pool_guard_forget(struct config_edit *edit, const char *pool)
{
    struct config_pools pools = current_pools(edit->config, atl_request_arena(edit->request));
    if (atl_objects_find(&pools.limits, pool) == NULL)
        return true;
    config_pool_limits_change(&pools.limits, pool, NULL);
    return may_set_limits(edit, pool) && store_limits(edit, &pools.limits);
}
