/* Compares an image in a snapshot with a disk, or with another snapshot. */
#include "backup/compare.h"
#include "backup/fetch.h"
#include "backup/pipeline.h"

struct compare_op {
    const struct atl_pbs_comparison *comparison;
    const struct atl_pbs_archive *archive;
    bool *differs;
    struct atl_pbs_transfer transfer;
};

static void archive_done(struct atl_pbs_archive *archive)
{
    atl_pbs_index_done(&archive->index);
}

static enum atl_code load_present(void *context, struct atl_pbs_chunk *chunk, struct atl_pbs_packer *,
                                  struct atl_error *err)
{
    struct compare_op *op = context;
    const struct atl_pbs_archive *archive = op->archive;
    const size_t size = atl_pbs_index_length(&archive->index, chunk->item);
    bool is_zero = false;
    atl_buf_reset(&chunk->data);
    ATL_TRY(op->comparison->read(op->comparison->context, atl_pbs_index_start(&archive->index, chunk->item),
                                 atl_buf_reserve(&chunk->data, size), size, &is_zero, err));
    if (is_zero) {
        op->differs[chunk->item] = !atl_pbs_archive_is_hole(archive, chunk->item);
        atl_pbs_transfer_count(&op->transfer, size, true, 0);
        return ATL_OK;
    }
    chunk->data.length = size;
    chunk->key = archive->file->crypt_mode == ATL_PBS_CRYPT_ENCRYPT ? archive->reader->key : NULL;
    return ATL_OK;
}

static enum atl_code judge_present(void *context, struct atl_pbs_chunk *chunk, struct atl_pbs_packer *,
                                   struct atl_error *)
{
    struct compare_op *op = context;
    op->differs[chunk->item] =
        !atl_pbs_digest_equal(&chunk->digest, &op->archive->index.digests[chunk->item]);
    atl_pbs_transfer_count(&op->transfer, chunk->data.length, false, 0);
    return ATL_OK;
}

enum atl_code atl_pbs_compare_disk(struct atl_pbs_reader *reader, const struct atl_pbs_comparison *comparison,
                                   bool **ret_differs, struct atl_error *err)
{
    ATL_CLEANUP(archive_done) struct atl_pbs_archive archive = {0};
    ATL_TRY(atl_pbs_archive_init(&archive, reader, comparison->name, err));
    ATL_FREE_AT_EXIT bool *differs = atl_alloc0(archive.index.count + 1);
    struct compare_op op = {.comparison = comparison, .archive = &archive, .differs = differs};
    const struct atl_pbs_pipeline pipeline = {.count = archive.index.count,
                                              .groups = true,
                                              .load = load_present,
                                              .store = judge_present,
                                              .context = &op};
    atl_pbs_transfer_init(&op.transfer, comparison->progress, comparison->context);
    op.transfer.progress.total_bytes = archive.index.size;
    const enum atl_code code = atl_pbs_pipeline_run(&pipeline, &op.transfer, err);
    atl_pbs_transfer_done(&op.transfer);
    if (code == ATL_OK)
        *ret_differs = ATL_STEAL(differs);
    return code;
}

enum atl_code atl_pbs_compare_snapshots(struct atl_pbs_reader *reader, struct atl_pbs_reader *present,
                                        const char *name, bool **ret_differs, struct atl_error *err)
{
    ATL_CLEANUP(archive_done) struct atl_pbs_archive next = {0};
    ATL_CLEANUP(archive_done) struct atl_pbs_archive old = {0};
    ATL_TRY(atl_pbs_archive_init(&next, reader, name, err));
    ATL_TRY(atl_pbs_archive_init(&old, present, name, err));
    if (!next.index.fixed || next.index.size != old.index.size ||
        next.index.chunk_size != old.index.chunk_size)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the two images have different sizes");
    if (!atl_pbs_digest_equal(&next.zero_digest, &old.zero_digest))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the two backups have different keys");
    bool *differs = atl_alloc0(next.index.count + 1);
    for (size_t i = 0; i < next.index.count; i++)
        differs[i] = !atl_pbs_digest_equal(&next.index.digests[i], &old.index.digests[i]);
    *ret_differs = differs;
    return ATL_OK;
}
