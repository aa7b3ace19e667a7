/* Shows a volume of a network storage as a file, through the FUSE export of qemu-storage-daemon. */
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
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "tool/qemu.h"
#include "tool/qmp.h"

constexpr atl_ns EXPORT_TIMEOUT = 30 * ATL_SECOND;
constexpr atl_ns STOP_TIMEOUT = 10 * ATL_SECOND;

char *worker_export_path(const struct worker_call *call, const char *volume, const char *snapshot)
{
    return atl_arena_format(call->arena, "%s/exports/%s/%s%s%s", call->run_dir, call->in->storage, volume,
                            snapshot != NULL ? "@" : "", snapshot ?: "");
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

static bool is_read_only(const struct worker_call *call, const struct worker_export *export)
{
    return call->in->read_only || export->is_read_only;
}

/* Without a cache, so that the export sees what a guest on another node has written. */
static const char *finish_options(const struct worker_call *call, const struct worker_export *export)
{
    struct json_object *node = export->node;
    worker_export_add_option(node, "node-name", "image");
    worker_export_add_option(node, "discard", is_read_only(call, export) ? NULL : "unmap");
    (void)json_object_object_add(node, "cache", json_tokener_parse("{\"direct\":true}"));
    (void)json_object_object_add(node, "read-only", json_object_new_boolean(is_read_only(call, export)));
    const char *text =
        atl_arena_strdup(call->arena, json_object_to_json_string_ext(node, JSON_C_TO_STRING_PLAIN));
    json_object_put(node);
    return text;
}

static const char *pid_path(const struct worker_call *call, const char *path)
{
    return atl_arena_format(call->arena, "%s,pid", path);
}

/* QEMU's iSCSI driver refuses the truncation that FUSE asks for. Only the type zfs grows its LUNs. */
static bool has_monitor(const struct worker_call *call)
{
    return strcmp(call->in->type, "zfs") == 0;
}

/* The name is a hash, because the path of a socket must be short. */
static const char *monitor_path(const struct worker_call *call, const char *path)
{
    const char *name = atl_arena_format(call->arena, "%016" PRIx64, atl_fnv64_text(ATL_FNV64_INIT, path));
    return worker_private_path(call, "monitors", name);
}

static enum atl_code start_export(struct worker_call *call, const char *options,
                                  const struct worker_export *export, const char *path, struct atl_error *err)
{
    struct atl_arena *arena = call->arena;
    const char *key_file = NULL;
    worker_export_make_folder(call);
    ATL_TRY(atl_fs_replace(path, "", 0, NULL, err));
    ATL_TRY(worker_write_secret(call, "key", export->key ?: "", &key_file, err));
    const char *fuse = atl_arena_format(
        arena, "type=fuse,id=export,node-name=image,allow-other=on,writable=%s,mountpoint=%s",
        is_read_only(call, export) ? "off" : "on", path);

    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, "--daemonize", "--pidfile", pid_path(call, path), "--object",
                 atl_arena_format(arena, "secret,id=key,format=base64,file=%s", key_file), "--blockdev",
                 options, "--export", fuse);
    if (has_monitor(call))
        ATL_ARGV_ADD(
            &words, "--chardev",
            atl_arena_format(arena, "socket,id=qmp,server=on,wait=off,path=%s", monitor_path(call, path)),
            "--monitor", "chardev=qmp");

    struct atl_tool tool = atl_qemu_storage_daemon(words.items, arena);
    tool.timeout = EXPORT_TIMEOUT;
    tool.passed = export->socket;
    enum atl_code code = worker_run(call, &tool, NULL, err);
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
        is_used = atl_text_begins(backing, path) && backing[strlen(path)] == '\n';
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

/* Returns false if the daemon still runs. */
static bool end_daemon(int pid_fd, int signal)
{
    const pid_t pid = find_daemon(pid_fd);
    if (pid > 0)
        (void)kill(pid, signal);
    worker_expect(EXPORT_TIMEOUT);
    for (struct atl_wait wait = atl_wait_begin(STOP_TIMEOUT, 5 * ATL_MS); find_daemon(pid_fd) > 0;)
        if (!atl_wait_pause(&wait))
            return false;
    return true;
}

/* A full Ceph pool holds back the closing of an image. The daemon has no cache, so a kill loses nothing. */
static enum atl_code stop_export(struct worker_call *call, const char *path, struct atl_error *err)
{
    if (worker_find_mount(call, path) != NULL && (has_loop_device(path) || umount2(path, 0) != 0))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "volume '%s' is in use", call->in->volume);
    ATL_CLOSE_AT_EXIT int fd = open(pid_path(call, path), O_RDONLY | O_CLOEXEC);
    if (!end_daemon(fd, SIGTERM) && !end_daemon(fd, SIGKILL))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the export of '%s' does not end", call->in->volume);
    (void)unlink(pid_path(call, path)); /* both may be missing */
    (void)unlink(path);
    return ATL_OK;
}

static enum atl_code fail_growth(const char *path, const char *cause, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot grow '%s': %s", path, cause);
}

static enum atl_code grow_by_monitor(const struct worker_call *call, const char *path, uint64_t size_bytes,
                                     struct atl_error *err)
{
    ATL_CLEANUP(atl_qmp_done) struct atl_qmp qmp = {.socket = -1, .timeout = EXPORT_TIMEOUT};
    struct atl_error cause = {0};
    worker_expect(2 * EXPORT_TIMEOUT);
    if (atl_qmp_connect(&qmp, monitor_path(call, path), &cause) != ATL_OK)
        return fail_growth(path, cause.text, err);

    struct json_object *arguments = json_object_new_object();
    worker_export_add_option(arguments, "node-name", "image");
    (void)json_object_object_add(arguments, "size", json_object_new_uint64(size_bytes));
    if (atl_qmp_run(&qmp, "block_resize", arguments, NULL, &cause) != ATL_OK)
        return fail_growth(path, cause.text, err);

    /* The kernel caches the size of the file, so it must ask again. */
    struct statx about;
    return statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_SIZE, &about) == 0
               ? ATL_OK
               : fail_growth(path, strerror(errno), err);
}

enum atl_code worker_export_grow(const struct worker_call *call, uint64_t size_bytes, struct atl_error *err)
{
    const char *path = worker_export_path(call, call->in->volume, NULL);
    struct stat st;
    if (worker_find_mount(call, path) == NULL)
        return ATL_OK;
    if (stat(path, &st) != 0)
        return fail_growth(path, strerror(errno), err);
    if ((uint64_t)st.st_size >= size_bytes)
        return ATL_OK;

    if (has_monitor(call))
        return grow_by_monitor(call, path, size_bytes, err);
    return truncate(path, (off_t)size_bytes) == 0 ? ATL_OK : fail_growth(path, strerror(errno), err);
}

/* An export that remains from an earlier use may be dead, or another node may have resized its disk. */
enum atl_code worker_export_start(struct worker_call *call, const struct worker_export *export,
                                  struct atl_error *err)
{
    struct stat st;
    const char *options = finish_options(call, export);
    char *path = call->out->path = worker_export_path(call, call->in->volume, call->in->snapshot);
    if (worker_find_mount(call, path) != NULL && stat(path, &st) == 0 &&
        (uint64_t)st.st_size == export->size_bytes &&
        ((st.st_mode & S_IWUSR) != 0 || call->in->read_only || call->in->only_reads))
        return ATL_OK;
    ATL_TRY(stop_export(call, path, err));
    return start_export(call, options, export, path, err);
}

enum atl_code worker_export_stop(struct worker_call *call, struct atl_error *err)
{
    return stop_export(call, worker_export_path(call, call->in->volume, call->in->snapshot), err);
}
