/* A session of the kind EXEC: the frames of pure/formats/exec_frame.h between a client and a job in its
 * guest. */
#ifndef COMPUTE_CONSOLE_EXEC_H
#define COMPUTE_CONSOLE_EXEC_H

#include <poll.h>

#include "console/console.h"
#include "pure/formats/exec_frame.h"

struct compute_exec {
    struct atl_task *task;
    const Atoll__Console__V1__Work *work;
    int fd;                /* of the client */
    struct atl_buf frames; /* from the client, not read yet */
    struct atl_buf input;  /* for the job; the client waits while it is full */
    struct atl_buf unsent; /* frames for the client */
    bool has_input_ended;
    int terminal_fd; /* borrowed; -1: none */
};

constexpr int COMPUTE_EXEC_QUEUE_BYTES = 256 << 10;
constexpr int COMPUTE_EXEC_FDS = 4;

/* Runs the job for a client that has logged in. fd is taken. Errors: ATL_E_STATE; ATL_E_CANCELLED. */
enum atl_code compute_exec_serve(struct atl_task *task, const Atoll__Console__V1__Work *work, int fd,
                                 struct atl_error *err);

/*
 * Waits a moment for the client and for the job's descriptors (COMPUTE_EXEC_FDS of them, or NULL), and moves
 * the client's bytes. Errors: ATL_E_CANCELLED the client has left, or the task is stopped; ATL_E_STATE.
 */
enum atl_code compute_exec_step(struct compute_exec *exec, struct pollfd *job_fds, int wait_ms,
                                struct atl_error *err);

/* These two return when the job has ended. Errors: also those of compute_exec_step(). */
enum atl_code compute_exec_in_container(struct compute_exec *exec, int *ret_exit_code, struct atl_error *err);
enum atl_code compute_exec_in_vm(struct compute_exec *exec, int *ret_exit_code, struct atl_error *err);

#endif
