/* Reads and compares published ports; see publish.h. */
#include "pure/formats/publish.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"

#define PORT_SEPARATORS ",; \t"

constexpr unsigned int TCP_LISTENS = 0x0a;
constexpr unsigned int UDP_UNCONNECTED = 0x07;
constexpr int ENTRY_MAX = 64;

/* Reads a number from 1 to 65535, and advances *at. */
static bool read_port_number(const char **at, uint16_t *ret_port)
{
    const size_t digits = strspn(*at, "0123456789");
    uint32_t port = 0;
    if (digits == 0 || digits > 5 || **at == '0')
        return false;
    for (size_t i = 0; i < digits; i++)
        port = port * 10 + (uint32_t)(*(*at)++ - '0');
    *ret_port = (uint16_t)port;
    return port <= UINT16_MAX;
}

static bool read_port_range(const char **at, struct atl_port_span *span)
{
    if (!read_port_number(at, &span->first))
        return false;
    span->last = span->first;
    if (**at != '-')
        return true;
    (*at)++;
    return read_port_number(at, &span->last) && span->first <= span->last;
}

/* Reads "ADDRESS:" if the entry begins with it. */
static bool read_node_address(const char **at, struct atl_port_span *span)
{
    const size_t length = strcspn(*at, ":");
    struct atl_ip address;
    if (memchr(*at, '.', length) == NULL)
        return true;
    if ((*at)[length] != ':' || length >= sizeof span->address || !atl_ip_from_text(*at, length, &address))
        return false;
    char text[ATL_IP_TEXT_MAX];
    atl_ip_to_text(&address, text);
    *at += length + 1;
    return strcmp(text, "0.0.0.0") == 0 || atl_copy(span->address, sizeof span->address, text);
}

static bool read_published(const char *value, size_t length, struct atl_published *ret_published)
{
    char entry[ENTRY_MAX] = "";
    struct atl_port_span span = {0};
    if (length >= sizeof entry || memchr(value, '\0', length) != NULL)
        return false;
    const char *at = memcpy(entry, value, length);
    if (!read_node_address(&at, &span) || !read_port_range(&at, &span))
        return false;
    struct atl_port_span guest = span;
    if (*at == ':') {
        at++;
        if (!read_port_range(&at, &guest) || guest.last - guest.first != span.last - span.first)
            return false;
    }
    span.is_udp = strcmp(at, "/udp") == 0;
    *ret_published = (struct atl_published){.span = span, .guest_first = guest.first};
    return span.is_udp || *at == '\0' || strcmp(at, "/tcp") == 0;
}

bool atl_format_published_port(const char *value, size_t length)
{
    return read_published(value, length, &(struct atl_published){0});
}

bool atl_format_port_range(const char *value, size_t length)
{
    char entry[ENTRY_MAX] = "";
    if (length >= sizeof entry)
        return false;
    const char *at = memcpy(entry, value, length);
    return (length == 1 && *at == '0') ||
           (read_port_range(&at, &(struct atl_port_span){0}) && at == entry + length);
}

struct atl_published_list atl_published_read(const char *text, struct atl_arena *arena)
{
    struct atl_published_list list = {0};
    for (const char *at = text ?: ""; *at != '\0'; at += strspn(at, PORT_SEPARATORS)) {
        const size_t length = strcspn(at, PORT_SEPARATORS);
        struct atl_published published;
        if (read_published(at, length, &published))
            ATL_PUSH(arena, &list, published);
        at += length;
    }
    return list;
}

static const char *port_range_to_text(int first, int count, struct atl_arena *arena)
{
    return count > 1 ? atl_arena_format(arena, "%d-%d", first, first + count - 1)
                     : atl_arena_format(arena, "%d", first);
}

const char *atl_published_to_text(const struct atl_published *published, struct atl_arena *arena)
{
    const struct atl_port_span *span = &published->span;
    const int count = span->last - span->first + 1;
    return atl_arena_format(arena, "%s%s%s:%s/%s", span->address, span->address[0] != '\0' ? ":" : "",
                            port_range_to_text(span->first, count, arena),
                            port_range_to_text(published->guest_first, count, arena),
                            span->is_udp ? "udp" : "tcp");
}

bool atl_port_spans_overlap(const struct atl_port_span *one, const struct atl_port_span *other)
{
    return one->is_udp == other->is_udp && one->first <= other->last && other->first <= one->last &&
           (one->address[0] == '\0' || other->address[0] == '\0' ||
            strcmp(one->address, other->address) == 0);
}

/* These ports of docs/reference/ports.md are often closed for a while, so no listener would show them. */
const char *atl_port_span_reserved_for(const struct atl_port_span *span)
{
    static const struct {
        struct atl_port_span span;
        const char *service;
    } reserved[] = {
        {{.first = 22, .last = 22}, "SSH"},
        {{.first = 2379, .last = 2380}, "etcd"},
        {{.first = 3128, .last = 3128}, "SPICE"},
        {{.first = 5403, .last = 5403}, "corosync"},
        {{.first = 8005, .last = 8007}, "Atoll"},
        {{.first = 8098, .last = 8098}, "Atoll"},
        {{.first = 8100, .last = 8115}, "Atoll"},
        {{.first = 60000, .last = 60999}, "Atoll"},
        {{.first = 67, .last = 68, .is_udp = true}, "DHCP"},
        {{.first = 4789, .last = 4789, .is_udp = true}, "VXLAN"},
        {{.first = 5405, .last = 5412, .is_udp = true}, "corosync"},
        {{.first = 51830, .last = 51830, .is_udp = true}, "WireGuard"},
    };
    for (size_t i = 0; i < ATL_COUNT(reserved); i++)
        if (atl_port_spans_overlap(&reserved[i].span, span))
            return reserved[i].service;
    return NULL;
}

bool atl_port_ranges_cover(const char *ranges, const struct atl_port_span *span)
{
    uint32_t next = span->first;
    for (const char *at = ranges ?: ""; *at != '\0' && next <= span->last;) {
        struct atl_port_span range = {0};
        if (read_port_range(&at, &range) && range.first <= next && next <= range.last) {
            next = range.last + 1U;
            at = ranges; /* the ranges are in any order */
            continue;
        }
        at += strcspn(at, PORT_SEPARATORS);
        at += strspn(at, PORT_SEPARATORS);
    }
    return next > span->last;
}

/* The kernel prints an address as words of 32 bits in the order of the processor. */
static bool read_listener_address(const char *hex, struct atl_port_span *span)
{
    const size_t length = strlen(hex);
    unsigned int word = 0;
    uint8_t bytes[4];
    if (strspn(hex, "0") == length)
        return true;
    if ((length != 8 && (length != 32 || !atl_text_begins(hex, "0000000000000000FFFF0000"))) ||
        sscanf(hex + length - 8, "%8x", &word) != 1)
        return false;
    memcpy(bytes, &word, sizeof bytes);
    (void)snprintf(span->address, sizeof span->address, "%u.%u.%u.%u", bytes[0], bytes[1], bytes[2],
                   bytes[3]);
    return true;
}

void atl_listeners_read(const char *text, bool is_udp, struct atl_arena *arena,
                        struct atl_port_spans *listeners)
{
    for (const char *at = text; *at != '\0'; at = atl_text_next_line(at)) {
        char line[128]; /* sscanf() measures its whole input */
        char hex[33];
        unsigned int port = 0;
        unsigned int state = 0;
        (void)snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n"), at);
        if (sscanf(line, " %*[0-9]: %32[0-9A-F]:%4x %*s %2x", hex, &port, &state) != 3 ||
            state != (is_udp ? UDP_UNCONNECTED : TCP_LISTENS))
            continue;
        struct atl_port_span span = {.first = (uint16_t)port, .last = (uint16_t)port, .is_udp = is_udp};
        if (read_listener_address(hex, &span))
            ATL_PUSH(arena, listeners, span);
    }
}

bool atl_listeners_take(const struct atl_port_spans *listeners, const struct atl_port_span *span)
{
    for (size_t i = 0; i < listeners->count; i++)
        if (atl_port_spans_overlap(&listeners->items[i], span) &&
            (listeners->items[i].address[0] == '\0' || span->address[0] != '\0'))
            return true;
    return false;
}
