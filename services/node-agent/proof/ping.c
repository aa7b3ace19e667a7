/* Finds out whether frames of the full MTU reach an address of another node. */
#include <errno.h>
#include <netdb.h>
#include <netinet/icmp6.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/wait.h"
#include "proof/proof.h"

constexpr int PACKET_MAX = 65535;
constexpr int ECHO_BYTES = 8;
constexpr int IPV4_BYTES = 20;
constexpr int IPV6_BYTES = 40;
constexpr int ATTEMPTS = 3;
constexpr int POLL_MS = 100;

struct ping {
    int fd; /* it is connected, so it receives only from the other node */
    bool is_v6;
    uint8_t *packet;
};

/* The payload is zeros, so only the header counts in the checksum. For IPv6, the kernel computes it. */
static struct icmphdr make_request(const struct ping *ping, uint16_t number)
{
    const uint16_t id = (uint16_t)getpid();
    uint32_t sum = (ICMP_ECHO << 8) + (uint32_t)id + number;
    sum = (sum & 0xffff) + (sum >> 16);
    return (struct icmphdr){.type = ping->is_v6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO,
                            .checksum = ping->is_v6 ? 0 : htons((uint16_t)~(sum + (sum >> 16))),
                            .un.echo = {htons(id), htons(number)}};
}

static bool receive_reply(const struct ping *ping, const struct icmphdr *request)
{
    struct icmphdr reply;
    uint8_t head[128];
    if (poll(&(struct pollfd){.fd = ping->fd, .events = POLLIN}, 1, POLL_MS) != 1)
        return false;
    const ssize_t size = recv(ping->fd, head, sizeof head, MSG_DONTWAIT);
    const size_t at = ping->is_v6 || size <= 0 ? 0 : (size_t)(head[0] & 0xf) * 4;
    if (size < (ssize_t)(at + sizeof reply))
        return false;
    memcpy(&reply, head + at, sizeof reply);
    return reply.type == (ping->is_v6 ? ICMP6_ECHO_REPLY : ICMP_ECHOREPLY) &&
           reply.un.echo.id == request->un.echo.id && reply.un.echo.sequence == request->un.echo.sequence;
}

/* The size is the number of the request, so a late reply to a small one does not count for a large one. */
static bool is_answered(const struct ping *ping, size_t size)
{
    const struct icmphdr request = make_request(ping, (uint16_t)size);
    memcpy(ping->packet, &request, sizeof request);
    for (int i = 0; i < ATTEMPTS; i++) {
        const struct atl_wait wait = atl_wait_begin(ATL_SECOND, 0);
        if (send(ping->fd, ping->packet, size, 0) < 0)
            return false;
        while (!atl_wait_is_over(&wait))
            if (receive_reply(ping, &request))
                return true;
    }
    return false;
}

/* Returns the MTU of the route, or 0. */
static size_t connect_ping(const char *host, struct ping *ping)
{
    struct addrinfo *address = NULL;
    int mtu = 0;
    if (getaddrinfo(host, NULL, &(const struct addrinfo){.ai_flags = AI_NUMERICHOST}, &address) != 0)
        return 0;
    ping->is_v6 = address->ai_family == AF_INET6;
    ping->fd =
        socket(address->ai_family, SOCK_RAW | SOCK_CLOEXEC, ping->is_v6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
    if (ping->fd >= 0 && connect(ping->fd, address->ai_addr, address->ai_addrlen) == 0)
        (void)getsockopt(ping->fd, ping->is_v6 ? IPPROTO_IPV6 : IPPROTO_IP, ping->is_v6 ? IPV6_MTU : IP_MTU,
                         &mtu, &(socklen_t){sizeof mtu});
    freeaddrinfo(address);
    return mtu > PACKET_MAX ? PACKET_MAX : (size_t)mtu;
}

enum atl_code node_proof_ping(struct atl_oneshot *call, const char *host, char **ret_text,
                              struct atl_error *err)
{
    struct ping ping = {.fd = -1, .packet = atl_arena_array(call->arena, uint8_t, PACKET_MAX)};
    const size_t mtu = connect_ping(host ?: "", &ping);
    ATL_CLOSE_AT_EXIT int fd = ping.fd;
    if (fd < 0 || mtu == 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot send a ping to '%s': %s", host ?: "", strerror(errno));
    const bool small = is_answered(&ping, ECHO_BYTES);
    const bool large = small && is_answered(&ping, mtu - (ping.is_v6 ? IPV6_BYTES : IPV4_BYTES));
    *ret_text = atl_arena_format(call->arena, "%d %d %zu", small, large, mtu);
    return ATL_OK;
}
