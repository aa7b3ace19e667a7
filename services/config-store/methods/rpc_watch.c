/*
 * Watch, a long poll. It answers as soon as a file below the caller's prefixes changes. If only other files
 * change, it answers a little later without files, so that the revision of the caller's cache advances;
 * requests wait for that revision. The heartbeats of high availability would thus wake all services
 * several times a second, so a patient caller learns of them only after seconds.
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/store.msg.h"
#include "config.h"
#include "ha/paths.h"
#include "methods/rpc_files.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int WATCHERS_MAX = 1024;
constexpr int PREFIXES_MAX = 32;
constexpr int WAIT_DEFAULT_MS = 25000;
constexpr int WAIT_MAX_MS = 55000;
constexpr int BYTES_MAX = 8 << 20; /* per answer; the next answer has the rest */
constexpr atl_ns PROGRESS_DELAY = 10 * ATL_MS;
constexpr atl_ns PATIENT_DELAY = 5 * ATL_SECOND;
constexpr atl_ns FROZEN_EVERY = 500 * ATL_MS; /* interval of the check for a frozen tree */

struct watcher {
    struct watcher *next;
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Store__V1__WatchRequest *input; /* lives as long as the request */
    uint64_t from;
};

struct config_watchers {
    struct config_service *config;
    struct watcher *first;
    size_t count;
    struct atl_timer *progress;
    struct atl_timer *patient_progress;
    bool has_news; /* a file other than a heartbeat has changed since the last progress */
    struct atl_timer *frozen_timer;
    bool frozen; /* result of the last check */
};

static bool is_watched(const struct watcher *watcher, const char *path)
{
    const Atoll__Store__V1__WatchRequest *input = watcher->input;
    bool below = input->n_prefix == 0;
    for (size_t i = 0; i < input->n_prefix && !below; i++)
        below = config_path_below(path, input->prefix[i]);
    return below && config_may_read(atl_request_principal(watcher->request)->service, path);
}

static void answer_watch(const struct config_service *config, struct atl_request *request, uint64_t number,
                         Atoll__Store__V1__File **files, size_t count, bool resync)
{
    auto reply = pb_store_watch_reply();
    reply.revision =
        config_new_revision(atl_request_arena(request), config_store_revision(config->store).epoch, number);
    reply.file = files;
    reply.n_file = count;
    pb_store_watch_reply_set_resync(&reply, resync);
    pb_store_watch_reply_set_frozen(&reply, config->watchers->frozen);
    (void)atl_request_reply(request, &reply.base);
}

/*
 * Collects the distinct watched paths that changed after `from`. *ret_number is the last revision included.
 */
static size_t collect_changed_paths(const struct watcher *watcher, const struct config_tree *tree,
                                    const char ***ret_paths, uint64_t *ret_number)
{
    const struct config_ring *ring = config_store_ring(watcher->config->store);
    struct atl_arena *arena = atl_request_arena(watcher->request);
    size_t first = config_ring_seek(ring, watcher->from);
    const char **paths = atl_arena_array(arena, const char *, ring->count - first + 1);
    size_t count = 0;
    size_t bytes = 0;
    *ret_number = tree->number;
    for (size_t at = first; at < ring->count; at++) {
        const struct config_ring_entry *entry = config_ring_at(ring, at);
        if (bytes > BYTES_MAX && entry->number != config_ring_at(ring, at - 1)->number) {
            *ret_number = config_ring_at(ring, at - 1)->number;
            break;
        }
        if (!is_watched(watcher, entry->path))
            continue;
        const struct config_file *file = config_tree_get(tree, entry->path);
        bytes += file != NULL ? file->size : 0;
        paths[count++] = entry->path;
    }
    if (count > 1)
        qsort(paths, count, sizeof paths[0], atl_compare_texts);
    size_t kept = count > 0 ? 1 : 0;
    for (size_t i = 1; i < count; i++)
        if (strcmp(paths[i], paths[kept - 1]) != 0)
            paths[kept++] = paths[i];
    *ret_paths = paths;
    return kept;
}

static Atoll__Store__V1__File *build_file(struct atl_arena *arena, const struct config_tree *tree,
                                          const char *path)
{
    auto message = pb_store_file_new(arena);
    message->path = atl_arena_strdup(arena, path);
    const struct config_file *file = config_tree_get(tree, path);
    if (file == NULL) {
        pb_store_file_set_absent(message, true);
        return message;
    }
    pb_store_file_set_content(message, file->bytes, file->size);
    message->revision = config_new_revision(arena, tree->epoch, file->number);
    return message;
}

/* Answers if watched files have changed or even_empty is set. Returns false if the watcher keeps waiting. */
static bool try_answer(struct watcher *watcher, bool even_empty)
{
    const struct config_tree *tree = config_store_tree(watcher->config->store);
    struct atl_arena *arena = atl_request_arena(watcher->request);
    const char **paths = NULL;
    uint64_t number = 0;
    size_t count = collect_changed_paths(watcher, tree, &paths, &number);
    if (count == 0 && !even_empty) {
        watcher->from = number; /* the next commit does not read these changes again */
        return false;
    }
    Atoll__Store__V1__File **files = atl_arena_array(arena, Atoll__Store__V1__File *, count + 1);
    for (size_t i = 0; i < count; i++) {
        files[i] = build_file(arena, tree, paths[i]);
        files[i]->has_content = files[i]->has_content && config_lists_content(watcher->request, paths[i]);
    }
    answer_watch(watcher->config, watcher->request, number, files, count, false);
    return true;
}

static void free_watcher(struct config_watchers *watchers, struct watcher *watcher)
{
    struct watcher **link = &watchers->first;
    while (*link != watcher)
        link = &(*link)->next;
    *link = watcher->next;
    watchers->count--;
    free(watcher);
}

/*
 * Commits the queued transactions. That may answer and free any watcher, so call it before using one.
 * Afterwards config_store_tree() has no such side effect.
 */
static void commit_queued(const struct config_watchers *watchers)
{
    (void)config_store_tree(watchers->config->store);
}

static bool still_waits(const struct config_watchers *watchers, const struct watcher *watcher)
{
    const struct watcher *at = watchers->first;
    while (at != NULL && at != watcher)
        at = at->next;
    return at != NULL;
}

static void on_hold_end(struct atl_request *request, bool cancelled, void *user)
{
    struct watcher *watcher = user;
    struct config_watchers *watchers = watcher->config->watchers;
    if (cancelled) {
        free_watcher(watchers, watcher);
        config_refuse(request, ATL_E_CANCELLED, NULL, "the caller cancelled the request");
        return;
    }
    commit_queued(watchers);
    if (!still_waits(watchers, watcher))
        return;                      /* the commit has answered it */
    (void)try_answer(watcher, true); /* always answers */
    free_watcher(watchers, watcher);
}

enum empty_answers { TO_NOBODY, TO_IMPATIENT, TO_LAGGING, TO_ALL };

/* A caller that got the changed files has the newest revision, and needs no second answer. */
static bool gets_empty_answer(const struct watcher *watcher, enum empty_answers empty)
{
    if (empty == TO_NOBODY || (empty == TO_IMPATIENT && watcher->input->patient))
        return false;
    return empty == TO_ALL || atl_revision_compare(atl_revision_from_message(watcher->input->from),
                                                   config_store_revision(watcher->config->store)) != 0;
}

static void answer_matching(struct config_watchers *watchers, enum empty_answers empty)
{
    struct watcher *next = NULL;
    for (struct watcher *watcher = watchers->first; watcher != NULL; watcher = next) {
        next = watcher->next;
        if (try_answer(watcher, gets_empty_answer(watcher, empty)))
            free_watcher(watchers, watcher);
    }
}

static void on_progress(void *user)
{
    struct config_watchers *watchers = user;
    watchers->progress = NULL;
    commit_queued(watchers);
    const bool has_news = watchers->has_news;
    watchers->has_news = false;
    if (has_news)
        atl_timer_free(ATL_STEAL(watchers->patient_progress));
    answer_matching(watchers, has_news ? TO_LAGGING : TO_IMPATIENT);
}

static void on_patient_progress(void *user)
{
    struct config_watchers *watchers = user;
    watchers->patient_progress = NULL;
    commit_queued(watchers);
    answer_matching(watchers, TO_LAGGING);
}

static void note_news(const char *path, const struct config_file *, void *user)
{
    struct config_watchers *watchers = user;
    watchers->has_news |= !atl_text_begins(path, ATL_HA_HEARTBEATS) && !atl_text_begins(path, ATL_HA_LRM);
}

static void on_frozen_timer(void *user)
{
    struct config_watchers *watchers = user;
    bool frozen = config_store_frozen(watchers->config->store);
    if (frozen == watchers->frozen)
        return;
    commit_queued(watchers);
    watchers->frozen = frozen;
    answer_matching(watchers, TO_ALL);
}

static void on_commit(void *user)
{
    struct config_watchers *watchers = user;
    answer_matching(watchers, TO_NOBODY);
    if (watchers->patient_progress == NULL)
        watchers->patient_progress =
            atl_loop_timer(watchers->config->loop, PATIENT_DELAY, 0, on_patient_progress, watchers);
    if (watchers->progress == NULL)
        watchers->progress = atl_loop_timer(watchers->config->loop, PROGRESS_DELAY, 0, on_progress, watchers);
}

enum atl_code config_handle_watch(struct config_service *config, struct atl_request *request,
                                  const Atoll__Store__V1__WatchRequest *watch, struct atl_error *err)
{
    const struct config_tree *tree = config_store_tree(config->store);
    const struct atl_revision from = atl_revision_from_message(watch->from);
    if (watch->n_prefix > PREFIXES_MAX || config->watchers->count == WATCHERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "prefix", "too many prefixes or too many watchers");
    if (from.epoch != tree->epoch || from.number > tree->number ||
        !config_ring_reaches(config_store_ring(config->store), from.number)) {
        answer_watch(config, request, tree->number, NULL, 0, true);
        return ATL_OK;
    }
    struct watcher local = {.config = config, .request = request, .input = watch, .from = from.number};
    bool news = watch->has_frozen && watch->frozen != config->watchers->frozen;
    if (try_answer(&local, from.number < tree->number || news))
        return ATL_OK;
    struct watcher *watcher = atl_new0(struct watcher);
    *watcher = local;
    watcher->next = config->watchers->first;
    config->watchers->first = watcher;
    config->watchers->count++;
    uint32_t wait_ms = watch->has_wait_ms ? watch->wait_ms : WAIT_DEFAULT_MS;
    if (wait_ms > WAIT_MAX_MS)
        wait_ms = WAIT_MAX_MS;
    atl_request_hold(request, wait_ms * ATL_MS, on_hold_end, watcher);
    return ATL_OK;
}

struct config_watchers *config_watchers_new(struct config_service *config)
{
    struct config_watchers *watchers = atl_new0(struct config_watchers);
    watchers->config = config;
    watchers->frozen = config_store_frozen(config->store);
    if (config_store_change_queue(config->store) != NULL) /* a standalone node never freezes */
        watchers->frozen_timer =
            atl_loop_timer(config->loop, FROZEN_EVERY, FROZEN_EVERY, on_frozen_timer, watchers);
    config_store_on_commit(config->store, note_news, on_commit, watchers);
    return watchers;
}

/* Fails the watches that the bus has not cancelled yet. */
void config_watchers_free(struct config_watchers **pointer)
{
    struct config_watchers *watchers = *pointer;
    *pointer = NULL;
    if (watchers == NULL)
        return;
    while (watchers->first != NULL) {
        struct atl_request *request = watchers->first->request;
        free_watcher(watchers, watchers->first);
        config_refuse(request, ATL_E_UNAVAILABLE, NULL, "config-store is stopping");
    }
    atl_timer_free(watchers->progress);
    atl_timer_free(watchers->patient_progress);
    atl_timer_free(watchers->frozen_timer);
    free(watchers);
}
