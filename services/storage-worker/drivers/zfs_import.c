/*
 * Imports the pool of a zfspool storage. A guest can give its own pool any name and mount point, so the node
 * remembers the GUID in STATE/storage-worker/pools/NAME, and never searches the volumes of guests.
 */
#include "core/zfs_import.h"

#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/disks/reports.h"
#include "drivers/reach.h"
#include "drivers/zfs.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int STACK_MAX = 8;

struct words {
    const char **items; /* ends with NULL */
    size_t count;
    size_t capacity;
};

static void add_word(const struct worker_call *call, struct words *words, const char *word)
{
    ATL_PUSH(call->arena, words, word);
    words->items = atl_arena_grow(call->arena, words->items, words->count, &words->capacity, sizeof word);
    words->items[words->count] = NULL;
}

static struct words join_words(const struct worker_call *call, const char *const *first,
                               const char *const *second)
{
    struct words words = {0};
    for (; *first != NULL; first++)
        add_word(call, &words, *first);
    for (; second != NULL && *second != NULL; second++)
        add_word(call, &words, *second);
    return words;
}

static struct words list_paths(const struct worker_call *call, const char *pattern)
{
    struct words paths = {0};
    glob_t found = {0};
    (void)glob(pattern, GLOB_BRACE, NULL, &found); /* or nothing matches */
    for (size_t i = 0; i < found.gl_pathc; i++)
        add_word(call, &paths, atl_arena_strdup(call->arena, found.gl_pathv[i]));
    globfree(&found);
    return paths;
}

static const char *resolve(const struct worker_call *call, const char *path)
{
    ATL_FREE_AT_EXIT char *real = realpath(path, NULL);
    return atl_arena_strdup(call->arena, real ?: path);
}

static enum atl_code ask_zfs(struct worker_call *call, struct atl_tool tool, char **ret_output,
                             struct atl_error *err)
{
    tool.timeout = WORKER_ZFS_REPORT_TIMEOUT;
    return worker_zfs_run(call, &tool, ret_output, err);
}

/* --- devices --- */

static const char *read_volume_name(const struct worker_call *call, const char *folder, bool opens_zvols)
{
    const char *name = strrchr(folder, '/') + 1;
    if (atl_text_after(name, "zd") != NULL && opens_zvols) {
        ATL_CLOSE_AT_EXIT int fd = open(atl_arena_format(call->arena, "/dev/%s", name), O_RDONLY | O_CLOEXEC);
        return worker_zvol_name(call, fd);
    }
    if (atl_text_after(name, "rbd") != NULL)
        return worker_read_attribute(call, folder, "device/name");
    if (atl_text_after(name, "loop") == NULL)
        return worker_read_attribute(call, folder, "dm/name");
    const char *file = strrchr(worker_read_attribute(call, folder, "loop/backing_file"), '/');
    return file != NULL ? file + 1 : "";
}

/* link: leads to the folder of a device or a partition in sysfs. */
static enum worker_origin find_origin(const struct worker_call *call, const char *link, bool opens_zvols,
                                      int depth)
{
    const bool is_partition = worker_read_attribute(call, link, "partition")[0] != '\0';
    const char *folder = resolve(call, is_partition ? atl_arena_format(call->arena, "%s/..", link) : link);
    const struct worker_block block = {.path = folder,
                                       .volume = read_volume_name(call, folder, opens_zvols),
                                       .uuid = worker_read_attribute(call, folder, "dm/uuid")};
    enum worker_origin origin = depth < STACK_MAX ? worker_origin_of(&block) : WORKER_GUEST_DISK;
    const struct words below = list_paths(call, atl_arena_format(call->arena, "%s/slaves/*", folder));
    for (size_t i = 0; i < below.count && origin != WORKER_GUEST_DISK; i++) {
        const enum worker_origin lower = find_origin(call, below.items[i], opens_zvols, depth + 1);
        origin = lower > origin ? lower : origin;
    }
    return origin;
}

/* Returns the devices that may hold the node's pools and have a label of ZFS, one on each line. */
static char *find_members(struct worker_call *call, const struct worker_pool_record *record)
{
    const struct words all = list_paths(call, "/sys/class/block/*");
    struct words devices = {0};
    char *members = NULL;
    for (size_t i = 0; i < all.count; i++)
        if (worker_pool_may_use(record, find_origin(call, all.items[i], false, 0)) &&
            worker_find_reach(call, all.items[i]) != WORKER_REACH_SILENT)
            add_word(call, &devices, atl_arena_format(call->arena, "/dev%s", strrchr(all.items[i], '/')));
    if (devices.count > 0) /* blkid fails if it finds nothing */
        (void)ask_zfs(call, atl_disk_find_zfs_members(devices.items, call->arena), &members, NULL);
    return members;
}

/* A pool keeps the path of a device only if that path is among those that zpool searches. */
static struct words list_search_options(struct worker_call *call, const struct worker_pool_record *record)
{
    const struct words links = list_paths(call, "/dev/{disk/by-{vdev,id,path,partuuid,partlabel},mapper}/*");
    struct words targets = {0};
    struct words options = {0};
    for (size_t i = 0; i < links.count; i++)
        add_word(call, &targets, resolve(call, links.items[i]));
    for (char *members = find_members(call, record); members != NULL && members[0] != '\0';) {
        const char *device = resolve(call, strsep(&members, "\n"));
        for (size_t i = 0; i < targets.count; i++)
            if (strcmp(targets.items[i], device) == 0)
                add_word(call, &options, atl_arena_format(call->arena, "-d%s", links.items[i]));
        add_word(call, &options, atl_arena_format(call->arena, "-d%s", device));
    }
    return options;
}

/* --- records --- */

static const char *record_path(const struct worker_call *call, const char *pool)
{
    return atl_arena_format(call->arena, "%s/pools/%s", call->state_dir, pool);
}

static struct worker_pool_record read_record(const struct worker_call *call, const char *pool)
{
    char text[64];
    (void)atl_fs_read_text(record_path(call, pool), text, sizeof text, NULL, NULL); /* or it is empty */
    return worker_pool_record_read(text);
}

/* A full system disk must not stop the storage. The next status tries again. */
static void write_record(const struct worker_call *call, const char *pool,
                         const struct worker_pool_record *record)
{
    const char *text = worker_pool_record_write(record, call->arena);
    const struct atl_fs_replace_options options = {
        .temporary = atl_arena_format(call->arena, "%s/pools/.%d", call->state_dir, getpid()),
        .sync = true,
        .sync_folder = true};
    (void)mkdir(record_path(call, ""), 0700);
    (void)atl_fs_replace(record_path(call, pool), text, strlen(text), &options, NULL);
}

enum atl_code worker_zfs_remember_pool(struct worker_call *call, uint64_t guid, struct atl_error *err)
{
    const char *name = worker_zfs_pool_name(call);
    char *report = NULL;
    if (read_record(call, name).guid == guid)
        return ATL_OK;
    ATL_TRY(ask_zfs(call, ATL_ZPOOL(call->arena, "status", "-pPL", name), &report, err));
    const Atoll__Disk__V1__PoolStatus *pool = worker_pool_status_read(&report, call->arena);
    for (size_t i = 0; pool != NULL && i < pool->n_members; i++) {
        const char *device = atl_text_after(pool->members[i]->name, "/dev/");
        if (device == NULL)
            continue;
        const char *link = atl_arena_format(call->arena, "/sys/class/block/%s", device);
        if (find_origin(call, link, true, 0) == WORKER_GUEST_DISK)
            return atl_fail(err, ATL_E_IO, NULL,
                            "the pool '%s' lies on /dev/%s, the volume of a guest; run zpool export %s", name,
                            device, name);
    }
    write_record(call, name, &(const struct worker_pool_record){.guid = guid});
    return ATL_OK;
}

/* --- the import --- */

/* A pool that was found by its name may be on a disk that is passed to a guest. It chooses no mount points.
 */
static enum atl_code mount_pool(struct worker_call *call, const char *name, bool is_found,
                                struct atl_error *err)
{
    const struct atl_tool chosen =
        ATL_ZFS(call->arena, "get", "-Hr", "-tfilesystem", "-slocal,received", "-oname", "mountpoint", name);
    const struct atl_tool all =
        ATL_ZFS(call->arena, "list", "-Hr", "-tfilesystem", "-smountpoint", "-o", WORKER_MOUNT_COLUMNS, name);
    char *report = NULL;
    if (is_found)
        ATL_TRY(ask_zfs(call, chosen, &report, err));
    if (report != NULL && report[0] != '\0')
        return ATL_OK;
    enum atl_code code = ask_zfs(call, all, &report, err);
    for (const char *dataset = NULL; (dataset = worker_pool_next_mount(&report)) != NULL;) {
        const enum atl_code mounted = WORKER_ZFS(call, code == ATL_OK ? err : NULL, "mount", dataset);
        code = code == ATL_OK ? mounted : code;
    }
    return code;
}

/* zpool refuses a pool that another machine has imported. */
enum atl_code worker_zfs_import_pool(struct worker_call *call, struct atl_error *err)
{
    static const char *const search[] = {"import", NULL};
    static const char *const import[] = {"import", "-N", "-o", "cachefile=none", NULL};
    const char *name = worker_zfs_pool_name(call);
    const struct worker_pool_record old = read_record(call, name);
    struct worker_pool_record record = {.is_found = old.guid == 0 || old.is_found};
    const struct words options = list_search_options(call, &old);
    char *listing = NULL;
    if (options.count > 0) /* zpool may fail if it finds nothing */
        (void)ask_zfs(call, atl_zpool(join_words(call, search, options.items).items, call->arena), &listing,
                      NULL);
    ATL_TRY(worker_pool_choose(listing, name, &old, &record.guid, err));
    if (old.guid == 0) /* before the status of another storage sees the pool */
        write_record(call, name, &record);
    struct words words = join_words(call, import, options.items);
    add_word(call, &words, atl_arena_format(call->arena, "%" PRIu64, record.guid));
    ATL_TRY(worker_zfs_change(call, atl_zpool(words.items, call->arena), err));
    return mount_pool(call, name, record.is_found, err);
}
