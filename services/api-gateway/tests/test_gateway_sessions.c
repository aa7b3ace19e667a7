/* The bounded memory of sessions, and of failed logins. */
#include "atl_test.h"

#include "core/sessions.h"
#include "pure/base/throttle.h"

static const uint8_t *key_of(uint32_t number, uint8_t key[GATEWAY_DIGEST_SIZE])
{
    memset(key, 0, GATEWAY_DIGEST_SIZE);
    uint32_t hash = number % 100; /* long chains */
    memcpy(key, &hash, sizeof hash);
    memcpy(key + 8, &number, sizeof number);
    return key;
}

static void a_session_is_found_until_it_is_dropped(void **)
{
    struct gateway_sessions *sessions = gateway_sessions_new();
    uint8_t key[GATEWAY_DIGEST_SIZE];
    assert_null(gateway_sessions_find(sessions, key_of(1, key)));
    struct gateway_session *session = gateway_sessions_put(sessions, key_of(1, key));
    session->expires = 77;
    assert_ptr_equal(gateway_sessions_put(sessions, key_of(1, key)), session);
    assert_int_equal(gateway_sessions_find(sessions, key_of(1, key))->expires, 77);
    gateway_sessions_remove(sessions, key_of(1, key));
    assert_null(gateway_sessions_find(sessions, key_of(1, key)));
    gateway_sessions_remove(sessions, key_of(1, key));
    assert_int_equal(gateway_sessions_put(sessions, key_of(1, key))->expires, 0);
    gateway_sessions_free(sessions);
}

static void the_least_recently_used_session_is_evicted(void **)
{
    struct gateway_sessions *sessions = gateway_sessions_new();
    uint8_t key[GATEWAY_DIGEST_SIZE];
    for (uint32_t i = 0; i < GATEWAY_SESSIONS_MAX; i++)
        gateway_sessions_put(sessions, key_of(i, key))->expires = i;
    assert_non_null(gateway_sessions_find(sessions, key_of(0, key))); /* used again */
    (void)gateway_sessions_put(sessions, key_of(GATEWAY_SESSIONS_MAX, key));
    assert_non_null(gateway_sessions_find(sessions, key_of(0, key)));
    assert_null(gateway_sessions_find(sessions, key_of(1, key)));
    for (uint32_t i = 2; i <= GATEWAY_SESSIONS_MAX; i++)
        assert_non_null(gateway_sessions_find(sessions, key_of(i, key)));
    for (uint32_t i = 0; i < 3 * GATEWAY_SESSIONS_MAX; i++) { /* drops in between leave no hole behind */
        (void)gateway_sessions_put(sessions, key_of(i, key));
        if (i % 3 == 0)
            gateway_sessions_remove(sessions, key_of(i, key));
        else
            assert_non_null(gateway_sessions_find(sessions, key_of(i, key)));
    }
    gateway_sessions_free(sessions);
}

static void revisions_only_grow(void **)
{
    struct gateway_session session = {0};
    gateway_session_advance(&session, (struct atl_revision){1, 50});
    gateway_session_advance(&session, (struct atl_revision){1, 40});
    assert_int_equal(session.revision.number, 50);
    gateway_session_advance(&session, (struct atl_revision){2, 3});
    assert_int_equal(session.revision.epoch, 2);
    assert_int_equal(session.revision.number, 3);
    gateway_session_advance(&session, (struct atl_revision){1, 99});
    assert_int_equal(session.revision.epoch, 2);
}

static void many_failures_block_an_address_for_a_minute(void **)
{
    struct atl_throttle throttle = {0};
    for (int i = 0; i < ATL_FAILURES_MAX; i++) {
        assert_false(atl_throttle_blocks(&throttle, 1, "ann@pve", i * ATL_SECOND));
        atl_throttle_failed(&throttle, 1, "ann@pve", i * ATL_SECOND);
    }
    assert_true(atl_throttle_blocks(&throttle, 1, "ann@pve", 59 * ATL_SECOND));
    assert_false(atl_throttle_blocks(&throttle, 2, "ann@pve", 59 * ATL_SECOND));
    assert_false(atl_throttle_blocks(&throttle, 1, "ann@pve", 60 * ATL_SECOND));
    atl_throttle_failed(&throttle, 1, "ann@pve", 61 * ATL_SECOND);
    assert_false(atl_throttle_blocks(&throttle, 1, "ann@pve", 62 * ATL_SECOND));
}

static void failures_block_other_users_only_at_the_limit_of_the_client(void **)
{
    struct atl_throttle throttle = {0};
    for (int i = 0; i < ATL_CLIENT_FAILURES_MAX; i++) {
        assert_false(atl_throttle_blocks(&throttle, 1, "bob@pve", 0));
        atl_throttle_failed(&throttle, 1, "ann@pve", 0);
    }
    for (uint64_t other = 2; other < 10 * ATL_THROTTLE_SLOTS; other++) /* they must not push the count out */
        atl_throttle_failed(&throttle, other, "ann@pve", ATL_SECOND);
    assert_true(atl_throttle_blocks(&throttle, 1, "bob@pve", ATL_SECOND));
}

static void guesses_from_many_addresses_block_only_unknown_addresses(void **)
{
    struct atl_throttle throttle = {0};
    atl_throttle_succeeded(&throttle, 1, "ann@ad");
    for (uint64_t client = 100; client < 100 + ATL_USER_FAILURES_MAX; client++) {
        assert_false(atl_throttle_blocks(&throttle, 2, "ann@ad", 0));
        atl_throttle_failed(&throttle, client, client % 2 == 0 ? "ann@ad" : "Ann@ad", 0);
    }
    assert_true(atl_throttle_blocks(&throttle, 2, "ann@ad", 0));
    assert_false(atl_throttle_blocks(&throttle, 1, "ann@ad", 0));
    assert_false(atl_throttle_blocks(&throttle, 2, "bob@ad", 0));
    assert_false(atl_throttle_blocks(&throttle, 2, "ann@ad", ATL_MINUTE));
}

static void a_right_login_takes_only_its_own_count_back(void **)
{
    struct atl_throttle throttle = {0};
    for (int i = 0; i < ATL_CLIENT_FAILURES_MAX; i++) {
        atl_throttle_failed(&throttle, 1, "ann@pve", 0);
        atl_throttle_refund(&throttle, 1, "ann@pve");
    }
    for (int i = 0; i < ATL_FAILURES_MAX; i++) {
        assert_false(atl_throttle_blocks(&throttle, 1, "ann@pve", 59 * ATL_SECOND));
        atl_throttle_failed(&throttle, 1, "ann@pve", 59 * ATL_SECOND);
    }
    assert_true(atl_throttle_blocks(&throttle, 1, "ann@pve", 61 * ATL_SECOND));
    atl_throttle_refund(&throttle, 1, "ben@pve");
    assert_true(atl_throttle_blocks(&throttle, 1, "ann@pve", 61 * ATL_SECOND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_session_is_found_until_it_is_dropped),
        cmocka_unit_test(the_least_recently_used_session_is_evicted),
        cmocka_unit_test(revisions_only_grow),
        cmocka_unit_test(failures_block_other_users_only_at_the_limit_of_the_client),
        cmocka_unit_test(many_failures_block_an_address_for_a_minute),
        cmocka_unit_test(guesses_from_many_addresses_block_only_unknown_addresses),
        cmocka_unit_test(a_right_login_takes_only_its_own_count_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
