/* Signs requests; see sign.h. Some versions of libcurl sign queries wrongly, so this code does it. */
#include "core/s3/sign.h"

#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "backup/format/key.h"
#include "backup/format/snapshot.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/ip.h"
#include "pure/formats/url.h"

#define ALGORITHM   "AWS4-HMAC-SHA256"
#define BUCKET_MARK "{{bucket}}."
#define REGION_MARK "{{region}}"

constexpr int HTTPS_PORT = 443;
constexpr int MD5_BYTES = 16;
constexpr int SHA256_BYTES = 32;
constexpr int DATE_LENGTH = 8;

struct pairs {
    struct backup_s3_pair items[BACKUP_S3_PAIRS_MAX + 3];
    size_t count;
};

static const char *region_of(const Atoll__Datastore__V1__Endpoint *endpoint)
{
    return endpoint->settings->region ?: "us-east-1";
}

static bool has_bucket_in_path(const Atoll__Datastore__V1__Endpoint *endpoint)
{
    struct atl_ip ip;
    return endpoint->settings->path_style ||
           atl_ip_from_text(endpoint->endpoint, strlen(endpoint->endpoint), &ip);
}

const char *backup_s3_host(const Atoll__Datastore__V1__Endpoint *endpoint, const char *bucket,
                           struct atl_arena *arena)
{
    const char *host = atl_text_after(endpoint->endpoint, BUCKET_MARK) ?: endpoint->endpoint;
    const char *mark = strstr(host, REGION_MARK);
    if (strchr(host, ':') != NULL)
        return atl_arena_format(arena, "[%s]", host);
    if (mark != NULL)
        host = atl_arena_format(arena, "%.*s%s%s", (int)(mark - host), host, region_of(endpoint),
                                mark + strlen(REGION_MARK));
    return bucket == NULL || has_bucket_in_path(endpoint) ? host
                                                          : atl_arena_format(arena, "%s.%s", bucket, host);
}

static const char *write_hex(const uint8_t *bytes, size_t size, struct atl_arena *arena)
{
    static const char digits[] = "0123456789abcdef";
    char *text = atl_arena_alloc(arena, 2 * size + 1);
    for (size_t i = 0; i < size; i++) {
        text[2 * i] = digits[bytes[i] >> 4];
        text[2 * i + 1] = digits[bytes[i] & 15];
    }
    return text;
}

static const uint8_t *hash_md5(const char *bytes, size_t size, struct atl_arena *arena)
{
    uint8_t *hash = atl_arena_alloc(arena, MD5_BYTES);
    const int result = EVP_Digest(bytes, size, hash, NULL, EVP_md5(), NULL);
    atl_assert(result == 1);
    return hash;
}

const char *backup_s3_md5_base64(const char *bytes, size_t size, struct atl_arena *arena)
{
    return atl_base64_encode((const char *)hash_md5(bytes, size, arena), MD5_BYTES, arena);
}

const char *backup_s3_md5_hex(const char *bytes, size_t size, struct atl_arena *arena)
{
    return write_hex(hash_md5(bytes, size, arena), MD5_BYTES, arena);
}

static const char *hash_sha256(const char *bytes, size_t size, struct atl_arena *arena)
{
    const struct atl_pbs_digest hash = atl_pbs_digest_of(NULL, bytes, size);
    return write_hex(hash.bytes, sizeof hash.bytes, arena);
}

static struct atl_pbs_digest make_hmac(const void *key, size_t key_size, const char *text)
{
    struct atl_pbs_digest code = {0};
    const uint8_t *result =
        HMAC(EVP_sha256(), key, (int)key_size, (const uint8_t *)text, strlen(text), code.bytes, NULL);
    atl_assert(result != NULL);
    return code;
}

static const char *make_signature(const Atoll__Datastore__V1__Account *account, const char *date,
                                  const char *text, struct atl_arena *arena)
{
    const char *const steps[] = {region_of(account->endpoint), "s3", "aws4_request", text};
    const char *secret = atl_arena_format(arena, "AWS4%s", account->secret);
    struct atl_pbs_digest code = make_hmac(secret, strlen(secret), date);
    for (size_t i = 0; i < ATL_COUNT(steps); i++)
        code = make_hmac(code.bytes, sizeof code.bytes, steps[i]);
    return write_hex(code.bytes, sizeof code.bytes, arena);
}

static int compare_pairs(const void *a, const void *b)
{
    const struct backup_s3_pair *left = a;
    const struct backup_s3_pair *right = b;
    return strcmp(left->name, right->name);
}

static void merge_pairs(struct pairs *pairs, const struct backup_s3_pair given[BACKUP_S3_PAIRS_MAX])
{
    for (size_t i = 0; i < BACKUP_S3_PAIRS_MAX; i++)
        if (given[i].value != NULL)
            pairs->items[pairs->count++] = given[i];
    qsort(pairs->items, pairs->count, sizeof *pairs->items, compare_pairs);
}

static const char *write_query(const struct backup_s3_request *request, struct atl_arena *arena)
{
    struct pairs pairs = {0};
    const char *query = "";
    merge_pairs(&pairs, request->query);
    for (size_t i = 0; i < pairs.count; i++)
        query = atl_arena_format(arena, "%s%s%s=%s", query, i > 0 ? "&" : "", pairs.items[i].name,
                                 atl_url_escape(pairs.items[i].value, arena));
    return query;
}

static const char *write_path(const Atoll__Datastore__V1__Endpoint *endpoint,
                              const struct backup_s3_request *request, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf path = {0};
    if (request->bucket != NULL && has_bucket_in_path(endpoint))
        atl_buf_printf(&path, "/%s", request->bucket);
    if (request->key != NULL || path.length == 0)
        atl_buf_char(&path, '/');
    atl_url_add_escaped(&path, request->key ?: "", ATL_URL_UNRESERVED "/");
    return atl_arena_strdup(arena, path.data);
}

static const char *write_stamp(int64_t now, struct atl_arena *arena)
{
    char time[ATL_PBS_TIME_TEXT_SIZE];
    atl_pbs_time_to_text(now, time);
    return atl_arena_format(arena, "%.4s%.2s%.5s%.2s%.3s", time, time + 5, time + 8, time + 14, time + 17);
}

struct backup_s3_signed backup_s3_sign(const Atoll__Datastore__V1__Account *account,
                                       const struct backup_s3_request *request, int64_t now,
                                       struct atl_arena *arena)
{
    const Atoll__Datastore__V1__Endpoint *endpoint = account->endpoint;
    const char *host = backup_s3_host(endpoint, request->bucket, arena);
    if (endpoint->settings->has_port && endpoint->settings->port != HTTPS_PORT)
        host = atl_arena_format(arena, "%s:%" PRIu32, host, endpoint->settings->port);
    const char *path = write_path(endpoint, request, arena);
    const char *query = write_query(request, arena);
    struct backup_s3_signed result = {
        .url = atl_arena_format(arena, "https://%s%s%s%s", host, path, query[0] != '\0' ? "?" : "", query)};

    const char *stamp = write_stamp(now, arena);
    const char *body_hash = request->body_sha256 != NULL
                                ? write_hex(request->body_sha256, SHA256_BYTES, arena)
                                : hash_sha256(request->body ?: "", request->body_size, arena);
    struct pairs headers = {{{"host", host}, {"x-amz-content-sha256", body_hash}, {"x-amz-date", stamp}}, 3};
    ATL_BUF_AT_EXIT struct atl_buf canonical = {0};
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    merge_pairs(&headers, request->headers);
    atl_buf_printf(&canonical, "%s\n%s\n%s\n", request->method, path, query);
    for (size_t i = 0; i < headers.count; i++) {
        const struct backup_s3_pair *header = &headers.items[i];
        atl_buf_printf(&canonical, "%s:%s\n", header->name, header->value);
        atl_buf_printf(&names, "%s%s", i > 0 ? ";" : "", header->name);
        result.headers[i] = atl_arena_format(arena, "%s: %s", header->name, header->value);
    }
    atl_buf_printf(&canonical, "\n%s\n%s", names.data, body_hash);

    const char *date = atl_arena_strndup(arena, stamp, DATE_LENGTH);
    const char *scope = atl_arena_format(arena, "%s/%s/s3/aws4_request", date, region_of(endpoint));
    const char *text = atl_arena_format(arena, ALGORITHM "\n%s\n%s\n%s", stamp, scope,
                                        hash_sha256(canonical.data, canonical.length, arena));
    result.headers[headers.count] = atl_arena_format(
        arena, "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
        endpoint->access_key, scope, names.data, make_signature(account, date, text, arena));
    result.headers[headers.count + 1] = "Expect:"; /* saves a round trip for each chunk */
    return result;
}
