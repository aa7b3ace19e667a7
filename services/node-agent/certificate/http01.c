/* Starts the responder for the challenge http-01. It runs only while the authority checks a name. */
#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <unistd.h>

#include "certificate/acme.h"
#include "io/fs.h"
#include "io/process.h"

constexpr int PORT = 80;
constexpr int BACKLOG = 64;

/* Returns the socket, or -1. */
static int listen_at(const void *address, socklen_t size)
{
    const int fd = socket(((const struct sockaddr *)address)->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)); /* fails for IPv4 */
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
        bind(fd, (const struct sockaddr *)address, size) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

static void on_end(const struct atl_process_end *, void *user)
{
    struct node_responder *responder = user;
    responder->process = NULL;
    responder->has_ended = true;
}

enum atl_code node_start_responder(struct node_responder *responder, struct atl_error *err)
{
    const struct sockaddr_in6 both = {.sin6_family = AF_INET6, .sin6_port = htons(PORT)};
    const struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    ATL_CLOSE_AT_EXIT int fd = listen_at(&both, sizeof both);
    if (fd < 0) /* the host may have no IPv6 */
        fd = listen_at(&v4, sizeof v4);
    if (fd < 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cannot listen on port %d; stop the program that uses it, or choose a DNS plugin",
                        PORT);

    ATL_FREE_AT_EXIT char *program = atl_process_sibling_dup("atoll-acme-responder");
    const struct atl_process_options options = {
        .argv = (const char *const[]){program, responder->path, responder->text, NULL},
        .pass = &fd,
        .pass_count = 1};
    responder->loop = atl_loop_new();
    return atl_process_start(responder->loop, &options, on_end, responder, &responder->process, err);
}

/* Kills the responder and waits for its end, because the next domain needs the port. */
void node_stop_responder(struct node_responder *responder)
{
    if (responder->process != NULL) {
        atl_process_signal(responder->process, SIGKILL);
        (void)atl_loop_wait(responder->loop, &responder->has_ended, 5 * ATL_SECOND);
    }
    atl_process_free(ATL_STEAL(responder->process));
    if (responder->loop != NULL)
        atl_loop_free(ATL_STEAL(responder->loop));
}
