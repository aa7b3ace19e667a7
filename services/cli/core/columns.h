/* The columns of pvesh and pveum. Scripts count them, so they do not follow Atoll's contract. */
#ifndef CLI_CORE_CLI_COLUMNS_H
#define CLI_CORE_CLI_COLUMNS_H

#include "pure/codec/contract.h"

/*
 * Spaces separate the columns, and those after "|" are optional. An object lists only its keys with a unit.
 *
 * A letter after a colon marks a number: n plain, b bytes, d seconds, p a fraction, t a local time, g a time
 * in UTC. The letter y marks a value that is shown as YAML.
 */
struct cli_columns {
    const char *path; /* of a GET; NULL ends the list */
    const char *columns;
};
extern const struct cli_columns cli_all_columns[];

/* Returns the columns of a method's answer, or NULL if the answer's keys decide. */
const char *cli_columns_find(const struct atl_rpc *rpc);

#endif
