/* The local disk copy of a cluster's tree. */
#include "tree/disk_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/log.h"
#include "io/thread.h"
#include "pure/base/arena.h"
#include "pure/base/array.h"
#include "tree/drivers/backend.h"

#define NAME "last.db"
constexpr atl_ns WRITE_AFTER = 100 * ATL_MS;
constexpr atl_ns WRITE_AGAIN = 5 * ATL_SECOND; /* after a failure */
constexpr atl_ns TOUCH_EVERY = 2 * ATL_SECOND;

struct job { /* one batch for the thread; all its data lives in the arena */
    struct atl_arena arena;
    struct config_backend_change *changes;
    struct config_backend_commit commit;
    enum atl_code code; /* set by the thread */
    struct atl_error error;
};

struct config_disk_cache {
    struct atl_loop *loop;
    char *path;
    void *backend; /* only the thread uses it while the thread runs */
    struct config_tree *tree;
    char **dirty; /* paths that changed since the last batch */
    size_t dirty_count;
    size_t dirty_capacity;
    struct atl_timer *timer;
    atl_ns touched_at;
    bool loaded; /* the file held a tree */
    /* shared with the thread */
    pthread_t thread;
    bool is_running;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct job *job;  /* pending */
    struct job *done; /* written or failed */
    bool is_stopping;
};

/* --- the thread --------------------------------------------------------------------------------------- */

static void *write_jobs(void *user)
{
    struct config_disk_cache *cache = user;
    (void)pthread_mutex_lock(&cache->mutex);
    for (;;) {
        while (cache->job == NULL && !cache->is_stopping)
            (void)pthread_cond_wait(&cache->changed, &cache->mutex);
        struct job *job = cache->job;
        if (job == NULL)
            break;
        (void)pthread_mutex_unlock(&cache->mutex);
        job->code = config_backend_sqlite.commit(cache->backend, &job->commit, &job->error);
        (void)pthread_mutex_lock(&cache->mutex);
        cache->job = NULL;
        cache->done = job;
        (void)pthread_cond_broadcast(&cache->changed);
    }
    (void)pthread_mutex_unlock(&cache->mutex);
    return NULL;
}

/* --- batches ------------------------------------------------------------------------------------------ */

static void add_dirty(struct config_disk_cache *cache, const char *path)
{
    if (cache->dirty_count == cache->dirty_capacity) {
        cache->dirty_capacity = cache->dirty_capacity == 0 ? 64 : 2 * cache->dirty_capacity;
        cache->dirty = atl_realloc(cache->dirty, cache->dirty_capacity * sizeof cache->dirty[0]);
    }
    cache->dirty[cache->dirty_count++] = atl_strdup(path);
}

static void clear_dirty(struct config_disk_cache *cache)
{
    for (size_t i = 0; i < cache->dirty_count; i++)
        free(cache->dirty[i]);
    cache->dirty_count = 0;
}

/* Copies the current content of all changed files into a job. */
static struct job *build_job(struct config_disk_cache *cache)
{
    struct job *job = atl_new0(struct job);
    job->changes = atl_arena_array(&job->arena, struct config_backend_change, cache->dirty_count + 1);
    if (cache->dirty_count > 1)
        qsort(cache->dirty, cache->dirty_count, sizeof cache->dirty[0], atl_compare_texts);
    size_t count = 0;
    for (size_t i = 0; i < cache->dirty_count; i++) {
        if (i > 0 && strcmp(cache->dirty[i], cache->dirty[i - 1]) == 0)
            continue;
        const struct config_file *file = config_tree_get(cache->tree, cache->dirty[i]);
        struct config_backend_change *change = &job->changes[count++];
        *change = (struct config_backend_change){.path = atl_arena_strdup(&job->arena, cache->dirty[i])};
        if (file == NULL)
            continue;
        change->bytes = atl_arena_copy(&job->arena, file->bytes, file->size + 1);
        change->size = file->size;
        change->number = file->number;
    }
    clear_dirty(cache);
    job->commit = (struct config_backend_commit){.changes = job->changes,
                                                 .change_count = count,
                                                 .number = cache->tree->number,
                                                 .epoch = cache->tree->epoch};
    return job;
}

/* Frees the job. If it failed, marks its files for the next batch and returns false. */
static bool end_job(struct config_disk_cache *cache, struct job *job)
{
    bool good = job->code == ATL_OK;
    if (!good)
        atl_log(ATL_WARNING, "copy-not-written", "cannot write the local copy of the tree: %s; trying again",
                job->error.text);
    for (size_t i = 0; !good && i < job->commit.change_count; i++)
        add_dirty(cache, job->changes[i].path);
    atl_arena_done(&job->arena);
    free(job);
    return good;
}

static void on_timer(void *user)
{
    struct config_disk_cache *cache = user;
    cache->timer = NULL;
    (void)pthread_mutex_lock(&cache->mutex);
    struct job *done = cache->done;
    bool busy = cache->job != NULL;
    cache->done = NULL;
    (void)pthread_mutex_unlock(&cache->mutex);
    if (done != NULL && !end_job(cache, done)) {
        cache->timer = atl_loop_timer(cache->loop, WRITE_AGAIN, 0, on_timer, cache);
        return;
    }
    if (!busy && cache->dirty_count > 0) {
        struct job *job = build_job(cache);
        (void)pthread_mutex_lock(&cache->mutex);
        cache->job = job;
        (void)pthread_cond_broadcast(&cache->changed);
        (void)pthread_mutex_unlock(&cache->mutex);
        busy = true;
    }
    if (busy) /* check the result later, and write any new changes */
        cache->timer = atl_loop_timer(cache->loop, WRITE_AFTER, 0, on_timer, cache);
}

void config_disk_cache_mark_dirty(struct config_disk_cache *cache, const char *path)
{
    add_dirty(cache, path);
    if (cache->timer == NULL)
        cache->timer = atl_loop_timer(cache->loop, WRITE_AFTER, 0, on_timer, cache);
}

void config_disk_cache_confirmed(struct config_disk_cache *cache)
{
    atl_ns now = atl_loop_now(cache->loop);
    if (cache->touched_at != 0 && now - cache->touched_at < TOUCH_EVERY)
        return;
    cache->touched_at = now;
    (void)utimensat(AT_FDCWD, cache->path, NULL, 0); /* a copy that looks older than it is does no harm */
}

/* --- start and end ------------------------------------------------------------------------------------ */

static void load_revision(void *user, uint64_t epoch, uint64_t number)
{
    struct config_disk_cache *cache = user;
    cache->loaded = number != 0;
    cache->tree->epoch = cache->loaded ? epoch : 0;
    cache->tree->number = number;
}

static enum atl_code load_file(void *user, const struct config_backend_change *file, struct atl_error *err)
{
    struct config_disk_cache *cache = user;
    return config_tree_load(cache->tree, file->path, file->bytes, file->size, file->number, err);
}

static void load_request(void *user, const struct config_backend_request *)
{
    (void)user; /* the cache records no requests */
}

static enum atl_code load_cache(struct config_disk_cache *cache, const char *state_dir, struct atl_error *err)
{
    const struct config_backend_options options = {.state_dir = state_dir, .name = NAME, .relaxed = true};
    const struct config_backend_sink sink = {
        .user = cache, .revision = load_revision, .file = load_file, .request = load_request};
    ATL_TRY(config_backend_sqlite.open(&options, &cache->backend, err));
    enum atl_code code = config_backend_sqlite.load(cache->backend, &sink, err);
    if (code != ATL_OK) {
        config_backend_sqlite.close(cache->backend);
        cache->backend = NULL;
        config_tree_done(cache->tree);
        config_tree_init(cache->tree, 0);
        cache->loaded = false;
    }
    return code;
}

static void remove_files(const struct config_disk_cache *cache)
{
    static const char *const ends[] = {"", "-wal", "-journal", "-shm"};
    for (size_t i = 0; i < ATL_COUNT(ends); i++) {
        char *path ATL_FREE_AT_EXIT = atl_format("%s%s", cache->path, ends[i]);
        (void)unlink(path); /* some do not exist; the next open reports real errors */
    }
}

static atl_ns age_of(const char *path)
{
    struct stat status;
    struct timespec now;
    if (stat(path, &status) != 0 || clock_gettime(CLOCK_REALTIME, &now) != 0)
        return ATL_MS;
    atl_ns age =
        (atl_ns)(now.tv_sec - status.st_mtim.tv_sec) * ATL_SECOND + (now.tv_nsec - status.st_mtim.tv_nsec);
    return age > ATL_MS ? age : ATL_MS;
}

enum atl_code config_disk_cache_open(struct atl_loop *loop, const char *state_dir, struct config_tree *tree,
                                     struct config_disk_cache **ret_cache, atl_ns *ret_age,
                                     struct atl_error *err)
{
    struct config_disk_cache *cache = atl_new0(struct config_disk_cache);
    struct atl_error why = {0};
    cache->loop = loop;
    cache->tree = tree;
    cache->path = atl_format("%s/" NAME, state_dir);
    atl_ns age = age_of(cache->path); /* before opening, which may write to the file */
    enum atl_code code = load_cache(cache, state_dir, &why);
    if (code != ATL_OK && code != ATL_E_LIMIT) {
        atl_log(ATL_WARNING, "copy-not-read", "%s; creating a new local copy of the tree", why.text);
        remove_files(cache);
        code = load_cache(cache, state_dir, &why);
    }
    (void)pthread_mutex_init(&cache->mutex, NULL);
    (void)pthread_cond_init(&cache->changed, NULL);
    if (code == ATL_OK && atl_thread_start(&cache->thread, write_jobs, cache) != 0)
        code = atl_fail(&why, ATL_E_LIMIT, NULL,
                        "cannot start the thread that writes the local copy of the tree");
    cache->is_running = code == ATL_OK;
    if (code != ATL_OK) {
        if (err != NULL)
            *err = why;
        config_disk_cache_close(&cache);
        return code;
    }
    *ret_age = cache->loaded ? age : 0;
    *ret_cache = cache;
    return ATL_OK;
}

void config_disk_cache_close(struct config_disk_cache **pointer)
{
    struct config_disk_cache *cache = *pointer;
    *pointer = NULL;
    if (cache == NULL)
        return;
    if (cache->is_running) {
        (void)pthread_mutex_lock(&cache->mutex);
        cache->is_stopping = true;
        (void)pthread_cond_broadcast(&cache->changed);
        (void)pthread_mutex_unlock(&cache->mutex);
        (void)pthread_join(cache->thread, NULL);
    }
    if (cache->done != NULL)
        (void)end_job(cache, cache->done); /* the final batch retries failed files */
    if (cache->backend != NULL && cache->dirty_count > 0) {
        struct job *job = build_job(cache);
        job->code = config_backend_sqlite.commit(cache->backend, &job->commit, &job->error);
        (void)end_job(cache, job); /* a failure is logged and leaves an older copy */
    }
    clear_dirty(cache);
    free(cache->dirty);
    atl_timer_free(cache->timer);
    if (cache->backend != NULL)
        config_backend_sqlite.close(cache->backend);
    (void)pthread_cond_destroy(&cache->changed);
    (void)pthread_mutex_destroy(&cache->mutex);
    free(cache->path);
    free(cache);
}
