/* Writes and reads the messages of a DHCPv6 client; see dhcp6.h. */
#include "core/ct/dhcp6.h"

#include <string.h>

constexpr int ADVERTISE = 2;
constexpr int REPLY = 7;
constexpr int CLIENT_ID = 1;
constexpr int SERVER_ID = 2;
constexpr int IA_NA = 3;
constexpr int IA_ADDRESS = 5;
constexpr int ELAPSED_TIME = 8;
constexpr int STATUS = 13;
/* Sizes of the fixed parts. Options follow them. */
constexpr int HEADER_SIZE = 4;
constexpr int IA_NA_SIZE = 12;
constexpr int IA_ADDRESS_SIZE = 24;
constexpr int CLIENT_ID_SIZE = 10;

struct span {
    const uint8_t *bytes; /* NULL: absent */
    size_t size;
};

/* A DUID of the type "link-layer address", for Ethernet. */
static void build_client_id(const struct compute_dhcp6_exchange *exchange, uint8_t id[CLIENT_ID_SIZE])
{
    static const uint8_t head[] = {0, 3, 0, 1};
    memcpy(id, head, sizeof head);
    memcpy(id + sizeof head, exchange->mac, sizeof exchange->mac);
}

static void add_option(struct atl_buf *out, uint8_t code, const uint8_t *bytes, size_t size)
{
    const uint8_t head[] = {0, code, (uint8_t)(size >> 8), (uint8_t)size};
    atl_buf_add(out, head, sizeof head);
    atl_buf_add(out, bytes, size);
}

void compute_dhcp6_write(const struct compute_dhcp6_exchange *exchange, uint64_t elapsed_ms,
                         struct atl_buf *out)
{
    const uint64_t hundredths = elapsed_ms / 10 < UINT16_MAX ? elapsed_ms / 10 : UINT16_MAX;
    const uint8_t elapsed[] = {(uint8_t)(hundredths >> 8), (uint8_t)hundredths};
    const bool has_lease = exchange->type != COMPUTE_DHCP6_SOLICIT;
    uint8_t client[CLIENT_ID_SIZE];
    /* The association has the id 1. The server chooses the times. */
    uint8_t association[IA_NA_SIZE + HEADER_SIZE + IA_ADDRESS_SIZE] = {
        [3] = 1, [IA_NA_SIZE + 1] = IA_ADDRESS, [IA_NA_SIZE + 3] = IA_ADDRESS_SIZE};
    memcpy(association + IA_NA_SIZE + HEADER_SIZE, exchange->lease.address, sizeof exchange->lease.address);
    build_client_id(exchange, client);
    atl_buf_char(out, (char)exchange->type);
    atl_buf_add(out, exchange->id, sizeof exchange->id);
    add_option(out, CLIENT_ID, client, sizeof client);
    if (has_lease)
        add_option(out, SERVER_ID, exchange->lease.server, exchange->lease.server_size);
    add_option(out, ELAPSED_TIME, elapsed, sizeof elapsed);
    add_option(out, IA_NA, association, has_lease ? sizeof association : IA_NA_SIZE);
}

static uint32_t read_number(const uint8_t *bytes, size_t size)
{
    uint32_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | bytes[i];
    return value;
}

/* Returns the next option with this code that begins at or after *at, and moves *at behind it. */
static struct span next_option(struct span outer, size_t *at, uint32_t code)
{
    while (*at + HEADER_SIZE <= outer.size) {
        const uint8_t *head = outer.bytes + *at;
        const size_t size = read_number(head + 2, 2);
        *at += HEADER_SIZE + size;
        if (*at <= outer.size && read_number(head, 2) == code)
            return (struct span){head + HEADER_SIZE, size};
    }
    return (struct span){0};
}

static struct span find_option(struct span outer, size_t at, uint32_t code)
{
    return next_option(outer, &at, code);
}

static bool has_failure(struct span outer, size_t at)
{
    const struct span status = find_option(outer, at, STATUS);
    return status.size >= 2 && read_number(status.bytes, 2) != 0;
}

/* A server withdraws an address with a lifetime of 0, and may offer another one after it. */
static bool read_address(struct span association, struct compute_dhcp6_lease *lease)
{
    size_t at = IA_NA_SIZE;
    for (struct span option = next_option(association, &at, IA_ADDRESS); option.size >= IA_ADDRESS_SIZE;
         option = next_option(association, &at, IA_ADDRESS)) {
        memcpy(lease->address, option.bytes, sizeof lease->address);
        lease->preferred_s = read_number(option.bytes + 16, 4);
        lease->valid_s = read_number(option.bytes + 20, 4);
        bool is_unicast = lease->address[0] != 0 && lease->address[0] != 0xff;
        if (is_unicast && lease->valid_s > 0 && lease->preferred_s <= lease->valid_s &&
            !has_failure(option, IA_ADDRESS_SIZE))
            return true;
    }
    return false;
}

bool compute_dhcp6_read(const struct compute_dhcp6_exchange *exchange, const uint8_t *packet, size_t size,
                        struct compute_dhcp6_lease *ret_lease)
{
    if (size < HEADER_SIZE || packet[0] != (exchange->type == COMPUTE_DHCP6_SOLICIT ? ADVERTISE : REPLY) ||
        memcmp(packet + 1, exchange->id, sizeof exchange->id) != 0)
        return false;
    const struct span whole = {packet, size};
    const struct span client = find_option(whole, HEADER_SIZE, CLIENT_ID);
    const struct span server = find_option(whole, HEADER_SIZE, SERVER_ID);
    const struct span association = find_option(whole, HEADER_SIZE, IA_NA);
    struct compute_dhcp6_lease lease = {.server_size = server.size};
    uint8_t own[CLIENT_ID_SIZE];
    build_client_id(exchange, own);
    if (client.size != sizeof own || memcmp(client.bytes, own, sizeof own) != 0 || server.size == 0 ||
        server.size > sizeof lease.server || association.size < IA_NA_SIZE)
        return false;
    if (has_failure(whole, HEADER_SIZE) || has_failure(association, IA_NA_SIZE) ||
        !read_address(association, &lease))
        return false;
    memcpy(lease.server, server.bytes, server.size);
    lease.renew_s = read_number(association.bytes + 4, 4);
    if (lease.renew_s == 0 || lease.renew_s >= lease.valid_s)
        lease.renew_s = lease.valid_s / 2 + 1;
    *ret_lease = lease;
    return true;
}
