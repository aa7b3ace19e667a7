/* Applies the limits of pools to transactions and to changes of pools. */
#ifndef CONFIG_IDENTITY_POOL_GUARD_H
#define CONFIG_IDENTITY_POOL_GUARD_H

#include "atoll/pool/v1/pool.atl.h"
#include "atoll/store/v1/store.pb-c.h"
#include "core/identity/pool_limits.h"
#include "tree/file_edit.h"

/* Checks the guests' files in an agent's transaction. `ops` needs space for one more. Errors: ATL_E_LIMIT. */
enum atl_code config_pool_guard_txn(struct config_service *config,
                                    const Atoll__Store__V1__TxnRequest *message, struct config_txn *txn,
                                    struct config_op *ops, struct atl_arena *arena, struct atl_error *err);

/*
 * Stores new limits of the pool, and checks that the guests in `joining` fit. Both may be NULL.
 * False: the request was refused.
 */
bool config_pool_guard_edit(struct config_edit *edit, const char *pool,
                            const Atoll__Pool__V1__PoolLimits *change, const char *joining);
/* Removes the limits of a pool that is deleted. False: the request was refused. */
bool config_pool_guard_forget(struct config_edit *edit, const char *pool);

enum atl_code config_handle_check_growth(struct config_service *config, struct atl_request *request,
                                         const Atoll__Pool__V1__CheckGrowthRequest *params,
                                         struct atl_error *err);

#endif
