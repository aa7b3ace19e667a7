/* The pure parts of the backup store: requests, rights, filters, the plan of a sync, and schedules. */
#include "atl_test.h"

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "core/store/deletion.h"
#include "core/store/filter.h"
#include "core/store/marks.h"
#include "core/store/rights.h"
#include "core/store/settings.h"
#include "core/store/sync_plan.h"
#include "core/store/sync_request.h"
#include "core/store/upload.h"
#include "parse_head.h"

#define REQUEST_AT_EXIT ATL_CLEANUP(backup_request_done)

static enum atl_code parse(struct backup_request *request, const char *head)
{
    enum atl_code code = parse_head(request, head, strlen(head));
    return code == ATL_OK ? backup_request_read_params(request, NULL, NULL) : code;
}

static void a_head_gives_path_credentials_and_parameters(void **)
{
    REQUEST_AT_EXIT struct backup_request request = {0};
    assert_int_equal(parse(&request, "GET //api2/json/backup?ns=a%2Fb&size=-1 HTTP/1.1\r\n"
                                     "authorization: PBSAPIToken a@pve!t:s\r\n"
                                     "Cookie: x=y; PBSAuthCookie=PVE%3Aa+b \r\n\r\n"),
                     ATL_OK);
    assert_string_equal(request.path, "api2/json/backup");
    assert_string_equal(request.token, "a@pve!t=s");
    assert_string_equal(request.ticket, "PVE:a+b");
    assert_string_equal(backup_param_namespace(&request, "ns"), "a/b");
    assert_int_equal(backup_params_check(&request, NULL), ATL_OK);
    assert_int_equal(backup_param_number(&request, "size", 7), 7);
    assert_int_equal(backup_params_check(&request, NULL), ATL_E_INVALID);
}

static void an_ambiguous_head_is_refused(void **)
{
    static const char *const heads[] = {
        "GET / HTTP/2\r\n\r\n",
        "GET /%00 HTTP/1.1\r\n\r\n",
        "GET / HTTP/1.1\nA: b\r\n\r\n",
        "GET / HTTP/1.1\r\nA : b\r\n\r\n",
        "GET / HTTP/1.1\r\nContent-Length: +1\r\n\r\n",
        "GET / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n",
        "GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n",
    };
    for (size_t i = 0; i < ATL_COUNT(heads); i++) {
        REQUEST_AT_EXIT struct backup_request request = {0};
        assert_int_not_equal(parse(&request, heads[i]), ATL_OK);
    }
}

static void an_image_with_a_gap_cannot_be_closed(void **)
{
    static const uint8_t gap[ATL_PBS_DIGEST_BYTES] = {0};
    ATL_CLEANUP(backup_upload_done) struct backup_upload upload = {0};
    REQUEST_AT_EXIT struct backup_request request = {0};
    struct atl_pbs_digest csum = atl_pbs_digest_of(NULL, gap, sizeof gap);
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(&csum, text);
    ATL_FREE_AT_EXIT char *head =
        atl_format("POST /?archive-name=a.fidx&size=5&wid=1&chunk-count=0&csum=%s HTTP/1.1\r\n\r\n", text);
    struct backup_open_index closed;
    struct atl_error err = {0};
    unsigned int wid = 0;
    assert_int_equal(parse(&request, head), ATL_OK);
    assert_atl_ok(backup_upload_open(&upload, &request, true, NULL, &wid, &err), &err);
    assert_int_equal(backup_upload_open(&upload, &request, true, NULL, &wid, NULL), ATL_E_INVALID);
    assert_int_equal(backup_upload_close(&upload, &request, true, &closed, &err), ATL_E_INVALID);
    assert_string_equal(err.text, "'a.fidx' has no chunk at position 0");
}

static void rights_follow_the_rules_of_the_namespaces(void **)
{
    static const char users[] = "user:a@pve:1:0:\nacl:1:/datastore/s/team:a@pve:PVEDatastoreUser:\n"
                                "acl:0:/datastore/s/team/own:a@pve:PVEDatastoreAdmin:\n"
                                "acl:1:/datastore/s/team/shut:a@pve:NoAccess:\n"
                                "acl:1:/datastore/s2:a@pve:PVEDatastoreAdmin:\n";
    static const struct {
        const char *ns;
        unsigned int rights;
    } cases[] = {{"", 0},         {"teams", 0},      {"team", 3},       {"team/x", 3},
                 {"team/own", 7}, {"team/own/x", 3}, {"team/shut/x", 0}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_subject subject;
    atl_subject_assume(&subject, atl_acl_parse(users, sizeof users - 1, &arena, NULL), "a@pve", &arena);
    auto admitted = pb_datastore_admitted_store();
    admitted.store = pb_datastore_store_new(&arena);
    pb_datastore_store_set_store(admitted.store, "s");
    assert_true(backup_rights_collect(&subject, &admitted, &arena));
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_int_equal(backup_rights_on(&admitted, cases[i].ns), cases[i].rights);
}

static void a_filter_includes_and_then_excludes(void **)
{
    static const struct {
        const char *filter;
        enum atl_code code;
        bool passes;
    } cases[] = {{NULL, ATL_OK, true},
                 {"type:ct", ATL_OK, false},
                 {"exclude:type:ct", ATL_OK, true},
                 {"group:vm/10 include:regex:^vm/1", ATL_OK, true},
                 {"exclude:group:vm/100 type:vm", ATL_OK, false},
                 {"type:vm type:qemu", ATL_E_INVALID, false},
                 {"regex:(", ATL_E_INVALID, false}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        bool passes = false;
        assert_int_equal(backup_filter_apply(cases[i].filter, "vm/100", &passes, NULL), cases[i].code);
        assert_int_equal(passes, cases[i].passes);
    }
}

static void a_sync_copies_newer_snapshots_and_removes_only_its_own(void **)
{
    struct backup_sync_entry source[] = {{.snapshot = {"vm", "1", 1}, .finished = true},
                                         {.snapshot = {"vm", "1", 4}, .finished = true},
                                         {.snapshot = {"vm", "1", 5}, .finished = true},
                                         {.snapshot = {"vm", "1", 6}, .finished = true, .failed = true},
                                         {.snapshot = {"vm", "1", 7}},
                                         {.snapshot = {"vm", "2", 9}, .finished = true}};
    struct backup_sync_entry target[] = {
        {.snapshot = {"ct", "1", 1}, .finished = true, .is_own = true},
        {.snapshot = {"vm", "1", 1}, .finished = true, .is_own = true},
        {.snapshot = {"vm", "1", 2}, .finished = true, .is_own = true},
        {.snapshot = {"vm", "1", 3}, .finished = true, .is_own = true, .is_protected = true},
        {.snapshot = {"vm", "2", 1}, .finished = true}};
    static const enum backup_sync_action in_source[] = {[2] = BACKUP_SYNC_COPY, [5] = BACKUP_SYNC_BLOCKED};
    static const enum backup_sync_action in_target[5] = {[0] = BACKUP_SYNC_REMOVE, [2] = BACKUP_SYNC_REMOVE};
    auto settings = pb_datastore_sync_settings();
    pb_datastore_sync_settings_set_transfer_last(&settings, 1);
    pb_datastore_sync_settings_set_remove_vanished(&settings, true);
    assert_int_equal(backup_sync_plan(&settings, (struct backup_sync_list){source, ATL_COUNT(source)},
                                      (struct backup_sync_list){target, ATL_COUNT(target)}, NULL),
                     ATL_OK);
    for (size_t i = 0; i < ATL_COUNT(source); i++)
        assert_int_equal(source[i].action, in_source[i]);
    for (size_t i = 0; i < ATL_COUNT(target); i++)
        assert_int_equal(target[i].action, in_target[i]);
}

static void a_sync_keeps_the_last_good_copy_while_the_source_has_only_damaged_ones(void **)
{
    struct backup_sync_entry source[] = {{.snapshot = {"vm", "1", 3}, .finished = true, .failed = true}};
    struct backup_sync_entry target[] = {{.snapshot = {"vm", "1", 1}, .finished = true, .is_own = true},
                                         {.snapshot = {"vm", "1", 2}, .finished = true, .is_own = true}};
    auto settings = pb_datastore_sync_settings();
    pb_datastore_sync_settings_set_remove_vanished(&settings, true);
    assert_int_equal(backup_sync_plan(&settings, (struct backup_sync_list){source, ATL_COUNT(source)},
                                      (struct backup_sync_list){target, ATL_COUNT(target)}, NULL),
                     ATL_OK);
    assert_int_equal(target[0].action, BACKUP_SYNC_REMOVE);
    assert_int_not_equal(target[1].action, BACKUP_SYNC_REMOVE);
}

static void the_time_of_a_verification_comes_from_its_upid(void **)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    atl_pbs_manifest_init(&manifest, &(const struct atl_pbs_snapshot){"vm", "100", 1});
    assert_string_equal(backup_marks_read(&manifest).verify_state, "");
    backup_marks_set_verified(&manifest, "ok",
                              "UPID:n:00000001:00000002:00000003:65A1B2C3:verify:s:root@pam:");
    assert_int_equal(backup_marks_read(&manifest).verify_time, 0x65A1B2C3);
}

static void a_store_verifies_and_a_bucket_gets_nothing_plain_by_default(void **)
{
    auto settings = pb_datastore_settings();
    auto store = pb_datastore_store();
    store.settings = &settings;
    assert_true(backup_is_due(backup_verify_schedule(&store), 0, 8 * 86400, NULL));
    auto backend = pb_datastore_backend();
    auto location = pb_datastore_location();
    location.backend = &backend;
    store.location = &location;
    assert_true(backup_is_due(backup_verify_schedule(&store), 0, 32 * 86400, NULL));
    pb_datastore_settings_set_verify_schedule(&settings, "never");
    assert_false(backup_is_due(backup_verify_schedule(&store), 0, 800 * 86400, NULL));

    auto job = pb_datastore_sync_settings();
    assert_true(backup_sync_exposes(&job, &(struct backup_sync_entry){0}));
    assert_false(backup_sync_exposes(&job, &(struct backup_sync_entry){.encrypted = true}));
    pb_datastore_sync_settings_set_encrypted_only(&job, false);
    assert_false(backup_sync_exposes(&job, &(struct backup_sync_entry){0}));
}

static void a_missed_run_is_due(void **)
{
    assert_false(backup_is_due("daily", 86400, 2 * 86400 - 1, NULL));
    assert_true(backup_is_due("daily", 86400, 9 * 86400 + 5, NULL));
    assert_false(backup_is_due(NULL, 0, 86400, NULL));
}

static enum atl_code parse_pull(struct backup_request *request, const char *query,
                                Atoll__Datastore__V1__Sync **ret_sync)
{
    ATL_FREE_AT_EXIT char *head = atl_format("POST /pull?store=a&remote=b&%s HTTP/1.1\r\n\r\n", query);
    assert_int_equal(parse(request, head), ATL_OK);
    return backup_sync_from_request(request, "pull", ret_sync, NULL);
}

static void a_pull_keeps_all_filters_and_converts_its_rate(void **)
{
    static const struct {
        const char *query;
        enum atl_code code;
        uint32_t kib_s;
    } cases[] = {{"rate-in=1.5+MiB", ATL_OK, 1536},
                 {"rate-in=1024kb", ATL_OK, 1000},
                 {"rate-in=1", ATL_OK, 1},
                 {"rate-out=1M", ATL_OK, 0},
                 {"rate-in=fast", ATL_E_INVALID, 0},
                 {"rate-in=1iB", ATL_E_INVALID, 0},
                 {"group-filter=type:vm+type:ct", ATL_E_INVALID, 0},
                 {"decryption-keys=a", ATL_E_UNIMPLEMENTED, 0}};
    Atoll__Datastore__V1__Sync *sync = NULL;
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        REQUEST_AT_EXIT struct backup_request request = {0};
        sync = NULL;
        assert_int_equal(parse_pull(&request, cases[i].query, &sync), cases[i].code);
        assert_int_equal(sync != NULL ? sync->settings->rate : 0, cases[i].kib_s);
    }
    REQUEST_AT_EXIT struct backup_request request = {0};
    sync = NULL;
    assert_int_equal(parse_pull(&request, "group-filter=type:vm&group-filter=exclude:group:vm/1", &sync),
                     ATL_OK);
    atl_assert(sync != NULL);
    assert_string_equal(sync->settings->group_filter, "type:vm exclude:group:vm/1");
    assert_string_equal(sync->settings->remote_ns, "/");
}

static enum atl_code judge_deletion(const char *group, int64_t now)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const paths[] = {"vm/1/old", "vm/1/locked", "vm/10/protected", "ns/vm/ct/2/old"};
    auto request = pb_datastore_delete_snapshots_request();
    auto all = pb_datastore_snapshots_reply();
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        pb_datastore_snapshots_reply_add_entry(&all, &arena, NULL, pb_datastore_snapshot_new(&arena));
        pb_datastore_snapshot_set_snapshot(all.entry[i], paths[i]);
    }
    pb_datastore_snapshot_set_locked_until(all.entry[1], 100);
    pb_datastore_snapshot_set_protected(all.entry[2], true);
    pb_datastore_delete_snapshots_request_set_store(&request, "main");
    pb_datastore_delete_snapshots_request_set_group(&request, group);
    return backup_deletion_judge(&request, &all, now, NULL);
}

static void a_deletion_takes_one_group_without_locks_or_protections(void **)
{
    assert_int_equal(judge_deletion("vm/1", 100), ATL_E_STATE);
    assert_int_equal(judge_deletion("vm/1", 101), ATL_OK);
    assert_int_equal(judge_deletion("vm/10", 101), ATL_E_STATE);
    assert_int_equal(judge_deletion("ns/vm/ct/2", 101), ATL_OK);
    assert_int_equal(judge_deletion("ns/vm", 101), ATL_E_ABSENT);
    assert_int_equal(judge_deletion("", 101), ATL_E_ABSENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_head_gives_path_credentials_and_parameters),
        cmocka_unit_test(an_ambiguous_head_is_refused),
        cmocka_unit_test(an_image_with_a_gap_cannot_be_closed),
        cmocka_unit_test(rights_follow_the_rules_of_the_namespaces),
        cmocka_unit_test(a_filter_includes_and_then_excludes),
        cmocka_unit_test(a_sync_copies_newer_snapshots_and_removes_only_its_own),
        cmocka_unit_test(a_sync_keeps_the_last_good_copy_while_the_source_has_only_damaged_ones),
        cmocka_unit_test(the_time_of_a_verification_comes_from_its_upid),
        cmocka_unit_test(a_pull_keeps_all_filters_and_converts_its_rate),
        cmocka_unit_test(a_deletion_takes_one_group_without_locks_or_protections),
        cmocka_unit_test(a_store_verifies_and_a_bucket_gets_nothing_plain_by_default),
        cmocka_unit_test(a_missed_run_is_due),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
