/* /access/domains: domains.cfg and the secrets in priv/realm/. */
#include "identity/rpc_realms.h"

#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/access/v1/realms.msg.h"
#include "bus/handlers.h"
#include "identity/factor_files.h"
#include "identity/helper.h"
#include "pure/formats/url.h"
#include "tree/objects.h"

/* --- showing --- */

void config_handle_list_domains(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__ListDomainsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    (void)config_store_tree(config->store);
    const struct atl_objects realms = config_current_realms(config, arena);
    struct atl_list names = {0};
    for (size_t i = 0; i < realms.count; i++)
        if (config_realms_at(&realms, i) != NULL)
            atl_list_add(&names, realms.items[i].name, arena);
    auto reply = pb_access_list_domains_reply();
    for (size_t i = 0; i < names.count; i++) {
        const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, names.items[i]);
        auto row = pb_access_domains_row_new(arena);
        row->realm = realm->realm;
        row->type = realm->type;
        row->comment = realm->settings->comment;
        /* This list is public, and the setting may hold a key. */
        row->tfa = config_realm_factor_type(realm->settings->tfa, arena);
        if (realm->settings->has_default_)
            pb_access_domains_row_set_default(row, realm->settings->default_);
        pb_access_list_domains_reply_add_entry(&reply, arena, NULL, row);
    }
    (void)atl_request_reply(request, &reply.base);
}

enum atl_code config_handle_get_domain(struct config_service *config, struct atl_request *request,
                                       const Atoll__Access__V1__GetDomainRequest *params,
                                       struct atl_error *err)
{
    (void)config_store_tree(config->store);
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_DOMAINS, &size);
    struct atl_warnings warnings = {.arena = atl_request_arena(request), .file = CONFIG_DOMAINS};
    const struct atl_objects realms = config_realms_read(text, size, warnings.arena, &warnings);
    for (size_t i = 0; i < warnings.count; i++)
        atl_request_warn(request, "%s", warnings.items[i].text);
    const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, params->realm);
    if (realm == NULL)
        return atl_fail(err, ATL_E_ABSENT, "realm", ATL_CODED("no-such-realm", "domain '%s' does not exist"),
                        params->realm);
    auto reply = pb_access_get_domain_reply();
    reply.type = realm->type;
    reply.comment = realm->settings->comment;
    reply.tfa = realm->settings->tfa;
    reply.has_default_ = realm->settings->has_default_;
    reply.default_ = realm->settings->default_;
    reply.digest = atl_arena_strdup(warnings.arena, realms.digest);
    reply.server = realm->settings->server;
    reply.server->client_key = NULL;
    if (atl_authorizer_require(config->authorizer, atl_request_principal(request), "/access/realm",
                               (const char *const[]){"Realm.Allocate", NULL}, NULL) != ATL_OK)
        reply.server->issuer_url = atl_url_mask_password(reply.server->issuer_url, warnings.arena);
    return atl_request_reply(request, &reply.base);
}

/* --- adding, changing, testing and removing --- */

struct realm_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const ProtobufCMessage *input;
    const char *name;
    enum atl_verb verb; /* ATL_POST for a new realm */
};

struct draft {
    struct atl_objects realms;
    struct atl_change change;
    Atoll__Access__V1__Realm *realm;
};

/* The stored secret goes only to the servers for which it was given. */
static enum atl_code check_server_change(const struct realm_op *op, const struct draft *draft,
                                         const char *secret_name, struct atl_error *err)
{
    static const char *const names[] = {"server1", "server2", "port", "issuer-url"};
    const struct atl_message *table = &atl_msg_access_v1_ServerSettings;
    struct atl_arena *arena = draft->realms.arena;
    struct atl_objects stored = config_current_realms(op->config, arena);
    Atoll__Access__V1__Realm *former = config_realms_find(&stored, op->name);
    if (config_helper_request(op->config, "", former, arena)->secret == NULL)
        return ATL_OK;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        const char *before = atl_message_text(table, &former->settings->server->base, names[i], arena);
        const char *after = atl_message_text(table, &draft->realm->settings->server->base, names[i], arena);
        if (after != NULL && (before == NULL || strcmp(before, after) != 0))
            return atl_fail(err, ATL_E_INVALID, secret_name,
                            ATL_CODED("secret-again", "give it again to change %s"), names[i]);
    }
    return ATL_OK;
}

/* Applies the request to a copy of the file. */
static enum atl_code draft_realm(const struct realm_op *op, struct draft *draft, struct atl_error *err)
{
    draft->realms = config_current_realms(op->config, atl_request_arena(op->request));
    draft->change = config_change_of(op->request, op->input);
    draft->change.verb = op->verb;
    if (op->verb == ATL_DELETE && atl_object_is_builtin(ATL_OBJECT_REALM, op->name))
        return atl_fail(err, ATL_E_INVALID, "realm",
                        ATL_CODED("realm-built-in", "a built-in realm cannot be removed"));
    ATL_TRY(atl_objects_change(&draft->realms, &draft->change, err));

    draft->realm = draft->change.after;
    if (draft->realm == NULL || draft->change.secret != NULL)
        return ATL_OK;
    return check_server_change(op, draft, config_realm_is_openid(draft->realm) ? "client-key" : "password",
                               err);
}

static Atoll__Access__V1__HelperRequest *call_for(const struct realm_op *op, const struct draft *draft,
                                                  const char *directory_job)
{
    Atoll__Access__V1__HelperRequest *call = config_helper_request(
        op->config, config_realm_is_openid(draft->realm) ? "openid-discover" : directory_job, draft->realm,
        draft->realms.arena);
    if (draft->change.secret != NULL)
        pb_access_helper_request_set_secret(call, draft->change.secret);
    return call;
}

/* A new duty to have a second factor must not lock out the caller. */
static bool check_enforcement(struct config_edit *edit, const struct realm_op *op, const struct draft *draft)
{
    const struct atl_principal *caller = atl_request_principal(edit->request);
    struct atl_arena *arena = draft->realms.arena;
    if (draft->realm->settings->tfa == NULL ||
        config_factor_of_realm(edit->config, atl_arena_format(arena, "@%s", op->name), arena) != NULL)
        return true;
    if (caller->session != 0 && strcmp(strrchr(caller->user, '@') + 1, op->name) == 0 &&
        !config_factors_usable(config_factors_load(edit->config, edit->acl, caller->user, arena), NULL)) {
        config_refuse(
            edit->request, ATL_E_INVALID, "tfa",
            ATL_CODED("would-need-factor", "you could not log in any more; add a second factor first"));
        return false;
    }
    size_t count = 0;
    for (size_t i = 0; i < edit->acl->user_count; i++)
        count += edit->acl->users[i].keys[0] == '\0' &&
                 strcmp(strrchr(edit->acl->users[i].id, '@') + 1, op->name) == 0;
    if (count > 0)
        atl_request_warn(
            edit->request,
            ATL_CODED("users-need-factor",
                      "users of the realm who cannot log in until they have a second factor: %zu"),
            count);
    return true;
}

static bool store_realm(struct config_edit *edit, const void *params)
{
    const struct realm_op *op = params;
    struct draft draft = {0};
    struct atl_error error;
    if (draft_realm(op, &draft, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    if (draft.realm != NULL && !atl_object_is_builtin(ATL_OBJECT_REALM, op->name) &&
        !config_edit_may_set_login(edit, op->name))
        return false;
    if (draft.realm != NULL && !check_enforcement(edit, op, &draft))
        return false;

    config_edit_objects(edit, &draft.realms, &draft.change);
    if (op->verb == ATL_DELETE && config_remove_realm_users(edit, (const void *)op->input, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_edit_finish(edit);
    return true;
}

static void on_connected(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                         void *user)
{
    const struct realm_op *op = user;
    if (reply == NULL)
        atl_request_fail(op->request, error, NULL);
    else
        config_edit_run(op->config, op->request, store_realm, op);
}

static void save_realm(struct realm_op given, bool checks_connection)
{
    struct realm_op *op = atl_arena_copy(atl_request_arena(given.request), &given, sizeof given);
    struct draft draft = {0};
    struct atl_error error;
    if (checks_connection && draft_realm(op, &draft, &error) != ATL_OK)
        atl_request_fail(op->request, &error, NULL);
    else if (checks_connection && !config_realm_is_builtin(draft.realm))
        config_helper_call(op->config, op->request, call_for(op, &draft, "ldap-check"), on_connected, op);
    else
        config_edit_run(op->config, op->request, store_realm, op);
}

static void handle_create(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__CreateDomainRequest *params)
{
    save_realm((struct realm_op){config, request, &params->base, params->realm, ATL_POST},
               params->check_connection);
}

static void handle_update(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__UpdateDomainRequest *params)
{
    save_realm((struct realm_op){config, request, &params->base, params->realm, ATL_PUT},
               params->check_connection);
}

static enum atl_code handle_test(struct config_service *config, struct atl_request *request,
                                 const Atoll__Access__V1__TestDomainRequest *params, struct atl_error *err)
{
    const struct realm_op op = {config, request, &params->base, params->realm,
                                params->type != NULL ? ATL_POST : ATL_PUT};
    Atoll__Access__V1__SyncOptions *options = pb_access_sync_options_new(atl_request_arena(request));
    struct draft draft = {0};
    pb_access_sync_options_set_scope(options, "both");
    pb_access_sync_options_set_remove_vanished(options, "none");
    ATL_TRY(draft_realm(&op, &draft, err));
    if (config_realm_is_builtin(draft.realm))
        return atl_fail(err, ATL_E_INVALID, "realm", "a built-in realm has no server to test");
    else
        config_sync_preview(config, request, call_for(&op, &draft, "ldap-list"), options);
    return ATL_OK;
}

static void handle_delete(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__DeleteDomainRequest *in)
{
    save_realm((struct realm_op){config, request, &in->base, in->realm, ATL_DELETE}, false);
}

ATL_HANDLERS(access_v1_Realms, struct config_service, .CreateDomain = handle_create,
             .UpdateDomain = handle_update, .DeleteDomain = handle_delete,
             .DeleteDomainPreview = handle_delete, .TestDomain_try = handle_test,
             .SyncDomain_try = config_handle_sync, .PreviewSync_try = config_handle_preview_sync,
             .ApplySync = config_handle_apply_sync, .ListSyncJobs_any = config_handle_sync_jobs,
             .GetSyncJob_any = config_handle_sync_jobs, .CreateSyncJob_any = config_handle_sync_jobs,
             .UpdateSyncJob_any = config_handle_sync_jobs, .DeleteSyncJob_any = config_handle_sync_jobs);

void config_serve_realms(struct config_service *config)
{
    ATL_SERVE(config->bus, access_v1_Realms, config);
}
