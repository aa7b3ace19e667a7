/* Follows the framing of a SPICE channel: the link reply, the result of the login, and then messages. */
#include "core/console/spice.h"

#include <endian.h>
#include <string.h>

constexpr int LINK_HEADER = 16;
constexpr int CAPABILITY_COUNT_AT = 22;
constexpr int CAPABILITY_OFFSET_AT = 30;
constexpr int CAN_SHORT_HEADERS = 1 << 3;
enum spice_stage { STAGE_LINK_REPLY, STAGE_LOGIN_RESULT, STAGE_MESSAGES };

struct header_layout {
    size_t size;
    size_t body_size_at; /* 0: it has no body */
};

static uint32_t read_le32(const uint8_t *bytes)
{
    uint32_t value = 0;
    memcpy(&value, bytes, sizeof value);
    return le32toh(value);
}

void compute_spice_read_client(struct compute_spice *spice, const char *bytes, size_t size)
{
    if (spice->stage != STAGE_LINK_REPLY)
        return;
    const uint64_t begin = spice->client_size;
    spice->client_size += size;
    for (uint64_t at = begin; at < spice->client_size && at < sizeof spice->link; at++)
        spice->link[at] = (uint8_t)bytes[at - begin];
    if (spice->client_size < sizeof spice->link || read_le32(spice->link + CAPABILITY_COUNT_AT) == 0)
        return;

    const uint64_t capabilities_at = LINK_HEADER + (uint64_t)read_le32(spice->link + CAPABILITY_OFFSET_AT);
    if (capabilities_at >= begin && capabilities_at < spice->client_size)
        spice->has_short_headers = (bytes[capabilities_at - begin] & CAN_SHORT_HEADERS) != 0;
}

static struct header_layout current_layout(const struct compute_spice *spice)
{
    if (spice->stage == STAGE_LINK_REPLY)
        return (struct header_layout){.size = LINK_HEADER, .body_size_at = 12};
    if (spice->stage == STAGE_LOGIN_RESULT)
        return (struct header_layout){.size = 4};
    if (spice->has_short_headers)
        return (struct header_layout){.size = 6, .body_size_at = 2};
    return (struct header_layout){.size = COMPUTE_SPICE_HEADER_MAX, .body_size_at = 10};
}

size_t compute_spice_read_server(struct compute_spice *spice, const char *bytes, size_t size)
{
    atl_assert(size > 0);
    const struct header_layout layout = current_layout(spice);
    const uint64_t begin = spice->position;
    spice->position += size;
    for (uint64_t at = begin; at < spice->position && at < layout.size; at++)
        spice->header[at] = (uint8_t)bytes[at - begin];

    const uint64_t body_size = layout.body_size_at == 0 ? 0 : read_le32(spice->header + layout.body_size_at);
    const uint64_t end = layout.size + body_size;
    if (spice->position < end)
        return size;

    spice->position = 0;
    if (spice->stage < STAGE_MESSAGES)
        spice->stage++;
    return (size_t)(end - begin);
}
