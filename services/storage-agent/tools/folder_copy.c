/* Copies a folder; see folder_copy.h. */
#include "tools/folder_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "backup/extract.h"
#include "backup/walk.h"
#include "files/client.h"
#include "files/files.h"
#include "files/tree.h"
#include "io/fs.h"
#include "io/thread.h"
#include "io/write_behind.h"

constexpr int DEPTH_MAX = 128;
constexpr int COPY_THREADS_MAX = 4;
constexpr int OFFERS_MAX = 8;
constexpr int SMALL_FILE_BYTES = 256 << 10;

/* Each thread has one. */
struct tree_op {
    struct tree_team *team;
    struct storage_folder_copy *folder_copy;
    dev_t device;
    struct atl_walker *walker;
    struct atl_extractor *extractor;
};

/* A folder of the source and its counterpart. */
struct level {
    const struct tree_op *op;
    int from;
    int to;
    bool changed;  /* its entries have changed since the earlier pass */
    bool replaced; /* it may have been renamed, so the earlier copies may stem from other files */
};

/* A folder that waits for any thread. It owns its path and the descriptors of its level. */
struct offer {
    struct level level;
    char *path;
};

/* What the threads of one copy share. */
struct tree_team {
    int root;                   /* of the target */
    struct atl_walker *links;   /* describes the files that have several names */
    pthread_mutex_t links_lock; /* held until such a file is written, so that a link finds it */
    atomic_bool has_failed;
    struct atl_error error; /* of the thread that has set has_failed */
    pthread_mutex_t lock;   /* guards the rest */
    pthread_cond_t changed;
    struct offer offers[OFFERS_MAX];
    size_t offer_count;
    size_t busy; /* threads that may still make an offer */
};

static enum atl_code copy_folder(struct level *level, const struct atl_walk_item *folder,
                                 struct atl_error *err);

static bool has_changed(const struct tree_op *op, const struct stat *st)
{
    return st->st_ctim.tv_sec >= op->folder_copy->copied_at;
}

static enum atl_code check_cancel(const struct tree_op *op, struct atl_error *err)
{
    const atomic_bool *cancel = op->folder_copy->cancel;
    return (cancel != NULL && atomic_load(cancel)) || atomic_load(&op->team->has_failed)
               ? atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped")
               : ATL_OK;
}

/* The first failure stops all threads. */
static void note_result(const struct tree_op *op, enum atl_code code, const struct atl_error *error)
{
    if (code == ATL_OK || atomic_exchange(&op->team->has_failed, true))
        return;
    op->team->error = *error;
    op->team->error.code = atl_extractor_is_full(op->extractor) ? ATL_E_LIMIT : code;
}

static enum atl_code remove_entry(int folder, const char *name, struct atl_error *err)
{
    if (unlinkat(folder, name, 0) == 0 || errno == ENOENT)
        return ATL_OK;
    return errno == EISDIR ? files_remove_tree(folder, name, err) : storage_folder_copy_fail(err, name);
}

/* The sync follows the attributes, so it needs its own descriptor. */
static enum atl_code fill_file(const struct tree_op *op, const struct atl_walk_item *item,
                               const struct atl_pxar_entry *entry, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int from = atl_walk_open(item);
    ATL_CLOSE_AT_EXIT int to = from < 0 ? -1 : fcntl(atl_extractor_file(op->extractor), F_DUPFD_CLOEXEC, 0);
    if (to < 0)
        return storage_folder_copy_fail(err, item->name);
    ATL_TRY(storage_folder_copy_data(op->folder_copy, from, to, err));
    ATL_TRY(atl_extractor_end(op->extractor, entry, err));
    if (op->folder_copy->syncs && fsync(to) < 0)
        return storage_folder_copy_fail(err, item->name);
    return ATL_OK;
}

/* A mount point gets neither the attributes nor the content of the mounted folder. */
static enum atl_code write_entry(const struct tree_op *op, const struct atl_walk_item *item,
                                 struct atl_pxar_entry *entry, struct atl_error *err)
{
    ATL_TRY(atl_extractor_begin(op->extractor, entry, err));
    if (entry->kind == ATL_PXAR_FOLDER && atl_walk_is_mount(item, op->device))
        return ATL_OK;
    return entry->kind == ATL_PXAR_FILE ? fill_file(op, item, entry, err)
                                        : atl_extractor_end(op->extractor, entry, err);
}

/* Returns false if the caller must copy the folder itself. Otherwise the offer has taken level->to. */
static bool offer_folder(const struct level *level, const char *path)
{
    struct tree_team *team = level->op->team;
    (void)pthread_mutex_lock(&team->lock);
    const int from = team->offer_count < OFFERS_MAX ? fcntl(level->from, F_DUPFD_CLOEXEC, 0) : -1;
    if (from >= 0) {
        team->offers[team->offer_count] = (struct offer){*level, atl_strdup(path)};
        team->offers[team->offer_count++].level.from = from;
        (void)pthread_cond_signal(&team->changed);
    }
    (void)pthread_mutex_unlock(&team->lock);
    return from >= 0;
}

static enum atl_code copy_subfolder(const struct level *level, const struct atl_walk_item *item,
                                    struct atl_error *err)
{
    if (atl_pxar_path_depth(item->path) > DEPTH_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "folder '%s' is nested more than %d levels deep", item->name,
                        DEPTH_MAX);
    ATL_CLOSE_AT_EXIT int to = openat(level->to, item->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (to < 0)
        return storage_folder_copy_fail(err, item->name);
    const bool changed = has_changed(level->op, &item->info);
    struct level below = {.op = level->op,
                          .from = item->fd,
                          .to = to,
                          .changed = changed,
                          .replaced = level->replaced || (level->changed && changed)};
    if (!offer_folder(&below, item->path))
        return copy_folder(&below, item, err);
    (void)ATL_STEAL_FD(to);
    return ATL_OK;
}

static bool has_same_content(int folder, const struct atl_walk_item *item)
{
    const size_t room = (size_t)item->info.st_size + 1;
    ATL_FREE_AT_EXIT char *bytes = atl_realloc(NULL, 2 * room);
    ATL_CLOSE_AT_EXIT int from = atl_walk_open(item);
    ATL_CLOSE_AT_EXIT int to = openat(folder, item->name, O_RDONLY | O_NOATIME | O_NOFOLLOW | O_CLOEXEC);
    return from >= 0 && to >= 0 && flistxattr(to, NULL, 0) == 0 &&
           read(from, bytes, room) == item->info.st_size &&
           read(to, bytes + room, room) == item->info.st_size && memcmp(bytes, bytes + room, room - 1) == 0;
}

static bool has_same_target(int folder, const char *name, const char *link)
{
    char old[PATH_MAX];
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/self/fd/%d/%s", folder, name);
    return readlinkat(folder, name, old, sizeof old) == (ssize_t)strlen(link) &&
           memcmp(old, link, strlen(link)) == 0 && llistxattr(path, NULL, 0) == 0;
}

static bool is_same_time(struct timespec one, struct timespec other)
{
    return one.tv_sec == other.tv_sec && one.tv_nsec == other.tv_nsec;
}

/* Comparing a link or a small file costs less than writing its attributes again. */
static bool is_copied(int folder, const struct atl_walk_item *item, const struct atl_pxar_entry *entry,
                      const struct stat *old)
{
    const struct stat *new = &item->info;
    if (old->st_nlink != 1 || entry->xattr_count != 0 || old->st_mode != new->st_mode ||
        old->st_uid != new->st_uid || old->st_gid != new->st_gid || old->st_size != new->st_size ||
        !is_same_time(old->st_mtim, new->st_mtim))
        return false;
    if (entry->kind == ATL_PXAR_SYMLINK)
        return has_same_target(folder, item->name, entry->link);
    return entry->kind == ATL_PXAR_FILE && new->st_size <= SMALL_FILE_BYTES &&
           old->st_blocks == new->st_blocks && is_same_time(old->st_atim, new->st_atim) &&
           has_same_content(folder, item);
}

static enum atl_code copy_entry(const struct level *level, const struct atl_walk_item *item,
                                struct atl_walker *links, struct atl_error *err)
{
    const struct tree_op *op = level->op;
    struct atl_pxar_entry entry = atl_walker_describe(links, item);
    struct stat old = {0};
    const bool is_folder = entry.kind == ATL_PXAR_FOLDER;
    const bool is_new = fstatat(level->to, item->name, &old, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT;
    const bool is_same_kind =
        entry.kind != ATL_PXAR_HARDLINK && (old.st_mode & S_IFMT) == (item->info.st_mode & S_IFMT);
    ATL_TRY(check_cancel(op, err));
    if (is_same_kind && !is_folder && !level->replaced && !has_changed(op, &item->info))
        return ATL_OK;
    ATL_TRY(atl_walker_complete(op->walker, item, &entry, err));
    if (is_same_kind && is_copied(level->to, item, &entry, &old))
        return storage_folder_copy_advance(op->folder_copy, entry.size, err);
    if (!is_new && !(is_same_kind && (is_folder || (entry.kind == ATL_PXAR_FILE && old.st_nlink == 1))))
        ATL_TRY(remove_entry(level->to, item->name, err));
    ATL_TRY(write_entry(op, item, &entry, err));
    return is_folder && !atl_walk_is_mount(item, op->device) ? copy_subfolder(level, item, err) : ATL_OK;
}

static enum atl_code copy_item(const struct atl_walk_item *item, void *user, struct atl_error *err)
{
    const struct level *level = user;
    struct tree_team *team = level->op->team;
    if (S_ISDIR(item->info.st_mode) || item->info.st_nlink <= 1)
        return copy_entry(level, item, level->op->walker, err);
    (void)pthread_mutex_lock(&team->links_lock);
    const enum atl_code code = copy_entry(level, item, team->links, err);
    note_result(level->op, code, err);
    (void)pthread_mutex_unlock(&team->links_lock);
    return code;
}

static enum atl_code remove_if_gone(const char *name, void *user, struct atl_error *err)
{
    const struct level *level = user;
    struct stat st;
    ATL_TRY(check_cancel(level->op, err));
    if (fstatat(level->from, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
        return ATL_OK;
    return errno == ENOENT ? remove_entry(level->to, name, err) : storage_folder_copy_fail(err, name);
}

static enum atl_code copy_folder(struct level *level, const struct atl_walk_item *folder,
                                 struct atl_error *err)
{
    ATL_TRY(atl_walk_names(level->to, folder->path, remove_if_gone, level, err));
    return atl_walk_items(folder, copy_item, level, err);
}

/* Returns false when all folders are copied. */
static bool take_offer(struct tree_team *team, bool was_busy, struct offer *ret_offer)
{
    (void)pthread_mutex_lock(&team->lock);
    team->busy -= was_busy;
    while (team->offer_count == 0 && team->busy > 0)
        (void)pthread_cond_wait(&team->changed, &team->lock);
    const bool has_offer = team->offer_count > 0;
    if (has_offer)
        *ret_offer = team->offers[--team->offer_count];
    else
        (void)pthread_cond_broadcast(&team->changed);
    team->busy += has_offer;
    (void)pthread_mutex_unlock(&team->lock);
    return has_offer;
}

/* The folders get their attributes at the end, when no thread writes to them any more. */
static void copy_offers(const struct tree_op *op, bool was_busy)
{
    struct atl_error error = {0};
    for (struct offer offer = {0}; take_offer(op->team, was_busy, &offer); was_busy = true) {
        const struct atl_walk_item folder = {.path = offer.path, .fd = offer.level.from};
        offer.level.op = op;
        note_result(op, copy_folder(&offer.level, &folder, &error), &error);
        atl_close_ptr(&offer.level.from);
        atl_close_ptr(&offer.level.to);
        free(offer.path);
    }
    if (!atomic_load(&op->team->has_failed))
        note_result(op, atl_extractor_finish(op->extractor, &error), &error);
}

static struct tree_op tree_op_new(struct storage_folder_copy *folder_copy, dev_t device,
                                  struct tree_team *team)
{
    const struct atl_extract_options options = {.is_update = true, .needs_devices = true};
    return (struct tree_op){team, folder_copy, device, atl_walker_new(false),
                            atl_extractor_new(team->root, &options)};
}

static void tree_op_done(struct tree_op *op)
{
    atl_walker_free(&op->walker);
    atl_extractor_free(&op->extractor);
}

static void *help_team(void *user)
{
    const struct tree_op *first = user;
    ATL_CLEANUP(tree_op_done) struct tree_op op = tree_op_new(first->folder_copy, first->device, first->team);
    copy_offers(&op, false);
    return NULL;
}

static enum atl_code copy_tree(struct storage_folder_copy *folder_copy, const struct atl_walk_item *root,
                               int to, struct atl_error *err)
{
    ATL_WALKER_AT_EXIT struct atl_walker *links = atl_walker_new(false);
    const size_t cores = folder_copy->limit_bytes_s == 0 ? atl_core_count() : 1;
    struct tree_team team = {.root = to,
                             .links = links,
                             .links_lock = PTHREAD_MUTEX_INITIALIZER,
                             .lock = PTHREAD_MUTEX_INITIALIZER,
                             .changed = PTHREAD_COND_INITIALIZER,
                             .busy = 1};
    ATL_CLEANUP(tree_op_done) struct tree_op op = tree_op_new(folder_copy, root->info.st_dev, &team);
    struct level level = {.op = &op, .from = root->fd, .to = to, .changed = has_changed(&op, &root->info)};
    struct atl_pxar_entry entry = atl_walker_describe(op.walker, root);
    struct atl_threads threads = {0};
    struct atl_error error = {0};
    folder_copy->started_at = folder_copy->started_at ?: atl_clock_monotonic();
    atl_threads_grow(&threads, cores > COPY_THREADS_MAX ? COPY_THREADS_MAX - 1 : (cores ?: 1) - 1, help_team,
                     &op);
    enum atl_code code = atl_walker_complete(op.walker, root, &entry, &error);
    if (code == ATL_OK)
        code = write_entry(&op, root, &entry, &error);
    if (code == ATL_OK)
        code = copy_folder(&level, root, &error);
    note_result(&op, code, &error);
    copy_offers(&op, true);
    (void)atl_threads_join(&threads, 0);
    if (!atomic_load(&team.has_failed))
        return ATL_OK;
    return atl_fail_as(err, team.error.code, NULL, team.error.text, team.error.coding);
}

static enum atl_code copy_in_helper(struct storage_folder_copy *folder_copy, int from, int to,
                                    struct atl_error *err)
{
    const int fds[] = {from, to};
    struct files_call call = files_call_of(FILES_COPY, fds, ATL_COUNT(fds));
    auto copy = pb_storage_files_copy();
    if (folder_copy->started_at == 0)
        folder_copy->started_at = atl_clock_monotonic();
    pb_storage_files_copy_set_total_bytes(&copy, folder_copy->total_bytes);
    pb_storage_files_copy_set_limit_bytes_s(&copy, folder_copy->limit_bytes_s);
    pb_storage_files_copy_set_copied_at(&copy, folder_copy->copied_at);
    pb_storage_files_copy_set_syncs(&copy, folder_copy->syncs);
    pb_storage_files_copy_set_done_bytes(&copy, folder_copy->done_bytes);
    pb_storage_files_copy_set_started_at(&copy, folder_copy->started_at);
    call.request.copy = &copy;
    call.cancel = folder_copy->cancel;
    call.progress = folder_copy->progress;
    const enum atl_code code = files_ask_for_code(&call, err);
    folder_copy->done_bytes = call.reply.bytes;
    return code;
}

enum atl_code storage_folder_copy(struct storage_folder_copy *folder_copy, int from, int to,
                                  struct atl_error *err)
{
    struct stat st;
    if (fstat(from, &st) < 0)
        return storage_folder_copy_fail(err, NULL);
    if (!S_ISDIR(st.st_mode))
        return storage_folder_copy_data(folder_copy, from, to, err);
    if (files_need_helper())
        return copy_in_helper(folder_copy, from, to, err);

    struct atl_write_behind behind = {0};
    if (folder_copy->copied_at == 0) /* a guest may be frozen during a later pass */
        atl_write_behind_start(&behind, to);
    const enum atl_code code =
        copy_tree(folder_copy, &(struct atl_walk_item){.path = "", .fd = from, .info = st}, to, err);
    errno = atl_write_behind_stop(&behind);
    return code != ATL_OK || errno == 0 ? code : storage_folder_copy_fail(err, NULL);
}

constexpr int EXT4_BLOCK = 4096;
constexpr int EXT4_INODE_RATIO = 16384;

struct measure_op {
    dev_t device;
    bool is_for_image;
    uint64_t bytes;
    uint64_t items;
};

/* A file with fewer blocks than bytes is sparse or compressed. Only its holes tell which. */
static uint64_t measure_in_ext4(const struct atl_walk_item *item)
{
    const struct stat *st = &item->info;
    const bool is_short = S_ISREG(st->st_mode) && st->st_blocks * 512 < st->st_size;
    ATL_CLOSE_AT_EXIT int fd = is_short ? atl_walk_open(item) : -1;
    uint64_t bytes = fd < 0 ? (uint64_t)st->st_size : 0;
    for (off_t start = 0, end = 0;
         fd >= 0 && (start = lseek(fd, end, SEEK_DATA)) >= 0 && (end = lseek(fd, start, SEEK_HOLE)) > start;)
        bytes += (uint64_t)(end - start);
    return (bytes + EXT4_BLOCK - 1) / EXT4_BLOCK * EXT4_BLOCK;
}

static enum atl_code measure_item(const struct atl_walk_item *item, void *user, struct atl_error *)
{
    struct measure_op *op = user;
    const struct stat *st = &item->info;
    if (atl_walk_is_mount(item, op->device) || st->st_nlink == 0)
        return ATL_OK;
    const uint64_t bytes = op->is_for_image ? measure_in_ext4(item) : (uint64_t)st->st_blocks * 512;
    op->bytes += bytes / (S_ISDIR(st->st_mode) ? 1 : st->st_nlink);
    op->items++;
    if (S_ISDIR(st->st_mode) && atl_pxar_path_depth(item->path) <= DEPTH_MAX)
        (void)atl_walk_items(item, measure_item, op, NULL); /* parts that cannot be read do not count */
    return ATL_OK;
}

static uint64_t measure_folder(int folder, const struct stat *st, bool is_for_image)
{
    struct files_call call =
        files_call_of(is_for_image ? FILES_MEASURE_FOR_IMAGE : FILES_MEASURE, &folder, 1);
    if (files_need_helper())
        return files_ask(&call) ? call.reply.bytes : 0;
    struct measure_op op = {.device = st->st_dev, .is_for_image = is_for_image};
    (void)measure_item(&(struct atl_walk_item){.path = "", .fd = folder, .info = *st}, &op, NULL);
    return is_for_image && op.items * EXT4_INODE_RATIO > op.bytes ? op.items * EXT4_INODE_RATIO : op.bytes;
}

uint64_t storage_folder_copy_measure(int fd)
{
    struct stat st;
    if (fstat(fd, &st) < 0)
        return 0;
    return S_ISDIR(st.st_mode) ? measure_folder(fd, &st, false) : (uint64_t)st.st_blocks * 512;
}

uint64_t storage_folder_measure_for_image(int folder)
{
    struct stat st;
    return fstat(folder, &st) == 0 ? measure_folder(folder, &st, true) : 0;
}
