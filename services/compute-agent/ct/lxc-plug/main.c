/*
 * atoll-lxc-plug [--early] FOLDER: asks sdn-agent to plug the ports of a container. FOLDER is RUN/lxc/ID. It
 * is a program of its own, because atoll-lxc-start loads faster without ZeroMQ.
 *
 * With --early, it runs beside liblxc and sends the request as soon as the links exist. liblxc's hook before
 * init then only waits for its lock. At a reboot, the hook runs it. If it fails, the container does not
 * start.
 */
/* Security of lxc-plug. User: root. Outside input: none. */
#include <fcntl.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/rtnetlink.h>

#include "atoll/network/v1/port.atl.h"
#include "bus/bus.h"
#include "drivers/lxc.h"
#include "io/fs.h"
#include "pure/codec/codec.h"

constexpr atl_ns RESTART_WITHIN = 20 * ATL_SECOND;
constexpr atl_ns RETRY_PAUSE = 100 * ATL_MS;
constexpr atl_ns LINKS_WITHIN = 10 * ATL_SECOND;
constexpr int REQUEST_BYTES_MAX = 1 << 20;
constexpr int EVENT_WAIT_MS = 100;

struct plugger {
    struct atl_arena arena;
    const char *folder;
    const Atoll__Network__V1__PortsRequest *request;
    struct atl_loop *loop;
    struct atl_bus *bus;
    const ProtobufCMessage *reply; /* of the last call */
};

static enum atl_code open_plugger(struct plugger *plugger, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    char *run_dir = atl_arena_strdup(&plugger->arena, plugger->folder);
    ATL_TRY(atl_fs_read(atl_arena_format(&plugger->arena, "%s/" COMPUTE_CT_PORTS, plugger->folder),
                        REQUEST_BYTES_MAX, NULL, &bytes, err));
    for (int i = 0; i < 2 && strrchr(run_dir, '/') != NULL; i++)
        *strrchr(run_dir, '/') = '\0';
    plugger->request =
        (const void *)atl_unpack(&atl_msg_network_v1_PortsRequest, bytes.data, bytes.length, &plugger->arena);
    if (plugger->request == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' has no valid list of ports", plugger->folder);
    const struct atl_bus_options options = {.loop = plugger->loop,
                                            .service = "compute-agent",
                                            .node = "localhost",
                                            .run_dir = run_dir,
                                            .client_only = true};
    return atl_bus_open(&options, &plugger->bus, err);
}

static enum atl_code call_ports(struct plugger *plugger, const struct atl_rpc *rpc, struct atl_error *err)
{
    const atl_ns until = atl_clock_monotonic() + RESTART_WITHIN;
    for (;;) {
        const enum atl_code code =
            atl_bus_call_wait(plugger->bus, rpc, &plugger->request->base, &(const struct atl_call_options){0},
                              &plugger->arena, &plugger->reply, err);
        if (code != ATL_E_UNAVAILABLE || atl_clock_monotonic() >= until)
            return code;
        (void)atl_loop_wait(plugger->loop, NULL, RETRY_PAUSE);
    }
}

/* Writes a line "INDEX NAME" for each link. Returns false unless all are up, which liblxc does last. */
static bool list_links(const Atoll__Network__V1__PortsRequest *request, int fd, struct atl_buf *lines)
{
    atl_buf_reset(lines);
    for (size_t i = 0; i < request->n_nic; i++) {
        struct ifreq link = {0};
        const int length = snprintf(link.ifr_name, sizeof link.ifr_name, "veth%" PRIu32 "i%" PRIu32,
                                    request->vmid, request->nic[i]->index);
        if (length >= (int)sizeof link.ifr_name || ioctl(fd, SIOCGIFFLAGS, &link) != 0 ||
            (link.ifr_flags & IFF_UP) == 0 || ioctl(fd, SIOCGIFINDEX, &link) != 0)
            return false;
        atl_buf_printf(lines, "%d %s\n", link.ifr_ifindex, link.ifr_name);
    }
    return true;
}

static bool wait_for_links(const Atoll__Network__V1__PortsRequest *request, struct atl_buf *lines)
{
    const struct sockaddr_nl address = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_LINK};
    const atl_ns until = atl_clock_monotonic() + LINKS_WITHIN;
    ATL_CLOSE_AT_EXIT int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
    struct pollfd events = {.fd = fd, .events = POLLIN};
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        return false;
    while (!list_links(request, fd, lines)) {
        char ignored = 0;
        if (atl_clock_monotonic() >= until)
            return false;
        (void)poll(&events, 1, EVENT_WAIT_MS);
        (void)!recv(fd, &ignored, sizeof ignored, 0); /* any event is a reason to look again */
    }
    return true;
}

static bool write_result(struct plugger *plugger, const char *name, const char *text)
{
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0600};
    return atl_fs_write(atl_arena_format(&plugger->arena, "%s/%s", plugger->folder, name), text, strlen(text),
                        &options, NULL) == ATL_OK;
}

static enum atl_code plug_ports(struct plugger *plugger, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    const enum atl_code code = call_ports(plugger, &atl_rpc_network_v1_Ports_Plug, err);
    const Atoll__Network__V1__PortsReply *reply = (const void *)plugger->reply;
    for (size_t i = 0; code == ATL_OK && i < reply->n_warning; i++)
        atl_buf_printf(&lines, "%s%s", i > 0 ? "\n" : "", reply->warning[i]);
    if (lines.length > 0)
        (void)write_result(plugger, COMPUTE_CT_PORTS_WARNINGS, lines.data); /* the start goes on */
    return code;
}

/* The call of Check connects the socket and covers the ports, so that Plug has less to do. */
static void plug_early(struct plugger *plugger)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    struct atl_error error = {0};
    if (open_plugger(plugger, NULL) != ATL_OK)
        return;
    enum atl_code code = call_ports(plugger, &atl_rpc_network_v1_Ports_Check, &error);
    if (!wait_for_links(plugger->request, &lines))
        return;
    if (code == ATL_OK)
        code = plug_ports(plugger, &error);
    if (code == ATL_OK || write_result(plugger, COMPUTE_CT_PORTS_ERROR, error.text))
        (void)write_result(plugger, COMPUTE_CT_PORTS_DONE, lines.data); /* without it, the hook plugs again */
}

static bool plug_now(struct plugger *plugger)
{
    struct atl_error error = {0};
    if (open_plugger(plugger, &error) == ATL_OK && plug_ports(plugger, &error) == ATL_OK)
        return true;
    (void)fprintf(stderr, "%s\n", error.text);
    (void)write_result(plugger, COMPUTE_CT_PORTS_ERROR, error.text); /* the exit code tells it too */
    return false;
}

int main(int argc, char **argv)
{
    const bool is_early = argc == 3 && strcmp(argv[1], "--early") == 0;
    if (argc < 2) { /* liblxc appends further arguments */
        (void)fprintf(stderr, "usage: atoll-lxc-plug [--early] FOLDER\n");
        return 2;
    }
    struct plugger plugger = {.folder = argv[is_early ? 2 : 1], .loop = atl_loop_new()};
    const bool has_failed = !is_early && !plug_now(&plugger);
    if (is_early) {
        plug_early(&plugger);
        (void)close(COMPUTE_CT_PORTS_LOCK_FD); /* the hook continues */
    }
    if (plugger.bus != NULL)
        atl_bus_close(&plugger.bus);
    atl_loop_free(plugger.loop);
    atl_arena_done(&plugger.arena);
    return has_failed;
}
