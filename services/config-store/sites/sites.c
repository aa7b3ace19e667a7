/* Keeps site-agent running while it is needed, and signs the fingerprints of the nodes. */
#include "sites/sites.h"

#include <stdlib.h>

#include "atoll/site/v1/site.msg.h"
#include "bus/handlers.h"
#include "pure/access/site_proof.h"
#include "view/view.h"

constexpr atl_ns TICK = 5 * ATL_SECOND;

struct config_sites {
    struct config_site_relay relay;
    struct atl_timer *timer;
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
    auto proof = pb_site_proof();
    proof.fingerprints = atl_list_to_text(&fingerprints, arena);
    proof.signature =
        key != NULL ? atl_site_proof_sign((const char *)key->bytes, in->nonce, proof.fingerprints, arena)
                    : NULL;
    if (proof.signature == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this cluster has invited no other");
    return atl_request_reply(request, &proof.base);
}

ATL_HANDLERS(site_v1_Identity, struct config_service, .Prove_try = prove_identity);

static void on_sites_tick(void *user)
{
    struct config_sites *sites = user;
    config_site_relay_supervise(&sites->relay);
}

struct config_sites *config_sites_new(struct config_service *config,
                                      const struct config_service_options *options)
{
    struct config_sites *sites = atl_new0(struct config_sites);
    sites->relay = (struct config_site_relay){.config = config, .supervisor = options->supervisor};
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
    free(ATL_STEAL(*sites));
}
