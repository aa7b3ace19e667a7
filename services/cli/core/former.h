/* The former names of commands. They still work, but help and completion do not show them. */
#ifndef CLI_CORE_CLI_FORMER_H
#define CLI_CORE_CLI_FORMER_H

#include <stddef.h>

struct cli_former_name {
    const char *noun;
    const char *former; /* "create-osd" */
    const char *verb;   /* "osd create" */
};

extern const struct cli_former_name cli_former_names[];
extern const size_t cli_former_name_count;

#endif
