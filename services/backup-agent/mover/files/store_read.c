/* Reads the snapshot of a container from a backup server. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "files.h"
#include "io/fs.h"

struct read_op {
    struct atl_pbs_reader *reader;
    struct atl_pbs_view *metadata;
    struct atl_pbs_view *payload;
    struct atl_pbs_view *urgent; /* the payload again, so that these reads do not disturb the read-ahead */
    struct atl_file_stream *out;
    size_t references_left;
};

static void read_op_done(struct read_op *op)
{
    atl_pbs_view_free(op->metadata);
    atl_pbs_view_free(op->payload);
    atl_pbs_view_free(op->urgent);
    atl_pbs_reader_free(op->reader);
    free(op->out);
}

static bool has_file(const struct read_op *op, const char *name)
{
    return atl_pbs_manifest_find(atl_pbs_reader_manifest(op->reader), name) != NULL;
}

enum atl_code backup_files_describe_snapshot(const struct atl_pbs_place *place, struct atl_buf *config,
                                             struct atl_buf *firewall, bool *ret_is_split,
                                             struct atl_error *err)
{
    ATL_CLEANUP(read_op_done) struct read_op op = {0};
    ATL_TRY(atl_pbs_reader_open(place->client, &place->snapshot, place->key, &op.reader, err));
    if (has_file(&op, BACKUP_FILES_CONFIG))
        ATL_TRY(atl_pbs_reader_get_blob(op.reader, BACKUP_FILES_CONFIG, config, err));
    if (has_file(&op, BACKUP_FILES_FIREWALL))
        ATL_TRY(atl_pbs_reader_get_blob(op.reader, BACKUP_FILES_FIREWALL, firewall, err));
    *ret_is_split = has_file(&op, BACKUP_FILES_METADATA);
    return ATL_OK;
}

static enum atl_code read_view(void *user, uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    return atl_pbs_view_read(user, offset, bytes, size, err);
}

static struct atl_pxar_source source_of(struct atl_pbs_view *view)
{
    return (struct atl_pxar_source){.read = read_view, .user = view, .size = atl_pbs_view_index(view)->size};
}

/* Returns the entry for the stream: with its content, or with a reference to it. */
static struct atl_pxar_entry convert_entry(struct read_op *op, const struct atl_pxar_reader *reader,
                                           const struct atl_pxar_entry *entry)
{
    struct atl_pxar_entry copy = *entry;
    copy.is_reference =
        op->references_left > 0 && entry->size >= (entry->is_reference ? 1 : ATL_FILE_STREAM_PIECE_BYTES);
    if (copy.is_reference) {
        copy.payload_offset = atl_pxar_payload_offset(reader);
        op->references_left--;
    }
    return copy;
}

static enum atl_code copy_entry(struct atl_pxar_reader *reader, struct atl_pxar_entry entry,
                                struct atl_pxar_writer *writer, uint8_t *buffer, struct atl_error *err)
{
    ATL_TRY(atl_pxar_add(writer, &entry, err));
    enum atl_code code = ATL_OK;
    for (uint64_t done = 0; code == ATL_OK && done < entry.size && !entry.is_reference;) {
        size_t size = 0;
        code = atl_pxar_read(reader, buffer, BACKUP_FILES_BUFFER_BYTES, &size, err);
        if (code == ATL_OK)
            code = atl_pxar_write(writer, buffer, size, err);
        done += size;
    }
    return code;
}

static const char *payload_name(const struct read_op *op)
{
    return has_file(op, BACKUP_FILES_METADATA) ? BACKUP_FILES_PAYLOAD : BACKUP_FILES_PLAIN;
}

/* Sends one archive. This joins the two streams of a split archive. */
static enum atl_code send_entries(struct read_op *op, struct atl_error *err)
{
    const bool is_split = has_file(op, BACKUP_FILES_METADATA);
    enum atl_code code = atl_pbs_view_open(
        op->reader, payload_name(op), &(struct atl_pbs_view_options){.read_ahead = 4}, &op->payload, err);
    if (code == ATL_OK && is_split)
        code = atl_pbs_view_open(op->reader, BACKUP_FILES_METADATA, NULL, &op->metadata, err);
    if (code != ATL_OK)
        return code;
    const struct atl_pxar_source metadata = source_of(is_split ? op->metadata : op->payload);
    const struct atl_pxar_source payload = source_of(op->payload);
    const struct atl_pxar_sink sink = atl_file_stream_sink(op->out);
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader =
        atl_pxar_reader_new(&metadata, is_split ? &payload : NULL);
    ATL_PXAR_WRITER_AT_EXIT struct atl_pxar_writer *writer = atl_pxar_writer_new(&sink, false);
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, BACKUP_FILES_BUFFER_BYTES);
    const struct atl_pxar_entry *entry = NULL;
    atl_pxar_writer_allow_unsorted(writer); /* the official client puts .pxarexclude-cli last */
    while (code == ATL_OK && (code = atl_pxar_next(reader, &entry, err)) == ATL_OK && entry != NULL)
        code = copy_entry(reader, convert_entry(op, reader, entry), writer, buffer, err);
    return code == ATL_OK ? atl_pxar_finish(writer, err) : code;
}

static enum atl_code read_piece(const struct read_op *op, const struct atl_file_request *request,
                                uint8_t *buffer, struct atl_error *err)
{
    struct atl_pbs_view *view = request->is_urgent ? op->urgent : op->payload;
    uint8_t expected[ATL_PXAR_HEADER_SIZE];
    if (request->size > ATL_FILE_STREAM_PIECE_BYTES)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the request for a file's content is too large");
    if (request->position == 0) {
        atl_pxar_payload_header(ATL_PXAR_PAYLOAD_FILE, request->file_bytes, expected);
        ATL_TRY(atl_pbs_view_read(view, request->payload_offset, buffer, sizeof expected, err));
        if (memcmp(buffer, expected, sizeof expected) != 0)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "the archive is damaged: the content of a file is missing");
    }
    return atl_pbs_view_read(view, request->payload_offset + sizeof expected + request->position, buffer,
                             request->size, err);
}

static enum atl_code answer_requests(struct read_op *op, int stream_fd, struct atl_error *err)
{
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, ATL_FILE_STREAM_PIECE_BYTES);
    struct atl_file_request request;
    ATL_TRY(atl_pbs_view_open(op->reader, payload_name(op), NULL, &op->urgent, err));
    while (atl_read_all(stream_fd, &request, sizeof request) == (ssize_t)sizeof request) {
        ATL_TRY(read_piece(op, &request, buffer, err));
        if (!atl_write_all(stream_fd, buffer, request.size))
            return atl_fail_for(err, ATL_REASON_STREAM_ENDED, NULL, ATL_FILE_STREAM_ENDED);
    }
    return ATL_OK;
}

static enum atl_code send_chunk(void *context, uint64_t, const void *data, size_t size, struct atl_error *err)
{
    return atl_file_stream_write(context, data, size, err);
}

enum atl_code backup_files_read_snapshot(const struct atl_pbs_place *place, bool is_live, int stream_fd,
                                         struct atl_error *err)
{
    ATL_CLEANUP(read_op_done)
    struct read_op op = {.out = atl_file_stream_new(stream_fd),
                         .references_left = is_live ? ATL_FILE_STREAM_REFERENCES_MAX : 0};
    const struct atl_pbs_restore plain = {
        .name = BACKUP_FILES_PLAIN, .write = send_chunk, .in_order = true, .context = op.out};
    ATL_TRY(atl_pbs_reader_open(place->client, &place->snapshot, place->key, &op.reader, err));
    if (is_live || has_file(&op, BACKUP_FILES_METADATA))
        ATL_TRY(send_entries(&op, err));
    else
        ATL_TRY(atl_pbs_reader_restore(op.reader, &plain, NULL, err));
    ATL_TRY(atl_file_stream_flush(op.out, err));
    return is_live ? answer_requests(&op, stream_fd, err) : ATL_OK;
}

/* --- in place --- */

enum atl_code backup_files_check_snapshot(const struct atl_pbs_place *place, struct atl_error *err)
{
    ATL_CLEANUP(read_op_done) struct read_op op = {0};
    ATL_TRY(atl_pbs_reader_open(place->client, &place->snapshot, place->key, &op.reader, err));
    ATL_TRY(atl_pbs_reader_restore(op.reader, &(struct atl_pbs_restore){.name = BACKUP_FILES_METADATA}, NULL,
                                   err));
    return atl_pbs_reader_restore(op.reader, &(struct atl_pbs_restore){.name = BACKUP_FILES_PAYLOAD}, NULL,
                                  err);
}

struct difference_op {
    int stream_fd;
    struct atl_pbs_view *payload;
    const struct atl_pbs_key *key; /* of the digests */
    uint8_t *buffer;
    uint64_t fetched_bytes;
};

static enum atl_code check_stream(bool is_good, struct atl_error *err)
{
    return is_good ? ATL_OK : atl_fail_for(err, ATL_REASON_STREAM_ENDED, NULL, ATL_FILE_STREAM_ENDED);
}

static enum atl_code offer_chunk(struct difference_op *op, size_t position, struct atl_error *err)
{
    const struct atl_pbs_index *index = atl_pbs_view_index(op->payload);
    const size_t size = atl_pbs_index_length(index, position);
    const struct atl_file_chunk chunk = {.size = (uint32_t)size, .is_last = position + 1 == index->count};
    if (size > ATL_FILE_STREAM_CHUNK_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a chunk of the archive is too large");
    ATL_TRY(check_stream(atl_write_all(op->stream_fd, &chunk, sizeof chunk) &&
                             atl_read_all(op->stream_fd, op->buffer, size) == (ssize_t)size,
                         err));
    const struct atl_pbs_digest digest = atl_pbs_digest_of(op->key, op->buffer, size);
    const uint8_t differs = !atl_pbs_digest_equal(&digest, &index->digests[position]);
    ATL_TRY(check_stream(atl_write_all(op->stream_fd, &differs, 1), err));
    if (!differs)
        return ATL_OK;
    ATL_TRY(atl_pbs_view_read(op->payload, atl_pbs_index_start(index, position), op->buffer, size, err));
    op->fetched_bytes += size;
    return check_stream(atl_write_all(op->stream_fd, op->buffer, size), err);
}

enum atl_code backup_files_send_differences(const struct atl_pbs_place *place, int stream_fd,
                                            struct atl_error *err)
{
    ATL_CLEANUP(read_op_done)
    struct read_op op = {.out = atl_file_stream_new(stream_fd),
                         .references_left = ATL_FILE_STREAM_COMPARED_MAX};
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, ATL_FILE_STREAM_CHUNK_MAX);
    ATL_TRY(atl_pbs_reader_open(place->client, &place->snapshot, place->key, &op.reader, err));
    ATL_TRY(atl_pbs_view_open(op.reader, BACKUP_FILES_PAYLOAD,
                              &(struct atl_pbs_view_options){.cache_chunks = 4}, &op.urgent, err));
    ATL_TRY(send_entries(&op, err));
    ATL_TRY(atl_file_stream_flush(op.out, err));
    ATL_TRY(check_stream(atl_read_all(stream_fd, buffer, 1) == 1, err));

    const struct atl_pbs_file *file =
        atl_pbs_manifest_find(atl_pbs_reader_manifest(op.reader), BACKUP_FILES_PAYLOAD);
    struct difference_op difference = {.stream_fd = stream_fd,
                                       .payload = op.urgent,
                                       .key = file->crypt_mode == ATL_PBS_CRYPT_ENCRYPT ? place->key : NULL,
                                       .buffer = buffer};
    for (size_t i = 0; i < atl_pbs_view_index(op.urgent)->count; i++)
        ATL_TRY(offer_chunk(&difference, i, err));
    (void)printf("contents of files: fetched %" PRIu64 " bytes of %" PRIu64 "\n", difference.fetched_bytes,
                 file->size);
    return ATL_OK;
}
