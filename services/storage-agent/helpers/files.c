/* atoll-storage-files: serves the requests of files.proto on its standard input; see files.h. */
/*
 * Security of storage-files. User: atoll-storage, with the capabilities for files. Outside input: the files
 * of containers.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "atoll/storage/v1/files.atl.h"
#include "files/client.h"
#include "files/files.h"
#include "files/mount.h"
#include "files/tree.h"
#include "io/descriptors.h"
#include "io/fs.h"
#include "io/thread.h"
#include "process/process.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "tool/ext4.h"
#include "tool/qemu_img.h"
#include "tools/folder_copy.h"
#include "tools/run.h"

constexpr int IDLE_MS = 30000;
constexpr int PROGRESS_MS = 200;
constexpr int STANDARD_FDS = 3;

struct operation {
    const Atoll__Storage__V1__FilesRequest *request;
    struct atl_descriptors passed;
    struct atl_arena arena;
    Atoll__Storage__V1__FilesReply reply;
    struct atl_error error;
    int fd; /* for the reply, or -1 */
    /* Shared with watch_agent(). */
    atomic_bool cancel;
    atomic_uint progress;
    int end; /* an eventfd */
};

static void operation_done(struct operation *operation)
{
    atl_descriptors_close(&operation->passed);
    atl_arena_done(&operation->arena);
    storage_close_fd(&operation->fd);
}

static bool send_reply(const Atoll__Storage__V1__FilesReply *reply, int fd)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCBinaryData packed = atl_pack(&reply->base, &arena);
    return atl_descriptors_send(STDIN_FILENO, packed.data, packed.len, &fd, fd >= 0);
}

/* The kernel takes the capabilities for files away from a thread that leaves the file system user 0. */
static void set_root(bool is_root)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    const bool is_read = syscall(SYS_capget, &header, sets) == 0;
    (void)setfsuid(is_root ? 0 : geteuid()); /* after a failure the server refuses the access */
    const bool is_kept = is_read && syscall(SYS_capset, &header, sets) == 0;
    atl_assert(is_kept);
}

/* --- system calls --- */

static int make_call(struct operation *operation)
{
    const Atoll__Storage__V1__FilesRequest *request = operation->request;
    const int first = operation->passed.count > 0 ? operation->passed.fds[0] : AT_FDCWD;
    const int second = operation->passed.count > 1 ? operation->passed.fds[1] : AT_FDCWD;
    const char *name = request->name ?: "";
    const char *other = request->other ?: "";
    switch (request->operation) {
    case FILES_OPEN:
        return operation->fd =
                   files_open_resolved(first, name, (int)request->flags, request->mode, request->resolve);
    case FILES_MKDIR:
        return files_mkdirat(first, name, request->mode);
    case FILES_UNLINK:
        return files_unlinkat(first, name, (int)request->flags);
    case FILES_RENAME:
        return files_renameat2(first, name, second, other, (unsigned int)request->flags);
    case FILES_SYMLINK:
        return files_symlinkat(other, first, name);
    case FILES_CHOWN:
        return files_chown(first, name, request->uid, request->gid);
    case FILES_CHMOD:
        return files_fchmod(first, request->mode);
    case FILES_SET_MTIME:
        return files_set_mtime(first,
                               (struct timespec){request->time / ATL_SECOND, request->time % ATL_SECOND});
    case FILES_SET_ATTRIBUTE:
        return files_set_attribute(first, name, other);
    default:
        errno = ENOSYS;
        return -1;
    }
}

/* --- long operations --- */

static enum atl_code copy_folder(struct operation *operation)
{
    const Atoll__Storage__V1__FilesCopy *given = operation->request->copy;
    struct storage_folder_copy copy = {.cancel = &operation->cancel,
                                       .progress = &operation->progress,
                                       .total_bytes = given->total_bytes,
                                       .limit_bytes_s = given->limit_bytes_s,
                                       .copied_at = given->copied_at,
                                       .syncs = given->syncs,
                                       .done_bytes = given->done_bytes,
                                       .started_at = given->started_at};
    const enum atl_code code =
        storage_folder_copy(&copy, operation->passed.fds[0], operation->passed.fds[1], &operation->error);
    pb_storage_files_reply_set_bytes(&operation->reply, copy.done_bytes);
    return code;
}

/* Returns the program to start, or NULL if the helper does not run it in this way. */
static const char *find_tool(const char *name, bool keeps_capabilities, struct atl_arena *arena)
{
    static const char *const confined[] = {ATL_QEMU_IMG, "gzip", "bzip2", "xz", "zstd", "lzop"};
    if (strcmp(name, ATL_MKFS_EXT4) == 0)
        return name;
    for (size_t i = 0; !keeps_capabilities && i < ATL_COUNT(confined); i++)
        if (strcmp(name, confined[i]) == 0)
            return name;
    static const char *const siblings[] = {"atoll-fetch", "atoll-import", "atoll-storage-tar"};
    const char *slash = strrchr(name, '/');
    for (size_t i = 0; slash != NULL && i < ATL_COUNT(siblings); i++)
        if (strcmp(slash + 1, siblings[i]) == 0)
            return atl_process_sibling(siblings[i], arena);
    return NULL;
}

static void on_tool_ended(const struct atl_process_end *end, void *user)
{
    Atoll__Storage__V1__FilesReply *reply = user;
    pb_storage_files_reply_set_exit_status(reply, end->exit_status);
    pb_storage_files_reply_set_signal(reply, end->signal);
    pb_storage_files_reply_set_timed_out(reply, end->timed_out);
    pb_storage_files_reply_set_cancelled(reply, end->cancelled);
}

static enum atl_code run_tool(struct operation *operation)
{
    const Atoll__Storage__V1__FilesTool *tool = operation->request->tool;
    const int *fds = operation->passed.fds;
    const char **argv = atl_arena_array(&operation->arena, const char *, tool->n_argv + 1);
    for (size_t i = 0; i < tool->n_argv; i++)
        argv[i] =
            i == 0 ? find_tool(tool->argv[0], tool->keeps_capabilities, &operation->arena) : tool->argv[i];
    if (argv[0] == NULL)
        return atl_fail(&operation->error, ATL_E_INVALID, NULL,
                        "atoll-storage-files does not run this program");
    const struct storage_run run = {.argv = argv,
                                    .fds = fds + STANDARD_FDS,
                                    .fd_count = (unsigned int)operation->passed.count - STANDARD_FDS,
                                    .writes_first = tool->writes_first,
                                    .keeps_capabilities = tool->keeps_capabilities,
                                    .timeout = tool->timeout,
                                    .cancel = &operation->cancel};
    struct atl_process_options options = storage_run_options(&run, &operation->arena);
    options.stdin_fd = fds[0];
    options.stdout_fd = fds[1];
    options.stderr_fd = fds[2];
    return atl_process_wait(&options, on_tool_ended, &operation->reply, &operation->error);
}

static void *watch_agent(void *user)
{
    struct operation *operation = user;
    struct pollfd watched[] = {{.fd = operation->end, .events = POLLIN},
                               {.fd = STDIN_FILENO, .events = POLLIN}};
    for (unsigned int reported = 0; watched[0].revents == 0 && watched[1].revents == 0;) {
        auto reply = pb_storage_files_reply();
        pb_storage_files_reply_set_progress(&reply, atomic_load(&operation->progress));
        if (reply.progress != reported)
            (void)send_reply(&reply, -1); /* poll() reports a lost agent */
        reported = reply.progress;
        (void)poll(watched, ATL_COUNT(watched), PROGRESS_MS);
    }
    atomic_store(&operation->cancel, true);
    return NULL;
}

static enum atl_code run_watched(struct operation *operation, enum atl_code (*run)(struct operation *))
{
    pthread_t thread;
    ATL_CLOSE_AT_EXIT int end = operation->end = eventfd(0, EFD_CLOEXEC);
    if (end < 0 || atl_thread_start(&thread, watch_agent, operation) != 0)
        return atl_fail(&operation->error, ATL_E_LIMIT, NULL, "atoll-storage-files cannot start a thread");
    const enum atl_code code = run(operation);
    (void)eventfd_write(end, 1);
    (void)pthread_join(thread, NULL);
    return code;
}

/* --- requests --- */

static enum atl_code carry_out(struct operation *operation)
{
    const Atoll__Storage__V1__FilesRequest *request = operation->request;
    const size_t count = operation->passed.count;
    if (request->operation == FILES_RUN && request->tool != NULL && count >= STANDARD_FDS)
        return run_watched(operation, run_tool);
    if (request->operation == FILES_COPY && request->copy != NULL && count == 2)
        return run_watched(operation, copy_folder);
    if (request->operation == FILES_REMOVE_TREE && request->name != NULL && count == 1)
        return files_remove_tree(operation->passed.fds[0], request->name, &operation->error);
    if (request->operation == FILES_MOUNT_IMAGE && count == 1)
        return files_mount_image(operation->passed.fds[0], &operation->fd, &operation->error);
    if ((request->operation == FILES_MEASURE || request->operation == FILES_MEASURE_FOR_IMAGE) &&
        count == 1) {
        const int fd = operation->passed.fds[0];
        pb_storage_files_reply_set_bytes(&operation->reply, request->operation == FILES_MEASURE
                                                                ? storage_folder_copy_measure(fd)
                                                                : storage_folder_measure_for_image(fd));
        return ATL_OK;
    }
    if (make_call(operation) >= 0)
        return ATL_OK;
    pb_storage_files_reply_set_error_number(&operation->reply, errno);
    return atl_fail(&operation->error, ATL_E_IO, NULL, "%s", strerror(errno));
}

static bool serve_one(void)
{
    static uint8_t packet[FILES_PACKET_MAX];
    ATL_CLEANUP(operation_done) struct operation operation = {.reply = pb_storage_files_reply(), .fd = -1};
    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, IDLE_MS) <= 0)
        return false;
    const ssize_t size = atl_descriptors_receive(STDIN_FILENO, packet, sizeof packet, &operation.passed);
    operation.request = size > 0 ? (const void *)atl_unpack(&atl_msg_storage_v1_FilesRequest, packet,
                                                            (size_t)size, &operation.arena)
                                 : NULL;
    if (operation.request == NULL)
        return false;
    const bool is_root = operation.request->as_root && operation.request->operation != FILES_RUN;
    if (is_root)
        set_root(true);
    pb_storage_files_reply_set_code(&operation.reply, carry_out(&operation));
    if (is_root)
        set_root(false);
    operation.reply.message = operation.error.text;
    atl_descriptors_close(&operation.passed); /* the agent may deactivate a device next */
    return send_reply(&operation.reply, operation.fd);
}

int main(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
    files_become_helper();
    while (serve_one())
        continue;
    return 0;
}
