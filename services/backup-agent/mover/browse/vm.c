/* Starts the restore VM (vm-start.sh), and serves the disks of the backup to it over NBD. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "backup/format/nbd.h"
#include "browse.h"
#include "io/fs.h"
#include "io/thread.h"
#include "vm_scripts.h"

constexpr int LOG_BYTES = 65536;

struct disk {
    struct backup_browse *browse;
    struct backup_browse_part *part;
    int fd;
};

static bool open_kernel(const char *root, const char *version, struct backup_browse_files *files)
{
    ATL_FREE_AT_EXIT char *kernel_path = atl_format("%s/boot/vmlinuz-%s", root, version);
    ATL_FREE_AT_EXIT char *modules_path = atl_format("%s/lib/modules/%s", root, version);
    files->modules = open(modules_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (files->modules < 0)
        return false;
    files->kernel = open(kernel_path, O_RDONLY | O_CLOEXEC);
    if (files->kernel < 0)
        close(ATL_STEAL_FD(files->modules));
    return files->kernel >= 0;
}

/* Prefers the running version. */
static bool find_kernel(const char *root, struct backup_browse_files *files)
{
    struct utsname host;
    if (uname(&host) == 0 && open_kernel(root, host.release, files))
        return true;
    ATL_FREE_AT_EXIT char *pattern = atl_format("%s/lib/modules/*", root);
    glob_t found = {0};
    bool opened = false;
    for (size_t i = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0; i > 0 && !opened; i--)
        opened = open_kernel(root, strrchr(found.gl_pathv[i - 1], '/') + 1, files);
    globfree(&found);
    return opened;
}

void backup_browse_kernel_open(const char *state_dir, struct backup_browse_files *files)
{
    ATL_FREE_AT_EXIT char *own = atl_format("%s/restore-kernel", state_dir);
    if (!find_kernel(own, files))
        find_kernel("", files);
}

/* The old style of negotiation: the server states the size, and that the disk is read-only. */
static bool send_greeting(const struct disk *disk)
{
    uint64_t words[19] = {htobe64(0x4e42444d41474943), htobe64(0x420281861253),
                          htobe64(disk->part->size / 512 * 512), htobe64((uint64_t)3 << 32)};
    return atl_write_all(disk->fd, words, sizeof words);
}

/* Any request other than a read ends the connection. */
static bool serve_read(const struct disk *disk, struct atl_buf *data)
{
    uint8_t request[ATL_NBD_REQUEST], reply[ATL_NBD_REPLY];
    struct atl_nbd_read range;
    if (atl_read_all(disk->fd, request, sizeof request) != sizeof request ||
        !atl_nbd_read_decode(request, disk->part->size, &range) || range.disk_size != range.size)
        return false;
    struct atl_error error = {0};
    bool ok = backup_browse_read(disk->browse, disk->part, range.offset, atl_buf_reserve(data, range.size),
                                 range.size, &error) == ATL_OK;
    atl_nbd_reply_encode(&range, ok ? 0 : EIO, reply);
    return atl_write_all(disk->fd, reply, sizeof reply) &&
           (!ok || atl_write_all(disk->fd, data->data, range.size));
}

static void *serve_disk(void *user)
{
    const struct disk *disk = user;
    ATL_BUF_AT_EXIT struct atl_buf data = {0};
    for (bool ok = send_greeting(disk); ok;)
        ok = serve_read(disk, &data);
    close(disk->fd);
    return NULL;
}

/* The arguments of vm-start.sh, and the descriptors that they name. */
struct launch {
    const char *argv[10 + 2 * BACKUP_BROWSE_DISKS_MAX + 1];
    size_t argc;
    int fds[4 + BACKUP_BROWSE_DISKS_MAX];
    size_t fd_count;
};

static void pass_fd(struct backup_browse *browse, struct launch *launch, int fd)
{
    launch->fds[launch->fd_count++] = fd;
    launch->argv[launch->argc++] = atl_arena_format(&browse->arena, "%d", fd);
}

/* Returns our end of a new socket, or -1. */
static int pass_socket(struct backup_browse *browse, struct launch *launch)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return -1;
    pass_fd(browse, launch, pair[1]);
    return pair[0];
}

static bool pass_disks(struct backup_browse *browse, struct launch *launch)
{
    for (size_t i = 0; i < browse->part_count && launch->fd_count < ATL_COUNT(launch->fds); i++) {
        if (!browse->parts[i].is_disk || browse->parts[i].size < 512)
            continue;
        struct disk *disk = atl_arena_new(&browse->arena, struct disk);
        pthread_t thread;
        launch->argv[launch->argc++] = browse->parts[i].name;
        *disk = (struct disk){browse, &browse->parts[i], pass_socket(browse, launch)};
        if (disk->fd < 0 || atl_thread_start(&thread, serve_disk, disk) != 0)
            return false;
        pthread_detach(thread);
    }
    return true;
}

/* Not atl_process_start(): the VM must die with this program, even if that is killed. */
static bool run_script(const struct launch *launch, int log)
{
    pid_t parent = getpid(), pid = fork();
    if (pid != 0)
        return pid > 0;
    for (size_t i = 0; i < launch->fd_count; i++)
        fcntl(launch->fds[i], F_SETFD, 0);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0 && getppid() == parent &&
        dup2(log, STDOUT_FILENO) >= 0 && dup2(log, STDERR_FILENO) >= 0)
        execv(launch->argv[0], (char *const *)(uintptr_t)launch->argv);
    _exit(127);
}

enum atl_code backup_browse_vm_start(struct backup_browse *browse, struct atl_error *err)
{
    if (browse->files.kernel < 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "reading the disks of a VM needs a Linux kernel in /boot with its modules; install "
                        "linux-image-amd64");
    struct launch launch = {.argv = {"/bin/sh", "-c", (const char *)vm_start, "atoll-restore-vm",
                                     (const char *)vm_init, browse->emulates ? "tcg" : "kvm"},
                            .argc = 6};
    struct backup_browse_vm *vm = atl_arena_new(&browse->arena, struct backup_browse_vm);
    pass_fd(browse, &launch, browse->files.kernel);
    pass_fd(browse, &launch, browse->files.modules);
    int initrd = memfd_create("initrd", MFD_CLOEXEC);
    pass_fd(browse, &launch, initrd);
    vm->port = pass_socket(browse, &launch);
    vm->log = memfd_create("restore-vm", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (initrd < 0 || vm->port < 0 || vm->log < 0 || ftruncate(vm->log, LOG_BYTES) != 0 ||
        fcntl(vm->log, F_ADD_SEALS, F_SEAL_GROW) != 0 || !pass_disks(browse, &launch) ||
        !run_script(&launch, vm->log))
        return atl_fail(err, ATL_E_IO, NULL, "cannot start the VM that reads the disks: %s", strerror(errno));
    for (size_t i = 0; i < launch.fd_count; i++)
        close(launch.fds[i]);
    browse->vm = vm;
    return ATL_OK;
}
