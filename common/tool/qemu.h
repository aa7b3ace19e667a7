/* The commands of QEMU's emulator, qemu-nbd and qemu-storage-daemon. libvirt starts the emulator for guests.
 */
#ifndef ATL_TOOL_QEMU_H
#define ATL_TOOL_QEMU_H

#include "tool/tool.h"

#define ATL_QEMU_PATH "/usr/bin/qemu-system-x86_64"

/* `options` ends with NULL, here and below. */
struct atl_tool atl_qemu(const char *const *options, struct atl_arena *arena);
#define ATL_QEMU(arena, ...) atl_qemu(ATL_ARGS(__VA_ARGS__), arena)

/* The server takes its connection from the listening socket, which is borrowed. It exits when that ends. */
struct atl_tool atl_qemu_nbd(int listener, const char *const *options, struct atl_arena *arena);

struct atl_tool atl_qemu_storage_daemon(const char *const *options, struct atl_arena *arena);

#endif
