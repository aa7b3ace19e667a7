/* /pools: groups of guests and storages. */
#include <stdlib.h>
#include <string.h>

#include "atoll/pool/v1/pool.msg.h"
#include "bus/handlers.h"
#include "config.h"
#include "core/identity/names.h"
#include "core/identity/rights.h"
#include "core/tree/pool_names.h"
#include "identity/pool_guard.h"
#include "identity/rpc_users.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "tree/file_edit.h"
#include "tree/objects.h"
#include "view/view.h"

/* --- reading
 * ------------------------------------------------------------------------------------------------ */

struct members { /* the members of one pool, for both kinds of answer */
    Atoll__Pool__V1__PoolsRowMembersEntry **items;
    size_t count;
    size_t capacity;
};

static bool matches_type(const char *type, const char *row_type)
{
    return type == NULL || strcmp(type, row_type) == 0;
}

static Atoll__Pool__V1__MemberState *state_of(const Atoll__Cluster__V1__ResourcesRow *row,
                                              struct atl_arena *arena)
{
    Atoll__Pool__V1__MemberState *state = atl_repack(&row->base, &atl_msg_pool_v1_MemberState, arena);
    state->base.n_unknown_fields = 0;
    return state;
}

static void add_member(struct members *members, const Atoll__Cluster__V1__ResourcesRow *row,
                       struct atl_arena *arena)
{
    auto entry = pb_pool_pools_row_members_entry_new(arena);
    entry->id = row->id;
    entry->node = row->node;
    entry->storage = row->storage;
    entry->type = row->type;
    entry->has_vmid = row->has_vmid;
    entry->vmid = row->vmid;
    entry->state = state_of(row, arena);
    ATL_PUSH(arena, members, entry);
}

static struct members find_members(struct config_service *config, struct atl_subject *subject,
                                   const struct atl_pool *pool, const char *type, struct atl_arena *arena)
{
    struct members members = {0};
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(config_view_status(config->view), &count);
    atl_privs audit = atl_priv_from_text("VM.Audit");
    for (size_t i = 0; i < count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = &guests[i]->row;
        if (row->pool != NULL && strcmp(row->pool, pool->id) == 0 && matches_type(type, row->type) &&
            atl_subject_may(subject, guests[i]->acl_path, audit, 0))
            add_member(&members, row, arena);
    }
    struct config_storage_row *const *storages =
        config_status_storages(config_view_status(config->view), &count);
    atl_privs any = atl_priv_from_text("Datastore.Audit") | atl_priv_from_text("Datastore.AllocateSpace");
    for (size_t i = 0; i < count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = &storages[i]->row;
        if (atl_list_has(&pool->storages, row->storage) && matches_type(type, "storage") &&
            atl_subject_may(subject, storages[i]->acl_path, any, 0))
            add_member(&members, row, arena);
    }
    return members;
}

static char *comment_of(const struct atl_pool *pool, struct atl_arena *arena)
{
    return pool->comment[0] != '\0' ? atl_arena_strdup(arena, pool->comment) : NULL;
}

static enum atl_code handle_list(struct config_service *config, struct atl_request *request,
                                 const Atoll__Pool__V1__ListPoolsRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return ATL_OK;
    atl_privs audit = atl_priv_from_text("Pool.Audit");
    const struct atl_acl *acl = subject.acl;
    const struct config_pools pools = config_pools_read(config_store_tree(config->store), acl, arena);
    const struct atl_objects names = config_pool_names_read(pools.tree, arena);
    auto reply = pb_pool_list_pools_reply();
    reply.entry = atl_arena_array(arena, Atoll__Pool__V1__PoolsRow *, acl->pool_count + 1);
    for (size_t i = 0; i < acl->pool_count; i++) {
        const struct atl_pool *pool = &acl->pools[i];
        if ((params->poolid != NULL && strcmp(params->poolid, pool->id) != 0) ||
            !atl_subject_may(&subject, atl_arena_format(arena, "/pool/%s", pool->id), audit, 0))
            continue;
        auto row = pb_pool_pools_row_new(arena);
        row->poolid = atl_arena_strdup(arena, pool->id);
        row->comment = comment_of(pool, arena);
        row->display_name = config_pool_name(&names, pool->id);
        row->limits = config_pool_limits(&pools.limits, pool->id);
        if (row->limits != NULL && params->poolid != NULL)
            row->usage = config_pool_usage(&pools, pool->id);
        if (params->poolid != NULL) { /* only the query for a single pool lists members */
            struct members members = find_members(config, &subject, pool, params->type, arena);
            row->members = members.items;
            row->n_members = members.count;
            pb_pool_pools_row_set_detailed(row, true);
        }
        reply.entry[reply.n_entry++] = row;
    }
    if (params->poolid != NULL && reply.n_entry == 0)
        return atl_fail(err, ATL_E_ABSENT, "poolid", ATL_CODED("no-such-pool", "pool '%s' does not exist"),
                        params->poolid);
    return atl_request_reply(request, &reply.base);
}

static enum atl_code handle_get(struct config_service *config, struct atl_request *request,
                                const Atoll__Pool__V1__GetPoolRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return ATL_OK;
    const struct atl_pool *pool = atl_acl_pool(subject.acl, params->poolid);
    if (pool == NULL)
        return atl_fail(err, ATL_E_ABSENT, "poolid", ATL_CODED("no-such-pool", "pool '%s' does not exist"),
                        params->poolid);
    struct members members = find_members(config, &subject, pool, params->type, arena);
    auto reply = pb_pool_get_pool_reply();
    reply.poolid = params->poolid;
    reply.comment = comment_of(pool, arena);
    const struct config_pools pools = config_pools_read(config_store_tree(config->store), subject.acl, arena);
    const struct atl_objects names = config_pool_names_read(pools.tree, arena);
    reply.display_name = config_pool_name(&names, pool->id);
    reply.limits = config_pool_limits(&pools.limits, pool->id);
    if (reply.limits != NULL)
        reply.usage = config_pool_usage(&pools, pool->id);
    reply.members = atl_arena_array(arena, Atoll__Pool__V1__GetPoolReplyMembersEntry *, members.count + 1);
    for (size_t i = 0; i < members.count; i++) {
        const Atoll__Pool__V1__PoolsRowMembersEntry *from = members.items[i];
        auto entry = pb_pool_get_pool_reply_members_entry_new(arena);
        entry->id = from->id;
        entry->node = from->node;
        entry->storage = from->storage;
        entry->type = from->type;
        entry->has_vmid = from->has_vmid;
        entry->vmid = from->vmid;
        entry->state = from->state;
        reply.members[reply.n_members++] = entry;
    }
    return atl_request_reply(request, &reply.base);
}

/* --- changing
 * ----------------------------------------------------------------------------------------------- */

/* NULL keeps the name, and "" removes it. */
static bool set_display_name(struct config_edit *edit, const char *pool, const char *name)
{
    struct atl_objects names =
        config_pool_names_read(config_store_ahead(edit->config->store), atl_request_arena(edit->request));
    struct atl_error error;
    if (name == NULL || !config_pool_name_set(&names, pool, name))
        return true;
    if (atl_objects_check_readable(&names, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_edit_objects(edit, &names, NULL);
    return true;
}

bool config_edit_add_pool(struct config_edit *edit, const Atoll__Pool__V1__CreatePoolRequest *params)
{
    struct atl_arena *arena = atl_request_arena(edit->request);
    if (atl_acl_pool(edit->acl, params->poolid) != NULL) {
        config_refuse(edit->request, ATL_E_EXISTS, "poolid",
                      "create pool failed: " CONFIG_USERS_LOCKED "pool '%s' already exists", params->poolid);
        return false;
    }
    const char *slash = strrchr(params->poolid, '/');
    const char *parent =
        slash == NULL ? NULL : atl_arena_strndup(arena, params->poolid, (size_t)(slash - params->poolid));
    if (parent != NULL && atl_acl_pool(edit->acl, parent) == NULL) {
        config_refuse(edit->request, ATL_E_INVALID, "poolid",
                      ATL_CODED("no-parent-pool", "parent pool '%s' does not exist"), parent);
        return false;
    }
    struct atl_pool *pool = atl_acl_add_pool(edit->acl, params->poolid);
    if (params->comment != NULL)
        pool->comment = atl_arena_strdup(arena, params->comment);
    /* An edit of user.cfg may have removed a pool of this id, and left its name. */
    return config_pool_guard_edit(edit, params->poolid, params->limits, NULL) &&
           set_display_name(edit, params->poolid, params->display_name ?: "");
}

static bool create_pool(struct config_edit *edit, const void *params)
{
    return config_edit_add_pool(edit, params) && config_edit_finish_users(edit);
}

static enum atl_code handle_create(struct config_service *config, struct atl_request *request,
                                   const Atoll__Pool__V1__CreatePoolRequest *params, struct atl_error *err)
{
    ATL_TRY(config_name_check("poolid", params->poolid, err));
    config_edit_run(config, request, create_pool, params);
    return ATL_OK;
}

struct pool_change { /* common to UpdatePool and UpdatePoolById */
    const char *poolid;
    const char *vms;
    const char *storages;
    const char *comment;
    const char *display_name;
    const Atoll__Pool__V1__PoolLimits *limits;
    bool remove;
    bool move;
};

struct update_op { /* state of one attempt */
    const struct pool_change *params;
    struct config_service *config;
    struct config_edit *edit;
    struct atl_pool *pool;
    struct atl_subject caller;
};

/* Adding or removing a member changes who may use it, so the caller needs a right on the member. */
static enum atl_code require_privilege(struct update_op *update_op, const char *folder, const char *id,
                                       const char *privilege, struct atl_error *err)
{
    return atl_subject_need(&update_op->caller,
                            atl_arena_format(update_op->edit->acl->arena, "%s%s", folder, id),
                            (const char *const[]){privilege, NULL}, err);
}

static enum atl_code add_to_pool(struct update_op *update_op, struct atl_list *members, const char *folder,
                                 const char *id, struct atl_error *err)
{
    struct atl_arena *arena = update_op->edit->acl->arena;
    atl_list_add(members, id, arena);
    return config_rights_check_member(&update_op->caller,
                                      atl_arena_format(arena, "/pool/%s", update_op->pool->id),
                                      atl_arena_format(arena, "%s%s", folder, id), err);
}

static bool remove_from_pool(struct atl_list *members, const char *id)
{
    bool there = atl_list_has(members, id);
    atl_list_remove(members, id);
    return there;
}

/* A guest is in one pool at most. */
static enum atl_code change_guest(struct update_op *update_op, const char *id, struct atl_error *err)
{
    struct atl_acl *acl = update_op->edit->acl;
    struct atl_pool *pool = update_op->pool;
    ATL_TRY(require_privilege(update_op, "/vms/", id, "VM.Allocate", err));
    if (update_op->params->remove)
        return remove_from_pool(&pool->guests, id)
                   ? ATL_OK
                   : atl_fail(err, ATL_E_INVALID, "vms",
                              ATL_CODED("not-in-pool", "VM %s is not a pool member"), id);
    char *end = NULL;
    unsigned long vmid = strtoul(id, &end, 10);
    if (*end != '\0' || vmid > CONFIG_VMID_MAX ||
        config_tree_guest(config_store_ahead(update_op->config->store), (uint32_t)vmid) == NULL)
        return atl_fail(err, ATL_E_INVALID, "vms", ATL_CODED("vm-absent", "VM %s does not exist"), id);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < acl->pool_count && code == ATL_OK; i++) {
        struct atl_pool *other = &acl->pools[i];
        if (other == pool || !atl_list_has(&other->guests, id))
            continue;
        if (!update_op->params->move)
            return atl_fail(
                err, ATL_E_STATE, "vms",
                ATL_CODED("in-other-pool", "VM %s belongs already to pool '%s' and 'allow-move' is not set"),
                id, other->id);
        code = require_privilege(update_op, "/pool/", other->id, "Pool.Allocate", err);
        atl_list_remove(&other->guests, id);
    }
    if (code == ATL_OK)
        code = add_to_pool(update_op, &pool->guests, "/vms/", id, err);
    return code;
}

static enum atl_code change_storage(struct update_op *update_op, const char *id, struct atl_error *err)
{
    struct atl_pool *pool = update_op->pool;
    ATL_TRY(require_privilege(update_op, "/storage/", id, "Datastore.Allocate", err));
    if (update_op->params->remove)
        return remove_from_pool(&pool->storages, id)
                   ? ATL_OK
                   : atl_fail(err, ATL_E_INVALID, "storage", "Storage '%s' is not a pool member", id);
    return add_to_pool(update_op, &pool->storages, "/storage/", id, err);
}

typedef enum atl_code change_fn(struct update_op *update_op, const char *id, struct atl_error *err);

static enum atl_code change_each(struct update_op *update_op, const char *names, change_fn *fn,
                                 struct atl_error *err)
{
    struct atl_list ids = atl_list_from_text(names, update_op->edit->acl->arena);
    for (size_t i = 0; i < ids.count; i++)
        ATL_TRY(fn(update_op, ids.items[i], err));
    return ATL_OK;
}

static bool change_pool(struct config_edit *edit, const void *params)
{
    const struct pool_change *change = params;
    struct update_op update_op = {.params = change, .config = edit->config, .edit = edit};
    update_op.caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    update_op.pool = atl_acl_pool(edit->acl, change->poolid);
    if (update_op.pool == NULL) {
        config_refuse(edit->request, ATL_E_ABSENT, "poolid",
                      ATL_CODED("no-such-pool", "pool '%s' does not exist"), change->poolid);
        return false;
    }
    if (change->comment != NULL)
        update_op.pool->comment = atl_arena_strdup(edit->acl->arena, change->comment);
    struct atl_error error;
    enum atl_code code = change_each(&update_op, change->vms, change_guest, &error);
    if (code == ATL_OK)
        code = change_each(&update_op, change->storages, change_storage, &error);
    if (code != ATL_OK) {
        atl_request_fail(edit->request, &error, NULL);
        return false;
    }
    return config_pool_guard_edit(edit, change->poolid, change->limits,
                                  change->remove ? NULL : change->vms) &&
           set_display_name(edit, change->poolid, change->display_name) && config_edit_finish_users(edit);
}

static void update_pool(struct config_service *config, struct atl_request *request,
                        const struct pool_change *change)
{
    (void)config_store_tree(config->store);
    config_edit_run(config, request, change_pool,
                    atl_arena_copy(atl_request_arena(request), change, sizeof *change));
}

static void handle_update(struct config_service *config, struct atl_request *request,
                          const Atoll__Pool__V1__UpdatePoolRequest *params)
{
    update_pool(config, request,
                &(const struct pool_change){.poolid = params->poolid,
                                            .vms = params->vms,
                                            .storages = params->storage,
                                            .comment = params->comment,
                                            .display_name = params->display_name,
                                            .limits = params->limits,
                                            .remove = params->has_delete_ && params->delete_,
                                            .move = params->has_allow_move && params->allow_move});
}

static void handle_update_by_id(struct config_service *config, struct atl_request *request,
                                const Atoll__Pool__V1__UpdatePoolByIdRequest *params)
{
    update_pool(config, request,
                &(const struct pool_change){.poolid = params->poolid,
                                            .vms = params->vms,
                                            .storages = params->storage,
                                            .comment = params->comment,
                                            .display_name = params->display_name,
                                            .limits = params->limits,
                                            .remove = params->has_delete_ && params->delete_,
                                            .move = params->has_allow_move && params->allow_move});
}

static bool delete_pool(struct config_edit *edit, const void *params)
{
    const char *poolid = params;
    const struct atl_pool *pool = atl_acl_pool(edit->acl, poolid);
    if (pool == NULL) {
        config_refuse(edit->request, ATL_E_ABSENT, "poolid", "delete pool failed: pool '%s' does not exist",
                      poolid);
        return false;
    }
    if (pool->guests.count > 0 || pool->storages.count > 0) {
        config_refuse(
            edit->request, ATL_E_STATE, "poolid",
            ATL_CODED("pool-not-empty", "delete pool failed: pool '%s' is not empty; it contains %s %s"),
            poolid, pool->guests.count > 0 ? "guest" : "storage",
            pool->guests.count > 0 ? pool->guests.items[0] : pool->storages.items[0]);
        return false;
    }
    size_t length = strlen(poolid);
    for (size_t i = 0; i < edit->acl->pool_count; i++)
        if (strncmp(edit->acl->pools[i].id, poolid, length) == 0 && edit->acl->pools[i].id[length] == '/') {
            config_refuse(edit->request, ATL_E_STATE, "poolid",
                          ATL_CODED("pool-has-pool", "delete pool failed: pool '%s' holds pool '%s'"), poolid,
                          edit->acl->pools[i].id);
            return false;
        }
    atl_acl_remove_pool(edit->acl, poolid);
    return config_pool_guard_forget(edit, poolid) && set_display_name(edit, poolid, "") &&
           config_edit_finish_users(edit);
}

static void handle_delete(struct config_service *config, struct atl_request *request,
                          const Atoll__Pool__V1__DeletePoolRequest *in)
{
    config_edit_run(config, request, delete_pool, in->poolid);
}

static void handle_delete_by_id(struct config_service *config, struct atl_request *request,
                                const Atoll__Pool__V1__DeletePoolByIdRequest *in)
{
    config_edit_run(config, request, delete_pool, in->poolid);
}

ATL_HANDLERS(pool_v1_Pools, struct config_service, .ListPools_try = handle_list,
             .CreatePool_try = handle_create, .UpdatePool = handle_update, .DeletePool = handle_delete,
             .GetPool_try = handle_get, .UpdatePoolById = handle_update_by_id,
             .DeletePoolById = handle_delete_by_id, .CheckGrowth_try = config_handle_check_growth);

void config_serve_pools(struct config_service *config)
{
    ATL_SERVE(config->bus, pool_v1_Pools, config);
}
