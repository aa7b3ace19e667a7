/* The verbs for plain web servers: the metadata of a file, the file itself, and a simplestreams index. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "atoll/image/v1/download.msg.h"
#include "core/images/published.h"
#include "core/images/templates.h"
#include "core/images/url.h"
#include "images/fetch/fetch.h"
#include "io/fs.h"

constexpr int LISTING_MAX = 8 << 20;
constexpr int STREAM_MAX = 64 << 20;
constexpr int SHA256_DIGITS = 64;
constexpr int MEDIA_TYPE_MAX = 128;

/* --- metadata --- */

static char *read_media_type(struct storage_fetch *fetch, const char *header)
{
    static const char characters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/.+-_";
    const size_t length = header != NULL ? strspn(header, characters) : 0;
    return length > 0 && length <= MEDIA_TYPE_MAX ? atl_arena_strndup(&fetch->arena, header, length) : NULL;
}

enum atl_code storage_fetch_probe(struct storage_fetch *fetch, struct atl_error *err)
{
    struct storage_request request = {.url = fetch->job->url, .is_head = true, .may_leave_tls = true};
    struct storage_response response;
    uint64_t first = 0;
    uint64_t size = 0;
    enum atl_code code = storage_fetch_request(fetch, &request, &response, err);
    if (code == ATL_E_IO && response.status >= 400) { /* some servers, and signed URLs, allow only GET */
        request.is_head = false;
        request.range = "0-0";
        code = storage_fetch_request(fetch, &request, &response, err);
    }
    if (code != ATL_OK)
        return code;
    if (response.status != 206 || !storage_header_range(response.range, &first, &size))
        size = response.status != 206 && response.length > 0 ? (uint64_t)response.length : 0;
    auto metadata = pb_image_url_metadata_new(&fetch->arena);
    char *first_name = storage_download_name(response.disposition, request.url, &fetch->arena);
    char *last_name = storage_download_name(response.disposition, response.url, &fetch->arena);
    /* Some mirrors redirect to an id without an extension. */
    metadata->filename =
        last_name != NULL && strchr(last_name, '.') != NULL ? last_name : (first_name ?: last_name);
    metadata->mimetype = read_media_type(fetch, response.type);
    if (size > 0)
        pb_image_url_metadata_set_size(metadata, size);
    fetch->result.metadata = metadata;
    return ATL_OK;
}

/* --- what the publisher lists --- */

static enum atl_code expand_pattern(struct storage_fetch *fetch, const char **url, struct atl_error *err)
{
    const char *pattern = storage_url_name(*url, &fetch->arena);
    const char *folder = storage_url_folder(*url, &fetch->arena);
    ATL_BUF_AT_EXIT struct atl_buf html = {0};
    struct storage_response response;
    if (!fetch->job->is_pattern || strchr(pattern, '*') == NULL)
        return ATL_OK;
    ATL_TRY(storage_fetch_text(fetch, (struct storage_request){.url = folder}, LISTING_MAX, &html, &response,
                               err));
    const char *name = storage_listing_newest(html.data, pattern, &fetch->arena);
    if (name == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "%s lists no file like '%s'",
                        storage_url_public(folder, &fetch->arena), pattern);
    *url = storage_url_join(folder, name, &fetch->arena);
    return ATL_OK;
}

static enum atl_code read_checksum(struct storage_fetch *fetch, const char *file_url,
                                   const char **ret_checksum, struct atl_error *err)
{
    struct atl_arena *arena = &fetch->arena;
    const char *folder = storage_url_folder(file_url, arena);
    const char *name = storage_url_name(file_url, arena);
    const char *url = fetch->job->checksums;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct storage_response response;
    if (strstr(url, "://") == NULL)
        url =
            storage_url_join(folder, url[0] == '.' ? atl_arena_format(arena, "%s%s", name, url) : url, arena);
    ATL_TRY(expand_pattern(fetch, &url, err));
    ATL_TRY(
        storage_fetch_text(fetch, (struct storage_request){.url = url}, LISTING_MAX, &text, &response, err));
    ATL_TRY(storage_checksum_find(text.data, text.length, name, fetch->job->checksums[0] == '.', arena,
                                  ret_checksum, err));
    storage_fetch_log(fetch, "read the checksum from %s", storage_url_public(url, arena));
    return ATL_OK;
}

/* --- the file --- */

static enum atl_code write_file(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    if (!atl_write_all(STORAGE_FETCH_OUTPUT_FD, bytes, size) ||
        (atl_fs_is_flush_due(user, size) && fdatasync(STORAGE_FETCH_OUTPUT_FD) != 0))
        return atl_fail(err, errno == ENOSPC || errno == EDQUOT ? ATL_E_LIMIT : ATL_E_IO, NULL,
                        "cannot write to the storage: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code empty_file(void *, struct atl_error *err)
{
    if (ftruncate(STORAGE_FETCH_OUTPUT_FD, 0) != 0 || lseek(STORAGE_FETCH_OUTPUT_FD, 0, SEEK_SET) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write to the storage: %s", strerror(errno));
    return ATL_OK;
}

static const EVP_MD *find_algorithm(const struct storage_fetch *fetch, const char *checksum)
{
    if (checksum == NULL)
        return NULL;
    if (fetch->job->algorithm != NULL)
        return EVP_get_digestbyname(fetch->job->algorithm);
    return strlen(checksum) == SHA256_DIGITS ? EVP_sha256() : EVP_sha512();
}

static enum atl_code check_file(struct storage_fetch *fetch, const char *url, const char *expected,
                                const char *got, struct atl_error *err)
{
    /* The publisher may have replaced the folder "latest" after we read its checksums. */
    if (strcasecmp(got, expected) != 0 && fetch->job->checksums != NULL &&
        read_checksum(fetch, url, &expected, err) != ATL_OK)
        return err->code;
    if (strcasecmp(got, expected) != 0)
        return atl_fail(err, ATL_E_INVALID, "checksum",
                        ATL_CODED("checksum-mismatch", "checksum mismatch: got '%s', expected '%s'"), got,
                        expected);
    storage_fetch_log(fetch, "OK, checksum verified");
    return ATL_OK;
}

enum atl_code storage_fetch_file(struct storage_fetch *fetch, struct atl_error *err)
{
    const Atoll__Image__V1__Fetch *job = fetch->job;
    const char *url = job->url;
    const char *expected = job->checksum;
    const char *got = NULL;
    _Atomic uint64_t written_bytes = 0;
    ATL_TRY(expand_pattern(fetch, &url, err));
    if (job->checksums != NULL)
        ATL_TRY(read_checksum(fetch, url, &expected, err));
    const struct storage_download download = {.request = {.url = url, .may_leave_tls = expected != NULL},
                                              .algorithm = find_algorithm(fetch, expected),
                                              .has_size = job->has_size_bytes,
                                              .size_bytes = job->size_bytes,
                                              .write = write_file,
                                              .restart = empty_file,
                                              .user = &written_bytes};
    if (expected != NULL && download.algorithm == NULL)
        return atl_fail(err, ATL_E_INVALID, "checksum-algorithm", "checksum algorithm '%s' is not available",
                        job->algorithm);
    storage_fetch_log(fetch, "downloading %s", storage_url_public(url, &fetch->arena));
    ATL_TRY(storage_fetch_transfer(fetch, &download, &got, err));
    return expected != NULL ? check_file(fetch, url, expected, got, err) : ATL_OK;
}

/* --- simplestreams --- */

enum atl_code storage_fetch_index(struct storage_fetch *fetch, struct atl_error *err)
{
    struct storage_request request = {
        .url = storage_url_join(fetch->job->url, "streams/v1/index.json", &fetch->arena)};
    struct storage_response response;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *path = NULL;
    ATL_TRY(storage_fetch_text(fetch, request, LISTING_MAX, &text, &response, err));
    ATL_TRY(storage_streams_path(text.data, text.length, &fetch->arena, &path, err));
    request.url = storage_url_join(fetch->job->url, path, &fetch->arena);
    ATL_TRY(storage_fetch_text(fetch, request, STREAM_MAX, &text, &response, err));
    return storage_streams_read(text.data, text.length, &fetch->arena, &fetch->result.index, err);
}
