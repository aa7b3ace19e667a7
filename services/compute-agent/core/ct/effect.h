/* Determines the effect of a setting on a running container. Pure. */
#ifndef COMPUTE_CORE_CT_EFFECT_H
#define COMPUTE_CORE_CT_EFFECT_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "pure/base/arena.h"

/* Would a container that was started with config be the same with this value? Defaults that are spelt out and
 * the order of keys make no difference. value is as the codec writes it. */
bool compute_ct_same_effect(const Atoll__Lxc__V1__Config *config, const char *name, const char *value,
                            struct atl_arena *arena);

/* One sentence for each setting that is stored but has no effect. config may be NULL. The list ends with
 * NULL and lives in the arena. */
char **compute_ct_without_effect(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena);

#endif
