/* Fence agents: valid options, the power-off sequence, and when a result counts as proof. */
#include "atl_test.h"
#include "core/fence.h"

/* --- agent input and output --- */

static void options_that_harm_are_refused(void **)
{
    static const struct {
        const char *options;
        const char *wrong; /* part of the expected error; NULL: valid */
    } rows[] = {
        {"", NULL},
        {"ip=10.0.0.5,username=atoll,lanplus=1", NULL},
        {"ip=10.0.0.5,snmp_version=2c,community=@", NULL},
        {"ip", "'ip' is not KEY=VALUE"},
        {"=5", "is not KEY=VALUE"},
        {"ip=1\naction=on", "is not KEY=VALUE"},
        {"i p=1", "is not KEY=VALUE"},
        {"-ip=1", "is not KEY=VALUE"},
        {"ip=1,ip=2", "'ip' is given twice"},
        {"ip=1,action=on", "'action' is not allowed"},
        {"method=cycle", "'method' is not allowed"},
        {"passwd_script=/tmp/x", "'passwd_script' is not allowed"},
        {"Passwd-Script=/tmp/x", "is not allowed"},
        {"ssh_options=-oProxyCommand=x", "is not allowed"},
        {"ipmitool_path=/tmp/x", "is not allowed"},
        {"debug_file=/tmp/x", "is not allowed"},
        {"verbose=1", "is not allowed"},
        {"password=hidden", "'password' is a secret"},
        {"passwd=hidden", "'passwd' is a secret"},
        {"community=hidden", "'community' is a secret"},
        {"community=@x", "'community' is a secret"},
        {"secret_key=hidden", "'secret_key' is a secret"},
        {"a234567890123456789012345678901234567890123456789012345678901234567=1", "is not allowed"},
        {"a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1,i=1,j=1,k=1,l=1,m=1,n=1,o=1,p=1,q=1,r=1,s=1,t=1,u=1,v=1,w=1,x=1,y="
         "1,"
         "z=1,aa=1,ab=1,ac=1,ad=1,ae=1,af=1,ag=1",
         "more than 32"},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct atl_errors errors = {0};
        crm_fence_check(rows[i].options, &errors);
        const char *message = errors.count > 0 ? errors.items[0].text : NULL;
        if ((message == NULL) != (rows[i].wrong == NULL) ||
            (message != NULL && strstr(message, rows[i].wrong) == NULL))
            fail_msg("%s: %s", rows[i].options, message != NULL ? message : "nothing is wrong");
        if (message != NULL &&
            (strcmp(errors.items[0].field, "options") != 0 || strstr(message, "hidden") != NULL))
            fail_msg("%s: %s: %s", rows[i].options, errors.items[0].field, message);
    }
}

static void agent_input_has_action_options_and_password(void **)
{
    static const struct {
        const char *options;
        const char *password;
        const char *input;
    } rows[] = {
        {NULL, NULL, "action=off\n"},
        {"ip=10.0.0.5,username=atoll", "s3=cret",
         "action=off\nip=10.0.0.5\nusername=atoll\npassword=s3=cret\n"},
        {"ip=10.0.0.5,community=@,plug=3", "word", "action=off\nip=10.0.0.5\ncommunity=word\nplug=3\n"},
        {"community=@", NULL, "action=off\n"},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        assert_string_equal(crm_fence_input("off", rows[i].options, rows[i].password, &arena), rows[i].input);
}

static void agent_messages_never_contain_the_password(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(crm_fence_message("", NULL, &arena), "the fence agent printed nothing");
    assert_string_equal(crm_fence_message("\n\n", NULL, &arena), "the fence agent printed nothing");
    assert_string_equal(crm_fence_message("first\nConnection\ttimed out\n\n", "word", &arena),
                        "Connection timed out");
    assert_null(strstr(crm_fence_message("login with s3cret\nfailed\n", "s3cret", &arena), "s3cret"));
    assert_null(strstr(crm_fence_message("failed: s3cret\n", "s3cret", &arena), "s3cret"));
    char long_line[1001];
    memset(long_line, 'x', 1000);
    long_line[1000] = '\0';
    assert_int_equal(strlen(crm_fence_message(long_line, NULL, &arena)), 200);
}

/* --- the power-off sequence --- */

static const struct crm_fence_revisions before = {{1, 10}, {1, 20}};

static void a_node_is_off_when_the_device_reports_it(void **)
{
    struct crm_fence fence = {0};
    assert_int_equal(crm_fence_next(&fence, 0), CRM_FENCE_IDLE);
    crm_fence_request(&fence, &before, 0);
    assert_int_equal(crm_fence_next(&fence, 0), CRM_FENCE_OFF);
    assert_false(crm_fence_answer(&fence, true, &before, ATL_SECOND)); /* success of "off" is not proof */
    assert_false(crm_fence_holds(&fence, false, &before));
    assert_int_equal(crm_fence_next(&fence, ATL_SECOND), CRM_FENCE_STATUS);
    assert_true(crm_fence_answer(&fence, true, &before, 2 * ATL_SECOND));
    assert_true(crm_fence_holds(&fence, false, &before));
    assert_int_equal(crm_fence_next(&fence, 9 * ATL_SECOND), CRM_FENCE_IDLE);
}

/* If the node is already off, the agent's "off" may fail, but its status still counts. */
static void a_failed_off_is_followed_by_a_status_query(void **)
{
    struct crm_fence fence = {0};
    crm_fence_request(&fence, &before, 0);
    assert_false(crm_fence_answer(&fence, false, &before, 0));
    assert_int_equal(crm_fence_next(&fence, 0), CRM_FENCE_STATUS);
    assert_true(crm_fence_answer(&fence, true, &before, 0));
}

static void a_device_that_never_reports_off_is_retried_with_backoff(void **)
{
    struct crm_fence fence = {0};
    atl_ns now = 0;
    int pauses[8];
    for (int go = 0; go < 8; go++) {
        crm_fence_request(&fence, &before, now);
        assert_int_equal(crm_fence_next(&fence, now), CRM_FENCE_OFF);
        assert_false(crm_fence_answer(&fence, true, &before, now));
        for (int i = 0; i < CRM_FENCE_TRIES; i++) {
            assert_int_equal(crm_fence_next(&fence, now), CRM_FENCE_STATUS);
            assert_false(crm_fence_answer(&fence, false, &before, now));
            if (i + 1 < CRM_FENCE_TRIES) {
                assert_int_equal(crm_fence_next(&fence, now), CRM_FENCE_IDLE);
                now += ATL_SECOND;
            }
        }
        assert_false(crm_fence_holds(&fence, false, &before));
        atl_ns gave_up = now;
        for (;; now += ATL_SECOND) {
            crm_fence_request(&fence, &before, now);
            if (crm_fence_next(&fence, now) == CRM_FENCE_OFF)
                break;
            assert_true(now - gave_up <= CRM_FENCE_PAUSE_MAX_S * ATL_SECOND);
        }
        pauses[go] = (int)((now - gave_up) / ATL_SECOND);
    }
    const int expected[] = {1, 2, 4, 8, 16, 32, 60, 60};
    assert_memory_equal(pauses, expected, sizeof expected);
}

static void a_node_that_renews_is_not_off(void **)
{
    static const struct {
        bool member;
        struct crm_fence_revisions seen;
        bool holds;
    } rows[] = {
        {false, {{1, 10}, {1, 20}}, true},  {true, {{1, 10}, {1, 20}}, false},
        {false, {{1, 11}, {1, 20}}, false}, {false, {{2, 10}, {1, 20}}, false},
        {false, {{1, 10}, {1, 21}}, false}, {false, {{1, 10}, {2, 20}}, false},
        {false, {{0, 0}, {1, 20}}, false},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct crm_fence fence = {0};
        crm_fence_request(&fence, &before, 0);
        assert_false(crm_fence_answer(&fence, true, &before, 0));
        assert_true(crm_fence_answer(&fence, true, &before, 0));
        if (crm_fence_holds(&fence, rows[i].member, &rows[i].seen) != rows[i].holds)
            fail_msg("row %zu", i);
        /* a cancelled proof stays cancelled */
        assert_int_equal(crm_fence_holds(&fence, false, &before), rows[i].holds);
    }
}

static void a_node_that_took_its_lock_again_meanwhile_is_not_off(void **)
{
    const struct crm_fence_revisions after = {{1, 11}, {1, 20}};
    struct crm_fence fence = {0};
    crm_fence_request(&fence, &before, 0);
    assert_false(crm_fence_answer(&fence, true, &before, 0));
    assert_false(crm_fence_answer(&fence, true, &after, 0));
    assert_false(crm_fence_holds(&fence, false, &after));
    assert_false(crm_fence_holds(&fence, false, &before));
}

/* The last heartbeat may reach the tree cache after the agent has started. */
static void a_heartbeat_from_before_the_proof_does_not_matter(void **)
{
    const struct crm_fence_revisions later = {{1, 10}, {1, 21}};
    struct crm_fence fence = {0};
    crm_fence_request(&fence, &before, 0);
    assert_false(crm_fence_answer(&fence, true, &before, 0));
    assert_true(crm_fence_answer(&fence, true, &later, 0));
    assert_true(crm_fence_holds(&fence, false, &later));
}

static void only_timeouts_keep_the_access_to_a_device(void **)
{
    assert_true(crm_fence_same_access("ip=a,power_wait=2,plug=1", "login_timeout=9,ip=a,plug=1,retry_on=2"));
    assert_true(crm_fence_same_access(NULL, "power_wait=2"));
    assert_false(crm_fence_same_access("ip=a", "ip=b"));
    assert_false(crm_fence_same_access("ip=a", "ip=a,ipaddr=b"));
    assert_false(crm_fence_same_access("ip=a,ssl=1", "ip=a"));
    assert_false(crm_fence_same_access("ip=a", "ip=a,power_wait=@"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(options_that_harm_are_refused),
        cmocka_unit_test(agent_input_has_action_options_and_password),
        cmocka_unit_test(agent_messages_never_contain_the_password),
        cmocka_unit_test(a_node_is_off_when_the_device_reports_it),
        cmocka_unit_test(a_failed_off_is_followed_by_a_status_query),
        cmocka_unit_test(a_device_that_never_reports_off_is_retried_with_backoff),
        cmocka_unit_test(a_node_that_renews_is_not_off),
        cmocka_unit_test(a_node_that_took_its_lock_again_meanwhile_is_not_off),
        cmocka_unit_test(a_heartbeat_from_before_the_proof_does_not_matter),
        cmocka_unit_test(only_timeouts_keep_the_access_to_a_device),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
