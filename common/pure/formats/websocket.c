/* Reads and writes WebSocket frames. */
#include "pure/formats/websocket.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

constexpr int FINAL = 0x80;
constexpr int RESERVED = 0x70;
constexpr int OPCODE = 0x0f;
constexpr int MASKED = 0x80;
constexpr int LENGTH = 0x7f;
constexpr int LENGTH_16 = 126;
constexpr int LENGTH_64 = 127;

static size_t length_bytes(const uint8_t *header)
{
    unsigned int length = header[1] & LENGTH;
    return length == LENGTH_64 ? 8 : length == LENGTH_16 ? 2 : 0;
}

static bool has_header(const struct atl_ws_reader *reader)
{
    size_t mask = (reader->header[1] & MASKED) != 0 ? ATL_WS_MASK_SIZE : 0;
    return reader->header_size >= 2 && reader->header_size == 2 + length_bytes(reader->header) + mask;
}

/* Returns false if the frame breaks the protocol. */
static bool begin_payload(struct atl_ws_reader *reader)
{
    const uint8_t *header = reader->header;
    unsigned int opcode = header[0] & OPCODE;
    bool is_final = (header[0] & FINAL) != 0;
    size_t count = length_bytes(header);
    reader->payload_size = count == 0 ? header[1] & LENGTH : 0;
    for (size_t i = 0; i < count; i++)
        reader->payload_size = reader->payload_size << 8 | header[2 + i];
    reader->payload_at = 0;
    reader->in_payload = true;
    if ((header[0] & RESERVED) != 0 || ((header[1] & MASKED) != 0) != reader->from_client ||
        reader->payload_size > INT64_MAX)
        return false;
    if (opcode >= ATL_WS_CLOSE)
        return opcode <= ATL_WS_PONG && is_final && reader->payload_size <= ATL_WS_CONTROL_MAX;
    if (opcode > ATL_WS_BINARY || (opcode == ATL_WS_CONTINUATION) != reader->in_message)
        return false;
    reader->in_message = !is_final;
    return true;
}

static size_t read_payload(struct atl_ws_reader *reader, const uint8_t *bytes, size_t size,
                           struct atl_buf *data)
{
    uint64_t left = reader->payload_size - reader->payload_at;
    size_t count = left < size ? (size_t)left : size;
    uint8_t *to = NULL;
    if (count == 0)
        return 0;
    if ((reader->header[0] & OPCODE) >= ATL_WS_CLOSE) {
        to = memcpy(reader->control + reader->payload_at, bytes, count);
    } else {
        atl_buf_add(data, bytes, count);
        to = (uint8_t *)data->data + data->length - count;
    }
    const uint8_t *mask = reader->header + 2 + length_bytes(reader->header);
    for (size_t i = 0; reader->from_client && i < count; i++)
        to[i] ^= mask[(reader->payload_at + i) % ATL_WS_MASK_SIZE];
    reader->payload_at += count;
    return count;
}

static enum atl_ws_event end_frame(struct atl_ws_reader *reader)
{
    unsigned int opcode = reader->header[0] & OPCODE;
    reader->in_payload = false;
    reader->header_size = 0;
    if (opcode != ATL_WS_PING && opcode != ATL_WS_CLOSE)
        return ATL_WS_MORE;
    reader->control_size = (size_t)reader->payload_size;
    return opcode == ATL_WS_PING ? ATL_WS_GOT_PING : ATL_WS_GOT_CLOSE;
}

enum atl_ws_event atl_ws_read(struct atl_ws_reader *reader, const void *bytes, size_t size,
                              struct atl_buf *data, size_t *ret_used)
{
    const uint8_t *input = bytes;
    enum atl_ws_event event = ATL_WS_MORE;
    size_t used = 0;
    while (used < size && event == ATL_WS_MORE) {
        if (reader->in_payload) {
            used += read_payload(reader, input + used, size - used, data);
        } else {
            reader->header[reader->header_size++] = input[used++];
            if (has_header(reader) && !begin_payload(reader))
                event = ATL_WS_FAULT;
        }
        if (event == ATL_WS_MORE && reader->in_payload && reader->payload_at == reader->payload_size)
            event = end_frame(reader);
    }
    *ret_used = used;
    return event;
}

void atl_ws_write(enum atl_ws_opcode opcode, const void *bytes, size_t size, const uint8_t *mask,
                  struct atl_buf *out)
{
    size_t count = size > UINT16_MAX ? 8 : size >= LENGTH_16 ? 2 : 0;
    size_t length = count == 8 ? LENGTH_64 : count == 2 ? LENGTH_16 : size;
    uint8_t header[10] = {(uint8_t)(FINAL | (unsigned int)opcode),
                          (uint8_t)(length | (mask != NULL ? MASKED : 0U))};
    for (size_t i = 0; i < count; i++)
        header[2 + i] = (uint8_t)((uint64_t)size >> (8 * (count - 1 - i)));
    atl_buf_add(out, header, 2 + count);
    if (mask != NULL)
        atl_buf_add(out, mask, ATL_WS_MASK_SIZE);
    if (size == 0)
        return;
    atl_buf_add(out, bytes, size);
    uint8_t *payload = (uint8_t *)out->data + out->length - size;
    for (size_t i = 0; mask != NULL && i < size; i++)
        payload[i] ^= mask[i % ATL_WS_MASK_SIZE];
}

bool atl_ws_accept(const char *key, char ret_accept[ATL_WS_ACCEPT_SIZE + 1])
{
    static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    if (strspn(key, base64) != ATL_WS_KEY_SIZE - 2 || strcmp(key + ATL_WS_KEY_SIZE - 2, "==") != 0)
        return false;
    char text[64];
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    (void)snprintf(text, sizeof text, "%.24s258EAFA5-E914-47DA-95CA-C5AB0DC85B11", key);
    int good = EVP_Digest(text, strlen(text), digest, &size, EVP_sha1(), NULL);
    atl_assert(good == 1);
    (void)EVP_EncodeBlock((unsigned char *)ret_accept, digest, (int)size);
    return true;
}
