/* Plans the commands that create, change and destroy pools. */
#ifndef CEPH_CORE_POOL_COMMANDS_H
#define CEPH_CORE_POOL_COMMANDS_H

#include "atoll/ceph/v1/pool.msg.h"
#include "core/state.h"

#define CEPH_FOR_POOL_COMMANDS (CEPH_TOPIC(STATUS) | CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(RULES))

struct ceph_pool_names {
    char *metadata; /* without erasure coding, the same as `data` */
    char *data;     /* also the name of its rule */
    char *profile;  /* NULL without erasure coding */
};

struct ceph_pool_names ceph_name_pools(const Atoll__Ceph__V1__CreatePoolRequest *request,
                                       struct atl_arena *arena);
/*
 * Plans the creation of a pool. The commands are safe to repeat.
 * Errors: ATL_E_INVALID; ATL_E_EXISTS, unless `resumes` is set.
 */
enum atl_code ceph_plan_pool(const struct ceph_state *state,
                             const Atoll__Ceph__V1__CreatePoolRequest *request, bool resumes,
                             struct ceph_script *script, struct atl_error *err);
/*
 * Plans the clean-up after a failed creation, from the state before it. Each command may fail, because Ceph
 * keeps a pool, rule or profile that is in use.
 */
void ceph_plan_pool_undo(const struct ceph_state *state, const Atoll__Ceph__V1__CreatePoolRequest *request,
                         struct ceph_script *script);
/*
 * Plans a change of a pool's settings.
 * Errors: ATL_E_INVALID; ATL_E_ABSENT; ATL_E_STATE it would lower the size while Ceph lacks copies.
 */
enum atl_code ceph_plan_pool_update(const struct ceph_state *state,
                                    const Atoll__Ceph__V1__UpdatePoolRequest *request,
                                    struct ceph_script *script, struct atl_error *err);
/* Plans the removal of a pool. Errors: ATL_E_ABSENT; ATL_E_INVALID the pool belongs to Ceph's managers. */
enum atl_code ceph_plan_pool_removal(const struct ceph_state *state, const char *name, bool with_profile,
                                     struct ceph_script *script, struct atl_error *err);
/*
 * True if the pool is empty and Ceph cannot store anything in it. Such a pool answers no request for its
 * objects. `groups` is the answer to "pg ls-by-pool". Needs CEPH_OSD_MAP.
 */
bool ceph_is_pool_unusable(const struct ceph_state *state, const char *groups);

#endif
