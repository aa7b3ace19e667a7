/* Runs the programs that the contract names as workers of config-store (decision 0053). */
#ifndef CONFIG_WORKERS_WORKERS_H
#define CONFIG_WORKERS_WORKERS_H

#include "config.h"

struct config_workers *config_workers_new(struct config_service *config,
                                          const struct config_service_options *options);
void config_workers_free(struct config_workers **workers);

#endif
