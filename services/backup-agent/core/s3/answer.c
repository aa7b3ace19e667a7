/* The answers of a provider; see answer.h. */
#include "core/s3/answer.h"

#include <stdio.h>
#include <string.h>

#include "backup/format/snapshot.h"
#include "pure/base/array.h"
#include "pure/base/backoff.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

constexpr atl_ns FIRST_PAUSE = 250 * ATL_MS;

constexpr int LONGEST_PAUSE_S = 30;
constexpr int WORD_LENGTH_MAX = 1024;
constexpr int SECONDS_LENGTH = 19;

const char *backup_s3_word(const char *text, struct atl_arena *arena)
{
    size_t length = text != NULL ? strnlen(text, WORD_LENGTH_MAX) : 0;
    if (length >= 2 && text[0] == '"' && text[length - 1] == '"') {
        text++;
        length -= 2;
    }
    return length > 0 ? atl_url_escape(atl_arena_strndup(arena, text, length), arena) : BACKUP_S3_NONE;
}

bool backup_s3_read_time(const char *text, int64_t *ret_time)
{
    char whole[ATL_PBS_TIME_TEXT_SIZE];
    if (strlen(text) <= SECONDS_LENGTH)
        return false;
    const char *zone = text + SECONDS_LENGTH;
    if (*zone == '.')
        zone += 1 + strspn(zone + 1, "0123456789");
    (void)snprintf(whole, sizeof whole, "%.19sZ", text);
    return (strcmp(zone, "Z") == 0 || strcmp(zone, "+00:00") == 0) && atl_pbs_time_from_text(whole, ret_time);
}

static const char *decode_key(const char *text, struct atl_arena *arena)
{
    char *key = atl_arena_strdup(arena, text);
    for (char *plus = strchr(key, '+'); plus != NULL; plus = strchr(plus, '+'))
        *plus = ' ';
    return atl_url_unescape(key);
}

/* Blanks at the ends belong to a key. */
static const char *find_exact_text(const struct atl_xml *element, const char *name)
{
    const struct atl_xml *child = atl_xml_child(element, name);
    return child != NULL ? child->text : "";
}

static bool read_version(const struct atl_xml *entry, bool is_encoded, struct atl_arena *arena,
                         struct backup_s3_version *version)
{
    const char *key = find_exact_text(entry, "Key");
    version->key = is_encoded ? decode_key(key, arena) : key;
    version->id = backup_s3_word(atl_xml_child_text(entry, "VersionId", arena), arena);
    version->tag = backup_s3_word(atl_xml_child_text(entry, "ETag", arena), arena);
    return key[0] != '\0' &&
           backup_s3_read_time(atl_xml_child_text(entry, "LastModified", arena), &version->time) &&
           (version->is_marker ||
            atl_uint_from_text(atl_xml_child_text(entry, "Size", arena), &version->size));
}

/* Some providers encode the keys, but not the marker. */
static void read_markers(const struct atl_xml *top, bool is_encoded, struct atl_arena *arena,
                         struct backup_s3_page *page)
{
    const char *id = atl_xml_child_text(top, "NextVersionIdMarker", arena);
    page->next = find_exact_text(top, "NextKeyMarker");
    page->next_id = id[0] != '\0' ? id : NULL;
    if (is_encoded && (page->count == 0 || strcmp(page->next, page->items[page->count - 1].key) != 0))
        page->next = decode_key(page->next, arena);
}

static enum atl_code fail_page(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "the provider has sent an invalid list of objects");
}

enum atl_code backup_s3_read_page(const struct atl_xml *top, bool has_versions, struct atl_arena *arena,
                                  struct backup_s3_page *ret_page, struct atl_error *err)
{
    const bool is_encoded = strcmp(atl_xml_child_text(top, "EncodingType", arena), "url") == 0;
    struct backup_s3_page page = {0};
    bool is_truncated = false;
    if (top == NULL || strcmp(top->name, has_versions ? "ListVersionsResult" : "ListBucketResult") != 0 ||
        !atl_bool_from_text(atl_xml_child_text(top, "IsTruncated", arena), &is_truncated))
        return fail_page(err);
    for (const struct atl_xml *entry = top->child; entry != NULL; entry = entry->sibling) {
        struct backup_s3_version version = {.is_marker = strcmp(entry->name, "DeleteMarker") == 0};
        if (!version.is_marker && strcmp(entry->name, has_versions ? "Version" : "Contents") != 0)
            continue;
        if (!read_version(entry, is_encoded, arena, &version))
            return fail_page(err);
        ATL_PUSH(arena, &page, version);
    }
    if (is_truncated && has_versions)
        read_markers(top, is_encoded, arena, &page);
    else if (is_truncated)
        page.next = atl_xml_child_text(top, "NextContinuationToken", arena);
    if (atl_text_is(page.next, ""))
        return fail_page(err);
    *ret_page = page;
    return ATL_OK;
}

#define SKEWED "RequestTimeTooSkewed"
constexpr int SKEW_S = 300; /* providers allow 15 minutes, and some only 5 */

/* The first row that fits decides. A 404 without a known word may come from a proxy, so it is not ABSENT. */
static const struct failure {
    long status;      /* 0: any */
    const char *word; /* NULL: any */
    enum atl_code code;
    const char *advice;
} failures[] = {
    {404, "NoSuchKey", ATL_E_ABSENT, ""},
    {404, "NoSuchVersion", ATL_E_ABSENT, ""},
    {0, "NoSuchObjectLockConfiguration", ATL_E_ABSENT, ""},
    {0, "ObjectLockConfigurationNotFoundError", ATL_E_ABSENT, ""},
    {0, "NoSuchBucket", ATL_E_IO, "; create the bucket first"},
    {0, "InvalidAccessKeyId", ATL_E_IO, "; check access-key of the endpoint"},
    {0, "SignatureDoesNotMatch", ATL_E_IO, "; check secret-key of the endpoint"},
    {0, "AuthorizationHeaderMalformed", ATL_E_IO, "; check the region of the endpoint"},
    {0, SKEWED, ATL_E_UNAVAILABLE, ""},
    {0, "InvalidObjectState", ATL_E_IO, "; a lifecycle rule has moved the object to an archive"},
    {0, "RequestTimeout", ATL_E_UNAVAILABLE, ""},
    {0, "SlowDown", ATL_E_LIMIT, ""},
    {301, NULL, ATL_E_IO, "; check the host name and the region of the endpoint"},
    {400, NULL, ATL_E_DENIED, ""},
    {403, NULL, ATL_E_DENIED, ""},
    {405, NULL, ATL_E_UNIMPLEMENTED, ""},
    {408, NULL, ATL_E_UNAVAILABLE, ""},
    {409, NULL, ATL_E_UNAVAILABLE, ""},
    {412, NULL, ATL_E_EXISTS, ""},
    {429, NULL, ATL_E_LIMIT, ""},
    {500, NULL, ATL_E_UNAVAILABLE, ""},
    {501, NULL, ATL_E_UNIMPLEMENTED, ""},
    {502, NULL, ATL_E_UNAVAILABLE, ""},
    {503, NULL, ATL_E_LIMIT, ""},
    {504, NULL, ATL_E_UNAVAILABLE, ""},
    {0, NULL, ATL_E_IO, ""},
};

enum atl_code backup_s3_read_failure(long status, const struct atl_xml *top, struct atl_arena *arena,
                                     struct atl_error *err)
{
    const char *word = atl_xml_child_text(top, "Code", arena);
    const char *message = atl_xml_child_text(top, "Message", arena);
    const struct failure *row = failures;
    while ((row->status != 0 && row->status != status) || (row->word != NULL && strcmp(row->word, word) != 0))
        row++;
    return atl_fail(err, row->code, NULL, "the provider answers %ld%s%.48s%s%s", status,
                    word[0] != '\0' ? " " : "", word,
                    message[0] != '\0' ? atl_arena_format(arena, " (%.140s)", message) : "", row->advice);
}

bool backup_s3_blames_clock(const struct atl_xml *top, int64_t difference_s, struct atl_arena *arena)
{
    return strcmp(atl_xml_child_text(top, "Code", arena), SKEWED) == 0 &&
           (difference_s >= SKEW_S || difference_s <= -SKEW_S);
}

atl_ns backup_s3_next_pause(struct backup_s3_retry *retry, enum atl_code code, const char *retry_after,
                            uint8_t random)
{
    uint64_t wanted_s = 0;
    retry->half_tries += code == ATL_E_LIMIT ? 1 : 2;
    if ((code != ATL_E_LIMIT && code != ATL_E_UNAVAILABLE) || retry->half_tries >= 2 * retry->tries_max)
        return 0;
    retry->pause = atl_backoff_next(retry->pause, FIRST_PAUSE, LONGEST_PAUSE_S * ATL_SECOND);
    if (retry_after != NULL && atl_uint_from_text(retry_after, &wanted_s)) {
        const atl_ns wanted = (atl_ns)(wanted_s < LONGEST_PAUSE_S ? wanted_s : LONGEST_PAUSE_S) * ATL_SECOND;
        retry->pause = wanted > retry->pause ? wanted : retry->pause;
    }
    return retry->pause +
           retry->pause / 1024 * random; /* up to a quarter more, so that clients drift apart */
}
