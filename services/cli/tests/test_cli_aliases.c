/* Tests the translation of qm, pct and the other links, and their output formats. */
#include "atl_test.h"

#include "core/cli_aliases.h"
#include "core/cli_core.h"

static struct atl_arena arena;
static struct cli_commands commands;
static struct atl_error err;

static int set_up(void **state)
{
    (void)state;
    cli_commands_list(atl_contract, &arena, &commands);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    atl_arena_done(&arena);
    return 0;
}

/* Returns the translated command, with its words separated by spaces. */
static char *translated(int argc, const char *const *argv)
{
    struct cli_aliases words;
    struct atl_buf out = {0};
    assert_atl_ok(cli_aliases_translate(argc, argv, &arena, &words, &err), &err);
    for (int i = 1; i < words.argc; i++)
        atl_buf_printf(&out, "%s%s", i > 1 ? " " : "", words.argv[i]);
    return atl_buf_steal(&out);
}

#define TRANSLATED(...)                                                                                      \
    __extension__({                                                                                          \
        const char *argv_[] = {__VA_ARGS__, NULL};                                                           \
        translated((int)ATL_COUNT(argv_) - 1, argv_);                                                        \
    })

static void known_commands_are_translated(void **state)
{
    (void)state;
    char *create ATL_FREE_AT_EXIT = TRANSLATED("/usr/bin/pvecm", "create", "demo", "--link0", "10.0.0.1");
    assert_string_equal(create, "cluster create demo --link0 10.0.0.1");
    char *add ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "add", "10.0.0.1", "--fingerprint", "AA");
    assert_string_equal(add, "cluster join-with-password --password - 10.0.0.1 --fingerprint AA");
    char *delete ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "delnode", "n3");
    assert_string_equal(delete, "cluster remove n3");
    char *expected ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "expected", "1", "--run-dir", "/run/x");
    assert_string_equal(expected, "cluster expected --expected 1 --run-dir /run/x");
    char *setup ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "qdevice", "setup", "10.0.0.9");
    assert_string_equal(setup, "cluster witness-add 10.0.0.9");
    char *none ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "expected");
    assert_string_equal(none, "cluster expected");
}

static void under_its_own_name_nothing_changes(void **state)
{
    (void)state;
    char *text ATL_FREE_AT_EXIT = TRANSLATED("atoll", "create", "demo");
    assert_string_equal(text, "create demo");
}

static void guest_storage_and_user_commands_are_translated(void **state)
{
    (void)state;
    char *set ATL_FREE_AT_EXIT = TRANSLATED("qm", "set", "100", "-memory", "2048", "--onboot=1");
    assert_string_equal(set, "qemu set --vmid 100 --memory 2048 --onboot=1");
    char *unlock ATL_FREE_AT_EXIT = TRANSLATED("qm", "unlock", "100");
    assert_string_equal(unlock, "qemu unlock --vmid 100");
    char *unlock_ct ATL_FREE_AT_EXIT = TRANSLATED("pct", "unlock", "101");
    assert_string_equal(unlock_ct, "lxc unlock --vmid 101");
    char *migrate ATL_FREE_AT_EXIT = TRANSLATED("qm", "migrate", "100", "n2", "--online");
    assert_string_equal(migrate, "qemu migrate --vmid 100 --target n2 --online");
    char *create ATL_FREE_AT_EXIT =
        TRANSLATED("pct", "create", "101", "local:vztmpl/a.tar.gz", "--start", "1");
    assert_string_equal(create, "lxc create --vmid 101 --ostemplate local:vztmpl/a.tar.gz --start 1");
    char *import ATL_FREE_AT_EXIT = TRANSLATED("qm", "importdisk", "100", "a.img", "local", "-format", "raw");
    assert_string_equal(import, "qemu set-task --vmid 100 --scsi30 local:0,import-from=a.img,format=raw");
    char *get ATL_FREE_AT_EXIT =
        TRANSLATED("pvesh", "get", "/nodes", "--output-format", "json", "--noborder", "1");
    assert_string_equal(get, "api get /nodes --output json");
    char *token ATL_FREE_AT_EXIT =
        TRANSLATED("pveum", "user", "token", "add", "a@pve", "ci", "-privsep", "0");
    assert_string_equal(token, "access create-token --userid a@pve --tokenid ci --privsep 0");
    char *acl ATL_FREE_AT_EXIT =
        TRANSLATED("pveum", "acl", "delete", "/vms", "--users", "a@pve", "--roles", "R");
    assert_string_equal(acl, "access update-acl --delete 1 --path /vms --users a@pve --roles R");
    char *singular ATL_FREE_AT_EXIT = TRANSLATED("pveum", "aclmod", "/", "-group", "ops", "-role", "R");
    assert_string_equal(singular, "access update-acl --path / --groups ops --roles R");
    char *exec ATL_FREE_AT_EXIT = TRANSLATED("qm", "guest", "exec", "100", "--", "ls", "-l");
    assert_string_equal(exec, "qemu agent-exec --vmid 100 --command ls --command -l");
    char *timed ATL_FREE_AT_EXIT = TRANSLATED("qm", "guest", "exec", "100", "-timeout", "5", "--pass-stdin",
                                              "--synchronous=0", "--", "a", "--timeout", "x");
    assert_string_equal(timed, "qemu agent-exec --vmid 100 --command a --command --timeout --command x");
}

static void a_link_accepts_a_password_as_an_argument(void **state)
{
    (void)state;
    struct cli_aliases words;
    struct cli_args *args = atl_arena_new(&arena, struct cli_args);
    const char *const argv[] = {"pveum", "user", "add", "a@pve", "--password", "a secret"};
    assert_atl_ok(cli_aliases_translate(6, argv, &arena, &words, &err), &err);
    args->is_link = words.is_link;
    assert_atl_ok(cli_args_parse(&commands, words.argc, words.argv, &arena, args, &err), &err);
    assert_string_equal(args->params[1].value, "a secret");
}

static void a_missing_command_is_refused_with_advice(void **state)
{
    (void)state;
    struct cli_aliases words;
    static const char *const known[][2] = {{"qm", "vncproxy"}};
    for (size_t i = 0; i < ATL_COUNT(known); i++) {
        const char *const argv[] = {known[i][0], known[i][1], "100"};
        assert_int_equal(cli_aliases_translate(3, argv, &arena, &words, &err), ATL_E_UNIMPLEMENTED);
        assert_non_null(strstr(err.text, "atoll vm vncproxy"));
    }
}

/* Scripts rely on these widths and titles. */
static void answers_have_the_format_that_scripts_expect(void **state)
{
    (void)state;
    static const struct {
        enum cli_form form;
        const char *json;
        const char *text;
    } cases[] = {
        {CLI_FORM_QM_LIST,
         "[{\"vmid\":100,\"name\":\"web\",\"status\":\"running\",\"maxmem\":2147483648,\"maxdisk\":"
         "34359738368,"
         "\"pid\":4711},{\"vmid\":101,\"name\":\"db\",\"status\":\"stopped\",\"maxmem\":536870912}]",
         "      VMID NAME                 STATUS     MEM(MB)    BOOTDISK(GB) PID       \n"
         "       100 web                  running    2048              32.00 4711      \n"
         "       101 db                   stopped    512                0.00 0         \n"},
        {CLI_FORM_PCT_LIST, "[{\"vmid\":\"200\",\"name\":\"ct\",\"status\":\"running\"}]",
         "VMID       Status     Lock         Name                \n"
         "200        running                 ct                  \n"},
        {CLI_FORM_PVESM_STATUS,
         "[{\"storage\":\"local\",\"type\":\"dir\",\"active\":1,\"enabled\":1,\"total\":1048576,\"used\":"
         "524288,"
         "\"avail\":524288,\"used_fraction\":0.5}]",
         "Name             Type     Status           Total            Used       Available        %\n"
         "local             dir     active            1024             512             512   50.00%\n"},
        {CLI_FORM_STATUS, "{\"status\":\"running\",\"vmid\":100}", "status: running\n"},
        {CLI_FORM_STATUS, "{\"status\":\"running\",\"qmpstatus\":\"io-error\"}", "status: io-error\n"},
        {CLI_FORM_QM_LIST, "[{\"vmid\":101,\"name\":\"db\",\"status\":\"running\",\"qmpstatus\":\"paused\"}]",
         "      VMID NAME                 STATUS     MEM(MB)    BOOTDISK(GB) PID       \n"
         "       101 db                   paused     0                  0.00 0         \n"},
        {CLI_FORM_KEYS, "{\"cores\":2,\"digest\":\"x\",\"name\":\"web\"}", "cores: 2\nname: web\n"},
        {CLI_FORM_PENDING, "[{\"key\":\"memory\",\"value\":1024,\"pending\":2048}]",
         "cur memory: 1024\nnew memory: 2048\n"},
        {CLI_FORM_KEYS, "{\"description\":\"5%\\nlock: backup\",\"sshkeys\":\"a%20b\",\"ide0\":\"s:v\\r\"}",
         "description: 5%25%0Alock%3A backup\nsshkeys: a%20b\nide0: s:v%0D\n"},
        {CLI_FORM_PENDING, "[{\"key\":\"description\",\"value\":\"a\\nb\",\"pending\":\"c\\nd\"}]",
         "cur description: a%0Ab\nnew description: c%0Ad\n"},
        {CLI_FORM_HA_STATUS, "[{\"type\":\"quorum\",\"status\":\"OK\"}]", "quorum OK\n"},
        {CLI_FORM_PVECM_STATUS,
         "[{\"type\":\"cluster\",\"name\":\"c\",\"version\":3,\"nodes\":2,\"quorate\":1,"
         "\"witness\":\"w\",\"witness-votes\":0}]",
         "Cluster information\n-------------------\nName:             c\nConfig Version:   3\n\n"
         "Quorum information\n------------------\nNodes:            2\nQuorate:          Yes\n"
         "Witness:          w (NOT voting)\n\n"
         "Membership information\n----------------------\n    Nodeid Name\n"},
        {CLI_FORM_PATH, "{\"path\":\"/srv/a.iso\",\"size\":1}", "/srv/a.iso\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        assert_atl_ok(cli_form_print(cases[i].form, cases[i].json, 0, &text, &err), &err);
        assert_string_equal(text.data, cases[i].text);
    }
}

static void completion_of_links_offers_their_words(void **state)
{
    (void)state;
    static const struct {
        const char *program;
        const char *words[3];
        const char *text;
        bool begun;
    } cases[] = {{"qm", {"mig"}, "migrate\n", true},
                 {"pveum", {"user", "token", "a"}, "add\n", true},
                 {"pvecm", {"qdevice", ""}, "setup\nremove\nstatus\n", true},
                 {"qm", {"start", "1"}, "", false}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        size_t count = 0;
        while (count < 3 && cases[i].words[count] != NULL)
            count++;
        assert_int_equal(cli_aliases_complete(cases[i].program, cases[i].words, count, &text),
                         cases[i].begun);
        assert_string_equal(text.data != NULL ? text.data : "", cases[i].text);
    }
}

static void an_unknown_command_lists_the_valid_ones(void **state)
{
    (void)state;
    struct cli_aliases words;
    const char *const argv[] = {"pvecm", "destroy"};
    assert_int_equal(cli_aliases_translate(2, argv, &arena, &words, &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, "create, add, status, nodes, delnode, expected"));
    assert_atl_ok(cli_aliases_translate(1, argv, &arena, &words, &err), &err);
    assert_string_equal(words.help, "pvecm");
    ATL_BUF_AT_EXIT struct atl_buf help = {0};
    cli_aliases_help(words.help, &help);
    assert_non_null(strstr(help.data, "pvecm delnode"));
}

/* Reads the commands from the manual page, which lists all of them. */
static void every_alias_leads_to_an_existing_command(void **state)
{
    (void)state;
    const char *program = NULL;
    size_t count = 0;
    for (size_t i = 0; (program = cli_aliases_program(i)) != NULL; i++) {
        struct atl_buf page ATL_BUF_AT_EXIT = {0};
        cli_aliases_man(program, "1", &page);
        for (const char *at = page.data; (at = strstr(at, "\tatoll ")) != NULL; count++) {
            char noun[64];
            char verb[64];
            at += strlen("\tatoll ");
            assert_int_equal(sscanf(at, "%63s %63s", noun, verb), 2);
            if (strcmp(noun, "api") != 0 && cli_commands_find(&commands, noun, verb) == NULL)
                fail_msg("there is no 'atoll %s %s'", noun, verb);
        }
    }
    assert_true(count >= 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(known_commands_are_translated),
        cmocka_unit_test(under_its_own_name_nothing_changes),
        cmocka_unit_test(guest_storage_and_user_commands_are_translated),
        cmocka_unit_test(a_link_accepts_a_password_as_an_argument),
        cmocka_unit_test(a_missing_command_is_refused_with_advice),
        cmocka_unit_test(answers_have_the_format_that_scripts_expect),
        cmocka_unit_test(completion_of_links_offers_their_words),
        cmocka_unit_test(an_unknown_command_lists_the_valid_ones),
        cmocka_unit_test(every_alias_leads_to_an_existing_command),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
