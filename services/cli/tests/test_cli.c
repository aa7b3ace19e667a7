/* The command line's core: reading arguments, help, completion, tables. */
#include "atl_test.h"

#include "atoll/access/v1/access.atl.h"
#include "atoll/ceph/v1/cluster.atl.h"
#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/node/v1/node.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "atoll/store/v1/store.atl.h"
#include "atoll/task/v1/task.atl.h"
#include "core/core.h"
#include "core/placement.h"
#include "core/units.h"
#include "pure/formats/json_read.h"

struct fixture {
    struct atl_arena arena;
    struct cli_commands commands;
    struct cli_args args;
    struct atl_error err;
};

static int set_up(void **state)
{
    struct fixture *f = atl_new0(struct fixture);
    cli_commands_list(atl_contract, &f->arena, &f->commands);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    atl_arena_done(&f->arena);
    free(f);
    return 0;
}

#define PARSE(f, ...)                                                                                        \
    __extension__({                                                                                          \
        const char *argv_[] = {"atoll", __VA_ARGS__, NULL};                                                  \
        cli_args_parse(&(f)->commands, (int)ATL_COUNT(argv_) - 1, argv_, &(f)->arena, &(f)->args,            \
                       &(f)->err);                                                                           \
    })

static const char *param(const struct fixture *f, const char *name)
{
    for (size_t i = 0; i < f->args.count; i++)
        if (strcmp(f->args.params[i].name, name) == 0)
            return f->args.params[i].value;
    return NULL;
}

static void a_guest_is_named_by_its_id_alone(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "qemu", "start", "100", "--node", "pve1"), &f->err);
    assert_string_equal(f->args.command->rpc->name, "atoll.qemu.v1.Qemu.Start");
    assert_string_equal(param(f, "vmid"), "100");
    assert_string_equal(f->args.node, "pve1");
}

static void options_may_be_spelled_with_hyphens_or_underscores(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "ha", "resource", "create", "vm:100", "--max-restart", "3", "--max_relocate=2",
                        "--auto_rebalance", "0"),
                  &f->err);
    assert_string_equal(param(f, "max_restart"), "3");
    assert_string_equal(param(f, "max_relocate"), "2");
    assert_string_equal(param(f, "auto-rebalance"), "0");
    assert_int_equal(PARSE(f, "ha", "resource", "create", "vm:100", "--max-restarts", "3"), ATL_E_INVALID);
}

static void a_verb_may_be_two_words_and_its_first_word_lists_the_choices(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "ha", "rule", "create", "node-affinity", "near", "--resources", "vm:100"),
                  &f->err);
    assert_string_equal(f->args.command->verb, "rule create");
    assert_atl_ok(PARSE(f, "ha", "disarm", "freeze"), &f->err);
    assert_string_equal(param(f, "resource-mode"), "freeze");
    assert_int_equal(PARSE(f, "ha", "rule"), ATL_E_INVALID);
    assert_non_null(
        strstr(f->err.text, "'atoll ha rule' must be followed by one of: list, create, show, set, delete"));
    assert_int_equal(PARSE(f, "vm", "rule"), ATL_E_INVALID);
    assert_non_null(strstr(f->err.text, "unknown command 'atoll vm rule'"));
}

static void the_longest_name_wins_and_hyphens_may_join_its_words(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "vm", "snapshot", "delete", "100", "old"), &f->err);
    assert_string_equal(f->args.command->verb, "snapshot delete");
    assert_atl_ok(PARSE(f, "vm", "snapshot", "100", "--snapname", "delete"), &f->err);
    assert_string_equal(f->args.command->verb, "snapshot create");
    assert_string_equal(param(f, "snapname"), "delete");
    assert_atl_ok(PARSE(f, "firewall", "vm-rule", "list", "100"), &f->err);
    assert_string_equal(f->args.command->verb, "vm rule list");
    assert_atl_ok(PARSE(f, "node", "upgrade", "status"), &f->err); /* a node of that name */
    assert_string_equal(f->args.command->verb, "upgrade");
}

static void vm_and_ct_are_short_forms(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "vm", "stop", "100"), &f->err);
    assert_string_equal(f->args.command->rpc->name, "atoll.qemu.v1.Qemu.Stop");
    assert_atl_ok(PARSE(f, "ct", "list"), &f->err);
    assert_string_equal(f->args.command->rpc->name, "atoll.lxc.v1.Lxc.List");
}

static void a_verb_does_not_repeat_its_noun(void **state)
{
    struct fixture *f = *state;
    assert_non_null(cli_commands_find(&f->commands, "pool", "create"));
    assert_non_null(cli_commands_find(&f->commands, "pool", "list"));
    assert_null(cli_commands_find(&f->commands, "pool", "create-pool"));
    assert_non_null(cli_commands_find(&f->commands, "vm", "config"));
    assert_non_null(cli_commands_find(&f->commands, "vm", "set"));
    assert_non_null(cli_commands_find(&f->commands, "cluster", "resource list"));
}

static void options_become_parameters_and_flags_need_no_value(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(
        PARSE(f, "qemu", "create", "100", "--net0=virtio,bridge=vmbr0", "--onboot", "--memory", "512"),
        &f->err);
    assert_string_equal(param(f, "vmid"), "100");
    assert_string_equal(param(f, "net0"), "virtio,bridge=vmbr0");
    assert_string_equal(param(f, "onboot"), "1");
    assert_string_equal(param(f, "memory"), "512");
}

static void an_unknown_option_names_itself_and_where_help_is(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(PARSE(f, "qemu", "start", "100", "--colour", "red"), ATL_E_INVALID);
    assert_string_equal(f->err.text, "unknown option --colour; see atoll qemu start --help");
    assert_string_equal(f->err.field, "colour");
}

static void a_missing_id_is_reported(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(PARSE(f, "qemu", "start"), ATL_E_INVALID);
    assert_string_equal(f->err.text, "the guest is missing; see atoll qemu start --help");
}

static void a_secret_on_the_command_line_is_refused(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(PARSE(f, "access", "user", "create", "--userid", "a@pve", "--password", "secret"),
                     ATL_E_INVALID);
    assert_string_equal(f->err.field, "password");
    assert_null(strstr(f->err.text, "=secret"));
    assert_atl_ok(PARSE(f, "access", "user", "create", "--userid", "a@pve", "--password", "-"), &f->err);
    assert_int_equal(PARSE(f, "qemu", "list", "--token", "a@pve!b=c"), ATL_E_INVALID);
}

static void only_text_options_refer_to_input(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "vm", "set", "100", "--description", "-", "--name", "@a"), &f->err);
    assert_true(f->args.reads_text[1] && f->args.reads_text[2]);
    assert_atl_ok(PARSE(f, "vm", "set", "100", "--description=@a", "--cores", "-", "--name", "-a"), &f->err);
    assert_false(f->args.reads_text[1] || f->args.reads_text[2] || f->args.reads_text[3]);
    assert_atl_ok(PARSE(f, "vm", "agent-exec", "100", "--command", "@/a", "--input-data", "-"), &f->err);
    assert_true(!f->args.reads_text[1] && f->args.reads_text[2]);
    assert_atl_ok(PARSE(f, "storage", "upload", "@a", "--filename", "@a.iso"), &f->err);
    assert_false(f->args.reads_text[0] || f->args.reads_text[1]);
    f->args.is_link = true;
    assert_atl_ok(PARSE(f, "vm", "set", "100", "--description", "-", "--name", "@a"), &f->err);
    f->args.is_link = false;
    assert_false(f->args.reads_text[1] || f->args.reads_text[2]);
}

static void api_finds_methods_by_path_and_a_fixed_segment_wins(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "api", "get", "/nodes/pve1/qemu/100/config"), &f->err);
    assert_string_equal(f->args.command->rpc->name, "atoll.qemu.v1.Qemu.GetConfig");
    assert_string_equal(param(f, "node"), "pve1");
    assert_string_equal(param(f, "vmid"), "100");
    assert_atl_ok(PARSE(f, "api", "create", "/nodes/pve1/storage/local/upload"), &f->err);
    assert_string_equal(f->args.command->rpc->name, "atoll.storage.v1.Storage.Upload");
    assert_int_equal(PARSE(f, "api", "get", "/nowhere"), ATL_E_ABSENT);
    assert_int_equal(PARSE(f, "api", "get", "/version", "--colour", "red"), ATL_E_INVALID);
}

static void a_volume_id_with_slashes_is_one_path_value(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "api", "get", "/nodes/p/storage/local/content/local:iso/a.iso"), &f->err);
    assert_string_equal(param(f, "volume"), "local:iso/a.iso");
}

static void join_needs_an_address_and_accepts_its_token_as_an_argument(void **state)
{
    struct fixture *f = *state;
    assert_atl_ok(PARSE(f, "cluster", "create", "demo"), &f->err);
    assert_string_equal(param(f, "clustername"), "demo");
    assert_atl_ok(PARSE(f, "cluster", "join", "10.0.0.1", "--token", "a/b/c"), &f->err);
    assert_string_equal(param(f, "hostname"), "10.0.0.1");
    assert_string_equal(param(f, "token"), "a/b/c");
    assert_int_equal(PARSE(f, "cluster", "join", "--token", "a/b/c"), ATL_E_INVALID);
    assert_atl_ok(PARSE(f, "cluster", "member", "delete", "n3"), &f->err);
    assert_string_equal(param(f, "node"), "n3");
}

static void every_command_has_a_unique_name_and_help_that_shows_its_summary(void **state)
{
    struct fixture *f = *state;
    assert_true(f->commands.count >= 90);
    for (size_t i = 0; i < f->commands.count; i++) {
        const struct cli_command *command = &f->commands.items[i];
        assert_ptr_equal(cli_commands_find(&f->commands, command->noun, command->verb), command);
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        cli_help(&f->commands, NULL, command, &text);
        assert_non_null(strstr(text.data, command->noun));
        assert_non_null(strstr(text.data, cli_command_summary(command)));
    }
}

static void every_noun_has_a_summary(void **state)
{
    struct fixture *f = *state;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    cli_help(&f->commands, NULL, NULL, &text);
    const char *options = strstr(text.data, "Options for every command");
    assert_non_null(options);
    for (const char *line = strstr(text.data, "Nouns:\n") + 7; line < options && *line != '\n';
         line = strchr(line, '\n') + 1)
        assert_true(line[21] != '\n' && line[20] == ' ');
}

static void help_has_three_levels(void **state)
{
    struct fixture *f = *state;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    cli_help(&f->commands, NULL, NULL, &text);
    assert_non_null(strstr(text.data, "  qemu "));
    atl_buf_reset(&text);
    cli_help(&f->commands, "qemu", NULL, &text);
    assert_non_null(strstr(text.data, "  start "));
    atl_buf_reset(&text);
    cli_help(&f->commands, "qemu", cli_commands_find(&f->commands, "qemu", "create"), &text);
    assert_non_null(strstr(text.data, "--netN KEY=VALUE,..."));
    assert_non_null(strstr(text.data, "bridge="));
    assert_non_null(strstr(text.data, "from 1"));
}

#define COMPLETE(f, live, ...)                                                                               \
    __extension__({                                                                                          \
        const char *argv_[] = {"atoll", __VA_ARGS__};                                                        \
        struct atl_buf text_ = {0};                                                                          \
        cli_complete(&(f)->commands, (int)ATL_COUNT(argv_), argv_, &(f)->arena, &(f)->args, &text_, live);   \
        text_.data != NULL ? atl_buf_steal(&text_) : atl_strdup("");                                         \
    })

static void completion_offers_nouns_verbs_options_and_values(void **state)
{
    struct fixture *f = *state;
    struct cli_live live;
    char *nouns ATL_FREE_AT_EXIT = COMPLETE(f, &live, "qe");
    assert_string_equal(nouns, "qemu\n");
    char *verbs ATL_FREE_AT_EXIT = COMPLETE(f, &live, "vm", "star");
    assert_string_equal(verbs, "start\n");
    char *options ATL_FREE_AT_EXIT = COMPLETE(f, &live, "qemu", "create", "100", "--onb");
    assert_string_equal(options, "--onboot\n");
    char *values ATL_FREE_AT_EXIT = COMPLETE(f, &live, "qemu", "create", "100", "--bios", "o");
    assert_string_equal(values, "ovmf\n");
    assert_null(live.rpc);
}

#define LIVE(f, ...)                                                                                         \
    __extension__({                                                                                          \
        struct cli_live live_;                                                                               \
        free(COMPLETE(f, &live_, __VA_ARGS__));                                                              \
        live_;                                                                                               \
    })

static void completion_knows_which_list_has_the_next_word(void **state)
{
    struct fixture *f = *state;
    struct cli_live guest = LIVE(f, "vm", "start", "1");
    assert_ptr_equal(guest.rpc, &atl_rpc_cluster_v1_Cluster_ListResources);
    assert_string_equal(guest.key, "vmid");
    assert_string_equal(guest.type, "qemu");
    assert_ptr_equal(LIVE(f, "node", "drain", "").rpc, &atl_rpc_cluster_v1_Cluster_ListNodes);
    assert_ptr_equal(LIVE(f, "vm", "migrate", "100", "--target", "n").rpc,
                     &atl_rpc_cluster_v1_Cluster_ListNodes);
    struct cli_live token = LIVE(f, "user", "token", "show", "a@pve", "");
    assert_ptr_equal(token.rpc, &atl_rpc_access_v1_Access_ListTokens);
    assert_string_equal(token.params[0].value, "a@pve");
    struct cli_live volume = LIVE(f, "storage", "volume", "show", "local", "local:i");
    assert_ptr_equal(volume.rpc, &atl_rpc_storage_v1_Storage_ListContent);
    assert_string_equal(volume.key, "volid");
    assert_ptr_equal(LIVE(f, "user", "user", "delete", "").rpc, &atl_rpc_access_v1_Access_ListUsers);
    assert_null(LIVE(f, "pool", "create", "").rpc);
}

/* Returns the answer as a table. A width of 0 means no limit. */
static char *table(struct fixture *f, const struct atl_rpc *rpc, const char *json, size_t width)
{
    struct atl_buf text = {0};
    const struct cli_table_options options = {.width = width};
    assert_atl_ok(cli_table(json, rpc != NULL ? rpc->output : NULL, &options, &text, &f->err), &f->err);
    return atl_buf_steal(&text);
}

static void columns_follow_the_order_of_the_contract(void **state)
{
    struct fixture *f = *state;
    const char *json =
        "[{\"cpu\":0.01092,\"maxmem\":2147483648,\"mem\":1048576,\"name\":\"a\",\"node\":\"n1\","
        "\"status\":\"running\",\"uptime\":90061,\"vmid\":100},"
        "{\"maxmem\":536870912,\"name\":\"bcd\",\"node\":\"n2\",\"status\":\"stopped\",\"vmid\":1000}]";
    char *text ATL_FREE_AT_EXIT = table(f, &atl_rpc_qemu_v1_Qemu_List, json, 80);
    assert_string_equal(text, "vmid  name  status   node      mem   maxmem       uptime   cpu\n"
                              " 100  a     running  n1    1.0 MiB  2.0 GiB  1d 01:01:01  1.1%\n"
                              "1000  bcd   stopped  n2             512 MiB\n");
}

static void an_offline_node_is_seen_at_80_columns(void **state)
{
    struct fixture *f = *state;
    const char *json =
        "[{\"id\":\"cluster\",\"name\":\"a-cluster-with-a-long-name\",\"nodes\":3,\"quorate\":1,\"type\":"
        "\"cluster\","
        "\"version\":3,\"witness\":\"10.77.0.9\",\"witness-votes\":0,\"writable\":1,\"store-used\":20480},"
        "{\"id\":\"node/n3\",\"ip\":\"10.77.0.3\",\"level\":\"\",\"local\":0,\"name\":\"n3\",\"nodeid\":3,"
        "\"online\":0,\"type\":\"node\"}]";
    char *text ATL_FREE_AT_EXIT = table(f, &atl_rpc_cluster_v1_Cluster_GetStatus, json, 80);
    const char *row = strstr(text, "\nn3 ");
    assert_non_null(row);
    assert_non_null(strstr(row, " node     no "));
    for (const char *line = text; *line != '\0'; line += strcspn(line, "\n") + 1)
        assert_true(strcspn(line, "\n") <= 80);
}

static void a_narrow_terminal_gets_fewer_columns_and_a_note(void **state)
{
    struct fixture *f = *state;
    char *text ATL_FREE_AT_EXIT =
        table(f, NULL, "[{\"vmid\":100,\"name\":\"web\",\"tags\":\"long text here\"}]", 12);
    assert_string_equal(text, "vmid  name\n 100  web\n(1 more column: --output json)\n");
}

static void long_texts_are_truncated_except_in_the_first_column(void **state)
{
    struct fixture *f = *state;
    const char *json =
        "[{\"vmid\":100,\"status\":\"sch\u00f6n\u00e9r lang\",\"tags\":\"x\"},{\"vmid\":7,"
        "\"status\":\"a\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6 more than fits\"}]";
    char *text ATL_FREE_AT_EXIT = table(f, NULL, json, 18);
    assert_string_equal(text, "vmid  status\n 100  sch\u00f6n\u00e9r lang\n   7  "
                              "a\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6\u00f6...\n"
                              "(1 more column, and full texts: --output json)\n");
    const char *volumes =
        "[{\"volid\":\"local:iso/a-name-that-is-far-too-long-for-it.iso\",\"format\":\"iso\"}]";
    char *names ATL_FREE_AT_EXIT = table(f, &atl_rpc_storage_v1_Storage_ListContent, volumes, 20);
    assert_non_null(strstr(names, "local:iso/a-name-that-is-far-too-long-for-it.iso"));
}

static void long_values_of_objects_are_wrapped(void **state)
{
    struct fixture *f = *state;
    char *text ATL_FREE_AT_EXIT = table(f, NULL, "{\"a\":\"one two three four five six\",\"b\":1}", 18);
    assert_string_equal(text, "a  one two three\n   four five six\nb  1\n");
}

static void a_remedy_is_never_truncated(void **state)
{
    char *text ATL_FREE_AT_EXIT =
        table(*state, &atl_rpc_ceph_v1_Cluster_GetHealth,
              "[{\"summary\":\"full\",\"remedy\":\"Add a disk, or delete some data.\"}]", 30);
    assert_string_equal(text, "summary  full\nremedy   Add a disk, or delete\n         some data.\n");
    char *narrow ATL_FREE_AT_EXIT = table(*state, &atl_rpc_ceph_v1_Cluster_GetHealth,
                                          "[{\"summary\":\"nearly full disks\",\"remedy\":\"Delete.\"}]", 20);
    assert_non_null(strstr(narrow, "Delete."));
}

static void escapes_in_names_do_not_reach_the_terminal(void **state)
{
    struct fixture *f = *state;
    char *text ATL_FREE_AT_EXIT = table(f, NULL, "{\"name\":\"a\\u001b[31mb\\n\"}", 0);
    assert_string_equal(text, "name  a [31mb\n");
}

static int64_t one_hour(int64_t)
{
    return 3600;
}

static void numbers_are_shown_as_people_read_them(void **state)
{
    struct fixture *f = *state;
    const struct cli_table_options zone = {.zone_offset = one_hour};
    static const struct {
        const struct atl_rpc *const *rpc;
        const char *json;
        const char *text;
    } cases[] = {
        {&atl_rpc_task_v1_Tasks_GetStatus_ptr, "{\"starttime\":0}", "starttime  never\n"},
        {&atl_rpc_task_v1_Tasks_GetStatus_ptr, "{\"starttime\":951782400}",
         "starttime  2000-02-29 01:00:00\n"},
        {&atl_rpc_task_v1_Tasks_GetStatus_ptr, "{\"starttime\":1735685999}",
         "starttime  2024-12-31 23:59:59\n"},
        {&atl_rpc_task_v1_Tasks_GetStatus_ptr, "{\"starttime\":4107538800}",
         "starttime  2100-03-01 00:00:00\n"}, /* no leap year */
        {&atl_rpc_node_v1_Nodes_GetTime_ptr, "{\"localtime\":951782400}", "localtime  2000-02-29 00:00:00\n"},
        {&atl_rpc_node_v1_Nodes_GetStatus_ptr, "{\"uptime\":90061}", "uptime  1d 01:01:01\n"},
        {&atl_rpc_node_v1_Nodes_GetStatus_ptr, "{\"memory\":{\"total\":33554432000,\"used\":1023}}",
         "memory.total  31.2 GiB\nmemory.used   1023 B\n"},
        {&atl_rpc_qemu_v1_Qemu_GetStatus_ptr, "{\"cpu\":0.01092,\"pressurecpusome\":12.34}",
         "cpu              1.1%\npressurecpusome  12.3%\n"},
        {&atl_rpc_access_v1_Access_GetPermissions_ptr, "{\"/vms\":{\"VM.Audit\":1,\"VM.Console\":1}}",
         "/vms  VM.Audit, VM.Console\n"},
        {&atl_rpc_store_v1_Store_Get_ptr, "{\"file\":{\"path\":\"a.cfg\",\"content\":\"61200a\"}}",
         "file.path     a.cfg\n\na \n"},
        {&atl_rpc_ha_v1_Ha_ManagerStatus_ptr, "{\"quorum\":{\"since\":951782400}}",
         "quorum.since  2000-02-29 01:00:00\n"},
        {&atl_rpc_qemu_v1_Qemu_Monitor_ptr, "\"one\\r\\ntwo\\u001b\"", "one\ntwo \n"},
        {&atl_rpc_task_v1_Tasks_GetLog_ptr, "[{\"n\":1,\"t\":\"one\"},{\"n\":2,\"t\":\"two\"}]",
         "one\ntwo\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        assert_atl_ok(cli_table(cases[i].json, (*cases[i].rpc)->output, &zone, &text, &f->err), &f->err);
        assert_string_equal(text.data, cases[i].text);
    }
}

static void lists_of_files_omit_their_content(void **state)
{
    struct fixture *f = *state;
    const char *json = "{\"file\":[{\"path\":\"priv/ca.key\",\"content\":\"4b4559\"}]}";
    char *text ATL_FREE_AT_EXIT = table(f, &atl_rpc_store_v1_Store_List, json, 80);
    assert_string_equal(text, "file:\npath\npriv/ca.key\n(1 more column: --output json)\n");
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    json_object *content = json_object_new_string("4b4559");
    cli_value_text(&(struct cli_table_options){0}, atl_message_field(&atl_msg_store_v1_File, "content"),
                   content, &out);
    (void)json_object_put(content);
    assert_string_equal(out.data, "(3 bytes)");
}

/* --- confirmation messages --- */

static char *confirmation(struct fixture *f, const char *json)
{
    struct atl_buf text = {0};
    cli_confirm_done(&f->args, json, &text);
    return text.data != NULL ? atl_buf_steal(&text) : atl_strdup("");
}

static void every_change_prints_a_confirmation(void **state)
{
    struct fixture *f = *state;
    for (size_t i = 0; i < f->commands.count; i++) {
        const struct atl_rpc *rpc = f->commands.items[i].rpc;
        f->args = (struct cli_args){.command = &f->commands.items[i]};
        char *text ATL_FREE_AT_EXIT = confirmation(f, "null");
        if (rpc->verb != ATL_GET)
            assert_true(strlen(text) > 4);
        if (rpc->flags & ATL_R_TASK && (rpc->words == NULL || rpc->words->done == NULL))
            fail_msg("%s: no confirmation message (done: in the proto)", rpc->name);
    }
    assert_atl_ok(PARSE(f, "ha", "resource", "create", "vm:100"), &f->err);
    char *added ATL_FREE_AT_EXIT = confirmation(f, "null");
    assert_non_null(strstr(added, "vm:100 is under high availability"));
    assert_atl_ok(PARSE(f, "pool", "list"), &f->err);
    char *empty ATL_FREE_AT_EXIT = confirmation(f, "[]");
    assert_string_equal(empty, "There are no entries.\n");
    char *full ATL_FREE_AT_EXIT = confirmation(f, "[{\"poolid\":\"a\"}]");
    assert_string_equal(full, "");
}

static void pending_changes_are_listed(void **state)
{
    struct fixture *f = *state;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    assert_atl_ok(PARSE(f, "vm", "set", "100", "--memory", "2048"), &f->err);
    cli_confirm_pending(&f->args, "[{\"key\":\"cores\",\"value\":2}]", &text);
    assert_int_equal(text.length, 0);
    cli_confirm_pending(
        &f->args,
        "[{\"key\":\"memory\",\"value\":1024,\"pending\":2048},{\"key\":\"net1\",\"value\":\"x\","
        "\"delete\":1},{\"key\":\"name\",\"value\":\"a\"}]",
        &text);
    assert_string_equal(text.data, "These changes take effect at the next restart (atoll vm reboot 100):\n"
                                   "  memory: 1024 -> 2048\n  net1: x -> (removed)\n");
}

static void commands_for_a_whole_node_require_its_name(void **state)
{
    struct fixture *f = *state;
    static const char *const verbs[] = {"shutdown", "suspend", "start"};
    for (size_t i = 0; i < ATL_COUNT(verbs); i++) {
        assert_int_equal(PARSE(f, "node", "bulk", verbs[i]), ATL_E_INVALID);
        assert_string_equal(f->err.field, "node");
        assert_atl_ok(PARSE(f, "node", "bulk", verbs[i], "n2"), &f->err);
        assert_string_equal(param(f, "node"), "n2");
        assert_atl_ok(PARSE(f, "node", "bulk", verbs[i], "--node", "n2"), &f->err);
    }
    assert_int_equal(PARSE(f, "node", "drain"), ATL_E_INVALID);
    assert_string_equal(f->err.field, "node");
    assert_atl_ok(PARSE(f, "node", "status"), &f->err);
    assert_atl_ok(PARSE(f, "node", "list"), &f->err);
    assert_string_equal(f->args.command->rpc->name, "atoll.cluster.v1.Cluster.ListNodes");
}

static void exit_codes_tell_classes_of_failure_apart(void **)
{
    assert_int_equal(cli_exit_code(ATL_OK), 0);
    assert_int_equal(cli_exit_code(ATL_E_INVALID), 2);
    assert_int_equal(cli_exit_code(ATL_E_UNAVAILABLE), 3);
    assert_int_equal(cli_exit_code(ATL_E_DENIED), 4);
    assert_int_equal(cli_exit_code(ATL_E_ABSENT), 5);
    assert_int_equal(cli_exit_code(ATL_E_CONFLICT), 1);
}

static void unlock_changes_only_the_lock(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(PARSE(f, "vm", "unlock", "200", "--memory", "128"), ATL_E_INVALID);
    assert_int_equal(PARSE(f, "ct", "unlock", "200", "--delete", "net0"), ATL_E_INVALID);
    assert_int_equal(PARSE(f, "ct", "unlock", "200", "--net0", "name=eth0"), ATL_E_INVALID);
    assert_atl_ok(PARSE(f, "api", "set", "/nodes/n1/qemu/200/config", "--memory", "128"), &f->err);
    assert_null(param(f, "delete"));
    assert_atl_ok(PARSE(f, "ct", "unlock", "--vmid", "200"), &f->err);
    assert_string_equal(param(f, "delete"), "lock");
    assert_null(param(f, "skiplock"));
    assert_atl_ok(PARSE(f, "vm", "unlock", "200", "--node", "n1"), &f->err);
    assert_ptr_equal(f->args.command->rpc, cli_commands_find(&f->commands, "vm", "set")->rpc);
    assert_string_equal(param(f, "delete"), "lock");
    assert_string_equal(param(f, "skiplock"), "1");
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    cli_confirm_done(&f->args, "null", &text);
    assert_string_equal(text.data, "VM 200 is unlocked.\n");
    cli_help(&f->commands, NULL, f->args.command, &text);
    assert_null(strstr(text.data, "--"));
}

static void errors_with_a_fixed_text_get_a_hint(void **state)
{
    struct fixture *f = *state;
    static const char *const cases[][2] = {
        {"VM is locked (backup)", "vm unlock"},
        {"CT is locked (create)", "ct unlock"},
        {"VM is locked (clone)", "its repair (atoll cluster check); only if it has neither"},
        {"VM 100 is running - destroy failed", "vm stop"},
        {"unable to destroy CT 100 - container is running", "ct stop"},
        {"can't remove CT 100 - protection mode enabled", "--protection 0"},
        {"No QEMU guest agent configured", "--agent 1"},
        {"Configuration file 'nodes/n1/lxc/100.conf' does not exist", "atoll list"},
        {"got timeout", "no hint"},
    };
    const struct atl_errors none = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        (void)atl_fail(&f->err, ATL_E_STATE, NULL, "%s", cases[i][0]);
        const char *hint = cli_error_hint(&f->err, &none);
        assert_non_null(strstr(hint != NULL ? hint : "no hint", cases[i][1]));
    }
}

static void common_mistakes_in_options_get_a_hint(void **state)
{
    struct fixture *f = *state;
    static const char *const cases[][3] = {
        {"ct", "--net1=bridge=vmbr0", "name=eth0"},
        {"vm", "--cores=2G", "no hint"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        assert_atl_ok(PARSE(f, cases[i][0], "set", "100", cases[i][1]), &f->err);
        f->args.params[f->args.count++] = (struct atl_param){"node", "n1"};
        const struct atl_message *table = f->args.command->rpc->input;
        struct atl_errors errors = {0};
        ProtobufCMessage *input = NULL;
        if (atl_params_decode(table, f->args.params, f->args.count, &f->arena, &input, &errors) == ATL_OK)
            assert_int_not_equal(atl_validate(table, input, &errors), ATL_OK);
        const char *hint = cli_error_hint(&f->err, &errors);
        assert_non_null(strstr(hint != NULL ? hint : "no hint", cases[i][2]));
    }
}

static const char *ranked(struct fixture *f, const char *resources)
{
    ATL_JSON_AT_EXIT json_object *rows = json_tokener_parse(resources);
    const char *text = "";
    for (const char *const *node = cli_rank_nodes(&f->args, rows, &f->arena); *node != NULL; node++)
        text = atl_arena_format(&f->arena, "%s%s ", text, *node);
    return text;
}

static void a_new_guest_goes_to_a_node_that_can_take_it(void **state)
{
    struct fixture *f = *state;
    static const char of_tenant[] =
        "[{'type':'node','node':'a','status':'online'}, {'type':'node','node':'b','status':'online'},"
        " {'type':'node','node':'c','status':'offline'}, {'type':'node','node':'d','status':'online'},"
        " {'type':'node','node':'e','status':'online','maintenance':1}, {'type':'lxc','node':'a','vmid':100},"
        " {'type':'storage','node':'a','storage':'fast','status':'available'},"
        " {'type':'storage','node':'b','storage':'fast','status':'unknown'},"
        " {'type':'storage','node':'b','storage':'slow','status':'available'},"
        " {'type':'storage','node':'c','storage':'fast','status':'available'},"
        " {'type':'storage','node':'e','storage':'fast','status':'available'}]";
    assert_atl_ok(PARSE(f, "ct", "launch", "alpine", "web"), &f->err);
    assert_string_equal(ranked(f, of_tenant), "b a ");
    assert_string_equal(ranked(f, "[{'type':'node','node':'a','status':'online','maxmem':9,'mem':8},"
                                  " {'type':'node','node':'b','status':'online','maxmem':4,'mem':1}]"),
                        "b a ");
    assert_atl_ok(PARSE(f, "vm", "create", "101", "--scsi0", "fast:8"), &f->err);
    assert_string_equal(ranked(f, of_tenant), "a ");
    assert_atl_ok(PARSE(f, "vm", "create", "100", "--force", "1"), &f->err);
    assert_string_equal(ranked(f, of_tenant), "a ");
}

static void help_mentions_options_and_files_only_where_they_apply(void **state)
{
    struct fixture *f = *state;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    cli_help(&f->commands, NULL, cli_commands_find(&f->commands, "vm", "status"), &text);
    assert_null(strstr(text.data, "Options:"));
    cli_help(&f->commands, NULL, cli_commands_find(&f->commands, "vm", "reset"), &text);
    assert_non_null(strstr(text.data, "Options:"));
    assert_null(strstr(text.data, "@FILE"));
    cli_help(&f->commands, NULL, cli_commands_find(&f->commands, "ct", "set"), &text);
    const char *note = strstr(text.data, "@FILE");
    assert_true(note != NULL && strstr(note + 1, "@FILE") == NULL);
    assert_atl_ok(PARSE(f, "help", "backup", "create"), &f->err); /* its request inlines messages twice */
    assert_true(f->args.help);
    cli_help(&f->commands, f->args.noun, f->args.command, &text);
    assert_non_null(strstr(text.data, "\n  --mode "));
    assert_null(strstr(text.data, "--options"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guest_is_named_by_its_id_alone),
        cmocka_unit_test(options_may_be_spelled_with_hyphens_or_underscores),
        cmocka_unit_test(a_verb_may_be_two_words_and_its_first_word_lists_the_choices),
        cmocka_unit_test(the_longest_name_wins_and_hyphens_may_join_its_words),
        cmocka_unit_test(vm_and_ct_are_short_forms),
        cmocka_unit_test(a_verb_does_not_repeat_its_noun),
        cmocka_unit_test(options_become_parameters_and_flags_need_no_value),
        cmocka_unit_test(an_unknown_option_names_itself_and_where_help_is),
        cmocka_unit_test(a_missing_id_is_reported),
        cmocka_unit_test(a_secret_on_the_command_line_is_refused),
        cmocka_unit_test(only_text_options_refer_to_input),
        cmocka_unit_test(api_finds_methods_by_path_and_a_fixed_segment_wins),
        cmocka_unit_test(a_volume_id_with_slashes_is_one_path_value),
        cmocka_unit_test(join_needs_an_address_and_accepts_its_token_as_an_argument),
        cmocka_unit_test(every_command_has_a_unique_name_and_help_that_shows_its_summary),
        cmocka_unit_test(every_noun_has_a_summary),
        cmocka_unit_test(help_has_three_levels),
        cmocka_unit_test(completion_offers_nouns_verbs_options_and_values),
        cmocka_unit_test(completion_knows_which_list_has_the_next_word),
        cmocka_unit_test(columns_follow_the_order_of_the_contract),
        cmocka_unit_test(an_offline_node_is_seen_at_80_columns),
        cmocka_unit_test(a_narrow_terminal_gets_fewer_columns_and_a_note),
        cmocka_unit_test(long_texts_are_truncated_except_in_the_first_column),
        cmocka_unit_test(long_values_of_objects_are_wrapped),
        cmocka_unit_test(a_remedy_is_never_truncated),
        cmocka_unit_test(escapes_in_names_do_not_reach_the_terminal),
        cmocka_unit_test(numbers_are_shown_as_people_read_them),
        cmocka_unit_test(lists_of_files_omit_their_content),
        cmocka_unit_test(every_change_prints_a_confirmation),
        cmocka_unit_test(pending_changes_are_listed),
        cmocka_unit_test(commands_for_a_whole_node_require_its_name),
        cmocka_unit_test(exit_codes_tell_classes_of_failure_apart),
        cmocka_unit_test(unlock_changes_only_the_lock),
        cmocka_unit_test(errors_with_a_fixed_text_get_a_hint),
        cmocka_unit_test(common_mistakes_in_options_get_a_hint),
        cmocka_unit_test(a_new_guest_goes_to_a_node_that_can_take_it),
        cmocka_unit_test(help_mentions_options_and_files_only_where_they_apply),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
