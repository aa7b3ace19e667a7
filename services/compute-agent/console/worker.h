/* The worker of a console session. A link joins one client to the source: a socket of QEMU, or a program. */
#ifndef COMPUTE_CONSOLE_WORKER_H
#define COMPUTE_CONSOLE_WORKER_H

#include "console/console.h"
#include "io/process.h"
#include "stream/tls.h"

constexpr int COMPUTE_CONSOLE_LINKS = 64;

struct compute_console_link;

struct compute_console_worker {
    struct atl_task *task;
    struct atl_loop *loop;
    const Atoll__Console__V1__Work *work;
    SSL_CTX *tls; /* SPICE only */
    struct compute_console_link *links[COMPUTE_CONSOLE_LINKS];
    struct atl_process *process; /* the program, while it runs */
    struct atl_process *painter; /* atoll-terminal-screen, while it runs */
    int painter_fd;              /* SPICE: the painter's socket, opened with O_PATH; -1: none */
    bool has_program_ended;
    bool was_connected; /* a client has sent the token */
    int held_fd;        /* the lock of the serial port, or the program's side of the terminal; -1: none */
    int exec_fd;        /* the client of the kind EXEC, after its login; -1: none */
    struct atl_error error;
};

/* Creates a non-blocking unix socket that listens. Errors: ATL_E_LIMIT, ATL_E_IO. */
enum atl_code compute_console_listen(const char *path, mode_t mode, int *ret_fd, struct atl_error *err);

/* fd is taken. */
struct compute_console_link *compute_console_link_new(struct compute_console_worker *worker, int fd);
/* Moves the bytes that are ready, and checks the link's deadline. Returns false if the link has ended. */
bool compute_console_link_step(struct compute_console_link *link);
void compute_console_link_free(struct compute_console_link **link); /* NULL is fine */

/*
 * Connects to the source or starts it, and returns a non-blocking descriptor. For VNC it completes QEMU's
 * handshake. May block for some seconds. Errors: ATL_E_STATE.
 */
enum atl_code compute_console_source_open(struct compute_console_worker *worker, int *ret_fd,
                                          struct atl_error *err);

#endif
