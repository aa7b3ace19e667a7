/* Task ids: round trips, invalid ids and list filters. */
#include "atl_test.h"

#include "pure/base/reason.h"
#include "pure/base/upid.h"

static void a_upid_is_read_and_written_back(void **)
{
    static const char *const texts[] = {
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:",
        "UPID:pve-2:FFFFFFFF:100000000:65A1B2C3:vzdump::bob@pve!token:",
    };
    for (size_t i = 0; i < ATL_COUNT(texts); i++) {
        struct atl_upid upid;
        char text[ATL_UPID_MAX];
        struct atl_error err = {0};
        assert_atl_ok(atl_upid_from_text(texts[i], &upid, &err), &err);
        assert_atl_ok(atl_upid_to_text(&upid, text, &err), &err);
        assert_string_equal(text, texts[i]);
    }
    struct atl_upid upid;
    assert_int_equal(atl_upid_from_text(texts[0], &upid, NULL), ATL_OK);
    assert_string_equal(upid.node, "pve1");
    assert_int_equal(upid.pid, 0x1A2B);
    assert_int_equal(upid.start, 0x65A1B2C3);
    assert_string_equal(upid.type, "qmstart");
    assert_string_equal(upid.id, "100");
    assert_string_equal(upid.user, "root@pam");
}

static void an_invalid_upid_is_refused(void **)
{
    static const char *const texts[] = {
        "",
        "UPID",
        "UPID:",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam::",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qmstart:100::",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3::100:root@pam:",
        "UPID:pve1:1A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:",
        "UPID:pve1:0000000001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:",
        "UPID:pve1:0x001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:",
        "UPID:../x:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:",
        "UPID:-a:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qm/start:100:root@pam:",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qmstart:1 0:root@pam:",
        "UPID:pve1:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam\n:",
    };
    for (size_t i = 0; i < ATL_COUNT(texts); i++) {
        struct atl_upid upid;
        struct atl_error err = {0};
        assert_int_equal(atl_upid_from_text(texts[i], &upid, &err), ATL_E_INVALID);
        assert_string_equal(err.field, "upid");
    }
    char text[400];
    memset(text, 'a', sizeof text);
    memcpy(text, "UPID:", 5);
    text[sizeof text - 1] = '\0';
    struct atl_upid upid;
    assert_int_equal(atl_upid_from_text(text, &upid, NULL), ATL_E_INVALID);
}

static void parts_that_do_not_fit_are_refused(void **)
{
    struct atl_upid upid = {.node = "pve1", .type = "qmstart", .id = "100", .user = "root@pam"};
    char text[ATL_UPID_MAX];
    assert_int_equal(atl_upid_to_text(&upid, text, NULL), ATL_OK);
    (void)strcpy(upid.id, "local:x");
    assert_int_equal(atl_upid_to_text(&upid, text, NULL), ATL_E_INVALID);
    memset(upid.id, 'i', sizeof upid.id - 1);
    memset(upid.user, 'u', sizeof upid.user - 1);
    memset(upid.node, 'n', sizeof upid.node - 1);
    struct atl_error err = {0};
    assert_int_equal(atl_upid_to_text(&upid, text, &err), ATL_E_INVALID);
    assert_string_equal(err.text, "the task's id would be longer than 239 bytes");
}

static void filters_pass_matching_tasks(void **)
{
    const struct atl_upid upid = {
        .node = "pve1", .start = 1000, .type = "qmstart", .id = "100", .user = "bob@pve"};
    static const struct {
        struct atl_upid_filter filter;
        const char *exit;
        bool passes;
    } cases[] = {
        {{0}, "", true},
        {{.node = "pve1", .user = "bob", .type = "qmstart", .id = "100", .only_user = "bob@pve"}, "OK", true},
        {{.node = "pve2"}, "OK", false},
        {{.user = "rob"}, "OK", false},
        {{.only_user = "bob"}, "OK", false},
        {{.type = "qm"}, "OK", false},
        {{.id = "10"}, "OK", false},
        {{.since = 1000, .until = 1000}, "OK", true},
        {{.since = 1001}, "OK", false},
        {{.until = 999}, "OK", false},
        {{.errors = true}, "OK", false},
        {{.errors = true}, "WARNINGS: 1", false},
        {{.errors = true}, "", false},
        {{.errors = true}, "no space", true},
        {{.active = true}, "", true},
        {{.active = true}, "OK", false},
        {{.ended = true}, "", false},
        {{.ended = true}, "OK", true},
        {{.status = ""}, "OK", true},
        {{.status = "ok"}, "OK", true},
        {{.status = "error;warning"}, "WARNINGS: 3", true},
        {{.status = "error, unknown"}, "", true},
        {{.status = "error, unknown"}, "OK", false},
        {{.status = "errors"}, "broken", false},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        if (atl_upid_passes(&cases[i].filter, &upid, cases[i].exit) != cases[i].passes)
            fail_msg("case %zu", i);
}

/* REST answers and the stored results of tasks have these texts. */
static void errors_with_only_a_text_get_reasons(void **)
{
    static const struct {
        const char *text;
        enum atl_code code;
        enum atl_reason reason;
    } cases[] = {
        {"the cluster has no quorum: the configuration can be read, not changed", ATL_E_UNAVAILABLE,
         ATL_REASON_NO_QUORUM},
        {"the cluster has no quorum", ATL_E_STATE, ATL_REASON_NONE},
        {"an earlier change of 'the-disks' has not ended", ATL_E_CONFLICT, ATL_REASON_CHANGE_IN_PROGRESS},
        {"device '/dev/sdb' is already in use: osd.1 of Ceph uses it", ATL_E_CONFLICT,
         ATL_REASON_DISK_IS_OSD},
        {"CT is locked (migrate)", ATL_E_STATE, ATL_REASON_GUEST_MIGRATES},
        {"VM is locked (backup)", ATL_E_UNKNOWN, ATL_REASON_VM_IS_LOCKED},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_int_equal(atl_reason_from_text(cases[i].code, cases[i].text), cases[i].reason);
    for (enum atl_reason reason = ATL_REASON_NONE + 1; reason < ATL_REASONS; reason++)
        assert_int_not_equal(atl_reason_code(reason), ATL_OK);
}

static void texts_without_a_code_have_phrases(void **)
{
    assert_true(
        atl_reason_has_phrase("invalid format - name: property is missing", ATL_PHRASE_NAME_IS_MISSING));
    assert_true(atl_reason_has_phrase("storage 'a' is disabled", ATL_PHRASE_NAMES_STORAGE));
    assert_false(atl_reason_has_phrase("cannot reach storage 'a'", ATL_PHRASE_NAMES_STORAGE));
    assert_false(atl_reason_has_phrase("storage 'a' is disabled", ATL_PHRASE_NAME_IS_MISSING));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_upid_is_read_and_written_back),
        cmocka_unit_test(an_invalid_upid_is_refused),
        cmocka_unit_test(parts_that_do_not_fit_are_refused),
        cmocka_unit_test(filters_pass_matching_tasks),
        cmocka_unit_test(texts_without_a_code_have_phrases),
        cmocka_unit_test(errors_with_only_a_text_get_reasons),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
