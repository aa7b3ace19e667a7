/* Names of guests, commands for several guests, lists, suggestions and the help on a terminal. */
#include "atl_test.h"

#include "core/everyday.h"
#include "core/guests.h"
#include "core/view.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

static const char guests_json[] =
    "[{'vmid':100,'name':'web','type':'qemu','node':'n1','status':'running','tags':'prod;shop','mem':1024,"
    "'ip':'192.0.2.10,2001:db8::1'},"
    "{'vmid':201,'name':'cache','type':'lxc','node':'n2','status':'stopped','tags':'prod','mem':0},"
    "{'vmid':102,'name':'twin','type':'qemu','node':'n1','status':'stopped','tags':'production'},"
    "{'vmid':202,'name':'twin','type':'lxc','node':'n1','status':'stopped','tags':'test'},"
    "{'vmid':103,'name':'100','type':'qemu','node':'n1','status':'stopped','tags':'prod','template':1}]";

struct fixture {
    struct atl_arena arena;
    struct cli_commands commands;
    struct cli_args args;
    struct cli_selection selection;
    struct atl_error err;
    json_object *guests;
};

static int set_up(void **state)
{
    struct fixture *f = atl_new0(struct fixture);
    cli_commands_list(atl_contract, &f->arena, &f->commands);
    f->guests = json_tokener_parse(guests_json);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    (void)json_object_put(f->guests);
    atl_arena_done(&f->arena);
    free(f);
    return 0;
}

/* Parses a line, and looks its guests up. */
static enum atl_code read_line(struct fixture *f, const char *line)
{
    const char *argv[16] = {"atoll"};
    int argc = 1;
    for (; *line != '\0'; line += strspn(line, " ")) {
        argv[argc++] = atl_arena_strndup(&f->arena, line, strcspn(line, " "));
        line += strcspn(line, " ");
    }
    ATL_TRY(cli_args_parse(&f->commands, argc, argv, &f->arena, &f->args, &f->err));
    if (f->args.help)
        return ATL_OK;
    if (cli_is_batch(&f->args))
        return cli_batch_select(&f->args, f->guests, &f->arena, &f->selection, &f->err);
    return cli_names_are_used(&f->args) ? cli_names_replace(&f->args, f->guests, &f->arena, &f->err) : ATL_OK;
}

static void a_name_becomes_an_id_only_for_a_guest_that_exists_here(void **state)
{
    static const char *const rows[][3] = {{"vm config web", "vmid", "100"},
                                          {"show 100", "vmid", "100"},
                                          {"ct config twin", "vmid", "202"},
                                          {"firewall vm rule list twin", "vmid", "102"},
                                          {"pool set p --vms web,150;cache", "vms", "100,150,201"},
                                          {"ha resource create cache", "sid", "ct:201"},
                                          {"ha resource create vm:100", "sid", "vm:100"},
                                          {"set web --memory 1.5GiB", "memory", "1536"},
                                          {"vm set 100 --memory 512", "memory", "512"},
                                          {"user add ann@pve", "userid", "ann@pve"},
                                          {"rollback cache old", "snapname", "old"},
                                          {"clone web --newid cache", "newid", "cache"},
                                          {"api get /nodes/n1/qemu/web/config", "vmid", "web"},
                                          {"vm snapshot create 100 web", "snapname", "web"},
                                          {"snapshot --tag prod web", "snapname", "web"}};
    struct fixture *f = *state;
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        assert_atl_ok(read_line(f, rows[i][0]), &f->err);
        assert_string_equal(cli_args_value(&f->args, rows[i][1]), rows[i][2]);
    }
    assert_atl_ok(read_line(f, "shell cache"), &f->err);
    assert_string_equal(f->args.command->verb, "enter");
    f->args.is_link = true;
    assert_atl_ok(read_line(f, "qemu config web"), &f->err);
    assert_string_equal(cli_args_value(&f->args, "vmid"), "web");
    assert_int_equal(read_line(f, "qemu delete 100 102"), ATL_E_INVALID);
    f->args.is_link = false;
}

static void a_refusal_says_what_to_type(void **state)
{
    static const char *const rows[][2] = {
        {"delete twin", "2 guests are named 'twin'; use an id: 102 (VM on n1), 202 (container on n1)"},
        {"vm stop 100 201", "201 is a container; use atoll ct"},
        {"start wbe", "there is no guest 'wbe'; did you mean 'web'?"},
        {"ct create web", "create takes an id; for a name, use 'atoll ct launch IMAGE web'"},
        {"backup web", "unknown command 'atoll backup web'; did you mean 'atoll backup create web'?"},
        {"start web --tag prod", "give either guests or --tag, not both"},
        {"stop web cache --keepActive",
         "--keepActive is only for virtual machines, not for container 201 (cache)"},
        {"stxrt web", "unknown command 'stxrt'; did you mean 'atoll start'?"},
        {"vm lst", "unknown command 'atoll vm lst'; did you mean 'atoll vm list'?"},
        {"ha rule creaxe", "unknown command 'atoll ha rule creaxe'; did you mean 'atoll ha rule create'?"},
        {"snapshot lst web", "there is no guest 'lst'; did you mean 'atoll snapshot list'?"},
        {"vm set 100 --memroy 1", "unknown option --memroy; did you mean --memory?"},
        {"vm set 100 --zzz 1", "unknown option --zzz; see atoll vm set --help"},
        {"list --columns nime", "there is no column 'nime'; did you mean 'name'?"}};
    struct fixture *f = *state;
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        assert_int_not_equal(read_line(f, rows[i][0]), ATL_OK);
        assert_string_equal(f->err.text, rows[i][1]);
    }
}

static void a_deletion_of_several_or_by_tag_needs_yes(void **state)
{
    static const struct {
        const char *line;
        size_t count;
        bool lacks;
    } rows[] = {{"delete web cache", 2, true},          {"vm rm 100 102", 2, true},
                {"delete --tag prod", 2, true},         {"delete --tag test", 1, true},
                {"delete --purge web 201", 2, true},    {"delete web 201 --preview 0", 2, true},
                {"delete web 100", 1, false},           {"delete --yes web cache", 2, false},
                {"delete web 201 --preview", 2, false}, {"stop --tag prod --node n2", 1, false}};
    struct fixture *f = *state;
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        assert_atl_ok(read_line(f, rows[i].line), &f->err);
        assert_int_equal(f->selection.count, rows[i].count);
        assert_int_equal(cli_batch_lacks_confirmation(&f->args, &f->selection), rows[i].lacks);
    }
}

static void a_list_has_the_chosen_rows_and_columns(void **state)
{
    static const char *const rows[][2] = {
        {"ls --tag prod --filter status!=template",
         "vmid  name   type  status   ip          node  tags           mem\n"
         " 100  web    vm    running  192.0.2.10  n1    prod;shop  1.0 KiB\n"
         " 201  cache  ct    stopped              n2    prod\n"},
        {"list --type ct --sort -vmid --columns vmid --no-header", " 202\n 201\n"},
        {"list we --columns name,ip,mem -o csv", "name,ip,mem\nweb,\"192.0.2.10,2001:db8::1\",1024\n"},
        {"list --node n2 --columns name -o json", "[{\"name\":\"cache\"}]\n"}};
    struct fixture *f = *state;
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        assert_atl_ok(read_line(f, rows[i][0]), &f->err);
        f->args.output = cli_view_output(&f->args, false);
        cli_view_text(&f->args, guests_json, NULL, (struct cli_table_options){.width = 80}, &text);
        assert_string_equal(text.data, rows[i][1]);
    }
}

/* Returns the number of lines. */
static size_t check_help(struct fixture *f, const char *words)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    size_t lines = 0;
    assert_atl_ok(read_line(f, atl_arena_format(&f->arena, "help %s", words)), &f->err);
    cli_help_screen(&f->commands, &f->args, 80, &text);
    for (const char *line = text.data; *line != '\0'; line = atl_text_next_line(line), lines++) {
        const char *word = line + strspn(line, " ");
        if (strcspn(line, "\n") > 80 && word[strcspn(word, " \n")] == ' ')
            fail_msg("%s: %.*s", words, (int)strcspn(line, "\n"), line);
    }
    return lines;
}

static void help_fits_a_terminal_and_its_examples_are_commands(void **state)
{
    struct fixture *f = *state;
    assert_true(check_help(f, "") <= 23); /* the prompt needs a line */
    assert_true(check_help(f, "vm launch") <= 36);
    (void)check_help(f, "all");
    for (size_t i = 0; i < f->commands.count; i++) {
        const struct cli_command *command = &f->commands.items[i];
        (void)check_help(f, atl_arena_format(&f->arena, "%s %s", command->noun, command->verb));
        if (i == 0 || strcmp(command->noun, command[-1].noun) != 0)
            (void)check_help(f, command->noun);
    }
    for (const struct cli_everyday *row = cli_everyday_commands; row->word != NULL; row++) {
        (void)check_help(f, row->word);
        for (const char *line = row->examples ?: ""; *line != '\0'; line = atl_text_next_line(line))
            if (read_line(f, atl_arena_strndup(&f->arena, line, strcspn(line, "\n"))) == ATL_E_INVALID)
                fail_msg("%s", f->err.text);
    }
}

static void a_users_text_stays_text_in_a_table_and_in_a_spreadsheet(void **state)
{
    static const char json[] =
        "[{'vmid':100,'name':'=HYPERLINK(1)','tags':'a\\u009bb\\u202ec\\u00fc','mem':-1}]";
    struct fixture *f = *state;
    ATL_BUF_AT_EXIT struct atl_buf csv = {0};
    ATL_BUF_AT_EXIT struct atl_buf table = {0};
    assert_atl_ok(read_line(f, "list --columns name,tags,mem -o csv"), &f->err);
    cli_view_text(&f->args, json, NULL, (struct cli_table_options){.width = 80}, &csv);
    assert_string_equal(csv.data, "name,tags,mem\n'=HYPERLINK(1),a b c\u00fc,-1\n");
    f->args.output = CLI_OUTPUT_TABLE;
    cli_view_text(&f->args, json, NULL, (struct cli_table_options){.width = 80}, &table);
    assert_non_null(strstr(table.data, "=HYPERLINK(1)  a b c\u00fc"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_becomes_an_id_only_for_a_guest_that_exists_here),
        cmocka_unit_test(a_refusal_says_what_to_type),
        cmocka_unit_test(a_deletion_of_several_or_by_tag_needs_yes),
        cmocka_unit_test(a_list_has_the_chosen_rows_and_columns),
        cmocka_unit_test(help_fits_a_terminal_and_its_examples_are_commands),
        cmocka_unit_test(a_users_text_stays_text_in_a_table_and_in_a_spreadsheet),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
