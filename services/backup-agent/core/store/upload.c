/* The rules of a backup session; see upload.h. */
#include "core/store/upload.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "backup/format/blob.h"
#include "pure/base/array.h"

constexpr int ENTRIES_MAX = 2 * ATL_PBS_INDEX_COUNT_MAX;

void backup_upload_done(struct backup_upload *upload)
{
    for (size_t i = 0; i < BACKUP_OPEN_INDEXES_MAX; i++) {
        if (upload->open[i] != NULL)
            atl_pbs_index_done(&upload->open[i]->index);
        free(upload->open[i]);
    }
    atl_pbs_digest_map_done(&upload->known);
    free(upload->files);
    *upload = (struct backup_upload){0};
}

void backup_upload_know_index(struct backup_upload *upload, const struct atl_pbs_index *index)
{
    for (size_t i = 0; i < index->count; i++)
        atl_pbs_digest_map_set(&upload->known, &index->digests[i], (uint32_t)atl_pbs_index_length(index, i));
}

static const struct atl_pbs_file *find_file(const struct backup_upload *upload, const char *name)
{
    return ATL_FIND(upload->files, upload->file_count, name, name);
}

static enum atl_code check_name(const struct backup_upload *upload, const char *name,
                                enum atl_pbs_file_kind kind, struct atl_error *err)
{
    if (atl_pbs_file_kind_of(name) != kind)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid name for this kind of file", name);
    bool taken = find_file(upload, name) != NULL;
    for (size_t i = 0; i < BACKUP_OPEN_INDEXES_MAX; i++)
        taken = taken || (upload->open[i] != NULL && strcmp(upload->open[i]->name, name) == 0);
    if (taken)
        return atl_fail(err, ATL_E_INVALID, NULL, "the snapshot already has a file '%s'", name);
    if (upload->name_count >= ATL_PBS_FILES_MAX + 2) /* the manifest lists neither itself nor the log */
        return atl_fail(err, ATL_E_LIMIT, NULL, "a snapshot has at most %d files", ATL_PBS_FILES_MAX);
    return ATL_OK;
}

static void add_file(struct backup_upload *upload, const char *name, uint64_t size,
                     const struct atl_pbs_digest *csum)
{
    upload->files = atl_realloc(upload->files, (upload->file_count + 1) * sizeof *upload->files);
    struct atl_pbs_file *file = &upload->files[upload->file_count++];
    *file = (struct atl_pbs_file){.size = size, .csum = *csum};
    (void)atl_copy(file->name, sizeof file->name, name); /* checked by check_name() */
}

static enum atl_code count_entries(struct backup_upload *upload, uint64_t count, struct atl_error *err)
{
    if (count > ENTRIES_MAX - upload->entry_count)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a snapshot has at most %d chunks", ENTRIES_MAX);
    upload->entry_count += count;
    return ATL_OK;
}

static enum atl_code begin_fixed(struct backup_upload *upload, struct backup_request *request, bool reused,
                                 struct atl_pbs_index *index, struct atl_error *err)
{
    uint64_t size = backup_param_need_number(request, "size");
    struct atl_pbs_digest wanted = {0};
    if (reused)
        wanted = backup_param_need_digest(request, "reuse-csum");
    ATL_TRY(backup_params_check(request, err));
    ATL_TRY(count_entries(upload, size / ATL_PBS_CHUNK_BYTES, err));
    if (!reused)
        return atl_pbs_index_init_fixed(index, size, ATL_PBS_CHUNK_BYTES, err);
    struct atl_pbs_digest csum = atl_pbs_index_csum(index);
    if (!index->fixed || index->size != size || !atl_pbs_digest_equal(&csum, &wanted))
        return atl_fail(err, ATL_E_INVALID, "reuse-csum", "the previous index has another checksum or size");
    backup_upload_know_index(upload, index);
    return ATL_OK;
}

enum atl_code backup_upload_open(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                 struct atl_pbs_index *previous, unsigned int *ret_wid, struct atl_error *err)
{
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    if (previous != NULL) {
        atl_assert(fixed);
        index = *previous;
        *previous = (struct atl_pbs_index){0};
    }
    const char *name = backup_param_need_text(request, "archive-name");
    unsigned int slot = 0;
    while (slot < BACKUP_OPEN_INDEXES_MAX && upload->open[slot] != NULL)
        slot++;
    if (slot == BACKUP_OPEN_INDEXES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%d indexes are already open", BACKUP_OPEN_INDEXES_MAX);
    ATL_TRY(backup_params_check(request, err));
    ATL_TRY(check_name(upload, name, fixed ? ATL_PBS_FILE_FIXED : ATL_PBS_FILE_DYNAMIC, err));
    if (fixed)
        ATL_TRY(begin_fixed(upload, request, previous != NULL, &index, err));
    struct backup_open_index *open = atl_new0(struct backup_open_index);
    (void)atl_copy(open->name, sizeof open->name, name); /* checked by check_name() */
    open->reused = previous != NULL;
    open->index = index;
    index = (struct atl_pbs_index){0};
    upload->open[slot] = open;
    upload->name_count++;
    *ret_wid = slot + 1;
    return ATL_OK;
}

enum atl_code backup_upload_find(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                 size_t *ret_slot, struct atl_error *err)
{
    uint64_t slot = backup_param_need_number(request, "wid") - 1;
    ATL_TRY(backup_params_check(request, err));
    if (slot >= BACKUP_OPEN_INDEXES_MAX || upload->open[slot] == NULL ||
        upload->open[slot]->index.fixed != fixed)
        return atl_fail(err, ATL_E_INVALID, "wid", "no %s index is open with this wid",
                        fixed ? "fixed" : "dynamic");
    *ret_slot = (size_t)slot;
    return ATL_OK;
}

static enum atl_code append_entry(struct backup_upload *upload, struct atl_pbs_index *index,
                                  struct json_object *digest_json, struct json_object *offset_json,
                                  struct atl_error *err)
{
    struct atl_pbs_digest digest;
    if (!json_object_is_type(digest_json, json_type_string) ||
        !atl_pbs_digest_from_text(json_object_get_string(digest_json), &digest) ||
        !json_object_is_type(offset_json, json_type_int) || json_object_get_int64(offset_json) < 0)
        return atl_fail(err, ATL_E_INVALID, "digest-list", "the lists must hold digests and offsets");
    uint64_t offset = (uint64_t)json_object_get_int64(offset_json);
    uint32_t size = atl_pbs_digest_map_get(&upload->known, &digest);
    if (size == 0)
        return atl_fail(err, ATL_E_INVALID, "digest-list", "no such chunk %s",
                        json_object_get_string(digest_json));
    if (!index->fixed) {
        if (offset != index->size)
            return atl_fail(err, ATL_E_INVALID, "offset-list",
                            "offset %" PRIu64 " does not continue the stream", offset);
        ATL_TRY(count_entries(upload, 1, err));
        return atl_pbs_index_append(index, &digest, size, err);
    }
    size_t position = atl_pbs_index_find(index, offset);
    if (position >= index->count || atl_pbs_index_start(index, position) != offset ||
        atl_pbs_index_length(index, position) != size)
        return atl_fail(err, ATL_E_INVALID, "offset-list",
                        "a chunk of %" PRIu32 " bytes does not fit at offset %" PRIu64, size, offset);
    index->digests[position] = digest;
    return ATL_OK;
}

enum atl_code backup_upload_append(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                   struct atl_error *err)
{
    size_t slot = 0;
    ATL_TRY(backup_upload_find(upload, request, fixed, &slot, err));
    struct json_object *digests = json_object_object_get(request->params, "digest-list");
    struct json_object *offsets = json_object_object_get(request->params, "offset-list");
    if (!json_object_is_type(digests, json_type_array) || !json_object_is_type(offsets, json_type_array) ||
        json_object_array_length(digests) != json_object_array_length(offsets))
        return atl_fail(err, ATL_E_INVALID, "digest-list",
                        "digest-list and offset-list must be JSON arrays of the same length");
    struct backup_open_index *open = upload->open[slot];
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < json_object_array_length(digests); i++) {
        code = append_entry(upload, &open->index, json_object_array_get_idx(digests, i),
                            json_object_array_get_idx(offsets, i), err);
        open->appended += code == ATL_OK;
    }
    return code;
}

enum atl_code backup_upload_close(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                  struct backup_open_index *ret_closed, struct atl_error *err)
{
    uint64_t count = backup_param_need_number(request, "chunk-count");
    uint64_t size = backup_param_need_number(request, "size");
    struct atl_pbs_digest wanted = backup_param_need_digest(request, "csum");
    size_t slot = 0;
    ATL_TRY(backup_upload_find(upload, request, fixed, &slot, err));
    struct backup_open_index *open = upload->open[slot];
    if (count != open->appended)
        return atl_fail(err, ATL_E_INVALID, "chunk-count", "%" PRIu64 " chunks were appended, not %" PRIu64,
                        open->appended, count);
    if (!open->reused && size != open->index.size)
        return atl_fail(err, ATL_E_INVALID, "size", "'%s' has %" PRIu64 " bytes, not %" PRIu64, open->name,
                        open->index.size, size);
    for (size_t i = 0; i < open->index.count; i++)
        if (atl_pbs_digest_map_get(&upload->known, &open->index.digests[i]) == 0)
            return atl_fail(err, ATL_E_INVALID, NULL, "'%s' has no chunk at position %zu", open->name, i);
    struct atl_pbs_digest csum = atl_pbs_index_csum(&open->index);
    if (!atl_pbs_digest_equal(&csum, &wanted))
        return atl_fail(err, ATL_E_INVALID, "csum", "'%s' has another checksum", open->name);
    add_file(upload, open->name, open->index.size, &csum);
    *ret_closed = *open;
    free(ATL_STEAL(upload->open[slot]));
    return ATL_OK;
}

enum atl_code backup_upload_add_blob(struct backup_upload *upload, const char *name,
                                     const struct atl_buf *blob, struct atl_error *err)
{
    ATL_TRY(check_name(upload, name, ATL_PBS_FILE_BLOB, err));
    ATL_TRY(atl_pbs_blob_check(blob->data, blob->length, NULL, err));
    struct atl_pbs_digest csum = atl_pbs_digest_of(NULL, blob->data, blob->length);
    add_file(upload, name, blob->length, &csum);
    upload->name_count++;
    return ATL_OK;
}

enum atl_code backup_upload_check(const struct backup_upload *upload, const struct atl_pbs_manifest *manifest,
                                  const struct atl_pbs_snapshot *snapshot, struct atl_error *err)
{
    if (upload->name_count != upload->file_count)
        return atl_fail(err, ATL_E_INVALID, NULL, "an index is still open");
    if (strcmp(manifest->snapshot.type, snapshot->type) != 0 ||
        strcmp(manifest->snapshot.id, snapshot->id) != 0 || manifest->snapshot.time != snapshot->time)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest belongs to another snapshot");
    if (manifest->file_count == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest lists no file");
    for (size_t i = 0; i < manifest->file_count; i++) {
        const struct atl_pbs_file *listed = &manifest->files[i];
        const struct atl_pbs_file *file = find_file(upload, listed->name);
        if (file == NULL || file->size != listed->size || !atl_pbs_digest_equal(&file->csum, &listed->csum))
            return atl_fail(err, ATL_E_INVALID, NULL, "the manifest does not match the uploaded file '%s'",
                            listed->name);
    }
    return ATL_OK;
}
