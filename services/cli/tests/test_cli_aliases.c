/* Tests the translation of qm, pct and the other links, and their output formats. */
#include "atl_test.h"

#include "core/aliases.h"
#include "core/children.h"
#include "core/columns.h"
#include "core/link.h"
#include "core/owner.h"

static struct atl_arena arena;
static struct cli_commands commands;
static struct atl_error err;

static int set_up(void **)
{
    cli_commands_list(atl_contract, &arena, &commands);
    return 0;
}

static int tear_down(void **)
{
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

static struct cli_args args;

/* Parses a line, split at its spaces, into args. Returns the command and its parameters, or the error. */
static const char *parsed(const char *line)
{
    const char **argv = atl_arena_array(&arena, const char *, strlen(line));
    int argc = 0;
    struct cli_aliases words;
    for (char *rest = atl_arena_strdup(&arena, line); rest != NULL;)
        argv[argc++] = strsep(&rest, " ");
    if (cli_aliases_translate(argc, argv, &arena, &words, &err) != ATL_OK)
        return err.text;
    if (words.help != NULL)
        return "list of commands";
    args = (struct cli_args){.is_link = words.is_link,
                             .link = {.form = words.form, .program = words.program, .names = words.names}};
    if (cli_args_parse(&commands, words.argc, words.argv, &arena, &args, &err) != ATL_OK)
        return err.text;
    const char *text = args.command == NULL ? ""
                                            : atl_arena_format(&arena, "%s%s %s", args.help ? "help of " : "",
                                                               args.command->noun, args.command->verb);
    for (size_t i = 0; i < args.count; i++)
        text = atl_arena_format(&arena, "%s %s=%s", text, args.params[i].name, args.params[i].value);
    for (size_t i = 0; i < args.program_count; i++)
        text = atl_arena_format(&arena, "%s [%s]", text, args.program[i]);
    return text;
}

static void check_lines(const char *const (*cases)[2], size_t count)
{
    for (size_t i = 0; i < count; i++)
        assert_string_equal(parsed(cases[i][0]), cases[i][1]);
}

static void known_commands_are_translated(void **)
{
    char *create ATL_FREE_AT_EXIT = TRANSLATED("/usr/bin/pvecm", "create", "demo", "--link0", "10.0.0.1");
    assert_string_equal(create, "cluster create demo --link0 10.0.0.1");
    char *add ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "add", "10.0.0.1", "--fingerprint", "AA");
    assert_string_equal(add, "cluster password join --password - 10.0.0.1 --fingerprint AA");
    char *delete ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "delnode", "n3");
    assert_string_equal(delete, "cluster member delete n3");
    char *expected ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "expected", "1", "--run-dir", "/run/x");
    assert_string_equal(expected, "cluster expected-votes set --expected 1 --run-dir /run/x");
    char *setup ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "qdevice", "setup", "10.0.0.9");
    assert_string_equal(setup, "cluster witness create 10.0.0.9");
    char *none ATL_FREE_AT_EXIT = TRANSLATED("pvecm", "expected");
    assert_string_equal(none, "cluster expected-votes set");
}

static void under_its_own_name_nothing_changes(void **)
{
    char *text ATL_FREE_AT_EXIT = TRANSLATED("atoll", "create", "demo");
    assert_string_equal(text, "create demo");
}

static void guest_storage_and_user_commands_are_translated(void **)
{
    static const char *const cases[][2] = {
        {"qm set 100 -memory 2048 --onboot=1", "qemu set vmid=100 memory=2048 onboot=1"},
        {"qm set 100 -description -cores -onboot -cores 2",
         "qemu set vmid=100 description=-cores onboot=1 cores=2"},
        {"pct unlock 101", "lxc unlock delete=lock vmid=101"},
        {"qm migrate 100 --online n2", "qemu migrate vmid=100 online=1 target=n2"},
        {"qm start 100 101", "unexpected argument '101'; options begin with --"},
        {"pct create 101 s:t --start true", "lxc create vmid=101 ostemplate=s:t start=true"},
        {"qm importdisk 100 a.img local -format raw",
         "qemu task set vmid=100 scsi30=local:0,import-from=a.img,format=raw"},
        {"qm disk import --target-disk=sata1 100 a local",
         "qemu task set vmid=100 sata1=local:0,import-from=a"},
        {"qm importdisk 100 a.img", "storage is missing; see --help"},
        {"pvesh get cluster/resources/ --type vm --noborder 1", "cluster resource list type=vm"},
        {"pveum user token add a@pve ci -privsep 0", "access token create userid=a@pve tokenid=ci privsep=0"},
        {"pveum user token permissions a@pve ci", "access permission list userid=a@pve!ci"},
        {"pveum aclmod / -group ops -role R -user a -token b",
         "access acl set path=/ groups=ops roles=R users=a tokens=b"},
        {"qm guest exec 100 -timeout 5 --pass-stdin --synchronous=0 -- a --timeout x",
         "qemu agent exec vmid=100 command=a command=--timeout command=x"},
        {"qm wait 100 --timeout soon", "--timeout needs a number of seconds, got 'soon'"},
        {"pvesm prune-backups s --keep-last 2 --keep-daily=3 --dry-run",
         "storage backup preview storage=s prune-backups=keep-last=2,keep-daily=3"},
        {"pvesm prune-backups s --dry-run 0", "storage backup prune storage=s"},
        {"vzdump 100 101 --all 0 102", "backup create vmid=100 vmid=101 all=0 vmid=102"},
        {"vzdump 100 --quiet 1", "backup create vmid=100 quiet=1"},
        {"qm disk import --help", "help of qemu task set"},
        {"qm help set", "help of qemu set"},
        {"qm disk --help", "list of commands"},
        {"pveversion", "node status"},
        {"pvecm updatecerts -f", "certificate issue"},
        {"pveam available -section system", "image template list section=system"},
        {"pveam download local a.tar.zst", "image template download storage=local template=a.tar.zst"},
    };
    check_lines(cases, ATL_COUNT(cases));
}

static void only_links_accept_unambiguous_prefixes(void **)
{
    static const char *const cases[][2] = {
        {"qm set 100 --sshkey k --core 2 --socket=1 -mem 64 --desc d --cpu host",
         "qemu set vmid=100 sshkeys=k cores=2 sockets=1 memory=64 description=d cpu=host"},
        {"pct destroy 200 -f", "lxc delete vmid=200 force=1"},
        {"pct des --purge 200", "lxc delete purge=1 vmid=200"},
        {"qm shut 100 --forcestop", "qemu shutdown vmid=100 forceStop=1"},
        {"qm di res 100", "'qm disk res' is ambiguous: resize, rescan"},
        {"qm move 100 scsi0 s", "qemu disk move vmid=100 disk=scsi0 storage=s"},
        {"qm set 100 --cpul 1 --ipc x", "option --ipc is ambiguous: --ipconfigN"},
        {"qm set 100 --ciu x", "option --ciu is ambiguous: --ciupgrade, --ciuser"},
        {"atoll fleet set web --memory 64", "unknown option --memory; use atoll fleet update for it"},
        {"atoll vm set 100 --mem 64", "unknown option --mem; did you mean --memory?"},
        {"atoll vm set 100 --noheader", "unknown option --noheader; see atoll vm set --help"},
    };
    check_lines(cases, ATL_COUNT(cases));
}

static void the_words_of_a_container_program_stay_as_they_are(void **)
{
    static const char *const cases[][2] = {
        {"pct exec 101 -- a --help -h -- --host x", "lxc exec vmid=101 [a] [--help] [-h] [--] [--host] [x]"},
        {"pct exec 101 --keep-env 0 bash -- -c x", "lxc exec vmid=101 keep-env=0 [bash] [-c] [x]"},
        {"pct exec -- 101 ls -l", "lxc exec vmid=101 [ls] [-l]"},
        {"atoll ct exec 101 --keep-env -- ls --output", "lxc exec vmid=101 keep-env=1 [ls] [--output]"},
        {"pct exec 101 --", "the program is missing; write it after the id and --"},
        {"atoll ct push 101 a /b --perms 600", "lxc push vmid=101 file=a destination=/b perms=600"},
        {"atoll ct pull 101 /b a", "lxc pull vmid=101 path=/b destination=a"},
    };
    check_lines(cases, ATL_COUNT(cases));
}

static void the_options_of_a_link_select_the_format(void **)
{
    static const char nodes[] = "[{\"node\":\"n1\",\"maxmem\":2048}]";
    static const char *const cases[][3] = {
        {"pvesh get /nodes --output-format=json", nodes, "[{\"maxmem\":2048,\"node\":\"n1\"}]\n"},
        {"pvesh get /nodes --noborder",
         "[{\"node\":\"n2\",\"uptime\":694805,\"cpu\":0.5},{\"node\":\"n1\",\"maxmem\":2048}]",
         "node status    cpu level maxcpu   maxmem mem ssl_fingerprint      uptime\n"
         "n1                              2.00 KiB                                \n"
         "n2          50.00%                                           1w 1d 1h 5s\n"},
        {"pvesh get /nodes --noborder --noheader --human-readable 0", nodes,
         "n1                             2048                           \n"},
        {"pveum group list --noheader", "[{\"groupid\":\"g\",\"comment\":\"한\\n\\u001bb\\n\"}]",
         "┌─────────┬─────────┬───────┐\n"
         "│ g       │ 한      │       │\n"
         "│         │  b      │       │\n"
         "└─────────┴─────────┴───────┘\n"},
        {"pveum group list", "[]", ""},
        {"pvesh get /cluster/log --noborder", "[{\"b\":true},{\"a\":{\"y\":[1],\"x\":null}}]",
         "a                  b\n                   1\n{\"x\":null,\"y\":[1]} \n"},
        {"pvesh get /nodes/n1/time --noborder", "{\"timezone\":\"UTC\",\"time\":60}",
         "key      value\ntime     1970-01-01 00:01:00\ntimezone UTC\n"},
        {"qm status 100 --verbose", "{\"vmid\":100,\"cpu\":0,\"ha\":{},\"nics\":{\"tap0\":{\"netin\":1}}}",
         "nics:\n\ttap0:\n\t\tnetin: 1\nvmid: 100\n"},
        {"pvesh get /nodes --quiet", nodes, ""},
        {"pvesh get /nodes --output-f yaml",
         "[{\"b\":[\"no\",\"1\",\"x: y\",\"a\\nb\",\"10.0.0.1\"],\"a\":{\"c\":\"d\",\"e\":[]}}]",
         "---\n- a:\n    c: d\n    e: []\n  b:\n    - \"no\"\n    - \"1\"\n    - \"x: y\"\n    - \"a\\nb\"\n"
         "    - 10.0.0.1\n"},
        {"qm guest cmd 100 network-get-interfaces", "{\"result\":[{\"name\":\"lo\",\"a\":[1]}]}",
         "[\n   {\n      \"a\" : [\n         1\n      ],\n      \"name\" : \"lo\"\n   }\n]\n"},
        {"qm agent 100 get-time --output-format json", "{\"result\":5}", "5\n"},
        {"qm agent 100 ping", "{\"result\":{}}", ""},
        {"qm list --noheader", "[{\"vmid\":302,\"name\":\"VM 302\",\"status\":\"stopped\"}]",
         "       302 VM-302               stopped    0                  0.00 0         \n"},
        {"qm listsnapshot 100",
         "[{\"name\":\"current\",\"parent\":\"a\",\"description\":\"You are here!\"},"
         "{\"name\":\"b\",\"parent\":\"a\",\"snaptime\":60,\"description\":\"one\\ntwo\"},"
         "{\"name\":\"a\",\"snaptime\":1,\"description\":\"\"}]",
         "`-> a                           1970-01-01 00:00:01     no-description\n"
         " `-> b                          1970-01-01 00:01:00     one\n"
         " `-> current                                            You are here!\n"},
        {"pveversion -v",
         "{\"pveversion\":\"pve-manager/9.0.0/atoll-1\",\"current-kernel\":{\"release\":\"6\"}}",
         "proxmox-ve: 9.0.0 (running kernel: 6)\npve-manager: 9.0.0 (running version: 9.0.0/atoll-1)\natoll: "
         "1\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        assert_ptr_not_equal(parsed(cases[i][0]), err.text);
        assert_atl_ok(cli_answer_text(&args, cases[i][1], false, (struct cli_table_options){0}, &text, &err),
                      &err);
        assert_string_equal(text.length > 0 ? text.data : "", cases[i][2]);
    }
}

static void all_fixed_columns_belong_to_a_method(void **)
{
    size_t count = 0;
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (uint32_t i = 0; i < (*service)->count; i++)
            count += cli_columns_find(&(*service)->rpcs[i]) != NULL;
    assert_null(cli_all_columns[count].path);
}

static void ls_lists_fixed_children_and_objects(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    assert_false(cli_children_need_rows(&commands, "/nodes/n1/lxc/101"));
    assert_atl_ok(cli_children_list(&commands, "/nodes/n1/lxc/101", NULL, &json, &err), &err);
    assert_non_null(strstr(json.data, "{\"capabilities\":\"-rw--\",\"name\":\"config\"}"));
    atl_buf_reset(&json);
    assert_true(cli_children_need_rows(&commands, "/nodes/n1/lxc"));
    assert_atl_ok(
        cli_children_list(&commands, "/nodes/n1/lxc", "[{\"name\":\"a\",\"vmid\":101}]", &json, &err), &err);
    assert_string_equal(json.data, "[{\"capabilities\":\"Dr--d\",\"name\":\"101\"}]");
    assert_int_equal(cli_children_list(&commands, "/version", NULL, &json, &err), ATL_E_ABSENT);
}

static void owners_and_modes_are_read_strictly(void **)
{
    static const char accounts[] = "wwwx:x:1:1\nbad:x\nwww:x:33:34::/:\n";
    static const char *const bad_modes[] = {"", "8", "rwx", "-1", "10000", "0x"};
    uint32_t value = 0;
    assert_true(cli_id_from_text("www", accounts, &value) && value == 33);
    assert_false(cli_id_from_text("bad", accounts, &value) ||
                 cli_id_from_text("4294967295", accounts, &value));
    assert_true(cli_mode_from_text("4755", &value, NULL) == ATL_OK && value == 04755);
    assert_true(cli_mode_from_text("0x1a4", &value, NULL) == ATL_OK && value == 0644);
    for (size_t i = 0; i < ATL_COUNT(bad_modes); i++)
        assert_int_equal(cli_mode_from_text(bad_modes[i], &value, NULL), ATL_E_INVALID);
}

static void the_columns_of_the_help_stay_apart(void **)
{
    for (size_t i = 0; cli_aliases_program(i) != NULL; i++) {
        ATL_BUF_AT_EXIT struct atl_buf help = {0};
        cli_aliases_help(cli_aliases_program(i), &help);
        for (const char *at = help.data; (at = strstr(at + 1, "atoll ")) != NULL;)
            assert_int_equal(at[-1], ' ');
    }
}

static void a_link_accepts_a_password_as_an_argument(void **)
{
    assert_string_equal(parsed("pveum user add a@pve --password secret"),
                        "access user create userid=a@pve password=secret");
}

static void a_missing_command_is_refused_with_advice(void **)
{
    struct cli_aliases words;
    static const char *const known[][3] = {{"qm", "vncproxy", "atoll vm vnc open"},
                                           {"pvecm", "addnode", "pvecm add"}};
    for (size_t i = 0; i < ATL_COUNT(known); i++) {
        const char *const argv[] = {known[i][0], known[i][1], "100"};
        assert_int_equal(cli_aliases_translate(3, argv, &arena, &words, &err), ATL_E_UNIMPLEMENTED);
        assert_non_null(strstr(err.text, known[i][2]));
    }
}

/* Scripts rely on these widths and titles. */
static void answers_have_the_format_that_scripts_expect(void **)
{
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
         "Name         Type     Status     Total (KiB)      Used (KiB) Available (KiB)        %\n"
         "local         dir     active            1024             512             512   50.00%\n"},
        {CLI_FORM_STATUS, "{\"status\":\"running\",\"vmid\":100}", "status: running\n"},
        {CLI_FORM_STATUS, "{\"status\":\"running\",\"qmpstatus\":\"io-error\"}", "status: io-error\n"},
        {CLI_FORM_QM_LIST, "[{\"vmid\":101,\"name\":\"db\",\"status\":\"running\",\"qmpstatus\":\"paused\"}]",
         "      VMID NAME                 STATUS     MEM(MB)    BOOTDISK(GB) PID       \n"
         "       101 db                   paused     0                  0.00 0         \n"},
        {CLI_FORM_KEYS, "{\"lxc\":[[\"lxc.a\",\"/b\"],[\"lxc.a\",\"c\"]]}", "lxc.a: /b\nlxc.a: c\n"},
        {CLI_FORM_KEYS, "{\"cores\":2,\"digest\":\"x\",\"name\":\"web\"}", "cores: 2\nname: web\n"},
        {CLI_FORM_PENDING, "[{\"key\":\"memory\",\"value\":1024,\"pending\":2048}]",
         "cur memory: 1024\nnew memory: 2048\n"},
        {CLI_FORM_KEYS, "{\"description\":\"5%\\nlock: backup\",\"sshkeys\":\"a%20b\",\"ide0\":\"s:v\\r\"}",
         "description: 5%25%0Alock%3A backup\nide0: s:v%0D\nsshkeys: a%20b\n"},
        {CLI_FORM_PENDING, "[{\"key\":\"description\",\"value\":\"a\\nb\",\"pending\":\"c\\nd\"}]",
         "cur description: a%0Ab\nnew description: c%0Ad\n"},
        {CLI_FORM_HA_STATUS, "[{\"type\":\"quorum\",\"status\":\"OK\"}]", "quorum OK\n"},
        {CLI_FORM_PVECM_STATUS,
         "[{\"type\":\"cluster\",\"name\":\"c\",\"version\":3,\"nodes\":2,\"quorate\":1,"
         "\"witness\":\"w\",\"witness-votes\":0,\"votes\":2,\"expected-votes\":3,\"needed-votes\":2},"
         "{\"nodeid\":1,\"votes\":1,\"ip\":\"10.0.0.1\",\"online\":1,\"local\":1}]",
         "Cluster information\n-------------------\nName:             c\nConfig Version:   3\n\n"
         "Quorum information\n------------------\nNodes:            2\nQuorate:          Yes\n"
         "Witness:          w (NOT voting)\n\n"
         "Votequorum information\n----------------------\nExpected votes:   3\nTotal votes:      2\n"
         "Quorum:           2\nFlags:            Quorate Qdevice \n\n"
         "Membership information\n----------------------\n    Nodeid      Votes Name\n"
         "0x00000001          1 10.0.0.1 (local)\n"},
        {CLI_FORM_PVECM_NODES, "[{\"nodeid\":\"1\",\"quorum_votes\":\"1\",\"node\":\"n1\",\"local\":1}]",
         "\nMembership information\n----------------------\n    Nodeid      Votes Name\n"
         "         1          1 n1 (local)\n"},
        {CLI_FORM_SECTIONS, "[{\"sid\":\"vm:100\",\"type\":\"vm\",\"state\":\"started\",\"digest\":\"a\"}]",
         "vm:100\n\tstate started\n\n"},
        {CLI_FORM_CREATED, "\"local:9/a.raw\"", "successfully created 'local:9/a.raw'\n"},
        {CLI_FORM_PATH, "{\"path\":\"/srv/a.iso\",\"size\":1}", "/srv/a.iso\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        assert_atl_ok(
            cli_form_print(cases[i].form, cases[i].json, &(struct cli_table_options){0}, &text, &err), &err);
        assert_string_equal(text.data, cases[i].text);
    }
}

static void completion_of_links_offers_their_words(void **)
{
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

static void an_unknown_command_lists_the_valid_ones(void **)
{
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
static void every_alias_leads_to_an_existing_command(void **)
{
    const char *program = NULL;
    size_t count = 0;
    for (size_t i = 0; (program = cli_aliases_program(i)) != NULL; i++) {
        struct atl_buf page ATL_BUF_AT_EXIT = {0};
        cli_aliases_man(program, "1", &page);
        for (const char *at = page.data; (at = strstr(at, "\tatoll ")) != NULL; count++) {
            char noun[64];
            char verb[64];
            at += strlen("\tatoll ");
            assert_int_equal(sscanf(at, "%63s %63[^\n]", noun, verb), 2);
            if (strstr(verb, " --") != NULL)
                *strstr(verb, " --") = '\0';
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
        cmocka_unit_test(only_links_accept_unambiguous_prefixes),
        cmocka_unit_test(the_words_of_a_container_program_stay_as_they_are),
        cmocka_unit_test(the_options_of_a_link_select_the_format),
        cmocka_unit_test(all_fixed_columns_belong_to_a_method),
        cmocka_unit_test(ls_lists_fixed_children_and_objects),
        cmocka_unit_test(owners_and_modes_are_read_strictly),
        cmocka_unit_test(the_columns_of_the_help_stay_apart),
        cmocka_unit_test(a_link_accepts_a_password_as_an_argument),
        cmocka_unit_test(a_missing_command_is_refused_with_advice),
        cmocka_unit_test(answers_have_the_format_that_scripts_expect),
        cmocka_unit_test(completion_of_links_offers_their_words),
        cmocka_unit_test(an_unknown_command_lists_the_valid_ones),
        cmocka_unit_test(every_alias_leads_to_an_existing_command),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
