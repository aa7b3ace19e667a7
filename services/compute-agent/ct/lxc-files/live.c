/* The course of a live restore, and the list of the files that are still empty; see live.h. */
#include "ct/lxc-files/live.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/descriptors.h"
#include "io/fs.h"

constexpr int QUEUE_BYTES = 8192; /* Linux limits the descriptors that one user has in flight */

/* One datagram from the sandbox: a file with its descriptor, or the error that ends the list. */
struct notice {
    uint64_t payload_offset;
    uint64_t size_bytes;
    struct atl_error error;
};

bool compute_ct_defer_file(const struct atl_pxar_entry *entry, int fd, void *)
{
    struct notice notice = {.payload_offset = entry->payload_offset, .size_bytes = entry->size};
    return atl_descriptors_send(COMPUTE_CT_DEFER_FD, &notice, offsetof(struct notice, error), &fd, 1);
}

static enum atl_code fail_call(const char *action, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot %s for the live restore: %s", action, strerror(errno));
}

/* The mark of each mount lets the helper open the marked files. The container has other mounts. */
static enum atl_code open_volumes(struct compute_ct_live *live, struct atl_error *err)
{
    const Atoll__Lxc__V1__FilesSpec *spec = live->spec;
    live->volumes = atl_arena_array(&live->arena, struct compute_ct_live_volume, spec->n_volume);
    for (size_t i = 0; i < spec->n_volume; i++) {
        const char *path =
            atl_arena_format(&live->arena, "%s/%s", spec->folder, spec->volume[i]->mount->slot);
        const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        struct stat info;
        if (fd < 0 || fstat(fd, &info) != 0 ||
            fanotify_mark(COMPUTE_CT_FANOTIFY_FD,
                          FAN_MARK_ADD | FAN_MARK_MOUNT | FAN_MARK_IGNORED_MASK |
                              FAN_MARK_IGNORED_SURV_MODIFY,
                          FAN_OPEN_PERM, fd, NULL) != 0)
            return fail_call("open a volume", err);
        live->volumes[i] = (struct compute_ct_live_volume){.fd = fd, .device = info.st_dev, .reserve_fd = -1};
    }
    return ATL_OK;
}

static struct compute_ct_live_volume *find_volume(const struct compute_ct_live *live, dev_t device)
{
    for (size_t i = 0; i < live->spec->n_volume; i++)
        if (live->volumes[i].device == device)
            return &live->volumes[i];
    return NULL;
}

/* The sandbox is not trusted. It can pass only a file that it may write itself. */
static enum atl_code add_file(struct compute_ct_live *live, int fd, const struct notice *notice,
                              struct atl_error *err)
{
    union {
        struct file_handle handle;
        char bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    } found = {.handle.handle_bytes = MAX_HANDLE_SZ};
    struct stat info;
    int mount_id = 0;
    struct compute_ct_live_volume *volume = fstat(fd, &info) == 0 ? find_volume(live, info.st_dev) : NULL;
    if (volume == NULL || !S_ISREG(info.st_mode) || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_WRONLY ||
        live->count == ATL_FILE_STREAM_REFERENCES_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the live restore got a file that it cannot fill");
    if (notice->size_bytes == 0)
        return ATL_OK;
    if (name_to_handle_at(fd, "", &found.handle, &mount_id, AT_EMPTY_PATH) != 0 ||
        fanotify_mark(COMPUTE_CT_FANOTIFY_FD, FAN_MARK_ADD, FAN_OPEN_PERM, fd, NULL) != 0)
        return fail_call("mark a file", err);
    const size_t size = sizeof found.handle + found.handle.handle_bytes;
    live->files =
        atl_arena_grow(&live->arena, live->files, live->count, &live->capacity, sizeof *live->files);
    live->files[live->count] =
        (struct compute_ct_deferred){.handle = memcpy(atl_arena_alloc(&live->arena, size), &found, size),
                                     .volume = volume,
                                     .payload_offset = notice->payload_offset,
                                     .size_bytes = notice->size_bytes};
    compute_ct_reserve_add(volume, notice->size_bytes);
    atl_key_table_put(&live->inodes, compute_ct_inode_key(&info), live->count++);
    live->total_bytes += notice->size_bytes;
    return ATL_OK;
}

static enum atl_code receive_files(struct compute_ct_live *live, int socket_fd, struct atl_error *err)
{
    while (true) {
        struct notice notice = {0};
        ATL_CLEANUP(atl_descriptors_close) struct atl_descriptors passed = {0};
        const ssize_t got = atl_descriptors_receive(socket_fd, &notice, sizeof notice, &passed);
        if (got <= 0)
            return got == 0 ? ATL_OK : fail_call("receive a file", err);
        notice.error.text[sizeof notice.error.text - 1] = '\0';
        if (passed.count == 0)
            return atl_fail_as(err, notice.error.code == ATL_E_UNAVAILABLE ? ATL_E_UNAVAILABLE : ATL_E_IO,
                               NULL, notice.error.text, notice.error.coding);
        ATL_TRY(add_file(live, passed.fds[0], &notice, err));
    }
    return ATL_OK;
}

/* A child supervises the sandbox, while this process receives the files. */
static enum atl_code create_entries(struct compute_ct_live *live, const char *root,
                                    compute_ct_sandbox_fn *extract, void *user, struct atl_error *err)
{
    int ends[2];
    int status = 0;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return fail_call("create a socket", err);
    (void)setsockopt(ends[1], SOL_SOCKET, SO_SNDBUF, &(int){QUEUE_BYTES}, sizeof(int)); /* cannot fail */
    const pid_t pid = fork();
    if (pid == 0) {
        struct notice notice = {0};
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)close(ends[0]);
        if (compute_ct_sandbox_run_for_backup(root, live->spec->map, ends[1], extract, user, &notice.error) ==
            ATL_OK)
            _exit(0);
        (void)send(ends[1], &notice, sizeof notice, MSG_NOSIGNAL); /* the exit code also reports it */
        _exit(1);
    }
    (void)close(ends[1]);
    enum atl_code code = pid > 0 ? receive_files(live, ends[0], err) : fail_call("fork", err);
    (void)close(ends[0]);
    if (pid > 0 && code != ATL_OK)
        (void)kill(pid, SIGKILL);
    if (pid > 0 && (waitpid(pid, &status, 0) < 0 || status != 0) && code == ATL_OK)
        return atl_fail(err, ATL_E_IO, NULL, "the helper inside the container's root ended unexpectedly");
    return code;
}

/*
 * Guards the empty files until the worker, or the repair after its death, has stopped the container and
 * removed its settings. The repair needs the lock. A worker that has not answered may still start it.
 */
static void wait_for_stop(int run_fd, uint32_t vmid)
{
    ATL_FREE_AT_EXIT char *settings = atl_format("%" PRIu32 "/config", vmid);
    bool is_reported = false;
    (void)close(COMPUTE_CT_LOCK_FD);
    struct pollfd worker = {.fd = COMPUTE_CT_CONTROL_FD, .events = POLLIN};
    while (poll(&worker, 1, 0) <= 0 || faccessat(run_fd, settings, F_OK, 0) == 0) {
        is_reported = is_reported || compute_ct_control_offer("failed");
        compute_ct_live_deny_opens();
    }
}

static void live_done(struct compute_ct_live *live)
{
    atl_key_table_done(&live->inodes);
    atl_arena_done(&live->arena);
}

enum atl_code compute_ct_live_restore(const Atoll__Lxc__V1__FilesSpec *spec, compute_ct_sandbox_fn *extract,
                                      void *user, struct atl_error *err)
{
    ATL_CLEANUP(live_done) struct compute_ct_live live = {.spec = spec};
    const char *root = atl_arena_format(&live.arena, "%s/rootfs", spec->folder);
    ATL_CLOSE_AT_EXIT int run_fd =
        open(spec->folder, O_PATH | O_DIRECTORY | O_CLOEXEC); /* before it is covered */
    enum atl_code code = run_fd >= 0 ? compute_ct_files_mount(spec, err) : fail_call("open a folder", err);
    if (code == ATL_OK)
        code = open_volumes(&live, err);
    if (code == ATL_OK)
        code = create_entries(&live, root, extract, user, err);
    if (code != ATL_OK)
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return code;
    for (size_t i = 0; i < spec->n_volume; i++)
        if (spec->volume[i]->mount->image)
            compute_ct_reserve_take(&live.volumes[i]);
    compute_ct_control_send("log %zu files with %" PRIu64 " bytes follow while the container runs",
                            live.count, live.total_bytes);
    compute_ct_control_send("ready %" PRIu64, live.total_bytes);
    code = compute_ct_live_fill(&live, err);
    for (size_t i = 0; i < spec->n_volume; i++)
        atl_close_ptr(&live.volumes[i].reserve_fd);
    if (code == ATL_OK)
        (void)compute_ct_control_offer("log all files are complete");
    if (code == ATL_OK)
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return compute_ct_files_sync(spec, root, err);
    wait_for_stop(run_fd, spec->live_vmid);
    return code;
}
