/* Keeps one link and one follower for each site of the tree. */
#include <stdlib.h>

#include "agent.h"
#include "io/log.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "tree/collection.h"

struct follow_job {
    struct atl_pool_job job;
    struct site_link *link;
};

static void run_follower(struct atl_pool_job *job)
{
    site_link_follow(((struct follow_job *)job)->link);
}

static void on_follower_done(struct atl_pool_job *job)
{
    site_link_release(((struct follow_job *)job)->link);
    free(job);
}

static void start_follower(struct site_agent *agent, struct site_link *link)
{
    struct follow_job *follower = atl_new0(struct follow_job);
    struct atl_error error = {0};
    *follower = (struct follow_job){{.run = run_follower, .done = on_follower_done}, link};
    if (atl_pool_add(agent->followers, &follower->job, &error) == ATL_OK) {
        link->users++;
        return;
    }
    atl_log(ATL_ERROR, "site-not-followed", "cannot follow site '%s': %s", link->site->site, error.text);
    free(follower);
}

static bool is_unchanged(const struct site_link *link, const Atoll__Site__V1__Site *site, const char *token,
                         struct atl_arena *arena)
{
    const ProtobufCBinaryData old = atl_pack(&link->site->base, arena);
    const ProtobufCBinaryData new = atl_pack(&site->base, arena);
    return old.len == new.len && memcmp(old.data, new.data, old.len) == 0 &&
           atl_text_is(link->token, site_token_read(token, arena));
}

/* A changed site keeps its last rows and the owners of its tasks. */
static void inherit_rows(struct site_link *link, struct site_link *old)
{
    site_link_take_rows(old);
    for (enum site_list list = 0; list < SITE_LISTS; list++) {
        struct site_rows *empty = link->shown[list];
        link->shown[list] = old->shown[list];
        old->shown[list] = empty;
    }
    link->owners = old->owners;
    old->owners = (struct site_owners){0};
}

/* Returns the link for these settings. An unchanged one leaves the agent's list. */
static struct site_link *provide_link(struct site_agent *agent, const Atoll__Site__V1__Site *site,
                                      struct atl_arena *arena)
{
    const struct atl_file *file =
        atl_tree_cache_get(agent->tree_cache, site_collection.secret.path(site->site, arena));
    const char *token = file != NULL ? file->bytes : "";
    struct site_link *old = site_links_find(agent, site->site);
    for (size_t i = 0; old != NULL && i < agent->link_count; i++) {
        if (agent->links[i] != old || !is_unchanged(old, site, token, arena))
            continue;
        agent->links[i] = agent->links[--agent->link_count];
        return old;
    }

    struct site_link *link = site_link_new(site, token);
    link->bindings = &agent->bindings;
    if (old != NULL)
        inherit_rows(link, old);
    if (link->token != NULL)
        start_follower(agent, link);
    return link;
}

void site_links_update(struct site_agent *agent)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_objects sites = {0};
    if (atl_collection_load(agent->tree_cache, &site_collection, &arena, &sites, NULL) != ATL_OK)
        return; /* the links stay until the file is text again */

    struct site_link *links[SITE_SITES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < sites.count && count < SITE_SITES_MAX; i++) {
        const Atoll__Site__V1__Site *site = (const void *)sites.items[i].message;
        if (site != NULL && site->site != NULL && site->type != NULL &&
            atl_objects_get(&sites, site->site) == site)
            links[count++] = provide_link(agent, site, &arena);
    }

    site_links_close(agent);
    for (; agent->link_count < count; agent->link_count++)
        agent->links[agent->link_count] = links[agent->link_count];
    memcpy(agent->digest, sites.digest, sizeof agent->digest);
}

void site_links_close(struct site_agent *agent)
{
    while (agent->link_count > 0) {
        struct site_link *link = agent->links[--agent->link_count];
        atomic_store(&link->is_closed, true);
        site_link_release(link);
    }
}

struct site_link *site_links_find(const struct site_agent *agent, const char *name)
{
    for (size_t i = 0; i < agent->link_count; i++)
        if (strcmp(agent->links[i]->site->site, name) == 0)
            return agent->links[i];
    return NULL;
}

struct site_viewer site_links_view(struct site_link *link, struct atl_subject *subject)
{
    site_link_take_rows(link);
    struct site_viewer viewer = {.subject = subject,
                                 .site = link->site->site,
                                 .resources = link->shown[SITE_RESOURCES],
                                 .owners = &link->owners,
                                 .bindings = link->bindings};
    site_viewer_init(&viewer);
    return viewer;
}
