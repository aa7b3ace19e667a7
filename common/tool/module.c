/* Builds the arguments of modprobe. */
#include "tool/module.h"

struct atl_tool atl_module_load(const char *name, struct atl_arena *arena)
{
    return atl_tool_of("kmod", ATL_ARGS("modprobe", "--", name), NULL, arena);
}
