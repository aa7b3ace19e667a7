/* Builds the arguments of QEMU's programs, except qemu-img. */
#include "tool/qemu.h"

struct atl_tool atl_qemu(const char *const *options, struct atl_arena *arena)
{
    return atl_tool_of("qemu-system-x86", ATL_ARGS(ATL_QEMU_PATH), options, arena);
}

/* qemu-nbd takes the socket as from systemd, and only the shell knows the process id. */
struct atl_tool atl_qemu_nbd(int listener, const char *const *options, struct atl_arena *arena)
{
    static const char script[] = "LISTEN_PID=$$ LISTEN_FDS=1 exec qemu-nbd \"$@\"";
    struct atl_tool tool = atl_tool_of("qemu-utils", ATL_ARGS("sh", "-c", script, "sh"), options, arena);
    tool.passed = listener;
    return tool;
}

struct atl_tool atl_qemu_storage_daemon(const char *const *options, struct atl_arena *arena)
{
    return atl_tool_of("qemu-system-common", ATL_ARGS("qemu-storage-daemon"), options, arena);
}
