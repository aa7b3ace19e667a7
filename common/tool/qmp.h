/* The client of QEMU's monitor protocol. libvirt carries the same texts to the QEMU of a guest. */
#ifndef ATL_TOOL_QMP_H
#define ATL_TOOL_QMP_H

#include "io/loop.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

struct json_object;

/* Returns the text of a command, which the caller frees. It takes `arguments`, which may be NULL. */
char *atl_qmp_format(const char *command, struct json_object *arguments);
/* `answer` may be NULL. Errors: ATL_E_IO, with QEMU's reason. */
enum atl_code atl_qmp_check(struct json_object *answer, const char *command, struct atl_error *err);

/* A connection to the monitor of qemu-storage-daemon. */
struct atl_qmp {
    int socket;     /* owned; -1: none */
    atl_ns timeout; /* for each answer */
    struct atl_buf input;
};
void atl_qmp_done(struct atl_qmp *qmp);

/* Connects to a Unix socket, and begins the session. Errors: as below. */
enum atl_code atl_qmp_connect(struct atl_qmp *qmp, const char *path, struct atl_error *err);
/* Begins the session on a connected socket. */
enum atl_code atl_qmp_begin(struct atl_qmp *qmp, struct atl_error *err);

/*
 * Sends a command, and blocks until it has succeeded. It takes `arguments`. ret_value may be NULL; the caller
 * releases the value. Errors: ATL_E_IO the daemon has rejected it or has exited; ATL_E_DEADLINE.
 */
enum atl_code atl_qmp_run(struct atl_qmp *qmp, const char *command, struct json_object *arguments,
                          struct json_object **ret_value, struct atl_error *err);

#endif
