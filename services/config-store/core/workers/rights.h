/* Decides which calls config-store makes for a worker, and which owners a worker may give to fleets. */
#ifndef CONFIG_CORE_WORKERS_RIGHTS_H
#define CONFIG_CORE_WORKERS_RIGHTS_H

#include "atoll/store/v1/workers.pb-c.h"
#include "pure/access/acl.h"
#include "pure/codec/workers.h"

#define CONFIG_FLEETS "fleets.cfg"

struct config_worker_facts {
    const struct atl_worker *worker;
    const char *caller; /* the user or token of the worker's own call or task; NULL: it has none */
    const struct atl_acl *acl;
    const char *fleets; /* the text of fleets.cfg */
    size_t fleets_size;
    struct atl_arena *arena;
};

/* Errors: ATL_E_DENIED. */
enum atl_code config_worker_check_call(const struct config_worker_facts *facts,
                                       const Atoll__Store__V1__WorkerCall *call, const struct atl_rpc *rpc,
                                       struct atl_error *err);
/* Judges a new text of fleets.cfg. Errors: ATL_E_DENIED it has an owner as whom the worker may not act. */
enum atl_code config_worker_check_owners(const struct config_worker_facts *facts, const char *text,
                                         size_t size, struct atl_error *err);

#endif
