/* Starts and previews the synchronisation of a realm, and stores what its task has read. */
#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/factors.h"
#include "core/identity/sync.h"
#include "core/migrations/migrations.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "identity/rpc_realms.h"
#include "task/request.h"
#include "tree/file_edit.h"

enum atl_code config_sync_prepare(const struct config_service *config, const char *name,
                                  const Atoll__Access__V1__SyncOptions *options, struct atl_arena *arena,
                                  Atoll__Access__V1__SyncWork **ret_work, struct atl_error *err)
{
    const struct atl_objects realms = config_current_realms(config, arena);
    Atoll__Access__V1__Realm *realm = config_realms_find(&realms, name);
    if (realm == NULL)
        return atl_fail(err, ATL_E_ABSENT, "realm", ATL_CODED("no-such-realm", "domain '%s' does not exist"),
                        name);
    auto work = pb_access_sync_work_new(arena);
    ATL_TRY(config_sync_options(realm, options, arena, &work->options, err));
    work->helper = config_helper_request(config, "ldap-list", realm, arena);
    pb_access_helper_request_set_with_groups(work->helper, strcmp(work->options->scope, "users") != 0);
    *ret_work = work;
    return ATL_OK;
}

enum atl_code config_handle_sync(struct config_service *config, struct atl_request *request,
                                 const Atoll__Access__V1__SyncDomainRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Access__V1__SyncOptions options =
        params->options != NULL ? *params->options : pb_access_sync_options();
    Atoll__Access__V1__SyncWork *work = NULL;
    if (options.remove_vanished == NULL && (params->has_full || params->has_purge))
        options.remove_vanished = config_sync_older_options(params->full, params->purge, arena);
    ATL_TRY(config_sync_prepare(config, params->realm, &options, arena, &work, err));
    pb_access_sync_work_set_dry_run(work, params->dry_run);
    atl_task_reply(
        config_task_runner(config), request,
        (struct atl_task_start){.type = CONFIG_SYNC_TASK, .id = params->realm, .spec = &work->base});
    return ATL_OK;
}

/* --- previews --- */

struct preview_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    struct config_sync sync;
};

static void on_listed(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error, void *user)
{
    struct preview_op *op = user;
    if (reply == NULL) {
        atl_request_fail(op->request, error, NULL);
        return;
    }
    struct config_edit copy;
    config_edit_begin(&copy, op->config, op->request);
    const struct atl_objects realms = config_current_realms(op->config, copy.acl->arena);
    op->sync.realms = &realms;
    op->sync.listing = reply->listing ?: pb_access_listing_new(copy.acl->arena);
    Atoll__Access__V1__SyncReport *report = config_sync_apply(&op->sync, copy.acl);
    if (reply->listing == NULL) /* an OpenID provider lists nobody */
        report->incomplete = NULL;
    (void)atl_request_reply(op->request, &report->base);
}

void config_sync_preview(struct config_service *config, struct atl_request *request,
                         Atoll__Access__V1__HelperRequest *call, Atoll__Access__V1__SyncOptions *options)
{
    const struct preview_op op = {config, request, {.realm = call->realm, .options = options}};
    pb_access_helper_request_set_with_groups(call, strcmp(options->scope, "users") != 0);
    config_helper_call(config, request, call, on_listed,
                       atl_arena_copy(atl_request_arena(request), &op, sizeof op));
}

enum atl_code config_handle_preview_sync(struct config_service *config, struct atl_request *request,
                                         const Atoll__Access__V1__PreviewSyncRequest *params,
                                         struct atl_error *err)
{
    Atoll__Access__V1__SyncWork *work = NULL;
    ATL_TRY(
        config_sync_prepare(config, params->realm, params->options, atl_request_arena(request), &work, err));
    config_sync_preview(config, request, work->helper, work->options);
    return ATL_OK;
}

/* --- storing --- */

/* A file of factors that does not fit into the transaction stays, but no longer counts (see factors.h). */
static void remove_secrets(struct config_edit *edit, const struct atl_acl *before)
{
    struct atl_buf tokens = {0};
    size_t size = 0;
    const char *text = config_text_ahead(edit->config, CONFIG_TOKENS, &size);
    for (const char *line = text; *line != '\0'; line += strspn(line, "\n")) {
        size_t length = strcspn(line, "\n");
        const char *owner = atl_arena_strndup(edit->acl->arena, line, strcspn(line, "!\n"));
        if (atl_acl_user(before, owner) == NULL || atl_acl_user(edit->acl, owner) != NULL)
            atl_buf_printf(&tokens, "%.*s\n", (int)length, line);
        line += length;
    }
    if (tokens.length != size)
        config_edit_file(edit, CONFIG_TOKENS, &tokens);
    atl_buf_done(&tokens);
    for (size_t i = 0; i < before->user_count && edit->op_count < CONFIG_EDIT_FILES; i++)
        if (before->users[i].keys[0] != '\0' && atl_acl_user(edit->acl, before->users[i].id) == NULL)
            config_edit_delete(edit, config_factors_path(before->users[i].id, edit->acl->arena));
}

enum atl_code config_remove_realm_users(struct config_edit *edit,
                                        const Atoll__Access__V1__DeleteDomainRequest *in,
                                        struct atl_error *err)
{
    struct atl_arena *arena = edit->acl->arena;
    const size_t count = edit->acl->user_count;
    const struct atl_list holders = config_sync_list_holders(edit->acl, in->realm);
    if (holders.count > 0 && !in->force)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "realm '%s' is in use by %s%s, with permissions, tokens or second factors; give force "
            "to remove them too",
            in->realm, holders.items[0],
            holders.count > 1 ? atl_arena_format(arena, " and %zu more", holders.count - 1) : "");
    if (!config_sync_forget_realm(edit->acl, in->realm))
        return ATL_OK;

    config_edit_users(edit);
    remove_secrets(edit, atl_authorizer_acl(edit->config->authorizer));
    atl_list_add(
        &edit->notes,
        atl_arena_format(arena, "users that were removed with the realm: %zu", count - edit->acl->user_count),
        arena);
    return ATL_OK;
}

static bool apply_listing(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__ApplySyncRequest *params = input;
    const struct atl_objects realms = config_current_realms(edit->config, edit->acl->arena);
    struct config_sync sync = {.realms = &realms,
                               .realm = config_realms_find(&realms, params->realm),
                               .options = params->options,
                               .listing = params->listing,
                               .stamp = config_new_stamp()};
    if (sync.realm == NULL || !config_realm_is_directory(sync.realm)) {
        config_refuse(edit->request, ATL_E_ABSENT, "realm", "the realm '%s' was removed meanwhile",
                      params->realm);
        return false;
    }
    const uint32_t format = config_format_of(config_store_ahead(edit->config->store));
    sync.realm = config_realm_with_defaults(sync.realm, format, edit->acl->arena);
    const Atoll__Access__V1__SyncReport *report = config_sync_apply(&sync, edit->acl);
    if (params->dry_run || report->added + report->updated + report->removed + report->revoked == 0) {
        (void)atl_request_reply(edit->request, &report->base);
        return false;
    }
    edit->follows_directory = true;
    config_edit_users(edit);
    if (report->removed > 0)
        remove_secrets(edit, atl_authorizer_acl(edit->config->authorizer));
    config_edit_reply(edit, &report->base);
    return true;
}

void config_handle_apply_sync(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__ApplySyncRequest *in)
{
    config_edit_run(config, request, apply_listing, &in->base);
}
