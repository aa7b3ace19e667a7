/* Accounts, groups, roles, rules and tokens cannot be used to gain privileges. */
#include "atl_test.h"

#include "core/identity/administrators.h"
#include "core/identity/rights.h"

static struct atl_arena arena;
static struct atl_error err;

static int tear_down(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static struct atl_acl *parse(const char *common, const char *more)
{
    const char *text = atl_arena_format(&arena, "user:me@pve:1:0:\nuser:you@pve:0:0:\n%s\n%s", common, more);
    return atl_acl_parse(text, strlen(text), &arena, NULL);
}

static struct atl_subject *own_subject(const struct atl_acl *acl)
{
    struct atl_subject *subject = atl_arena_new(&arena, struct atl_subject);
    atl_subject_assume(subject, acl, "me@pve", &arena);
    return subject;
}

#define ADMIN "acl:1:/:me@pve:PVEAdmin:\n"
#define OWNER "acl:1:/vms:me@pve:PVEVMAdmin:\n"

static void an_account_with_more_privileges_is_out_of_reach(void **)
{
    static const char *const stronger[] = {
        ADMIN "acl:1:/nodes/n1:you@pve:Administrator:",
        ADMIN "group:g:you@pve:\nacl:1:/mapping:@g:PVEMappingAdmin:",
        ADMIN "acl:1:/vms/100:me@pve:NoAccess:\nacl:1:/vms:you@pve:PVEVMUser:",
        ADMIN "acl:1:/vms:me@pve:NoAccess:\npool:p::100:\nacl:1:/pool/p:you@pve:PVEVMUser:",
        "acl:0:/vms:me@pve:PVEVMUser:\nacl:1:/vms:you@pve:PVEVMUser:",
    };
    for (size_t i = 0; i < ATL_COUNT(stronger); i++)
        assert_int_equal(config_rights_check_account(own_subject(parse(stronger[i], "")), "you@pve", &err),
                         ATL_E_DENIED);
    assert_atl_ok(
        config_rights_check_account(own_subject(parse(ADMIN, "acl:1:/:you@pve:PVEAdmin:")), "you@pve", &err),
        &err);
    assert_int_equal(config_rights_check_account(own_subject(parse("acl:1:/:me@pve:Administrator:", "")),
                                                 "root@pam", &err),
                     ATL_E_DENIED);
}

static void a_change_grants_only_the_callers_own_rights(void **)
{
    static const struct {
        const char *common, *before, *after;
        enum atl_code code;
    } cases[] = {
        {ADMIN "acl:1:/:@g:Administrator:", "group:g::", "group:g:you@pve:", ATL_E_DENIED},
        {ADMIN "acl:1:/:@g:Administrator:", "group:g:you@pve:", "", ATL_E_DENIED},
        {ADMIN "acl:1:/:@g:Administrator:", "group:g::", "group:g:me@pve:", ATL_E_DENIED},
        {ADMIN "acl:1:/:@g:PVEVMAdmin:", "group:g::", "group:g:you@pve:", ATL_OK},
        {ADMIN "acl:1:/vms/100:@g:NoAccess:", "group:g:me@pve:", "group:g::", ATL_E_DENIED},
        {ADMIN "acl:1:/vms/100:@g:NoAccess:", "group:g:me@pve:", "", ATL_E_DENIED},
        {ADMIN "group:g:you@pve:\nacl:1:/:@g:R:", "role:R::", "role:R:Sys.Modify:", ATL_E_DENIED},
        {ADMIN "acl:1:/:you@pve:R:", "role:R::", "role:R:VM.Audit:", ATL_OK},
        {ADMIN, "role:R:VM.Allocate:\nacl:1:/vms/100:me@pve:R:", "", ATL_E_DENIED},
        {OWNER, "", "acl:1:/vms:you@pve:PVEVMUser:", ATL_OK},
        {OWNER "acl:1:/vms/100:me@pve:NoAccess:", "", "acl:1:/vms:you@pve:PVEVMUser:", ATL_E_DENIED},
        {OWNER "acl:1:/:you@pve:Administrator:", "", "acl:1:/vms/100:you@pve:NoAccess:", ATL_E_DENIED},
        {"", "acl:0:/vms:me@pve:PVEVMAdmin:", OWNER, ATL_E_DENIED},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_subject *caller = own_subject(parse(cases[i].common, cases[i].before));
        if (config_rights_check_change(caller, parse(cases[i].common, cases[i].after), &err) != cases[i].code)
            fail_msg("case %zu", i);
    }
}

static void a_token_cannot_escape_its_limits(void **)
{
    struct atl_token own = {.id = "me@pve!own", .separate = true};
    struct atl_token token = {.id = "me@pve!new"};
    assert_int_equal(config_rights_check_token(&own, &token, &err), ATL_E_DENIED);
    own.separate = false;
    assert_atl_ok(config_rights_check_token(&own, &token, &err), &err);
    own.expire = 1;
    for (token.expire = 0; token.expire <= 2; token.expire++)
        assert_int_equal(config_rights_check_token(&own, &token, &err),
                         token.expire == 1 ? ATL_OK : ATL_E_DENIED);
}

static void a_storage_gets_rights_from_each_of_its_pools(void **)
{
    const struct atl_acl *acl =
        parse("pool:a:::local:\npool:b:::local:", "acl:1:/pool/b:me@pve:PVEDatastoreAdmin:");
    assert_atl_ok(config_rights_check_path(own_subject(acl), "/storage/local", &err), &err);
    assert_int_equal(config_rights_check_path(own_subject(acl), "/storage/other", &err), ATL_E_DENIED);
}

static void root_expires_like_other_users(void **)
{
    const struct atl_acl *acl = parse("user:root@pam:1:1000:", "");
    assert_false(config_rights_locked_out(acl, "root@pam", 999));
    assert_true(config_rights_locked_out(acl, "root@pam", 1000));
}

static void the_owner_of_a_pool_cannot_close_a_storage_of_others(void **)
{
    static const char *const pool = "pool:a::100:\npool:a/b:::local:\nacl:1:/pool/a:me@pve:PVEPoolAdmin:";
    const struct atl_rule rule = {
        .path = "/pool/a", .subject = "you@pve", .role = "NoAccess", .propagate = true};
    assert_int_equal(config_rights_check_rule(own_subject(parse(pool, "")), &rule, &err), ATL_E_DENIED);
    assert_atl_ok(
        config_rights_check_rule(own_subject(parse(pool, "acl:1:/storage/local:me@pve:PVEDatastoreAdmin:")),
                                 &rule, &err),
        &err);
}

static void only_a_user_who_can_log_in_counts_as_an_administrator(void **)
{
    static const struct {
        const char *caller, *text;
        enum config_administrators expected;
    } cases[] = {
        {"me@pve", "user:root@pam:1:0:\nacl:1:/:root@pam:Administrator:", CONFIG_ADMINISTRATORS_NONE},
        {"root@pam", "user:root@pam:1:0:", CONFIG_ADMINISTRATORS_LASTING},
        {"root@pam", "user:root@pam:0:0:", CONFIG_ADMINISTRATORS_NONE},
        {"me@pve", "acl:1:/:me@pve:Administrator:", CONFIG_ADMINISTRATORS_LASTING},
        {"me@pve", "acl:0:/:me@pve:Administrator:", CONFIG_ADMINISTRATORS_NONE},
        {"me@pve", ADMIN "acl:1:/:you@pve:Administrator:", CONFIG_ADMINISTRATORS_NONE},
        {"me@pve", "user:ci@pve:1:0:\nacl:1:/:ci@pve:Administrator:", CONFIG_ADMINISTRATORS_NONE},
        {"me@pve",
         "user:a@pve:1:0:\ngroup:g:a@pve:\nacl:1:/:@g:Administrator:", CONFIG_ADMINISTRATORS_LASTING},
        {"me@pve", "user:a@corp:1:200:\nacl:1:/:a@corp:Administrator:", CONFIG_ADMINISTRATORS_EXPIRING},
        {"me@pve", "user:a@corp:1:50:\nacl:1:/:a@corp:Administrator:", CONFIG_ADMINISTRATORS_NONE},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct config_login_facts facts = {
            .caller = cases[i].caller, .shadow = "a:hash:\nyou:hash:\n", .now = 100};
        assert_int_equal(config_administrators_of(parse(cases[i].text, ""), &facts), cases[i].expected);
    }
    assert_int_equal(
        config_administrators_check(CONFIG_ADMINISTRATORS_LASTING, CONFIG_ADMINISTRATORS_EXPIRING, &err),
        ATL_E_STATE);
    assert_atl_ok(config_administrators_check(CONFIG_ADMINISTRATORS_NONE, CONFIG_ADMINISTRATORS_NONE, &err),
                  &err);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_account_with_more_privileges_is_out_of_reach, tear_down),
        cmocka_unit_test_teardown(a_change_grants_only_the_callers_own_rights, tear_down),
        cmocka_unit_test_teardown(a_token_cannot_escape_its_limits, tear_down),
        cmocka_unit_test_teardown(a_storage_gets_rights_from_each_of_its_pools, tear_down),
        cmocka_unit_test_teardown(the_owner_of_a_pool_cannot_close_a_storage_of_others, tear_down),
        cmocka_unit_test_teardown(only_a_user_who_can_log_in_counts_as_an_administrator, tear_down),
        cmocka_unit_test_teardown(root_expires_like_other_users, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
