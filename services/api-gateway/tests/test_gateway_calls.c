/* The credential of a call, and the pace of calls on the bus. */
#include "atl_test.h"

#include "core/credential.h"
#include "core/pace.h"

static void credentials_are_found_where_clients_put_them(void **)
{
    static const struct {
        const char *name;
        const char *value;
        int kind;
        const char *found;
    } cases[] = {
        {"cookie", "PVEAuthCookie=PVE:root@pam:65A::abc", GATEWAY_TICKET, "PVE:root@pam:65A::abc"},
        {"cookie", "PVEAuthCookie=PVE%3Aroot@pam%3A65A%3A%3Aab%2B%3D", GATEWAY_TICKET,
         "PVE:root@pam:65A::ab+="},
        {"cookie", "a=b; PVEAuthCookie=t; path=/; secure;", GATEWAY_TICKET, "t"},
        {"cookie", "XPVEAuthCookie=t", GATEWAY_NO_CREDENTIAL, NULL},
        {"cookie", "PVEAuthCookie=", GATEWAY_NO_CREDENTIAL, NULL},
        {"cookie", "PVEAuthCookie=%zz", GATEWAY_NO_CREDENTIAL, NULL},
        {"cookie", "PVEAuthCookie=a%00b", GATEWAY_NO_CREDENTIAL, NULL},
        {"cookie", "PVEAuthCookie=a%0ab", GATEWAY_NO_CREDENTIAL, NULL},
        {"authorization", "PVEAuthCookie=t+t", GATEWAY_TICKET, "t+t"},
        {"authorization", "PVEAPIToken=u@pve!n=secret", GATEWAY_TOKEN, "u@pve!n=secret"},
        {"authorization", "PVEAPIToken=", GATEWAY_NO_CREDENTIAL, NULL},
        {"authorization", "Basic abc", GATEWAY_NO_CREDENTIAL, NULL},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_arena arena = {0};
        struct atl_http_header header = {.name = cases[i].name, .value = cases[i].value};
        struct atl_http_head head = {.headers = &header, .header_count = 1};
        struct gateway_credential credential;
        gateway_credential_find(&head, &arena, &credential);
        assert_int_equal(credential.kind, cases[i].kind);
        if (cases[i].found == NULL)
            assert_null(credential.value);
        else
            assert_string_equal(credential.value, cases[i].found);
        atl_arena_done(&arena);
    }
}

static size_t start_calls(struct gateway_pace *pace, atl_ns now)
{
    size_t started = 0;
    for (; started < 1000 && gateway_pace_has_capacity(pace, now); started++)
        (void)gateway_pace_start(pace, now);
    return started;
}

static void large_answers_are_fetched_a_few_at_a_time(void **)
{
    struct gateway_pace pace = {0};
    assert_int_equal(start_calls(&pace, 0), 8);
    gateway_pace_learn(&pace, 100);
    assert_int_equal(start_calls(&pace, 0), 256 - 8);
    gateway_pace_learn(&pace, 3 << 20);
    gateway_pace_learn(&pace, 100);
    assert_int_equal(start_calls(&pace, ATL_SECOND), 3); /* the calls that hang no longer count */
    gateway_pace_end(&pace, 0, ATL_SECOND);
    assert_int_equal(start_calls(&pace, ATL_SECOND), 0);
    gateway_pace_end(&pace, pace.generation, ATL_SECOND);
    assert_int_equal(start_calls(&pace, ATL_SECOND), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(credentials_are_found_where_clients_put_them),
        cmocka_unit_test(large_answers_are_fetched_a_few_at_a_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
