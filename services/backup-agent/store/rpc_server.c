/* The service StoreServer: the calls of atoll-backup-store to the agent. */
#include <string.h>
#include <unistd.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "atoll/store/v1/identity.msg.h"
#include "bus/handlers.h"
#include "core/store/rights.h"
#include "pure/access/assertion.h"
#include "store/stores.h"

constexpr atl_ns CACHE_STEP = 10 * ATL_MS;

constexpr int CACHE_STEPS_MAX = 1000;

struct login_op { /* lives as long as the request */
    struct backup_stores *stores;
    struct atl_request *request;
    int pid;
    const char *user; /* that logs in with a password */
    const char *password;
    ProtobufCBinaryData assertion;
    struct atl_revision revision; /* of the tree that accepted the credentials */
    unsigned int steps;
};

static void add_stores(Atoll__Datastore__V1__Admission *reply, const Atoll__Datastore__V1__StoresFile *file,
                       struct atl_subject *subject, struct atl_arena *arena)
{
    size_t capacity = 0;
    for (size_t i = 0; i < file->n_stores; i++) {
        auto admitted = pb_datastore_admitted_store_new(arena);
        admitted->store = file->stores[i];
        if (!backup_rights_collect(subject, admitted, arena))
            continue;
        for (size_t k = 0; k < file->n_syncs; k++)
            if (strcmp(file->syncs[k]->store, admitted->store->store) == 0)
                pb_datastore_admitted_store_add_sync(admitted, arena, NULL, file->syncs[k]);
        pb_datastore_admission_add_store(reply, arena, &capacity, admitted);
    }
}

/* config-store has signed the assertion, and only this agent and its helper have held it since. */
static enum atl_code identify(const struct login_op *op, struct atl_subject *ret_subject,
                              struct atl_error *err)
{
    const struct atl_authorizer *authorizer = op->stores->agent->authorizer;
    struct atl_arena *arena = atl_request_arena(op->request);
    struct atl_assertion claims;
    ATL_TRY(atl_assertion_read(op->assertion.data, op->assertion.len, arena, &claims, err));
    if (atl_authorizer_is_logged_out(authorizer, claims.session))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the session has ended with a logout");
    return backup_rights_identify(atl_authorizer_acl(authorizer), &claims, atl_clock_wall_seconds(), arena,
                                  ret_subject, err);
}

static void reply_admission(const struct login_op *op)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const char *node = atl_arena_format(arena, "/nodes/%s", op->stores->agent->node);
    struct atl_subject subject = {0};
    struct atl_error error = {0};
    if (identify(op, &subject, &error) != ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    auto reply = pb_datastore_admission();
    pb_datastore_admission_set_user(&reply, subject.token ?: subject.user);
    pb_datastore_admission_set_assertion(&reply, op->assertion.data, op->assertion.len);
    pb_datastore_admission_set_audits_node(
        &reply, atl_subject_may(&subject, node, 0, atl_priv_from_text("Sys.Audit")));
    reply.fingerprint = backup_listener_describe(op->stores, arena)->fingerprint;
    add_stores(&reply, op->stores->file, &subject, arena);
    if (reply.n_store > 0)
        backup_listener_trust(op->stores->listener, op->pid);
    (void)atl_request_reply(op->request, &reply.base);
}

/* Waits for our copy of user.cfg, so that a new or removed permission applies to the very next request. */
static void await_cache(struct atl_request *request, bool cancelled, void *user)
{
    struct login_op *op = user;
    struct atl_tree_cache *cache = op->stores->agent->tree_cache;
    struct atl_error error = {0};
    if (!cancelled && atl_tree_cache_ready(cache) &&
        (atl_tree_cache_frozen(cache) || atl_tree_cache_reach(cache, op->revision))) {
        reply_admission(op);
    } else if (!cancelled && op->steps++ < CACHE_STEPS_MAX) {
        atl_request_hold(request, CACHE_STEP, await_cache, op);
    } else {
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL,
                       "backup-agent has no current copy of the permissions");
        atl_request_fail(request, &error, NULL);
    }
}

static void on_authenticated(const struct atl_reply *reply, void *user)
{
    struct login_op *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    const Atoll__Store__V1__AuthenticateReply *output = (const void *)reply->output;
    op->assertion.data = atl_arena_alloc(atl_request_arena(op->request),
                                         protobuf_c_message_get_packed_size(&output->assertion->base));
    op->assertion.len = protobuf_c_message_pack(&output->assertion->base, op->assertion.data);
    op->revision = reply->revision;
    await_cache(op->request, false, op);
}

static struct login_op *new_op(struct backup_stores *stores, struct atl_request *request, int pid)
{
    struct login_op *op = atl_arena_new(atl_request_arena(request), struct login_op);
    *op = (struct login_op){.stores = stores, .request = request, .pid = pid};
    return op;
}

static void handle_admit(struct backup_stores *stores, struct atl_request *request,
                         const Atoll__Datastore__V1__AdmitRequest *params)
{
    struct login_op *op = new_op(stores, request, params->pid);
    auto question = pb_store_authenticate_request();
    question.token = params->token;
    question.ticket = params->ticket;
    question.csrf = params->csrf;
    pb_store_authenticate_request_set_write(&question, params->write);
    (void)atl_bus_call(op->stores->agent->bus, &atl_rpc_store_v1_Identity_Authenticate, &question.base,
                       &(const struct atl_call_options){.parent = request}, on_authenticated, op);
}

static void handle_readmit(struct backup_stores *stores, struct atl_request *request,
                           const Atoll__Datastore__V1__ReadmitRequest *params)
{
    struct login_op *op = new_op(stores, request, params->pid);
    struct atl_assertion claims;
    struct atl_error error = op->stores->file_error;
    op->assertion = params->assertion;
    if (error.code != ATL_OK || atl_assertion_read(op->assertion.data, op->assertion.len,
                                                   atl_request_arena(request), &claims, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    op->revision = (struct atl_revision){.epoch = claims.epoch, .number = claims.number};
    await_cache(request, false, op);
}

static void on_logged_in(const struct atl_reply *reply, void *user)
{
    const struct login_op *op = user;
    const Atoll__Access__V1__LoginReply *output = (const void *)reply->output;
    op->stores->logins--;
    if (reply->code != ATL_E_UNAUTHENTICATED && (reply->code != ATL_OK || !output->need_tfa))
        backup_listener_refund_login(op->stores->listener, op->pid, op->user);
    if (reply->code == ATL_OK || reply->code == ATL_E_UNAUTHENTICATED)
        backup_listener_note_login(op->stores->listener, op->pid, op->user,
                                   reply->code == ATL_OK && !output->need_tfa);
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    if (output->need_tfa) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_UNAUTHENTICATED, NULL,
                       "the user needs a second factor; use an API token");
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    auto ticket = pb_datastore_ticket();
    ticket.username = output->username;
    ticket.ticket = output->ticket;
    ticket.csrf = output->csrfpreventiontoken;
    (void)atl_request_reply(op->request, &ticket.base);
}

/* A login counts as failed while it is checked. So only a few run at once, and right ones never meet the
 * limit. */
static void begin_login(struct atl_request *request, bool cancelled, void *user)
{
    constexpr int LOGINS_MAX = 16;
    struct login_op *op = user;
    struct atl_error error = {0};
    if (cancelled || atl_request_remaining(request) <= 0) {
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "too many logins at once, try again");
        atl_request_fail(request, &error, NULL);
        return;
    }
    if (op->stores->logins >= LOGINS_MAX) {
        atl_request_hold(request, 20 * ATL_MS, begin_login, op);
        return;
    }
    if (!backup_listener_admit_login(op->stores->listener, op->pid, op->user)) {
        (void)atl_fail(&error, ATL_E_UNAUTHENTICATED, NULL, "too many failed logins; retry in a minute");
        atl_request_fail(request, &error, NULL);
        return;
    }
    auto login = pb_access_login_request();
    pb_access_login_request_set_username(&login, op->user);
    pb_access_login_request_set_password(&login, op->password);
    op->stores->logins++;
    (void)atl_bus_call(op->stores->agent->bus, &atl_rpc_access_v1_Access_Login, &login.base,
                       &(const struct atl_call_options){.parent = request}, on_logged_in, op);
}

static void handle_issue_ticket(struct backup_stores *stores, struct atl_request *request,
                                const Atoll__Datastore__V1__TicketRequest *params)
{
    struct login_op *op = new_op(stores, request, params->pid);
    op->user = params->username;
    op->password = params->password;
    begin_login(request, false, op);
}

/* A sync uses the account of the storage, so it needs the same privilege as a sync job. */
static enum atl_code check_sync(const struct backup_stores *stores,
                                const Atoll__Datastore__V1__StartJobRequest *params, struct atl_arena *arena,
                                struct atl_error *err)
{
    const char *path = atl_arena_format(arena, "/storage/%s", params->sync->remote);
    char *user = atl_arena_strdup(arena, params->user);
    char *token = atl_tokenid_valid(user) ? strrchr(user, '!') : NULL;
    struct atl_subject subject;
    if (token != NULL)
        *token++ = '\0';
    ATL_TRY(atl_subject_init(&subject, atl_authorizer_acl(stores->agent->authorizer), user, token,
                             atl_clock_wall_seconds(), arena, err));
    if ((atl_subject_granted(&subject, path).privs & atl_priv_from_text("Datastore.Allocate")) == 0)
        return atl_fail(err, ATL_E_DENIED, "remote", "permission check failed (%s, Datastore.Allocate)",
                        path);
    return backup_check_remote(stores, params->sync->remote, err);
}

static enum atl_code handle_start_job(struct backup_stores *stores, struct atl_request *request,
                                      const Atoll__Datastore__V1__StartJobRequest *params,
                                      struct atl_error *err)
{
    auto job = pb_datastore_job();
    if (params->sync != NULL && check_sync(stores, params, atl_request_arena(request), err) != ATL_OK)
        return err->code;
    job.store = backup_stores_need(stores->file, request, params->store);
    job.verify = params->verify;
    job.move = params->move;
    job.sync = params->sync;
    job.remote_store = params->remote_store;
    if (job.store != NULL)
        backup_job_reply(stores, request, params->user, &job);
    return ATL_OK;
}

static enum atl_code handle_add_store(struct backup_stores *stores, struct atl_request *request,
                                      const Atoll__Datastore__V1__Store *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    Atoll__Datastore__V1__Store store = *in;
    pb_datastore_store_set_changed(&store, atl_clock_wall_seconds());
    if (backup_is_read_only(&store)) { /* the creation has read the bucket */
        pb_datastore_store_set_refresh_time(&store, store.changed);
        pb_datastore_store_set_refresh_status(&store, "OK");
    }
    enum atl_code code = backup_check_new_store(draft, &store, err);
    if (code == ATL_OK)
        code = backup_listener_start(stores, draft->listen, err);
    pb_datastore_stores_file_add_stores(draft, arena, NULL, &store);
    if (code == ATL_OK)
        code = backup_stores_save(stores, draft, err);
    backup_listener_follow(stores);
    if (code != ATL_OK)
        return code;
    /* An earlier store may have had this name. */
    (void)unlink(atl_arena_format(arena, BACKUP_DAMAGE_FILE, stores->agent->program->state_dir, store.store));
    return atl_request_reply(request, &backup_listener_describe(stores, arena)->base);
}

ATL_HANDLERS(datastore_v1_StoreServer, struct backup_stores, .Admit = handle_admit, .Readmit = handle_readmit,
             .IssueTicket = handle_issue_ticket, .StartJob_try = handle_start_job,
             .AddStore_try = handle_add_store);

void backup_serve_store_server(struct backup_stores *stores)
{
    ATL_SERVE(stores->agent->bus, datastore_v1_StoreServer, stores);
}
