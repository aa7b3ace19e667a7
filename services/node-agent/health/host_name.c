/* Gathers the names and addresses of the host, for the warnings about /etc/hosts and /etc/mailname. */
#include "core/host_name.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/utsname.h>

#include "health/checks.h"
#include "pure/formats/ip.h"
#include "pure/formats/lines.h"

#define HOST_NAMES "host-names" /* the names that the checks have seen */

static enum atl_code list_own_addresses(struct atl_oneshot *call, struct atl_list *addresses,
                                        struct atl_error *err)
{
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the addresses: %s", strerror(errno));
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next) {
        const void *address = one->ifa_addr;
        struct atl_ip ip = {0};
        if (address == NULL || (one->ifa_addr->sa_family != AF_INET && one->ifa_addr->sa_family != AF_INET6))
            continue;
        if (one->ifa_addr->sa_family == AF_INET)
            ip = atl_ip_from_v4((const uint8_t *)&((const struct sockaddr_in *)address)->sin_addr);
        else
            memcpy(ip.bytes, &((const struct sockaddr_in6 *)address)->sin6_addr, sizeof ip.bytes);
        char *text = atl_arena_alloc(call->arena, ATL_IP_TEXT_MAX);
        atl_ip_to_text(&ip, text);
        atl_list_add(addresses, text, call->arena);
    }
    freeifaddrs(all);
    return ATL_OK;
}

/* The node's name is the host name of its first start. A failure to save only forgets a later name. */
static struct atl_list remember_host_name(struct atl_oneshot *call, const char *name)
{
    const char *path = node_state_path(call, HOST_NAMES);
    struct atl_list names = atl_list_from_text(node_read_optional(call, path), call->arena);
    const size_t count = names.count;
    atl_list_add(&names, atl_text_lower(atl_arena_strdup(call->arena, call->node)), call->arena);
    atl_list_add(&names, atl_text_lower(atl_arena_strdup(call->arena, name)), call->arena);
    atl_list_remove(&names, "localhost");
    if (names.count != count)
        (void)node_write_file(path, atl_list_to_text(&names, call->arena), 0600, NULL);
    return names;
}

enum atl_code node_check_host_name(struct atl_oneshot *call, struct node_checks *checks,
                                   struct atl_error *err)
{
    struct utsname system = {0};
    char *hosts = NULL;
    char *mailname = NULL;
    (void)uname(&system);
    system.nodename[strcspn(system.nodename, ".")] = '\0';
    ATL_TRY(node_read_file(call, "/etc/hosts", &hosts, err));
    ATL_TRY(node_read_file(call, "/etc/mailname", &mailname, err));
    struct node_host_names host = {.name = system.nodename,
                                   .known = remember_host_name(call, system.nodename),
                                   .hosts = hosts,
                                   .mailname = mailname};
    ATL_TRY(list_own_addresses(call, &host.addresses, err));
    node_judge_host_name(&checks->own, &host);
    return ATL_OK;
}
