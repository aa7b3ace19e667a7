/* Runs atoll-fleet-agent for its methods, and as the leader while a fleet exists (decision 0047). */
#ifndef CONFIG_FLEETS_FLEETS_H
#define CONFIG_FLEETS_FLEETS_H

#include "config.h"

struct config_fleets *config_fleets_new(struct config_service *config,
                                        const struct config_service_options *options);
void config_fleets_free(struct config_fleets **fleets);
/* Returns the worker for a type of task, or NULL. */
const char *config_fleets_program(const struct config_fleets *fleets, const char *type);

#endif
