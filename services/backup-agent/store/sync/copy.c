/* Pulls or pushes one snapshot; see sync.h. */
#include <string.h>

#include "backup/format/digest_map.h"
#include "backup/session.h"
#include "core/store/marks.h"
#include "store/sync/sync.h"

struct transfer {
    struct backup_copy *copy;
    struct atl_pbs_session *session;
    struct backup_writer *writer; /* of a pull */
    struct atl_pbs_upload upload; /* of a push */
    struct atl_pbs_manifest manifest;
    struct atl_pbs_digest_map known; /* chunks that the target has */
    size_t file;                     /* in the manifest */
    struct atl_pbs_index missing;    /* the chunks of this file that the target may lack */
};

static void transfer_done(struct transfer *transfer)
{
    atl_pbs_session_close(transfer->session);
    backup_writer_free(transfer->writer);
    atl_pbs_manifest_done(&transfer->manifest);
    atl_pbs_digest_map_done(&transfer->known);
    atl_pbs_index_done(&transfer->missing);
}

static void count_bytes(struct backup_copy *copy, size_t size)
{
    static const atomic_bool never = false;
    atomic_fetch_add(&copy->transferred_bytes, size);
    atl_pbs_throttle_wait(copy->throttle, size, &never, &never);
}

/* Applies the rules of a verification to the stored chunk. */
static bool is_intact(const struct transfer *transfer, size_t item, struct backup_checker *checker)
{
    const struct backup_store *store = transfer->copy->work->store;
    const struct atl_pbs_digest *digest = &transfer->missing.digests[item];
    bool is_encrypted = transfer->manifest.files[transfer->file].crypt_mode == ATL_PBS_CRYPT_ENCRYPT;
    size_t size = 0;
    return store->driver->read(store->chunks, digest, &checker->blob, NULL) == ATL_OK &&
           backup_chunk_check(checker, digest, &checker->blob, &size, NULL) == ATL_OK &&
           size == (is_encrypted ? 0 : atl_pbs_index_length(&transfer->missing, item));
}

static enum atl_code pull_chunk(void *user, size_t item, struct backup_checker *checker,
                                struct atl_error *err)
{
    struct transfer *transfer = user;
    const struct atl_pbs_digest *digest = &transfer->missing.digests[item];
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    enum atl_code code = transfer->copy->repairs && !is_intact(transfer, item, checker)
                             ? ATL_E_ABSENT
                             : backup_writer_claim_chunk(transfer->writer, digest, err);
    if (code != ATL_E_ABSENT)
        return code;
    code = atl_pbs_session_get_chunk(transfer->session, digest, &blob, err);
    if (code != ATL_OK)
        return code;
    count_bytes(transfer->copy, blob.length);
    return backup_writer_put_chunk(transfer->writer, checker, digest,
                                   atl_pbs_index_length(&transfer->missing, item), &blob, err);
}

static enum atl_code push_chunk(void *user, size_t item, struct backup_checker *checker,
                                struct atl_error *err)
{
    struct transfer *transfer = user;
    const struct backup_store *store = transfer->copy->work->store;
    const struct atl_pbs_digest *digest = &transfer->missing.digests[item];
    ATL_TRY(store->driver->read(store->chunks, digest, &checker->blob, err));
    count_bytes(transfer->copy, checker->blob.length);
    return atl_pbs_upload_chunk(&transfer->upload, digest, atl_pbs_index_length(&transfer->missing, item),
                                &checker->blob, err);
}

static enum atl_code move_chunks(struct transfer *transfer, const struct atl_pbs_index *index,
                                 struct atl_error *err)
{
    const struct backup_copy *copy = transfer->copy;
    enum atl_code code = ATL_OK;
    atl_pbs_index_done(&transfer->missing);
    for (size_t i = 0; code == ATL_OK && i < index->count; i++) {
        if (atl_pbs_digest_map_get(&transfer->known, &index->digests[i]) == 0)
            code = atl_pbs_index_append(&transfer->missing, &index->digests[i],
                                        atl_pbs_index_length(index, i), err);
        atl_pbs_digest_map_set(&transfer->known, &index->digests[i], 1);
    }
    double share = (copy->end - copy->start) / (double)transfer->manifest.file_count;
    const struct backup_parallel parallel = {.count = transfer->missing.count,
                                             .fn = transfer->writer != NULL ? pull_chunk : push_chunk,
                                             .user = transfer,
                                             .what = copy->what,
                                             .start = copy->start + share * (double)transfer->file,
                                             .end = copy->start + share * (double)(transfer->file + 1)};
    return code == ATL_OK ? backup_work_parallel(copy->work, &parallel, err) : code;
}

static enum atl_code pull_file(struct transfer *transfer, struct atl_error *err)
{
    const struct atl_pbs_file *file = &transfer->manifest.files[transfer->file];
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    if (atl_pbs_file_kind_of(file->name) == ATL_PBS_FILE_OTHER)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is neither a blob nor an index", file->name);
    ATL_TRY(atl_pbs_session_get_file(transfer->session, file->name, &bytes, err));
    ATL_TRY(backup_file_check(file, &bytes, &index, err));
    ATL_TRY(move_chunks(transfer, &index, err));
    return backup_writer_put_file(transfer->writer, file->name, &bytes, &index, err);
}

static enum atl_code pull_manifest(struct transfer *transfer, struct atl_error *err)
{
    const struct atl_pbs_snapshot *wanted = &transfer->copy->ref.snapshot;
    const struct atl_pbs_snapshot *found = &transfer->manifest.snapshot;
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(atl_pbs_session_get_file(transfer->session, ATL_PBS_MANIFEST_BLOB, &bytes, err));
    ATL_TRY(atl_pbs_manifest_decode(bytes.data, bytes.length, &transfer->manifest, err));
    if (found->time != wanted->time || strcmp(found->type, wanted->type) != 0 ||
        strcmp(found->id, wanted->id) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest belongs to another snapshot");
    return ATL_OK;
}

enum atl_code backup_copy_pull(struct backup_copy *copy, struct atl_error *err)
{
    ATL_CLEANUP(transfer_done) struct transfer transfer = {.copy = copy};
    ATL_BUF_AT_EXIT struct atl_buf log = {0};
    const struct backup_writer_options options = {.user = copy->owner, .repairs = copy->repairs};
    ATL_TRY(backup_writer_begin(copy->work->store, &copy->ref, &options, &transfer.writer, err));
    ATL_TRY(atl_pbs_session_open(copy->client, ATL_PBS_SESSION_READER, &copy->ref.snapshot, &transfer.session,
                                 err));
    ATL_TRY(pull_manifest(&transfer, err));
    if (copy->repairs)
        ATL_TRY(backup_writer_check_original(transfer.writer, &transfer.manifest, err));
    enum atl_code code = ATL_OK;
    for (; code == ATL_OK && transfer.file < transfer.manifest.file_count; transfer.file++)
        code = pull_file(&transfer, err);
    if (code == ATL_OK && !copy->repairs &&
        atl_pbs_manifest_find(&transfer.manifest, ATL_PBS_LOG_BLOB) == NULL &&
        atl_pbs_session_get_file(transfer.session, ATL_PBS_LOG_BLOB, &log, NULL) == ATL_OK)
        code = backup_writer_put_file(transfer.writer, ATL_PBS_LOG_BLOB, &log, NULL, err);
    return code == ATL_OK ? backup_writer_commit(transfer.writer, &transfer.manifest, err) : code;
}

/* Without a usable previous index, all chunks travel. */
static void learn_previous(struct transfer *transfer, const char *name)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    if (atl_pbs_session_get_previous(transfer->session, name, &bytes, NULL) != ATL_OK ||
        atl_pbs_index_decode(bytes.data, bytes.length, &index, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < index.count; i++)
        atl_pbs_digest_map_set(&transfer->known, &index.digests[i], 1);
}

static enum atl_code push_file(struct transfer *transfer, struct atl_error *err)
{
    const struct atl_pbs_file *file = &transfer->manifest.files[transfer->file];
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    ATL_TRY(backup_snapshot_read(transfer->copy->work->store, &transfer->copy->ref, file->name, &bytes, err));
    ATL_TRY(backup_file_check(file, &bytes, &index, err));
    if (atl_pbs_file_kind_of(file->name) == ATL_PBS_FILE_BLOB)
        return atl_pbs_session_put_blob(transfer->session, file->name, &bytes, err);
    learn_previous(transfer, file->name);
    ATL_TRY(atl_pbs_upload_open(transfer->session, file->name, index.size, NULL, &transfer->upload, err));
    ATL_TRY(move_chunks(transfer, &index, err));
    return atl_pbs_upload_close(&transfer->upload, &index, NULL, err);
}

enum atl_code backup_copy_push(struct backup_copy *copy, struct atl_error *err)
{
    const struct backup_store *store = copy->work->store;
    ATL_CLEANUP(transfer_done) struct transfer transfer = {.copy = copy};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_CLOSE_AT_EXIT int snapshot_fd = -1;
    ATL_TRY(backup_snapshot_hold(store, &copy->ref, &snapshot_fd, err));
    ATL_TRY(backup_snapshot_read_manifest(store, &copy->ref, &transfer.manifest, err));
    ATL_TRY(atl_pbs_session_open(copy->client, ATL_PBS_SESSION_BACKUP, &copy->ref.snapshot, &transfer.session,
                                 err));
    enum atl_code code = ATL_OK;
    for (; code == ATL_OK && transfer.file < transfer.manifest.file_count; transfer.file++)
        code = push_file(&transfer, err);
    if (code == ATL_OK && atl_pbs_manifest_find(&transfer.manifest, ATL_PBS_LOG_BLOB) == NULL &&
        backup_snapshot_read(store, &copy->ref, ATL_PBS_LOG_BLOB, &bytes, NULL) == ATL_OK)
        code = atl_pbs_session_put_blob(transfer.session, ATL_PBS_LOG_BLOB, &bytes, err);
    if (code != ATL_OK)
        return code;
    backup_marks_set_verified(&transfer.manifest, NULL, NULL);
    ATL_TRY(atl_pbs_manifest_encode(&transfer.manifest, &bytes, err));
    ATL_TRY(atl_pbs_session_put_blob(transfer.session, ATL_PBS_MANIFEST_BLOB, &bytes, err));
    return atl_pbs_session_finish(transfer.session, err);
}
