/* The calls of backup and reader sessions. */
#include <endian.h>
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "backup/session.h"
#include "core/store/upload.h"
#include "io/log.h"
#include "io/random.h"
#include "store/server/server.h"

constexpr int SPEEDTEST_BYTES = 1 << 20;

struct backup_session {
    struct backup_access *access;
    struct backup_ref ref;
    bool writes;
    struct backup_writer *writer; /* NULL in a reader session, and after the commit */
    int snapshot_fd;              /* holds the snapshot of a reader session */
    struct backup_upload upload;  /* a reader session uses only its known chunks */
    struct atl_pbs_manifest manifest;
};

static void keep_alive(void *user)
{
    const struct backup_connection *connection = user;
    backup_link_keep_alive(connection->link);
}

static enum atl_code begin_backup(struct backup_session *session, struct backup_call *call)
{
    const struct backup_access *access = session->access;
    ATL_TRY(backup_call_read_ref(call, true, &session->ref));
    ATL_TRY(backup_access_need(access, session->ref.ns, BACKUP_RIGHT_WRITE, call));
    ATL_TRY(backup_access_need_folder(access, call));
    const struct backup_writer_options options = {
        .user = access->admission->user,
        .on_lookup = keep_alive,
        .lookup_user = access->connection,
        .any_owner = (backup_rights_on(access->admitted, session->ref.ns) & BACKUP_RIGHT_ADMIN) != 0};
    return backup_writer_begin(&access->store, &session->ref, &options, &session->writer, &call->error);
}

enum atl_code backup_session_open(struct backup_access *access, bool writes, struct backup_call *call,
                                  struct backup_session **ret_session)
{
    struct backup_session *session = atl_new0(struct backup_session);
    session->access = access;
    session->writes = writes;
    session->snapshot_fd = -1;
    enum atl_code code = backup_access_open(access, backup_param_need_text(&call->request, "store"), call);
    if (code == ATL_OK)
        code = writes ? begin_backup(session, call)
                      : backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &session->ref);
    if (code == ATL_OK && !writes)
        code = backup_snapshot_hold(&access->store, &session->ref, &session->snapshot_fd, &call->error);
    if (code != ATL_OK)
        backup_session_free(session);
    else
        *ret_session = session;
    return code;
}

static void log_session(const struct backup_session *session, const char *event, const char *verb)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&session->ref, NULL);
    atl_log(ATL_INFO, event, "%s %s the backup %s:%s", session->access->admission->user, verb,
            session->access->admitted->store->store, path);
}

void backup_session_free(struct backup_session *session)
{
    if (session->writer != NULL)
        log_session(session, "store-backup-aborted", "aborted");
    backup_writer_free(session->writer);
    atl_close_ptr(&session->snapshot_fd);
    backup_upload_done(&session->upload);
    atl_pbs_manifest_done(&session->manifest);
    free(session);
}

static bool is_call(const struct backup_call *call, const char *method, const char *path)
{
    return strcmp(call->request.method, method) == 0 && strcmp(call->request.path, path) == 0;
}

static bool is_fixed(const struct backup_call *call)
{
    return call->request.path[0] == 'f';
}

bool backup_session_is_chunk_call(const struct backup_session *session, const struct backup_call *call)
{
    if (!session->writes)
        return is_call(call, "GET", "chunk");
    return session->writer != NULL &&
           (is_call(call, "POST", "fixed_chunk") || is_call(call, "POST", "dynamic_chunk"));
}

static enum atl_code check_encoded_size(struct backup_call *call)
{
    uint64_t size = backup_param_need_number(&call->request, "encoded-size");
    ATL_TRY(backup_params_check(&call->request, &call->error));
    if (size != call->body.length)
        ATL_TRY(atl_fail(&call->error, ATL_E_INVALID, "encoded-size",
                         "the body has %zu bytes, but encoded-size is %" PRIu64, call->body.length, size));
    return ATL_OK;
}

enum atl_code backup_session_begin_chunk(struct backup_session *session, struct backup_call *call,
                                         struct backup_chunk_job *ret_job)
{
    struct backup_request *request = &call->request;
    ATL_TRY(backup_request_read_params(request, NULL, &call->error));
    ret_job->digest = backup_param_need_digest(request, "digest");
    if (!session->writes) {
        ATL_TRY(backup_params_check(request, &call->error));
        if (atl_pbs_digest_map_get(&session->upload.known, &ret_job->digest) == 0)
            ATL_TRY(atl_fail(&call->error, ATL_E_DENIED, "digest", "no downloaded index has this chunk"));
        return ATL_OK;
    }
    size_t slot = 0;
    ret_job->size = backup_param_need_number(request, "size");
    ATL_TRY(check_encoded_size(call));
    if (ret_job->size == 0 || ret_job->size > ATL_PBS_DATA_MAX)
        ATL_TRY(atl_fail(&call->error, ATL_E_INVALID, "size", "size must be from 1 byte to 16 MiB"));
    return backup_upload_find(&session->upload, request, is_fixed(call), &slot, &call->error);
}

enum atl_code backup_session_move_chunk(struct backup_session *session, struct backup_call *call,
                                        const struct backup_chunk_job *job, struct backup_checker *checker)
{
    const struct backup_store *store = &session->access->store;
    if (session->writes)
        return backup_writer_put_chunk(session->writer, checker, &job->digest, job->size, &call->body,
                                       &call->error);
    call->is_binary = true;
    enum atl_code code = store->driver->read(store->chunks, &job->digest, &call->reply, &call->error);
    if (store->driver->mark_bad == NULL)
        return code;
    /* The client reports the damage. Without the mark, later backups would go on to use the chunk. */
    size_t size = 0;
    if (code == ATL_E_INVALID ||
        (code == ATL_OK && atl_pbs_blob_check(call->reply.data, call->reply.length, NULL, NULL) != ATL_OK))
        (void)backup_chunk_recheck(store, checker, &job->digest, &size, NULL);
    return code;
}

void backup_session_end_chunk(struct backup_session *session, const struct backup_chunk_job *job)
{
    if (session->writes)
        atl_pbs_digest_map_set(&session->upload.known, &job->digest, (uint32_t)job->size);
}

static enum atl_code download(struct backup_session *session, struct backup_call *call)
{
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    const char *name = backup_param_need_text(&call->request, "file-name");
    struct atl_error why = {0};
    call->is_binary = true;
    ATL_TRY(backup_params_check(&call->request, &call->error));
    ATL_TRY(backup_snapshot_read(&session->access->store, &session->ref, name, &call->reply, &call->error));
    if (atl_pbs_file_kind_of(name) == ATL_PBS_FILE_BLOB)
        return ATL_OK;
    if (atl_pbs_index_decode(call->reply.data, call->reply.length, &index, &why) != ATL_OK)
        return atl_fail(&call->error, ATL_E_INVALID, NULL, "'%s' is damaged: %s", name, why.text);
    backup_upload_know_index(&session->upload, &index);
    return ATL_OK;
}

/* See atl_pbs_session_locate(). A missing chunk comes first, so that its restore fails early. */
static enum atl_code locate_chunks(struct backup_session *session, struct backup_call *call)
{
    const struct backup_store *store = &session->access->store;
    struct atl_pbs_digest digest, previous = {0};
    uint64_t place = 0;
    if (call->body.length % sizeof digest != 0 || call->body.length / sizeof digest > ATL_PBS_LOCATE_MAX)
        return atl_fail(&call->error, ATL_E_INVALID, NULL, "the body must have up to 4096 digests");
    call->is_binary = true;
    for (size_t at = 0; at < call->body.length; at += sizeof digest, previous = digest) {
        memcpy(&digest, call->body.data + at, sizeof digest);
        if (atl_pbs_digest_map_get(&session->upload.known, &digest) == 0)
            return atl_fail(&call->error, ATL_E_DENIED, NULL, "no downloaded index has one of these chunks");
        if (!atl_pbs_digest_equal(&digest, &previous) &&
            store->driver->locate(store->chunks, &digest, &place, NULL) != ATL_OK)
            place = 0;
        keep_alive(session->access->connection);
        atl_buf_add(&call->reply, &(uint64_t){htole64(place)}, sizeof place);
    }
    return ATL_OK;
}

static enum atl_code test_speed(struct backup_session *session, struct backup_call *call)
{
    call->is_binary = !session->writes;
    if (call->is_binary) {
        memset(atl_buf_reserve(&call->reply, SPEEDTEST_BYTES), 0, SPEEDTEST_BYTES + 1);
        call->reply.length = SPEEDTEST_BYTES;
    }
    return ATL_OK;
}

static enum atl_code get_previous_time(struct backup_session *session, struct backup_call *call)
{
    int64_t time = backup_writer_base_time(session->writer);
    return backup_call_reply(call, time != 0 ? json_object_new_int64(time) : NULL);
}

static enum atl_code read_base(struct backup_session *session, struct backup_call *call,
                               struct atl_buf *bytes, struct atl_pbs_index *ret_index)
{
    const char *name = backup_param_need_text(&call->request, "archive-name");
    ATL_TRY(backup_params_check(&call->request, &call->error));
    return backup_writer_read_base(session->writer, name, bytes, ret_index, &call->error);
}

static enum atl_code get_previous(struct backup_session *session, struct backup_call *call)
{
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    call->is_binary = true;
    ATL_TRY(read_base(session, call, &call->reply, &index));
    backup_upload_know_index(&session->upload, &index);
    return ATL_OK;
}

static enum atl_code open_index(struct backup_session *session, struct backup_call *call)
{
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index previous = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    bool reuses = is_fixed(call) && backup_param_text(&call->request, "reuse-csum", NULL) != NULL;
    unsigned int wid = 0;
    if (reuses)
        ATL_TRY(read_base(session, call, &bytes, &previous));
    ATL_TRY(backup_upload_open(&session->upload, &call->request, is_fixed(call), reuses ? &previous : NULL,
                               &wid, &call->error));
    return backup_call_reply(call, json_object_new_int64(wid));
}

static enum atl_code append_index(struct backup_session *session, struct backup_call *call)
{
    return backup_upload_append(&session->upload, &call->request, is_fixed(call), &call->error);
}

static enum atl_code close_index(struct backup_session *session, struct backup_call *call)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct backup_open_index closed;
    ATL_TRY(backup_upload_close(&session->upload, &call->request, is_fixed(call), &closed, &call->error));
    atl_random_bytes_or_abort(closed.index.uuid, sizeof closed.index.uuid);
    closed.index.ctime = atl_clock_wall_seconds();
    atl_pbs_index_encode(&closed.index, &bytes);
    enum atl_code code =
        backup_writer_put_file(session->writer, closed.name, &bytes, &closed.index, &call->error);
    atl_pbs_index_done(&closed.index);
    return code;
}

static enum atl_code put_blob(struct backup_session *session, struct backup_call *call)
{
    const char *name = backup_param_need_text(&call->request, "file-name");
    ATL_TRY(check_encoded_size(call));
    ATL_TRY(backup_upload_add_blob(&session->upload, name, &call->body, &call->error));
    if (strcmp(name, ATL_PBS_MANIFEST_BLOB) == 0)
        return atl_pbs_manifest_decode(call->body.data, call->body.length, &session->manifest, &call->error);
    return backup_writer_put_file(session->writer, name, &call->body, NULL, &call->error);
}

static void verify_new(const struct backup_session *session)
{
    ATL_CLEANUP(backup_call_done) struct backup_call call = {0};
    auto scope = pb_datastore_scope();
    auto verify = pb_datastore_verify_request();
    auto job = pb_datastore_start_job_request();
    job.verify = &verify;
    verify.scope = &scope;
    pb_datastore_scope_set_ns(&scope, session->ref.ns);
    pb_datastore_scope_set_max_depth(&scope, 0);
    pb_datastore_scope_set_backup_type(&scope, session->ref.snapshot.type);
    pb_datastore_scope_set_backup_id(&scope, session->ref.snapshot.id);
    pb_datastore_verify_request_set_backup_time(&verify, session->ref.snapshot.time);
    pb_datastore_verify_request_set_ignore_verified(&verify, true); /* a prune may be faster */
    if (backup_access_start_job(session->access, &job, &call) != ATL_OK)
        atl_log(ATL_WARNING, "store-job-failed", "cannot verify the new snapshot: %s", call.error.text);
}

static enum atl_code finish(struct backup_session *session, struct backup_call *call)
{
    const Atoll__Datastore__V1__Settings *settings = session->access->admitted->store->settings;
    if (session->manifest.json == NULL)
        return atl_fail(&call->error, ATL_E_INVALID, NULL, "the snapshot has no valid manifest");
    ATL_TRY(backup_upload_check(&session->upload, &session->manifest, &session->ref.snapshot, &call->error));
    ATL_TRY(backup_writer_commit(session->writer, &session->manifest, &call->error));
    backup_writer_free(ATL_STEAL(session->writer)); /* the client may prune as soon as it has the answer */
    log_session(session, "store-backup-finished", "finished");
    if (settings != NULL && settings->verify_new)
        verify_new(session);
    return ATL_OK;
}

enum atl_code backup_session_serve(struct backup_session *session, struct backup_call *call)
{
    static const struct {
        const char *method;
        const char *path;
        enum atl_code (*fn)(struct backup_session *session, struct backup_call *call);
        bool writes;
        bool has_data;
    } calls[] = {
        {"GET", "download", download, false, false},
        {"POST", "locate", locate_chunks, false, true},
        {"GET", "speedtest", test_speed, false, false},
        {"POST", "speedtest", test_speed, true, true},
        {"GET", "previous_backup_time", get_previous_time, true, false},
        {"GET", "previous", get_previous, true, false},
        {"POST", "fixed_index", open_index, true, false},
        {"POST", "dynamic_index", open_index, true, false},
        {"PUT", "fixed_index", append_index, true, false},
        {"PUT", "dynamic_index", append_index, true, false},
        {"POST", "fixed_close", close_index, true, false},
        {"POST", "dynamic_close", close_index, true, false},
        {"POST", "blob", put_blob, true, true},
        {"POST", "finish", finish, true, false},
    };
    if (session->writes && session->writer == NULL)
        return atl_fail(&call->error, ATL_E_STATE, NULL, "the backup is already finished");
    for (size_t i = 0; i < ATL_COUNT(calls); i++) {
        if (calls[i].writes != session->writes || !is_call(call, calls[i].method, calls[i].path))
            continue;
        ATL_TRY(
            backup_request_read_params(&call->request, calls[i].has_data ? NULL : &call->body, &call->error));
        return calls[i].fn(session, call);
    }
    return atl_fail(&call->error, ATL_E_ABSENT, NULL, "no such call: %s /%s", call->request.method,
                    call->request.path);
}
