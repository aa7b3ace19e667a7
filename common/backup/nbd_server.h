/* A read-only NBD server with a thread for each connection. QEMU reads the disks of a backup or import from
 * it. */
#ifndef ATL_BACKUP_NBD_SERVER_H
#define ATL_BACKUP_NBD_SERVER_H

#include "pure/base/error.h"

struct atl_nbd_export {
    const char *name; /* NULL: clients cannot select it */
    uint64_t size_bytes;
};

/* The threads call the functions concurrently. `index` is that of an export. */
struct atl_nbd_server {
    const struct atl_nbd_export *exports;
    size_t export_count;
    /* Returns false to end the connection. */
    bool (*read)(void *context, size_t index, uint64_t offset, void *data, size_t size);
    /* Returns the end of the extent at the offset. A hole has only zeros. May be NULL. */
    uint64_t (*find_extent)(void *context, size_t index, uint64_t offset, bool *ret_is_hole);
    void *context;
};

/* Serves a connection. Takes the descriptor, and borrows the server until the process ends. Errors:
 * ATL_E_LIMIT. */
enum atl_code atl_nbd_server_add(const struct atl_nbd_server *server, int fd, struct atl_error *err);
/* The same in the caller's thread. Returns when the connection has ended. */
void atl_nbd_server_run(const struct atl_nbd_server *server, int fd);

#endif
