/* The state that the files of site-agent share. Only the loop's thread uses it. */
#ifndef SITE_AGENT_H
#define SITE_AGENT_H

#include <sys/queue.h>

#include "io/pool.h"
#include "link/link.h"
#include "service/service.h"
#include "tree/authorizer.h"

struct site_agent {
    struct atl_program *program;
    struct atl_tree_cache *tree_cache;
    struct atl_authorizer *authorizer;

    struct site_link *links[SITE_SITES_MAX];
    size_t link_count;
    char digest[ATL_DIGEST_SIZE]; /* of sites.cfg */
    struct atl_arena binding_arena;
    struct atl_map bindings; /* the files of ATL_SITE_GUESTS_FOLDER: identities by "SITE/ID" */
    atl_ns bound_at;         /* when the last of these files arrived */

    struct atl_pool *followers;
    struct atl_pool *calls;
    struct atl_pool *streams;
    LIST_HEAD(, site_call_op) open_streams;
    size_t stream_count;
};

/* Makes the links match the tree. */
void site_links_update(struct site_agent *agent);
void site_links_close(struct site_agent *agent);
/* Returns NULL if there is no such site. */
struct site_link *site_links_find(const struct site_agent *agent, const char *name);
/* The viewer is valid until the next one of that link. */
struct site_viewer site_links_view(struct site_link *link, struct atl_subject *subject);

/* Reads the bindings from the tree. */
void site_bindings_load(struct site_agent *agent);
/* Binds new rules on guests to their identities, and ends the rules of guests that were replaced. */
void site_bindings_review(struct site_agent *agent);

void site_serve_view(struct site_agent *agent);
enum atl_code site_rpc_call(struct site_agent *agent, struct atl_request *request,
                            const Atoll__Site__V1__Call *in, struct atl_error *err);
enum atl_code site_rpc_probe(struct site_agent *agent, struct atl_request *request,
                             const Atoll__Site__V1__ProbeRequest *in, struct atl_error *err);
/* Ends the streams whose user has lost the right, or whose link is closed. */
void site_streams_review(struct site_agent *agent);

#endif
