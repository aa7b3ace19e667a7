/* /access/domains: domains.cfg and the secrets in priv/realm/. */
#include "identity/rpc_realms.h"

#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/access/v1/realms.msg.h"
#include "bus/handlers.h"
#include "core/identity/sync_jobs.h"
#include "identity/factor_files.h"
#include "identity/helper.h"
#include "pure/digest.h"
#include "pure/url.h"

/* --- showing --- */

void config_handle_list_domains(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__ListDomainsRequest *in)
{
    (void)in;
    struct atl_arena *arena = atl_request_arena(request);
    (void)config_store_tree(config->store);
    const struct config_sections realms = config_current_realms(config, arena);
    struct atl_list names = {0};
    for (size_t i = 0; i < realms.count; i++)
        if (config_realms_at(&realms, i) != NULL)
            atl_list_add(&names, realms.items[i].name, arena);
    Atoll__Access__V1__ListDomainsReply reply = pb_access_list_domains_reply();
    for (size_t i = 0; i < names.count; i++) {
        const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, names.items[i]);
        Atoll__Access__V1__DomainsRow *row = pb_access_domains_row_new(arena);
        row->realm = realm->realm;
        row->type = realm->type;
        row->comment = realm->settings->comment;
        /* This list is public, and the setting may hold a key. */
        row->tfa = config_realm_factor_type(realm->settings->tfa, arena);
        if (realm->settings->has_default_)
            pb_access_domains_row_set_default(row, realm->settings->default_);
        pb_access_list_domains_reply_add_entry(&reply, arena, NULL, row);
    }
    atl_request_reply(request, &reply.base);
}

enum atl_code config_handle_get_domain(struct config_service *config, struct atl_request *request,
                                       const Atoll__Access__V1__GetDomainRequest *params,
                                       struct atl_error *err)
{
    (void)config_store_tree(config->store);
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_DOMAINS, &size);
    struct atl_warnings warnings = {.arena = atl_request_arena(request), .file = CONFIG_DOMAINS};
    const struct config_sections realms = config_realms_read(text, size, warnings.arena, &warnings);
    for (size_t i = 0; i < warnings.count; i++)
        atl_request_warn(request, "%s", warnings.items[i].text);
    const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, params->realm);
    if (realm == NULL)
        return atl_fail(err, ATL_E_ABSENT, "realm", "domain '%s' does not exist", params->realm);
    char digest[ATL_DIGEST_SIZE];
    atl_digest(text, size, digest);
    Atoll__Access__V1__GetDomainReply reply = pb_access_get_domain_reply();
    reply.type = realm->type;
    reply.comment = realm->settings->comment;
    reply.tfa = realm->settings->tfa;
    reply.has_default_ = realm->settings->has_default_;
    reply.default_ = realm->settings->default_;
    reply.digest = digest;
    reply.server = realm->settings->server;
    reply.server->client_key = NULL;
    if (atl_authorizer_require(config->authorizer, atl_request_principal(request), "/access/realm",
                               (const char *const[]){"Realm.Allocate", NULL}, NULL) != ATL_OK)
        reply.server->issuer_url = atl_url_mask_password(reply.server->issuer_url, warnings.arena);
    return atl_request_reply(request, &reply.base);
}

/* --- adding, changing and testing --- */

struct realm_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const ProtobufCMessage *input;
    const char *name;
    const char *type; /* of a new realm; NULL: it exists */
    const char *password;
    const char *digest;
};

struct draft {
    struct config_sections realms;
    Atoll__Access__V1__Realm *realm;
    const char *secret; /* NULL: unchanged; "": removed */
};

/* The stored secret goes only to the servers for which it was given. */
static enum atl_code check_server_change(const struct realm_op *op, const struct draft *draft,
                                         const char *secret_name, struct atl_error *err)
{
    static const char *const names[] = {"server1", "server2", "port", "issuer-url"};
    const struct atl_message *table = &atl_msg_access_v1_ServerSettings;
    struct atl_arena *arena = draft->realms.arena;
    struct config_sections stored = config_current_realms(op->config, arena);
    Atoll__Access__V1__Realm *former = config_realms_find(&stored, op->name);
    if (config_helper_request(op->config, "", former, arena)->secret == NULL)
        return ATL_OK;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        const char *before = atl_message_text(table, &former->settings->server->base, names[i], arena);
        const char *after = atl_message_text(table, &draft->realm->settings->server->base, names[i], arena);
        if (after != NULL && (before == NULL || strcmp(before, after) != 0))
            return atl_fail(err, ATL_E_INVALID, secret_name, "give it again to change %s", names[i]);
    }
    return ATL_OK;
}

/* Applies the request to a copy of the file. The client key moves out of it. */
static enum atl_code draft_realm(const struct realm_op *op, struct draft *draft, struct atl_error *err)
{
    const struct atl_message *table = atl_request_rpc(op->request)->input;
    size_t size = 0;
    const char *text = config_text_ahead(op->config, CONFIG_DOMAINS, &size);
    char digest[ATL_DIGEST_SIZE];
    atl_digest(text, size, digest);
    draft->realms = config_realms_read(text, size, atl_request_arena(op->request), NULL);
    ATL_TRY(atl_digest_check(digest, op->digest, err));
    if (op->type != NULL)
        ATL_TRY(config_realms_add(&draft->realms, op->name, op->type, err));
    ATL_TRY(config_realms_change(&draft->realms, op->name, table, op->input, err));
    if (op->password != NULL && strpbrk(op->password, "\r\n") != NULL)
        return atl_fail(err, ATL_E_INVALID, "password", "must not contain a line break");
    draft->realm = config_realms_find(&draft->realms, op->name);
    const char *secret_name = config_realm_is_openid(draft->realm) ? "client-key" : "password";
    char *key = ATL_STEAL(draft->realm->settings->server->client_key);
    draft->secret = op->password ?: key;
    if (draft->secret == NULL && (op->type != NULL || atl_message_given(table, op->input, secret_name) ||
                                  atl_message_lists(table, op->input, secret_name)))
        draft->secret = "";
    return draft->secret == NULL ? check_server_change(op, draft, secret_name, err) : ATL_OK;
}

static Atoll__Access__V1__HelperRequest *call_for(const struct realm_op *op, const struct draft *draft,
                                                  const char *directory_job)
{
    Atoll__Access__V1__HelperRequest *call = config_helper_request(
        op->config, config_realm_is_openid(draft->realm) ? "openid-discover" : directory_job, draft->realm,
        draft->realms.arena);
    if (draft->secret != NULL)
        pb_access_helper_request_set_secret(call, draft->secret);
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
        config_refuse(edit->request, ATL_E_INVALID, "tfa",
                      "you could not log in any more; add a second factor first");
        return false;
    }
    size_t count = 0;
    for (size_t i = 0; i < edit->acl->user_count; i++)
        count += edit->acl->users[i].keys[0] == '\0' &&
                 strcmp(strrchr(edit->acl->users[i].id, '@') + 1, op->name) == 0;
    if (count > 0)
        atl_request_warn(edit->request,
                         "users of the realm who cannot log in until they have a second factor: %zu", count);
    return true;
}

static bool finish_realms(struct config_edit *edit, const struct config_sections *realms, const char *name,
                          const char *secret)
{
    const char *path = config_realm_secret_path(name, realms->arena);
    struct atl_buf text = {0};
    struct atl_error error;
    if (config_sections_write(realms, CONFIG_DOMAINS, &text, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_edit_file(edit, CONFIG_DOMAINS, &text);
    if (secret != NULL && secret[0] != '\0') {
        struct atl_buf line = {0};
        atl_buf_printf(&line, "%s\n", secret);
        config_edit_file(edit, path, &line);
    } else if (secret != NULL) {
        config_edit_delete(edit, path);
    }
    config_edit_finish(edit);
    return true;
}

static bool store_realm(struct config_edit *edit, const void *params)
{
    const struct realm_op *op = params;
    struct draft draft = {0};
    struct atl_error error;
    if (draft_realm(op, &draft, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    return check_enforcement(edit, op, &draft) && finish_realms(edit, &draft.realms, op->name, draft.secret);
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
    save_realm((struct realm_op){config, request, &params->base, params->realm, params->type,
                                 params->password, NULL},
               params->check_connection);
}

static void handle_update(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__UpdateDomainRequest *params)
{
    save_realm((struct realm_op){config, request, &params->base, params->realm, NULL, params->password,
                                 params->digest},
               params->check_connection);
}

static enum atl_code handle_test(struct config_service *config, struct atl_request *request,
                                 const Atoll__Access__V1__TestDomainRequest *params, struct atl_error *err)
{
    const struct realm_op op = {config,       request,          &params->base, params->realm,
                                params->type, params->password, NULL};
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

/* --- removing --- */

static const char *job_of_realm(const struct config_service *config, const char *name,
                                struct atl_arena *arena)
{
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_JOBS, &size);
    const struct config_sections jobs = config_sync_jobs_read(text, size, arena);
    for (size_t i = 0; i < jobs.count; i++) {
        const Atoll__Access__V1__SyncJob *job = config_sync_job_of(&jobs.items[i], arena);
        if (job != NULL && job->realm != NULL && strcmp(job->realm, name) == 0)
            return job->id;
    }
    return NULL;
}

static bool delete_realm(struct config_edit *edit, const void *input)
{
    const char *name = ((const Atoll__Access__V1__DeleteDomainRequest *)input)->realm;
    struct config_sections realms = config_current_realms(edit->config, atl_request_arena(edit->request));
    struct atl_section *section = config_sections_find(&realms, name);
    const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, name);
    const char *job = job_of_realm(edit->config, name, realms.arena);
    if (section == NULL) {
        config_refuse(edit->request, ATL_E_ABSENT, "realm", "domain '%s' does not exist", name);
    } else if (realm != NULL && config_realm_is_builtin(realm)) {
        config_refuse(edit->request, ATL_E_INVALID, "realm", "a built-in realm cannot be removed");
    } else if (job != NULL) {
        config_refuse(edit->request, ATL_E_STATE, "realm",
                      "the job '%s' synchronises the realm; remove it first", job);
    } else {
        config_sections_remove(&realms, section);
        return finish_realms(edit, &realms, name, "");
    }
    return false;
}

static void handle_delete(struct config_service *config, struct atl_request *request,
                          const Atoll__Access__V1__DeleteDomainRequest *in)
{
    config_edit_run(config, request, delete_realm, &in->base);
}

ATL_HANDLERS(access_v1_Realms, struct config_service, .CreateDomain = handle_create,
             .UpdateDomain = handle_update, .DeleteDomain = handle_delete, .TestDomain_try = handle_test,
             .SyncDomain_try = config_handle_sync, .PreviewSync_try = config_handle_preview_sync,
             .ApplySync = config_handle_apply_sync, .ListSyncJobs = config_handle_list_sync_jobs,
             .GetSyncJob = config_handle_get_sync_job, .CreateSyncJob = config_handle_create_sync_job,
             .UpdateSyncJob = config_handle_update_sync_job, .DeleteSyncJob = config_handle_delete_sync_job);

void config_serve_realms(struct config_service *config)
{
    ATL_SERVE(config->bus, access_v1_Realms, config);
}
