/*
 * Fuzzes what a client sends to the backup server. The input is a series of requests, each ended by a NUL
 * byte, which drive one backup session. The parameters filter and upid reach their parsers.
 */
#include <string.h>

#include "core/store/filter.h"
#include "core/store/marks.h"
#include "core/store/sync_request.h"
#include "core/store/upload.h"
#include "parse_head.h"

constexpr int IMAGE_BYTES_MAX = 1 << 30; /* larger images only cost memory */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void close_index(struct backup_upload *upload, struct backup_request *request, bool fixed)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index copy = {0};
    struct backup_open_index closed;
    if (backup_upload_close(upload, request, fixed, &closed, NULL) != ATL_OK)
        return;
    atl_assert(strchr(closed.name, '/') == NULL && closed.name[0] != '.');
    atl_pbs_index_encode(&closed.index, &bytes);
    atl_assert(atl_pbs_index_decode(bytes.data, bytes.length, &copy, NULL) == ATL_OK);
    atl_pbs_index_done(&closed.index);
}

static void read_upid(const char *upid)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    atl_pbs_manifest_init(&manifest, &(const struct atl_pbs_snapshot){"vm", "100", 1});
    backup_marks_set_verified(&manifest, "ok", upid);
    atl_assert(backup_marks_read(&manifest).verify_time >= 0);
}

static void serve(struct backup_upload *upload, struct backup_request *request)
{
    bool fixed = request->path[0] == 'f';
    bool passes = false;
    unsigned int wid = 0;
    atl_assert(strstr(backup_param_namespace(request, "ns"), "/.") == NULL);
    (void)backup_param_flag(request, "debug", false);
    (void)(backup_filter_apply(backup_param_text(request, "filter", NULL), "vm/100", &passes, NULL) ==
           ATL_OK);
    read_upid(backup_param_text(request, "upid", ""));
    Atoll__Datastore__V1__Sync *sync = NULL;
    if (strcmp(request->path, "pull") == 0 &&
        backup_sync_from_request(request, "pull", &sync, NULL) == ATL_OK) {
        atl_assert(sync->settings->max_depth <= ATL_PBS_NAMESPACE_DEPTH_MAX);
    } else if (strstr(request->path, "chunk") != NULL) {
        struct atl_pbs_digest digest = backup_param_need_digest(request, "digest");
        atl_pbs_digest_map_set(&upload->known, &digest,
                               1 + (uint32_t)(backup_param_number(request, "size", 0) % 99));
    } else if (strstr(request->path, "close") != NULL) {
        close_index(upload, request, fixed);
    } else if (strcmp(request->method, "PUT") == 0) {
        (void)(backup_upload_append(upload, request, fixed, NULL) == ATL_OK);
    } else if (backup_param_number(request, "size", 0) <= IMAGE_BYTES_MAX &&
               backup_upload_open(upload, request, fixed, NULL, &wid, NULL) == ATL_OK) {
        atl_assert(wid >= 1 && wid <= BACKUP_OPEN_INDEXES_MAX);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_CLEANUP(backup_upload_done) struct backup_upload upload = {0};
    for (size_t at = 0, length = 0; at < size; at += length + 1) {
        ATL_CLEANUP(backup_request_done) struct backup_request request = {0};
        ATL_BUF_AT_EXIT struct atl_buf body = {0};
        const char *text = (const char *)data + at;
        length = strnlen(text, size - at);
        const char *end = memmem(text, length, "\r\n\r\n", 4);
        size_t head = end != NULL ? (size_t)(end + 4 - text) : length;
        atl_buf_add(&body, text + head, length - head);
        if (parse_head(&request, text, head) == ATL_OK &&
            backup_request_read_params(&request, &body, NULL) == ATL_OK)
            serve(&upload, &request);
    }
    return 0;
}
