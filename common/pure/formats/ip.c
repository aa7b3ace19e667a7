/* Parses and compares IP addresses. */
#include "pure/formats/ip.h"

#include <arpa/inet.h>
#include <string.h>

#include "pure/base/big_endian.h"
#include "pure/base/number.h"

constexpr int MAPPED_BYTES = 12;
constexpr int ADDRESS_BITS = 128;
constexpr int PREFIX_DIGITS_MAX = 3;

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

/* --- addresses with a family --- */

size_t atl_cidr_size(const struct atl_cidr *address)
{
    return address->family == ATL_IPV4 ? 4 : sizeof address->ip.bytes;
}

const uint8_t *atl_cidr_bytes(const struct atl_cidr *address)
{
    return address->ip.bytes + sizeof address->ip.bytes - atl_cidr_size(address);
}

struct atl_cidr atl_cidr_from_bytes(const void *bytes, size_t size)
{
    struct atl_cidr address = {
        .family = size == 4 ? ATL_IPV4 : ATL_IPV6, .ip = mapped, .prefix = (uint8_t)(8 * size)};
    if (size != atl_cidr_size(&address))
        return (struct atl_cidr){0};
    memcpy(address.ip.bytes + sizeof address.ip.bytes - size, bytes, size);
    (void)inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, address.text, sizeof address.text);
    return address;
}

/* Reads an address without making its text. A colon means IPv6. */
static bool read_bare(const char *text, size_t length, struct atl_cidr *ret_address)
{
    *ret_address = (struct atl_cidr){.family = memchr(text, ':', length) != NULL ? ATL_IPV6 : ATL_IPV4};
    return atl_ip_from_text(text, length, &ret_address->ip);
}

/* Reads "24" or "255.255.255.0". Returns -1 for any other text. */
static int read_mask(const char *text, enum atl_ip_family family)
{
    struct atl_cidr mask;
    int bits = 0;
    if (family == ATL_IPV4 && read_bare(text, strlen(text), &mask) && mask.family == ATL_IPV4) {
        const uint32_t value = (uint32_t)atl_big_endian_get(atl_cidr_bytes(&mask), 4);
        while (bits < 32 && (value & 0x80000000U >> bits) != 0)
            bits++;
        return bits == 32 || value << bits == 0 ? bits : -1;
    }

    for (const char *at = text; *at != '\0'; at++) {
        if (*at < '0' || *at > '9' || bits > ADDRESS_BITS)
            return -1;
        bits = bits * 10 + (*at - '0');
    }
    return *text != '\0' && bits <= (family == ATL_IPV4 ? 32 : ADDRESS_BITS) ? bits : -1;
}

bool atl_cidr_from_text(const char *text, const char *netmask, struct atl_cidr *ret_address)
{
    const size_t length = strcspn(text, "/");
    const char *mask = text[length] == '/' ? text + length + 1 : netmask;
    struct atl_cidr bare;
    if (!read_bare(text, length, &bare))
        return false;
    const int prefix = mask != NULL ? read_mask(mask, bare.family) : (int)(8 * atl_cidr_size(&bare));
    if (prefix < 0)
        return false;

    *ret_address = atl_cidr_from_bytes(atl_cidr_bytes(&bare), atl_cidr_size(&bare));
    ret_address->prefix = (uint8_t)prefix;
    return true;
}

struct atl_cidr atl_cidr_of(const char *text)
{
    struct atl_cidr address;
    return text != NULL && atl_cidr_from_text(text, NULL, &address) ? address : (struct atl_cidr){0};
}

const char *atl_cidr_to_text(const struct atl_cidr *address, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%u", address->text, address->prefix);
}

static atl_ip_number to_number(const struct atl_cidr *address)
{
    const uint8_t *bytes = atl_cidr_bytes(address);
    if (address->family == ATL_IPV4)
        return atl_big_endian_get(bytes, 4);
    return (atl_ip_number)atl_big_endian_get(bytes, 8) << 64 | atl_big_endian_get(bytes + 8, 8);
}

/* Returns the address with this number, and with the family and the prefix of another. */
static struct atl_cidr from_number(atl_ip_number number, const struct atl_cidr *like)
{
    uint8_t bytes[sizeof like->ip.bytes];
    for (size_t i = atl_cidr_size(like); i > 0; i--, number >>= 8)
        bytes[i - 1] = (uint8_t)number;
    struct atl_cidr address = atl_cidr_from_bytes(bytes, atl_cidr_size(like));
    address.prefix = like->prefix;
    return address;
}

/* Returns the bits that follow the prefix. */
static atl_ip_number host_bits(const struct atl_cidr *network)
{
    const size_t bits = 8 * atl_cidr_size(network);
    const size_t count = network->prefix < bits ? bits - network->prefix : 0;
    return count == ADDRESS_BITS ? ~(atl_ip_number)0 : ((atl_ip_number)1 << count) - 1;
}

int atl_cidr_order(const struct atl_cidr *left, const struct atl_cidr *right)
{
    if (left->family != right->family)
        return left->family < right->family ? -1 : 1;
    return memcmp(atl_cidr_bytes(left), atl_cidr_bytes(right), atl_cidr_size(left));
}

bool atl_cidr_contains(const struct atl_cidr *network, const struct atl_cidr *address)
{
    return network->family == address->family &&
           ((to_number(network) ^ to_number(address)) & ~host_bits(network)) == 0;
}

bool atl_cidr_overlaps(const struct atl_cidr *one, const struct atl_cidr *other)
{
    return atl_cidr_contains(one, other) || atl_cidr_contains(other, one);
}

struct atl_cidr atl_cidr_first(const struct atl_cidr *network, uint8_t offset)
{
    return from_number((to_number(network) & ~host_bits(network)) ^ offset, network);
}

struct atl_cidr atl_cidr_last(const struct atl_cidr *network, uint8_t offset)
{
    return from_number((to_number(network) | host_bits(network)) ^ offset, network);
}

struct atl_cidr atl_cidr_next(const struct atl_cidr *address)
{
    return from_number(to_number(address) + 1, address);
}

bool atl_ip_range_from_text(const char *text, struct atl_ip_range *ret_range)
{
    const size_t length = strcspn(text, "/-");
    const char *rest = text + length;
    struct atl_cidr start;
    if (!read_bare(text, length, &start))
        return false;
    uint64_t prefix = 8 * atl_cidr_size(&start);
    if (*rest == '/' && (!atl_uint_from_text(rest + 1, &prefix) || prefix > 8 * atl_cidr_size(&start)))
        return false;
    start.prefix = (uint8_t)prefix;

    struct atl_ip_range range = {.first = to_number(&start) & ~host_bits(&start),
                                 .last = to_number(&start) | host_bits(&start),
                                 .family = start.family};
    if (*rest == '-') {
        struct atl_cidr end;
        if (!read_bare(rest + 1, strlen(rest + 1), &end) || end.family != start.family ||
            to_number(&end) < range.first)
            return false;
        range.last = to_number(&end);
    }
    *ret_range = range;
    return true;
}
