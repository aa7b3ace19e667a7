/* ID tokens that a correct provider never sends. */
#include "atl_test.h"

#include <cjose/cjose.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/encoding.h"
#include "core/identity/openid.h"
#include "identity/auth-helper/helper.h"

#define REALM "openid: sso\n\tissuer-url https://id.example.org/\n\tclient-id atoll\n\taudiences api\n"
#define CLAIMS                                                                                               \
    "\"iss\":\"https://id.example.org\",\"aud\":\"atoll\",\"exp\":1000,\"nonce\":\"N\",\"sub\":\"s\","       \
    "\"email\":\"a@example.org\""

static struct atl_arena arena;
static struct atl_error err;
static struct config_openid_account account;

static int forget(void **)
{
    atl_arena_done(&arena);
    return 0;
}

/* A later member of the claims replaces an earlier one. Returns the user, or "refused". */
static const char *user_for(const char *setting, const char *claims, const char *userinfo)
{
    const char *text = atl_arena_format(&arena, REALM "\t%s\n", setting);
    const struct atl_objects realms = config_realms_read(text, strlen(text), &arena, NULL);
    const struct config_openid login = {.realm = "sso", .nonce = "N", .now = 1000, .arena = &arena};
    auto reply = pb_access_helper_reply();
    reply.claims = atl_arena_format(&arena, "{" CLAIMS "%s}", claims);
    pb_access_helper_reply_set_userinfo(&reply, userinfo);
    return config_openid_read_account(&login, config_realms_find(&realms, "sso")->settings->server, &reply,
                                      &account, &err) == ATL_OK
               ? account.user
               : "refused";
}

static void each_claim_is_checked(void **)
{
    static const char *const faults[] = {",\"iss\":\"https://id.example.org.test\"",
                                         ",\"aud\":\"api\"",
                                         ",\"aud\":[\"atoll\",\"other\"]",
                                         ",\"azp\":\"api\"",
                                         ",\"exp\":900",
                                         ",\"exp\":null",
                                         ",\"nbf\":2000",
                                         ",\"nonce\":null",
                                         ",\"sub\":\"\"",
                                         ",\"sub\":\"s\\u0000x\"",
                                         ",\"sub\":\"a:b\""};
    assert_string_equal(user_for("", ",\"aud\":[\"api\",\"atoll\"]", NULL), "s@sso");
    for (size_t i = 0; i < ATL_COUNT(faults); i++)
        assert_string_equal(user_for("", faults[i], NULL), "refused");
    assert_string_equal(user_for("acr-values mfa", "", NULL), "refused");
    assert_string_equal(user_for("acr-values mfa", ",\"acr\":\"mfa\"", NULL), "s@sso");
    assert_string_equal(user_for("username-claim email", "", NULL), "a@example.org@sso");
    assert_string_equal(user_for("username-claim email", ",\"email_verified\":false", NULL), "refused");
    assert_string_equal(user_for("username-claim nick", "", "{\"sub\":\"s\",\"nick\":\"n\"}"), "n@sso");
    assert_string_equal(user_for("username-claim nick", "", "{\"sub\":\"t\",\"nick\":\"n\"}"), "refused");
}

static void signed_userinfo_is_named_as_the_cause(void **)
{
    assert_string_equal(user_for("", "", "eyJhbGciOiJSUzI1NiJ9.e30.c2ln"), "refused");
    assert_non_null(strstr(err.text, "signed or encrypted userinfo"));
}

static void groups_come_from_nested_claims_and_get_valid_ids(void **)
{
    static const char realm[] = REALM "\tautocreate 1\n\tgroups-claim x\n";
    static const char users[] = "group:teams.dev-sso:::\ngroup:B_fc_ro_Ost-sso:::\n";
    const struct atl_objects realms = config_realms_read(realm, strlen(realm), &arena, NULL);
    struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    const char *claims = ",\"realm_access\":{\"roles\":[\"ops\",\"/teams/dev\",\"B\\u00fcro Ost\",\"/\"]}";
    assert_string_equal(user_for("groups-claim realm_access.roles", claims, NULL), "s@sso");
    assert_null(account.groups_problem);
    assert_true(config_openid_apply(&account, &realms, 1, acl));
    assert_true(atl_list_has(&atl_acl_group(acl, "teams.dev-sso")->members, "s@sso"));
    assert_true(atl_list_has(&atl_acl_group(acl, "B_fc_ro_Ost-sso")->members, "s@sso"));
    const struct atl_list skipped = config_openid_skipped_groups(&account, &realms, acl, &arena);
    assert_string_equal(atl_list_to_text(&skipped, &arena), "%2F,ops-sso");

    assert_string_equal(user_for("groups-claim realm_access.teams.x", claims, NULL), "s@sso");
    assert_non_null(strstr(account.groups_problem, "'realm_access.teams.x'; its claims are aud,"));
}

static const char *sign(const cjose_jwk_t *key, const char *algorithm)
{
    cjose_header_t *header = cjose_header_new(NULL);
    const char *text = NULL;
    assert_true(cjose_header_set(header, CJOSE_HDR_ALG, algorithm, NULL));
    cjose_jws_t *token = cjose_jws_sign(key, header, (const uint8_t *)"{}", 2, NULL);
    assert_true(cjose_jws_export(token, &text, NULL));
    text = atl_arena_strdup(&arena, text);
    cjose_jws_release(token);
    cjose_header_release(header);
    return text;
}

static enum atl_code verify(const char *token, const cjose_jwk_t *key)
{
    char *json ATL_FREE_AT_EXIT = cjose_jwk_to_json(key, true, NULL);
    char *claims = NULL;
    return config_token_verify(token, atl_arena_format(&arena, "{\"keys\":[%s]}", json), &arena, &claims,
                               &err);
}

static void only_a_public_key_of_the_provider_counts(void **)
{
    cjose_jwk_t *own = cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, NULL);
    cjose_jwk_t *other = cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, NULL);
    cjose_jwk_t *shared = cjose_jwk_create_oct_random(256, NULL);
    static const char none[] = "{\"alg\":\"none\"}";
    assert_atl_ok(verify(sign(own, CJOSE_HDR_ALG_ES256), own), &err);
    assert_int_equal(verify(sign(other, CJOSE_HDR_ALG_ES256), own), ATL_E_UNAUTHENTICATED);
    assert_int_equal(verify(sign(shared, CJOSE_HDR_ALG_HS256), shared), ATL_E_UNAUTHENTICATED);
    assert_int_equal(
        verify(atl_arena_format(&arena, "%s.e30.", config_base64url(none, strlen(none), &arena)), own),
        ATL_E_UNAUTHENTICATED);
    static const char edwards[] = "{\"alg\":\"EdDSA\"}";
    assert_int_equal(
        verify(atl_arena_format(&arena, "%s.e30.c2ln", config_base64url(edwards, strlen(edwards), &arena)),
               own),
        ATL_E_UNAUTHENTICATED);
    assert_non_null(strstr(err.text, "not with 'EdDSA'"));
    (void)cjose_jwk_release(own);
    (void)cjose_jwk_release(other);
    (void)cjose_jwk_release(shared);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(each_claim_is_checked, forget),
        cmocka_unit_test_teardown(signed_userinfo_is_named_as_the_cause, forget),
        cmocka_unit_test_teardown(groups_come_from_nested_claims_and_get_valid_ids, forget),
        cmocka_unit_test_teardown(only_a_public_key_of_the_provider_counts, forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
