/* Finds contradictions between the interfaces of a file, and the guests that use a bridge. */
#ifndef SDN_CORE_HOST_CHECK_H
#define SDN_CORE_HOST_CHECK_H

#include "core/host/topology.h"

/* One version of the host's configuration. */
struct sdn_host_config {
    const char *path;     /* of the main file */
    const char *text;     /* of the main file, decoded */
    struct sdn_file file; /* with the sourced files */
};

struct sdn_host_conflict {
    const char *field; /* the parameter of the API that is concerned */
    const char *text;
    const char *located; /* the text with file, line and word */
};

/*
 * Returns the first conflict of `after` that `before` does not have, or NULL. So an old oddity of the file
 * does not block a change.
 */
const struct sdn_host_conflict *sdn_host_check(const struct sdn_file *before, const struct sdn_file *after,
                                               const struct sdn_links *links, struct atl_arena *arena);

#endif
