/* Reads a whole image or stream with several threads. */
#include <stdlib.h>

#include "backup/fetch.h"
#include "backup/format/digest_map.h"
#include "backup/pipeline.h"
#include "io/fs.h"
#include "pure/base/array.h"

/* The links between the positions of equal chunks. */
struct link {
    uint32_t next;  /* 0: none */
    bool is_repeat; /* the thread of an earlier position writes this one */
};

struct item {
    uint64_t place; /* on the disk of the store */
    size_t position;
};

struct restore_op {
    const struct atl_pbs_restore *restore;
    struct atl_pbs_archive archive;
    struct link *links;
    struct item *batch; /* ATL_PBS_LOCATE_MAX */
    size_t batch_count;
    bool sorts;
    size_t turn; /* in_order: the position that may be written; under the transfer's lock */
    struct atl_pbs_throttle throttle;
    struct atl_pbs_transfer transfer;
};

static bool is_wanted(const struct restore_op *op, size_t position)
{
    return op->restore->wanted == NULL || op->restore->wanted[position];
}

static void link_equal_chunks(struct restore_op *op)
{
    const struct atl_pbs_index *index = &op->archive.index;
    struct atl_pbs_digest_map last = {0};
    for (size_t i = 0; i < index->count; i++) {
        if (!is_wanted(op, i) || atl_pbs_archive_is_hole(&op->archive, i))
            continue;
        uint32_t before = atl_pbs_digest_map_get(&last, &index->digests[i]);
        if (before && atl_pbs_index_length(index, before - 1) == atl_pbs_index_length(index, i)) {
            op->links[before - 1].next = (uint32_t)i;
            op->links[i].is_repeat = true;
        }
        atl_pbs_digest_map_set(&last, &index->digests[i], (uint32_t)i + 1);
    }
    atl_pbs_digest_map_done(&last);
}

static void wait_for_turn(struct restore_op *op, size_t position)
{
    pthread_mutex_lock(&op->transfer.lock);
    while (op->turn != position && !op->transfer.failed)
        pthread_cond_wait(&op->transfer.changed, &op->transfer.lock);
    pthread_mutex_unlock(&op->transfer.lock);
}

static void pass_turn(struct restore_op *op)
{
    pthread_mutex_lock(&op->transfer.lock);
    op->turn++;
    pthread_cond_broadcast(&op->transfer.changed);
    pthread_mutex_unlock(&op->transfer.lock);
}

static enum atl_code write_chunk(struct restore_op *op, size_t position, const void *data,
                                 size_t fetched_bytes, struct atl_error *err)
{
    const struct atl_pbs_restore *restore = op->restore;
    const struct atl_pbs_index *index = &op->archive.index;
    size_t size = atl_pbs_index_length(index, position);
    if (restore->in_order)
        wait_for_turn(op, position);
    if (data)
        atl_pbs_throttle_wait(&op->throttle, size, &op->transfer.failed, &op->transfer.failed);
    ATL_TRY(atl_pbs_transfer_check(&op->transfer, err));
    if (restore->write != NULL)
        ATL_TRY(restore->write(restore->context, atl_pbs_index_start(index, position), data, size, err));
    atl_pbs_transfer_count(&op->transfer, size, !data, fetched_bytes);
    if (restore->in_order)
        pass_turn(op);
    return ATL_OK;
}

static enum atl_code load_chunk(void *context, struct atl_pbs_chunk *chunk, struct atl_pbs_packer *packer,
                                struct atl_error *err)
{
    struct restore_op *op = context;
    const size_t position = op->batch[chunk->item].position;
    if (atl_pbs_archive_is_hole(&op->archive, position))
        return write_chunk(op, position, NULL, 0, err);
    atl_fs_align_buffer(&chunk->data,
                        atl_pbs_index_length(&op->archive.index, position)); /* for direct writes */
    enum atl_code code =
        atl_pbs_archive_fetch_unchecked(&op->archive, position, packer, &chunk->data, &chunk->key, err);
    chunk->fetched_bytes = packer->blob.length;
    return code;
}

static enum atl_code store_chunk(void *context, struct atl_pbs_chunk *chunk, struct atl_pbs_packer *,
                                 struct atl_error *err)
{
    struct restore_op *op = context;
    const size_t position = op->batch[chunk->item].position;
    ATL_TRY(atl_pbs_archive_check(&op->archive, position, &chunk->digest, err));
    ATL_TRY(write_chunk(op, position, chunk->data.data, chunk->fetched_bytes, err));
    for (size_t at = op->links[position].next; at != 0; at = op->links[at].next)
        ATL_TRY(write_chunk(op, at, chunk->data.data, 0, err));
    return ATL_OK;
}

static int compare_items(const void *left, const void *right)
{
    const struct item *a = left, *b = right;
    if (a->place != b->place)
        return a->place < b->place ? -1 : 1;
    return ATL_COMPARE(a->position, b->position);
}

/* After many incremental backups, neighbouring chunks of an image lie far apart in the store. */
static void sort_batch(struct restore_op *op)
{
    const struct atl_pbs_source *source = &op->archive.reader->source;
    ATL_FREE_AT_EXIT struct atl_pbs_digest *digests = atl_alloc0(op->batch_count * sizeof *digests);
    ATL_FREE_AT_EXIT uint64_t *places = atl_alloc0(op->batch_count * sizeof *places);
    for (size_t i = 0; i < op->batch_count; i++)
        digests[i] = op->archive.index.digests[op->batch[i].position];
    op->sorts = source->locate(source->context, digests, op->batch_count, places);
    if (!op->sorts)
        return;
    for (size_t i = 0; i < op->batch_count; i++)
        op->batch[i].place = places[i];
    qsort(op->batch, op->batch_count, sizeof *op->batch, compare_items);
}

static enum atl_code restore_batches(struct restore_op *op, struct atl_error *err)
{
    for (size_t position = 0; position < op->archive.index.count;) {
        op->batch_count = 0;
        for (; position < op->archive.index.count && op->batch_count < ATL_PBS_LOCATE_MAX; position++)
            if (is_wanted(op, position) && !op->links[position].is_repeat)
                op->batch[op->batch_count++].position = position;
        if (op->batch_count == 0)
            break;
        if (op->sorts && op->batch_count > 1)
            sort_batch(op);
        const struct atl_pbs_pipeline pipeline = {.count = op->batch_count,
                                                  .threads = op->restore->threads,
                                                  .groups = !op->restore->in_order &&
                                                            op->throttle.bytes_per_second == 0,
                                                  .load = load_chunk,
                                                  .store = store_chunk,
                                                  .context = op};
        ATL_TRY(atl_pbs_pipeline_run(&pipeline, &op->transfer, err));
    }
    return ATL_OK;
}

enum atl_code atl_pbs_reader_restore(struct atl_pbs_reader *reader, const struct atl_pbs_restore *restore,
                                     struct atl_pbs_progress *ret_progress, struct atl_error *err)
{
    struct restore_op op = {.restore = restore, .throttle.bytes_per_second = restore->limit_bytes_per_second};
    atl_assert(restore->wanted == NULL || !restore->in_order);
    ATL_TRY(atl_pbs_archive_init(&op.archive, reader, restore->name, err));
    op.links = atl_alloc0((op.archive.index.count + 1) * sizeof *op.links);
    if (!restore->in_order)
        link_equal_chunks(&op);
    atl_pbs_transfer_init(&op.transfer, restore->progress, restore->context);
    for (size_t i = 0; i < op.archive.index.count; i++)
        if (is_wanted(&op, i))
            op.transfer.progress.total_bytes += atl_pbs_index_length(&op.archive.index, i);
    op.sorts = !restore->in_order && reader->source.locate != NULL;
    op.batch = atl_alloc0(ATL_PBS_LOCATE_MAX * sizeof *op.batch);
    enum atl_code code = restore_batches(&op, err);
    if (code == ATL_OK && ret_progress)
        *ret_progress = op.transfer.progress;
    atl_pbs_transfer_done(&op.transfer);
    atl_pbs_index_done(&op.archive.index);
    free(op.batch);
    free(op.links);
    return code;
}
