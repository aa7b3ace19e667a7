/* domains.cfg: settings of the built-in realms, and invalid lines. */
#include "atl_test.h"

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/nesting.h"
#include "core/identity/realms.h"
#include "core/identity/spelling.h"
#include "core/identity/sync.h"
#include "core/migrations/migrations.h"
#include "pure/formats/stored_format.h"

static struct atl_arena arena;
static struct atl_warnings warnings;
static struct atl_objects realms;

static void read_text(const char *text)
{
    warnings = (struct atl_warnings){.arena = &arena};
    realms = config_realms_read(text, strlen(text), &arena, &warnings);
}

static const Atoll__Access__V1__RealmSettings *settings_of(const char *name)
{
    return config_realms_find(&realms, name)->settings;
}

static int forget(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static void without_a_file_the_builtin_realms_are_there(void **)
{
    read_text("");
    assert_string_equal(config_realms_find(&realms, "pam")->type, "pam");
    assert_string_equal(settings_of("pam")->comment, "Linux PAM standard authentication");
    assert_false(settings_of("pve")->has_default_);
}

static void the_file_sets_comment_and_default(void **)
{
    read_text("pve: pve\n\tcomment Our own\n\tdefault 1\n\nldap: office\n\tserver1 10.0.0.1\n"
              "\tcomment elsewhere\n\npam: pam\n\n");
    assert_string_equal(settings_of("pam")->comment, "Linux PAM standard authentication");
    assert_false(settings_of("pam")->has_default_);
    assert_string_equal(settings_of("pve")->comment, "Our own");
    assert_true(settings_of("pve")->has_default_ && settings_of("pve")->default_);
}

static void a_faulty_line_is_reported(void **)
{
    static const char *const texts[] = {"no section\n", "ldap: pam\n\tcomment x\n", "pve: other\n",
                                        "pve: pve\n\tdefault perhaps\n"};
    for (size_t i = 0; i < ATL_COUNT(texts); i++) {
        read_text(texts[i]);
        assert_true(warnings.count > 0);
        assert_string_equal(settings_of("pam")->comment, "Linux PAM standard authentication");
        assert_false(settings_of("pve")->has_default_);
    }
}

static void a_second_factor_is_never_overlooked(void **)
{
    static const char *const texts[] = {"pve: pve\n\ttfa type=oath\n",
                                        "\xef\xbb\xbfPVE : PVE # ours\r\n\r\nTFA = type=oath\r\n",
                                        "pve: pve\n\t2fa type=oath\n",
                                        "pev: pve\n\ttfa type=oath\n",
                                        "tfa oath\n",
                                        "pve: pve\n\tdefault perhaps\n\ttfa: oath\n"};
    for (size_t i = 0; i < ATL_COUNT(texts); i++) {
        read_text(texts[i]);
        assert_non_null(settings_of("pve")->tfa);
    }
    const char *others =
        "pam: pam\n\ttfa type=oath\npve: pve\n\t# tfa type=oath\nldap: office\n\ttfa type=oath\n";
    read_text(others);
    assert_null(settings_of("pve")->tfa);
    read_text("ldap: office\n\tfilter type=staff\n\nldap: plant\n\ttfa oath\n");
    assert_null(settings_of("office")->tfa);
    assert_non_null(settings_of("plant")->tfa);
}

static void a_faulty_line_does_not_turn_tls_off(void **)
{
    read_text("ldap: corp\n\tmode ldpas\n\tverfy 1\n");
    assert_string_equal(settings_of("corp")->server->mode, "ldaps");
    assert_true(settings_of("corp")->server->verify);
}

/* Returns the mode of the realm "corp", and whether it checks the certificate. */
static const char *describe_connection(const char *text, uint32_t format)
{
    read_text(text);
    const Atoll__Access__V1__ServerSettings *server =
        config_realm_with_defaults(config_realms_find(&realms, "corp"), format, &arena)->settings->server;
    return atl_arena_format(&arena, "%s %d", server->mode, server->verify);
}

/* Returns domains.cfg after its migration. */
static const char *migrate_text(const char *text)
{
    struct config_tree tree;
    struct atl_error err = {0};
    config_tree_init(&tree, 1);
    assert_atl_ok(config_tree_load(&tree, CONFIG_DOMAINS, text, strlen(text), 1, &err), &err);
    struct config_ops ops = {.arena = &arena};
    config_migrate_realms(&tree, &ops);
    config_tree_done(&tree);
    if (ops.count == 0)
        return text;
    return atl_arena_strndup(&arena, (const char *)ops.items[0].bytes, ops.items[0].size);
}

static void a_new_realm_protects_passwords_and_an_old_one_keeps_working(void **)
{
    static const struct {
        const char *text, *fresh, *old, *migrated;
    } cases[] = {
        {"ldap: corp\n\tserver1 a\n", "ldap+starttls 1", "ldap 0", "ldap 1"},
        {"ad: corp\n\tverify 1\n", "ldap+starttls 1", "ldap 1", "ldap 1"},
        {"ad: corp\n\tmode ldaps\n", "ldaps 1", "ldaps 0", "ldaps 0"},
        {"ldap: corp\n\tsecure 1\n", "ldaps 1", "ldaps 0", "ldaps 0"},
        {"ldap: corp\n\tsecure 0\n", "ldap 1", "ldap 0", "ldap 1"},
        {"ldap: corp\n\tmode ldpas\n", "ldaps 1", "ldaps 0", "ldaps 0"},
        {"ldap: corp\n\tmode ldaps\n\tverfy 1\n", "ldaps 1", "ldaps 1", "ldaps 1"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *migrated = migrate_text(cases[i].text);
        assert_string_equal(describe_connection(cases[i].text, ATL_STORED_FORMAT), cases[i].fresh);
        assert_string_equal(describe_connection(cases[i].text, ATL_STORED_FORMAT_UNNUMBERED), cases[i].old);
        assert_string_equal(describe_connection(migrated, ATL_STORED_FORMAT), cases[i].migrated);
        assert_ptr_equal(migrate_text(migrated), migrated);
    }
    assert_non_null(strstr(migrate_text(cases[0].text), "\tunconfirmed 1\n"));
    const char *others = "pve: pve\n\tdefault 1\n\nopenid: sso\n\tclient-id a\n\nldap: corp\n\tmode ldap\n";
    assert_ptr_equal(migrate_text(others), others);
}

/* Synchronises the realm "corp" with a directory that no longer has ann. */
static bool keeps_departed_user(const char *text, uint32_t format, bool is_partial)
{
    static const char users[] = "user:ann@corp:1:0:\nuser:bob@corp:1:0:\nuser:ann@pve:1:0:\n";
    struct atl_acl *acl = atl_acl_parse(users, sizeof users - 1, &arena, NULL);
    auto listing = pb_access_listing();
    auto bob = pb_access_listed_user_new(&arena);
    auto options = pb_access_sync_options();
    pb_access_listed_user_set_name(bob, "bob");
    pb_access_listing_add_user(&listing, &arena, NULL, bob);
    pb_access_listing_set_referred(&listing, is_partial);
    pb_access_sync_options_set_scope(&options, "users");
    pb_access_sync_options_set_remove_vanished(&options, "none");
    read_text(text);
    const struct config_sync sync = {
        .realms = &realms,
        .realm = config_realm_with_defaults(config_realms_find(&realms, "corp"), format, &arena),
        .options = &options,
        .listing = &listing,
        .stamp = 7};

    const uint32_t updated = config_sync_apply(&sync, acl)->updated;
    assert_true(atl_acl_user(acl, "bob@corp")->enabled && atl_acl_user(acl, "ann@pve")->enabled);
    const struct atl_user *ann = atl_acl_user(acl, "ann@corp");
    assert_int_equal(updated, ann->enabled ? 0 : 1);
    return ann->enabled;
}

static void a_user_who_has_left_the_directory_is_disabled(void **)
{
    const char *plain = "ldap: corp\n\tbase_dn dc=a\n";
    const char *filtered = "ldap: corp\n\tfilter (ou=a)\n";
    assert_false(keeps_departed_user(plain, ATL_STORED_FORMAT, false));
    assert_false(keeps_departed_user(filtered, ATL_STORED_FORMAT, false));
    assert_true(keeps_departed_user(plain, ATL_STORED_FORMAT, true));
    assert_true(keeps_departed_user(plain, ATL_STORED_FORMAT_UNNUMBERED, false));

    assert_false(keeps_departed_user(migrate_text(plain), ATL_STORED_FORMAT, false));
    assert_true(keeps_departed_user(migrate_text(filtered), ATL_STORED_FORMAT, false));
    assert_true(keeps_departed_user(migrate_text("ad: corp\n\tbase_dn dc=a\n"), ATL_STORED_FORMAT, false));
}

static void a_realm_does_not_touch_the_groups_of_one_with_a_longer_name(void **)
{
    read_text("ldap: corp\n\nldap: eu-corp\n");
    assert_string_equal(config_sync_group_id(&realms, "eu-corp", "ops", &arena), "ops-eu-corp");
    assert_null(config_sync_group_id(&realms, "corp", "ops-eu", &arena));
}

static void a_directory_closes_an_account_in_three_ways(void **)
{
    const int64_t now = 1790000000;
    const struct config_account_state open[] = {{0},
                                                {"512", "0", "false"},
                                                {"66048", "9223372036854775807", NULL},
                                                {"512", "134344736010000000", NULL}};
    const struct config_account_state closed[] = {
        {.control = "514"}, {.control = "66050"}, {.expires = "134344735990000000"}, {.lock = "TRUE"}};
    for (size_t i = 0; i < ATL_COUNT(open); i++) {
        assert_false(config_account_is_disabled(&open[i], now));
        assert_true(config_account_is_disabled(&closed[i], now));
    }
}

static void a_name_of_the_directory_becomes_an_id(void **)
{
    read_text("ad: corp\n\tcase-sensitive 0\n\nad: mail\n\tuser_attr mail\n\nldap: plain\n");
    const Atoll__Access__V1__Realm *corp = config_realms_find(&realms, "corp");
    assert_string_equal(config_user_id_of(corp, "ÖZLEM ŁŸЖẞỆ×\xff", &arena), "özlem+łÿжẞệ×\xff@corp");
    assert_string_equal(config_account_name_of(corp, "mary+ann", &arena), "mary ann");
    assert_string_equal(config_account_name_of(corp, "a+b@example.org", &arena), "a+b@example.org");
    assert_string_equal(config_account_name_of(config_realms_find(&realms, "mail"), "a+b", &arena), "a+b");
    assert_string_equal(config_user_id_of(config_realms_find(&realms, "plain"), "Ö b", &arena), "Ö b@plain");
    assert_int_equal(config_compare_without_case("JÜRGEN.ΝΊΚΟΣ", "jürgen.νίκος"), 0);
    assert_true(config_compare_without_case("jurgen", "JÜRGEN") < 0);
    assert_true(config_compare_without_case("ab", "A") > 0);
    assert_string_equal(config_sync_group_id(&realms, "corp", "Domain Admins", &arena), "Domain_Admins-corp");
    assert_string_equal(config_sync_group_id(&realms, "corp", "R&D 개발", &arena),
                        "R_26_D__ac1c__bc1c_-corp");
    assert_null(config_sync_group_id(&realms, "corp", "a\xff", &arena));
}

static void nested_groups_may_form_a_cycle(void **)
{
    static const char *const names[] = {"top", "ring-a", "ring-b", "apart"};
    static const size_t expected[] = {3, 2, 2, 1};
    struct config_nesting nesting = {.arena = &arena};
    for (uint32_t i = 0; i < ATL_COUNT(names); i++) {
        auto group = pb_access_listed_group_new(&arena);
        pb_access_listed_group_add_member(group, &arena, NULL, i);
        pb_access_listed_group_add_member(group, &arena, NULL, i);
        config_nesting_add_group(&nesting, names[i], group);
    }
    config_nesting_add_pair(&nesting, "top", "ring-a");
    config_nesting_add_pair(&nesting, "top", "a computer");
    config_nesting_add_pair(&nesting, "ring-b", "ring-a");
    config_nesting_add_pair(&nesting, "ring-a", "ring-b");
    config_nesting_finish(&nesting, ATL_COUNT(names));
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        auto group = pb_access_listed_group();
        config_nesting_resolve(&nesting, names[i], &group);
        assert_int_equal(group.n_member, expected[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(without_a_file_the_builtin_realms_are_there, forget),
        cmocka_unit_test_teardown(the_file_sets_comment_and_default, forget),
        cmocka_unit_test_teardown(a_faulty_line_is_reported, forget),
        cmocka_unit_test_teardown(a_second_factor_is_never_overlooked, forget),
        cmocka_unit_test_teardown(a_faulty_line_does_not_turn_tls_off, forget),
        cmocka_unit_test_teardown(a_new_realm_protects_passwords_and_an_old_one_keeps_working, forget),
        cmocka_unit_test_teardown(a_user_who_has_left_the_directory_is_disabled, forget),
        cmocka_unit_test_teardown(a_realm_does_not_touch_the_groups_of_one_with_a_longer_name, forget),
        cmocka_unit_test(a_directory_closes_an_account_in_three_ways),
        cmocka_unit_test_teardown(a_name_of_the_directory_becomes_an_id, forget),
        cmocka_unit_test_teardown(nested_groups_may_form_a_cycle, forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
