/* Shared functions of atoll-confine. io/confine.h describes the program. */
#ifndef ATL_CONFINE_CONFINE_H
#define ATL_CONFINE_CONFINE_H

#include "pure/base/arena.h"

/* --- grants.c --- */

struct atl_confine_file {
    const char *path;
    bool is_written;
    struct atl_confine_file *next;
};

struct atl_confine_grants {
    struct atl_arena arena;
    struct atl_confine_file *files;
    int socket; /* brings more grants; -1: none */
};

/* Returns false if the option is not a grant. */
bool atl_confine_add(struct atl_confine_grants *grants, const char *option, const char *path);

/* Reads the grants that wait in the socket, then looks for the path. */
bool atl_confine_allows(struct atl_confine_grants *grants, const char *path, bool is_written);

/* --- calls.c --- */

/* Opens a granted file, also on a file server. Returns -1 and sets errno if it fails. */
int atl_confine_open(const char *path, int flags);

/* Makes each open() of this process and its children wait for an answer. Returns the listener, or -1. */
int atl_confine_intercept(void);

/* Answers one open(). The kernel handles a path without a grant as usual, with the program's own rights. */
void atl_confine_answer(int listener, struct atl_confine_grants *grants);

#endif
