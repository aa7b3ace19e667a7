/* Opens a snapshot, and reads and checks its manifest, files and chunks. */
#include <stdlib.h>
#include <string.h>

#include "backup/fetch.h"

static enum atl_code get_session_file(void *context, const char *name, struct atl_buf *bytes,
                                      struct atl_error *err)
{
    return atl_pbs_session_get_file(context, name, bytes, err);
}

static enum atl_code get_session_chunk(void *context, const struct atl_pbs_digest *digest,
                                       struct atl_buf *bytes, struct atl_error *err)
{
    return atl_pbs_session_get_chunk(context, digest, bytes, err);
}

static bool locate_session_chunks(void *context, const struct atl_pbs_digest *digests, size_t count,
                                  uint64_t *ret_places)
{
    return atl_pbs_session_locate(context, digests, count, ret_places);
}

static void close_session(void *context)
{
    atl_pbs_session_close(context);
}

enum atl_code atl_pbs_reader_open(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                  const struct atl_pbs_key *key, struct atl_pbs_reader **ret_reader,
                                  struct atl_error *err)
{
    struct atl_pbs_session *session = NULL;
    ATL_TRY(atl_pbs_session_open(client, ATL_PBS_SESSION_READER, snapshot, &session, err));
    struct atl_pbs_source source = {get_session_file, get_session_chunk, close_session, session,
                                    locate_session_chunks};
    return atl_pbs_reader_open_source(&source, snapshot, key, ret_reader, err);
}

/* The signature covers the name, so that a store cannot pass one snapshot off as another. */
static enum atl_code check_name(const struct atl_pbs_reader *reader, const struct atl_pbs_snapshot *snapshot,
                                struct atl_error *err)
{
    char wanted[ATL_PBS_SNAPSHOT_TEXT_SIZE], stated[ATL_PBS_SNAPSHOT_TEXT_SIZE];
    atl_pbs_snapshot_to_text(snapshot, wanted);
    atl_pbs_snapshot_to_text(&reader->manifest.snapshot, stated);
    if (reader->manifest.is_signed && strcmp(wanted, stated) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the snapshot %s has the manifest of %s", wanted, stated);
    return ATL_OK;
}

enum atl_code atl_pbs_reader_open_source(const struct atl_pbs_source *source,
                                         const struct atl_pbs_snapshot *snapshot,
                                         const struct atl_pbs_key *key, struct atl_pbs_reader **ret_reader,
                                         struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_pbs_reader *reader = atl_new0(struct atl_pbs_reader);
    reader->source = *source;
    if (key) {
        reader->key_value = *key;
        reader->key = &reader->key_value;
    }
    enum atl_code code = source->get_file(source->context, ATL_PBS_MANIFEST_BLOB, &bytes, err);
    if (code == ATL_OK)
        code = atl_pbs_manifest_decode(bytes.data, bytes.length, &reader->manifest, err);
    if (code == ATL_OK)
        code = atl_pbs_manifest_verify(&reader->manifest, key, err);
    if (code == ATL_OK)
        code = check_name(reader, snapshot, err);
    if (code == ATL_OK)
        *ret_reader = reader;
    else
        atl_pbs_reader_free(reader);
    return code;
}

void atl_pbs_reader_free(struct atl_pbs_reader *reader)
{
    if (!reader)
        return;
    if (reader->source.close)
        reader->source.close(reader->source.context);
    atl_pbs_manifest_done(&reader->manifest);
    atl_pbs_key_done(&reader->key_value);
    free(reader);
}

const struct atl_pbs_manifest *atl_pbs_reader_manifest(const struct atl_pbs_reader *reader)
{
    return &reader->manifest;
}

static enum atl_code decode_blob(const struct atl_pbs_reader *reader, const struct atl_pbs_file *file,
                                 const struct atl_buf *bytes, struct atl_buf *data, struct atl_error *err)
{
    struct atl_pbs_digest csum = atl_pbs_digest_of(NULL, bytes->data, bytes->length);
    if (file && (file->size != bytes->length || !atl_pbs_digest_equal(&csum, &file->csum)))
        return atl_fail(err, ATL_E_INVALID, NULL, "the blob does not match the manifest");
    struct atl_pbs_codec *codec = atl_pbs_codec_new(reader->key);
    enum atl_code code = atl_pbs_blob_decode(codec, bytes->data, bytes->length, data, err);
    atl_pbs_codec_free(codec);
    return code;
}

enum atl_code atl_pbs_reader_get_blob(struct atl_pbs_reader *reader, const char *name, struct atl_buf *data,
                                      struct atl_error *err)
{
    const struct atl_pbs_file *file = atl_pbs_manifest_find(&reader->manifest, name);
    bool unlisted = strcmp(name, ATL_PBS_LOG_BLOB) == 0 || strcmp(name, ATL_PBS_MANIFEST_BLOB) == 0;
    if ((!file && !unlisted) || atl_pbs_file_kind_of(name) != ATL_PBS_FILE_BLOB)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the backup has no file %s", name);
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_error cause = {0};
    enum atl_code code = reader->source.get_file(reader->source.context, name, &bytes, &cause);
    if (code == ATL_E_ABSENT && file) /* callers take ABSENT for a file that was never there */
        code = ATL_E_INVALID;
    if (code == ATL_OK)
        code = decode_blob(reader, file, &bytes, data, &cause);
    return code == ATL_OK ? ATL_OK : atl_fail(err, code, NULL, "cannot read %s: %s", name, cause.text);
}

enum atl_code atl_pbs_reader_get_index(struct atl_pbs_reader *reader, const char *name,
                                       struct atl_pbs_index *ret_index, struct atl_error *err)
{
    const struct atl_pbs_file *file = atl_pbs_manifest_find(&reader->manifest, name);
    if (!file || atl_pbs_file_kind_of(name) == ATL_PBS_FILE_BLOB)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the backup has no index %s", name);
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_error cause = {0};
    enum atl_code code = reader->source.get_file(reader->source.context, name, &bytes, &cause);
    if (code == ATL_E_ABSENT)
        code = ATL_E_INVALID;
    if (code == ATL_OK)
        code = atl_pbs_index_decode_file(file, &bytes, ret_index, &cause);
    return code == ATL_OK ? ATL_OK : atl_fail(err, code, NULL, "cannot read %s: %s", name, cause.text);
}

enum atl_code atl_pbs_archive_init(struct atl_pbs_archive *archive, struct atl_pbs_reader *reader,
                                   const char *name, struct atl_error *err)
{
    const struct atl_pbs_file *file = atl_pbs_manifest_find(&reader->manifest, name);
    *archive = (struct atl_pbs_archive){.reader = reader, .file = file};
    const struct atl_pbs_index *index = &archive->index;
    ATL_TRY(atl_pbs_reader_get_index(reader, name, &archive->index, err));
    if (!file || !index->fixed || index->count == 0)
        return ATL_OK;
    const struct atl_pbs_key *key = file->crypt_mode == ATL_PBS_CRYPT_ENCRYPT ? reader->key : NULL;
    size_t size = atl_pbs_index_length(index, 0), last_size = atl_pbs_index_length(index, index->count - 1);
    ATL_FREE_AT_EXIT void *zeros = atl_alloc0(size);
    archive->zero_digest = atl_pbs_digest_of(key, zeros, size);
    archive->last_zero_digest =
        last_size == size ? archive->zero_digest : atl_pbs_digest_of(key, zeros, last_size);
    return ATL_OK;
}

bool atl_pbs_archive_is_hole(const struct atl_pbs_archive *archive, size_t position)
{
    const struct atl_pbs_index *index = &archive->index;
    return index->fixed && atl_pbs_digest_equal(&index->digests[position], position + 1 < index->count
                                                                               ? &archive->zero_digest
                                                                               : &archive->last_zero_digest);
}

static enum atl_code fail_chunk(const struct atl_pbs_archive *archive, size_t position, enum atl_code code,
                                const char *cause, struct atl_error *err)
{
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(&archive->index.digests[position], text);
    return atl_fail(err, code == ATL_E_ABSENT ? ATL_E_INVALID : code, NULL, "cannot read chunk %s of %s: %s",
                    text, archive->file->name, cause);
}

enum atl_code atl_pbs_archive_fetch_unchecked(const struct atl_pbs_archive *archive, size_t position,
                                              struct atl_pbs_packer *packer, struct atl_buf *data,
                                              const struct atl_pbs_key **ret_key, struct atl_error *err)
{
    const struct atl_pbs_reader *reader = archive->reader;
    const struct atl_pbs_digest *digest = &archive->index.digests[position];
    size_t size = atl_pbs_index_length(&archive->index, position);
    if (!packer->codec)
        packer->codec = atl_pbs_codec_new(reader->key);
    struct atl_error cause = {0};
    bool encrypted = false;
    atl_buf_reset(data);
    enum atl_code code = reader->source.get_chunk(reader->source.context, digest, &packer->blob, &cause);
    if (code == ATL_OK)
        code = atl_pbs_chunk_decode(packer->codec, packer->blob.data, packer->blob.length,
                                    atl_buf_reserve(data, size), size, &encrypted, &cause);
    if (code != ATL_OK)
        return fail_chunk(archive, position, code, cause.text, err);
    data->length = size;
    *ret_key = encrypted ? reader->key : NULL;
    return ATL_OK;
}

enum atl_code atl_pbs_archive_check(const struct atl_pbs_archive *archive, size_t position,
                                    const struct atl_pbs_digest *actual, struct atl_error *err)
{
    if (atl_pbs_digest_equal(actual, &archive->index.digests[position]))
        return ATL_OK;
    return fail_chunk(archive, position, ATL_E_INVALID, "the data of the chunk does not match its digest",
                      err);
}

enum atl_code atl_pbs_archive_fetch(const struct atl_pbs_archive *archive, size_t position,
                                    struct atl_pbs_packer *packer, struct atl_buf *data,
                                    struct atl_error *err)
{
    const struct atl_pbs_key *key = NULL;
    ATL_TRY(atl_pbs_archive_fetch_unchecked(archive, position, packer, data, &key, err));
    const struct atl_pbs_digest actual = atl_pbs_digest_of(key, data->data, data->length);
    return atl_pbs_archive_check(archive, position, &actual, err);
}
