/*
 * Host-managed DHCP. A companion runs udhcpc or the client of dhcp6.c for each interface, in the container's
 * network namespace and as the user nobody. It starts the clients again when the container reboots. The
 * container cannot see them.
 */
#include <errno.h>
#include <fcntl.h>
#include <lxc/lxccontainer.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "io/fs.h"
#include "pure/formats/ip.h"

constexpr int CLIENTS_MAX = 64;
constexpr int RETRY_MS = 200;
constexpr int SCRIPT_FD = 9;   /* udhcpc overwrites 3 and 4 */
constexpr int RESOLVER_FD = 8; /* the script has this number too */
constexpr int LEASED_SERVERS_MAX = 3;

#define CAPABILITIES "-all,+net_admin,+net_raw,+net_bind_service"

/* The clients pass each lease to this script. An application waits for the address, so the resolver comes
 * first. */
static const char script[] =
    "#!/bin/sh\n"
    "case $1 in deconfig | bound | renew) ;; *) exit 0 ;; esac\n"
    "[ \"$1\" != bound ] || [ -z \"$dns\" ] || { echo \"$dns\" >&8 && read -r _ <&8; }\n"
    "[ \"$1\" = renew ] || ip -4 address flush dev \"$interface\"\n"
    "[ -z \"$ip\" ] || ip address replace \"$ip/${mask:-32}\" dev \"$interface\"\n"
    "[ -z \"$router\" ] || ip route replace default via \"${router%% *}\" dev \"$interface\" onlink\n";

#define AS_NOBODY                                                                                            \
    "/usr/bin/setpriv", "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups",                       \
        "--inh-caps=" CAPABILITIES, "--ambient-caps=" CAPABILITIES, "--no-new-privs", "--pdeathsig=KILL"

/* The script, or this program, is passed as a descriptor: the user nobody needs no access to its folder. */
[[noreturn]] static void client_main(const char *interface, bool is_v6, int init_fd, const char *name,
                                     int resolver_fd)
{
    const char *const environment[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", NULL};
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/self/fd/%d", SCRIPT_FD);
    ATL_FREE_AT_EXIT char *option = atl_format("hostname:%.*s", (int)strcspn(name, "."), name);
    const int resolver = fcntl(resolver_fd, F_DUPFD_CLOEXEC, SCRIPT_FD + 1);
    int fd = is_v6 ? open("/proc/self/exe", O_RDONLY | O_CLOEXEC) : COMPUTE_CT_COMPANION_FD;
    if (setns(init_fd, CLONE_NEWNET) != 0 || dup2(fd, SCRIPT_FD) < 0 || fcntl(SCRIPT_FD, F_SETFD, 0) != 0 ||
        dup2(resolver, RESOLVER_FD) < 0)
        _exit(1);
    if (is_v6)
        (void)execle(AS_NOBODY, path, "--dhcp6", interface, (char *)NULL, environment);
    else
        (void)execle(AS_NOBODY, "busybox", "udhcpc", "-f", "-A", "3", "-i", interface, "-s", path, "-x",
                     option, (char *)NULL, environment);
    _exit(1);
}

static enum atl_code write_resolver(void *setup, struct atl_error *err)
{
    return compute_ct_setup_apply(setup, err);
}

/* A child writes the container's resolver, in the monitor's mount namespace. The line comes from the network.
 */
static void follow_lease(const Atoll__Lxc__V1__StartSpec *spec, int monitor_fd, char *line)
{
    Atoll__Lxc__V1__Setup setup = *spec->setup;
    char *servers[LEASED_SERVERS_MAX];
    setup.nameserver = servers;
    setup.n_nameserver = 0;
    for (char *word; setup.n_nameserver < LEASED_SERVERS_MAX && (word = strsep(&line, " \n")) != NULL;)
        if (atl_ip_is_valid(word))
            servers[setup.n_nameserver++] = word;
    const pid_t pid = setup.n_nameserver > 0 ? fork() : -1;
    if (pid == 0) {
        const char *root = atl_format("%s/rootfs", spec->folder);
        struct atl_error error = {0};
        _exit(setns(monitor_fd, CLONE_NEWNS) != 0 ||
              compute_ct_sandbox_run(root, spec->map, -1, write_resolver, &setup, &error) != ATL_OK);
    }
    if (pid > 0)
        (void)waitpid(pid, NULL, 0); /* after a failure, the container keeps the node's name servers */
}

/* Returns when init has exited. */
static void answer_scripts(const Atoll__Lxc__V1__StartSpec *spec, int init_fd, int monitor_fd,
                           int resolver_fd)
{
    struct pollfd fds[] = {{.fd = init_fd, .events = POLLIN}, {.fd = resolver_fd, .events = POLLIN}};
    while (fds[0].revents == 0) {
        char line[256] = "";
        if (poll(fds, ATL_COUNT(fds), -1) < 0 && errno != EINTR)
            return;
        if (fds[1].revents == 0 || read(resolver_fd, line, sizeof line - 1) <= 0)
            continue;
        if (spec->setup != NULL && spec->setup->follows_lease)
            follow_lease(spec, monitor_fd, line);
        (void)send(resolver_fd, "\n", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
}

/* Returns when init has exited. */
static void run_clients(const Atoll__Lxc__V1__StartSpec *spec, int init_fd, int monitor_fd)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return;
    ATL_CLOSE_AT_EXIT int own_end = pair[0];
    ATL_CLOSE_AT_EXIT int script_end = pair[1];
    const char *name = spec->ports != NULL ? spec->ports->hostname : NULL;
    pid_t pids[CLIENTS_MAX];
    size_t count = spec->n_dhcp + spec->n_dhcp6 < CLIENTS_MAX ? spec->n_dhcp + spec->n_dhcp6 : CLIENTS_MAX;
    for (size_t i = 0; i < count; i++) {
        bool is_v6 = i >= spec->n_dhcp;
        pids[i] = fork();
        if (pids[i] == 0)
            client_main(is_v6 ? spec->dhcp6[i - spec->n_dhcp] : spec->dhcp[i], is_v6, init_fd,
                        name ?: spec->name, script_end);
    }
    answer_scripts(spec, init_fd, monitor_fd, own_end);
    for (size_t i = 0; i < count; i++)
        if (pids[i] > 0 && kill(pids[i], SIGKILL) == 0)
            (void)waitpid(pids[i], NULL, 0); /* only reaps it */
}

static void serve_container(const Atoll__Lxc__V1__StartSpec *spec, int monitor_fd)
{
    struct pollfd monitor = {.fd = monitor_fd, .events = POLLIN};
    struct lxc_container *container = lxc_container_new(spec->name, spec->lxc_path);
    if (container == NULL)
        return;
    do {
        pid_t init = compute_ct_find_init(spec, container);
        ATL_CLOSE_AT_EXIT int init_fd = init > 0 ? (int)syscall(SYS_pidfd_open, init, 0) : -1;
        if (init_fd >= 0 && poll(&monitor, 1, 0) == 0) /* otherwise init belongs to a later start */
            run_clients(spec, init_fd, monitor_fd);
    } while (poll(&monitor, 1, RETRY_MS) == 0);
    (void)lxc_container_put(container); /* the process ends anyway */
}

enum atl_code compute_ct_dhcp_fork(const Atoll__Lxc__V1__StartSpec *spec, int *ret_fd, struct atl_error *err)
{
    if (spec->n_dhcp + spec->n_dhcp6 == 0)
        return ATL_OK;
    if (spec->n_dhcp > 0 && access("/bin/busybox", X_OK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s: host-managed DHCP needs the Debian package busybox on this node", spec->dhcp[0]);
    ATL_CLOSE_AT_EXIT int fd = memfd_create("dhcp-script", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd < 0 || !atl_write_all(fd, script, strlen(script)) ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot store the script of the DHCP client: %s",
                        strerror(errno));
    return compute_ct_companion_fork(spec, serve_container, fd, ret_fd, err);
}
