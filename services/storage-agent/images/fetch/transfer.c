/* Downloads a large body: checks its size, computes its checksum, and resumes it; see fetch.h. */
#include <inttypes.h>
#include <stdio.h>

#include "core/images/url.h"
#include "images/fetch/fetch.h"
#include "io/wait.h"

constexpr int FRUITLESS_MAX = 4;
constexpr int ATTEMPTS_MAX = 1000;
constexpr atl_ns RETRY_PAUSE = 500 * ATL_MS; /* doubles with each attempt that brings no new byte */

struct transfer {
    struct storage_fetch *fetch;
    const struct storage_download *download;
    EVP_MD_CTX *digest;
    uint64_t done_bytes;
    uint64_t total_bytes;    /* 0: unknown */
    uint64_t repeated_bytes; /* that this response sends again */
    const char *validator;
    bool has_begun; /* the body of this attempt */
};

char *storage_fetch_hex(struct storage_fetch *fetch, const uint8_t *bytes, size_t size)
{
    char *text = atl_arena_alloc(&fetch->arena, 2 * size + 1);
    for (size_t i = 0; i < size; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", bytes[i]);
    return text;
}

enum atl_code storage_fetch_check_space(const struct storage_fetch *fetch, uint64_t size_bytes,
                                        struct atl_error *err)
{
    if (size_bytes <= fetch->job->free_bytes)
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, NULL,
                    "not enough space on the storage: the download has at least %" PRIu64
                    " bytes, and %" PRIu64 " are free for it",
                    size_bytes, fetch->job->free_bytes);
}

static enum atl_code check_size(const struct transfer *transfer, uint64_t size_bytes, struct atl_error *err)
{
    const struct storage_download *download = transfer->download;
    if (download->has_size && size_bytes > download->size_bytes)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "the file is larger than the %" PRIu64 " bytes that its publisher lists",
                        download->size_bytes);
    return storage_fetch_check_space(transfer->fetch, size_bytes, err);
}

static enum atl_code start_digest(struct transfer *transfer, struct atl_error *err)
{
    const EVP_MD *algorithm = transfer->download->algorithm;
    if (algorithm != NULL && EVP_DigestInit_ex(transfer->digest, algorithm, NULL) != 1)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot compute the checksum");
    return ATL_OK;
}

static enum atl_code begin_part(struct transfer *transfer, const struct storage_response *response,
                                struct atl_error *err)
{
    uint64_t first = 0;
    uint64_t total = 0;
    if (!storage_header_range(response->range, &first, &total) || first != transfer->done_bytes ||
        (total != 0 && transfer->total_bytes != 0 && total != transfer->total_bytes))
        return atl_fail(err, ATL_E_IO, NULL, "the server sent another part of the file than was asked for");
    transfer->total_bytes = total != 0 ? total : transfer->total_bytes;
    return check_size(transfer, transfer->total_bytes, err);
}

static enum atl_code begin_whole(struct transfer *transfer, const struct storage_response *response,
                                 struct atl_error *err)
{
    const struct storage_download *download = transfer->download;
    transfer->total_bytes = response->length > 0 ? (uint64_t)response->length : download->size_bytes;
    transfer->validator = response->validator;
    ATL_TRY(check_size(transfer, transfer->total_bytes, err));
    if (transfer->done_bytes == 0)
        return ATL_OK;
    storage_fetch_log(transfer->fetch, "the server sends the file from its beginning");
    if (download->restart == NULL) {
        transfer->repeated_bytes = transfer->done_bytes;
        return ATL_OK;
    }
    transfer->done_bytes = 0;
    ATL_TRY(download->restart(download->user, err));
    return start_digest(transfer, err);
}

static enum atl_code consume(const struct storage_response *response, const void *bytes, size_t size,
                             void *user, struct atl_error *err)
{
    struct transfer *transfer = user;
    const struct storage_download *download = transfer->download;
    enum atl_code code = ATL_OK;
    if (!transfer->has_begun)
        code = response->status == 206 ? begin_part(transfer, response, err)
                                       : begin_whole(transfer, response, err);
    transfer->has_begun = true;
    const size_t skipped = transfer->repeated_bytes < size ? (size_t)transfer->repeated_bytes : size;
    const uint8_t *fresh = (const uint8_t *)bytes + skipped;
    transfer->repeated_bytes -= skipped;
    size -= skipped;
    if (code == ATL_OK)
        code = check_size(transfer, transfer->done_bytes + size, err);
    if (code == ATL_OK)
        code = download->write(fresh, size, download->user, err);
    if (code != ATL_OK)
        return code;
    if (download->algorithm != NULL && EVP_DigestUpdate(transfer->digest, fresh, size) != 1)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot compute the checksum");
    transfer->done_bytes += size;
    storage_fetch_progress(transfer->fetch, download->done_before + transfer->done_bytes,
                           download->total_bytes != 0 ? download->total_bytes : transfer->total_bytes);
    return ATL_OK;
}

static enum atl_code attempt(struct transfer *transfer, bool *ret_may_retry, struct atl_error *err)
{
    struct storage_request request = transfer->download->request;
    struct storage_response response;
    /* Without a validator or a checksum, nothing would show that two parts belong to different files. */
    if (transfer->done_bytes > 0 && (transfer->validator != NULL || transfer->download->algorithm != NULL)) {
        request.range = atl_arena_format(&transfer->fetch->arena, "%" PRIu64 "-", transfer->done_bytes);
        request.if_range = transfer->download->restart != NULL ? transfer->validator : NULL;
    }
    request.consume = consume;
    request.user = transfer;
    transfer->has_begun = false;
    transfer->repeated_bytes = 0;
    enum atl_code code = storage_fetch_request(transfer->fetch, &request, &response, err);
    const bool is_busy = response.status == 502 || response.status == 503 || response.status == 504;
    /* A server that has never answered is reported at once. */
    *ret_may_retry = is_busy || (response.is_cut && (response.status != 0 || transfer->done_bytes > 0));
    if (code != ATL_OK || transfer->done_bytes >= transfer->total_bytes)
        return code;
    *ret_may_retry = true;
    return atl_fail(err, ATL_E_IO, NULL, "the server ended the file early");
}

static enum atl_code run_attempts(struct transfer *transfer, struct atl_error *err)
{
    struct atl_error cause = {0};
    uint64_t most_bytes = 0;
    int fruitless = 0;
    for (int attempts = 1;; attempts++) {
        bool may_retry = false;
        if (attempt(transfer, &may_retry, &cause) == ATL_OK)
            return ATL_OK;
        if (!may_retry)
            return atl_fail_as(err, cause.code, cause.field, cause.text, cause.coding);
        fruitless = transfer->done_bytes > most_bytes ? 0 : fruitless + 1;
        most_bytes = transfer->done_bytes > most_bytes ? transfer->done_bytes : most_bytes;
        if (fruitless == FRUITLESS_MAX || attempts == ATTEMPTS_MAX)
            return atl_fail(err, ATL_E_IO, NULL, "the download was cut after %" PRIu64 " bytes: %s",
                            most_bytes, cause.text);
        storage_fetch_log(transfer->fetch, "%s; resuming at byte %" PRIu64, cause.text, transfer->done_bytes);
        (void)atl_wait_sleep(RETRY_PAUSE << fruitless, NULL);
    }
}

enum atl_code storage_fetch_transfer(struct storage_fetch *fetch, const struct storage_download *download,
                                     const char **ret_checksum, struct atl_error *err)
{
    struct transfer transfer = {.fetch = fetch,
                                .download = download,
                                .digest = EVP_MD_CTX_new(),
                                .total_bytes = download->size_bytes};
    uint8_t sum[EVP_MAX_MD_SIZE] = {0};
    unsigned int length = 0;
    atl_assert(transfer.digest != NULL);
    enum atl_code code = start_digest(&transfer, err);
    if (code == ATL_OK)
        code = run_attempts(&transfer, err);
    if (code == ATL_OK && download->has_size && transfer.done_bytes != download->size_bytes)
        code =
            atl_fail(err, ATL_E_IO, NULL, "the file has %" PRIu64 " bytes, but its publisher lists %" PRIu64,
                     transfer.done_bytes, download->size_bytes);
    if (code == ATL_OK && download->algorithm != NULL &&
        EVP_DigestFinal_ex(transfer.digest, sum, &length) != 1)
        code = atl_fail(err, ATL_E_INTERNAL, NULL, "cannot compute the checksum");
    EVP_MD_CTX_free(transfer.digest);
    if (code == ATL_OK)
        *ret_checksum = storage_fetch_hex(fetch, sum, length);
    return code;
}
