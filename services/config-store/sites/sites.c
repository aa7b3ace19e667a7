/* Runs atoll-site-worker for its methods and its periodic work, and signs the fingerprints of the nodes. */
#include "sites/sites.h"

#include <stdlib.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/site/v1/site.msg.h"
#include "bus/handlers.h"
#include "io/log.h"
#include "io/random.h"
#include "pure/site_proof.h"
#include "pure/text.h"
#include "service/forward.h"
#include "task/request.h"
#include "view/view.h"

#define TICK (5 * ATL_SECOND)

const char *const config_site_task_types[] = {"sitemove", "sitebulk", "siteupgrade", NULL};
const char *const config_recovery_task_types[] = {"plancheck",  "planrehearse", "planmove", "planrecover",
                                                  "planreturn", "plantend",     NULL};

struct job {
    const struct atl_rpc *rpc;
    unsigned int ticks; /* between two calls */
    bool is_running;
};

struct config_sites {
    struct config_service *config;
    struct config_site_relay relay;
    struct atl_forwarder *worker;
    struct atl_timer *timer;
    unsigned int tick;
    struct job jobs[3];
};

static enum atl_code prove_identity(struct config_service *config, struct atl_request *request,
                                    const Atoll__Site__V1__ProveRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_list fingerprints = {0};
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    for (size_t i = 0; i < count; i++)
        if (nodes[i]->fingerprint[0] != '\0')
            atl_list_add(&fingerprints, nodes[i]->fingerprint, arena);

    const struct config_file *key = config_tree_get(config_store_tree(config->store), ATL_SITE_KEY_FILE);
    Atoll__Site__V1__Proof proof = pb_site_proof();
    proof.fingerprints = atl_list_to_text(&fingerprints, arena);
    proof.signature =
        key != NULL ? atl_site_proof_sign((const char *)key->bytes, in->nonce, proof.fingerprints, arena)
                    : NULL;
    if (proof.signature == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this cluster has invited no other");
    return atl_request_reply(request, &proof.base);
}

ATL_HANDLERS(site_v1_Identity, struct config_service, .Prove_try = prove_identity);

static enum atl_code start_worker_task(struct atl_request *request, const struct atl_task_start *start,
                                       void *user, struct atl_error *err)
{
    if (request != NULL) {
        atl_task_reply(config_task_runner(user), request, *start);
        return ATL_OK;
    }
    uint8_t id[ATL_REQUEST_ID_SIZE];
    char upid[ATL_UPID_MAX];
    struct atl_task_start own = *start;
    atl_random_bytes_or_abort(id, sizeof id);
    own.user = "root@pam";
    own.request_id = id;
    return atl_task_start(config_task_runner(user), &own, upid, err);
}

struct atl_forwarder *config_worker_new(struct config_service *config,
                                        const struct config_service_options *options, const char *name,
                                        const struct atl_service *const *services)
{
    const struct atl_program *program = config->program;
    return atl_forwarder_new(
        &(const struct atl_forwarder_options){.program = name,
                                              .loop = config->loop,
                                              .bus = config->bus,
                                              .node = program->node,
                                              .run_dir = program->run_dir,
                                              .state_dir = options->tasks_dir ?: program->state_dir,
                                              .services = services,
                                              .start_task = start_worker_task,
                                              .user = config});
}

bool config_leads_jobs(const struct config_service *config)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    for (size_t i = 0; i < count; i++)
        if (atl_text_is(nodes[i]->row.status, "online") &&
            strcmp(nodes[i]->row.node, config->program->node) < 0)
            return false;
    return !config_store_frozen(config->store);
}

static void on_job_done(ATL_UNUSED const ProtobufCMessage *output, const struct atl_error *error, void *user)
{
    struct job *job = user;
    job->is_running = false;
    if (error->code != ATL_OK)
        atl_log(ATL_WARNING, "plans-not-tended", "%s has failed: %s", job->rpc->name, error->text);
}

static void on_sites_tick(void *user)
{
    struct config_sites *sites = user;
    config_site_relay_supervise(&sites->relay);
    if (!config_sites_have(sites->config, ATL_PLANS_FILE) || !config_leads_jobs(sites->config))
        return;

    const Atoll__Recovery__V1__ListRequest input = pb_recovery_list_request();
    sites->tick++;
    for (struct job *job = sites->jobs; job < sites->jobs + ATL_COUNT(sites->jobs); job++) {
        if (job->is_running || sites->tick % job->ticks != 0)
            continue;
        job->is_running = true;
        atl_forwarder_call(sites->worker, job->rpc, &input.base, on_job_done, job);
    }
}

struct config_sites *config_sites_new(struct config_service *config,
                                      const struct config_service_options *options)
{
    static const struct atl_service *const services[] = {&atl_svc_site_v1_Sites, &atl_svc_recovery_v1_Plans,
                                                         NULL};
    struct config_sites *sites = atl_new0(struct config_sites);
    *sites = (struct config_sites){.config = config,
                                   .relay = {.config = config, .supervisor = options->supervisor},
                                   .jobs = {{.rpc = &atl_rpc_recovery_v1_Plans_Tend, .ticks = 2},
                                            {.rpc = &atl_rpc_recovery_v1_Plans_Review, .ticks = 6},
                                            {.rpc = &atl_rpc_recovery_v1_Plans_Schedule, .ticks = 7}}};
    sites->worker = config_worker_new(config, options, "atoll-site-worker", services);

    config_site_relay_serve(&sites->relay);
    ATL_SERVE(config->bus, site_v1_Identity, config);
    sites->timer = atl_loop_timer(config->loop, ATL_SECOND, TICK, on_sites_tick, sites);
    return sites;
}

void config_sites_free(struct config_sites **sites)
{
    if (*sites == NULL)
        return;
    atl_timer_free((*sites)->timer);
    if ((*sites)->relay.pool != NULL)
        (void)atl_pool_free(&(*sites)->relay.pool);
    atl_forwarder_free(&(*sites)->worker);
    free(ATL_STEAL(*sites));
}

const char *config_sites_program(const struct config_sites *sites, const char *type)
{
    return atl_text_begins(type, "site") || atl_text_begins(type, "plan")
               ? atl_forwarder_program(sites->worker)
               : NULL;
}
