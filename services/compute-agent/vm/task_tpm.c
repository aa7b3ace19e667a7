/*
 * Starts swtpm for a VM. It runs as QEMU's user, keeps its state in the volume tpmstate0, and exits when QEMU
 * disconnects.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/process.h"
#include "vm/task.h"

#define SWTPM "/usr/bin/swtpm"
constexpr atl_ns READY_WITHIN = 30 * ATL_SECOND;

enum command { GET_CAPABILITY = 1, SHUTDOWN = 3 }; /* of swtpm's control channel */

static char *socket_path(struct compute_vm_task *worker)
{
    return atl_arena_format(&worker->arena, "%s/qemu/%" PRIu32 "/swtpm.sock", atl_task_run_dir(worker->task),
                            worker->spec->vmid);
}

/* Returns true if swtpm answers. */
static bool send_command(struct compute_vm_task *worker, enum command command)
{
    const uint8_t request[4] = {0, 0, 0, (uint8_t)command};
    uint8_t answer[8];
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    return fd >= 0 && atl_copy(address.sun_path, sizeof address.sun_path, socket_path(worker)) &&
           connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
           send(fd, request, sizeof request, MSG_NOSIGNAL) > 0 && poll(&readable, 1, 2000) > 0 &&
           read(fd, answer, sizeof answer) > 0;
}

void compute_vm_stop_tpm(struct compute_vm_task *worker)
{
    (void)send_command(worker, SHUTDOWN); /* normally it has already exited */
    (void)unlink(socket_path(worker));
}

static const char *pid_path(struct compute_vm_task *worker)
{
    return compute_vm_note_path(atl_task_run_dir(worker->task), worker->spec->vmid, "swtpm-pid",
                                &worker->arena);
}

static enum atl_code note_pid(struct compute_vm_task *worker, pid_t pid, struct atl_error *err)
{
    const char *text =
        atl_arena_format(&worker->arena, "%d %" PRIu64 "\n", (int)pid, atl_process_started(pid));
    return atl_fs_write(pid_path(worker), text, strlen(text),
                        &(const struct atl_fs_write_options){.open_flags = O_CREAT | O_TRUNC, .mode = 0600},
                        err);
}

void compute_vm_kill_tpm(struct compute_vm_task *worker)
{
    char text[64];
    char *rest = NULL;
    if (atl_fs_read_text(pid_path(worker), text, sizeof text, NULL, NULL) != ATL_OK)
        return;
    const pid_t pid = (pid_t)strtol(text, &rest, 10);
    const uint64_t started = strtoull(rest, NULL, 10);
    if (pid > 1 && started != 0 && atl_process_started(pid) == started)
        (void)kill(pid, SIGKILL);
    (void)unlink(socket_path(worker));
    (void)unlink(pid_path(worker));
}

static void on_swtpm_ended(const struct atl_process_end *, void *user)
{
    *(bool *)user = true;
}

static enum atl_code run_swtpm(struct compute_vm_task *worker, const struct atl_process_options *options,
                               const char *log_path, struct atl_error *err)
{
    struct atl_loop *loop = atl_task_loop(worker->task);
    struct atl_process *process = NULL;
    bool ended = false;
    ATL_TRY(atl_process_start(loop, options, on_swtpm_ended, &ended, &process, err));
    enum atl_code code = note_pid(worker, atl_process_pid(process), err);
    if (code != ATL_OK) {
        atl_process_free(process);
        return code;
    }
    for (atl_ns end = atl_clock_monotonic() + READY_WITHIN; !ended && atl_clock_monotonic() < end;) {
        if (send_command(worker, GET_CAPABILITY)) {
            atl_process_detach(&process);
            return ATL_OK;
        }
        (void)atl_loop_wait(loop, &ended, 20 * ATL_MS);
    }
    if (!ended)
        atl_process_free(process);
    char reason[256];
    (void)atl_fs_read_text(log_path, reason, sizeof reason,
                           &(const struct atl_fs_read_options){.truncate = true}, NULL);
    return atl_fail(err, ATL_E_IO, "tpmstate0", "tpmstate0: swtpm did not start: %.*s",
                    (int)strcspn(reason, "\n"), reason);
}

enum atl_code compute_vm_check_tpm(struct compute_vm_task *worker, const struct compute_machine *machine,
                                   struct atl_error *err)
{
    const struct compute_volume *volume = compute_machine_volume(machine, "tpmstate0");
    if (access(SWTPM, X_OK) != 0 || access(SWTPM "_setup", X_OK) != 0) /* libvirt looks for both */
        return atl_fail(err, ATL_E_ABSENT, "tpmstate0",
                        "tpmstate0 needs the Debian packages swtpm and swtpm-tools on this node");
    if (volume == NULL || strchr(volume->path, ',') != NULL)
        return atl_fail(err, ATL_E_INVALID, "tpmstate0",
                        "tpmstate0 needs a volume without a comma in its path");
    if (getpwnam(worker->spec->qemu_user) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "QEMU's user '%s' does not exist", worker->spec->qemu_user);
    return ATL_OK;
}

enum atl_code compute_vm_start_tpm(struct compute_vm_task *worker, const struct compute_machine *machine,
                                   struct atl_error *err)
{
    struct atl_arena *arena = &worker->arena;
    const struct compute_volume *volume = compute_machine_volume(machine, "tpmstate0");
    const char *version = worker->file.main->config->tpmstate0->version;
    ATL_TRY(compute_vm_check_tpm(worker, machine, err));
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    atl_assert(volume != NULL && user != NULL);
    (void)!chown(volume->path, user->pw_uid, (gid_t)-1); /* swtpm reports it if it has no access */
    const char *log_path =
        compute_vm_note_path(atl_task_run_dir(worker->task), worker->spec->vmid, "swtpm", arena);
    ATL_CLOSE_AT_EXIT int log = open(log_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (log < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", log_path, strerror(errno));
    /* setpriv drops root before swtpm creates its socket in the folder of QEMU's user. */
    const char *const argv[] = {"setpriv",
                                atl_arena_format(arena, "--reuid=%u", (unsigned int)user->pw_uid),
                                atl_arena_format(arena, "--regid=%u", (unsigned int)user->pw_gid),
                                "--init-groups",
                                SWTPM,
                                "socket",
                                "--terminate",
                                "--tpmstate",
                                atl_arena_format(arena, "backend-uri=file://%s", volume->path),
                                "--ctrl",
                                atl_arena_format(arena, "type=unixio,path=%s,mode=0600", socket_path(worker)),
                                version != NULL && strcmp(version, "v2.0") == 0 ? "--tpm2" : NULL,
                                NULL};
    const struct atl_process_options options = {.argv = argv, .stdout_fd = log, .stderr_fd = log};
    return run_swtpm(worker, &options, log_path, err);
}
