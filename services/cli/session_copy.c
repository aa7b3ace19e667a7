/* `atoll cp`: a pipe joins the session with atoll-copy, which reads or writes the local files. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/process.h"
#include "pure/base/number.h"
#include "session.h"

constexpr int KILLED_ABOVE = 128; /* exit codes */

struct local_copy {
    struct atl_loop *loop;
    bool has_ended;
    struct atl_error error;
};

static void on_copier_end(const struct atl_process_end *end, void *user)
{
    struct local_copy *copy = user;
    copy->has_ended = true;
    if (end->exit_status != 0)
        (void)atl_fail(&copy->error, ATL_E_IO, NULL, "%.*s%s", (int)strcspn(end->errors, "\n"), end->errors,
                       end->signal != 0 ? "atoll-copy was killed" : "");
}

/* Returns our end of the pipe. */
static enum atl_code start_copier(const struct cli_args *args, struct local_copy *copy,
                                  struct atl_arena *arena, int *ret_fd, struct atl_error *err)
{
    const char *source = cli_args_value(args, "from");
    ATL_FREE_AT_EXIT char *folder = getcwd(NULL, 0);
    struct atl_process *process = NULL;
    bool is_recursive = false;
    int ends[2];
    (void)atl_bool_from_text(cli_args_value(args, "recursive") ?: "0",
                             &is_recursive); /* the call checks it */
    if (folder == NULL || pipe2(ends, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot start the copy: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int theirs = ends[source == NULL];
    *ret_fd = ends[source != NULL];
    const char *const argv[] = {cli_helper_path("atoll-copy", arena),
                                source != NULL ? "unpack" : "pack",
                                is_recursive ? "1" : "0",
                                args->program[0],
                                source,
                                NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .dir = folder,
                                                .capture = ATL_TEXT_MAX,
                                                .stdin_fd = source != NULL ? theirs : 0,
                                                .stdout_fd = source == NULL ? theirs : 0};
    return atl_process_start(copy->loop, &options, on_copier_end, copy, &process, err);
}

/* A source that cannot be read ends its archive before the first byte, and then opens no session. */
static bool has_archive(int fd)
{
    struct pollfd wait = {.fd = fd, .events = POLLIN};
    return poll(&wait, 1, -1) < 0 || (wait.revents & POLLIN) != 0;
}

int cli_copy_run(struct cli_args *args, const struct cli_transport *transport, struct atl_arena *arena)
{
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    struct local_copy copy = {.loop = atl_loop_new()};
    const bool writes = cli_args_value(args, "to") != NULL;
    int fd = -1;
    enum atl_code code = cli_node_add(args, transport, arena, &err);
    if (code == ATL_OK)
        code = start_copier(args, &copy, arena, &fd, &err);
    copy.has_ended = code != ATL_OK;
    struct cli_streams streams = {.input = writes ? fd : -1,
                                  .output = writes ? STDOUT_FILENO : fd,
                                  .shows_progress = isatty(STDERR_FILENO)};
    if (code == ATL_OK && (!writes || has_archive(fd)))
        code = cli_session_run(args, transport, &streams, &errors, &err);
    atl_close_ptr(&fd);
    while (!copy.has_ended)
        atl_loop_step(copy.loop, ATL_SECOND);
    atl_loop_free(copy.loop);

    /* The side that fails first makes the other fail too. The reader of an archive may leave before its
     * padding. */
    const bool is_local_first = writes ? streams.input < 0 || streams.exit_code == 0 : streams.exit_code == 0;
    if (code != ATL_OK && !streams.has_lost_output)
        return cli_report_error(&err, &errors);
    if (copy.error.code != ATL_OK && is_local_first)
        return cli_report_error(&copy.error, &errors);
    if (streams.exit_code > KILLED_ABOVE) /* any other failure has printed its cause */
        return cli_report_error(
            &(const struct atl_error){.code = ATL_E_IO,
                                      .text = "the copy was killed in the guest, which may lack memory"},
            &errors);
    return streams.exit_code != 0;
}
