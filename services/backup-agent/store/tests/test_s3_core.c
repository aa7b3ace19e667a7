/* The pure parts of stores in buckets: signatures, answers, keys, the ledger and the dates of locks. */
#include "atl_test.h"

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/s3.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "core/s3/layout.h"
#include "core/s3/rules.h"
#include "core/s3/sign.h"
#include "core/store/sync_plan.h"
#include "io/xml_read.h"

#define LEDGER_AT_EXIT ATL_CLEANUP(backup_s3_ledger_done)
#define MANIFEST       ".cnt/ns/a/ns/ns/vm/100/2026-01-31T12:00:00Z/index.json.blob"
#define NOON           INT64_C(1769860800)
#define DAY            INT64_C(86400)

/* botocore has computed the expected signature. */
static void a_signature_covers_escaped_and_sorted_parts(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto account = pb_datastore_account();
    account.endpoint = pb_datastore_endpoint_new(&arena);
    account.endpoint->settings = pb_datastore_endpoint_settings_new(&arena);
    pb_datastore_account_set_secret(&account, "secret");
    pb_datastore_endpoint_set_access_key(account.endpoint, "KEY");
    pb_datastore_endpoint_set_endpoint(account.endpoint, "{{bucket}}.s3.{{region}}.example.test");
    pb_datastore_endpoint_settings_set_region(account.endpoint->settings, "eu-1");
    pb_datastore_endpoint_settings_set_port(account.endpoint->settings, 9000);
    const struct backup_s3_request request = {
        .method = "PUT",
        .bucket = "vault",
        .key = "main/vm/1/11:00Z",
        .query = {{"versionId", "a+b/c"}, {"unset", NULL}, {"retention", ""}},
        .headers = {{"x-amz-meta-a-b", "2"}, {"x-amz-meta-a", "1"}},
        .body = "body",
        .body_size = 4};
    const struct backup_s3_signed wire = backup_s3_sign(&account, &request, NOON, &arena);
    assert_int_equal(backup_s3_check_endpoint(account.endpoint, NULL), ATL_OK);
    assert_string_equal(
        wire.url,
        "https://vault.s3.eu-1.example.test:9000/main/vm/1/11%3A00Z?retention=&versionId=a%2Bb%2Fc");
    assert_non_null(strstr(wire.headers[5],
                           "Signature=155a820456d73671a990ca82afaeae29dc9da7b2a985962eff4d4d99b6b081f8"));

    pb_datastore_endpoint_set_endpoint(account.endpoint, "::1");
    assert_non_null(
        strstr(backup_s3_sign(&account, &request, NOON, &arena).url, "https://[::1]:9000/vault/main/"));
    pb_datastore_endpoint_set_endpoint(account.endpoint, "https://example.test");
    assert_int_equal(backup_s3_check_endpoint(account.endpoint, NULL), ATL_E_INVALID);
}

static const struct atl_xml *parse(const char *text, struct atl_arena *arena)
{
    struct atl_xml *top = NULL;
    assert_int_equal(atl_xml_read(text, strlen(text), arena, &top, NULL), ATL_OK);
    return top;
}

static void a_doubtful_answer_never_means_that_objects_are_missing(void **)
{
    static const char *const pages[] = {
        "<html/>", "<ListBucketResult/>",
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
        "<ListBucketResult><IsTruncated>false</IsTruncated><Contents/></ListBucketResult>"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_s3_page page;
    for (size_t i = 0; i < ATL_COUNT(pages); i++)
        assert_int_equal(backup_s3_read_page(parse(pages[i], &arena), false, &arena, &page, NULL), ATL_E_IO);
    assert_int_equal(backup_s3_read_failure(404, NULL, &arena, NULL), ATL_E_IO);
    assert_int_equal(
        backup_s3_read_failure(404, parse("<Error><Code>NoSuchKey</Code></Error>", &arena), &arena, NULL),
        ATL_E_ABSENT);
}

static void each_slowdown_doubles_the_pause_until_the_tries_end(void **)
{
    struct backup_s3_retry retry = {.tries_max = 3};
    assert_int_equal(backup_s3_next_pause(&retry, ATL_E_LIMIT, NULL, 0), 250 * ATL_MS);
    assert_int_equal(backup_s3_next_pause(&retry, ATL_E_LIMIT, "soon", 0), 500 * ATL_MS);
    assert_int_equal(backup_s3_next_pause(&retry, ATL_E_LIMIT, "4", 0), 4 * ATL_SECOND);
    assert_in_range(backup_s3_next_pause(&retry, ATL_E_LIMIT, NULL, 255), 9 * ATL_SECOND, 10 * ATL_SECOND);
    assert_int_equal(backup_s3_next_pause(&retry, ATL_E_LIMIT, "99999999999999", 0), 30 * ATL_SECOND);
    assert_int_equal(backup_s3_next_pause(&retry, ATL_E_LIMIT, NULL, 0), 0);
    assert_int_equal(backup_s3_next_pause(&(struct backup_s3_retry){.tries_max = 3}, ATL_E_DENIED, NULL, 0),
                     0);
}

static void a_key_cannot_leave_the_folder_of_the_store(void **)
{
    static const char *const keys[] = {".cnt/ns/../vm/1/2026-01-31T12:00:00Z/index.json.blob",
                                       ".cnt/vm/../2026-01-31T12:00:00Z/index.json.blob",
                                       ".cnt/vm/1/2026-01-31T12:00:00Z/../a.blob",
                                       ".cnt/ns/a",
                                       ".probe/a b",
                                       ".chunks/0000/00"};
    struct backup_s3_name name;
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        assert_int_equal(backup_s3_read_key(keys[i], &name), BACKUP_S3_IS_FOREIGN);
    assert_int_equal(backup_s3_read_key(MANIFEST, &name), BACKUP_S3_IS_MANIFEST);
    assert_string_equal(name.ns, "a/ns");
}

/* The object was written at 10, overwritten at 20 and deleted at 30. */
static const struct backup_s3_object *observe_history(struct backup_s3_ledger *ledger)
{
    static const char line[] = MANIFEST " v1 good 5 99 1\n";
    static const struct backup_s3_version versions[] = {{MANIFEST, "v3", "-", 0, 30, true},
                                                        {MANIFEST, "v2", "evil", 5, 20, false},
                                                        {MANIFEST, "v1", "good", 5, 10, false}};
    backup_s3_ledger_read(ledger, line, strlen(line));
    for (size_t i = 0; i < ATL_COUNT(versions); i++)
        backup_s3_ledger_observe(ledger, &versions[i]);
    return backup_s3_ledger_enter(ledger, MANIFEST);
}

static void the_writer_keeps_its_version_and_a_reader_chooses_by_time(void **)
{
    LEDGER_AT_EXIT struct backup_s3_ledger writer = {0};
    LEDGER_AT_EXIT struct backup_s3_ledger reader = {.follows = true};
    LEDGER_AT_EXIT struct backup_s3_ledger earlier = {.follows = true, .point_in_time = 19};
    LEDGER_AT_EXIT struct backup_s3_ledger too_early = {.follows = true, .point_in_time = 9};
    const struct backup_s3_object *object = observe_history(&writer);
    assert_string_equal(object->id, "v1");
    assert_true(object->is_present && !backup_s3_is_intact(object));
    assert_string_equal(observe_history(&reader)->id, "v2");
    assert_int_equal(reader.first_change_time, 20);
    object = observe_history(&earlier);
    assert_string_equal(object->id, "v1");
    assert_true(backup_s3_is_intact(object));
    assert_false(observe_history(&too_early)->is_present);
}

static void a_reused_chunk_is_always_locked_and_extended_once_a_generation(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto store = pb_datastore_store();
    struct backup_s3_object chunk = {0};
    struct backup_s3_lock lock;
    unsigned int extensions = 0;
    store.settings = pb_datastore_settings_new(&arena);
    store.location = pb_datastore_location_new(&arena);
    pb_datastore_location_set_lock_mode(store.location, "compliance");
    pb_datastore_settings_set_lock_days(store.settings, 30);
    for (int64_t now = NOON; now <= NOON + 100 * DAY; now += DAY / 4) {
        assert_int_equal(backup_s3_plan_lock(&store, now, now, &lock, NULL), ATL_OK);
        const int64_t date = backup_s3_extension_date(&chunk, lock, now);
        extensions += date != 0;
        chunk.locked_until = date ?: chunk.locked_until;
        assert_in_range(chunk.locked_until, now + 30 * DAY, now + 40 * DAY);
    }
    assert_int_equal(extensions, 11);

    /* The repair of an old backup must not weaken the newer ones. */
    assert_int_equal(backup_s3_plan_lock(&store, NOON, NOON + 100 * DAY, &lock, NULL), ATL_OK);
    assert_int_equal(backup_s3_upload_date(&chunk, lock, NOON + 100 * DAY), chunk.locked_until);
    assert_int_equal(backup_s3_plan_lock(&store, NOON + 2 * DAY, NOON, &lock, NULL), ATL_E_INVALID);
}

static void a_planted_snapshot_prevents_no_copy(void **)
{
    auto settings = pb_datastore_sync_settings();
    struct backup_sync_entry source[2], target[2];
    pb_datastore_sync_settings_set_resync_corrupt(&settings, true);
    for (int i = 0; i < 2; i++) {
        source[i] = (struct backup_sync_entry){.snapshot = {"vm", "1", 1 + i}, .finished = true};
        target[i] = (struct backup_sync_entry){
            .snapshot = {"vm", "1", 2 + i}, .finished = true, .is_own = true, .is_doubtful = true};
    }
    assert_int_equal(backup_sync_plan(&settings, (struct backup_sync_list){source, 2},
                                      (struct backup_sync_list){target, 2}, NULL),
                     ATL_OK);
    assert_int_equal(source[0].action, BACKUP_SYNC_COPY);
    assert_int_equal(source[1].action, BACKUP_SYNC_REPAIR);
    assert_int_equal(target[1].action, BACKUP_SYNC_NOTHING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_signature_covers_escaped_and_sorted_parts),
        cmocka_unit_test(a_doubtful_answer_never_means_that_objects_are_missing),
        cmocka_unit_test(each_slowdown_doubles_the_pause_until_the_tries_end),
        cmocka_unit_test(a_key_cannot_leave_the_folder_of_the_store),
        cmocka_unit_test(the_writer_keeps_its_version_and_a_reader_chooses_by_time),
        cmocka_unit_test(a_reused_chunk_is_always_locked_and_extended_once_a_generation),
        cmocka_unit_test(a_planted_snapshot_prevents_no_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
