/* Reads the kernel's tables of sockets; see listeners.h. */
#include "io/listeners.h"

#include "io/fs.h"

/* The table of TCP begins with the listeners, so many connections cost no time. */
constexpr int SOCKET_TABLE_BYTES_MAX = 1 << 20;

enum atl_code atl_listeners_list(struct atl_arena *arena, struct atl_port_spans *listeners,
                                 struct atl_error *err)
{
    static const char *const tables[] = {"tcp", "udp", "tcp6", "udp6"};
    for (size_t i = 0; i < ATL_COUNT(tables); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        const enum atl_code code =
            atl_fs_read(atl_arena_format(arena, "/proc/self/net/%s", tables[i]), SOCKET_TABLE_BYTES_MAX,
                        &(const struct atl_fs_read_options){.truncate = true}, &text, err);
        if (code != ATL_OK && (code != ATL_E_ABSENT || tables[i][3] != '6')) /* a kernel may lack IPv6 */
            return ATL_E_IO;
        atl_listeners_read(text.data ?: "", tables[i][0] == 'u', arena, listeners);
    }
    return ATL_OK;
}
