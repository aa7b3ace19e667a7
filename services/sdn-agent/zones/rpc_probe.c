/* This node's part of a network check: sends probes and listens for those of the others. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/sdn/v1/sdn.msg.h"
#include "core/zones/probe.h"
#include "io/fs.h"
#include "zones/state.h"

constexpr atl_ns TICK = 20 * ATL_MS;
/* The nodes do not start at the same instant, so each sends several rounds and listens for one more. */
constexpr int ROUNDS = 4;
constexpr int ROUND_TICKS_MIN = 20;
constexpr int VNETS_PER_TICK = 32;
constexpr int RECEIVE_BYTES = 8 << 20;
constexpr int READS_PER_EVENT = 1024;

struct sdn_probe_op {
    struct sdn_zones *zones;
    struct atl_request *request; /* its arena holds the probe */
    struct sdn_snapshot *snapshot;
    struct sdn_probe probe;
    struct atl_watch *watch;
    struct atl_timer *timer;
    size_t tick;
    size_t round_ticks; /* the same on all nodes */
    size_t slot;
    int socket;
    uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_TAG_BYTES + UINT16_MAX];
};

static void free_op(struct sdn_probe_op *op)
{
    op->zones->probes[op->slot] = NULL;
    atl_watch_free(op->watch);
    atl_timer_free(op->timer);
    if (op->socket >= 0)
        (void)close(op->socket);
    sdn_snapshot_release(&op->snapshot);
    free(op);
}

static void finish(struct sdn_probe_op *op)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const struct sdn_problems problems = sdn_current_problems(op->zones, arena);
    const char *only = op->probe.request->vnet;
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(&op->snapshot->config, only);
    auto reply = pb_sdn_check_reply();
    size_t capacity = 0;
    for (size_t i = 0; i < problems.count; i++) {
        const struct sdn_purpose *purpose = &problems.items[i].purpose;
        if (vnet != NULL && ((purpose->vnet != NULL && strcmp(purpose->vnet, only) != 0) ||
                             (purpose->zone != NULL && strcmp(purpose->zone, vnet->zone) != 0)))
            continue;
        auto finding = pb_sdn_finding_new(arena);
        pb_sdn_finding_set_vnet(finding, purpose->vnet);
        pb_sdn_finding_set_to(finding, op->zones->sdn->node);
        pb_sdn_finding_set_result(finding, "node");
        pb_sdn_finding_set_message(finding, sdn_problem_to_text(&problems.items[i], arena));
        pb_sdn_check_reply_add_entry(&reply, arena, &capacity, finding);
    }
    sdn_probe_report(&op->probe, arena, &reply);
    (void)atl_request_reply(op->request, &reply.base);
    free_op(op);
}

static void send_probes(struct sdn_probe_op *op, const struct sdn_probe_vnet *vnet)
{
    const struct sockaddr_ll to = {
        .sll_family = AF_PACKET, .sll_protocol = htons(SDN_PROBE_TYPE), .sll_ifindex = vnet->link};
    for (int is_large = 0; is_large < 2 && vnet->link != 0; is_large++) {
        sdn_probe_write(&op->probe, vnet, is_large, op->frame);
        /* A probe that cannot be sent is missing at the other nodes, which report it. */
        (void)sendto(op->socket, op->frame,
                     SDN_PROBE_HEADER_BYTES + (is_large ? vnet->mtu : SDN_PROBE_SMALL_BYTES), 0,
                     (const struct sockaddr *)&to, sizeof to);
    }
}

static void send_bridge_probes(struct sdn_probe_op *op, size_t at)
{
    const struct sdn_probe_bridge *bridge = &op->probe.bridges[at];
    const uint16_t type = op->probe.request->bridges[at]->tag != 0 ? ETH_P_8021Q : SDN_PROBE_TYPE;
    for (size_t i = 0; i < 2 * bridge->uplink_count; i++) {
        const struct sockaddr_ll to = {
            .sll_family = AF_PACKET, .sll_protocol = htons(type), .sll_ifindex = bridge->uplinks[i / 2]};
        const size_t size = sdn_probe_write_for_bridge(&op->probe, at, i % 2 == 1, op->frame);
        (void)sendto(op->socket, op->frame, size, 0, (const struct sockaddr *)&to, sizeof to); /* as above */
    }
}

static void on_tick(void *user)
{
    struct sdn_probe_op *op = user;
    const size_t first = op->tick % op->round_ticks * VNETS_PER_TICK;
    for (size_t i = first;
         op->tick < ROUNDS * op->round_ticks && i < first + VNETS_PER_TICK && i < op->probe.count; i++)
        send_probes(op, &op->probe.vnets[i]);
    for (size_t i = first; op->tick < ROUNDS * op->round_ticks && i < first + VNETS_PER_TICK &&
                           i < op->probe.request->n_bridges;
         i++)
        send_bridge_probes(op, i);
    if (++op->tick > ROUNDS * op->round_ticks + ROUND_TICKS_MIN)
        finish(op);
}

static void on_frames(void *user, unsigned int)
{
    struct sdn_probe_op *op = user;
    for (int i = 0; i < READS_PER_EVENT; i++) {
        uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES];
        struct sockaddr_ll from = {0};
        alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct tpacket_auxdata))] = {0};
        struct tpacket_auxdata more = {0};
        struct iovec part = {frame, sizeof frame};
        struct msghdr message = {.msg_name = &from,
                                 .msg_namelen = sizeof from,
                                 .msg_iov = &part,
                                 .msg_iovlen = 1,
                                 .msg_control = control,
                                 .msg_controllen = sizeof control};
        const ssize_t size = recvmsg(op->socket, &message, 0);
        if (size < 0)
            return;
        if (CMSG_FIRSTHDR(&message) != NULL)
            memcpy(&more, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof more);
        if (from.sll_pkttype != PACKET_OUTGOING)
            sdn_probe_read(&op->probe, from.sll_ifindex, more.tp_vlan_tci & 0xfff, frame, (size_t)size);
    }
}

/* Only a socket for all protocols sees the frames on the port of a bridge. Its filter keeps the other traffic
 * out. */
static int open_socket(bool hears_ports)
{
    struct sock_filter steps[] = {BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 2 * ETH_ALEN),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SDN_PROBE_TYPE, 0, 1),
                                  BPF_STMT(BPF_RET | BPF_K, SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES),
                                  BPF_STMT(BPF_RET | BPF_K, 0)};
    const struct sock_fprog filter = {ATL_COUNT(steps), steps};
    const struct sockaddr_ll all = {.sll_family = AF_PACKET,
                                    .sll_protocol = htons(hears_ports ? ETH_P_ALL : SDN_PROBE_TYPE)};
    ATL_CLOSE_AT_EXIT int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_AUXDATA, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (const struct sockaddr *)&all, sizeof all) != 0)
        return -1;
    /* cppcheck-suppress resourceLeak ; the function returns the descriptor */
    return ATL_STEAL_FD(fd);
}

static enum atl_code begin(struct sdn_probe_op *op, const Atoll__Sdn__V1__ProbeRequest *params,
                           struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const struct sdn_config *config = &op->snapshot->config;
    struct sdn_network kernel = {0};
    op->socket = open_socket(params->n_bridges > 0);
    if (op->socket < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open a packet socket: %s", strerror(errno));
    (void)setsockopt(op->socket, SOL_SOCKET, SO_RCVBUFFORCE, &(int){RECEIVE_BYTES}, sizeof(int));
    ATL_TRY(sdn_read_kernel(arena, &kernel, err));
    op->probe = sdn_probe_begin(config, params, op->zones->sdn->node, arena);
    for (size_t i = 0; i < op->probe.count; i++) {
        const struct sdn_device *bridge = sdn_network_device(&kernel, op->probe.vnets[i].vnet->id);
        if (bridge == NULL || bridge->owner != SDN_OWN)
            continue;
        op->probe.vnets[i].link = bridge->index;
        op->probe.vnets[i].mtu = bridge->mtu < UINT16_MAX ? bridge->mtu : UINT16_MAX;
    }
    sdn_probe_find_uplinks(&op->probe, &kernel, arena);
    const size_t most = params->n_bridges + (params->vnet == NULL ? config->files[SDN_VNETS].count : 0);
    op->round_ticks = ROUND_TICKS_MIN + most / VNETS_PER_TICK;
    op->watch = atl_loop_fd(op->zones->sdn->loop, op->socket, ATL_READ, on_frames, op);
    op->timer = atl_loop_timer(op->zones->sdn->loop, TICK, TICK, on_tick, op);
    return ATL_OK;
}

enum atl_code sdn_rpc_probe(struct sdn_zones *zones, struct atl_request *request,
                            const Atoll__Sdn__V1__ProbeRequest *in, struct atl_error *err)
{
    size_t slot = 0;
    while (slot < SDN_PROBES_MAX && zones->probes[slot] != NULL)
        slot++;
    if (slot == SDN_PROBES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%d checks are already running", SDN_PROBES_MAX);
    struct sdn_probe_op *op = zones->probes[slot] = atl_new0(struct sdn_probe_op);
    op->zones = zones;
    op->request = request;
    op->slot = slot;
    op->snapshot = sdn_files_running(zones);
    op->snapshot->references++;
    if (begin(op, in, err) == ATL_OK)
        return ATL_OK;
    atl_request_fail(request, err, NULL);
    free_op(op);
    return ATL_OK;
}

void sdn_probes_stop(struct sdn_zones *zones)
{
    for (size_t i = 0; i < SDN_PROBES_MAX; i++)
        if (zones->probes[i] != NULL)
            free_op(zones->probes[i]); /* the bus ends the request when it closes */
}
