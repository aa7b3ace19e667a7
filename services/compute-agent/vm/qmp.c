/* Sends QMP commands to the QEMU of a guest, or to a qemu-storage-daemon that stands in for it. */
#include "vm/qmp.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "drivers/procfs.h"
#include "io/confine.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/thread.h"
#include "tool/qemu.h"
#include "tool/qmp.h"

static const atl_ns answer_within = 120 * ATL_SECOND;

struct compute_qmp_daemon {
    struct atl_process *process;
    bool has_ended;
    struct atl_qmp qmp;
    int grants;
};

/* --- qemu-storage-daemon --- */

static void on_daemon_ended(const struct atl_process_end *, void *user)
{
    ((struct compute_qmp_daemon *)user)->has_ended = true;
}

enum atl_code compute_qmp_open_daemon(struct compute_vm_task *worker, struct atl_error *err)
{
    /* If the worker is killed, the daemon must release the images. */
    const char *const confined[] = {
        atl_confine_program(&worker->arena), ATL_CONFINE_DEATH, "TERM", ATL_CONFINE_GRANTS, "4", NULL};
    const struct atl_tool tool = atl_qemu_storage_daemon(
        ATL_ARGS("--chardev", "socket,id=qmp,fd=3", "--monitor", "chardev=qmp"), &worker->arena);
    const char *const *argv = atl_tool_of(tool.package, confined, tool.argv, &worker->arena).argv;

    int ends[2] = {-1, -1};
    int grants[2] = {-1, -1};
    const bool has_sockets = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0 &&
                             socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, grants) == 0;
    struct compute_qmp_daemon *daemon = atl_new0(struct compute_qmp_daemon);
    daemon->qmp = (struct atl_qmp){.socket = ends[0], .timeout = answer_within};
    daemon->grants = grants[0];
    worker->daemon = daemon;
    int passed[] = {ends[1], grants[1]};
    const struct atl_process_options options = {
        .argv = argv, .pass = passed, .pass_count = ATL_COUNT(passed)};
    enum atl_code code = has_sockets
                             ? atl_process_start(atl_task_loop(worker->task), &options, on_daemon_ended,
                                                 daemon, &daemon->process, err)
                             : atl_fail(err, ATL_E_IO, NULL, "cannot create a socket: %s", strerror(errno));
    atl_close_ptr(&passed[0]);
    atl_close_ptr(&passed[1]);
    return code == ATL_OK ? atl_qmp_begin(&daemon->qmp, err) : code;
}

enum atl_code compute_qmp_grant(struct compute_vm_task *worker, const char *option, const char *path,
                                struct atl_error *err)
{
    if (worker->daemon == NULL || atl_confine_grant(worker->daemon->grants, option, path))
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "cannot give '%s' to qemu-storage-daemon: %s", path,
                    strerror(errno));
}

void compute_qmp_close_daemon(struct compute_vm_task *worker)
{
    struct compute_qmp_daemon *daemon = worker->daemon;
    if (daemon == NULL)
        return;
    if (daemon->process != NULL && !daemon->has_ended) {
        (void)compute_qmp_run(worker, "quit", NULL, NULL); /* it may exit without an answer */
        if (!atl_loop_wait(atl_task_loop(worker->task), &daemon->has_ended, answer_within))
            atl_process_free(daemon->process);
    }
    atl_qmp_done(&daemon->qmp);
    atl_close_ptr(&daemon->grants);
    free(ATL_STEAL(worker->daemon));
}

/* --- commands --- */

enum atl_code compute_qmp_exchange(const struct compute_driver *driver, void *hypervisor, uint32_t vmid,
                                   const char *command, struct json_object *arguments,
                                   struct json_object **ret_answer, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *text = atl_qmp_format(command, arguments);
    ATL_FREE_AT_EXIT char *answer = NULL;
    ATL_TRY(driver->qmp(hypervisor, vmid, text, &answer, err));
    *ret_answer = json_tokener_parse(answer);
    return ATL_OK;
}

enum atl_code compute_qmp_query(struct compute_vm_task *worker, const char *command,
                                struct json_object *arguments, struct json_object **ret_value,
                                struct atl_error *err)
{
    if (worker->daemon != NULL)
        return atl_qmp_run(&worker->daemon->qmp, command, arguments, ret_value, err);

    COMPUTE_JSON_AT_EXIT struct json_object *answer = NULL;
    ATL_TRY(compute_qmp_exchange(worker->driver, worker->hypervisor, worker->spec->vmid, command, arguments,
                                 &answer, err));
    ATL_TRY(atl_qmp_check(answer, command, err));
    *ret_value = json_object_get(compute_json_member(answer, "return"));
    return ATL_OK;
}

/* The thread's part. It outlives the caller if QEMU never answers. */
struct watched_command {
    const struct compute_driver *driver;
    void *hypervisor;
    uint32_t vmid;
    char *text;
    char *answer;
    enum atl_code code;
    struct atl_error error;
};

static void *send_watched(void *user)
{
    struct watched_command *watched = user;
    watched->code = watched->driver->qmp(watched->hypervisor, watched->vmid, watched->text, &watched->answer,
                                         &watched->error);
    return NULL;
}

/* Returns false if the thread still runs and QEMU has not touched a disk for `answer_within`. */
static bool join_unless_stalled(pthread_t thread, uint32_t vmid)
{
    uint64_t io_bytes = 0;
    for (atl_ns changed_at = atl_clock_monotonic(); atl_clock_monotonic() - changed_at < answer_within;) {
        struct timespec until;
        (void)clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += 5;
        if (pthread_timedjoin_np(thread, NULL, &until) == 0)
            return true;
        const uint64_t now_bytes = compute_guest_io_bytes(vmid);
        if (now_bytes != io_bytes)
            changed_at = atl_clock_monotonic();
        io_bytes = now_bytes;
    }
    return false;
}

enum atl_code compute_qmp_run_watched(struct compute_vm_task *worker, const char *command,
                                      struct json_object *arguments, struct atl_error *err)
{
    static struct watched_command watched; /* a worker sends no command after a stall */
    const uint32_t vmid = worker->spec->vmid;
    pthread_t thread;
    atl_assert(!worker->is_stalled);
    watched = (struct watched_command){.driver = worker->driver,
                                       .hypervisor = worker->hypervisor,
                                       .vmid = vmid,
                                       .text = atl_qmp_format(command, arguments)};
    int failed = atl_thread_start(&thread, send_watched, &watched);
    atl_assert(failed == 0); /* fatal, like running out of memory */
    worker->is_stalled = !join_unless_stalled(thread, vmid);
    if (worker->is_stalled)
        return atl_fail(err, ATL_E_DEADLINE, NULL,
                        "QEMU does not answer %s and has not touched its disks for %" PRId64
                        " s; 'atoll vm stop %" PRIu32 "' ends it and unlocks the VM",
                        command, answer_within / ATL_SECOND, vmid);
    free(ATL_STEAL(watched.text));
    ATL_FREE_AT_EXIT char *text = ATL_STEAL(watched.answer);
    if (watched.code != ATL_OK)
        return atl_fail_as(err, watched.code, NULL, watched.error.text, watched.error.coding);
    COMPUTE_JSON_AT_EXIT struct json_object *answer = json_tokener_parse(text);
    return atl_qmp_check(answer, command, err);
}

enum atl_code compute_qmp_run(struct compute_vm_task *worker, const char *command,
                              struct json_object *arguments, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *value = NULL;
    return compute_qmp_query(worker, command, arguments, &value, err);
}

enum atl_code compute_qmp_pass_fd(struct compute_vm_task *worker, const char *command,
                                  struct json_object *arguments, int fd, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *text = atl_qmp_format(command, arguments);
    return worker->driver->volumes->qmp_with_fd(worker->hypervisor, worker->spec->vmid, text, fd, err);
}
