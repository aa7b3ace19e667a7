/*
 * The DHCPv6 client of a host-managed interface; Debian's busybox has none. It sets the address only. The
 * kernel takes the routes from router advertisements, and removes the address when its lease ends.
 */
#include <arpa/inet.h>
#include <net/if.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/ct/dhcp6.h"
#include "ct/lxc-start/start.h"
#include "io/fs.h"
#include "io/loop.h"
#include "io/random.h"
#include "io/wait.h"

constexpr int CLIENT_PORT = 546;
constexpr int SERVER_PORT = 547;
constexpr int TRIES = 4;
constexpr int PACKET_MAX = 2048;
constexpr int RETRY_S = 1;

struct client {
    const char *interface;
    int fd;
    struct sockaddr_in6 servers;
    struct compute_dhcp6_exchange exchange;
};

static bool bind_to_interface(struct client *client)
{
    const struct sockaddr_in6 own = {.sin6_family = AF_INET6, .sin6_port = htons(CLIENT_PORT)};
    struct ifreq link = {0};
    if (!atl_copy(link.ifr_name, sizeof link.ifr_name, client->interface) ||
        ioctl(client->fd, SIOCGIFHWADDR, &link) != 0)
        return false;
    memcpy(client->exchange.mac, link.ifr_hwaddr.sa_data, sizeof client->exchange.mac);
    client->servers =
        (struct sockaddr_in6){.sin6_family = AF_INET6,
                              .sin6_port = htons(SERVER_PORT),
                              .sin6_addr.s6_addr = {0xff, 2, [13] = 1, [15] = 2}, /* ff02::1:2 */
                              .sin6_scope_id = if_nametoindex(client->interface)};
    return setsockopt(client->fd, SOL_SOCKET, SO_BINDTODEVICE, link.ifr_name, sizeof link.ifr_name) == 0 &&
           bind(client->fd, (const struct sockaddr *)&own, sizeof own) == 0;
}

static bool receive_answer(struct client *client, atl_ns deadline)
{
    struct pollfd input = {.fd = client->fd, .events = POLLIN};
    uint8_t packet[PACKET_MAX];
    for (atl_ns now = atl_clock_monotonic(); now < deadline; now = atl_clock_monotonic()) {
        if (poll(&input, 1, (int)((deadline - now) / ATL_MS) + 1) != 1)
            continue;
        ssize_t size = recv(client->fd, packet, sizeof packet, MSG_DONTWAIT);
        if (size > 0 && compute_dhcp6_read(&client->exchange, packet, (size_t)size, &client->exchange.lease))
            return true;
    }
    return false;
}

static bool run_exchange(struct client *client, enum compute_dhcp6_type type)
{
    const atl_ns began = atl_clock_monotonic();
    client->exchange.type = type;
    atl_random_bytes_or_abort(client->exchange.id, sizeof client->exchange.id);
    for (int i = 0; i < TRIES; i++) {
        ATL_BUF_AT_EXIT struct atl_buf message = {0};
        compute_dhcp6_write(&client->exchange, (uint64_t)((atl_clock_monotonic() - began) / ATL_MS),
                            &message);
        /* This fails until the interface has its link-local address. */
        (void)sendto(client->fd, message.data, message.length, 0, (const struct sockaddr *)&client->servers,
                     sizeof client->servers);
        if (receive_answer(client, atl_clock_monotonic() + (ATL_SECOND << i)))
            return true;
    }
    return false;
}

static bool set_address(const struct client *client)
{
    const struct compute_dhcp6_lease *lease = &client->exchange.lease;
    char address[INET6_ADDRSTRLEN] = "";
    (void)inet_ntop(AF_INET6, lease->address, address, sizeof address); /* the buffer is large enough */
    ATL_FREE_AT_EXIT char *line =
        atl_format("ip -6 address replace %s/128 dev %s valid_lft %" PRIu32 " preferred_lft %" PRIu32,
                   address, client->interface, lease->valid_s, lease->preferred_s);
    return compute_ct_run_line(line, NULL);
}

/* Returns when there is no lease, or its server does not renew it. */
static void hold_lease(const char *interface)
{
    ATL_CLOSE_AT_EXIT int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct client client = {.interface = interface, .fd = fd};
    bool is_bound = fd >= 0 && bind_to_interface(&client) && run_exchange(&client, COMPUTE_DHCP6_SOLICIT) &&
                    run_exchange(&client, COMPUTE_DHCP6_REQUEST);
    while (is_bound && set_address(&client)) {
        (void)atl_wait_sleep(client.exchange.lease.renew_s * ATL_SECOND, NULL);
        is_bound = run_exchange(&client, COMPUTE_DHCP6_RENEW);
    }
}

void compute_ct_dhcp6_main(const char *interface)
{
    for (;;) {
        hold_lease(interface);
        (void)atl_wait_sleep(RETRY_S * ATL_SECOND, NULL);
    }
}
