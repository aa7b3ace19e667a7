/* The type zfspool: zvols and file systems in a pool of this node. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "drivers/zfs.h"
#include "io/fs.h"
#include "io/wait.h"
#include "pure/base/foreign.h"
#include "pure/formats/lines.h"

constexpr int NAME_BYTES = 256;
#define BLKZNAME _IOR(0x12, 125, char[NAME_BYTES])
constexpr atl_ns LINK_TIMEOUT = ATL_MINUTE;

/* The state of the key is "available", "unavailable", or "-" for a dataset without encryption. */
static enum atl_code read_key_status(struct worker_call *call, const char *dataset, const char **ret_status,
                                     struct atl_error *err)
{
    struct atl_tool tool = ATL_ZFS(call->arena, "get", "-Hpo", "value", "keystatus", dataset);
    char *text = NULL;
    tool.timeout = WORKER_ZFS_REPORT_TIMEOUT;
    ATL_TRY(worker_zfs_run(call, &tool, &text, err));
    *ret_status = atl_text_trim(text);
    return ATL_OK;
}

static enum atl_code pool_status(struct worker_call *call, struct atl_error *err)
{
    struct atl_error error = {0};
    uint64_t guid = 0;
    enum atl_code code = worker_zfs_status(call, &guid, &error);
    if (code != ATL_OK && atl_foreign_says(error.text, ATL_ZFS_LACKS_POOL)) {
        code = worker_zfs_import_pool(call, &error);
        code = code == ATL_OK ? worker_zfs_status(call, &guid, &error) : code;
    }
    if (code != ATL_OK)
        return atl_fail_as(err, code, NULL, error.text, error.coding);

    const char *key = NULL;
    ATL_TRY(read_key_status(call, call->settings->pool, &key, err));
    if (strcmp(key, "unavailable") == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the key of '%s' is not loaded; run 'zfs load-key -a'",
                        call->settings->pool);
    pb_storage_worker_status_set_quotas(call->out->status, true);
    pb_storage_worker_status_set_encrypted(call->out->status, strcmp(key, "available") == 0);
    return worker_zfs_remember_pool(call, guid, err);
}

/* A node without ZFS has no pools. */
static enum atl_code pool_scan(struct worker_call *call, struct atl_error *err)
{
    struct atl_tool tool = ATL_ZFS(call->arena, "list", "-H", "-t", "filesystem", "-o", "name");
    tool.timeout = WORKER_ZFS_REPORT_TIMEOUT;
    if (access("/sys/module/zfs", F_OK) != 0)
        return ATL_OK;
    const enum atl_code code = worker_scan(call, &tool, WORKER_NAMES, err);
    size_t count = 0;
    for (size_t i = 0; i < call->out->n_findings; i++) {
        const char *name = call->out->findings[i]->name;
        if (strstr(name, "subvol-") == NULL && strstr(name, "basevol-") == NULL)
            call->out->findings[count++] = call->out->findings[i];
    }
    call->out->n_findings = count;
    return code;
}

const char *worker_zvol_name(const struct worker_call *call, int fd)
{
    char name[NAME_BYTES + 1] = "";
    return fd >= 0 && ioctl(fd, BLKZNAME, name) == 0 ? atl_arena_strdup(call->arena, name) : "";
}

/* udev makes and removes the links later. An old link may lead to another volume. Returns -1 then. */
static int open_zvol(const struct worker_call *call, const char *dataset)
{
    ATL_CLOSE_AT_EXIT int fd =
        open(atl_arena_format(call->arena, "/dev/zvol/%s", dataset), O_RDONLY | O_CLOEXEC);
    if (strcmp(worker_zvol_name(call, fd), dataset) != 0)
        return -1;
    return ATL_STEAL_FD(fd);
}

static enum atl_code wait_for_zvol(struct worker_call *call, const char *dataset, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(LINK_TIMEOUT, 10 * ATL_MS);
    call->out->path = atl_arena_format(call->arena, "/dev/zvol/%s", dataset);
    do {
        ATL_CLOSE_AT_EXIT int fd = open_zvol(call, dataset);
        if (fd >= 0)
            return ATL_OK;
        worker_progress(0);
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_IO, NULL, "udev has not created %s", call->out->path);
}

static bool holds_only_guests(const char *path)
{
    DIR *stream = opendir(path);
    if (stream == NULL)
        return false;
    bool has_other = false;
    for (const struct dirent *entry = NULL; !has_other && (entry = readdir(stream)) != NULL;)
        has_other = entry->d_name[0] != '.' && !worker_zfs_is_guest_folder(entry->d_name);
    (void)closedir(stream);
    return !has_other;
}

/*
 * Closes the folder above a container's files to all accounts but root and storage-agent. The container's own
 * folder must keep its mode. A folder that also holds other data stays open, because its users need it.
 */
static enum atl_code close_folder_above(const struct worker_call *call, const char *mountpoint,
                                        struct atl_error *err)
{
    const char *slash = strrchr(mountpoint, '/');
    if (slash == NULL || slash == mountpoint)
        return ATL_OK;
    const char *folder = atl_arena_strndup(call->arena, mountpoint, (size_t)(slash - mountpoint));
    struct stat st;
    if (stat(folder, &st) != 0 || (st.st_mode & S_IRWXO) == 0 || !holds_only_guests(folder))
        return ATL_OK;
    const struct passwd *agent = getpwnam("atoll-storage");
    if ((chown(folder, (uid_t)-1, agent != NULL ? agent->pw_gid : 0) == 0 && chmod(folder, 0750) == 0) ||
        errno == EROFS || errno == ENOSPC) /* a container must start on such a pool too */
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "cannot close '%s' to other accounts: %s", folder, strerror(errno));
}

static enum atl_code pool_activate(struct worker_call *call, struct atl_error *err)
{
    const struct worker_dataset *dataset = NULL;
    ATL_TRY(worker_zfs_open(call, &dataset, err));
    if (!dataset->is_folder)
        return wait_for_zvol(call, dataset->name, err);
    if (dataset->mountpoint == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "'%s' has no mount point; give one to '%s' with zfs set",
                        dataset->name, call->settings->pool);
    call->out->path = dataset->mountpoint;
    if (!dataset->is_mounted)
        ATL_TRY(WORKER_ZFS(call, err, "mount", dataset->name));
    return close_folder_above(call, dataset->mountpoint, err);
}

/* ZFS does not see the writes that wait in the page cache of a zvol. */
static enum atl_code pool_snapshot(struct worker_call *call, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open_zvol(call, worker_zfs_name(call, call->in->volume, NULL));
    worker_expect(10 * ATL_MINUTE);
    if (fd >= 0 && fsync(fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the cached data of '%s': %s", call->in->volume,
                        strerror(errno));
    return worker_zfs_snapshot(call, err);
}

/* ZFS counts data only after it has written it. */
static enum atl_code pool_limit(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_zfs_change(call, ATL_ZPOOL(call->arena, "sync", worker_zfs_pool_name(call)), err));
    return worker_zfs_fit_quota(call, call->in->size_bytes, WORKER_QUOTA_ROOM_BYTES, err);
}

/* --- streams --- */

static enum atl_code pool_send(struct worker_call *call, struct atl_error *err)
{
    const char *volume = call->in->volume;
    struct atl_argv words = {.arena = call->arena};
    ATL_ARGV_ADD(&words, "send", "-Lc"); /* large and compressed blocks stay as they are */
    if (call->in->since != NULL)
        ATL_ARGV_ADD(&words, "-i", worker_zfs_name(call, volume, call->in->since));
    ATL_ARGV_ADD(&words, worker_zfs_name(call, volume, call->in->snapshot));
    struct atl_tool tool = atl_zfs(words.items, call->arena);

    struct worker_datasets datasets = {0};
    ATL_TRY(worker_zfs_describe(call, volume, &datasets, err));
    tool.stdout_fd = call->pipe;
    return worker_zfs_run(call, &tool, NULL, err);
}

/* A stream has no properties. */
static enum atl_code set_properties(struct worker_call *call, struct atl_error *err)
{
    const char *name = worker_zfs_name(call, call->in->volume, NULL);
    if (!call->in->folder)
        return call->settings->sparse ? ATL_OK : WORKER_ZFS(call, err, "set", "refreservation=auto", name);
    ATL_TRY(WORKER_ZFS(call, err, "set", "acltype=posixacl", "xattr=sa", name));
    return worker_zfs_fit_quota(call, call->in->size_bytes, 0, err);
}

/*
 * -F drops the writes since the newest snapshot. A folder may have grown beyond its old quota, so that is
 * raised first. It can be lowered only when the data has arrived.
 */
static enum atl_code pool_receive(struct worker_call *call, struct atl_error *err)
{
    const char *name = worker_zfs_name(call, call->in->volume, call->in->snapshot);
    const bool adds = call->in->since != NULL;
    struct atl_tool tool = ATL_ZFS(call->arena, "receive", adds ? "-uF" : "-u", name);
    tool.stdin_fd = call->pipe;
    if (call->settings->pool == NULL || !worker_zfs_pool_ok(call->settings->pool))
        return atl_fail(err, ATL_E_INVALID, "pool", "the storage has no valid pool");
    const bool has_quota = adds && call->in->folder;
    if (has_quota)
        ATL_TRY(worker_zfs_fit_quota(call, call->in->size_bytes, 0, err));
    ATL_TRY(worker_zfs_run(call, &tool, NULL, err));
    if (!adds)
        return set_properties(call, err);
    return has_quota ? worker_zfs_fit_quota(call, call->in->size_bytes, 0, err) : ATL_OK;
}

/* With -R, the stream of a clone would be the difference from its base. */
static enum atl_code pool_export(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    const char *key = NULL;
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    ATL_TRY(read_key_status(call, worker_zfs_name(call, call->in->volume, NULL), &key, err));

    /* ZFS sends the properties of an encrypted dataset only in a raw stream, which needs the sender's key. */
    const bool is_encrypted = strcmp(key, "-") != 0;
    if (is_encrypted && call->in->with_snapshots)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "an encrypted volume can be exported only without its snapshots");
    const char *options = is_encrypted ? "-Lc" : "-Lcp";
    struct atl_tool tool = ATL_ZFS(call->arena, "send", call->in->with_snapshots ? "-LcR" : options,
                                   worker_zfs_name(call, call->in->volume, call->in->snapshot));
    if (call->in->with_snapshots && worker_zfs_child(call->settings->pool, datasets.items[0].origin) != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "a linked clone can be exported only without its snapshots");
    tool.stdout_fd = call->pipe;
    return worker_zfs_run(call, &tool, NULL, err);
}

/* The mount point of the sender must not apply here. */
static enum atl_code pool_import(struct worker_call *call, struct atl_error *err)
{
    const char *name = worker_zfs_name(call, call->in->volume, NULL);
    char *warnings = NULL;
    struct atl_tool tool =
        ATL_ZFS(call->arena, "receive", "-u", "-x", call->in->folder ? "mountpoint" : "refreservation", name);
    tool.stdin_fd = call->pipe;
    tool.ret_warnings = &warnings;
    struct worker_datasets datasets = {0};
    if (call->settings->pool == NULL || !worker_zfs_pool_ok(call->settings->pool))
        return atl_fail(err, ATL_E_INVALID, "pool", "the storage has no valid pool");
    ATL_TRY(worker_zfs_run(call, &tool, NULL, err));
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    if (datasets.items[0].is_folder != call->in->folder)
        return worker_fail_stream_kind(call, err);
    call->in->size_bytes = datasets.items[0].size_bytes;
    if (atl_foreign_says(warnings, ATL_ZFS_DATA_EXCEEDS_QUOTA))
        call->in->size_bytes = 1; /* the least quota that holds the data */
    return set_properties(call, err);
}

const struct worker_verb worker_zfspool[] = {
    {ATL_VERB_STATUS, pool_status},
    {ATL_VERB_SCAN, pool_scan},
    {ATL_VERB_LIST, worker_zfs_list},
    {ATL_VERB_INSPECT, worker_zfs_inspect},
    {ATL_VERB_CREATE, worker_zfs_create},
    {ATL_VERB_REMOVE, worker_zfs_remove},
    {ATL_VERB_RESIZE, worker_zfs_resize},
    {ATL_VERB_LIMIT, pool_limit},
    {ATL_VERB_RENAME, worker_zfs_rename},
    {ATL_VERB_ACTIVATE, pool_activate},
    {ATL_VERB_DEACTIVATE, worker_zfs_close_view},
    {ATL_VERB_SNAPSHOT, pool_snapshot},
    {ATL_VERB_ROLLBACK, worker_zfs_rollback},
    {ATL_VERB_DELETE_SNAPSHOT, worker_zfs_delete_snapshot},
    {ATL_VERB_PROTECT, worker_zfs_protect},
    {ATL_VERB_CLONE, worker_zfs_clone},
    {ATL_VERB_SEND, pool_send},
    {ATL_VERB_RECEIVE, pool_receive},
    {ATL_VERB_EXPORT, pool_export},
    {ATL_VERB_IMPORT, pool_import},
    {0},
};
