/* atoll-confine: runs a program without privileges, and ends as it does; see io/confine.h. */
/*
 * Security of confine. User: a user of its own without capabilities, who may write only the files of that
 * job. Outside input: users' images, through qemu-img, the decompressors and e2fsck.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "confine/confine.h"
#include "io/confine.h"
#include "io/descriptors.h"
#include "io/nobody.h"
#include "pure/base/number.h"

constexpr int CANNOT_START = 126;
constexpr int NOT_FOUND = 127;

/* Plus the process id, so that two programs cannot trace each other. Debian and systemd assign no ids there.
 */
static const uid_t first_uid = 0x70000000;

[[noreturn]] static void fail(int status, const char *action)
{
    (void)fprintf(stderr, "atoll-confine: %s: %s\n", action, strerror(errno));
    _exit(status);
}

/* Returns the command after the options. */
static char **read_options(char **words, struct atl_confine_grants *grants)
{
    for (; words[0] != NULL && words[1] != NULL && words[0][0] == '-'; words += 2) {
        uint64_t fd = 0;
        if (strcmp(words[0], ATL_CONFINE_DEATH) == 0)
            (void)prctl(PR_SET_PDEATHSIG, strcmp(words[1], "TERM") == 0 ? SIGTERM : SIGKILL);
        else if (strcmp(words[0], ATL_CONFINE_GRANTS) == 0 && atl_uint_from_text(words[1], &fd))
            grants->socket = (int)fd;
        else if (!atl_confine_add(grants, words[0], words[1]))
            break;
    }
    return words;
}

[[noreturn]] static void start_program(char **command, pid_t parent, int socket)
{
    sigset_t none;
    (void)sigemptyset(&none);
    if (!atl_become_user(first_uid + (uid_t)parent))
        fail(CANNOT_START, "cannot drop the privileges");
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
        _exit(CANNOT_START);
    const int listener = atl_confine_intercept();
    if (listener < 0 || !atl_descriptors_send(socket, "", 1, &listener, 1))
        fail(CANNOT_START, "cannot install the seccomp filter");
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)execvp(command[0], command);
    fail(errno == ENOENT ? NOT_FOUND : CANNOT_START, atl_format("failed to execute %s", command[0]));
}

/* Returns the program's status from waitpid(). */
static int serve(pid_t program, int listener, int signals, struct atl_confine_grants *grants)
{
    struct pollfd watched[] = {{.fd = listener, .events = POLLIN}, {.fd = signals, .events = POLLIN}};
    for (int status = 0;;) {
        struct signalfd_siginfo signal;
        if (poll(watched, ATL_COUNT(watched), -1) <= 0)
            continue;
        if ((watched[0].revents & POLLIN) != 0)
            atl_confine_answer(listener, grants);
        else if (watched[0].revents != 0)
            watched[0].fd = -1;
        if (watched[1].revents == 0 || read(signals, &signal, sizeof signal) != sizeof signal)
            continue;
        if (signal.ssi_signo == SIGTERM)
            (void)kill(program, SIGTERM);
        else if (waitpid(program, &status, WNOHANG) == program)
            return status;
    }
}

[[noreturn]] static void end_alike(int status)
{
    if (WIFSIGNALED(status)) {
        sigset_t none;
        (void)sigemptyset(&none);
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)signal(WTERMSIG(status), SIG_DFL);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        (void)raise(WTERMSIG(status));
    }
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : CANNOT_START);
}

int main(int argc, char **argv)
{
    static struct atl_confine_grants grants = {.socket = -1};
    char **command = read_options(argv + (argc > 0), &grants);
    if (command[0] == NULL || command[0][0] == '-') {
        (void)fprintf(stderr, "usage: atoll-confine [OPTION VALUE]... PROGRAM [ARGUMENT]...\n");
        return CANNOT_START;
    }
    sigset_t handled;
    (void)sigemptyset(&handled);
    (void)sigaddset(&handled, SIGCHLD);
    (void)sigaddset(&handled, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &handled, NULL);
    const int signals = signalfd(-1, &handled, SFD_CLOEXEC);
    int ends[2];
    if (signals < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0 ||
        (grants.socket >= 0 && fcntl(grants.socket, F_SETFD, FD_CLOEXEC) != 0))
        fail(CANNOT_START, "cannot prepare its descriptors");
    const pid_t self = getpid();
    const pid_t program = fork();
    if (program < 0)
        fail(CANNOT_START, "cannot create a process");
    if (program == 0)
        start_program(command, self, ends[1]);
    (void)close(ends[1]);
    struct atl_descriptors passed = {0};
    char byte;
    const bool has_listener = atl_descriptors_receive(ends[0], &byte, 1, &passed) == 1 && passed.count == 1;
    end_alike(serve(program, has_listener ? passed.fds[0] : -1, signals, &grants));
}
