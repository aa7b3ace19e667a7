/* /access/openid: logging in through a provider. */
#include <string.h>

#include "atoll/access/v1/openid.msg.h"
#include "bus/handlers.h"
#include "core/identity/openid.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "identity/login.h"
#include "identity/rpc_users.h"
#include "io/log.h"
#include "tree/file_edit.h"

struct openid_op { /* lives as long as the request */
    struct config_login login;
    struct config_openid openid;
    Atoll__Access__V1__Realm *realm;
    struct config_openid_account account;
};

static struct openid_op *new_op(struct config_service *config, struct atl_request *request)
{
    struct openid_op *op = atl_arena_new(atl_request_arena(request), struct openid_op);
    op->login = (struct config_login){.config = config, .request = request, .user = ""};
    (void)config_store_tree(config->store);
    return op;
}

/* Returns NULL if it has refused the request. */
static Atoll__Access__V1__HelperRequest *find_provider(struct openid_op *op, const char *job)
{
    const struct atl_objects realms = config_current_realms(op->login.config, op->openid.arena);
    op->realm = config_realms_find(&realms, op->openid.realm);
    if (op->realm != NULL && config_realm_is_openid(op->realm))
        return config_helper_request(op->login.config, job, op->realm, op->openid.arena);
    config_refuse(op->login.request, ATL_E_INVALID, "realm", "'%s' is not an OpenID realm", op->openid.realm);
    return NULL;
}

static void on_discovered(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                          void *user)
{
    const struct openid_op *op = user;
    if (reply == NULL) {
        config_refuse(op->login.request, ATL_E_UNAVAILABLE, NULL, "%s", error->text);
        return;
    }
    auto output = pb_access_openid_url_reply();
    output.url = config_openid_url(&op->openid, op->realm->settings->server, reply->authorization_endpoint);
    (void)atl_request_reply(op->login.request, &output.base);
}

static void handle_url(struct config_service *config, struct atl_request *request,
                       const Atoll__Access__V1__OpenidUrlRequest *params)
{
    struct openid_op *op = new_op(config, request);
    const struct config_signer signer =
        config_identity_signer(op->login.config->identity, atl_request_arena(request));
    op->openid =
        config_openid_begin(&signer, params->realm, params->redirect_url, config_new_nonce(signer.arena));
    const Atoll__Access__V1__HelperRequest *call = find_provider(op, "openid-discover");
    if (call != NULL)
        config_helper_call(config, request, call, on_discovered, op);
}

static void log_skipped_groups(const struct openid_op *op, const struct atl_acl *acl)
{
    struct atl_arena *arena = op->openid.arena;
    const struct atl_objects realms = config_current_realms(op->login.config, arena);
    const struct atl_list skipped = config_openid_skipped_groups(&op->account, &realms, acl, arena);
    if (op->account.groups_problem != NULL)
        atl_log(ATL_WARNING, "groups-skipped", "%s joins no group: %s", op->login.user,
                op->account.groups_problem);
    if (skipped.count > 0)
        atl_log(ATL_INFO, "groups-skipped",
                "%s does not join %zu groups that do not exist or have no valid id: %.500s", op->login.user,
                skipped.count, atl_list_to_text(&skipped, arena));
}

static void continue_login(struct openid_op *op)
{
    const struct atl_acl *acl = atl_authorizer_acl(op->login.config->authorizer);
    op->login.stamp = atl_acl_stamp(acl, op->login.user);
    log_skipped_groups(op, acl);
    if (atl_acl_user(acl, op->login.user) != NULL)
        config_login_continue(&op->login);
    else
        config_login_explain(&op->login, atl_arena_format(op->openid.arena,
                                                          "an administrator must create the user %s first",
                                                          op->login.user));
}

static void on_account_stored(const struct config_store_result *result, void *user)
{
    struct openid_op *op = user;
    if (result->code != ATL_OK)
        config_login_fail(&op->login, &result->error);
    else
        continue_login(op);
}

static bool store_account(struct config_edit *edit, const void *params)
{
    struct openid_op *op = *(struct openid_op *const *)params;
    const struct atl_objects realms = config_current_realms(edit->config, op->openid.arena);
    if (!config_openid_apply(&op->account, &realms, config_new_stamp(), edit->acl)) {
        continue_login(op);
        return false;
    }
    config_edit_users(edit);
    config_edit_commit(edit, on_account_stored, op);
    return true;
}

static void on_redeemed(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                        void *user)
{
    struct openid_op *op = user;
    struct atl_error cause = *error;
    if (reply != NULL)
        cause.code =
            config_openid_read_account(&op->openid, op->realm->settings->server, reply, &op->account, &cause);
    if (cause.code == ATL_E_UNAVAILABLE) {
        config_login_fail(&op->login, &cause);
    } else if (cause.code != ATL_OK) {
        config_login_explain(&op->login, cause.text);
    } else {
        op->login.user = op->account.user;
        config_edit_run(op->login.config, op->login.request, store_account,
                        atl_arena_copy(op->openid.arena, &op, sizeof(struct openid_op *)));
    }
}

static void handle_login(struct config_service *config, struct atl_request *request,
                         const Atoll__Access__V1__OpenidLoginRequest *params)
{
    struct openid_op *op = new_op(config, request);
    const struct config_signer signer =
        config_identity_signer(op->login.config->identity, atl_request_arena(request));
    op->login.begins_session = params->session;
    if (!config_openid_resume(&signer, params->state, params->redirect_url, &op->openid)) {
        config_login_explain(&op->login,
                             "the state has expired, or is not for this redirect-url; log in again");
        return;
    }
    Atoll__Access__V1__HelperRequest *call = find_provider(op, "openid-login");
    if (call == NULL)
        return;
    call->code = params->code;
    call->redirect_url = params->redirect_url;
    call->verifier = atl_arena_strdup(signer.arena, op->openid.verifier);
    config_helper_call(config, request, call, on_redeemed, op);
}

ATL_HANDLERS(access_v1_Openid, struct config_service, .OpenidUrl = handle_url, .OpenidLogin = handle_login);

void config_serve_openid(struct config_service *config)
{
    ATL_SERVE(config->bus, access_v1_Openid, config);
}
