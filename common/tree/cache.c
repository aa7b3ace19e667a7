/*
 * The tree cache. It lists the files once, page by page, then watches by long poll from the revision of the
 * first page. After a "resync" reply, it lists again and reports only the differences.
 */
#include "tree/cache.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/store.msg.h"
#include "io/loop.h"
#include "pure/base/array.h"
#include "pure/base/backoff.h"
#include "pure/config/files.h"
#include "tree/cache_text.h"

constexpr int PREFIXES_MAX = 32;
constexpr int HOOKS_MAX = 16;
constexpr int WAIT_MS = 25000;
constexpr atl_ns RETRY_FIRST = 20 * ATL_MS;
constexpr atl_ns RETRY_LAST = 500 * ATL_MS;

struct entry {
    struct atl_file file;
    uint64_t round; /* number of the last listing that included it */
    char *plain;    /* created on first use */
    bool checked;
    struct atl_warnings *warnings; /* NULL: none; they live in the arena */
    struct atl_arena arena;
};

struct file_hook {
    char *prefix;
    atl_tree_cache_file_fn *fn;
    void *user;
};

struct batch_hook {
    atl_tree_cache_batch_fn *fn;
    void *user;
};

struct atl_tree_cache {
    struct atl_bus *bus;
    char *prefixes[PREFIXES_MAX];
    size_t prefix_count;
    struct entry **entries; /* sorted by path */
    size_t count;
    size_t capacity;
    struct entry **retired; /* replaced entries; callers may still borrow them until the round ends */
    size_t retired_count;
    size_t retired_capacity;
    struct file_hook file_hooks[HOOKS_MAX];
    size_t file_hook_count;
    struct batch_hook batch_hooks[HOOKS_MAX];
    size_t batch_hook_count;
    struct atl_call *call;
    bool is_patient; /* `call` is a patient watch */
    bool is_awaited; /* the next watch must not be patient */
    struct atl_timer *retry;
    struct atl_timer *sweep;
    atl_ns retry_delay;
    struct atl_revision revision;
    struct atl_revision listing; /* revision of the first page of the listing that runs */
    char *after;                 /* last path of the page before */
    uint64_t round;
    bool ready;
    bool frozen;  /* config-store receives no updates either */
    bool changed; /* in the current batch */
};

static void list_more(struct atl_tree_cache *tree_cache);
static void watch_more(struct atl_tree_cache *tree_cache);

/* --- entries
 * ------------------------------------------------------------------------------------------------ */

static size_t find_index(const struct atl_tree_cache *tree_cache, const char *path)
{
    return ATL_SEEK(at, tree_cache->count, strcmp(tree_cache->entries[at]->file.path, path) < 0);
}

static struct entry *find_entry(const struct atl_tree_cache *tree_cache, const char *path)
{
    size_t at = find_index(tree_cache, path);
    return at < tree_cache->count && strcmp(tree_cache->entries[at]->file.path, path) == 0
               ? tree_cache->entries[at]
               : NULL;
}

static void entry_free(struct entry *entry)
{
    free((void *)(uintptr_t)entry->file.path);
    free((void *)(uintptr_t)entry->file.bytes);
    free(entry->plain);
    atl_arena_done(&entry->arena);
    free(entry);
}

static struct entry *entry_of(const struct atl_file *file)
{
    return (struct entry *)(uintptr_t)file; /* its first member */
}

const char *atl_tree_cache_plain(const struct atl_file *file)
{
    if (file == NULL)
        return NULL;
    struct entry *entry = entry_of(file);
    if (entry->plain == NULL)
        entry->plain = atl_file_plain(file->path, file->bytes, file->size);
    return entry->plain;
}

void atl_request_warn_all(struct atl_request *request, const struct atl_warnings *warnings)
{
    for (size_t i = 0; i < warnings->count; i++) {
        atl_request_warn(request, "%s", warnings->items[i].text);
        atl_request_explain(request, warnings->items[i].text, warnings->items[i].coding);
    }
    if (warnings->dropped > 0)
        atl_request_warn(request, "%s: %zu more warnings", warnings->file, warnings->dropped);
}

void atl_request_warn_file(struct atl_request *request, const char *path, const void *bytes, size_t size)
{
    struct atl_warnings warnings = {.arena = atl_request_arena(request), .file = path};
    atl_file_check(path, bytes, size, &warnings);
    atl_request_warn_all(request, &warnings);
}

void atl_tree_cache_warn(const struct atl_file *file, struct atl_request *request)
{
    if (file == NULL)
        return;
    struct entry *entry = entry_of(file);
    if (!entry->checked) {
        struct atl_warnings warnings = {.arena = &entry->arena, .file = file->path};
        atl_file_check(file->path, file->bytes, file->size, &warnings);
        entry->warnings =
            warnings.count > 0 ? atl_arena_copy(&entry->arena, &warnings, sizeof warnings) : NULL;
        entry->checked = true;
    }
    if (entry->warnings != NULL)
        atl_request_warn_all(request, entry->warnings);
}

static void free_retired(void *user)
{
    struct atl_tree_cache *tree_cache = user;
    tree_cache->sweep = NULL;
    for (size_t i = 0; i < tree_cache->retired_count; i++)
        entry_free(tree_cache->retired[i]);
    tree_cache->retired_count = 0;
}

static void retire_entry(struct atl_tree_cache *tree_cache, struct entry *entry)
{
    if (tree_cache->retired_count == tree_cache->retired_capacity) {
        tree_cache->retired_capacity =
            tree_cache->retired_capacity == 0 ? 16 : tree_cache->retired_capacity * 2;
        tree_cache->retired =
            atl_realloc(tree_cache->retired, tree_cache->retired_capacity * sizeof tree_cache->retired[0]);
    }
    tree_cache->retired[tree_cache->retired_count++] = entry;
    if (tree_cache->sweep == NULL)
        tree_cache->sweep = atl_loop_timer(atl_bus_loop(tree_cache->bus), 0, 0, free_retired, tree_cache);
}

static bool is_below(const char *path, const char *prefix)
{
    size_t length = strlen(prefix);
    if (strncmp(path, prefix, length) != 0)
        return false;
    return length == 0 || prefix[length - 1] == '/' || path[length] == '\0';
}

static void notify_hooks(struct atl_tree_cache *tree_cache, const char *path, const struct atl_file *file)
{
    tree_cache->changed = true;
    for (size_t i = 0; i < tree_cache->file_hook_count; i++)
        if (is_below(path, tree_cache->file_hooks[i].prefix))
            tree_cache->file_hooks[i].fn(path, file, tree_cache->file_hooks[i].user);
}

static void remove_at(struct atl_tree_cache *tree_cache, size_t at)
{
    struct entry *entry = tree_cache->entries[at];
    memmove(&tree_cache->entries[at], &tree_cache->entries[at + 1],
            (tree_cache->count - at - 1) * sizeof tree_cache->entries[0]);
    tree_cache->count--;
    notify_hooks(tree_cache, entry->file.path, NULL);
    retire_entry(tree_cache, entry);
}

static bool same_content(const struct entry *entry, const Atoll__Store__V1__File *file)
{
    return entry->file.size == file->content.len &&
           (file->content.len == 0 || memcmp(entry->file.bytes, file->content.data, file->content.len) == 0);
}

static struct entry *entry_new(const Atoll__Store__V1__File *file, uint64_t round)
{
    struct entry *entry = atl_new0(struct entry);
    entry->file.path = atl_strdup(file->path);
    char *bytes = atl_alloc0(file->content.len + 1);
    if (file->content.len > 0)
        memcpy(bytes, file->content.data, file->content.len);
    entry->file.bytes = bytes;
    entry->file.size = file->content.len;
    entry->file.revision = atl_revision_from_message(file->revision);
    entry->round = round;
    return entry;
}

static void insert_at(struct atl_tree_cache *tree_cache, size_t at, struct entry *entry)
{
    if (tree_cache->count == tree_cache->capacity) {
        tree_cache->capacity = tree_cache->capacity == 0 ? 64 : tree_cache->capacity * 2;
        tree_cache->entries =
            atl_realloc(tree_cache->entries, tree_cache->capacity * sizeof tree_cache->entries[0]);
    }
    memmove(&tree_cache->entries[at + 1], &tree_cache->entries[at],
            (tree_cache->count - at) * sizeof tree_cache->entries[0]);
    tree_cache->entries[at] = entry;
    tree_cache->count++;
}

static void apply_file(struct atl_tree_cache *tree_cache, const Atoll__Store__V1__File *file)
{
    size_t at = find_index(tree_cache, file->path);
    struct entry *old = at < tree_cache->count && strcmp(tree_cache->entries[at]->file.path, file->path) == 0
                            ? tree_cache->entries[at]
                            : NULL;
    if (file->has_absent && file->absent) {
        if (old != NULL)
            remove_at(tree_cache, at);
        return;
    }
    if (old != NULL && same_content(old, file)) {
        old->round = tree_cache->round;
        old->file.revision = atl_revision_from_message(file->revision);
        return;
    }
    struct entry *entry = entry_new(file, tree_cache->round);
    if (old != NULL) {
        tree_cache->entries[at] = entry;
        retire_entry(tree_cache, old);
    } else {
        insert_at(tree_cache, at, entry);
    }
    notify_hooks(tree_cache, entry->file.path, &entry->file);
}

static void end_batch(struct atl_tree_cache *tree_cache)
{
    for (size_t i = 0; i < tree_cache->batch_hook_count; i++)
        tree_cache->batch_hooks[i].fn(tree_cache->batch_hooks[i].user);
}

/* --- listing and watching
 * ----------------------------------------------------------------------------------- */

static void begin_listing(struct atl_tree_cache *tree_cache)
{
    free(tree_cache->after);
    tree_cache->after = NULL;
    tree_cache->round++;
    tree_cache->listing = (struct atl_revision){0};
    list_more(tree_cache);
}

static void on_retry(void *user)
{
    struct atl_tree_cache *tree_cache = user;
    tree_cache->retry = NULL;
    if (tree_cache->ready)
        watch_more(tree_cache);
    else
        begin_listing(tree_cache);
}

static void retry_later(struct atl_tree_cache *tree_cache)
{
    tree_cache->retry =
        atl_loop_timer(atl_bus_loop(tree_cache->bus), tree_cache->retry_delay, 0, on_retry, tree_cache);
    tree_cache->retry_delay = atl_backoff_next(tree_cache->retry_delay, RETRY_FIRST, RETRY_LAST);
}

/* Ends the current call. If it failed, schedules a retry and returns false. */
static bool call_ended(struct atl_tree_cache *tree_cache, const struct atl_reply *reply)
{
    tree_cache->call = NULL;
    tree_cache->is_patient = false;
    if (reply->code != ATL_OK) {
        retry_later(tree_cache);
        return false;
    }
    tree_cache->retry_delay = RETRY_FIRST;
    return true;
}

static void end_listing(struct atl_tree_cache *tree_cache)
{
    for (size_t i = tree_cache->count; i > 0; i--)
        if (tree_cache->entries[i - 1]->round != tree_cache->round)
            remove_at(tree_cache, i - 1);
    /* Requests wait for the revision, so report it even if no cached file has changed. */
    bool moved = !atl_revision_equal(tree_cache->revision, tree_cache->listing);
    tree_cache->revision = tree_cache->listing;
    bool first = !tree_cache->ready;
    tree_cache->ready = true;
    if (first || tree_cache->changed || moved)
        end_batch(tree_cache);
    tree_cache->changed = false;
    watch_more(tree_cache);
}

static void on_list(const struct atl_reply *reply, void *user)
{
    struct atl_tree_cache *tree_cache = user;
    if (!call_ended(tree_cache, reply))
        return;
    const Atoll__Store__V1__ListReply *list = (const void *)reply->output;
    if (tree_cache->listing.epoch == 0)
        tree_cache->listing = atl_revision_from_message(list->revision);
    for (size_t i = 0; i < list->n_file; i++)
        apply_file(tree_cache, list->file[i]);
    if (list->has_more && list->more && list->n_file > 0) {
        free(tree_cache->after);
        tree_cache->after = atl_strdup(list->file[list->n_file - 1]->path);
        list_more(tree_cache);
        return;
    }
    end_listing(tree_cache);
}

static void list_more(struct atl_tree_cache *tree_cache)
{
    auto request = pb_store_list_request();
    request.n_prefix = tree_cache->prefix_count;
    request.prefix = tree_cache->prefixes;
    request.after = tree_cache->after;
    tree_cache->call =
        atl_bus_call(tree_cache->bus, &atl_rpc_store_v1_Store_List, &request.base, NULL, on_list, tree_cache);
}

static void on_watch(const struct atl_reply *reply, void *user)
{
    struct atl_tree_cache *tree_cache = user;
    if (!call_ended(tree_cache, reply))
        return;
    const Atoll__Store__V1__WatchReply *watch = (const void *)reply->output;
    tree_cache->frozen = watch->has_frozen && watch->frozen;
    if (watch->has_resync && watch->resync) {
        begin_listing(tree_cache);
        return;
    }
    for (size_t i = 0; i < watch->n_file; i++)
        apply_file(tree_cache, watch->file[i]);
    bool moved = tree_cache->revision.number != atl_revision_from_message(watch->revision).number;
    tree_cache->revision = atl_revision_from_message(watch->revision);
    if (tree_cache->changed || moved)
        end_batch(tree_cache);
    tree_cache->changed = false;
    watch_more(tree_cache);
}

static void watch_more(struct atl_tree_cache *tree_cache)
{
    Atoll__Bus__V1__Revision from = atl_revision_to_message(tree_cache->revision);
    auto request = pb_store_watch_request();
    request.from = &from;
    request.n_prefix = tree_cache->prefix_count;
    request.prefix = tree_cache->prefixes;
    pb_store_watch_request_set_wait_ms(&request, WAIT_MS);
    pb_store_watch_request_set_frozen(&request, tree_cache->frozen);
    tree_cache->is_patient = !tree_cache->is_awaited;
    tree_cache->is_awaited = false;
    pb_store_watch_request_set_patient(&request, tree_cache->is_patient);
    tree_cache->call = atl_bus_call(tree_cache->bus, &atl_rpc_store_v1_Store_Watch, &request.base, NULL,
                                    on_watch, tree_cache);
}

/* --- public functions --- */

struct atl_tree_cache *atl_tree_cache_open(struct atl_bus *bus, const char *const *prefixes)
{
    struct atl_tree_cache *tree_cache = atl_new0(struct atl_tree_cache);
    tree_cache->bus = bus;
    tree_cache->retry_delay = RETRY_FIRST;
    for (; prefixes[tree_cache->prefix_count] != NULL; tree_cache->prefix_count++) {
        atl_assert(tree_cache->prefix_count < PREFIXES_MAX);
        tree_cache->prefixes[tree_cache->prefix_count] = atl_strdup(prefixes[tree_cache->prefix_count]);
    }
    begin_listing(tree_cache);
    return tree_cache;
}

void atl_tree_cache_close(struct atl_tree_cache **pointer)
{
    struct atl_tree_cache *tree_cache = *pointer;
    *pointer = NULL;
    if (tree_cache == NULL)
        return;
    if (tree_cache->call != NULL)
        atl_call_cancel(tree_cache->call);
    atl_timer_free(tree_cache->retry);
    atl_timer_free(tree_cache->sweep);
    for (size_t i = 0; i < tree_cache->count; i++)
        entry_free(tree_cache->entries[i]);
    for (size_t i = 0; i < tree_cache->retired_count; i++)
        entry_free(tree_cache->retired[i]);
    for (size_t i = 0; i < tree_cache->prefix_count; i++)
        free(tree_cache->prefixes[i]);
    for (size_t i = 0; i < tree_cache->file_hook_count; i++)
        free(tree_cache->file_hooks[i].prefix);
    free(tree_cache->entries);
    free(tree_cache->retired);
    free(tree_cache->after);
    free(tree_cache);
}

void atl_tree_cache_catch_up(struct atl_tree_cache *tree_cache)
{
    tree_cache->is_awaited = true;
    if (!tree_cache->is_patient)
        return;
    atl_call_cancel(tree_cache->call);
    watch_more(tree_cache);
}

bool atl_tree_cache_reach(struct atl_tree_cache *tree_cache, struct atl_revision revision)
{
    if (atl_revision_reached(tree_cache->revision, revision))
        return true;
    atl_tree_cache_catch_up(tree_cache);
    return false;
}

bool atl_tree_cache_ready(const struct atl_tree_cache *tree_cache)
{
    return tree_cache->ready;
}

struct atl_revision atl_tree_cache_revision(const struct atl_tree_cache *tree_cache)
{
    return tree_cache->revision;
}

bool atl_tree_cache_frozen(const struct atl_tree_cache *tree_cache)
{
    return tree_cache->frozen;
}

const struct atl_file *atl_tree_cache_get(const struct atl_tree_cache *tree_cache, const char *path)
{
    const struct entry *entry = find_entry(tree_cache, path);
    return entry != NULL ? &entry->file : NULL;
}

void atl_tree_cache_each(const struct atl_tree_cache *tree_cache, const char *prefix,
                         atl_tree_cache_file_fn *fn, void *user)
{
    for (size_t at = find_index(tree_cache, prefix);
         at < tree_cache->count && is_below(tree_cache->entries[at]->file.path, prefix); at++)
        fn(tree_cache->entries[at]->file.path, &tree_cache->entries[at]->file, user);
}

void atl_tree_cache_on_change(struct atl_tree_cache *tree_cache, const char *prefix,
                              atl_tree_cache_file_fn *fn, void *user)
{
    atl_assert(tree_cache->file_hook_count < HOOKS_MAX);
    tree_cache->file_hooks[tree_cache->file_hook_count++] =
        (struct file_hook){.prefix = atl_strdup(prefix), .fn = fn, .user = user};
}

void atl_tree_cache_on_batch(struct atl_tree_cache *tree_cache, atl_tree_cache_batch_fn *fn, void *user)
{
    atl_assert(tree_cache->batch_hook_count < HOOKS_MAX);
    tree_cache->batch_hooks[tree_cache->batch_hook_count++] = (struct batch_hook){.fn = fn, .user = user};
}
