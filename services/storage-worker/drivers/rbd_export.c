/* The type rbd: gives QEMU the address of an image, and other programs a file with its content. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <json-c/json.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "drivers/ceph.h"
#include "io/fs.h"
#include "io/loop.h"
#include "io/wait.h"

#define EXPORT_TIMEOUT (30 * ATL_SECOND)

char *worker_rbd_export_path(const struct worker_call *call, const char *volume, const char *snapshot)
{
    return atl_arena_format(call->arena, "%s/exports/%s/%s%s%s", call->run_dir, call->in->storage, volume,
                            snapshot != NULL ? "@" : "", snapshot != NULL ? snapshot : "");
}

static Atoll__Storage__V1__NetworkSource *describe_source(struct worker_call *call,
                                                          const struct worker_ceph *ceph)
{
    Atoll__Storage__V1__NetworkSource *source = pb_storage_network_source_new(call->arena);
    const char *space = call->settings->namespace_;
    size_t capacity = 0;
    pb_storage_network_source_set_protocol(source, "rbd");
    source->name = atl_arena_format(call->arena, "%s/%s%s%s", ceph->pool, space != NULL ? space : "",
                                    space != NULL ? "/" : "", call->in->volume);
    pb_storage_network_source_set_config(source, ceph->monitors == NULL ? ceph->conf : NULL);
    pb_storage_network_source_set_user(source, ceph->user);
    pb_storage_network_source_set_key(source, ceph->key);
    for (char *rest = ceph->monitors != NULL ? atl_arena_strdup(call->arena, ceph->monitors) : NULL;
         rest != NULL;) {
        char *name = strsep(&rest, ",");
        char *colon = strrchr(name, ':');
        Atoll__Storage__V1__NetworkHost *host = pb_storage_network_host_new(call->arena);
        if (colon != NULL && (name[0] == '[' ? colon[-1] == ']' : colon == strchr(name, ':'))) {
            *colon = '\0';
            host->port = colon + 1;
        }
        host->name = name + (name[0] == '[');
        name[strcspn(name, "]")] = '\0';
        pb_storage_network_source_add_hosts(source, call->arena, &capacity, host);
    }
    return source;
}

/* --- the export --- */

static void add_text(struct json_object *object, const char *key, const char *text)
{
    if (text != NULL)
        (void)json_object_object_add(object, key, json_object_new_string(text));
}

/* Without a cache, so that the export sees what a guest on another node has written. */
static const char *block_options(struct worker_call *call, const struct worker_ceph *ceph)
{
    const Atoll__Storage__V1__NetworkSource *source = describe_source(call, ceph);
    struct json_object *node = json_tokener_parse(
        "{\"driver\":\"rbd\",\"node-name\":\"image\",\"cache\":{\"direct\":true},\"server\":[]}");
    add_text(node, "pool", ceph->pool);
    add_text(node, "namespace", call->settings->namespace_);
    add_text(node, "image", call->in->volume);
    add_text(node, "snapshot", call->in->snapshot);
    add_text(node, "conf", ceph->conf);
    add_text(node, "user", ceph->user);
    add_text(node, "key-secret", ceph->key != NULL ? "key" : NULL);
    add_text(node, "discard", call->in->read_only ? NULL : "unmap");
    (void)json_object_object_add(node, "read-only", json_object_new_boolean(call->in->read_only));
    for (size_t i = 0; i < source->n_hosts; i++) {
        struct json_object *server = json_object_new_object();
        add_text(server, "host", source->hosts[i]->name);
        add_text(server, "port", source->hosts[i]->port != NULL ? source->hosts[i]->port : "");
        (void)json_object_array_add(json_object_object_get(node, "server"), server);
    }
    const char *text =
        atl_arena_strdup(call->arena, json_object_to_json_string_ext(node, JSON_C_TO_STRING_PLAIN));
    json_object_put(node);
    return text;
}

static const char *pid_path(const struct worker_call *call, const char *path)
{
    return atl_arena_format(call->arena, "%s,pid", path);
}

static enum atl_code start_export(struct worker_call *call, const struct worker_ceph *ceph, const char *path,
                                  struct atl_error *err)
{
    struct atl_arena *arena = call->arena;
    const char *key_file = NULL;
    (void)mkdir(atl_arena_format(arena, "%s/exports", call->run_dir),
                0755); /* the next step reports a failure */
    (void)mkdir(atl_arena_format(arena, "%s/exports/%s", call->run_dir, call->in->storage), 0755);
    enum atl_code code = atl_fs_replace(path, "", 0, NULL, err);
    if (code == ATL_OK)
        code = worker_write_secret(call, "key", ceph->key != NULL ? ceph->key : "", &key_file, err);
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
                                block_options(call, ceph),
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

enum atl_code worker_rbd_grow_export(const struct worker_call *call, uint64_t size_bytes,
                                     struct atl_error *err)
{
    const char *path = worker_rbd_export_path(call, call->in->volume, NULL);
    struct stat st;
    if (worker_find_mount(call, path) == NULL)
        return ATL_OK;
    if (stat(path, &st) != 0 || ((uint64_t)st.st_size < size_bytes && truncate(path, (off_t)size_bytes) != 0))
        return atl_fail(err, ATL_E_IO, NULL, "cannot grow '%s': %s", path, strerror(errno));
    return ATL_OK;
}

/* --- the verbs --- */

/* An export that remains from an earlier use may be dead, or another node may have resized its image. */
enum atl_code worker_rbd_activate(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    struct stat st;
    enum atl_code code = worker_rbd_inspect(call, err);
    if (code == ATL_OK)
        code = worker_ceph_describe(call, &ceph, err);
    if (code != ATL_OK)
        return code;
    /* libvirt knows no namespaces, and it tells the storages apart by their keys. */
    if (call->in->for_qemu && call->settings->namespace_ == NULL && ceph.key != NULL) {
        call->out->network = describe_source(call, &ceph);
        return ATL_OK;
    }
    char *path = call->out->path = worker_rbd_export_path(call, call->in->volume, call->in->snapshot);
    if (worker_find_mount(call, path) != NULL && stat(path, &st) == 0 &&
        (uint64_t)st.st_size == call->out->volumes[0]->size_bytes)
        return ATL_OK;
    code = stop_export(call, path, err);
    return code == ATL_OK ? start_export(call, &ceph, path, err) : code;
}

enum atl_code worker_rbd_deactivate(struct worker_call *call, struct atl_error *err)
{
    return stop_export(call, worker_rbd_export_path(call, call->in->volume, call->in->snapshot), err);
}
