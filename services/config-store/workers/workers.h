/* Runs the programs that the contract names as workers of config-store (decision 0053). */
#ifndef CONFIG_WORKERS_WORKERS_H
#define CONFIG_WORKERS_WORKERS_H

#include "config.h"
#include "core/workers/rights.h"

struct config_workers *config_workers_new(struct config_service *config,
                                          const struct config_service_options *options);
void config_workers_free(struct config_workers **workers);

/* Gathers the facts about the worker that has sent the request. Returns false if the sender is no worker. */
bool config_worker_facts_of(const struct config_service *config, struct atl_request *request,
                            struct config_worker_facts *ret_facts);
/* Refuses a transaction by which a worker would gain the rights of another user. Errors: ATL_E_DENIED. */
enum atl_code config_workers_guard_txn(const struct config_service *config, struct atl_request *request,
                                       const struct config_txn *txn, struct atl_error *err);
void config_serve_workers(struct config_service *config);

#endif
