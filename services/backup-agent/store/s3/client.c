/* The calls to a bucket; see client.h. */
#include "store/s3/client.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "backup/format/snapshot.h"
#include "backup/transfer.h"
#include "core/s3/sign.h"
#include "core/store/sync_request.h"
#include "http/client.h"
#include "io/loop.h"
#include "io/random.h"
#include "io/wait.h"
#include "io/xml_read.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/url.h"

constexpr int WIDTH_DEFAULT = 8;
constexpr int WIDTH_MAX = 64;
constexpr int PATIENT_TRIES = 10;
constexpr int IMPATIENT_TRIES = 2;
constexpr int PAGES_MAX = 1 << 18;
constexpr int VERSIONS_MAX = 1 << 25;
constexpr int FAILURE_BYTES_MAX = 1 << 16;

struct backup_s3 {
    struct backup_s3_options options;
    struct backup_s3_counters counters;
    struct atl_pbs_throttle bytes_in, bytes_out, reads, writes;
    _Atomic atl_ns quiet_until; /* after a "slow down", no thread sends before this time */
    atomic_bool needs_md5;      /* a bucket with a default retention demands it for all uploads */
    pthread_mutex_t lock;       /* guards `idle`, and the first uses of libcurl and libxml2 */
    struct atl_http_client *idle[WIDTH_MAX];
    size_t idle_count;
};

/* One request with its answer. */
struct s3_call {
    struct backup_s3_request request;
    struct atl_buf *sink; /* gets the body of a success; NULL: that is XML or empty */
    size_t max_bytes;     /* of the sink */

    struct backup_s3 *s3;
    struct atl_http_client *client;
    struct atl_arena arena;
    struct atl_buf text;
    struct atl_xml *top;
    const char *id, *tag, *retry_after;
    bool is_too_large;
};

#define S3_CALL_AT_EXIT ATL_CLEANUP(s3_call_done)
static void s3_call_done(struct s3_call *call)
{
    atl_arena_done(&call->arena);
    atl_buf_done(&call->text);
}

static uint64_t choose_rate(const char *text, uint32_t other_kib_s)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    uint32_t kib_s = 0;
    if (!backup_rate_from_text(text ?: "0", &arena, &kib_s) || kib_s == 0 ||
        (other_kib_s != 0 && other_kib_s < kib_s))
        kib_s = other_kib_s;
    return (uint64_t)kib_s * 1024;
}

struct backup_s3 *backup_s3_new(const struct backup_s3_options *options)
{
    static const atomic_bool never = false;
    const Atoll__Datastore__V1__EndpointSettings *settings = options->account->endpoint->settings;
    struct backup_s3 *s3 = atl_new0(struct backup_s3);
    s3->options = *options;
    s3->options.cancel = options->cancel ?: &never;
    s3->bytes_in.bytes_per_second = choose_rate(settings->rate_in, 0);
    s3->bytes_out.bytes_per_second = choose_rate(settings->rate_out, options->upload_kib_s);
    s3->reads.bytes_per_second = settings->limit_passive_requests;
    s3->writes.bytes_per_second = settings->limit_active_requests;
    pthread_mutex_init(&s3->lock, NULL);
    return s3;
}

void backup_s3_free(struct backup_s3 **s3)
{
    struct backup_s3 *own = ATL_STEAL(*s3);
    if (own == NULL)
        return;
    for (size_t i = 0; i < own->idle_count; i++)
        atl_http_client_free(&own->idle[i]);
    pthread_mutex_destroy(&own->lock);
    free(own);
}

const struct backup_s3_counters *backup_s3_counters(const struct backup_s3 *s3)
{
    return &s3->counters;
}

unsigned int backup_s3_width(const struct backup_s3 *s3)
{
    return s3->options.account->endpoint->settings->connections ?: WIDTH_DEFAULT;
}

/* --- one request --- */

static struct atl_http_client *take_client(struct backup_s3 *s3)
{
    static const struct atl_http_limits patient = {
        .connect = 20 * ATL_SECOND, .total = 60 * ATL_MINUTE, .silence = ATL_MINUTE};
    static const struct atl_http_limits impatient = {.total = 10 * ATL_SECOND};
    const struct atl_http_policy policy = {.fingerprint =
                                               s3->options.account->endpoint->settings->fingerprint,
                                           .limits = s3->options.is_impatient ? impatient : patient,
                                           .cancel = s3->options.cancel,
                                           .agent = "atoll",
                                           .avoids_http2 = true};
    pthread_mutex_lock(&s3->lock);
    struct atl_http_client *client =
        s3->idle_count > 0 ? s3->idle[--s3->idle_count] : atl_http_client_new(&policy);
    pthread_mutex_unlock(&s3->lock);
    return client;
}

static void return_client(struct backup_s3 *s3, struct atl_http_client *client)
{
    pthread_mutex_lock(&s3->lock);
    if (s3->idle_count < WIDTH_MAX)
        s3->idle[s3->idle_count++] = ATL_STEAL(client);
    pthread_mutex_unlock(&s3->lock);
    atl_http_client_free(&client);
}

static bool has_succeeded(const struct s3_call *call)
{
    return atl_http_client_reply(call->client)->status / 100 == 2;
}

static enum atl_code on_piece(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    struct s3_call *call = user;
    const bool is_object = call->sink != NULL && has_succeeded(call);
    struct atl_buf *target = is_object ? call->sink : &call->text;
    const size_t text_max_bytes = has_succeeded(call) ? ATL_XML_MAX_BYTES : FAILURE_BYTES_MAX;
    call->s3->counters.downloaded_bytes += size;
    if (target->length + size > (is_object ? call->max_bytes : text_max_bytes)) {
        call->is_too_large = is_object;
        return atl_fail(err, ATL_E_IO, NULL, "the answer is too large");
    }
    atl_buf_add(target, bytes, size);
    return ATL_OK;
}

static void pay(const struct backup_s3 *s3, struct atl_pbs_throttle *throttle, size_t amount)
{
    if (amount > 0)
        atl_pbs_throttle_wait(throttle, amount, s3->options.cancel, s3->options.cancel);
}

/* The bytes come first, because the other two waits space the requests. */
static enum atl_code await_turn(struct backup_s3 *s3, const struct backup_s3_request *request,
                                struct atl_error *err)
{
    const bool reads = strcmp(request->method, "GET") == 0;
    pay(s3, &s3->bytes_out, request->body_size);
    for (atl_ns rest = 0; (rest = s3->quiet_until - atl_clock_monotonic()) > 0;)
        if (!atl_wait_sleep(rest, s3->options.cancel))
            break;
    pay(s3, reads ? &s3->reads : &s3->writes, 1);
    if (*s3->options.cancel)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    s3->counters.gets += reads;
    s3->counters.puts += request->body != NULL;
    s3->counters.deletes += !reads && request->body == NULL;
    s3->counters.uploaded_bytes += request->body_size;
    return ATL_OK;
}

static enum atl_code explain_transport(const struct s3_call *call, const struct atl_error *why,
                                       struct atl_error *err)
{
    if (call->is_too_large)
        return atl_fail(err, ATL_E_INVALID, NULL, "the object is too large");
    if (why->code == ATL_E_CANCELLED)
        return atl_fail(err, why->code, NULL, "the task was stopped");
    if (why->code == ATL_E_UNAUTHENTICATED)
        return atl_fail(err, ATL_E_IO, NULL,
                        "the certificate of the provider is not trusted; its fingerprint is %s",
                        atl_http_client_fingerprint(call->client));
    const bool may_pass = why->code == ATL_E_UNAVAILABLE || why->code == ATL_E_DEADLINE;
    return atl_fail(err, may_pass ? ATL_E_UNAVAILABLE : ATL_E_IO, NULL, "%s", why->text);
}

static enum atl_code explain_refusal(struct s3_call *call, struct atl_error *err)
{
    const char *date = atl_http_client_header(call->client, "date");
    struct tm time = {0};
    const int64_t difference_s = date != NULL && strptime(date, "%a, %d %b %Y %H:%M:%S GMT", &time) != NULL
                                     ? timegm(&time) - atl_clock_wall_seconds()
                                     : 0;
    if (backup_s3_blames_clock(call->top, difference_s, &call->arena))
        return atl_fail(err, ATL_E_IO, NULL,
                        "the clock of the provider differs by %" PRId64 " s; set the clock of this node",
                        difference_s);
    return backup_s3_read_failure(atl_http_client_reply(call->client)->status, call->top, &call->arena, err);
}

static enum atl_code try_call(struct s3_call *call, struct atl_error *err)
{
    struct backup_s3 *s3 = call->s3;
    struct atl_arena *arena = &call->arena;
    struct atl_error why = {0};
    ATL_TRY(await_turn(s3, &call->request, err));
    const struct backup_s3_signed wire =
        backup_s3_sign(s3->options.account, &call->request, atl_clock_wall_seconds(), arena);
    const struct atl_http_call http = {.method = call->request.method,
                                       .url = wire.url,
                                       .headers = wire.headers,
                                       .body = call->request.body,
                                       .body_size = call->request.body_size,
                                       .consume = on_piece,
                                       .user = call};
    atl_buf_reset(&call->text);
    if (call->sink != NULL)
        atl_buf_reset(call->sink);
    call->retry_after = NULL;
    if (atl_http_send(call->client, &http, &why) != ATL_OK)
        return explain_transport(call, &why, err);

    pay(s3, &s3->bytes_in, call->text.length + (call->sink != NULL ? call->sink->length : 0));
    call->id = atl_arena_copy_text(arena, atl_http_client_header(call->client, "x-amz-version-id"));
    call->tag = atl_arena_copy_text(arena, atl_http_client_header(call->client, "etag"));
    call->retry_after = atl_arena_copy_text(arena, atl_http_client_header(call->client, "retry-after"));
    pthread_mutex_lock(&s3->lock);
    if (atl_xml_read(call->text.data, call->text.length, arena, &call->top, NULL) != ATL_OK)
        call->top = NULL;
    pthread_mutex_unlock(&s3->lock);
    if (has_succeeded(call) && (call->top == NULL || strcmp(call->top->name, "Error") != 0))
        return ATL_OK;
    return explain_refusal(call, err);
}

/* Returns false to give up. */
static bool await_retry(const struct s3_call *call, struct backup_s3_retry *retry, enum atl_code code)
{
    struct backup_s3 *s3 = call->s3;
    uint8_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    const atl_ns pause = backup_s3_next_pause(retry, code, call->retry_after, random);
    if (pause == 0)
        return false;
    if (code == ATL_E_LIMIT) {
        const atl_ns until = atl_clock_monotonic() + retry->pause;
        atl_ns before = s3->quiet_until;
        while (before < until && !atomic_compare_exchange_weak(&s3->quiet_until, &before, until)) {
        }
        s3->counters.slowdowns++;
    }
    (void)atl_wait_sleep(pause, s3->options.cancel); /* the next try reports a cancellation */
    return true;
}

static enum atl_code run_call(struct backup_s3 *s3, struct s3_call *call, const char *key,
                              struct atl_error *err)
{
    struct backup_s3_retry retry = {.tries_max = s3->options.is_impatient ? IMPATIENT_TRIES : PATIENT_TRIES};
    struct atl_error why = {0};
    call->s3 = s3;
    call->client = take_client(s3);
    call->request.bucket = s3->options.bucket;
    call->request.key = key != NULL ? atl_arena_format(&call->arena, "%s/%s", s3->options.prefix, key) : NULL;
    enum atl_code code = try_call(call, &why);
    while (code != ATL_OK && await_retry(call, &retry, code))
        code = try_call(call, &why);
    return_client(s3, ATL_STEAL(call->client));
    if (code == ATL_OK)
        return ATL_OK;
    if (code == ATL_E_CANCELLED)
        return atl_fail(err, code, NULL, "%s", why.text);
    return atl_fail(err, code == ATL_E_LIMIT || code == ATL_E_UNAVAILABLE ? ATL_E_IO : code, NULL,
                    "S3 endpoint '%s': %s %s/%s: %s", s3->options.account->endpoint->id, call->request.method,
                    s3->options.bucket ?: "", call->request.key ?: "", why.text);
}

/* --- objects --- */

static enum atl_code run_on_version(struct backup_s3 *s3, struct s3_call *call, const char *key,
                                    const char *id, struct atl_error *err)
{
    if (strcmp(id, BACKUP_S3_NONE) != 0)
        call->request.query[BACKUP_S3_PAIRS_MAX - 1] =
            (struct backup_s3_pair){"versionId", atl_url_unescape(atl_arena_strdup(&call->arena, id))};
    return run_call(s3, call, key, err);
}

enum atl_code backup_s3_get(struct backup_s3 *s3, const char *key, const char *id, size_t max_bytes,
                            struct atl_buf *bytes, struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {.request.method = "GET", .sink = bytes, .max_bytes = max_bytes};
    atl_buf_text(bytes, "");
    return run_on_version(s3, &call, key, id, err);
}

static const char *name_mode(const struct backup_s3 *s3)
{
    return atl_text_is(s3->options.lock_mode, "compliance") ? "COMPLIANCE" : "GOVERNANCE";
}

static const char *write_md5(const struct backup_s3_put *put, struct atl_arena *arena)
{
    if (put->sums != NULL)
        return atl_base64_encode((const char *)put->sums->md5, sizeof put->sums->md5, arena);
    return backup_s3_md5_base64(put->bytes->data ?: "", put->bytes->length, arena);
}

static enum atl_code send_object(struct backup_s3 *s3, const struct backup_s3_put *put, bool with_md5,
                                 struct s3_call *call, struct atl_error *err)
{
    const bool locks = put->locked_until != 0;
    const char *body = put->bytes->length > 0 ? put->bytes->data : "";
    char *until = atl_arena_alloc(&call->arena, ATL_PBS_TIME_TEXT_SIZE);
    atl_pbs_time_to_text(put->locked_until, until);
    call->request = (struct backup_s3_request){
        .method = "PUT",
        .headers = {{"content-type", "application/octet-stream"},
                    {"content-md5", with_md5 ? write_md5(put, &call->arena) : NULL},
                    {"if-none-match", put->is_exclusive ? "*" : NULL},
                    {"x-amz-object-lock-mode", locks ? name_mode(s3) : NULL},
                    {"x-amz-object-lock-retain-until-date", locks ? until : NULL}},
        .body = body,
        .body_size = put->bytes->length,
        .body_sha256 = put->sums != NULL ? put->sums->sha256 : NULL};
    return run_call(s3, call, put->key, err);
}

/* The signed hash already protects the body, so the MD5 is only for providers that demand it. */
enum atl_code backup_s3_put(struct backup_s3 *s3, const struct backup_s3_put *put, struct atl_arena *arena,
                            struct backup_s3_version *ret_version, struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {0};
    const bool with_md5 = put->locked_until != 0 || s3->needs_md5;
    enum atl_code code = send_object(s3, put, with_md5, &call, err);
    if (code == ATL_E_DENIED && !with_md5) {
        s3->needs_md5 = true;
        code = send_object(s3, put, true, &call, err);
    }
    if (code != ATL_OK)
        return code;
    if (call.tag == NULL || (put->locked_until != 0 && call.id == NULL))
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                        "the provider has accepted '%s', but names no %s of it", put->key,
                        call.tag == NULL ? "entity tag" : "version");
    *ret_version = (struct backup_s3_version){.key = put->key,
                                              .id = backup_s3_word(call.id, arena),
                                              .tag = backup_s3_word(call.tag, arena),
                                              .size = put->bytes->length};
    return ATL_OK;
}

enum atl_code backup_s3_delete(struct backup_s3 *s3, const char *key, const char *id, struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {.request.method = "DELETE"};
    const enum atl_code code = run_on_version(s3, &call, key, id, err);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

enum atl_code backup_s3_extend_lock(struct backup_s3 *s3, const char *key, const char *id, int64_t until,
                                    struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {0};
    char date[ATL_PBS_TIME_TEXT_SIZE];
    atl_pbs_time_to_text(until, date);
    const char *body = atl_arena_format(&call.arena,
                                        "<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
                                        "<Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
                                        name_mode(s3), date);
    call.request = (struct backup_s3_request){
        .method = "PUT",
        .query = {{"retention", ""}},
        .headers = {{"content-type", "application/xml"},
                    {"content-md5", backup_s3_md5_base64(body, strlen(body), &call.arena)}},
        .body = body,
        .body_size = strlen(body)};
    s3->counters.extensions++;
    return run_on_version(s3, &call, key, id, err);
}

enum atl_code backup_s3_read_lock(struct backup_s3 *s3, const char *key, const char *id, int64_t *ret_until,
                                  struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {.request = {.method = "GET", .query = {{"retention", ""}}}};
    const enum atl_code code = run_on_version(s3, &call, key, id, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    const char *mode = atl_xml_child_text(call.top, "Mode", &call.arena);
    if ((strcmp(mode, name_mode(s3)) != 0 && strcmp(mode, "COMPLIANCE") != 0) ||
        !backup_s3_read_time(atl_xml_child_text(call.top, "RetainUntilDate", &call.arena), ret_until))
        *ret_until = 0;
    return ATL_OK;
}

/* --- lists --- */

/* A key that is limited to objects may not ask for the bucket's settings. Then a listing tells. */
enum atl_code backup_s3_has_versions(struct backup_s3 *s3, bool *ret_has_versions, struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {.request = {.method = "GET", .query = {{"versioning", ""}}}};
    enum atl_code code = run_call(s3, &call, NULL, err);
    bool has_versions = atl_xml_child_text(call.top, "Status", &call.arena)[0] != '\0';
    if (code == ATL_E_DENIED) {
        const char *prefix = atl_arena_format(&call.arena, "%s/", s3->options.prefix);
        call.request = (struct backup_s3_request){
            .method = "GET",
            .query = {{"versions", ""}, {"max-keys", "1"}, {"encoding-type", "url"}, {"prefix", prefix}}};
        code = run_call(s3, &call, NULL, err);
        has_versions = call.top != NULL && strcmp(call.top->name, "ListVersionsResult") == 0;
    }
    if (code != ATL_OK && code != ATL_E_DENIED && code != ATL_E_UNIMPLEMENTED)
        return code;
    *ret_has_versions = code == ATL_OK && has_versions;
    return ATL_OK;
}

static void observe_page(const struct backup_s3 *s3, const struct backup_s3_page *page, const char *prefix,
                         struct backup_s3_ledger *ledger)
{
    for (size_t i = 0; i < page->count; i++) {
        struct backup_s3_version version = page->items[i];
        if (!atl_text_begins(version.key, prefix))
            continue;
        version.key += strlen(s3->options.prefix) + 1;
        backup_s3_ledger_observe(ledger, &version);
    }
}

/* Without the encoding, one key with a control byte would make a page unreadable. */
enum atl_code backup_s3_list(struct backup_s3 *s3, const char *folder, bool has_versions,
                             struct backup_s3_ledger *ledger, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *prefix = atl_format("%s/%s", s3->options.prefix, folder);
    ATL_ARENA_AT_EXIT struct atl_arena markers = {0};
    const struct backup_s3_pair kind = {has_versions ? "versions" : "list-type", has_versions ? "" : "2"};
    struct backup_s3_pair next = {has_versions ? "key-marker" : "continuation-token", NULL};
    struct backup_s3_pair next_id = {"version-id-marker", NULL};
    for (size_t i = 0; i < PAGES_MAX && ledger->version_count < VERSIONS_MAX; i++) {
        S3_CALL_AT_EXIT struct s3_call call = {
            .request = {.method = "GET",
                        .query = {kind, next, next_id, {"prefix", prefix}, {"encoding-type", "url"}}}};
        struct backup_s3_page page;
        ATL_TRY(run_call(s3, &call, NULL, err));
        ATL_TRY(backup_s3_read_page(call.top, has_versions, &call.arena, &page, err));
        observe_page(s3, &page, prefix, ledger);
        if (page.next == NULL)
            return ATL_OK;
        if (atl_text_is(page.next, next.value) && atl_text_is(page.next_id, next_id.value))
            break;
        atl_arena_reset(&markers);
        next.value = atl_arena_strdup(&markers, page.next);
        next_id.value = atl_arena_copy_text(&markers, page.next_id);
    }
    return atl_fail(err, ATL_E_IO, NULL, "the list of '%s' does not end, or has more than %d objects", prefix,
                    VERSIONS_MAX);
}

enum atl_code backup_s3_list_buckets(struct backup_s3 *s3, struct atl_arena *arena, struct atl_list *names,
                                     struct atl_error *err)
{
    S3_CALL_AT_EXIT struct s3_call call = {.request.method = "GET"};
    ATL_TRY(run_call(s3, &call, NULL, err));
    if (call.top == NULL || strcmp(call.top->name, "ListAllMyBucketsResult") != 0)
        return atl_fail(err, ATL_E_IO, NULL, "the provider has sent an invalid list of buckets");
    for (const struct atl_xml *bucket = NULL; (bucket = atl_xml_find(call.top, bucket, "Bucket")) != NULL;)
        atl_list_append(names, atl_arena_strdup(arena, atl_xml_child_text(bucket, "Name", arena)), arena);
    atl_list_sort(names);
    return ATL_OK;
}
