/* Changes an interface, adds a mount point or sets the host name of a running container. */
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "io/fs.h"
#include "io/process.h"

static int open_namespace(pid_t pid, const char *kind)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%d/ns/%s", (int)pid, kind);
    return open(path, O_RDONLY | O_CLOEXEC);
}

static enum atl_code enter_namespace(int fd, struct atl_error *err)
{
    if (fd < 0 || setns(fd, 0) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot enter the container: %s", strerror(errno));
    return ATL_OK;
}

/* --- interfaces --- */

constexpr int WORDS_MAX = 24;

bool compute_ct_run_line(char *line, struct atl_error *err)
{
    const char *words[WORDS_MAX + 1] = {0};
    char *rest = line;
    for (size_t i = 0; i < WORDS_MAX && rest != NULL; i++)
        words[i] = strsep(&rest, " ");
    return atl_process_run(&(const struct atl_process_options){.argv = words}, NULL, NULL, err) == ATL_OK;
}

__attribute__((format(printf, 2, 3))) static bool run_command(struct atl_error *err, const char *format, ...)
{
    char line[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args); /* names and addresses are short */
    va_end(args);
    return compute_ct_run_line(line, err);
}

static bool is_same(const char *one, const char *other)
{
    return strcasecmp(one ?: "", other ?: "") == 0;
}

static bool is_address(const char *ip)
{
    return ip != NULL && strchr(ip, '/') != NULL;
}

/* One address family of an interface, before and after. */
struct addressing {
    const char *family;
    const char *old_ip;
    const char *old_gw;
    const char *ip;
    const char *gw;
};

static bool set_address(const char *name, const struct addressing *change, struct atl_error *err)
{
    const char *family = change->family;
    if (is_same(change->old_ip, change->ip) && is_same(change->old_gw, change->gw))
        return true;
    if (change->old_gw != NULL) /* the guest may have removed both itself */
        (void)run_command(NULL, "ip %s route delete default via %s dev %s", family, change->old_gw, name);
    if (is_address(change->old_ip) && !is_same(change->old_ip, change->ip))
        (void)run_command(NULL, "ip %s address delete %s dev %s", family, change->old_ip, name);
    if (!is_address(change->ip))
        return true;
    return run_command(err, "ip %s address replace %s dev %s", family, change->ip, name) &&
           (change->gw == NULL ||
            run_command(err, "ip %s route replace default via %s dev %s onlink", family, change->gw, name));
}

static enum atl_code change_interface(const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err)
{
    static const Atoll__Lxc__V1__Net none = ATOLL__LXC__V1__NET__INIT;
    const Atoll__Lxc__V1__Net *net = spec->new_net;
    const Atoll__Lxc__V1__Net *old = spec->old_net;
    const bool stays = net != NULL && old != NULL && strcmp(old->name, net->name) == 0 &&
                       is_same(old->hwaddr, net->hwaddr) && if_nametoindex(spec->veth) != 0;
    if (!stays && if_nametoindex(spec->veth) != 0 && !run_command(err, "ip link delete dev %s", spec->veth))
        return ATL_E_IO;
    if (net == NULL)
        return ATL_OK;
    if (!stays &&
        !run_command(err, "ip link add name %s type veth peer name %s%s%s netns %d", spec->veth, net->name,
                     net->hwaddr != NULL ? " address " : "", net->hwaddr ?: "", spec->init))
        return ATL_E_IO;
    const int mtu = net->has_mtu ? (int)net->mtu : compute_ct_bridge_mtu(net->bridge);
    ATL_CLOSE_AT_EXIT int network = open_namespace(spec->init, "net");
    if (enter_namespace(network, err) != ATL_OK)
        return ATL_E_IO;
    old = stays ? old : &none;
    const struct addressing v4 = {"-4", old->ip, old->gw, net->ip, net->gw};
    const struct addressing v6 = {"-6", old->ip6, old->gw6, net->ip6, net->gw6};
    const bool is_set = run_command(err, "ip link set dev %s mtu %d%s", net->name, mtu, stays ? "" : " up") &&
                        set_address(net->name, &v4, err) && set_address(net->name, &v6, err);
    return is_set ? ATL_OK : ATL_E_IO;
}

/* --- mount points --- */

/*
 * Returns a copy of the mount whose flags an unprivileged container cannot clear, as after a start; or -1.
 * The kernel locks them when a mount passes into another user namespace. A child that shares our descriptors
 * does that, because no process can return from there.
 */
static int copy_locked(const char *staged)
{
    ATL_CLOSE_AT_EXIT int tree = open("/", O_PATH | O_CLOEXEC); /* reserves the number */
    const pid_t pid = tree >= 0 ? (pid_t)syscall(SYS_clone, CLONE_FILES | SIGCHLD, NULL, NULL, NULL, 0) : -1;
    if (pid == 0) {
        const int copy = unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0
                             ? open_tree(AT_FDCWD, staged, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)
                             : -1;
        _exit(copy >= 0 && dup3(copy, tree, O_CLOEXEC) >= 0 && close(copy) == 0 ? 0 : errno);
    }
    int status = 0;
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        return -1;
    errno = WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
    return status == 0 ? ATL_STEAL_FD(tree) : -1;
}

/* Call it in the monitor's mount namespace, where resizes and snapshots expect the volume. */
static enum atl_code add_mount(const Atoll__Lxc__V1__HotplugSpec *spec, int guest_mounts,
                               struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *staged = atl_format("%s/%s", spec->folder, spec->mount->slot);
    (void)umount2(staged, MNT_DETACH); /* left by an attempt that failed */
    ATL_TRY(compute_ct_mount_volumes(spec->folder, &spec->mount, 1, spec->map, err));
    const bool is_file = compute_ct_mount_is_file(spec->mount); /* the container does not see the source */
    ATL_CLOSE_AT_EXIT int own_mounts = open_namespace(getpid(), "mnt");
    ATL_CLOSE_AT_EXIT int tree = spec->map != NULL && (spec->mount->ro || spec->mount->options != NULL)
                                     ? copy_locked(staged)
                                     : open_tree(AT_FDCWD, staged, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    enum atl_code code = tree >= 0
                             ? enter_namespace(guest_mounts, err)
                             : atl_fail(err, ATL_E_IO, NULL, "cannot copy the mount: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int target = -1;
    if (code == ATL_OK)
        code = compute_ct_open_target(spec->mount, is_file, spec->map, &target, err);
    if (code == ATL_OK &&
        move_mount(tree, "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0)
        code =
            atl_fail(err, ATL_E_IO, NULL, "cannot mount on '%s': %s", spec->mount->target, strerror(errno));
    if (code != ATL_OK && setns(own_mounts, 0) == 0)
        (void)umount2(staged, MNT_DETACH); /* frees the loop device */
    return code;
}

/* --- the whole change --- */

static enum atl_code set_hostname(const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err)
{
    struct stat own;
    struct stat guest;
    ATL_CLOSE_AT_EXIT int names = open_namespace(spec->init, "uts");
    if (names >= 0 && fstat(names, &guest) == 0 && stat("/proc/self/ns/uts", &own) == 0 &&
        own.st_ino == guest.st_ino)
        return atl_fail(err, ATL_E_STATE, NULL, "the container shares the host's name");
    ATL_TRY(enter_namespace(names, err));
    if (sethostname(spec->hostname, strlen(spec->hostname)) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot set the host name: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code write_files(void *user, struct atl_error *err)
{
    Atoll__Lxc__V1__Setup *setup = user;
    if (setup->follows_lease) { /* the resolver keeps the name servers of the lease */
        setup->n_nameserver = 0;
        setup->searchdomain = NULL;
    }
    return compute_ct_setup_apply(setup, err);
}

enum atl_code compute_ct_hotplug(const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int monitor_mounts = open_namespace(spec->monitor, "mnt");
    ATL_CLOSE_AT_EXIT int guest_mounts = open_namespace(spec->init, "mnt");
    if (spec->veth != NULL)
        ATL_TRY(change_interface(spec, err));
    if (spec->hostname != NULL)
        ATL_TRY(set_hostname(spec, err));
    ATL_TRY(enter_namespace(monitor_mounts, err));
    if (spec->mount != NULL)
        return add_mount(spec, guest_mounts, err);
    if (spec->setup == NULL)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *root = atl_format("%s/rootfs", spec->folder);
    return compute_ct_sandbox_run(root, spec->map, -1, write_files, spec->setup, err);
}
