/* Finds out whether the node is still connected to its caller and its cluster; see host.h. */
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

#include "apply/host/host.h"
#include "drivers/driver.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"
#include "tool/iproute.h"

constexpr atl_ns QUERY_TIMEOUT = 10 * ATL_SECOND;
constexpr atl_ns ANSWER_TIMEOUT = 1200 * ATL_MS; /* the kernel repeats its question after one second */
constexpr int OUTPUT_MAX = 4 << 20;
constexpr int DISCARD_PORT = 9;

enum atl_code sdn_probe_state(struct atl_arena *arena, struct sdn_state **ret_state, struct atl_error *err)
{
    struct sdn_state *state = atl_arena_new(arena, struct sdn_state);
    void *driver = NULL;
    ATL_TRY(sdn_linux_open(&driver, err));
    enum atl_code code = sdn_driver_linux.observe(driver, arena, state, err);
    sdn_driver_linux.close(driver);
    if (code == ATL_OK)
        *ret_state = state;
    return code;
}

/* Returns the output of a command, or "" if it fails. */
static const char *run_query(const char *const *argv, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    const struct atl_process_options options = {
        .argv = argv, .capture = OUTPUT_MAX, .timeout = QUERY_TIMEOUT};
    if (atl_process_run(&options, &output, NULL, NULL) != ATL_OK || output.length == 0)
        return "";
    return atl_arena_strdup(arena, output.data);
}

/* --- the route --- */

struct sdn_route sdn_probe_default_route(struct atl_arena *arena)
{
    const char *text =
        run_query(atl_iproute(ATL_ARGS("-4", "-o", "route", "show", "default"), arena).argv, arena);
    if (text[0] == '\0')
        text = run_query(atl_iproute(ATL_ARGS("-6", "-o", "route", "show", "default"), arena).argv, arena);
    struct sdn_route route = sdn_route_read(text, arena);
    if (route.gateway != NULL && route.device != NULL) {
        text = run_query(
            atl_iproute(ATL_ARGS("-o", "route", "get", route.gateway, "oif", route.device), arena).argv,
            arena);
        route.source = sdn_route_read(text, arena).source;
    }
    return route;
}

static bool is_own_address(const char *text, struct atl_arena *arena)
{
    struct sdn_state *state = NULL;
    struct atl_cidr address;
    return sdn_address_parse(text, NULL, &address, NULL) == ATL_OK &&
           sdn_probe_state(arena, &state, NULL) == ATL_OK && sdn_state_has_address(state, 0, &address);
}

static struct sdn_route find_route(const struct sdn_baseline *baseline, struct atl_arena *arena)
{
    if (baseline->client == NULL)
        return sdn_probe_default_route(arena);
    const char *const *argv =
        atl_iproute(ATL_ARGS("-o", "route", "get", baseline->client, "from", baseline->server), arena).argv;
    return sdn_route_read(is_own_address(baseline->server, arena) ? run_query(argv, arena) : "", arena);
}

/* An empty datagram makes the kernel look for the neighbour. */
static void provoke_lookup(const char *hop, const char *device)
{
    struct atl_cidr address;
    if (sdn_address_parse(hop, NULL, &address, NULL) != ATL_OK)
        return;
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons(DISCARD_PORT)};
    struct sockaddr_in6 six = {
        .sin6_family = AF_INET6, .sin6_port = htons(DISCARD_PORT), .sin6_scope_id = if_nametoindex(device)};
    memcpy(&four.sin_addr, atl_cidr_bytes(&address), sizeof four.sin_addr);
    memcpy(&six.sin6_addr, address.ip.bytes, sizeof six.sin6_addr);
    const bool is_six = address.family == ATL_IPV6;
    ATL_CLOSE_AT_EXIT int fd =
        socket(is_six ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, device, (socklen_t)strlen(device)) == 0)
        (void)sendto(fd, "", 0, 0, is_six ? (struct sockaddr *)&six : (struct sockaddr *)&four,
                     is_six ? sizeof six : sizeof four);
}

static const char *find_hop(const struct sdn_baseline *baseline, const struct sdn_route *route)
{
    return route->gateway ?: baseline->client;
}

/* Forgets the neighbour first, so that only a new answer counts. It needs no ping, which a firewall may drop.
 */
static bool does_answer(const char *hop, const char *device, struct atl_arena *arena)
{
    if (hop == NULL || device == NULL)
        return false;
    (void)run_query(atl_iproute(ATL_ARGS("neigh", "flush", "to", hop, "dev", device), arena).argv, arena);
    provoke_lookup(hop, device);
    const char *const *argv =
        atl_iproute(ATL_ARGS("neigh", "show", "to", hop, "dev", device, "nud", "reachable"), arena).argv;
    struct atl_wait wait = atl_wait_begin(ANSWER_TIMEOUT, 100 * ATL_MS);
    while (run_query(argv, arena)[0] == '\0') {
        if (!atl_wait_pause(&wait))
            return false;
    }
    return true;
}

const char *sdn_probe_route_fault(const struct sdn_baseline *baseline, struct atl_arena *arena)
{
    if (baseline->route.source == NULL)
        return NULL;
    const struct sdn_route route = find_route(baseline, arena);
    if (!sdn_route_is_same(&baseline->route, &route)) {
        if (!is_own_address(baseline->route.source, arena))
            return atl_arena_format(arena, "the node no longer has the address %s", baseline->route.source);
        return baseline->client != NULL
                   ? atl_arena_format(arena, "the route to %s has changed", baseline->client)
                   : "the default route has changed";
    }
    const char *hop = find_hop(baseline, &route);
    if (baseline->hop_answers && !does_answer(hop, route.device, arena))
        return atl_arena_format(arena, "%s no longer answers on %s", hop, route.device);
    return NULL;
}

/* --- the cluster --- */

void sdn_probe_cluster(struct sdn_cluster_links *ret_links)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    sdn_cluster_links_read(run_query((const char *[]){"corosync-cmapctl", "-m", "stats", NULL}, &arena),
                           ret_links);
}

const char *sdn_probe_cluster_fault(const struct sdn_baseline *baseline, struct atl_arena *arena)
{
    if (baseline->links.count == 0)
        return NULL;
    struct sdn_cluster_links *now = atl_arena_new(arena, struct sdn_cluster_links);
    sdn_probe_cluster(now);
    const struct sdn_cluster_link *silent =
        sdn_cluster_links_find_silent(&baseline->links, &baseline->applied_links, now);
    if (silent == NULL)
        return NULL;
    return atl_arena_format(arena, "cluster link %u to the node with id %u does not answer", silent->link,
                            silent->node);
}

struct sdn_baseline *sdn_probe_baseline(const Atoll__Network__V1__ApplyChange *request,
                                        struct atl_arena *arena)
{
    struct sdn_baseline *baseline = atl_arena_new(arena, struct sdn_baseline);
    const Atoll__Network__V1__Connection *connection = request->connection;
    sdn_probe_cluster(&baseline->links);
    if (request->is_forwarded && baseline->links.count > 0)
        return baseline; /* the caller uses a cluster link */
    if (connection != NULL && connection->client_address != NULL && connection->server_address != NULL) {
        baseline->client = connection->client_address;
        baseline->server = connection->server_address;
        baseline->route = find_route(baseline, arena);
    }
    if (baseline->route.device == NULL || strcmp(baseline->route.device, "lo") == 0) {
        baseline->client = NULL;
        baseline->route = find_route(baseline, arena);
    }
    baseline->hop_answers = does_answer(find_hop(baseline, &baseline->route), baseline->route.device, arena);
    return baseline;
}
