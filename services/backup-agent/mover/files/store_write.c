/* Writes the stream of a container's files to a backup server, as a plain or a split pxar archive. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/format/catalog.h"
#include "files.h"

enum { ARCHIVE, PAYLOAD, STAMPS, CATALOG, STREAMS };
constexpr int SMALL_CHUNK_BYTES = 512 << 10;

struct write_op {
    struct atl_pbs_backup *backup;
    struct atl_pbs_stream *streams[STREAMS]; /* NULL: the snapshot does not have this one */
    struct backup_files_reuse reuse;
    struct atl_file_stream *in;
    struct atl_pxar_reader *reader;
    struct atl_pxar_writer *writer;
    struct atl_catalog *catalog;
    uint64_t payload_size;
    uint8_t *buffer;
};

static void write_op_done(struct write_op *op)
{
    atl_catalog_free(&op->catalog);
    atl_pxar_writer_free(&op->writer);
    atl_pxar_reader_free(&op->reader);
    backup_files_reuse_done(&op->reuse);
    for (size_t i = 0; i < STREAMS; i++)
        atl_pbs_stream_free(op->streams[i]);
    atl_pbs_backup_free(op->backup);
    free(op->in);
    free(op->buffer);
}

static enum atl_code write_stream(void *user, const void *bytes, size_t size, struct atl_error *err)
{
    return atl_pbs_stream_write(user, bytes, size, err);
}

static enum atl_code open_streams(struct write_op *op, const char *mode, struct atl_error *err)
{
    const bool is_split = strcmp(mode, "legacy") != 0;
    const char *const names[STREAMS] = {[ARCHIVE] = is_split ? BACKUP_FILES_METADATA : BACKUP_FILES_PLAIN,
                                        [PAYLOAD] = is_split ? BACKUP_FILES_PAYLOAD : NULL,
                                        [STAMPS] = strcmp(mode, "metadata") == 0 ? BACKUP_FILES_STAMPS : NULL,
                                        [CATALOG] = is_split ? NULL : BACKUP_FILES_CATALOG};
    for (size_t i = 0; i < STREAMS; i++) {
        const bool has_contents = i == (is_split ? PAYLOAD : ARCHIVE);
        const struct atl_pbs_stream_options options = {
            .name = names[i], .average_chunk_bytes = has_contents ? 0 : SMALL_CHUNK_BYTES};
        if (names[i] != NULL)
            ATL_TRY(atl_pbs_stream_open(op->backup, &options, &op->streams[i], err));
    }
    op->writer = atl_pxar_writer_new(&(struct atl_pxar_sink){write_stream, op->streams[ARCHIVE]}, is_split);
    if (!is_split)
        op->catalog =
            atl_catalog_new(&(struct atl_pxar_sink){write_stream, op->streams[CATALOG]}, BACKUP_FILES_PLAIN);
    return ATL_OK;
}

/* --- the payload stream --- */

static enum atl_code add_header(struct write_op *op, enum atl_pxar_payload kind, uint64_t size,
                                struct atl_error *err)
{
    uint8_t header[ATL_PXAR_HEADER_SIZE];
    atl_pxar_payload_header(kind, size, header);
    ATL_TRY(backup_files_reuse_flush(&op->reuse, op->streams[PAYLOAD], err));
    return atl_pbs_stream_write(op->streams[PAYLOAD], header, sizeof header, err);
}

/* The marks come from the previous stream too, so that its first and last chunks can stay whole. */
static enum atl_code add_mark(struct write_op *op, enum atl_pxar_payload kind, struct atl_error *err)
{
    const struct atl_pbs_index *previous = op->reuse.index;
    op->payload_size += ATL_PXAR_HEADER_SIZE;
    if (op->streams[PAYLOAD] == NULL)
        return ATL_OK;
    if (previous == NULL)
        return add_header(op, kind, 0, err);
    const uint64_t offset = kind == ATL_PXAR_PAYLOAD_END ? previous->size - ATL_PXAR_HEADER_SIZE : 0;
    return backup_files_reuse_add(&op->reuse, op->streams[PAYLOAD], offset, ATL_PXAR_HEADER_SIZE, err);
}

static enum atl_code add_stamp(struct write_op *op, struct atl_key stamp, uint64_t offset,
                               struct atl_error *err)
{
    uint8_t record[ATL_KEY_RECORD_SIZE];
    atl_key_record_encode(stamp, offset, record);
    return op->streams[STAMPS] != NULL ? atl_pbs_stream_write(op->streams[STAMPS], record, sizeof record, err)
                                       : ATL_OK;
}

/* --- entries --- */

static enum atl_code add_content(struct write_op *op, const struct atl_pxar_entry *entry,
                                 struct atl_error *err)
{
    struct atl_pbs_stream *payload = op->streams[PAYLOAD];
    op->payload_size += ATL_PXAR_HEADER_SIZE + entry->size;
    if (entry->is_reference)
        return backup_files_reuse_add(&op->reuse, payload, entry->payload_offset,
                                      ATL_PXAR_HEADER_SIZE + entry->size, err);
    if (payload != NULL)
        ATL_TRY(add_header(op, ATL_PXAR_PAYLOAD_FILE, entry->size, err));
    enum atl_code code = ATL_OK;
    for (uint64_t done = 0; code == ATL_OK && done < entry->size;) {
        size_t size = 0;
        code = atl_pxar_read(op->reader, op->buffer, BACKUP_FILES_BUFFER_BYTES, &size, err);
        if (code == ATL_OK)
            code = payload != NULL ? atl_pbs_stream_write(payload, op->buffer, size, err)
                                   : atl_pxar_write(op->writer, op->buffer, size, err);
        done += size;
    }
    return code;
}

static enum atl_code add_entry(struct write_op *op, const struct atl_pxar_entry *entry, struct atl_error *err)
{
    struct atl_pxar_entry stored = *entry;
    stored.stamp = (struct atl_key){0};
    stored.is_reference = op->streams[PAYLOAD] != NULL;
    stored.payload_offset = op->payload_size;
    ATL_TRY(atl_pxar_add(op->writer, &stored, err));
    if (op->catalog != NULL)
        ATL_TRY(atl_catalog_add(op->catalog, &stored, err));
    if (entry->kind != ATL_PXAR_FILE)
        return ATL_OK;
    if (atl_key_is_set(entry->stamp))
        ATL_TRY(add_stamp(op, entry->stamp, op->payload_size, err));
    return add_content(op, entry, err);
}

static enum atl_code add_entries(struct write_op *op, struct atl_error *err)
{
    const struct atl_pxar_source source = atl_file_stream_source(op->in);
    const struct atl_pxar_entry *entry = NULL;
    op->reader = atl_pxar_reader_new(&source, NULL);
    enum atl_code code = add_mark(op, ATL_PXAR_PAYLOAD_START, err);
    while (code == ATL_OK && (code = atl_pxar_next(op->reader, &entry, err)) == ATL_OK && entry != NULL)
        code = add_entry(op, entry, err);
    if (code == ATL_OK)
        code = add_mark(op, ATL_PXAR_PAYLOAD_END, err);
    if (code == ATL_OK)
        code = backup_files_reuse_flush(&op->reuse, op->streams[PAYLOAD], err);
    if (code == ATL_OK)
        code = add_stamp(op, (struct atl_key){0}, 0, err);
    if (code == ATL_OK && op->catalog != NULL)
        code = atl_catalog_finish(op->catalog, err);
    return code == ATL_OK ? atl_pxar_finish(op->writer, err) : code;
}

static enum atl_code finish_snapshot(struct write_op *op, const Atoll__Backup__V1__FilesContents *contents,
                                     struct atl_error *err)
{
    uint64_t sent_bytes = 0;
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < STREAMS; i++) {
        struct atl_pbs_written written = {0};
        code = op->streams[i] != NULL ? atl_pbs_stream_finish(op->streams[i], &written, err) : ATL_OK;
        sent_bytes += written.progress.transferred_bytes;
    }
    atl_pbs_backup_note_identity(op->backup, contents->config);
    if (code == ATL_OK)
        code = atl_pbs_backup_add_blob(op->backup, BACKUP_FILES_CONFIG, contents->config,
                                       strlen(contents->config), err);
    if (code == ATL_OK && contents->firewall != NULL)
        code = atl_pbs_backup_add_blob(op->backup, BACKUP_FILES_FIREWALL, contents->firewall,
                                       strlen(contents->firewall), err);
    if (code == ATL_OK)
        code = atl_pbs_backup_finish(op->backup, err);
    if (code == ATL_OK)
        (void)printf("uploaded %" PRIu64 " bytes\n", sent_bytes);
    return code;
}

enum atl_code backup_files_write_snapshot(const Atoll__Backup__V1__FilesJob *job,
                                          const struct atl_pbs_place *place, int stream_fd, bool *has_reused,
                                          struct atl_error *err)
{
    ATL_CLEANUP(write_op_done)
    struct write_op op = {.in = atl_file_stream_new(stream_fd),
                          .buffer = atl_realloc(NULL, BACKUP_FILES_BUFFER_BYTES)};
    const struct atl_pbs_backup_options options = {.key = place->key,
                                                   .master_pubkey = job->place->repository->master_pubkey,
                                                   .sends_all = job->read_all};
    if (job->contents == NULL || job->contents->config == NULL || job->change_detection == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the job is incomplete");
    enum atl_code code = atl_pbs_backup_begin(place->client, &place->snapshot, &options, &op.backup, err);
    if (code == ATL_OK)
        code = open_streams(&op, job->change_detection, err);
    if (code == ATL_OK && op.streams[STAMPS] != NULL && !job->read_all)
        backup_files_reuse_init(&op.reuse, place, op.backup);
    *has_reused = op.reuse.index != NULL;
    if (code == ATL_OK)
        code = backup_files_reuse_send(&op.reuse, stream_fd, err);
    if (code == ATL_OK)
        code = add_entries(&op, err);
    return code == ATL_OK ? finish_snapshot(&op, job->contents, err) : code;
}
