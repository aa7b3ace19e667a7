/* Random access to an image or stream: a cache of chunks, and threads that read ahead. */
#include <stdlib.h>
#include <string.h>

#include "backup/fetch.h"
#include "backup/transfer.h"

constexpr int DEFAULT_SLOTS = 16;

struct slot {
    enum { SLOT_EMPTY, SLOT_LOADING, SLOT_READY } state;
    size_t position;
    unsigned users;
    uint64_t used_at;
    struct atl_buf data;
};

struct atl_pbs_view {
    struct atl_pbs_archive archive;
    unsigned read_ahead;
    struct atl_pbs_transfer transfer; /* its lock guards the rest */
    struct slot *slots;
    size_t slot_count;
    uint64_t clock;
    struct atl_pbs_packer *idle_packers; /* a stack with room for slot_count */
    size_t idle_count;
    size_t last_position, ahead_next, ahead_end;
    pthread_cond_t ahead_wanted;
    bool ended;
};

/* Returns the slot of an equal chunk, else the slot that was unused for the longest time, else NULL. */
static struct slot *find_slot(struct atl_pbs_view *view, size_t position, bool *ret_equal)
{
    const struct atl_pbs_index *index = &view->archive.index;
    struct slot *oldest = NULL;
    *ret_equal = false;
    for (struct slot *slot = view->slots; slot < view->slots + view->slot_count; slot++) {
        if (slot->state != SLOT_EMPTY &&
            atl_pbs_digest_equal(&index->digests[slot->position], &index->digests[position]) &&
            atl_pbs_index_length(index, slot->position) == atl_pbs_index_length(index, position)) {
            *ret_equal = true;
            return slot;
        }
        if (slot->users == 0 && (!oldest || slot->used_at < oldest->used_at))
            oldest = slot;
    }
    return oldest;
}

/* The caller holds the lock; this releases it while it fetches. */
static enum atl_code load_slot(struct atl_pbs_view *view, struct slot *slot, size_t position,
                               struct atl_error *err)
{
    struct atl_pbs_packer packer = {0};
    if (view->idle_count > 0)
        packer = view->idle_packers[--view->idle_count];
    slot->state = SLOT_LOADING;
    slot->position = position;
    pthread_mutex_unlock(&view->transfer.lock);
    enum atl_code code = atl_pbs_archive_fetch(&view->archive, position, &packer, &slot->data, err);
    pthread_mutex_lock(&view->transfer.lock);
    view->idle_packers[view->idle_count++] = packer;
    slot->state = code == ATL_OK ? SLOT_READY : SLOT_EMPTY;
    pthread_cond_broadcast(&view->transfer.changed);
    return code;
}

/* Loads a chunk and copies `size` bytes of it. The caller holds the lock. */
static enum atl_code copy_from_chunk(struct atl_pbs_view *view, size_t position, size_t skipped, void *to,
                                     size_t size, struct atl_error *err)
{
    bool equal = false;
    struct slot *slot = find_slot(view, position, &equal);
    while (!slot || slot->state == SLOT_LOADING) {
        pthread_cond_wait(&view->transfer.changed, &view->transfer.lock);
        slot = find_slot(view, position, &equal);
    }
    slot->users++;
    enum atl_code code = equal ? ATL_OK : load_slot(view, slot, position, err);
    if (code == ATL_OK && size > 0) {
        pthread_mutex_unlock(&view->transfer.lock);
        memcpy(to, slot->data.data + skipped, size);
        pthread_mutex_lock(&view->transfer.lock);
    }
    slot->used_at = ++view->clock;
    if (--slot->users == 0)
        pthread_cond_broadcast(&view->transfer.changed);
    return code;
}

static void *read_ahead(void *context)
{
    struct atl_pbs_view *view = context;
    pthread_mutex_lock(&view->transfer.lock);
    while (!view->ended) {
        if (view->ahead_next >= view->ahead_end || view->ahead_next >= view->archive.index.count) {
            pthread_cond_wait(&view->ahead_wanted, &view->transfer.lock);
            continue;
        }
        size_t position = view->ahead_next++;
        if (!atl_pbs_archive_is_hole(&view->archive, position))
            (void)copy_from_chunk(view, position, 0, NULL, 0,
                                  NULL); /* a read of this chunk will report an error */
    }
    pthread_mutex_unlock(&view->transfer.lock);
    return NULL;
}

static void plan_read_ahead(struct atl_pbs_view *view, size_t position)
{
    if (view->read_ahead > 0 && position == view->last_position + 1) {
        view->ahead_end = position + 1 + view->read_ahead;
        if (view->ahead_next <= position || view->ahead_next > view->ahead_end)
            view->ahead_next = position + 1;
        pthread_cond_broadcast(&view->ahead_wanted);
    }
    view->last_position = position;
}

enum atl_code atl_pbs_view_open(struct atl_pbs_reader *reader, const char *name,
                                const struct atl_pbs_view_options *options, struct atl_pbs_view **ret_view,
                                struct atl_error *err)
{
    struct atl_pbs_archive archive;
    ATL_TRY(atl_pbs_archive_init(&archive, reader, name, err));
    struct atl_pbs_view *view = atl_new0(struct atl_pbs_view);
    view->archive = archive;
    view->read_ahead = options ? options->read_ahead : 0;
    view->slot_count = options && options->cache_chunks ? options->cache_chunks : DEFAULT_SLOTS;
    if (view->slot_count < 2 * view->read_ahead + 1)
        view->slot_count = 2 * view->read_ahead + 1;
    view->slots = atl_alloc0(view->slot_count * sizeof *view->slots);
    view->idle_packers = atl_alloc0(view->slot_count * sizeof *view->idle_packers);
    pthread_cond_init(&view->ahead_wanted, NULL);
    atl_pbs_transfer_init(&view->transfer, NULL, NULL);
    atl_pbs_transfer_start(&view->transfer, view->read_ahead, view->read_ahead, read_ahead, view);
    *ret_view = view;
    return ATL_OK;
}

void atl_pbs_view_free(struct atl_pbs_view *view)
{
    if (!view)
        return;
    pthread_mutex_lock(&view->transfer.lock);
    view->ended = true;
    pthread_cond_broadcast(&view->ahead_wanted);
    pthread_mutex_unlock(&view->transfer.lock);
    (void)atl_pbs_transfer_join(&view->transfer, NULL);
    atl_pbs_transfer_done(&view->transfer);
    pthread_cond_destroy(&view->ahead_wanted);
    for (size_t i = 0; i < view->slot_count; i++)
        atl_buf_done(&view->slots[i].data);
    for (size_t i = 0; i < view->idle_count; i++)
        atl_pbs_packer_done(&view->idle_packers[i]);
    atl_pbs_index_done(&view->archive.index);
    free(view->slots);
    free(view->idle_packers);
    free(view);
}

const struct atl_pbs_index *atl_pbs_view_index(const struct atl_pbs_view *view)
{
    return &view->archive.index;
}

bool atl_pbs_view_is_hole(const struct atl_pbs_view *view, size_t position)
{
    return position < view->archive.index.count && atl_pbs_archive_is_hole(&view->archive, position);
}

enum atl_code atl_pbs_view_read(struct atl_pbs_view *view, uint64_t offset, void *data, size_t size,
                                struct atl_error *err)
{
    const struct atl_pbs_index *index = &view->archive.index;
    if (offset > index->size || size > index->size - offset)
        return atl_fail(err, ATL_E_RANGE, NULL, "cannot read beyond the end of %s", view->archive.file->name);
    enum atl_code code = ATL_OK;
    for (size_t done = 0; done < size && code == ATL_OK;) {
        size_t position = atl_pbs_index_find(index, offset + done);
        size_t skipped = offset + done - atl_pbs_index_start(index, position);
        size_t length = atl_pbs_index_length(index, position) - skipped;
        length = length < size - done ? length : size - done;
        bool hole = atl_pbs_archive_is_hole(&view->archive, position);
        if (hole)
            memset((char *)data + done, 0, length);
        pthread_mutex_lock(&view->transfer.lock);
        plan_read_ahead(view, position);
        if (!hole)
            code = copy_from_chunk(view, position, skipped, (char *)data + done, length, err);
        pthread_mutex_unlock(&view->transfer.lock);
        done += length;
    }
    return code;
}
