/* Keeps the file system of a server mounted at the storage's path. */
#ifndef WORKER_DRIVERS_MOUNT_H
#define WORKER_DRIVERS_MOUNT_H

#include "drivers/driver.h"

constexpr atl_ns WORKER_MOUNT_TIMEOUT = 20 * ATL_SECOND;

struct worker_mount {
    const char *source; /* identifies what is mounted */
    const char *kind;   /* the type in the mount table contains this */
    worker_verb_fn *mount;
};

/* Mounts the storage unless it is mounted, and puts its usage into the reply. */
enum atl_code worker_mount_status(struct worker_call *call, const struct worker_mount *mount,
                                  struct atl_error *err);

/* Unmounts a storage after its file system was destroyed. Blocked calls on it fail. */
enum atl_code worker_mount_abandon(struct worker_call *call, const char *storage, const char *kind,
                                   struct atl_error *err);

/* Fails within three seconds if the server accepts no connection. The mount programs try for minutes. */
enum atl_code worker_probe_port(const char *server, const char *port, struct atl_error *err);

#endif
