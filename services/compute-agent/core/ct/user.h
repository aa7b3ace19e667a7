/* Looks a user up in /etc/passwd and /etc/group of a container. Pure; both texts are untrusted. */
#ifndef COMPUTE_CORE_CT_USER_H
#define COMPUTE_CORE_CT_USER_H

#include "pure/base/arena.h"

struct compute_ct_user {
    const char *uid;
    const char *gid;
    const char *groups; /* "27,44", or "" */
    const char *home;
};

/*
 * Resolves USER or USER:GROUP; "" is root. As in Docker, the second form has no further groups. Returns false
 * for an unknown name.
 */
bool compute_ct_user_resolve(const char *text, const char *passwd, const char *group,
                             struct compute_ct_user *ret_user, struct atl_arena *arena);

#endif
