/* Plans the steps of an undo for users, tokens, groups, roles, pools and permissions; see plan.h. */
#include <string.h>

#include "atoll/access/v1/access.atl.h"
#include "atoll/pool/v1/pool.atl.h"
#include "core/changes/plan.h"
#include "core/changes/sheets.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct account_kind {
    const char *name;
    const char *id_field;
    const struct atl_rpc *create, *update, *remove;
};

/* The name is NULL for any other object. */
static struct account_kind kind_of_account(const char *object)
{
    const struct account_kind kinds[] = {
        {"user", "userid", &atl_rpc_access_v1_Access_CreateUser, &atl_rpc_access_v1_Access_UpdateUser,
         &atl_rpc_access_v1_Access_DeleteUser},
        {"token", "tokenid", NULL, &atl_rpc_access_v1_Access_UpdateToken,
         &atl_rpc_access_v1_Access_DeleteToken},
        {"group", "groupid", &atl_rpc_access_v1_Access_CreateGroup, &atl_rpc_access_v1_Access_UpdateGroup,
         &atl_rpc_access_v1_Access_DeleteGroup},
        {"role", "roleid", &atl_rpc_access_v1_Access_CreateRole, &atl_rpc_access_v1_Access_UpdateRole,
         &atl_rpc_access_v1_Access_DeleteRole},
        {"pool", "poolid", &atl_rpc_pool_v1_Pools_CreatePool, &atl_rpc_pool_v1_Pools_UpdatePool,
         &atl_rpc_pool_v1_Pools_DeletePool},
        {.name = "permission"},
    };
    const struct account_kind *found =
        ATL_FIND(kinds, ATL_COUNT(kinds), name, config_change_kind_of(object).name ?: "");
    return found != NULL ? *found : (struct account_kind){};
}

bool config_reversal_is_account(const char *object)
{
    return kind_of_account(object).name != NULL;
}

static const char *name_of(const struct config_effect *effect)
{
    return strchr(effect->stored->entry->object, '/') + 1;
}

/* Adds a step for one difference. */
static struct config_step *add_row(struct config_reversal *plan, const struct config_effect *effect,
                                   size_t index, const struct atl_rpc *rpc, enum config_rank rank)
{
    struct config_effect row = *effect;
    row.stored = config_reversal_narrow(plan, effect, &effect->stored->entry->difference[index], 1);
    row.stored->entry->action = atl_arena_strdup(plan->arena, "change");
    struct config_step *step = config_reversal_add(plan, &row, rpc, "reverted", rank);
    step->detail = row.stored->entry->difference[0]->key;
    return step;
}

/* --- permissions --- */

static enum atl_code plan_permissions(struct config_reversal *plan, const struct config_effect *effect,
                                      struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    for (size_t i = 0; i < entry->n_difference; i++) {
        const char *key = entry->difference[i]->key;
        const struct config_effect *token = atl_map_get(
            &plan->effects.by_name, atl_arena_format(plan->arena, "token/%.*s", (int)strcspn(key, " "), key));
        if (token != NULL && token->was_deleted)
            continue;
        struct config_step *step = add_row(plan, effect, i, NULL, CONFIG_RANK_PERMISSIONS);
        config_undo_plan_permission(&step->call);
        if (entry->difference[i]->before != NULL) /* a new pool or storage may have the name in the path */
            atl_list_add(&step->call.named, name_of(effect), plan->arena);
        ATL_TRY(config_reversal_check_later(plan, effect, &step->call, err));
    }
    return ATL_OK;
}

/* --- the members of groups and pools --- */

static const char *list_other_groups(const struct config_reversal *plan, const char *user, const char *left)
{
    struct atl_list groups = {};
    for (size_t i = 0; i < plan->acl->group_count; i++) {
        const struct atl_group *group = &plan->acl->groups[i];
        if (strcmp(group->id, left) != 0 && atl_list_has(&group->members, user))
            atl_list_append(&groups, group->id, plan->arena);
    }
    return atl_list_to_text(&groups, plan->arena);
}

static enum atl_code plan_member(struct config_reversal *plan, const struct config_effect *effect,
                                 size_t index, struct atl_error *err)
{
    const Atoll__Changes__V1__Difference *change = effect->stored->entry->difference[index];
    const char *member = strchr(change->key, '/') + 1;
    const bool returns = change->before != NULL;
    const bool is_user = atl_text_begins(change->key, "user/");
    struct config_step *step =
        add_row(plan, effect, index,
                is_user ? &atl_rpc_access_v1_Access_UpdateUser : &atl_rpc_pool_v1_Pools_UpdatePool,
                returns ? CONFIG_RANK_CHANGES : CONFIG_RANK_WITHDRAWALS);
    struct config_undo *call = &step->call;
    if (returns)
        atl_list_add(&call->named, change->key, plan->arena);
    if (is_user) {
        config_undo_add(call, "userid", member);
        config_undo_add(call, "groups",
                        returns ? name_of(effect) : list_other_groups(plan, member, name_of(effect)));
        config_undo_add(call, "append", returns ? "1" : "0");
        step->ends_plan = !returns;
    } else {
        config_undo_add(call, "poolid", name_of(effect));
        config_undo_add(call, atl_text_begins(change->key, "guest/") ? "vms" : "storage", member);
        config_undo_add(call, "delete", returns ? "0" : "1");
    }
    return config_reversal_check_later(plan, effect, call, err);
}

/* --- the own settings --- */

static void add_privileges(const struct config_reversal *plan, struct config_undo *call, const char *role)
{
    const Atoll__Changes__V1__Entry *entry = call->stored->entry;
    atl_privs privs = call->rpc->verb == ATL_PUT ? atl_acl_role_privs(plan->acl, role) : 0;
    struct atl_list names = {};
    for (size_t i = 0; i < entry->n_difference; i++) {
        const atl_privs one = atl_priv_from_text(entry->difference[i]->key);
        privs = entry->difference[i]->before != NULL ? privs | one : privs & ~one;
    }
    for (size_t bit = 0; bit < atl_priv_count; bit++)
        if ((privs >> bit & 1) != 0)
            atl_list_append(&names, atl_priv_names[bit], plan->arena);
    config_undo_add(call, "privs", atl_list_to_text(&names, plan->arena));
}

/* A user who had a second factor returns without it, and must not log in with a password alone. */
static enum atl_code add_former_values(struct config_undo *call, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = call->stored->entry;
    for (size_t i = 0; i < entry->n_difference; i++) {
        const char *key = entry->difference[i]->key;
        const struct atl_field *field = atl_message_field(call->rpc->input, key);
        if (strcmp(key, "keys") == 0 && call->rpc->verb == ATL_POST)
            config_undo_add(call, "tfa-required", "1");
        else if (field == NULL || strcmp(key, "keys") == 0)
            return config_undo_fail_for_key(key, err);
        else
            config_undo_add(call, key,
                            entry->difference[i]->before
                                ?: field->kind == ATL_KIND_STRING ? ""
                                                                  : "0");
    }
    return call->rpc->verb == ATL_POST ? ATL_OK : config_undo_check_secrets(entry, err);
}

static enum atl_code plan_own_settings(struct config_reversal *plan, const struct config_effect *effect,
                                       const struct account_kind *kind, struct atl_error *err)
{
    const char *action = effect->stored->entry->action;
    const bool is_role = strcmp(kind->name, "role") == 0;
    struct config_step *step =
        strcmp(action, "create") == 0
            ? config_reversal_add(plan, effect, kind->remove, "removed-again",
                                  is_role ? CONFIG_RANK_LAST : CONFIG_RANK_DELETIONS)
        : strcmp(action, "delete") == 0
            ? config_reversal_add(plan, effect, kind->create, "created-again", CONFIG_RANK_CREATIONS)
            : config_reversal_add(plan, effect, kind->update, "reverted", CONFIG_RANK_CHANGES);
    const char *name = name_of(effect);
    const char *token = kind->create == NULL ? strchr(name, '!') : NULL;
    if (token != NULL)
        config_undo_add(&step->call, "userid", atl_arena_strndup(plan->arena, name, (size_t)(token - name)));
    config_undo_add(&step->call, kind->id_field, token != NULL ? token + 1 : name);
    if (step->call.rpc != kind->remove && is_role)
        add_privileges(plan, &step->call, name);
    else if (step->call.rpc != kind->remove)
        ATL_TRY(add_former_values(&step->call, err));
    return config_reversal_check_later(plan, effect, &step->call, err);
}

enum atl_code config_reversal_account(struct config_reversal *plan, const struct config_effect *effect,
                                      struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    const struct account_kind kind = kind_of_account(entry->object);
    if (entry->truncated)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-truncated", "cannot undo the action: the record has only a part of change %s"),
            entry->id);
    if (kind.id_field == NULL)
        return plan_permissions(plan, effect, err);
    if (kind.create == NULL && effect->was_deleted) {
        atl_list_add(&plan->gone, entry->object, plan->arena);
        return ATL_OK;
    }

    struct config_effect own = *effect;
    own.stored = config_reversal_narrow(
        plan, effect, atl_arena_array(plan->arena, Atoll__Changes__V1__Difference *, entry->n_difference + 1),
        0);
    const bool has_returned = effect->was_deleted && strcmp(entry->action, "change") == 0;
    for (size_t i = 0; i < entry->n_difference; i++) {
        if (strchr(entry->difference[i]->key, '/') != NULL)
            ATL_TRY(plan_member(plan, effect, i, err));
        else if (!has_returned)
            own.stored->entry->difference[own.stored->entry->n_difference++] = entry->difference[i];
    }
    const bool has_step = own.stored->entry->n_difference > 0 || strcmp(entry->action, "change") != 0;
    return has_step ? plan_own_settings(plan, &own, &kind, err) : ATL_OK;
}
