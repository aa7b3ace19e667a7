/* Reads the snapshot of a container from a backup server. */
#include <stdlib.h>

#include "files.h"

struct read_op {
    struct atl_pbs_reader *reader;
    struct atl_pbs_view *metadata;
    struct atl_pbs_view *payload;
    struct atl_file_stream *out;
};

static void read_op_done(struct read_op *op)
{
    atl_pbs_view_free(op->metadata);
    atl_pbs_view_free(op->payload);
    atl_pbs_reader_free(op->reader);
    free(op->out);
}

static bool has_file(const struct read_op *op, const char *name)
{
    return atl_pbs_manifest_find(atl_pbs_reader_manifest(op->reader), name) != NULL;
}

enum atl_code backup_files_describe_snapshot(const struct atl_pbs_place *place, struct atl_buf *config,
                                             struct atl_buf *firewall, struct atl_error *err)
{
    ATL_CLEANUP(read_op_done) struct read_op op = {0};
    enum atl_code code = atl_pbs_reader_open(place->client, &place->snapshot, place->key, &op.reader, err);
    if (code == ATL_OK && has_file(&op, BACKUP_FILES_CONFIG))
        code = atl_pbs_reader_get_blob(op.reader, BACKUP_FILES_CONFIG, config, err);
    if (code == ATL_OK && has_file(&op, BACKUP_FILES_FIREWALL))
        code = atl_pbs_reader_get_blob(op.reader, BACKUP_FILES_FIREWALL, firewall, err);
    return code;
}

static enum atl_code read_view(void *user, uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    return atl_pbs_view_read(user, offset, bytes, size, err);
}

static struct atl_pxar_source source_of(struct atl_pbs_view *view)
{
    return (struct atl_pxar_source){.read = read_view, .user = view, .size = atl_pbs_view_index(view)->size};
}

static enum atl_code copy_entry(struct atl_pxar_reader *reader, const struct atl_pxar_entry *entry,
                                struct atl_pxar_writer *writer, uint8_t *buffer, struct atl_error *err)
{
    struct atl_pxar_entry copy = *entry;
    copy.is_reference = false;
    enum atl_code code = atl_pxar_add(writer, &copy, err);
    for (uint64_t done = 0; code == ATL_OK && done < entry->size;) {
        size_t size = 0;
        code = atl_pxar_read(reader, buffer, BACKUP_FILES_BUFFER_BYTES, &size, err);
        if (code == ATL_OK)
            code = atl_pxar_write(writer, buffer, size, err);
        done += size;
    }
    return code;
}

/* Joins the two streams of a split archive. */
static enum atl_code send_split(struct read_op *op, struct atl_error *err)
{
    enum atl_code code = atl_pbs_view_open(op->reader, BACKUP_FILES_METADATA, NULL, &op->metadata, err);
    if (code == ATL_OK)
        code = atl_pbs_view_open(op->reader, BACKUP_FILES_PAYLOAD,
                                 &(struct atl_pbs_view_options){.read_ahead = 4}, &op->payload, err);
    if (code != ATL_OK)
        return code;
    const struct atl_pxar_source metadata = source_of(op->metadata);
    const struct atl_pxar_source payload = source_of(op->payload);
    const struct atl_pxar_sink sink = atl_file_stream_sink(op->out);
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = atl_pxar_reader_new(&metadata, &payload);
    ATL_PXAR_WRITER_AT_EXIT struct atl_pxar_writer *writer = atl_pxar_writer_new(&sink, false);
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, BACKUP_FILES_BUFFER_BYTES);
    const struct atl_pxar_entry *entry = NULL;
    while (code == ATL_OK && (code = atl_pxar_next(reader, &entry, err)) == ATL_OK && entry != NULL)
        code = copy_entry(reader, entry, writer, buffer, err);
    return code == ATL_OK ? atl_pxar_finish(writer, err) : code;
}

static enum atl_code send_chunk(void *context, uint64_t offset, const void *data, size_t size,
                                struct atl_error *err)
{
    (void)offset;
    return atl_file_stream_write(context, data, size, err);
}

enum atl_code backup_files_read_snapshot(const struct atl_pbs_place *place, int stream_fd,
                                         struct atl_error *err)
{
    ATL_CLEANUP(read_op_done) struct read_op op = {.out = atl_file_stream_new(stream_fd)};
    const struct atl_pbs_restore plain = {
        .name = BACKUP_FILES_PLAIN, .write = send_chunk, .in_order = true, .context = op.out};
    enum atl_code code = atl_pbs_reader_open(place->client, &place->snapshot, place->key, &op.reader, err);
    if (code == ATL_OK)
        code = has_file(&op, BACKUP_FILES_METADATA) ? send_split(&op, err)
                                                    : atl_pbs_reader_restore(op.reader, &plain, NULL, err);
    return code == ATL_OK ? atl_file_stream_flush(op.out, err) : code;
}
