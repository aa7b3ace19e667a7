/* atoll-site-agent: follows other clusters, and passes requests on to them. */
/* Security of site-agent. Outside input: requests of users; answers of other sites. */
#include <stdlib.h>

#include "agent.h"
#include "pure/access/site_proof.h"
#include "pure/formats/stored_format.h"

constexpr atl_ns REVIEW_PERIOD = 2 * ATL_SECOND;

static void on_tree_batch(void *agent)
{
    site_links_update(agent);
    site_bindings_load(agent);
}

static void on_rules_read(void *agent)
{
    site_bindings_review(agent);
}

static void on_review(void *agent)
{
    site_bindings_review(agent);
    site_streams_review(agent);
}

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *)
{
    struct site_agent *agent = atl_new0(struct site_agent);
    const struct atl_pool_options threads = {.loop = program->loop, .threads = 128, .queue_max = 128};
    *ret_self = agent;
    agent->program = program;
    agent->followers = atl_pool_new(&threads);
    agent->calls = atl_pool_new(&threads);
    agent->streams = atl_pool_new(&threads);

    agent->tree_cache = atl_tree_cache_open(
        program->bus, (const char *const[]){ATL_AUTHORIZER_PREFIXES, ATL_SITES_FILE, SITE_TOKENS,
                                            ATL_SITE_GUESTS_FOLDER, ATL_STORED_FORMAT_FILE, NULL});
    /* First, because the authorizer's callback admits the requests that wait for this revision. */
    atl_tree_cache_on_batch(agent->tree_cache, on_tree_batch, agent);
    agent->authorizer = atl_authorizer_new(program->bus, agent->tree_cache);
    atl_tree_cache_on_batch(agent->tree_cache, on_rules_read, agent);
    (void)atl_loop_timer(program->loop, REVIEW_PERIOD, REVIEW_PERIOD, on_review, agent);
    site_serve_view(agent);
    return ATL_OK;
}

static void stop(void *self)
{
    struct site_agent *agent = self;
    if (agent == NULL)
        return;
    site_links_close(agent);
    site_streams_review(agent);
    (void)atl_pool_free(&agent->streams);
    (void)atl_pool_free(&agent->calls);
    (void)atl_pool_free(&agent->followers);
    atl_authorizer_free(&agent->authorizer);
    atl_tree_cache_close(&agent->tree_cache);
    atl_arena_done(&agent->binding_arena);
    free(agent);
}

int main(int argc, char **argv)
{
    return atl_program_main(
        &(const struct atl_program_spec){
            .name = "site-agent", .summary = "links to other sites", .start = start, .stop = stop},
        argc, argv);
}
