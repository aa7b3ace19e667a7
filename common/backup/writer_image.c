/* Writes an image as a fixed index. Each thread reads, hashes, compresses and uploads one chunk at a time. */
#include <string.h>

#include "backup/writer_state.h"

struct image_op {
    struct atl_pbs_backup *backup;
    const struct atl_pbs_image *image;
    struct atl_pbs_upload upload;
    struct atl_pbs_index index;
    const bool *dirty; /* NULL: all chunks */
    atomic_size_t next;
    struct atl_pbs_transfer transfer;
    bool has_zero_digest; /* under the transfer's lock; set once the server has that chunk */
    struct atl_pbs_digest zero_digest;
};

static bool find_zero_digest(struct image_op *op, struct atl_pbs_digest *ret_digest)
{
    pthread_mutex_lock(&op->transfer.lock);
    bool found = op->has_zero_digest;
    if (found)
        *ret_digest = op->zero_digest;
    pthread_mutex_unlock(&op->transfer.lock);
    return found;
}

static void keep_zero_digest(struct image_op *op, const struct atl_pbs_digest *digest)
{
    pthread_mutex_lock(&op->transfer.lock);
    op->has_zero_digest = true;
    op->zero_digest = *digest;
    pthread_mutex_unlock(&op->transfer.lock);
}

static enum atl_code write_chunk(struct image_op *op, struct atl_pbs_packer *packer, size_t position,
                                 struct atl_error *err)
{
    struct atl_pbs_backup *backup = op->backup;
    struct atl_pbs_digest *digest = &op->index.digests[position];
    size_t size = atl_pbs_index_length(&op->index, position);
    bool hole = false;
    packer->data.length = 0;
    char *data = atl_buf_reserve(&packer->data, size);
    packer->data.length = size;
    enum atl_code code = op->image->read(op->image->context, atl_pbs_index_start(&op->index, position), data,
                                         size, &hole, err);
    if (code != ATL_OK)
        return code;
    if (!hole)
        atl_pbs_throttle_wait(&backup->throttle, size, &backup->state.failed, &op->transfer.failed);
    bool zero = hole || atl_pbs_is_zero(data, size), whole = size == ATL_PBS_CHUNK_BYTES;
    if (zero && whole && find_zero_digest(op, digest)) {
        atl_pbs_transfer_count(&op->transfer, size, true, 0);
        return ATL_OK;
    }
    if (hole)
        memset(data, 0, size);
    *digest = atl_pbs_digest_of(backup->key, data, size);
    code = atl_pbs_backup_put_chunk(backup, &op->upload, packer, digest, err);
    if (code != ATL_OK)
        return code;
    if (zero && whole)
        keep_zero_digest(op, digest);
    atl_pbs_transfer_count(&op->transfer, size, zero, packer->blob.length);
    return ATL_OK;
}

static void *write_chunks(void *context)
{
    struct image_op *op = context;
    ATL_CLEANUP(atl_pbs_packer_done) struct atl_pbs_packer packer = {0};
    struct atl_error error = {0};
    enum atl_code code = ATL_OK;
    for (size_t position = op->next++; position < op->index.count && code == ATL_OK; position = op->next++) {
        code = atl_pbs_transfer_check(&op->backup->state, &error);
        if (code == ATL_OK && (!op->dirty || op->dirty[position]))
            code = write_chunk(op, &packer, position, &error);
        if (code == ATL_OK)
            code = atl_pbs_transfer_check(&op->transfer, &error);
    }
    if (code != ATL_OK)
        atl_pbs_transfer_fail(&op->transfer, atl_pbs_backup_fail(op->backup, code, &error), &error);
    return NULL;
}

static enum atl_code open_upload(struct image_op *op, struct atl_error *err)
{
    const struct atl_pbs_image *image = op->image;
    struct atl_pbs_backup *backup = op->backup;
    const struct atl_pbs_index *previous = NULL;
    enum atl_code code = atl_pbs_backup_previous_index(backup, image->name, &previous, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    if (previous && image->dirty && image->dirty_since == backup->previous.snapshot.time &&
        previous->size == image->size && previous->chunk_size == ATL_PBS_CHUNK_BYTES) {
        struct atl_pbs_digest csum = atl_pbs_index_csum(previous);
        code = atl_pbs_upload_open(backup->session, image->name, image->size, &csum, &op->upload, err);
        if (code == ATL_OK) {
            memcpy(op->index.digests, previous->digests, previous->count * sizeof *previous->digests);
            op->dirty = image->dirty;
        }
        if (code != ATL_E_INVALID)
            return code;
    }
    return atl_pbs_upload_open(backup->session, image->name, image->size, NULL, &op->upload, err);
}

static enum atl_code write_image(struct image_op *op, struct atl_pbs_written *written, struct atl_error *err)
{
    const struct atl_pbs_image *image = op->image;
    if (atl_pbs_file_kind_of(image->name) != ATL_PBS_FILE_FIXED)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not the name of a fixed index", image->name);
    enum atl_code code = atl_pbs_index_init_fixed(&op->index, image->size, ATL_PBS_CHUNK_BYTES, err);
    if (code == ATL_OK)
        code = open_upload(op, err);
    if (code != ATL_OK)
        return code;
    size_t wanted = 0;
    for (size_t i = 0; i < op->index.count; i++)
        if (!op->dirty || op->dirty[i]) {
            op->transfer.progress.total_bytes += atl_pbs_index_length(&op->index, i);
            wanted++;
        }
    atl_pbs_transfer_start(&op->transfer, op->backup->threads, wanted, write_chunks, op);
    code = atl_pbs_transfer_join(&op->transfer, err);
    if (code == ATL_OK)
        code = atl_pbs_upload_close(&op->upload, &op->index, op->dirty, err);
    *written = (struct atl_pbs_written){.progress = op->transfer.progress, .incremental = op->dirty != NULL};
    return code == ATL_OK ? atl_pbs_backup_add_index(op->backup, image->name, &op->index, &written->csum, err)
                          : code;
}

enum atl_code atl_pbs_backup_add_image(struct atl_pbs_backup *backup, const struct atl_pbs_image *image,
                                       struct atl_pbs_written *ret_written, struct atl_error *err)
{
    struct image_op op = {.backup = backup, .image = image};
    struct atl_pbs_written written = {0};
    struct atl_error error = {0};
    atl_pbs_transfer_init(&op.transfer, image->progress, image->context);
    enum atl_code code = write_image(&op, &written, &error);
    atl_pbs_transfer_done(&op.transfer);
    atl_pbs_index_done(&op.index);
    if (code != ATL_OK) {
        code = atl_pbs_backup_fail(backup, code, &error);
        return atl_fail(err, code, NULL, "%s", error.text);
    }
    if (ret_written)
        *ret_written = written;
    return ATL_OK;
}
