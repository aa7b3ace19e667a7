/* See export.h. */
#include "drivers/export.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/loop.h"
#include "io/wait.h"

#define EXPORT_TIMEOUT (30 * ATL_SECOND)

char *worker_export_path(const struct worker_call *call, const char *volume, const char *snapshot)
{
    return atl_arena_format(call->arena, "%s/exports/%s/%s%s%s", call->run_dir, call->in->storage, volume,
                            snapshot != NULL ? "@" : "", snapshot != NULL ? snapshot : "");
}

void worker_export_make_folder(const struct worker_call *call)
{
    const char *exports = atl_arena_format(call->arena, "%s/exports", call->run_dir);
    (void)mkdir(exports, 0755); /* the use of the folder reports a failure */
    (void)mkdir(atl_arena_format(call->arena, "%s/%s", exports, call->in->storage), 0755);
}

void worker_export_add_option(struct json_object *node, const char *key, const char *text)
{
    if (text != NULL)
        (void)json_object_object_add(node, key, json_object_new_string(text));
}

/* Without a cache, so that the export sees what a guest on another node has written. */
static const char *finish_options(const struct worker_call *call, struct json_object *node)
{
    worker_export_add_option(node, "node-name", "image");
    worker_export_add_option(node, "discard", call->in->read_only ? NULL : "unmap");
    (void)json_object_object_add(node, "cache", json_tokener_parse("{\"direct\":true}"));
    (void)json_object_object_add(node, "read-only", json_object_new_boolean(call->in->read_only));
    const char *text =
        atl_arena_strdup(call->arena, json_object_to_json_string_ext(node, JSON_C_TO_STRING_PLAIN));
    json_object_put(node);
    return text;
}

static const char *pid_path(const struct worker_call *call, const char *path)
{
    return atl_arena_format(call->arena, "%s,pid", path);
}

static enum atl_code start_export(struct worker_call *call, const char *options, const char *key,
                                  const char *path, struct atl_error *err)
{
    struct atl_arena *arena = call->arena;
    const char *key_file = NULL;
    worker_export_make_folder(call);
    enum atl_code code = atl_fs_replace(path, "", 0, NULL, err);
    if (code == ATL_OK)
        code = worker_write_secret(call, "key", key != NULL ? key : "", &key_file, err);
    if (code != ATL_OK)
        return code;
    const char *export = atl_arena_format(
        arena, "type=fuse,id=export,node-name=image,allow-other=on,writable=%s,mountpoint=%s",
        call->in->read_only ? "off" : "on", path);
    const char *const argv[] = {"qemu-storage-daemon",
                                "--daemonize",
                                "--pidfile",
                                pid_path(call, path),
                                "--object",
                                atl_arena_format(arena, "secret,id=key,format=base64,file=%s", key_file),
                                "--blockdev",
                                options,
                                "--export",
                                export,
                                NULL};
    const struct worker_tool tool = {
        .argv = argv, .package = "qemu-system-common", .timeout = EXPORT_TIMEOUT};
    code = worker_run(call, &tool, NULL, err);
    if (code != ATL_OK)
        (void)unlink(path);
    return code;
}

/* A container attaches its loop device in another mount namespace, so the mount may not look busy. */
static bool has_loop_device(const char *path)
{
    glob_t found;
    bool is_used = false;
    if (glob("/sys/block/loop*/loop/backing_file", 0, NULL, &found) != 0)
        return false;
    for (size_t i = 0; i < found.gl_pathc && !is_used; i++) {
        char backing[PATH_MAX];
        (void)atl_fs_read_text(found.gl_pathv[i], backing, sizeof backing, NULL, NULL);
        is_used = strncmp(backing, path, strlen(path)) == 0 && backing[strlen(path)] == '\n';
    }
    globfree(&found);
    return is_used;
}

/* The daemon locks its pid file until it exits. Returns 0 if there is no daemon. */
static pid_t find_daemon(int pid_fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    return pid_fd >= 0 && fcntl(pid_fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
}

static enum atl_code stop_export(struct worker_call *call, const char *path, struct atl_error *err)
{
    if (worker_find_mount(call, path) != NULL && (has_loop_device(path) || umount2(path, 0) != 0))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "volume '%s' is in use", call->in->volume);
    ATL_CLOSE_AT_EXIT int fd = open(pid_path(call, path), O_RDONLY | O_CLOEXEC);
    const pid_t pid = find_daemon(fd);
    if (pid > 0)
        (void)kill(pid, SIGTERM);
    worker_expect(EXPORT_TIMEOUT);
    for (struct atl_wait wait = atl_wait_begin(EXPORT_TIMEOUT, 5 * ATL_MS); find_daemon(fd) > 0;)
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_CONFLICT, NULL, "the export of '%s' does not end", call->in->volume);
    (void)unlink(pid_path(call, path)); /* both may be missing */
    (void)unlink(path);
    return ATL_OK;
}

enum atl_code worker_export_grow(const struct worker_call *call, uint64_t size_bytes, struct atl_error *err)
{
    const char *path = worker_export_path(call, call->in->volume, NULL);
    struct stat st;
    if (worker_find_mount(call, path) == NULL)
        return ATL_OK;
    if (stat(path, &st) != 0 || ((uint64_t)st.st_size < size_bytes && truncate(path, (off_t)size_bytes) != 0))
        return atl_fail(err, ATL_E_IO, NULL, "cannot grow '%s': %s", path, strerror(errno));
    return ATL_OK;
}

/* An export that remains from an earlier use may be dead, or another node may have resized its disk. */
enum atl_code worker_export_start(struct worker_call *call, const struct worker_export *export,
                                  struct atl_error *err)
{
    struct stat st;
    const char *options = finish_options(call, export->node);
    char *path = call->out->path = worker_export_path(call, call->in->volume, call->in->snapshot);
    if (worker_find_mount(call, path) != NULL && stat(path, &st) == 0 &&
        (uint64_t)st.st_size == export->size_bytes)
        return ATL_OK;
    const enum atl_code code = stop_export(call, path, err);
    return code == ATL_OK ? start_export(call, options, export->key, path, err) : code;
}

enum atl_code worker_export_stop(struct worker_call *call, struct atl_error *err)
{
    return stop_export(call, worker_export_path(call, call->in->volume, call->in->snapshot), err);
}
