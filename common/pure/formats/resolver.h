/* Reads /etc/resolv.conf. */
#ifndef ATL_PURE_RESOLVER_H
#define ATL_PURE_RESOLVER_H

#include "pure/base/arena.h"

struct atl_resolver {
    const char *search;     /* the first search domain; NULL: none */
    const char *servers[3]; /* NULL: none */
};

/* The texts are returned in the arena. */
void atl_resolver_from_text(const char *text, struct atl_arena *arena, struct atl_resolver *ret_resolver);

#endif
