/* Carries a console, a download or an upload between a site and a local socket. It needs a thread of its own.
 */
#ifndef SITE_LINK_STREAM_H
#define SITE_LINK_STREAM_H

#include "link/link.h"

struct site_stream {
    struct site_link *link;
    const Atoll__Site__V1__Call *call;
    const char *path; /* at the site */
    const char *run_dir;
    struct atl_arena *arena;
    const atomic_bool *cancel;
    /* Gets the answer with the offer. The answer does not change afterwards. */
    void (*offer)(Atoll__Site__V1__Answer *answer, void *user);
    void *user;
};

/* Returns at the stream's end: NULL if it has made an offer, and otherwise the failure. */
Atoll__Site__V1__Answer *site_stream_run(const struct site_stream *stream);

#endif
