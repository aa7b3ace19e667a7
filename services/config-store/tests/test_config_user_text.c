/* Hand-written user.cfg: clear lines are accepted; other lines are kept and reported, and grant nothing. */
#include "atl_test.h"

#include "pure/access/acl.h"
#include "pure/formats/warnings.h"

#define ANNA "user:anna@pve:1:0::::::\n"

static struct atl_arena arena;
static struct atl_warnings warnings;

static int tear_down(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static const char *rewrite(const char *text, size_t size)
{
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    warnings = (struct atl_warnings){.arena = &arena, .file = "user.cfg"};
    atl_acl_write(atl_acl_parse(text, size, &arena, &warnings), &out);
    return atl_arena_strdup(&arena, out.data);
}

static void clear_spellings_are_taken_without_a_warning(void **)
{
    static const char *const cases[][2] = {
        {"\xef\xbb\xbfuser:anna@pve:1:0::::::\r\n", ANNA},
        {"  USER : anna@PVE : Yes : never : : : : : :", ANNA},
        {"user:anna@pve:1:0:::::: # note: ours\n", ANNA "# note: ours\n"},
        {"user:anna@pve:1:0 # ours\n", ANNA "# ours\n"},
        {"user:anna@pve:1:2027-01-31:M\u00fcller:\n", "user:anna@pve:1:1801353600:M%C3%BCller:::::\n"},
        {"user:anna@pve:1:2027-01-31 01:00:05:Anna:\n", "user:anna@pve:1:1801357205:Anna:::::\n"},
        {"role:Look:vm.audit, SYS.AUDIT:\n", "role:Look:Sys.Audit,VM.Audit:\n"},
        {ANNA "ACL: true : /VMS/100/ : anna@PVE : noaccess\n", ANNA "acl:1:/vms/100:anna@pve:NoAccess:\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        assert_string_equal(rewrite(cases[i][0], strlen(cases[i][0])), cases[i][1]);
        assert_int_equal(warnings.count, 0);
    }
    static const char latin[] = ANNA "user:otto@pve:1:0:M\xfcller:\n"; /* it costs only its own line */
    assert_string_equal(rewrite(latin, strlen(latin)), ANNA);
    assert_int_equal(warnings.count, 1);
}

static void entries_from_the_api_are_read_unchanged(void **)
{
    static const char text[] =
        "user:#1@pve:1:0:: ::rack #3 ::\nuser:..@pve:1:0::::::12345:\n"
        "token:..@pve!ci:0:1: job #1:678:\npool:..: #2:100::\nacl:1:/vms/100/..:#1@pve:PVEAuditor:\n";
    assert_string_equal(rewrite(text, strlen(text)), text);
    assert_int_equal(warnings.count, 0);
}

static void a_faulty_line_is_reported_kept_and_grants_least(void **)
{
    static const char *const cases[][3] = {
        /* the line, the word in the warning, and what is in effect */
        {"user:ben@pve:1:01/02/2030:", "01/02/2030", ANNA "user:ben@pve:1:1::::::\n"},
        {"user:ben@pve:maybe:0:", "maybe", ANNA "user:ben@pve:0:0::::::\n"},
        {"user:anna@pve:0:0:", "anna@pve", "user:anna@pve:0:0::::::\n"},
        {"token:anna@pve!ci:0:none:", "none", ANNA "token:anna@pve!ci:0:1::\n"},
        {"token:ben@pve!ci:0:0:", "ben@pve!ci", ANNA},
        {"acl:1:/:ben@pve:Administrator:", "ben@pve", ANNA},
        {"acl:1:/vm/100:anna@pve:PVEVMUser:", "/vm/100", ANNA},
        {"acl:all:/:anna@pve:PVEVMUser:", "all", ANNA "acl:0:/:anna@pve:PVEVMUser:\n"},
        {"acl:all:/:anna@pve:NoAccess:", "all", ANNA "acl:1:/:anna@pve:NoAccess:\n"},
        {"role:NoAccess:VM.Audit:", "NoAccess", ANNA},
        {"group:ops::on call: nights:", "nights", ANNA "group:ops::on call:\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *text = atl_arena_format(&arena, ANNA "%s\n", cases[i][0]);
        const char *once = rewrite(text, strlen(text));
        assert_string_equal(once, atl_arena_format(&arena, "%signored:%s\n", cases[i][2], cases[i][0]));
        assert_int_equal(warnings.items[0].line, 2);
        assert_string_equal(warnings.items[0].word, cases[i][1]);
        assert_string_equal(rewrite(once, strlen(once)), once);
        assert_int_equal(warnings.count, 1);
    }
}

static void unknown_names_are_reported_and_stay(void **)
{
    static const char text[] = ANNA "group:ops:Anna@pve::\npool:dev::vm100::\nrole:Look:VM.Adit:\n"
                                    "acl:1:/:anna@pve:Lok:\nusr:ben@pve:1:0:\n";
    assert_string_equal(rewrite(text, strlen(text)), text);
    assert_int_equal(warnings.count, 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(clear_spellings_are_taken_without_a_warning, tear_down),
        cmocka_unit_test_teardown(entries_from_the_api_are_read_unchanged, tear_down),
        cmocka_unit_test_teardown(a_faulty_line_is_reported_kept_and_grants_least, tear_down),
        cmocka_unit_test_teardown(unknown_names_are_reported_and_stay, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
