/* Runs a program inside a container. */
#ifndef ATL_TOOL_LXC_H
#define ATL_TOOL_LXC_H

#include "tool/tool.h"

struct atl_lxc_attach {
    const char *lxc_path;
    const char *name;
    bool keeps_environment;     /* otherwise the program gets only TERM and HOME */
    const char *const *program; /* ends with NULL; NULL or empty: root's shell */
};
struct atl_tool atl_lxc_attach(const struct atl_lxc_attach *attach, struct atl_arena *arena);

#endif
