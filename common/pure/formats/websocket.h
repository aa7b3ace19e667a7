/* WebSocket frames (RFC 6455) as a stream of bytes: message boundaries and text encoding are ignored. */
#ifndef ATL_PURE_WEBSOCKET_H
#define ATL_PURE_WEBSOCKET_H

#include "pure/base/buf.h"

enum atl_ws_opcode {
    ATL_WS_CONTINUATION = 0,
    ATL_WS_TEXT = 1,
    ATL_WS_BINARY = 2,
    ATL_WS_CLOSE = 8,
    ATL_WS_PING = 9,
    ATL_WS_PONG = 10,
};

enum atl_ws_event { ATL_WS_MORE, ATL_WS_GOT_PING, ATL_WS_GOT_CLOSE, ATL_WS_FAULT };

constexpr int ATL_WS_CONTROL_MAX = 125;
constexpr int ATL_WS_MASK_SIZE = 4;
constexpr int ATL_WS_KEY_SIZE = 24;
constexpr int ATL_WS_ACCEPT_SIZE = 28;

/* Set from_client and leave the rest zero. */
struct atl_ws_reader {
    bool from_client; /* frames must be masked; otherwise they must not be */
    bool in_payload;
    bool in_message; /* a fragmented message is incomplete */
    uint8_t header[14];
    size_t header_size;
    uint64_t payload_size;
    uint64_t payload_at;
    uint8_t control[ATL_WS_CONTROL_MAX]; /* the payload of the ping or close that was reported last */
    size_t control_size;
};

/*
 * Appends the payload of data frames to `data`. Stops after a ping or a close frame, at a fault, or at the
 * end of the bytes. *ret_used receives the number of bytes consumed. Do not call it again after a fault.
 */
enum atl_ws_event atl_ws_read(struct atl_ws_reader *reader, const void *bytes, size_t size,
                              struct atl_buf *data, size_t *ret_used);

/* Appends one frame. mask: four random bytes for a client, NULL for a server. */
void atl_ws_write(enum atl_ws_opcode opcode, const void *bytes, size_t size, const uint8_t *mask,
                  struct atl_buf *out);

/* Computes Sec-WebSocket-Accept. Returns false if the key is not 16 bytes in base64. */
bool atl_ws_accept(const char *key, char ret_accept[ATL_WS_ACCEPT_SIZE + 1]);

#endif
