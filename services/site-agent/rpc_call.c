/* Checks a user's request for a site, sends it in a thread, and filters the answer. */
#include <stdlib.h>
#include <sys/eventfd.h>

#include "agent.h"
#include "atoll/backup/v1/file_restore.atl.h"
#include "atoll/console/v1/console.atl.h"
#include "atoll/site/v1/view.msg.h"
#include "io/fs.h"
#include "link/stream.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "task/request.h"

constexpr atl_ns CALL_TIMEOUT = 80 * ATL_SECOND;
constexpr atl_ns LIST_TIMEOUT = 3 * ATL_SECOND; /* then the last state takes the place of the answer */

/* A silent site must leave threads for the others. */
constexpr int CALLS_OF_SITE_MAX = 32;
constexpr int STREAMS_MAX = 128;
constexpr int STREAMS_OF_USER_MAX = 32;

struct site_call_op {
    struct atl_pool_job job;
    struct site_agent *agent;
    struct site_link *link;
    struct atl_request *request; /* NULL: it is answered */
    struct atl_arena arena;      /* belongs to the thread while the job runs */
    Atoll__Site__V1__Call *call;
    struct atl_principal principal;
    struct site_request wanted;
    struct site_target target;
    atl_ns timeout;
    Atoll__Site__V1__Answer *answer;

    /* For a stream. */
    LIST_ENTRY(site_call_op) entry;
    atomic_bool is_cancelled;
    _Atomic(Atoll__Site__V1__Answer *) offer;
    int offer_fd;
    struct atl_watch *offer_watch;
};

static void free_op(struct site_call_op **pointer)
{
    struct site_call_op *op = ATL_STEAL(*pointer);
    if (op == NULL)
        return;
    atl_watch_free(op->offer_watch);
    atl_close_ptr(&op->offer_fd);
    if (op->link != NULL)
        site_link_release(op->link);
    atl_arena_done(&op->arena);
    free(op);
}

static bool is_get(const struct site_call_op *op, const char *path)
{
    return op->wanted.rpc != NULL && op->wanted.rpc->verb == ATL_GET &&
           strcmp(op->wanted.rpc->path, path) == 0;
}

static bool has_last_state(const struct site_call_op *op)
{
    return is_get(op, "/cluster/resources") || is_get(op, "/cluster/tasks");
}

static enum atl_code authorize(const struct site_call_op *op, struct atl_subject *subject,
                               struct site_viewer *ret_viewer, struct atl_error *err)
{
    ATL_TRY(atl_authorizer_subject(op->agent->authorizer, &op->principal, subject, err));
    *ret_viewer = site_links_view(op->link, subject);
    return site_viewer_check(ret_viewer, &op->wanted, err);
}

/* --- requests --- */

static enum atl_code filter_answer(struct site_call_op *op, struct atl_error *err)
{
    const bool uses_last_state = op->answer->status == SITE_STATUS_AWAY && has_last_state(op);
    if (!site_method_is_list(op->wanted.rpc) || (op->answer->status != 200 && !uses_last_state))
        return ATL_OK;
    /* A task acts on the list, so it must get the present one. */
    if (uses_last_state && atl_request_principal(op->request)->user == NULL)
        return ATL_OK;

    struct atl_subject subject;
    struct site_viewer viewer = {0};
    ATL_TRY(authorize(op, &subject, &viewer, err));
    if (viewer.sees_all && !uses_last_state)
        return ATL_OK;
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    const struct site_rows *last =
        op->link->shown[is_get(op, "/cluster/tasks") ? SITE_TASKS : SITE_RESOURCES];
    site_viewer_filter(&viewer, &op->wanted,
                       uses_last_state ? last->answer : (const char *)op->answer->body.data, &body);
    op->answer = site_answer_new(200, body.data, &op->arena);
    return ATL_OK;
}

static enum atl_code send_answer(struct site_call_op *op, Atoll__Site__V1__Answer *answer)
{
    struct atl_error error = {0};
    op->answer = answer ?: site_answer_failure(SITE_STATUS_AWAY, "site-agent is stopping", &op->arena);
    if (filter_answer(op, &error) == ATL_OK)
        return atl_request_reply(op->request, &op->answer->base);
    atl_request_fail(op->request, &error, NULL);
    return ATL_OK;
}

static void run_call(struct atl_pool_job *job)
{
    struct site_call_op *op = (struct site_call_op *)job;
    op->answer = site_link_send(op->link, op->call, op->target, op->timeout, &op->arena);
}

static void on_call_done(struct atl_pool_job *job)
{
    ATL_CLEANUP(free_op) struct site_call_op *op = (struct site_call_op *)job;
    op->link->calls--;
    if (op->answer != NULL && strcmp(op->call->verb, "GET") != 0) {
        const char *upid = site_answer_task(op->answer, &op->arena);
        if (upid != NULL)
            site_owners_add(&op->link->owners, upid, op->call->person);
        atomic_store(&op->link->was_changed, true);
    }
    (void)send_answer(op, op->answer);
}

static bool start_call(struct site_call_op *op)
{
    op->job = (struct atl_pool_job){.run = run_call, .done = on_call_done};
    op->timeout =
        has_last_state(op) && atl_request_principal(op->request)->user != NULL ? LIST_TIMEOUT : CALL_TIMEOUT;
    if (op->link->calls >= CALLS_OF_SITE_MAX || atl_pool_add(op->agent->calls, &op->job, NULL) != ATL_OK)
        return false;
    op->link->calls++;
    return true;
}

/* --- streams --- */

static void pass_offer(Atoll__Site__V1__Answer *answer, void *user)
{
    struct site_call_op *op = user;
    atomic_store(&op->offer, answer);
    (void)eventfd_write(op->offer_fd, 1);
}

static void on_offer(void *user, unsigned int)
{
    struct site_call_op *op = user;
    const Atoll__Site__V1__Answer *offer = atomic_load(&op->offer);
    atl_watch_free(ATL_STEAL(op->offer_watch));
    (void)atl_request_reply(ATL_STEAL(op->request), &offer->base);
}

static void run_stream(struct atl_pool_job *job)
{
    struct site_call_op *op = (struct site_call_op *)job;
    op->answer = site_stream_run(&(const struct site_stream){.link = op->link,
                                                             .call = op->call,
                                                             .path = op->target.path,
                                                             .run_dir = op->agent->program->run_dir,
                                                             .arena = &op->arena,
                                                             .cancel = &op->is_cancelled,
                                                             .offer = pass_offer,
                                                             .user = op});
}

static void on_stream_done(struct atl_pool_job *job)
{
    ATL_CLEANUP(free_op) struct site_call_op *op = (struct site_call_op *)job;
    LIST_REMOVE(op, entry);
    op->agent->stream_count--;
    if (op->request != NULL)
        (void)send_answer(op, op->answer);
}

static bool start_stream(struct site_call_op *op)
{
    struct site_agent *agent = op->agent;
    size_t of_user = 0;
    for (const struct site_call_op *other = LIST_FIRST(&agent->open_streams); other != NULL;
         other = LIST_NEXT(other, entry))
        of_user += strcmp(other->principal.user, op->principal.user) == 0;
    if (agent->stream_count >= STREAMS_MAX || of_user >= STREAMS_OF_USER_MAX)
        return false;

    op->job = (struct atl_pool_job){.run = run_stream, .done = on_stream_done};
    op->offer_fd = eventfd(0, EFD_CLOEXEC);
    if (op->offer_fd < 0 || atl_pool_add(agent->streams, &op->job, NULL) != ATL_OK)
        return false;
    op->offer_watch = atl_loop_fd(agent->program->loop, op->offer_fd, ATL_READ, on_offer, op);
    LIST_INSERT_HEAD(&agent->open_streams, op, entry);
    agent->stream_count++;
    return true;
}

void site_streams_review(struct site_agent *agent)
{
    for (struct site_call_op *op = LIST_FIRST(&agent->open_streams); op != NULL; op = LIST_NEXT(op, entry)) {
        struct atl_subject subject;
        struct site_viewer viewer;
        if (atomic_load(&op->link->is_closed) || authorize(op, &subject, &viewer, NULL) != ATL_OK ||
            (op->principal.session != 0 &&
             atl_authorizer_is_logged_out(agent->authorizer, op->principal.session)))
            atomic_store(&op->is_cancelled, true);
    }
}

/* --- the method --- */

/* Only config-store calls without a user, and then names the person of its task. */
static void identify_caller(struct site_call_op *op)
{
    const struct atl_principal *caller = atl_request_principal(op->request);
    const char *person =
        caller->user != NULL || op->call->person == NULL ? atl_task_owner(op->request) : op->call->person;
    op->call->person = atl_arena_strdup(&op->arena, person);
    op->principal =
        (struct atl_principal){.service = "config-store",
                               .user = atl_arena_strndup(&op->arena, person, strcspn(person, "!")),
                               .token = atl_upid_token(op->call->person),
                               .session = caller->session};
}

/* The rights come first, so that the answer does not tell a stranger whether the site exists. */
static enum atl_code attach_link(struct site_call_op *op, struct atl_error *err)
{
    struct atl_subject subject;
    ATL_TRY(atl_authorizer_subject(op->agent->authorizer, &op->principal, &subject, err));
    ATL_TRY(atl_subject_require_site(&subject, op->call->site, err));
    op->link = site_links_find(op->agent, op->call->site);
    if (op->link == NULL)
        return atl_fail(err, ATL_E_ABSENT, "site", "site '%s' does not exist", op->call->site);
    op->link->users++;
    return ATL_OK;
}

static enum atl_code find_stream(const struct site_call_op *op, bool *ret_is_stream, struct atl_error *err)
{
    const struct atl_rpc *rpc = op->wanted.rpc;
    const struct atl_message *output = rpc != NULL ? rpc->output : NULL;
    const bool is_upload = rpc != NULL && (rpc->flags & ATL_R_UPLOAD) != 0;
    if (is_upload != (op->call->upload_type != NULL) ||
        (op->call->is_websocket && output != &atl_msg_console_v1_WebsocketReply))
        return atl_fail(err, ATL_E_INVALID, NULL, "the kind of the request does not fit its method");
    if (is_get(op, "/cluster/events") && site_request_value(&op->wanted, "wait") == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "wait", "the events of a site need the parameter 'wait'");
    *ret_is_stream = is_upload || op->call->is_websocket || output == &atl_msg_backup_v1_FileDownloadReply;
    return ATL_OK;
}

/* Returns the answer if it needs no request to the site. */
static Atoll__Site__V1__Answer *answer_locally(struct site_call_op *op, const struct site_viewer *viewer)
{
    if (is_get(op, "/access/permissions") && site_request_value(&op->wanted, "userid") == NULL) {
        ATL_BUF_AT_EXIT struct atl_buf body = {0};
        site_viewer_write_permissions(viewer, site_request_value(&op->wanted, "path"), &body);
        return site_answer_new(200, body.data, &op->arena);
    }
    const struct site_state state = site_link_state(op->link);
    if (state.status != SITE_AWAY)
        return NULL;
    return site_answer_failure(SITE_STATUS_AWAY,
                               atl_arena_format(&op->arena, "site '%s' is away: %s", viewer->site,
                                                viewer->is_admin ? state.error : "it does not answer"),
                               &op->arena);
}

enum atl_code site_rpc_call(struct site_agent *agent, struct atl_request *request,
                            const Atoll__Site__V1__Call *in, struct atl_error *err)
{
    ATL_CLEANUP(free_op) struct site_call_op *op = atl_new0(struct site_call_op);
    *op = (struct site_call_op){.agent = agent, .request = request, .offer_fd = -1};
    op->call = atl_repack(&in->base, &atl_msg_site_v1_Call, &op->arena);
    identify_caller(op);
    ATL_TRY(attach_link(op, err));

    struct atl_subject subject;
    struct site_viewer viewer = {0};
    bool is_stream = false;
    ATL_TRY(site_request_read(op->call, &op->arena, &op->wanted, err));
    ATL_TRY(authorize(op, &subject, &viewer, err));
    ATL_TRY(site_request_write(op->call, &op->wanted, &op->arena, &op->target, err));
    ATL_TRY(find_stream(op, &is_stream, err));

    Atoll__Site__V1__Answer *answer = answer_locally(op, &viewer);
    if (answer != NULL)
        return send_answer(op, answer);
    if (!(is_stream ? start_stream : start_call)(op))
        return send_answer(
            op, site_answer_failure(503, "too many requests to the site are in progress, try again later",
                                    &op->arena));
    (void)ATL_STEAL(op); /* the job has it */
    return ATL_OK;
}
