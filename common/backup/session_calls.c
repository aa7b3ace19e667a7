/* The calls inside backup and reader sessions. */
#include <endian.h>
#include <string.h>

#include "backup/format/blob.h"
#include "backup/format/members.h"
#include "backup/session.h"
#include "pure/codec/json_write.h"

constexpr int APPEND_BATCH = 128;

static enum atl_code download(struct atl_pbs_session *session, const char *path, const char *parameter,
                              const char *value, struct atl_buf *bytes, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    enum atl_pbs_file_kind kind = atl_pbs_file_kind_of(value);
    bool is_index = kind == ATL_PBS_FILE_FIXED || kind == ATL_PBS_FILE_DYNAMIC;
    atl_pbs_query_add(&query, parameter, value);
    struct atl_pbs_request request = {.method = "GET", .path = path, .query = query.data};
    request.reply_max_bytes = is_index ? (size_t)ATL_PBS_INDEX_BYTES_MAX : (size_t)ATL_PBS_BLOB_MAX;
    return atl_pbs_session_request(session, &request, bytes, err);
}

enum atl_code atl_pbs_session_get_file(struct atl_pbs_session *session, const char *name,
                                       struct atl_buf *bytes, struct atl_error *err)
{
    return download(session, "/download", "file-name", name, bytes, err);
}

enum atl_code atl_pbs_session_get_chunk(struct atl_pbs_session *session, const struct atl_pbs_digest *digest,
                                        struct atl_buf *bytes, struct atl_error *err)
{
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(digest, text);
    return download(session, "/chunk", "digest", text, bytes, err);
}

bool atl_pbs_session_locate(struct atl_pbs_session *session, const struct atl_pbs_digest *digests,
                            size_t count, uint64_t *ret_places)
{
    ATL_BUF_AT_EXIT struct atl_buf reply = {0};
    const struct atl_pbs_request request = {
        .method = "POST", .path = "/locate", .body = digests, .body_size = count * sizeof *digests};
    if (count == 0 || atl_pbs_session_request(session, &request, &reply, NULL) != ATL_OK ||
        reply.length != count * sizeof *ret_places)
        return false;
    memcpy(ret_places, reply.data, reply.length);
    for (size_t i = 0; i < count; i++)
        ret_places[i] = le64toh(ret_places[i]);
    return true;
}

enum atl_code atl_pbs_session_get_previous(struct atl_pbs_session *session, const char *name,
                                           struct atl_buf *bytes, struct atl_error *err)
{
    enum atl_code code = download(session, "/previous", "archive-name", name, bytes, err);
    if (code == ATL_E_INVALID || code == ATL_E_ABSENT)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s has no previous backup", name);
    return code;
}

static enum atl_code post_blob(struct atl_pbs_session *session, const char *path, struct atl_buf *query,
                               const struct atl_buf *blob, struct atl_error *err)
{
    atl_pbs_query_add_int(query, "encoded-size", (int64_t)blob->length);
    struct atl_pbs_request request = {
        .method = "POST", .path = path, .query = query->data, .body = blob->data, .body_size = blob->length};
    return atl_pbs_session_request(session, &request, NULL, err);
}

enum atl_code atl_pbs_session_put_blob(struct atl_pbs_session *session, const char *name,
                                       const struct atl_buf *blob, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    atl_pbs_query_add(&query, "file-name", name);
    return post_blob(session, "/blob", &query, blob, err);
}

/* Sends the parameters both as the query and as the body, because servers differ in which they read. */
static enum atl_code post_parameters(struct atl_pbs_session *session, const char *path,
                                     struct json_object *parameters, struct atl_buf *reply,
                                     struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    struct json_object_iterator end = json_object_iter_end(parameters);
    for (struct json_object_iterator at = json_object_iter_begin(parameters);
         !json_object_iter_equal(&at, &end); json_object_iter_next(&at))
        atl_pbs_query_add(&query, json_object_iter_peek_name(&at),
                          json_object_get_string(json_object_iter_peek_value(&at)));
    const char *body = atl_pbs_json_to_text(parameters);
    struct atl_pbs_request request = {.method = "POST",
                                      .path = path,
                                      .query = query.data,
                                      .body = body,
                                      .body_size = strlen(body),
                                      .json = true};
    return atl_pbs_session_request(session, &request, reply, err);
}

static void set_digest(struct json_object *object, const char *name, const struct atl_pbs_digest *digest)
{
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(digest, text);
    atl_pbs_json_set_text(object, name, text);
}

enum atl_code atl_pbs_upload_open(struct atl_pbs_session *session, const char *name, uint64_t size,
                                  const struct atl_pbs_digest *reuse_csum, struct atl_pbs_upload *ret_upload,
                                  struct atl_error *err)
{
    bool fixed = atl_pbs_file_kind_of(name) == ATL_PBS_FILE_FIXED;
    if (!fixed && atl_pbs_file_kind_of(name) != ATL_PBS_FILE_DYNAMIC)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not the name of an index", name);
    ATL_BUF_AT_EXIT struct atl_buf reply = {0};
    ATL_PBS_JSON_AT_EXIT struct json_object *parameters = json_object_new_object();
    atl_pbs_json_set_text(parameters, "archive-name", name);
    if (fixed)
        atl_pbs_json_set_int(parameters, "size", (int64_t)size);
    if (fixed && reuse_csum)
        set_digest(parameters, "reuse-csum", reuse_csum);
    ATL_TRY(post_parameters(session, fixed ? "/fixed_index" : "/dynamic_index", parameters, &reply, err));
    ATL_PBS_JSON_AT_EXIT struct json_object *answer = atl_pbs_json_parse(reply.data, reply.length);
    int64_t wid = atl_pbs_json_get_count(answer, "data");
    if (wid < 0)
        return atl_fail(err, ATL_E_IO, NULL, "the backup server gave no writer id for %s", name);
    *ret_upload = (struct atl_pbs_upload){session, fixed, wid};
    return ATL_OK;
}

enum atl_code atl_pbs_upload_chunk(const struct atl_pbs_upload *upload, const struct atl_pbs_digest *digest,
                                   size_t size, const struct atl_buf *blob, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(digest, text);
    atl_pbs_query_add_int(&query, "wid", upload->wid);
    atl_pbs_query_add(&query, "digest", text);
    atl_pbs_query_add_int(&query, "size", (int64_t)size);
    return post_blob(upload->session, upload->fixed ? "/fixed_chunk" : "/dynamic_chunk", &query, blob, err);
}

static enum atl_code append_entries(const struct atl_pbs_upload *upload, const struct atl_pbs_index *index,
                                    const size_t *positions, size_t count, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    atl_json_add(&body, "{'wid':%" PRId64 ",'digest-list':[", upload->wid);
    for (size_t i = 0; i < count; i++) {
        char text[ATL_PBS_DIGEST_TEXT_SIZE];
        atl_pbs_digest_to_text(&index->digests[positions[i]], text);
        atl_buf_printf(&body, "%s\"%s\"", i ? "," : "", text);
    }
    atl_buf_text(&body, "],\"offset-list\":[");
    for (size_t i = 0; i < count; i++)
        atl_buf_printf(&body, "%s%" PRIu64, i ? "," : "", atl_pbs_index_start(index, positions[i]));
    atl_buf_text(&body, "]}");
    struct atl_pbs_request request = {
        .method = "PUT", .body = body.data, .body_size = body.length, .json = true};
    request.path = upload->fixed ? "/fixed_index" : "/dynamic_index";
    return atl_pbs_session_request(upload->session, &request, NULL, err);
}

enum atl_code atl_pbs_upload_close(const struct atl_pbs_upload *upload, const struct atl_pbs_index *index,
                                   const bool *changed, struct atl_error *err)
{
    size_t positions[APPEND_BATCH], batch = 0, count = 0;
    uint64_t size = 0;
    for (size_t i = 0; i < index->count; i++) {
        if (!changed || changed[i]) {
            positions[batch++] = i;
            size += atl_pbs_index_length(index, i);
        }
        if (batch == APPEND_BATCH || (batch > 0 && i + 1 == index->count)) {
            ATL_TRY(append_entries(upload, index, positions, batch, err));
            count += batch;
            batch = 0;
        }
    }
    ATL_PBS_JSON_AT_EXIT struct json_object *parameters = json_object_new_object();
    struct atl_pbs_digest csum = atl_pbs_index_csum(index);
    atl_pbs_json_set_int(parameters, "wid", upload->wid);
    atl_pbs_json_set_int(parameters, "chunk-count", (int64_t)count);
    atl_pbs_json_set_int(parameters, "size", (int64_t)size);
    set_digest(parameters, "csum", &csum);
    return post_parameters(upload->session, upload->fixed ? "/fixed_close" : "/dynamic_close", parameters,
                           NULL, err);
}

enum atl_code atl_pbs_session_finish(struct atl_pbs_session *session, struct atl_error *err)
{
    return atl_pbs_session_request(session, &(struct atl_pbs_request){.method = "POST", .path = "/finish"},
                                   NULL, err);
}
