/* The lines and exit codes by which scripts judge a command of qm and the other links. */
#ifndef CLI_CORE_CLI_OUTCOME_H
#define CLI_CORE_CLI_OUTCOME_H

#include <json-c/json.h>

#include "core/core.h"

/* Returns true if the command gives a VM new disks. cli_outcome_lines() then needs the VM's settings. */
bool cli_outcome_has_new_disks(const struct cli_args *args);

/* Appends the lines that follow a successful command. config: the VM's settings after it, or NULL. */
void cli_outcome_lines(const struct cli_args *args, json_object *config, struct atl_buf *out);

/* command is NULL if the arguments are wrong. */
int cli_outcome_exit_code(const struct cli_command *command, const struct atl_error *err);

#endif
