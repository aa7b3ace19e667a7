/* A command of root passes an open file to its task, which may not be able to open that file. */
#ifndef ATL_IO_HANDOVER_H
#define ATL_IO_HANDOVER_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/* Returns the path of the socket for a task of this service. */
const char *atl_handover_path(const char *run_dir, const char *service, const char *upid,
                              struct atl_arena *arena);

/*
 * Waits up to 30 s for root's descriptor. The caller closes both results. The connection becomes readable
 * when the command ends. Errors: ATL_E_IO.
 */
enum atl_code atl_handover_accept(const char *path, int *ret_connection, int *ret_fd, struct atl_error *err);

/* Returns the connection, or -1 while the task does not listen. */
int atl_handover_send(const char *path, int fd);

#endif
