/* Lists of variables, as in the setting `env` (pure/base/nul_list.h). Pure; NULL is the empty list. */
#ifndef COMPUTE_CORE_CT_ENV_H
#define COMPUTE_CORE_CT_ENV_H

#include "pure/base/arena.h"

/* Returns the next NAME=VALUE in the arena and advances *at, or returns NULL. */
char *compute_ct_env_next(const char **at, struct atl_arena *arena);
/* name may be followed by = and a value. */
bool compute_ct_env_has(const char *env, const char *name);
/* Returns the list with the variables of `changes`. A variable that it has already keeps its place. */
char *compute_ct_env_merge(const char *env, const char *changes, struct atl_arena *arena);
/* names: separated by commas. */
char *compute_ct_env_remove(const char *env, const char *names, struct atl_arena *arena);

#endif
