/* WebSocket frames give the same result however they are cut; requests to the SPICE proxy stay in bounds. */
#include <string.h>

#include "core/tunnel.h"
#include "pure/access/console_ticket.h"
#include "pure/formats/websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Appends the payloads, and a mark for each event. */
static void read_frames(const uint8_t *data, size_t size, size_t step, bool from_client, struct atl_buf *out)
{
    struct atl_ws_reader reader = {.from_client = from_client};
    enum atl_ws_event event = ATL_WS_MORE;
    atl_buf_char(out, '^');
    for (size_t at = 0, used = 0; at < size && event != ATL_WS_FAULT; at += used) {
        event = atl_ws_read(&reader, data + at, size - at < step ? size - at : step, out, &used);
        atl_assert(used > 0 && reader.control_size <= ATL_WS_CONTROL_MAX);
        if (event != ATL_WS_MORE)
            atl_buf_char(out, (char)event);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (int masked = 0; masked < 2; masked++) {
        ATL_BUF_AT_EXIT struct atl_buf whole = {0};
        ATL_BUF_AT_EXIT struct atl_buf cut = {0};
        read_frames(data, size, size, masked == 1, &whole);
        read_frames(data, size, 1 + size % 3, masked == 1, &cut);
        atl_assert(whole.length == cut.length && memcmp(whole.data, cut.data, whole.length) == 0);
    }
    char ticket[GATEWAY_TUNNEL_TICKET_MAX];
    char node[ATL_CONSOLE_NODE_MAX];
    char accept[ATL_WS_ACCEPT_SIZE + 1];
    int head = size > 0 ? gateway_tunnel_parse((const char *)data, size, ticket) : 0;
    if (head > 0) {
        atl_assert((size_t)head <= size);
        (void)atl_console_ticket_node(ticket, node);
        (void)atl_ws_accept(ticket, accept);
    }
    return 0;
}
