/* The columns of the tables of pvesh and pveum. Scripts count them, so they do not follow Atoll's contract.
 */
#ifndef CLI_CORE_CLI_COLUMNS_H
#define CLI_CORE_CLI_COLUMNS_H

#include "pure/contract.h"

/*
 * Returns the columns of a method's answer, separated by spaces, or NULL if the answer's keys decide. rpc may
 * be NULL. The columns after "|" are optional. For an object, the text has only the keys with a unit.
 *
 * A letter after a colon marks a number: n plain, b bytes, d seconds, p a fraction, t a local time, g a time
 * in UTC. The letter y marks a value that is shown as YAML.
 */
const char *cli_columns_find(const struct atl_rpc *rpc);

/* Returns the number of methods that have columns. */
size_t cli_columns_count(void);

#endif
