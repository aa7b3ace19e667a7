/* The warnings about programs that run, but do not answer. Each question has a time limit. */
#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "atoll/bus/v1/bus.msg.h"
#include "atoll/bus/v1/service.atl.h"
#include "health/checks.h"
#include "io/file_probe.h"
#include "io/fs.h"
#include "pure/base/big_endian.h"

static const atl_ns answer_within = 5 * ATL_SECOND;

static void report_silence(struct node_checks *checks, const char *service)
{
    node_add_finding(
        &checks->own,
        &(struct node_finding){.check = &node_service_silent, .subject = service, .words = {service}});
}

/* A service that is down refuses the call, and has a warning of its own. */
static enum atl_code ping_agents(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    static const char *const agents[] = {"config-store", "compute-agent", "storage-agent",
                                         "sdn-agent",    "backup-agent",  "ha-crm"};
    const Atoll__Bus__V1__PingRequest ping = pb_bus_ping_request();
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_oneshot_bus(call, &bus, err));
    for (size_t i = 0; i < ATL_COUNT(agents); i++) {
        const struct atl_call_options options = {.service = agents[i], .deadline = answer_within};
        const ProtobufCMessage *output = NULL;
        if (!atl_list_has(&checks->stopped_services, agents[i]) &&
            atl_bus_call_wait(bus, &atl_rpc_bus_v1_Health_Ping, &ping.base, &options, call->arena, &output,
                              NULL) == ATL_E_DEADLINE) {
            report_silence(checks, agents[i]);
            checks->has_silent_agent = true;
        }
    }
    return ATL_OK;
}

/* Sends the first call of every client, which asks for the kinds of authentication. Any reaction counts. */
static bool is_libvirtd_silent(void)
{
    constexpr int PROGRAM = 0x20008086;
    constexpr int VERSION = 1;
    constexpr int AUTH_LIST = 66;
    constexpr int WORDS = 7;
    static const uint32_t words[WORDS] = {4 * WORDS, PROGRAM, VERSION, AUTH_LIST};
    static const struct sockaddr_un address = {.sun_family = AF_UNIX,
                                               .sun_path = "/run/libvirt/libvirt-sock"};
    uint8_t packet[4 * WORDS];
    for (size_t i = 0; i < WORDS; i++)
        atl_big_endian_put(packet + 4 * i, 4, words[i]);
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        return errno == EAGAIN; /* it has accepted none of many connections */
    struct pollfd answer = {.fd = fd, .events = POLLIN};
    return send(fd, packet, sizeof packet, MSG_NOSIGNAL) == sizeof packet &&
           poll(&answer, 1, (int)(answer_within / ATL_MS)) == 0;
}

/* The file `run` of a running container has the line "monitor PID START". */
static bool is_monitor_stopped(struct atl_oneshot *call, const char *vmid)
{
    const char *run =
        node_read_optional(call, atl_arena_format(call->arena, "%s/lxc/%s/run", call->run_dir, vmid));
    const char *line = strstr(run, "monitor ");
    if (line == NULL)
        return false;
    const long pid = strtol(line + strlen("monitor "), NULL, 10);
    const char *state =
        strrchr(node_read_optional(call, atl_arena_format(call->arena, "/proc/%ld/stat", pid)), ')');
    return state != NULL && state[1] == ' ' && (state[2] == 'T' || state[2] == 't');
}

static void check_monitors(struct atl_oneshot *call, struct node_checks *checks)
{
    DIR *folder = opendir(atl_arena_format(call->arena, "%s/lxc", call->run_dir));
    if (folder == NULL)
        return; /* no container has run since the boot */
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        const char *vmid = atl_arena_strdup(call->arena, entry->d_name);
        if (entry->d_type == DT_DIR && vmid[0] != '.' && is_monitor_stopped(call, vmid))
            node_add_finding(
                &checks->own,
                &(struct node_finding){.check = &node_monitor_silent, .subject = vmid, .words = {vmid}});
    }
    (void)closedir(folder); /* read-only */
}

enum atl_code node_check_silence(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    if (is_libvirtd_silent())
        report_silence(checks, "libvirtd");
    if (atl_file_probe_wait(ATL_LXCFS "/proc/uptime", answer_within) == ATL_E_DEADLINE)
        report_silence(checks, "lxcfs");
    check_monitors(call, checks);
    return ping_agents(call, checks, err);
}
