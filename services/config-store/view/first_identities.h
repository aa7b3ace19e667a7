/* Gives the guests of this node their first identity, once all nodes know identities. */
#ifndef CONFIG_VIEW_FIRST_IDENTITIES_H
#define CONFIG_VIEW_FIRST_IDENTITIES_H

#include "config.h"

/*
 * Skips locked guests and those with a task. *is_writing is true until the store has answered. Returns false
 * if no guest is left for a later call.
 */
bool config_give_first_identities(struct config_service *config, bool *is_writing);

#endif
