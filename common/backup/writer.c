/* One backup: its session, its manifest, the previous snapshot and the chunks that the server has. */
#include <stdlib.h>
#include <string.h>

#include "backup/format/members.h"
#include "backup/master.h"
#include "backup/writer_state.h"
#include "io/random.h"
#include "pure/codec/guest_identity.h"

enum { CHUNK_UPLOADING = 1, CHUNK_STORED };

/* Some servers offer only indexes as previous files. A reader session then gets the manifest. */
static enum atl_code download_previous_manifest(struct atl_pbs_backup *backup, struct atl_pbs_client *client,
                                                struct atl_buf *bytes)
{
    struct atl_pbs_request request = {.method = "GET", .path = "/previous_backup_time"};
    enum atl_code code = atl_pbs_session_request(backup->session, &request, bytes, NULL);
    ATL_PBS_JSON_AT_EXIT struct json_object *answer = atl_pbs_json_parse(bytes->data, bytes->length);
    struct atl_pbs_snapshot snapshot = backup->manifest.snapshot;
    snapshot.time = atl_pbs_json_get_count(answer, "data");
    if (code == ATL_OK && snapshot.time < 0)
        return ATL_E_ABSENT;
    code = atl_pbs_session_get_previous(backup->session, ATL_PBS_MANIFEST_BLOB, bytes, NULL);
    if (code != ATL_E_ABSENT || snapshot.time < 0)
        return code;
    struct atl_pbs_session *reader = NULL;
    code = atl_pbs_session_open(client, ATL_PBS_SESSION_READER, &snapshot, &reader, NULL);
    if (code == ATL_OK)
        code = atl_pbs_session_get_file(reader, ATL_PBS_MANIFEST_BLOB, bytes, NULL);
    atl_pbs_session_close(reader);
    return code;
}

/* Without a usable previous snapshot, the backup is a full one. */
static void load_previous(struct atl_pbs_backup *backup, struct atl_pbs_client *client)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_pbs_manifest *previous = &backup->previous;
    const struct atl_pbs_snapshot *snapshot = &backup->manifest.snapshot;
    if (download_previous_manifest(backup, client, &bytes) != ATL_OK ||
        atl_pbs_manifest_decode(bytes.data, bytes.length, previous, NULL) != ATL_OK)
        return;
    if (previous->is_signed != (backup->key != NULL) ||
        strcmp(previous->snapshot.type, snapshot->type) != 0 ||
        strcmp(previous->snapshot.id, snapshot->id) != 0 ||
        atl_pbs_manifest_verify(previous, backup->key, NULL) != ATL_OK)
        atl_pbs_manifest_done(previous);
    backup->previous_indexes = atl_alloc0((previous->file_count + 1) * sizeof *backup->previous_indexes);
}

static enum atl_code add_file(struct atl_pbs_backup *backup, const char *name, uint64_t size,
                              const struct atl_pbs_digest *csum, struct atl_error *err)
{
    struct atl_pbs_file file = {.size = size, .csum = *csum};
    file.crypt_mode = backup->key ? ATL_PBS_CRYPT_ENCRYPT : ATL_PBS_CRYPT_NONE;
    atl_copy(file.name, sizeof file.name, name);
    pthread_mutex_lock(&backup->state.lock);
    enum atl_code code = atl_pbs_manifest_add(&backup->manifest, &file, err);
    pthread_mutex_unlock(&backup->state.lock);
    return code;
}

static void encode_blob(struct atl_pbs_packer *packer, const struct atl_pbs_key *key, const void *data,
                        size_t size)
{
    uint8_t iv[ATL_PBS_IV_BYTES];
    atl_random_bytes_or_abort(iv, sizeof iv);
    if (!packer->codec)
        packer->codec = atl_pbs_codec_new(key);
    atl_pbs_blob_encode(packer->codec, data, size, true, key ? iv : NULL, &packer->blob);
}

static enum atl_code put_blob(struct atl_pbs_backup *backup, const struct atl_pbs_key *key, const char *name,
                              const void *data, size_t size, struct atl_error *err)
{
    ATL_CLEANUP(atl_pbs_packer_done) struct atl_pbs_packer packer = {0};
    encode_blob(&packer, key, data, size);
    enum atl_code code = atl_pbs_session_put_blob(backup->session, name, &packer.blob, err);
    struct atl_pbs_digest csum = atl_pbs_digest_of(NULL, packer.blob.data, packer.blob.length);
    return code == ATL_OK ? add_file(backup, name, packer.blob.length, &csum, err) : code;
}

enum atl_code atl_pbs_backup_begin(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                   const struct atl_pbs_backup_options *options,
                                   struct atl_pbs_backup **ret_backup, struct atl_error *err)
{
    static const struct atl_pbs_backup_options defaults = {0};
    ATL_BUF_AT_EXIT struct atl_buf sealed = {0};
    options = options ? options : &defaults;
    if (options->key && options->master_pubkey)
        ATL_TRY(atl_pbs_master_seal(options->master_pubkey, options->key, &sealed, err));
    struct atl_pbs_backup *backup = atl_new0(struct atl_pbs_backup);
    if (options->key) {
        backup->key_value = *options->key;
        backup->key = &backup->key_value;
    }
    backup->threads = options->threads;
    backup->throttle.bytes_per_second = options->limit_bytes_per_second;
    atl_pbs_transfer_init(&backup->state, NULL, NULL);
    atl_pbs_manifest_init(&backup->manifest, snapshot);
    enum atl_code code =
        atl_pbs_session_open(client, ATL_PBS_SESSION_BACKUP, snapshot, &backup->session, err);
    if (code == ATL_OK && sealed.length > 0)
        code = put_blob(backup, NULL, ATL_PBS_MASTER_BLOB, sealed.data, sealed.length, err);
    if (code != ATL_OK) {
        atl_pbs_backup_free(backup);
        return code;
    }
    if (!options->sends_all)
        load_previous(backup, client);
    *ret_backup = backup;
    return ATL_OK;
}

enum atl_code atl_pbs_backup_finish(struct atl_pbs_backup *backup, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    if (backup->key)
        atl_pbs_manifest_sign(&backup->manifest, backup->key);
    ATL_TRY(atl_pbs_transfer_check(&backup->state, err));
    ATL_TRY(atl_pbs_manifest_encode(&backup->manifest, &blob, err));
    ATL_TRY(atl_pbs_session_put_blob(backup->session, ATL_PBS_MANIFEST_BLOB, &blob, err));
    return atl_pbs_session_finish(backup->session, err);
}

enum atl_code atl_pbs_backup_fail(struct atl_pbs_backup *backup, enum atl_code code, struct atl_error *error)
{
    atl_pbs_transfer_fail(&backup->state, code, error);
    atl_pbs_session_cancel(backup->session);
    return atl_pbs_transfer_check(&backup->state, error);
}

void atl_pbs_backup_cancel(struct atl_pbs_backup *backup)
{
    (void)atl_pbs_backup_fail(backup, ATL_E_CANCELLED,
                              &(struct atl_error){.text = "the backup was cancelled"});
}

void atl_pbs_backup_free(struct atl_pbs_backup *backup)
{
    if (!backup)
        return;
    atl_pbs_session_close(backup->session);
    for (size_t i = 0; i < backup->previous.file_count; i++)
        atl_pbs_index_done(&backup->previous_indexes[i]);
    free(backup->previous_indexes);
    atl_pbs_manifest_done(&backup->previous);
    atl_pbs_manifest_done(&backup->manifest);
    atl_pbs_digest_map_done(&backup->known);
    atl_pbs_transfer_done(&backup->state);
    atl_pbs_key_done(&backup->key_value);
    free(backup);
}

void atl_pbs_backup_note_identity(struct atl_pbs_backup *backup, const char *config)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *identity = config != NULL ? atl_guest_identity_read(config, strlen(config), 0, &arena) : NULL;
    if (identity != NULL)
        atl_pbs_json_set_text(backup->manifest.unprotected, ATL_PBS_IDENTITY, identity);
}

const struct atl_pbs_manifest *atl_pbs_backup_previous(const struct atl_pbs_backup *backup)
{
    return backup->previous.json ? &backup->previous : NULL;
}

static enum atl_code download_previous_index(struct atl_pbs_backup *backup, const struct atl_pbs_file *file,
                                             struct atl_pbs_index *slot, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    ATL_TRY(atl_pbs_session_get_previous(backup->session, file->name, &bytes, err));
    if (atl_pbs_index_decode_file(file, &bytes, &index, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the previous index %s is damaged", file->name);
    pthread_mutex_lock(&backup->state.lock);
    for (size_t i = 0; i < index.count; i++)
        atl_pbs_digest_map_set(&backup->known, &index.digests[i], CHUNK_STORED);
    if (!slot->digests) {
        *slot = index;
        index = (struct atl_pbs_index){0};
    }
    pthread_mutex_unlock(&backup->state.lock);
    return ATL_OK;
}

enum atl_code atl_pbs_backup_previous_index(struct atl_pbs_backup *backup, const char *name,
                                            const struct atl_pbs_index **ret_index, struct atl_error *err)
{
    const struct atl_pbs_file *file = atl_pbs_manifest_find(&backup->previous, name);
    if (!file || (file->crypt_mode == ATL_PBS_CRYPT_ENCRYPT) != (backup->key != NULL))
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s has no previous backup with the same key", name);
    struct atl_pbs_index *slot = &backup->previous_indexes[file - backup->previous.files];
    pthread_mutex_lock(&backup->state.lock);
    bool loaded = slot->digests != NULL;
    pthread_mutex_unlock(&backup->state.lock);
    if (!loaded)
        ATL_TRY(download_previous_index(backup, file, slot, err));
    *ret_index = slot;
    return ATL_OK;
}

enum atl_code atl_pbs_backup_add_blob(struct atl_pbs_backup *backup, const char *name, const void *data,
                                      size_t size, struct atl_error *err)
{
    if (atl_pbs_file_kind_of(name) != ATL_PBS_FILE_BLOB)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not the name of a blob", name);
    if (size > ATL_PBS_DATA_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s is larger than 16 MiB", name);
    return put_blob(backup, backup->key, name, data, size, err);
}

enum atl_code atl_pbs_backup_add_index(struct atl_pbs_backup *backup, const char *name,
                                       const struct atl_pbs_index *index, struct atl_pbs_digest *ret_csum,
                                       struct atl_error *err)
{
    *ret_csum = atl_pbs_index_csum(index);
    return add_file(backup, name, index->size, ret_csum, err);
}

/* Returns true if the caller must upload the chunk. Waits while another thread uploads it. */
static bool claim_chunk(struct atl_pbs_backup *backup, const struct atl_pbs_digest *digest)
{
    pthread_mutex_lock(&backup->state.lock);
    while (atl_pbs_digest_map_get(&backup->known, digest) == CHUNK_UPLOADING && !backup->state.failed)
        pthread_cond_wait(&backup->state.changed, &backup->state.lock);
    bool claimed = atl_pbs_digest_map_get(&backup->known, digest) == 0;
    if (claimed)
        atl_pbs_digest_map_set(&backup->known, digest, CHUNK_UPLOADING);
    pthread_mutex_unlock(&backup->state.lock);
    return claimed;
}

enum atl_code atl_pbs_backup_put_chunk(struct atl_pbs_backup *backup, const struct atl_pbs_upload *upload,
                                       struct atl_pbs_packer *packer, const struct atl_buf *data,
                                       const struct atl_pbs_digest *digest, struct atl_error *err)
{
    atl_buf_reset(&packer->blob);
    if (!claim_chunk(backup, digest))
        return atl_pbs_transfer_check(&backup->state, err);
    encode_blob(packer, backup->key, data->data, data->length);
    enum atl_code code = atl_pbs_upload_chunk(upload, digest, data->length, &packer->blob, err);
    if (code != ATL_OK)
        return atl_pbs_backup_fail(backup, code, err);
    pthread_mutex_lock(&backup->state.lock);
    atl_pbs_digest_map_set(&backup->known, digest, CHUNK_STORED);
    pthread_cond_broadcast(&backup->state.changed);
    pthread_mutex_unlock(&backup->state.lock);
    return ATL_OK;
}
