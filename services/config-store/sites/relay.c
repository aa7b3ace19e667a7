/* Passes the methods of the view on to site-agent, which runs only where a site exists. */
#include <errno.h>
#include <signal.h>

#include "atoll/site/v1/view.atl.h"
#include "bus/packed.h"
#include "cluster/daemons.h"
#include "io/log.h"
#include "pure/access/acl_site.h"
#include "pure/access/site_proof.h"
#include "pure/codec/codec.h"
#include "sites/sites.h"

constexpr atl_ns START_TIME = 10 * ATL_SECOND;
constexpr atl_ns START_POLL = 50 * ATL_MS;

struct relay_op { /* lives as long as its request */
    struct config_site_relay *relay;
    const ProtobufCMessage *input;
    atl_ns patient_until;
};

static bool agent_runs(const struct config_site_relay *relay)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/site-agent.ready", relay->config->program->run_dir);
    const pid_t pid = config_read_pid(path);
    return pid > 0 && (kill(pid, 0) == 0 || errno == EPERM);
}

static void switch_agent(struct atl_pool_job *job)
{
    const struct config_site_relay *relay = (const void *)job;
    struct atl_error error = {0};
    if (config_service_switch(relay->supervisor, "atoll-site-agent", relay->is_needed, &error) != ATL_OK)
        atl_log(ATL_WARNING, "site-agent-not-switched", "cannot %s site-agent: %s",
                relay->is_needed ? "start" : "stop", error.text);
}

static void on_agent_switched(struct atl_pool_job *job)
{
    ((struct config_site_relay *)job)->is_switching = false;
}

void config_site_relay_supervise(struct config_site_relay *relay)
{
    const atl_ns now = atl_clock_monotonic();
    const bool is_needed =
        now < relay->needed_until || config_file_has_content(relay->config, ATL_SITES_FILE);
    if (is_needed == agent_runs(relay) || relay->is_switching || now < relay->next_start)
        return;

    relay->pool = relay->pool
                      ?: atl_pool_new(&(const struct atl_pool_options){
                             .loop = relay->config->loop, .threads = 1, .queue_max = 1});
    relay->next_start = now + 3 * ATL_SECOND;
    relay->is_needed = is_needed;
    relay->job = (struct atl_pool_job){.run = switch_agent, .done = on_agent_switched};
    relay->is_switching = atl_pool_add(relay->pool, &relay->job, NULL) == ATL_OK;
}

static void on_agent_reply(const struct atl_reply *reply, void *user)
{
    if (reply->code != ATL_OK) {
        struct atl_error error = reply->error;
        /* The caller would repeat the request on another node, although the site may have got it. */
        error.code = error.code == ATL_E_UNAVAILABLE && reply->sent ? ATL_E_UNKNOWN : error.code;
        atl_request_fail(user, &error, reply->errors);
        return;
    }
    ATL_BUF_AT_EXIT struct atl_buf packed = {0};
    atl_buf_add(&packed, reply->packed, reply->packed_size);
    atl_request_reply_packed(user, &packed);
}

static void call_agent(struct atl_request *request, bool cancelled, void *user)
{
    struct relay_op *op = user;
    struct config_service *config = op->relay->config;
    if (cancelled) {
        config_refuse(request, ATL_E_CANCELLED, NULL, "the request was cancelled");
        return;
    }
    const bool is_stopping = !op->relay->is_needed && atl_clock_monotonic() < op->relay->next_start;
    if ((is_stopping || !agent_runs(op->relay)) && atl_clock_monotonic() < op->patient_until) {
        config_site_relay_supervise(op->relay);
        atl_request_hold(request, START_POLL, call_agent, op);
        return;
    }
    const struct atl_call_options options = {
        .service = "site-agent", .parent = request, .min_revision = config_store_revision(config->store)};
    atl_call_keep_packed(
        atl_bus_call(config->bus, atl_request_rpc(request), op->input, &options, on_agent_reply, request));
}

static void answer_without_sites(const struct config_service *config, struct atl_request *request,
                                 const ProtobufCMessage *input)
{
    const char *site =
        atl_message_text(atl_request_rpc(request)->input, input, "site", atl_request_arena(request));
    if (site == NULL) {
        atl_request_reply_packed(request, &(struct atl_buf){0}); /* an empty list */
        return;
    }

    /* A user without rights gets the same refusal as from site-agent. A task names its person. */
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_principal *caller = atl_request_principal(request);
    const char *person = atl_request_rpc(request)->input == &atl_msg_site_v1_Call
                             ? ((const Atoll__Site__V1__Call *)input)->person
                             : NULL;
    struct atl_subject subject;
    struct atl_error error = {0};
    if (caller->user == NULL)
        atl_subject_assume(&subject, atl_authorizer_acl(config->authorizer), person ?: "root@pam", arena);
    else
        error.code = atl_authorizer_subject(config->authorizer, caller, &subject, &error);
    if (error.code == ATL_OK && atl_subject_require_site(&subject, site, &error) == ATL_OK)
        config_refuse(request, ATL_E_ABSENT, "site", "site '%s' does not exist", site);
    else
        atl_request_fail(request, &error, NULL);
}

static void on_view_request(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct config_site_relay *relay = user;
    if (atl_request_rpc(request) == &atl_rpc_site_v1_View_Probe) {
        relay->needed_until = atl_clock_monotonic() + 40 * ATL_SECOND;
    } else if (!config_file_has_content(relay->config, ATL_SITES_FILE)) {
        answer_without_sites(relay->config, request, input);
        return;
    }
    struct relay_op *op = atl_arena_new(atl_request_arena(request), struct relay_op);
    *op = (struct relay_op){relay, input, atl_clock_monotonic() + START_TIME};
    call_agent(request, false, op);
}

void config_site_relay_serve(struct config_site_relay *relay)
{
    atl_bus_serve_all(relay->config->bus, &atl_svc_site_v1_View, on_view_request, relay);
}
