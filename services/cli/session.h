/* `atoll exec` and `atoll cp`: sessions that carry the streams of a job in a guest. */
#ifndef CLI_SESSION_H
#define CLI_SESSION_H

#include "cli.h"

/* The local ends of a job's streams. They are borrowed. */
struct cli_streams {
    int input; /* -1: none */
    int output;
    bool is_terminal;
    bool shows_progress;
    int exit_code;        /* the result */
    bool has_lost_output; /* likewise: the reader of `output` has left */
};

/* Calls the command's method, and carries the streams until the job has ended. */
enum atl_code cli_session_run(struct cli_args *args, const struct cli_transport *transport,
                              struct cli_streams *streams, struct atl_errors *errors, struct atl_error *err);

/* These two return the exit code. */
int cli_program_run(struct cli_args *args, const struct cli_transport *transport,
                    const struct cli_commands *commands, struct atl_arena *arena);
int cli_copy_run(struct cli_args *args, const struct cli_transport *transport, struct atl_arena *arena);

#endif
