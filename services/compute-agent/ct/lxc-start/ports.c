/* Starts and awaits the program that connects the interfaces of a container; see ct/lxc-plug/main.c. */
#include <fcntl.h>
#include <lxc/lxccontainer.h>
#include <net/if.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/process.h"
#include "pure/codec/pack.h"

constexpr int DEFAULT_MTU = 1500;

int compute_ct_bridge_mtu(const char *bridge)
{
    struct ifreq request = {0};
    ATL_CLOSE_AT_EXIT int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool is_known = bridge != NULL && atl_copy(request.ifr_name, sizeof request.ifr_name, bridge) &&
                          ioctl(fd, SIOCGIFMTU, &request) == 0;
    return is_known ? request.ifr_mtu : DEFAULT_MTU;
}

static bool has_ports(const Atoll__Lxc__V1__StartSpec *spec)
{
    return spec->ports != NULL && spec->ports->n_nic > 0;
}

/* It must not hold the task's lock, or the pipes on which the task waits. */
[[noreturn]] static void plugger_main(const char *program, const char *folder, int lock_fd)
{
    const int null_fd = open("/dev/null", O_WRONLY);
    if (dup2(null_fd, STDOUT_FILENO) >= 0 && dup2(null_fd, STDERR_FILENO) >= 0 &&
        dup2(lock_fd, COMPUTE_CT_PORTS_LOCK_FD) >= 0 && fcntl(COMPUTE_CT_PORTS_LOCK_FD, F_SETFD, 0) == 0 &&
        prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
        syscall(SYS_close_range, COMPUTE_CT_PORTS_LOCK_FD + 1U, ~0U, 0) == 0)
        (void)execl(program, program, "--early", folder, (char *)NULL);
    _exit(1);
}

enum atl_code compute_ct_ports_begin(const Atoll__Lxc__V1__StartSpec *spec, pid_t *ret_pid,
                                     struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0600};
    const char *path = atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS, spec->folder);
    (void)unlink(atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS_ERROR, spec->folder)); /* of the last run */
    (void)unlink(atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS_DONE, spec->folder));
    (void)unlink(atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS_WARNINGS, spec->folder));
    if (!has_ports(spec))
        return ATL_OK;
    const ProtobufCBinaryData bytes = atl_pack(&spec->ports->base, &arena);
    const enum atl_code code = atl_fs_write(path, bytes.data, bytes.len, &options, err);
    ATL_CLOSE_AT_EXIT int lock_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (code != ATL_OK || !atl_lock_try(lock_fd, ATL_LOCK_EXCLUSIVE))
        return code;
    const pid_t pid = fork(); /* without this process, the hook does all the work */
    if (pid == 0)
        plugger_main(atl_process_sibling("atoll-lxc-plug", &arena), spec->folder, lock_fd);
    *ret_pid = pid;
    return ATL_OK;
}

void compute_ct_end_child(pid_t pid)
{
    if (pid > 0 && kill(pid, SIGKILL) == 0)
        (void)waitpid(pid, NULL, 0); /* only reaps it */
}

enum atl_code compute_ct_add_ports(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (!has_ports(spec))
        return ATL_OK;
    bool is_set = container->set_config_item(
        container, "lxc.hook.start-host",
        atl_arena_format(&arena, "%s %s", atl_process_sibling("atoll-lxc-await", &arena), spec->folder));
    for (size_t i = 0; is_set && i < spec->ports->n_nic; i++) {
        const Atoll__Network__V1__Nic *nic = spec->ports->nic[i];
        is_set =
            nic->mtu != 0 || container->set_config_item(
                                 container, atl_arena_format(&arena, "lxc.net.%" PRIu32 ".mtu", nic->index),
                                 atl_arena_format(&arena, "%d", compute_ct_bridge_mtu(nic->bridge)));
    }
    return is_set
               ? ATL_OK
               : atl_fail(err, ATL_E_INTERNAL, NULL, "liblxc does not take the settings of the interfaces");
}

bool compute_ct_ports_failed(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_CT_PORTS_ERROR, spec->folder);
    char text[512];
    if (atl_fs_read_text(path, text, sizeof text, &(const struct atl_fs_read_options){.truncate = true},
                         NULL) != ATL_OK)
        return false;
    (void)atl_fail(err, ATL_E_STATE, NULL, "%s", text);
    return true;
}

void compute_ct_ports_log(struct atl_task *task, const Atoll__Lxc__V1__StartSpec *spec)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_CT_PORTS_WARNINGS, spec->folder);
    char text[2048];
    if (atl_fs_read_text(path, text, sizeof text, &(const struct atl_fs_read_options){.truncate = true},
                         NULL) != ATL_OK)
        return;
    for (char *rest = text; rest != NULL && *rest != '\0';)
        atl_task_warn(task, "%s", strsep(&rest, "\n"));
}
