/* Writes a stream as a dynamic index. The caller's thread cuts the chunks and hands each to a free thread. */
#include <stdlib.h>
#include <string.h>

#include "backup/format/chunker.h"
#include "backup/writer_state.h"

constexpr int THREADS_MAX = 8; /* each holds up to 32 MiB, and one cutting thread cannot feed more */

struct atl_pbs_stream {
    struct atl_pbs_backup *backup;
    char name[ATL_PBS_NAME_SIZE];
    struct atl_pbs_upload upload;
    struct atl_pbs_chunker chunker;
    struct atl_buf current;
    uint64_t offset;
    struct atl_pbs_transfer transfer; /* its lock guards the rest */
    struct atl_pbs_index index;
    struct atl_buf offered; /* empty: no chunk waits for a thread */
    size_t offered_position;
    bool ended;
};

static void swap_buffers(struct atl_buf *a, struct atl_buf *b)
{
    struct atl_buf old = *a;
    *a = *b;
    *b = old;
}

/* Returns false at the end of the stream. */
static bool take_chunk(struct atl_pbs_stream *stream, struct atl_buf *data, size_t *ret_position)
{
    struct atl_pbs_transfer *transfer = &stream->transfer;
    atl_buf_reset(data);
    pthread_mutex_lock(&transfer->lock);
    while (stream->offered.length == 0 && !stream->ended && !transfer->failed)
        pthread_cond_wait(&transfer->changed, &transfer->lock);
    swap_buffers(data, &stream->offered);
    *ret_position = stream->offered_position;
    pthread_cond_broadcast(&transfer->changed);
    pthread_mutex_unlock(&transfer->lock);
    return data->length > 0 && !transfer->failed;
}

static void *write_chunks(void *context)
{
    struct atl_pbs_stream *stream = context;
    ATL_CLEANUP(atl_pbs_packer_done) struct atl_pbs_packer packer = {0};
    ATL_BUF_AT_EXIT struct atl_buf data = {0};
    size_t position = 0;
    while (take_chunk(stream, &data, &position)) {
        struct atl_error error = {0};
        struct atl_pbs_digest digest = atl_pbs_digest_of(stream->backup->key, data.data, data.length);
        enum atl_code code =
            atl_pbs_backup_put_chunk(stream->backup, &stream->upload, &packer, &data, &digest, &error);
        if (code != ATL_OK) {
            atl_pbs_transfer_fail(&stream->transfer, code, &error);
            break;
        }
        pthread_mutex_lock(&stream->transfer.lock);
        stream->index.digests[position] = digest;
        pthread_mutex_unlock(&stream->transfer.lock);
        atl_pbs_transfer_count(&stream->transfer, data.length, false, packer.blob.length);
    }
    return NULL;
}

static enum atl_code offer_chunk(struct atl_pbs_stream *stream, struct atl_error *err)
{
    struct atl_pbs_transfer *transfer = &stream->transfer;
    struct atl_pbs_backup *backup = stream->backup;
    if (stream->current.length == 0)
        return atl_pbs_transfer_check(transfer, err);
    atl_pbs_throttle_wait(&backup->throttle, stream->current.length, &backup->state.failed,
                          &transfer->failed);
    pthread_mutex_lock(&transfer->lock);
    while (stream->offered.length > 0 && !transfer->failed)
        pthread_cond_wait(&transfer->changed, &transfer->lock);
    enum atl_code code = atl_pbs_transfer_check(transfer, err);
    if (code == ATL_OK)
        code = atl_pbs_index_append(&stream->index, &(struct atl_pbs_digest){0}, stream->current.length, err);
    if (code == ATL_OK) {
        stream->offered_position = stream->index.count - 1;
        swap_buffers(&stream->current, &stream->offered);
        pthread_cond_broadcast(&transfer->changed);
    }
    pthread_mutex_unlock(&transfer->lock);
    return code;
}

enum atl_code atl_pbs_stream_open(struct atl_pbs_backup *backup, const struct atl_pbs_stream_options *options,
                                  struct atl_pbs_stream **ret_stream, struct atl_error *err)
{
    if (atl_pbs_file_kind_of(options->name) != ATL_PBS_FILE_DYNAMIC)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not the name of a dynamic index", options->name);
    const struct atl_pbs_index *previous = NULL;
    struct atl_pbs_upload upload;
    enum atl_code code = atl_pbs_backup_previous_index(backup, options->name, &previous, err);
    if (code == ATL_OK || code == ATL_E_ABSENT)
        code = atl_pbs_upload_open(backup->session, options->name, 0, NULL, &upload, err);
    if (code != ATL_OK)
        return code;
    struct atl_pbs_stream *stream = atl_new0(struct atl_pbs_stream);
    stream->backup = backup;
    stream->upload = upload;
    atl_copy(stream->name, sizeof stream->name, options->name);
    atl_pbs_chunker_init(&stream->chunker,
                         options->average_chunk_bytes ? options->average_chunk_bytes : ATL_PBS_CHUNK_BYTES);
    atl_pbs_transfer_init(&stream->transfer, options->progress, options->context);
    atl_pbs_transfer_start(&stream->transfer, backup->threads, THREADS_MAX, write_chunks, stream);
    *ret_stream = stream;
    return ATL_OK;
}

enum atl_code atl_pbs_stream_write(struct atl_pbs_stream *stream, const void *data, size_t size,
                                   struct atl_error *err)
{
    const char *bytes = data;
    ATL_TRY(atl_pbs_transfer_check(&stream->backup->state, err));
    while (size > 0) {
        size_t cut = atl_pbs_chunker_scan(&stream->chunker, bytes, size), taken = cut ? cut : size;
        atl_buf_add(&stream->current, bytes, taken);
        stream->offset += taken;
        bytes += taken;
        size -= taken;
        if (cut)
            ATL_TRY(offer_chunk(stream, err));
    }
    return ATL_OK;
}

enum atl_code atl_pbs_stream_splice(struct atl_pbs_stream *stream, const struct atl_pbs_index *previous,
                                    size_t first, size_t count, struct atl_error *err)
{
    atl_assert(first <= previous->count && count <= previous->count - first);
    enum atl_code code = offer_chunk(stream, err);
    atl_pbs_chunker_reset(&stream->chunker);
    for (size_t i = first; i < first + count && code == ATL_OK; i++) {
        size_t size = atl_pbs_index_length(previous, i);
        pthread_mutex_lock(&stream->transfer.lock);
        code = atl_pbs_index_append(&stream->index, &previous->digests[i], size, err);
        pthread_mutex_unlock(&stream->transfer.lock);
        stream->offset += size;
        atl_pbs_transfer_count(&stream->transfer, size, false, 0);
    }
    return code;
}

static enum atl_code end_threads(struct atl_pbs_stream *stream, struct atl_error *err)
{
    pthread_mutex_lock(&stream->transfer.lock);
    stream->ended = true;
    pthread_cond_broadcast(&stream->transfer.changed);
    pthread_mutex_unlock(&stream->transfer.lock);
    return atl_pbs_transfer_join(&stream->transfer, err);
}

enum atl_code atl_pbs_stream_finish(struct atl_pbs_stream *stream, struct atl_pbs_written *ret_written,
                                    struct atl_error *err)
{
    struct atl_pbs_digest csum;
    ATL_TRY(offer_chunk(stream, err));
    ATL_TRY(end_threads(stream, err));
    ATL_TRY(atl_pbs_upload_close(&stream->upload, &stream->index, NULL, err));
    ATL_TRY(atl_pbs_backup_add_index(stream->backup, stream->name, &stream->index, &csum, err));
    if (ret_written)
        *ret_written = (struct atl_pbs_written){.progress = stream->transfer.progress, .csum = csum};
    return ATL_OK;
}

void atl_pbs_stream_free(struct atl_pbs_stream *stream)
{
    if (!stream)
        return;
    if (!stream->ended) /* the server cannot finish a backup with an open index */
        atl_pbs_backup_cancel(stream->backup);
    (void)end_threads(stream, NULL);
    atl_pbs_transfer_done(&stream->transfer);
    atl_pbs_index_done(&stream->index);
    atl_buf_done(&stream->current);
    atl_buf_done(&stream->offered);
    free(stream);
}
