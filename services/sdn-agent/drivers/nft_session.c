/* Passes commands to atoll-nft; nft/main.c describes the protocol. */
#include "drivers/nft_session.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/log.h"

constexpr int ANSWER_TIMEOUT_S = 20; /* less than the deadline of a request, and than systemd's watchdog */

void sdn_nft_session_done(struct sdn_nft_session *session)
{
    if (session->process != NULL)
        (void)close(session->fd);
    atl_process_free(session->process);
    if (session->loop != NULL)
        atl_loop_free(session->loop);
    *session = (struct sdn_nft_session){0};
}

static enum atl_code start_session(struct sdn_nft_session *session, struct atl_error *err)
{
    const struct timeval timeout = {.tv_sec = ANSWER_TIMEOUT_S};
    int ends[2];
    sdn_nft_session_done(session);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot connect to atoll-nft: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int theirs = ends[1];
    ATL_FREE_AT_EXIT char *program = atl_process_sibling_dup("atoll-nft");
    const struct atl_process_options options = {
        .argv = (const char *const[]){program, NULL}, .stdin_fd = theirs, .stdout_fd = theirs};
    (void)setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    session->loop = atl_loop_new();
    session->fd = ends[0];
    const enum atl_code code = atl_process_start(session->loop, &options, NULL, NULL, &session->process, err);
    if (code != ATL_OK)
        (void)close(ends[0]);
    return code;
}

/* Between requests, the socket becomes readable only when the program exits. */
static bool is_session_alive(const struct sdn_nft_session *session)
{
    return session->process != NULL && poll(&(struct pollfd){.fd = session->fd, .events = POLLIN}, 1, 0) == 0;
}

static bool send_all(int fd, const char *bytes, size_t size)
{
    while (size > 0) {
        const ssize_t sent = send(fd, bytes, size, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent < 0)
            return false;
        bytes += sent;
        size -= (size_t)sent;
    }
    return true;
}

static bool receive_answer(int fd, struct atl_buf *answer)
{
    char block[16384];
    for (int ends = 0; ends < 2;) {
        const ssize_t size = recv(fd, block, sizeof block, 0);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            return false;
        for (ssize_t i = 0; i < size; i++)
            ends += block[i] == '\0';
        atl_buf_add(answer, block, (size_t)size);
    }
    return true;
}

enum atl_code sdn_nft_session_run(struct sdn_nft_session *session, enum sdn_nft_mode mode,
                                  const char *commands, struct atl_buf *output, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf answer = {0};
    const char letter = (char)mode;
    if (!is_session_alive(session))
        ATL_TRY(start_session(session, err));
    if (!send_all(session->fd, &letter, 1) || !send_all(session->fd, commands, strlen(commands) + 1) ||
        !receive_answer(session->fd, &answer)) {
        sdn_nft_session_done(session);
        atl_log(ATL_WARNING, "network-step-failed",
                "atoll-nft did not answer; the next change starts another");
        return atl_fail(err, ATL_E_IO, NULL, "atoll-nft did not answer");
    }
    if (output != NULL)
        atl_buf_text(output, answer.data + 1);
    if (answer.data[0] == '+')
        return ATL_OK;
    const char *why = answer.data + strlen(answer.data) + 1;
    return atl_fail(err, ATL_E_INVALID, NULL, "%.*s", (int)strcspn(why, "\n"), why);
}
