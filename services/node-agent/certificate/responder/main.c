/*
 * atoll-acme-responder PATH TEXT: answers the challenge http-01 on the listening socket that is its
 * descriptor 3. It runs as the user nobody, until node-agent kills it.
 */
/* Security of acme-responder. User: nobody. Outside input: requests on port 80. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "http/server.h"
#include "io/nobody.h"

constexpr int LISTEN_FD = 3;
constexpr int CONNECTIONS_MAX = 64;

struct challenge {
    const char *path;
    const char *text;
};

static void on_head(void *self, struct atl_http_request *request)
{
    const struct challenge *challenge = self;
    const bool is_found = strcmp(request->head.path, challenge->path) == 0;
    struct atl_buf body = {0};
    atl_buf_text(&body, is_found ? challenge->text : "");
    atl_http_request_reply(request, &(struct atl_http_answer){
                                        .status = is_found ? 200 : 404, .type = "text/plain", .body = &body});
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fprintf(stderr, "only node-agent runs %s\n", argv[0]);
        return 2;
    }

    /* Become nobody first, and then set the parent-death signal: a change of the user clears it. */
    const pid_t parent = getppid();
    if (!atl_become_nobody() || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
        perror("atoll-acme-responder cannot become the user nobody");
        _exit(1);
    }

    struct challenge challenge = {.path = argv[1], .text = argv[2]};
    const struct atl_http_server_options options = {.loop = atl_loop_new(),
                                                    .is_plain = true,
                                                    .connections_max = CONNECTIONS_MAX,
                                                    .handler = {.self = &challenge, .on_head = on_head}};
    atl_http_server_take_listener(atl_http_server_new(&options), LISTEN_FD);
    atl_loop_run(options.loop);
    _exit(1); /* a leak check at the exit would have to trace this process */
}
