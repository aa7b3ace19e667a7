/* Second factors: TOTP, locks, signed texts, and the origin of a WebAuthn answer. */
#include "atl_test.h"

#include "atoll/access/v1/factors.msg.h"
#include "core/identity/encoding.h"
#include "core/identity/factors.h"
#include "core/identity/signed.h"
#include "core/identity/totp.h"
#include "core/identity/webauthn.h"

#define RFC_URI "otpauth://totp/a?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ&digits=8"
#define STORED                                                                                               \
    "{\"factor\":[{\"info\":{\"id\":\"a\",\"type\":\"totp\",\"enable\":1},\"totp\":\"" RFC_URI "\"},"        \
    "{\"info\":{\"id\":\"b\",\"type\":\"webauthn\",\"enable\":1},\"credential\":\"AA\","                     \
    "\"public_key\":\"AA\",\"counter\":5}]}"

constexpr int RFC_TIME = 1111111109;

static struct atl_arena arena;
static struct atl_error err;

static int forget(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static void codes_match_rfc_6238_within_one_step(void **)
{
    uint64_t step = 0;
    assert_atl_ok(config_totp_check(RFC_URI, "07081804", RFC_TIME + 30, &step, &err), &err);
    assert_int_equal(step, RFC_TIME / 30);
    assert_int_equal(config_totp_check(RFC_URI, "07081804", RFC_TIME + 60, &step, &err), ATL_E_INVALID);
    assert_int_equal(config_totp_check(RFC_URI, "081804", RFC_TIME, &step, &err), ATL_E_INVALID);
    assert_int_equal(config_totp_check(RFC_URI "&period=0", "07081804", RFC_TIME, &step, &err),
                     ATL_E_INVALID);
    assert_string_equal(err.field, "totp");
}

static void a_hundred_wrong_answers_lock_all_factors_for_an_hour(void **)
{
    Atoll__Access__V1__StoredFactors *factors = config_factors_read(STORED, strlen(STORED), &arena);
    const struct config_answer wrong = {.text = "recovery:0", .now = RFC_TIME - CONFIG_FACTOR_LOCK_S + 1};
    struct config_answer right = {.text = "totp:07081804", .now = RFC_TIME};
    for (int i = 0; i < CONFIG_FACTOR_FAILURES_MAX; i++)
        assert_int_equal(config_factors_answer(factors, &wrong, &err), ATL_E_UNAUTHENTICATED);
    assert_int_equal(config_factors_answer(factors, &right, &err), ATL_E_STATE);
    right.now++;
    assert_atl_ok(config_factors_answer(factors, &right, &err), &err);
}

static void the_counter_of_a_key_must_grow(void **)
{
    Atoll__Access__V1__StoredFactors *factors = config_factors_read(STORED, strlen(STORED), &arena);
    struct config_answer answer = {.text = "webauthn:{}", .credential = "AA", .counter = 5};
    assert_int_equal(config_factors_answer(factors, &answer, &err), ATL_E_UNAUTHENTICATED);
    answer.counter++;
    assert_atl_ok(config_factors_answer(factors, &answer, &err), &err);
}

static void a_damaged_file_admits_nobody(void **)
{
    for (size_t size = 0; size < strlen(STORED); size++) {
        const Atoll__Access__V1__StoredFactors *factors = config_factors_read(STORED, size, &arena);
        assert_true(config_factors_needed(CONFIG_KEYS_PRESENT, factors));
        assert_false(config_factors_usable(factors, NULL));
    }
}

static void a_signed_text_has_one_purpose_and_expires(void **)
{
    static const uint8_t key[ATL_CSRF_KEY_SIZE] = {1};
    struct config_signer signer = {.key = key, .now = RFC_TIME, .arena = &arena};
    char *text = config_signed_create(&signer, "login", "a:b");
    assert_string_equal(config_signed_read(&signer, "login", text), "a:b");
    assert_null(config_signed_read(&signer, "logi", atl_arena_format(&arena, "n%s", text)));
    for (char *at = text; *at != '\0'; *at++ ^= 1) {
        *at ^= 1;
        assert_null(config_signed_read(&signer, "login", text));
    }
    signer.now += CONFIG_SIGNED_LIFE_S + 1;
    assert_null(config_signed_read(&signer, "login", text));
}

static void an_answer_must_come_from_the_site(void **)
{
    static const struct {
        const char *option;
        const char *origin;
        bool allowed;
    } cases[] = {
        {"id=example.org", "https://example.org:8006", true},
        {"id=example.org", "https://n1.example.org", true},
        {"id=example.org", "https://badexample.org", false},
        {"id=example.org", "https://example.org.test", false},
        {"id=example.org", "http://example.org", false},
        {"id=example.org,allow-subdomains=0", "https://n1.example.org", false},
        {"origin=https://example.org:443/", "https://example.org", true},
        {"origin=https://example.org:8006", "https://example.org:8007", false},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *file = atl_arena_format(&arena, "webauthn: %s\n", cases[i].option);
        const char *data = atl_arena_format(
            &arena, "{\"type\":\"webauthn.create\",\"challenge\":\"AA\",\"origin\":\"%s\"}", cases[i].origin);
        const char *answer = atl_arena_format(&arena, "{\"response\":{\"clientDataJSON\":\"%s\"}}",
                                              config_base64url(data, strlen(data), &arena));
        struct config_ceremony ceremony;
        Atoll__Access__V1__KeyProof *proof = NULL;
        assert_atl_ok(config_ceremony_init(&ceremony, file, strlen(file), &arena, &err), &err);
        ceremony.challenge = "AA";
        assert_int_equal(config_webauthn_read(&ceremony, answer, NULL, &proof, &err) == ATL_OK,
                         cases[i].allowed);
        ceremony.challenge = "AB";
        assert_int_equal(config_webauthn_read(&ceremony, answer, NULL, &proof, &err), ATL_E_INVALID);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(codes_match_rfc_6238_within_one_step, forget),
        cmocka_unit_test_teardown(a_hundred_wrong_answers_lock_all_factors_for_an_hour, forget),
        cmocka_unit_test_teardown(the_counter_of_a_key_must_grow, forget),
        cmocka_unit_test_teardown(a_damaged_file_admits_nobody, forget),
        cmocka_unit_test_teardown(a_signed_text_has_one_purpose_and_expires, forget),
        cmocka_unit_test_teardown(an_answer_must_come_from_the_site, forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
