/* /access/tfa: shows, unlocks and changes second factors. rpc_factor_add.c adds them. */
#include <string.h>

#include "atoll/access/v1/factors.msg.h"
#include "bus/handlers.h"
#include "identity/factor_files.h"
#include "identity/helper.h"
#include "identity/password.h"
#include "identity/rpc_factors.h"
#include "identity/rpc_users.h"

/* --- showing --- */

static Atoll__Access__V1__Factor *info_of(const Atoll__Access__V1__StoredFactor *factor)
{
    if (strcmp(factor->info->type, "recovery") == 0)
        pb_access_factor_set_remaining(factor->info, (uint32_t)factor->n_recovery);
    return factor->info;
}

static Atoll__Access__V1__Factor **infos_of(const Atoll__Access__V1__StoredFactors *factors,
                                            struct atl_arena *arena)
{
    Atoll__Access__V1__Factor **infos =
        atl_arena_array(arena, Atoll__Access__V1__Factor *, factors->n_factor + 1);
    for (size_t i = 0; i < factors->n_factor; i++)
        infos[i] = info_of(factors->factor[i]);
    return infos;
}

static bool check_user(struct atl_request *request, const struct atl_acl *acl, const char *userid)
{
    if (atl_acl_user(acl, userid) != NULL || strcmp(userid, "root@pam") == 0)
        return true;
    config_refuse(request, ATL_E_ABSENT, "userid", ATL_CODED("user-absent", "no such user ('%s')"), userid);
    return false;
}

/* Returns NULL if it has refused the request. */
static Atoll__Access__V1__StoredFactors *read_factors(struct config_service *config,
                                                      struct atl_request *request, const char *userid)
{
    (void)config_store_tree(config->store);
    const struct atl_acl *acl = atl_authorizer_acl(config->authorizer);
    return check_user(request, acl, userid)
               ? config_factors_load(config, acl, userid, atl_request_arena(request))
               : NULL;
}

static void handle_list_all(struct config_service *config, struct atl_request *request,
                            const Atoll__Access__V1__ListAllFactorsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    const bool *visible = config_visible_users(&subject, arena);
    auto reply = pb_access_list_all_factors_reply();
    size_t capacity = 0;
    for (size_t i = 0; i < subject.acl->user_count; i++) {
        const struct atl_user *entry = &subject.acl->users[i];
        if (!visible[i] || entry->keys[0] == '\0')
            continue;
        const Atoll__Access__V1__StoredFactors *factors =
            config_factors_load(config, subject.acl, entry->id, arena);
        if (factors->n_factor == 0)
            continue;
        auto row = pb_access_user_factors_new(arena);
        pb_access_user_factors_set_userid(row, entry->id);
        row->entries = infos_of(factors, arena);
        row->n_entries = factors->n_factor;
        if (config_factors_totp_locked(factors))
            pb_access_user_factors_set_totp_locked(row, true);
        if (factors->locked_until > atl_clock_wall_seconds())
            pb_access_user_factors_set_tfa_locked_until(row, factors->locked_until);
        pb_access_list_all_factors_reply_add_entry(&reply, arena, &capacity, row);
    }
    (void)atl_request_reply(request, &reply.base);
}

static void handle_list(struct config_service *config, struct atl_request *request,
                        const Atoll__Access__V1__UserFactorsRequest *params)
{
    const Atoll__Access__V1__StoredFactors *factors = read_factors(config, request, params->userid);
    if (factors == NULL)
        return;
    auto reply = pb_access_list_factors_reply();
    reply.entry = infos_of(factors, atl_request_arena(request));
    reply.n_entry = factors->n_factor;
    (void)atl_request_reply(request, &reply.base);
}

static Atoll__Access__V1__StoredFactor *need_factor(struct atl_request *request,
                                                    const Atoll__Access__V1__StoredFactors *factors,
                                                    const char *id)
{
    Atoll__Access__V1__StoredFactor *factor = config_factors_find(factors, id);
    if (factor == NULL)
        config_refuse(request, ATL_E_ABSENT, "id", "no such second factor ('%s')", id);
    return factor;
}

static void handle_get(struct config_service *config, struct atl_request *request,
                       const Atoll__Access__V1__GetFactorRequest *params)
{
    const Atoll__Access__V1__StoredFactors *factors = read_factors(config, request, params->userid);
    const Atoll__Access__V1__StoredFactor *factor =
        factors != NULL ? need_factor(request, factors, params->id) : NULL;
    if (factor != NULL)
        (void)atl_request_reply(request, &info_of(factor)->base);
}

static void handle_types(struct config_service *config, struct atl_request *request,
                         const Atoll__Access__V1__GetFactorTypesRequest *params)
{
    static const char *const types[] = {"totp", "webauthn", "recovery"};
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Access__V1__StoredFactors *factors = read_factors(config, request, params->userid);
    if (factors == NULL)
        return;
    auto reply = pb_access_get_factor_types_reply();
    reply.realm = config_realm_factor_type(config_factor_of_realm(config, params->userid, arena), arena);
    if (!params->multiple && config_factors_usable(factors, "totp"))
        pb_access_get_factor_types_reply_set_user(&reply, "oath");
    for (size_t i = 0; i < ATL_COUNT(types) && params->multiple; i++)
        if (config_factors_usable(factors, types[i]))
            pb_access_get_factor_types_reply_add_types(&reply, arena, NULL, types[i]);
    (void)atl_request_reply(request, &reply.base);
}

/* --- changing --- */

Atoll__Access__V1__StoredFactors *config_factors_begin_change(struct config_edit *edit, const char *userid)
{
    if (!check_user(edit->request, edit->acl, userid) || !config_edit_may_manage(edit, userid))
        return NULL;
    return config_factors_load(edit->config, edit->acl, userid, atl_request_arena(edit->request));
}

void config_factors_end_change(struct config_edit *edit, const char *userid,
                               const Atoll__Access__V1__StoredFactors *factors)
{
    struct atl_user *entry = atl_acl_add_user(edit->acl, userid);
    if (!config_keys_require_factor(entry->keys))
        entry->keys = factors->n_factor > 0 ? CONFIG_KEYS_PRESENT : "";
    config_edit_users(edit);
    config_factors_store(edit, userid, factors);
}

void config_factors_confirm(struct config_service *config, struct atl_request *request, const char *password,
                            void (*then)(void *user), void *user)
{
    const char *caller = atl_request_principal(request)->user;
    const struct atl_objects realms = config_current_realms(config, atl_request_arena(request));
    const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, strrchr(caller, '@') + 1);
    if (strcmp(caller, "root@pam") == 0 || (realm != NULL && config_realm_is_openid(realm)))
        then(user);
    else if (password == NULL)
        config_refuse(request, ATL_E_INVALID, "password",
                      ATL_CODED("password-required", "is required: give your current password"));
    else
        config_password_confirm(config, request, "password", password, then, user);
}

struct change_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const char *userid;
    const char *id;                                       /* NULL: all factors */
    const Atoll__Access__V1__UpdateFactorRequest *update; /* NULL: remove */
};

/* Users cannot lock themselves out. An administrator can, to replace a lost device. */
static bool check_still_possible(struct config_edit *edit, const char *userid,
                                 const Atoll__Access__V1__StoredFactors *factors)
{
    const struct atl_principal *caller = atl_request_principal(edit->request);
    const struct atl_user *entry = atl_acl_user(edit->acl, userid);
    bool is_required = (entry != NULL && config_keys_require_factor(entry->keys)) ||
                       config_factor_of_realm(edit->config, userid, atl_request_arena(edit->request)) != NULL;
    if (!is_required || config_factors_usable(factors, NULL))
        return true;
    if (caller->session != 0 && strcmp(caller->user, userid) == 0) {
        config_refuse(edit->request, ATL_E_STATE, "id",
                      ATL_CODED("last-factor", "you need a second factor to log in; add another one first"));
        return false;
    }
    atl_request_warn(
        edit->request,
        ATL_CODED("needs-factor-now", "%s needs a second factor and cannot log in now; create recovery keys"),
        userid);
    return true;
}

static bool change_factors(struct config_edit *edit, const void *params)
{
    const struct change_op *op = params;
    Atoll__Access__V1__StoredFactors *factors = config_factors_begin_change(edit, op->userid);
    if (factors == NULL)
        return false;
    Atoll__Access__V1__StoredFactor *factor =
        op->id != NULL ? need_factor(edit->request, factors, op->id) : NULL;
    if (op->id != NULL && factor == NULL)
        return false;
    if (factor == NULL) {
        factors->n_factor = 0;
    } else if (op->update == NULL) {
        config_factors_remove(factors, op->id);
    } else {
        if (op->update->description != NULL)
            factor->info->description = op->update->description;
        if (op->update->has_enable)
            pb_access_factor_set_enable(factor->info, op->update->enable);
    }
    if (!check_still_possible(edit, op->userid, factors))
        return false;
    config_factors_end_change(edit, op->userid, factors);
    config_edit_finish(edit);
    return true;
}

static void on_confirmed(void *user)
{
    const struct change_op *op = user;
    config_edit_run(op->config, op->request, change_factors, op);
}

static void start_change(struct change_op op, const char *password)
{
    config_factors_confirm(op.config, op.request, password, on_confirmed,
                           atl_arena_copy(atl_request_arena(op.request), &op, sizeof op));
}

static void handle_update(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__UpdateFactorRequest *params)
{
    start_change((struct change_op){config, request, params->userid, params->id, params}, params->password);
}

static void handle_delete(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__DeleteFactorRequest *params)
{
    start_change((struct change_op){config, request, params->userid, params->id, NULL}, params->password);
}

static void handle_delete_all(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__DeleteFactorsRequest *params)
{
    start_change((struct change_op){config, request, params->userid, params->id, NULL}, params->password);
}

static bool unlock_factors(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__UserFactorsRequest *params = input;
    Atoll__Access__V1__StoredFactors *factors = config_factors_begin_change(edit, params->userid);
    if (factors == NULL)
        return false;
    auto reply = pb_access_unlock_factors_reply_new(edit->acl->arena);
    pb_access_unlock_factors_reply_set_was_locked(reply,
                                                  config_factors_unlock(factors, atl_clock_wall_seconds()));
    if (factors->n_factor > 0)
        config_factors_store(edit, params->userid, factors);
    config_edit_reply(edit, &reply->base);
    return true;
}

static void handle_unlock(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__UserFactorsRequest *in)
{
    config_edit_run(config, request, unlock_factors, &in->base);
}

ATL_HANDLERS(access_v1_Factors, struct config_service, .ListAllFactors = handle_list_all,
             .ListFactors = handle_list, .GetFactor = handle_get, .AddFactor_try = config_handle_add_factor,
             .UpdateFactor = handle_update, .DeleteFactor = handle_delete, .DeleteFactors = handle_delete_all,
             .GetFactorTypes = handle_types, .UnlockFactors = handle_unlock);

void config_serve_factors(struct config_service *config)
{
    ATL_SERVE(config->bus, access_v1_Factors, config);
}
