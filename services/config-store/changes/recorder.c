/* Follows the commits. A commit only copies its files; the entries are made after its callers have their
 * answers. */
#include <stdlib.h>
#include <string.h>

#include "changes/internal.h"
#include "core/changes/kinds.h"
#include "io/log.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"

constexpr atl_ns FOREIGN_COMMIT_DELAY = 100 * ATL_MS;
constexpr int DELAYED_BYTES_MAX = 256 << 10;

static const struct atl_revision last_revision = {UINT64_MAX, UINT64_MAX};

/* --- gaps --- */

struct config_gaps config_changes_gaps(const struct config_changes *changes, struct atl_arena *arena)
{
    return config_gaps_copy(&changes->gaps, (struct atl_revision){0}, last_revision, arena);
}

void config_changes_set_gaps(struct config_changes *changes, const struct config_gaps *gaps,
                             struct atl_revision first)
{
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    struct atl_arena old = changes->gap_arena; /* the list may live there */
    const struct atl_list nodes = config_changes_other_nodes(changes, &scratch);
    changes->gap_arena = (struct atl_arena){0};
    changes->gaps = config_gaps_copy(gaps, first, last_revision, &changes->gap_arena);
    config_gaps_settle(&changes->gaps, &nodes);
    atl_arena_done(&old);
}

static void add_gap(struct config_changes *changes, struct config_record_mark from,
                    struct config_record_mark to)
{
    config_gaps_add(&changes->gaps, from, to, config_store_ahead(changes->config->store),
                    &changes->gap_arena);
    config_changes_set_gaps(changes, &changes->gaps, (struct atl_revision){0});
    config_changes_fill_soon(changes);
}

void config_changes_lose(struct config_changes *changes, struct config_record_mark from,
                         struct config_record_mark to)
{
    from.fingerprint = ~to.fingerprint;
    add_gap(changes, from, to);
}

/* Someone has put an older database in place, so the tree will use its revisions again. */
static void follow_older_tree(struct config_changes *changes, struct config_record_mark now)
{
    struct config_record_mark from = {.revision = now.revision, .time = changes->followed.time};
    atl_log(ATL_WARNING, "changes-dropped",
            "the tree is older than the record of changes; dropping the newer entries");
    changes->gaps =
        config_gaps_copy(&changes->gaps, (struct atl_revision){0}, now.revision, &changes->gap_arena);
    from.revision.number -= from.revision.number > 0;
    config_changes_drop_after(changes, now.revision);
    config_changes_lose(changes, from, now);
    if (changes->gaps.count > 0)
        changes->gaps.items[changes->gaps.count - 1]->has_covers_all =
            changes->gaps.items[changes->gaps.count - 1]->covers_all = true;
}

/* Begins to follow the tree: at the start, and after a listing has replaced it. */
static void resume_following(struct config_changes *changes)
{
    const struct config_tree *tree = config_store_ahead(changes->config->store);
    struct config_record_mark now = {.revision = {tree->epoch, tree->number},
                                     .time = atl_clock_wall_seconds()};
    for (size_t i = 0; i < tree->count; i++)
        now.fingerprint +=
            config_changes_fingerprint(tree->files[i]->path, tree->files[i]->bytes, tree->files[i]->size);

    const int order = atl_revision_compare(now.revision, changes->followed.revision);
    changes->fill_pause = 0;
    if (order > 0)
        add_gap(changes, changes->followed, now);
    else if (order < 0 || now.fingerprint != changes->followed.fingerprint)
        follow_older_tree(changes, now);
    changes->followed = changes->seen = now;
    changes->is_following = true;
    config_changes_fill_soon(changes);
    config_changes_save(changes);
}

/* --- commits --- */

static void record_commit(struct config_changes *changes, const struct config_commit *commit)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct config_record_mark before = changes->followed;
    for (size_t i = 0; i < commit->count; i++) {
        const struct config_changed_file *file = &commit->files[i];
        changes->followed.fingerprint += config_changes_fingerprint(file->path, file->at[CONFIG_AFTER].bytes,
                                                                    file->at[CONFIG_AFTER].size) -
                                         config_changes_fingerprint(file->path, file->at[CONFIG_BEFORE].bytes,
                                                                    file->at[CONFIG_BEFORE].size);
    }
    changes->followed.revision = commit->revision;
    changes->followed.time = commit->author.time;

    const struct config_entries entries = config_changes_compare(commit, &arena);
    if (entries.count > 0 && !config_changes_add(changes, entries.items, entries.count))
        config_changes_lose(changes, before, changes->followed);
}

void config_changes_catch_up(struct config_changes *changes)
{
    const uint64_t fingerprint = changes->followed.fingerprint;
    atl_timer_free(ATL_STEAL(changes->commit_timer));
    for (size_t i = 0; i < changes->commits.count; i++)
        record_commit(changes, &changes->commits.items[i]);
    memset(&changes->commits, 0, sizeof changes->commits);
    atl_arena_done(&changes->commit_arena);
    if (!changes->is_following)
        return;

    changes->followed.revision = changes->seen.revision;
    changes->followed.time = changes->seen.time;
    if (changes->next_job != NULL || changes->followed.fingerprint != fingerprint)
        config_changes_save(changes);
}

static void on_commit_timer(void *user)
{
    struct config_changes *changes = user;
    changes->commit_timer = NULL;
    config_changes_catch_up(changes);
}

/* The author's node records a commit at once. The others wait, so that one write takes a whole burst. */
static void schedule_catch_up(struct config_changes *changes, const struct config_author *author)
{
    const bool can_wait = author->node != NULL && strcmp(author->node, changes->config->program->node) != 0 &&
                          changes->commit_arena.used_bytes < DELAYED_BYTES_MAX;
    if (changes->commit_timer != NULL && (can_wait || !changes->is_timer_delayed))
        return;
    atl_timer_free(changes->commit_timer);
    changes->is_timer_delayed = can_wait;
    changes->commit_timer = atl_loop_timer(changes->config->loop, can_wait ? FOREIGN_COMMIT_DELAY : 0, 0,
                                           on_commit_timer, changes);
}

static struct config_version copy_version(const struct config_file *file, struct atl_arena *arena)
{
    if (file == NULL)
        return (struct config_version){0};
    return (struct config_version){atl_arena_copy(arena, file->bytes, file->size + 1), file->size};
}

/* A transaction may write a file twice. */
static struct config_commit copy_commit(const struct config_store_commit *commit, struct atl_arena *arena)
{
    struct config_changed_file *files = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < commit->count; i++) {
        const struct config_change *change = &commit->changes[i];
        const char *path = change->new != NULL ? change->new->path : change->old->path;
        if (!config_changes_wants(path, change->new == NULL))
            continue;
        struct config_changed_file *file = ATL_FIND(files, count, path, path);
        if (file == NULL) {
            ATL_APPEND(arena, files, count, &capacity,
                       (struct config_changed_file){atl_arena_strdup(arena, path),
                                                    {copy_version(change->old, arena)}});
            file = &files[count - 1];
        }
        file->at[CONFIG_AFTER] = copy_version(change->new, arena);
    }
    return (struct config_commit){.revision = commit->revision, .files = files, .count = count};
}

static void on_store_commit(const struct config_store_commit *commit, void *user)
{
    struct config_changes *changes = user;
    if (commit->is_listing) {
        config_changes_catch_up(changes);
        resume_following(changes);
        return;
    }

    struct config_commit copy = copy_commit(commit, &changes->commit_arena);
    changes->seen =
        (struct config_record_mark){.revision = commit->revision, .time = atl_clock_wall_seconds()};
    if (copy.count == 0)
        return;
    copy.author = config_author_from_note(commit->note, &changes->commit_arena);
    copy.author.time = copy.author.time ?: changes->seen.time;
    ATL_PUSH(&changes->commit_arena, &changes->commits, copy);
    schedule_catch_up(changes, &copy.author);
}

/* --- start and end --- */

/* Without a state, the record begins now. */
static void load_record_state(struct config_changes *changes)
{
    ProtobufCBinaryData bytes = {0};
    struct atl_error error;
    if (config_record_read_state(changes->record, &changes->gap_arena, &bytes, &error) != ATL_OK) {
        atl_log(ATL_ERROR, "changes-not-read", "%s", error.text);
        return;
    }
    const Atoll__Changes__V1__RecordState *state =
        (const void *)atl_unpack(&atl_msg_changes_v1_RecordState, bytes.data, bytes.len, &changes->gap_arena);
    if (state == NULL)
        return;

    changes->followed = (struct config_record_mark){atl_revision_from_message(state->revision), state->time,
                                                    state->fingerprint};
    changes->written = changes->followed;
    for (size_t i = 0; i < state->n_gap; i++)
        ATL_PUSH(&changes->gap_arena, &changes->gaps, state->gap[i]);
}

struct config_changes *config_changes_new(struct config_service *config)
{
    struct config_changes *changes = atl_new0(struct config_changes);
    struct config_store_health health;
    changes->config = config;
    config_changes_writer_init(changes);
    load_record_state(changes);

    (void)config_store_tree(config->store);
    config_store_health(config->store, &health);
    if (!health.copied)
        resume_following(changes);
    config_store_observe(config->store, on_store_commit, changes);
    config_changes_serve(changes);
    return changes;
}

void config_changes_free(struct config_changes **pointer)
{
    struct config_changes *changes = ATL_STEAL(*pointer);
    if (changes == NULL)
        return;
    config_store_observe(changes->config->store, NULL, NULL);
    config_changes_catch_up(changes);
    config_changes_writer_done(changes);
    config_changes_fill_done(changes);
    atl_arena_done(&changes->gap_arena);
    free(changes);
}
