/* The setting `publish` of a guest: the ports of its node that lead to it. */
#ifndef ATL_PURE_PUBLISH_H
#define ATL_PURE_PUBLISH_H

#include "pure/base/arena.h"

constexpr int ATL_IPV4_TEXT_MAX = 16;

/* Ports of a node. */
struct atl_port_span {
    char address[ATL_IPV4_TEXT_MAX]; /* empty: all addresses of the node */
    uint16_t first;
    uint16_t last;
    bool is_udp;
};

struct atl_published {
    struct atl_port_span span;
    uint16_t guest_first; /* the guest's range is as long as the node's */
};

struct atl_published_list {
    struct atl_published *items;
    size_t count;
    size_t capacity;
};

struct atl_port_spans {
    struct atl_port_span *items;
    size_t count;
    size_t capacity;
};

/* Reads a list of [[ADDRESS:]PORTS:]PORTS[/tcp|/udp], and skips the invalid entries. `text` may be NULL. */
struct atl_published_list atl_published_read(const char *text, struct atl_arena *arena);
/* Returns "127.0.0.1:8080:80/tcp". */
const char *atl_published_to_text(const struct atl_published *published, struct atl_arena *arena);

/* True if a packet can be for both. */
bool atl_port_spans_overlap(const struct atl_port_span *one, const struct atl_port_span *other);
/* Returns the service for which each node keeps one of these ports free, such as "SSH"; or NULL. */
const char *atl_port_span_reserved_for(const struct atl_port_span *span);
/* True if the list of ports and ranges (may be NULL) has each port of the span. */
bool atl_port_ranges_cover(const char *ranges, const struct atl_port_span *span);

/* Adds the sockets that wait for clients over IPv4, from the text of /proc/net/tcp, tcp6, udp or udp6. */
void atl_listeners_read(const char *text, bool is_udp, struct atl_arena *arena,
                        struct atl_port_spans *listeners);
/* True if a listener leaves the span no address for one of its ports. */
bool atl_listeners_take(const struct atl_port_spans *listeners, const struct atl_port_span *span);

/* The checks of the formats published-port and port-range. The latter also accepts 0. */
bool atl_format_published_port(const char *value, size_t length);
bool atl_format_port_range(const char *value, size_t length);

#endif
