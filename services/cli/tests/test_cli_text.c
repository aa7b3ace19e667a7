/* Password, token and SSH key files as people save them. */
#include "atl_test.h"

#include "core/text.h"

#define BYTES(text) text, sizeof(text) - 1

static void a_password_keeps_its_blanks_and_loses_its_encoding(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena};
    assert_string_equal(cli_text_password(BYTES("\xef\xbb\xbf#x y\r\n\r\n"), &warnings), "#x y");
    assert_string_equal(cli_text_password(BYTES("\xef\xbb\xbfpw\r\n"), &warnings), "pw");
    assert_int_equal(warnings.count, 0);
    assert_string_equal(cli_text_password(BYTES("\npw \nmore"), &warnings), "pw ");
    assert_int_equal(warnings.count, 2);
    assert_int_equal(warnings.items[0].line, 2);
    assert_null(cli_text_password(BYTES(""), &warnings));
}

static void a_token_is_found_and_never_quoted(void **)
{
    static const char *const good[] = {"a@pve!t=s3", "# mine\n\n a@pve!t = s3 # old\r\n",
                                       "export ATOLL_TOKEN='a@pve!t=s3'",
                                       "Authorization: PVEAPIToken=a@pve!t=s3"};
    static const char *const bad[] = {"", "s3", "a@pve!t\ns3", "a!t=s3", "a@pve!t=s3 x"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena};
    for (size_t i = 0; i < ATL_COUNT(good); i++)
        assert_string_equal(cli_text_token(good[i], strlen(good[i]), &warnings), "a@pve!t=s3");
    for (size_t i = 0; i < ATL_COUNT(bad); i++) {
        assert_null(cli_text_token(bad[i], strlen(bad[i]), &warnings));
        assert_int_equal(warnings.count, i + 1);
        assert_null(strstr(warnings.items[i].text, "s3"));
    }
}

static void keys_are_encoded_for_virtual_machines_only(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena};
    assert_string_equal(cli_text_keys(BYTES("ssh-rsa\tA+\r\n"), true, &warnings), "ssh-rsa%20A%2B%0A");
    assert_string_equal(cli_text_keys(BYTES("ssh-rsa\tA+\r\n"), false, &warnings), "ssh-rsa A+\n");
    assert_null(cli_text_keys(BYTES("# none\n"), true, &warnings));
}

static void only_a_single_line_of_text_loses_its_line_end(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena};
    assert_string_equal(cli_text_value(BYTES("\xef\xbb\xbf one \r\n"), &warnings), " one ");
    assert_string_equal(cli_text_value(BYTES("one\r\n\r\ntwo\r\n"), &warnings), "one\n\ntwo\n");
    assert_string_equal(cli_text_value(BYTES("\n"), &warnings), "");
    assert_null(cli_text_value(BYTES(""), &warnings));
    assert_null(cli_text_value(BYTES("binary\0\0\0data"), &warnings));
    assert_int_equal(warnings.count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_password_keeps_its_blanks_and_loses_its_encoding),
        cmocka_unit_test(a_token_is_found_and_never_quoted),
        cmocka_unit_test(keys_are_encoded_for_virtual_machines_only),
        cmocka_unit_test(only_a_single_line_of_text_loses_its_line_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
