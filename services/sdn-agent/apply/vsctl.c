/* Builds the arguments of ovs-vsctl. */
#include "apply/vsctl.h"

struct atl_tool sdn_vsctl(const char *const *words, unsigned int wait_s, struct atl_arena *arena)
{
    const char *wait = atl_arena_format(arena, "--timeout=%u", wait_s);
    struct atl_tool tool = atl_tool_of("openvswitch-switch", ATL_ARGS("ovs-vsctl", wait), words, arena);
    tool.timeout = (atl_ns)(wait_s + 10) * ATL_SECOND;
    return tool;
}
