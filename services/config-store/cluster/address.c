/* Finds the addresses of this host. */
#include "cluster/address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Finds the source address of the route to `to`. Sends no packet. */
static bool source_address(const struct addrinfo *to, char *ret_text, size_t size)
{
    struct sockaddr_storage from;
    socklen_t length = sizeof from;
    int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool found = fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
                 getsockname(fd, (struct sockaddr *)&from, &length) == 0 &&
                 getnameinfo((const struct sockaddr *)&from, length, ret_text, (socklen_t)size, NULL, 0,
                             NI_NUMERICHOST) == 0;
    if (fd >= 0)
        (void)close(fd);
    return found;
}

/* Splits "10.0.0.1:8006", "[fd00::1]:8006", "fd00::1" or "host" into host and port. */
static char *host_of(const char *peer, char **ret_port)
{
    char *host = atl_strdup(peer);
    bool bare_six = host[0] != '[' && strchr(host, ':') != strrchr(host, ':');
    char *port = bare_six ? NULL : strrchr(host, ':');
    if (port != NULL)
        *port++ = '\0';
    *ret_port = port;
    return host;
}

bool config_address_towards(const char *peer, char ret_address[CONFIG_ADDRESS_SIZE])
{
    char *port = NULL;
    char *host ATL_FREE_AT_EXIT = host_of(peer, &port);
    char *name = host[0] == '[' ? host + 1 : host;
    name[strcspn(name, "]")] = '\0';
    struct addrinfo *list = NULL;
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    bool found = getaddrinfo(name, port ?: "9", &hints, &list) == 0 &&
                 source_address(list, ret_address, CONFIG_ADDRESS_SIZE) && config_address_valid(ret_address);
    if (list != NULL)
        freeaddrinfo(list);
    return found;
}

/* Empty without a default route. */
static void find_default_link(char ret_link[IF_NAMESIZE])
{
    char line[256];
    ret_link[0] = '\0';
    FILE *routes = fopen("/proc/self/net/route", "re");
    if (routes == NULL)
        return;
    while (ret_link[0] == '\0' && fgets(line, sizeof line, routes) != NULL) {
        int length = (int)strcspn(line, "\t");
        if (strncmp(line + length, "\t00000000\t", 10) == 0)
            (void)snprintf(ret_link, IF_NAMESIZE, "%.*s", length, line);
    }
    (void)fclose(routes);
}

/* Higher is better; 0: unusable. */
static int rank_address(const struct ifaddrs *entry, const char *default_link)
{
    if (entry->ifa_addr == NULL || !(entry->ifa_flags & IFF_UP))
        return 0;
    const struct sockaddr_in6 *six = (const void *)entry->ifa_addr;
    bool four = entry->ifa_addr->sa_family == AF_INET;
    if (!four && (entry->ifa_addr->sa_family != AF_INET6 || six->sin6_scope_id != 0))
        return 0;
    return 1 + four + 2 * !(entry->ifa_flags & IFF_LOOPBACK) +
           4 * (strcmp(entry->ifa_name, default_link) == 0);
}

bool config_address_own(char ret_address[CONFIG_ADDRESS_SIZE])
{
    char default_link[IF_NAMESIZE];
    struct ifaddrs *list = NULL;
    int best = 0;
    if (getifaddrs(&list) != 0)
        return false;
    find_default_link(default_link);
    for (const struct ifaddrs *entry = list; entry != NULL; entry = entry->ifa_next) {
        int rank = rank_address(entry, default_link);
        if (rank > best && getnameinfo(entry->ifa_addr, sizeof(struct sockaddr_in6), ret_address,
                                       CONFIG_ADDRESS_SIZE, NULL, 0, NI_NUMERICHOST) == 0)
            best = rank;
    }
    freeifaddrs(list);
    return best > 0;
}
