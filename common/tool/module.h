/* Loads modules of the kernel. */
#ifndef ATL_TOOL_MODULE_H
#define ATL_TOOL_MODULE_H

#include "tool/tool.h"

struct atl_tool atl_module_load(const char *name, struct atl_arena *arena);

#endif
