/* Copies ranges of the previous payload stream to the new one. */
#include <stdio.h>

#include "files.h"

void backup_files_reuse_init(struct backup_files_reuse *reuse, const struct atl_pbs_place *place,
                             struct atl_pbs_backup *backup)
{
    const struct atl_pbs_manifest *previous = atl_pbs_backup_previous(backup);
    const struct atl_pbs_view_options options = {.cache_chunks = 4};
    const struct atl_pbs_index *index = NULL;
    struct atl_error error = {0};
    char name[ATL_PBS_SNAPSHOT_TEXT_SIZE];
    *reuse = (struct backup_files_reuse){0};
    if (previous == NULL || atl_pbs_manifest_find(previous, BACKUP_FILES_STAMPS) == NULL) {
        (void)printf("found no previous backup to reuse files from\n");
        return;
    }
    atl_pbs_snapshot_to_text(&previous->snapshot, name);
    if (atl_pbs_backup_previous_index(backup, BACKUP_FILES_PAYLOAD, &index, &error) != ATL_OK ||
        atl_pbs_reader_open(place->client, &previous->snapshot, place->key, &reuse->reader, &error) !=
            ATL_OK ||
        atl_pbs_view_open(reuse->reader, BACKUP_FILES_PAYLOAD, &options, &reuse->payload, &error) != ATL_OK ||
        atl_pbs_view_open(reuse->reader, BACKUP_FILES_STAMPS, &options, &reuse->stamps, &error) != ATL_OK) {
        (void)printf("cannot reuse files from %s: %s\n", name, error.text);
        return;
    }
    (void)printf("the previous backup is %s\n", name);
    reuse->index = index;
}

void backup_files_reuse_done(struct backup_files_reuse *reuse)
{
    atl_pbs_view_free(reuse->payload);
    atl_pbs_view_free(reuse->stamps);
    atl_pbs_reader_free(reuse->reader);
    *reuse = (struct backup_files_reuse){0};
}

static enum atl_code copy_range(struct atl_pbs_view *view, uint64_t start, uint64_t end,
                                struct atl_pxar_sink sink, struct atl_error *err)
{
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, BACKUP_FILES_BUFFER_BYTES);
    for (uint64_t at = start; at < end; at += BACKUP_FILES_BUFFER_BYTES) {
        const size_t size = end - at < BACKUP_FILES_BUFFER_BYTES ? end - at : BACKUP_FILES_BUFFER_BYTES;
        ATL_TRY(atl_pbs_view_read(view, at, buffer, size, err));
        ATL_TRY(sink.write(sink.user, buffer, size, err));
    }
    return ATL_OK;
}

enum atl_code backup_files_reuse_send(const struct backup_files_reuse *reuse, int stream_fd,
                                      struct atl_error *err)
{
    static const uint8_t end[ATL_KEY_RECORD_SIZE];
    ATL_FREE_AT_EXIT struct atl_file_stream *out = atl_file_stream_new(stream_fd);
    const uint64_t size = reuse->index != NULL ? atl_pbs_view_index(reuse->stamps)->size : 0;
    /* The stored records end with the mark too, so that their stream is never empty. */
    const uint64_t count = size >= sizeof end ? size / sizeof end - 1 : 0;
    ATL_TRY(copy_range(reuse->stamps, 0, count * sizeof end, atl_file_stream_sink(out), err));
    ATL_TRY(atl_file_stream_write(out, end, sizeof end, err));
    return atl_file_stream_flush(out, err);
}

static enum atl_code write_stream(void *user, const void *bytes, size_t size, struct atl_error *err)
{
    return atl_pbs_stream_write(user, bytes, size, err);
}

static uint64_t chunk_start(const struct atl_pbs_index *index, size_t position)
{
    return position < index->count ? atl_pbs_index_start(index, position) : index->size;
}

enum atl_code backup_files_reuse_flush(struct backup_files_reuse *reuse, struct atl_pbs_stream *stream,
                                       struct atl_error *err)
{
    const struct atl_pxar_sink sink = {.write = write_stream, .user = stream};
    const uint64_t start = reuse->start;
    const uint64_t end = reuse->end;
    if (start == end)
        return ATL_OK;
    reuse->start = end;
    size_t first = atl_pbs_index_find(reuse->index, start);
    first += chunk_start(reuse->index, first) < start ? 1 : 0;
    const size_t last = atl_pbs_index_find(reuse->index, end); /* the first chunk that is not whole */
    if (first >= last)
        return copy_range(reuse->payload, start, end, sink, err);
    ATL_TRY(copy_range(reuse->payload, start, chunk_start(reuse->index, first), sink, err));
    ATL_TRY(atl_pbs_stream_splice(stream, reuse->index, first, last - first, err));
    return copy_range(reuse->payload, chunk_start(reuse->index, last), end, sink, err);
}

enum atl_code backup_files_reuse_add(struct backup_files_reuse *reuse, struct atl_pbs_stream *stream,
                                     uint64_t offset, uint64_t size, struct atl_error *err)
{
    if (reuse->index == NULL || offset > reuse->index->size || size > reuse->index->size - offset)
        return atl_fail(err, ATL_E_INVALID, NULL, "a file is missing in the previous backup");
    enum atl_code code = ATL_OK;
    if (offset != reuse->end) {
        code = backup_files_reuse_flush(reuse, stream, err);
        reuse->start = offset;
    }
    reuse->end = offset + size;
    return code;
}
