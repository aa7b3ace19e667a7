/* Counts the updates of a site's nodes. A thread asks them, because a node may answer slowly. */
#ifndef SITE_LINK_UPDATES_H
#define SITE_LINK_UPDATES_H

#include "io/thread.h"
#include "link/link.h"

/* Set `link`; the rest begins as zero. */
struct site_updates {
    struct site_link *link;
    json_object *rows; /* one for each node, and only the thread uses them; NULL: no count is in progress */
    struct atl_threads thread;
    atomic_bool has_ended;
    atl_ns due_at;
    atl_ns recount_pause; /* 0: the last count had no error */
    int64_t apt_ended;    /* the end of the newest task of apt, by the site's clock */
};

/* Begins a count if one is due. Returns the rows of a count that has ended, which the caller owns, or NULL.
 */
json_object *site_updates_advance(struct site_updates *updates, json_object *resources, json_object *tasks);
/* Waits for the thread, so the link must be closed. */
void site_updates_done(struct site_updates *updates);

#endif
