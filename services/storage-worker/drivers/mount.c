/* Keeps the file system of a server mounted at the storage's path. */
#include "drivers/mount.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/fnv.h"

constexpr int CONNECT_WITHIN_S = 3;
constexpr int SOURCE_MAX_BYTES = 4096;

static int connect_to(const struct addrinfo *address)
{
    const struct timeval limit = {.tv_sec = CONNECT_WITHIN_S};
    ATL_CLOSE_AT_EXIT int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) != 0 ||
        connect(fd, address->ai_addr, address->ai_addrlen) != 0)
        return errno == EINPROGRESS ? ETIMEDOUT : errno;
    return 0;
}

enum atl_code worker_probe_port(const char *server, const char *port, struct atl_error *err)
{
    struct addrinfo *found = NULL;
    const int result =
        getaddrinfo(server, port, &(const struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (result != 0)
        return atl_fail(err, ATL_E_IO, "server", "cannot find the server %s: %s", server,
                        gai_strerror(result));
    int error = EHOSTUNREACH;
    for (const struct addrinfo *address = found; address != NULL && error != 0; address = address->ai_next) {
        worker_progress(0);
        error = connect_to(address);
    }
    freeaddrinfo(found);
    if (error != 0)
        return atl_fail(err, ATL_E_IO, "server", "cannot reach %s on port %s: %s", server, port,
                        strerror(error));
    return ATL_OK;
}

/* The mount table has no links. Only the parent is resolved, because a look at the mount could hang. */
static const char *resolve_path(struct worker_call *call)
{
    char *path = atl_arena_strdup(call->arena, call->settings->path);
    char *last = strrchr(path, '/');
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0755); /* the mount reports a failure */
        *slash = '/';
    }
    *last = '\0';
    ATL_FREE_AT_EXIT char *parent = realpath(path, NULL);
    return atl_arena_format(call->arena, "%s/%s", parent ?: path, last + 1);
}

/* The file names the source that this program has mounted at the path. */
static const char *record_path(const struct worker_call *call, const char *path)
{
    return worker_private_path(
        call, "mounts", atl_arena_format(call->arena, "%016" PRIx64, atl_fnv64_text(ATL_FNV64_INIT, path)));
}

/* The file names the path at which the storage is mounted. */
static const char *place_path(const struct worker_call *call, const char *storage)
{
    return worker_private_path(call, "mounts", atl_arena_format(call->arena, "%s:path", storage));
}

/* A storage may also use a mount that an earlier one has left. */
static enum atl_code record_place(const struct worker_call *call, const char *path, struct atl_error *err)
{
    char earlier[SOURCE_MAX_BYTES];
    const char *file = place_path(call, call->in->storage);
    if (atl_fs_read_text(file, earlier, sizeof earlier, NULL, NULL) == ATL_OK && strcmp(earlier, path) == 0)
        return ATL_OK;
    return atl_fs_replace(file, path, strlen(path), NULL, err);
}

static enum atl_code mount_now(struct worker_call *call, const struct worker_mount *mount, const char *path,
                               struct atl_error *err)
{
    (void)mkdir(path, 0755); /* the mount reports a failure */
    ATL_TRY(atl_fs_replace(record_path(call, path), mount->source, strlen(mount->source), NULL, err));
    ATL_TRY(mount->mount(call, err));
    if (worker_find_mount(call, path) != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "cannot mount %s", mount->source);
}

/* A storage that was removed leaves its mount. A new one with the same path must not use it. */
static enum atl_code ensure_mounted(struct worker_call *call, const struct worker_mount *mount,
                                    const char *path, struct atl_error *err)
{
    char earlier[SOURCE_MAX_BYTES];
    const char *type = worker_find_mount(call, path);
    if (type == NULL)
        return mount_now(call, mount, path, err);
    if (atl_fs_read_text(record_path(call, path), earlier, sizeof earlier, NULL, NULL) != ATL_OK)
        return strstr(type, mount->kind) != NULL
                   ? ATL_OK
                   : atl_fail(err, ATL_E_IO, "path", "a file system of type %s is mounted at '%s'", type,
                              path);
    if (strcmp(earlier, mount->source) == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, "path", "%s is mounted at '%s'; unmount it, or choose another path",
                    earlier, path);
}

enum atl_code worker_mount_abandon(struct worker_call *call, const char *storage, const char *kind,
                                   struct atl_error *err)
{
    char path[SOURCE_MAX_BYTES];
    if (atl_fs_read_text(place_path(call, storage), path, sizeof path, NULL, NULL) != ATL_OK)
        return ATL_OK;
    const char *type = worker_find_mount(call, path);
    if (type != NULL && strstr(type, kind) != NULL &&
        umount2(path, MNT_FORCE | MNT_DETACH | UMOUNT_NOFOLLOW) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot unmount '%s': %s", path, strerror(errno));
    (void)unlink(place_path(call, storage));
    return ATL_OK;
}

enum atl_code worker_mount_status(struct worker_call *call, const struct worker_mount *mount,
                                  struct atl_error *err)
{
    if (worker_require(call->settings->path, "path", err) != ATL_OK)
        return ATL_E_INVALID;
    const char *path = resolve_path(call);
    struct statvfs space;
    ATL_TRY(ensure_mounted(call, mount, path, err));
    ATL_TRY(record_place(call, path, err));
    if (statvfs(path, &space) != 0) {
        const int error = errno;
        /* Such a mount never recovers. The next request mounts it again. */
        if (error == ESTALE || error == ENOTCONN || error == ECONNABORTED)
            (void)umount2(path, 0);
        return atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", path, strerror(error));
    }
    Atoll__Storage__V1__WorkerStatus *status = call->out->status = pb_storage_worker_status_new(call->arena);
    pb_storage_worker_status_set_total_bytes(status, (uint64_t)space.f_blocks * space.f_frsize);
    pb_storage_worker_status_set_used_bytes(status,
                                            (uint64_t)(space.f_blocks - space.f_bfree) * space.f_frsize);
    pb_storage_worker_status_set_avail_bytes(status, (uint64_t)space.f_bavail * space.f_frsize);
    return ATL_OK;
}
