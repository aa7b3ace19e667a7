/* Starts atoll-storage-files for each connection of storage-agent. */
#include "files_socket.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"

#define USER "atoll-storage"
#define CAPABILITIES                                                                                         \
    "-all,+chown,+dac_override,+fowner,+fsetid,+setfcap,+sys_admin,+sys_chroot,+mknod,+setuid,+setgid,+"     \
    "kill,+sys_ptrace,+linux_immutable"

constexpr int HELPERS_MAX = 512;

struct worker_files {
    struct atl_loop *loop;
    char *helper; /* its path */
    uid_t uid;
    int fd;
    struct atl_watch *watch;
    struct atl_process *helpers[HELPERS_MAX]; /* NULL: a free place */
};

static void on_helper_ended(const struct atl_process_end *end, void *user)
{
    *(struct atl_process **)user = NULL;
    if (end->exit_status != 0)
        atl_log(ATL_WARNING, "helper-failed", "atoll-storage-files ended with status %d, signal %d",
                end->exit_status, end->signal);
}

/* The helper has the agent's user, so that new files belong to the agent. */
static void on_connection(void *user, unsigned int)
{
    struct worker_files *files = user;
    struct ucred peer;
    socklen_t size = sizeof peer;
    ATL_CLOSE_AT_EXIT int fd = accept4(files->fd, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0 || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 || peer.uid != files->uid)
        return;
    size_t place = 0;
    while (place < HELPERS_MAX && files->helpers[place] != NULL)
        place++;
    const char *const argv[] = {"setpriv",
                                "--reuid=" USER,
                                "--regid=" USER,
                                "--init-groups",
                                "--no-new-privs",
                                "--inh-caps=" CAPABILITIES,
                                "--ambient-caps=" CAPABILITIES,
                                "--bounding-set=" CAPABILITIES,
                                files->helper,
                                NULL};
    struct atl_error error = {0};
    if (place == HELPERS_MAX)
        atl_log(ATL_WARNING, "helper-failed", "%d helpers are already running", HELPERS_MAX);
    else if (atl_process_start(files->loop, &(const struct atl_process_options){.argv = argv, .stdin_fd = fd},
                               on_helper_ended, &files->helpers[place], &files->helpers[place],
                               &error) != ATL_OK)
        atl_log(ATL_ERROR, "helper-failed", "%s", error.text);
}

enum atl_code worker_files_open(struct atl_program *program, const char *driver,
                                struct worker_files **ret_files, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/storage-worker/files.sock", program->run_dir);
    const struct passwd *agent = getpwnam(USER);
    if (agent == NULL) /* the agent then runs as root */
        return ATL_OK;
    struct worker_files *files = *ret_files = atl_new0(struct worker_files);
    files->loop = program->loop;
    files->uid = agent->pw_uid;
    files->helper = atl_format("%.*s/atoll-storage-files", (int)(strrchr(driver, '/') - driver), driver);
    files->fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    (void)atl_copy(address.sun_path, sizeof address.sun_path, path); /* that of worker.sock is longer */
    (void)unlink(path);                                              /* left by an earlier run */
    if (files->fd < 0 || bind(files->fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        chown(path, 0, agent->pw_gid) != 0 || chmod(path, 0660) != 0 || listen(files->fd, HELPERS_MAX) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot listen on '%s': %s", path, strerror(errno));
    files->watch = atl_loop_fd(program->loop, files->fd, ATL_READ, on_connection, files);
    return ATL_OK;
}

void worker_files_close(struct worker_files *files)
{
    if (files == NULL)
        return;
    for (size_t i = 0; i < HELPERS_MAX; i++)
        atl_process_detach(&files->helpers[i]);
    atl_watch_free(files->watch);
    atl_close_ptr(&files->fd);
    free(files->helper);
    free(files);
}
