/*
 * atoll-worker-launch: runs a worker of config-store as the worker's own user. It is setuid root, and only
 * config-store's group may run it. It can become no other user than those of its table.
 *
 *   atoll-worker-launch PROGRAM                         one call
 *   atoll-worker-launch PROGRAM --task FOLDER ARG...    a task; the worker gets the folder
 */
/* Security of worker-launch. User: root, through setuid. Outside input: none. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int EXIT_NOT_RUN = 126;
constexpr int EXIT_SIGNAL = 128;

/* deploy/bus-callers.txt has the same users. */
static const struct {
    const char *program;
    const char *user;
} workers[] = {{"atoll-fleet-agent", "atoll-fleet"}, {"atoll-site-worker", "atoll-recovery"}};

/* The group of all services. The worker's files get it, so that config-store can read the status of a task.
 */
static const char shared_group[] = "atoll";

[[noreturn]] static void fail(const char *action, const char *name)
{
    (void)fprintf(stderr, "atoll-worker-launch: cannot %s %s: %s\n", action, name, strerror(errno));
    _exit(EXIT_NOT_RUN);
}

static const struct passwd *find_user(const char *program)
{
    const char *slash = strrchr(program, '/');
    for (size_t i = 0; slash != NULL && i < sizeof workers / sizeof workers[0]; i++)
        if (strcmp(slash + 1, workers[i].program) == 0)
            return getpwnam(workers[i].user);
    return NULL;
}

/* Only a folder of the caller changes its owner. The caller's group keeps all rights in it. */
static void give_folder(const char *path, uid_t worker)
{
    struct stat status;
    if (seteuid(getuid()) != 0)
        fail("become the caller for", path);
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) != 0)
        fail("open", path);
    const bool is_given = status.st_uid == worker; /* the task was queued again */
    if ((!is_given && fchmod(fd, 0770) != 0) || seteuid(0) != 0 ||
        (!is_given && fchown(fd, worker, getgid()) != 0))
        fail("hand over", path);
    (void)close(fd);
}

/*
 * Returns in a child. The caller may send no signal to the worker's user, so the parent keeps the caller's
 * real id, and the child dies with it.
 */
static pid_t fork_worker(uid_t worker)
{
    const pid_t parent = getpid();
    const pid_t child = fork();
    int status = 0;
    if (child == 0)
        return parent;
    if (child < 0 || setresuid(getuid(), worker, worker) != 0 || waitpid(child, &status, 0) != child)
        fail("follow", "the worker");
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL + WTERMSIG(status));
}

int main(int argc, char **argv)
{
    const struct passwd *user = argc > 1 ? find_user(argv[1]) : NULL;
    errno = ENOENT;
    if (user == NULL || user->pw_uid == 0)
        fail("find the user of", argc > 1 ? argv[1] : "the worker");
    const uid_t uid = user->pw_uid;
    const gid_t own_group = user->pw_gid;
    const struct group *shared = getgrnam(shared_group);
    if (shared == NULL)
        fail("find the group", shared_group);

    const bool is_task = argc > 3 && strcmp(argv[2], "--task") == 0;
    if (is_task)
        give_folder(argv[3], uid);
    if (setgroups(1, &own_group) != 0 || setresgid(shared->gr_gid, shared->gr_gid, shared->gr_gid) != 0)
        fail("take the groups of", argv[1]);
    const pid_t parent = is_task ? 0 : fork_worker(uid);
    if (setresuid(uid, uid, uid) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        fail("become the user of", argv[1]);
    if (!is_task && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent))
        fail("follow the parent of", argv[1]);
    (void)execv(argv[1], argv + 1);
    fail("run", argv[1]);
}
