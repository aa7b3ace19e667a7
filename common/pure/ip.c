/* Parses and compares IP addresses. */
#include "pure/ip.h"

#include <arpa/inet.h>
#include <string.h>

enum { MAPPED_BYTES = 12, ADDRESS_BITS = 128, PREFIX_DIGITS_MAX = 3 };

static const struct atl_ip mapped = {.bytes = {[10] = 0xff, [11] = 0xff}};

struct atl_ip atl_ip_from_v4(const uint8_t bytes[4])
{
    struct atl_ip address = mapped;
    memcpy(address.bytes + MAPPED_BYTES, bytes, 4);
    return address;
}

bool atl_ip_is_v4(const struct atl_ip *address)
{
    return memcmp(address->bytes, mapped.bytes, MAPPED_BYTES) == 0;
}

bool atl_ip_from_text(const char *text, size_t length, struct atl_ip *ret_address)
{
    char copy[ATL_IP_TEXT_MAX] = "";
    struct atl_ip address = mapped;
    if (length >= sizeof copy)
        return false;
    memcpy(copy, text, length);
    if (inet_pton(AF_INET, copy, address.bytes + MAPPED_BYTES) != 1 &&
        inet_pton(AF_INET6, copy, address.bytes) != 1)
        return false;
    *ret_address = address;
    return true;
}

void atl_ip_to_text(const struct atl_ip *address, char ret_text[ATL_IP_TEXT_MAX])
{
    if (atl_ip_is_v4(address))
        (void)inet_ntop(AF_INET, address->bytes + MAPPED_BYTES, ret_text, ATL_IP_TEXT_MAX);
    else
        (void)inet_ntop(AF_INET6, address->bytes, ret_text, ATL_IP_TEXT_MAX);
}

bool atl_ip_is_valid(const char *text)
{
    struct atl_ip address;
    return atl_ip_from_text(text, strlen(text), &address);
}

static bool read_prefix(const char *text, size_t length, unsigned int *ret_bits)
{
    unsigned int bits = 0;
    if (length == 0 || length > PREFIX_DIGITS_MAX)
        return false;
    for (size_t i = 0; i < length; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        bits = bits * 10 + (unsigned int)(text[i] - '0');
    }
    *ret_bits = bits;
    return true;
}

bool atl_ip_network_from_text(const char *text, size_t length, struct atl_ip_network *ret_network)
{
    const char *slash = memchr(text, '/', length);
    const size_t size = slash != NULL ? (size_t)(slash - text) : length;
    struct atl_ip_network network = {.bits = ADDRESS_BITS};
    if (!atl_ip_from_text(text, size, &network.address))
        return false;
    if (slash != NULL && !read_prefix(slash + 1, length - size - 1, &network.bits))
        return false;
    if (slash != NULL && memchr(text, ':', size) == NULL)
        network.bits += MAPPED_BYTES * 8;
    if (network.bits > ADDRESS_BITS)
        return false;
    *ret_network = network;
    return true;
}

bool atl_ip_network_covers(const struct atl_ip_network *network, const struct atl_ip *address)
{
    const uint8_t *base = network->address.bytes;
    const unsigned int whole = network->bits / 8;
    const unsigned int rest = network->bits % 8;
    return memcmp(base, address->bytes, whole) == 0 &&
           (rest == 0 || (base[whole] ^ address->bytes[whole]) >> (8 - rest) == 0);
}

bool atl_ip_network_has(const struct atl_ip_network *network, const struct atl_ip *address)
{
    return atl_ip_is_v4(&network->address) == atl_ip_is_v4(address) &&
           atl_ip_network_covers(network, address);
}
