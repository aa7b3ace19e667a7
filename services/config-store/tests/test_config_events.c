/* The journal, the tracker, the file of keys, and the list of events in the manual. */
#include "atl_test.h"

#include "atoll/events/v1/events.atl.h"
#include "atoll/ha/v1/state.msg.h"
#include "atoll/store/v1/status.msg.h"
#include "core/events/keys.h"
#include "core/events/tracker.h"

#define USERS "user:ann@pve:1:0:\nuser:bob@pve:1:0:\nacl:1:/vms/100:ann@pve:PVEAuditor:\n"
#define KEY_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define KEY_B "0####0####0####0####0####0####0####0####"

static struct atl_arena arena;
static struct config_status *status;
static struct config_journal *journal;
static struct config_tracker *tracker;
static struct atl_acl *acl;
static struct config_cursor cursor;
static uint64_t pushes;

static struct atl_acl *parse_users(const char *text)
{
    return atl_acl_parse(text, strlen(text), &arena, NULL);
}

static int set_up(void **)
{
    const struct config_tree tree = {0};
    status = config_status_new();
    config_status_node(status, "n1");
    acl = parse_users(USERS);
    journal = config_journal_new(0xa, 16, 1 << 20);
    tracker = config_tracker_new(journal, status, acl, &tree);
    cursor = config_journal_end(journal, NULL);
    pushes = 0;
    return 0;
}

static int tear_down(void **)
{
    config_tracker_free(&tracker);
    config_journal_free(&journal);
    config_status_free(&status);
    atl_arena_done(&arena);
    return 0;
}

static void commit_bytes(const char *path, const void *bytes, size_t size)
{
    const struct config_guest_path guest = config_guest_path(path);
    const struct config_file file = {
        .bytes = bytes != NULL ? atl_arena_copy(&arena, bytes, size) : NULL, .size = size, .number = 7};
    if (guest.type != CONFIG_NO_GUEST)
        config_status_guest(status, &guest, bytes);
    config_tracker_file(tracker, path, bytes != NULL ? &file : NULL);
    config_tracker_commit(tracker, acl);
}

static void commit_file(const char *path, const char *text)
{
    commit_bytes(path, text, text != NULL ? strlen(text) : 0);
}

static void apply_push(Atoll__Store__V1__PushRequest *push)
{
    pb_store_push_request_set_node(push, "n1");
    pb_store_push_request_set_full(push, pushes == 0);
    push->epoch = 1;
    push->sequence = ++pushes;
    assert_true(config_status_push(status, "compute-agent", push, 0));
    config_tracker_push(tracker, push);
}

static void push_guest(const char *state, uint64_t mem)
{
    auto push = pb_store_push_request();
    auto guest = pb_store_guest_status();
    guest.vmid = 100;
    pb_store_guest_status_set_type(&guest, "qemu");
    pb_store_guest_status_set_status(&guest, state);
    pb_store_guest_status_set_mem(&guest, mem);
    pb_store_push_request_add_guest(&push, &arena, NULL, &guest);
    apply_push(&push);
}

static struct atl_subject *assume_user(const char *user)
{
    struct atl_subject *subject = atl_arena_new(&arena, struct atl_subject);
    atl_subject_assume(subject, acl, user, &arena);
    return subject;
}

/* Returns "NAME DATA" of each new event, with ' for ". */
static const char *read_with(struct config_reader reader)
{
    reader.bytes_max = reader.bytes_max != 0 ? reader.bytes_max : 1 << 20;
    const struct config_event_list list = config_journal_read(journal, &reader, &cursor, &arena);
    char *text = atl_arena_strdup(&arena, "");
    for (size_t i = 0; i < list.count; i++)
        text = atl_arena_format(&arena, "%s%s %s", text, list.items[i].name, list.items[i].data);
    for (char *at = strchr(text, '"'); at != NULL; at = strchr(at, '"'))
        *at = '\'';
    return text;
}

static const char *read_topic(enum config_topic topic)
{
    return read_with((struct config_reader){.topics = 1U << topic});
}

static const char *read_as(const char *user)
{
    return read_with((struct config_reader){.subject = assume_user(user)});
}

static void states_come_at_once_and_figures_with_the_flush(void **)
{
    commit_file("nodes/n1/qemu-server/100.conf", "name: a\",\"b}\nlock: create\n");
    push_guest("stopped", 0);
    assert_non_null(strstr(read_topic(CONFIG_TOPIC_GUEST), "'name':'a\\',\\'b}'"));
    push_guest("running", 5);
    assert_string_equal(read_topic(CONFIG_TOPIC_GUEST),
                        "resource [{'id':'qemu/100','mem':5,'status':'running'}]");
    push_guest("running", 6);
    push_guest("running", 7);
    assert_string_equal(read_topic(CONFIG_TOPIC_GUEST), "");
    config_tracker_flush(tracker);
    config_tracker_flush(tracker);
    assert_string_equal(read_topic(CONFIG_TOPIC_GUEST), "resource [{'id':'qemu/100','mem':7}]");
    commit_file("nodes/n1/qemu-server/100.conf", "name: a\",\"b}\n");
    assert_string_equal(read_topic(CONFIG_TOPIC_GUEST), "resource [{'id':'qemu/100','lock':null}]");
    config_status_tick(status, ATL_HOUR);
    config_tracker_check(tracker);
    assert_non_null(strstr(read_topic(CONFIG_TOPIC_GUEST), "'status':'unknown'"));
    commit_file("nodes/n1/qemu-server/100.conf", NULL);
    assert_string_equal(read_topic(CONFIG_TOPIC_GUEST), "resource [{'id':'qemu/100','gone':1}]");
}

static void a_user_without_privileges_sees_node_states_and_own_tasks(void **)
{
    static const char *const upids[] = {"UPID:n1:1:1:1:qmstart:100:ann@pve:",
                                        "UPID:n1:2:2:2:qmstart:101:bob@pve!ci:"};
    auto push = pb_store_push_request();
    push.node_status = pb_store_node_status_new(&arena);
    pb_store_node_status_set_maxmem(push.node_status, 9);
    for (size_t i = 0; i < ATL_COUNT(upids); i++) {
        auto task = pb_store_task_status_new(&arena);
        pb_store_task_status_set_upid(task, upids[i]);
        pb_store_push_request_add_task(&push, &arena, NULL, task);
    }
    apply_push(&push);
    commit_file("nodes/n1/qemu-server/100.conf", "");
    commit_file("storage.cfg", "");
    const char *text = read_as("bob@pve");
    assert_ptr_equal(strstr(text, "resource [{'id':'node/n1','status':'online'}]task [{'upid':'UPID:n1:2:"),
                     text);
    assert_null(strstr(text, "100"));
    assert_null(strstr(text, "storage.cfg"));
}

static void files_give_their_path_but_never_their_content(void **)
{
    acl = parse_users(USERS "acl:1:/:bob@pve:PVEAuditor:\n");
    const struct config_cursor start = cursor;
    commit_file("priv/shadow.cfg", "secret");
    commit_file(".state/lock/x", "x");
    commit_file("storage.cfg", NULL);
    assert_string_equal(read_as("root@pam"),
                        "config [{'id':'priv/shadow.cfg','revision':7},{'id':'storage.cfg','gone':1}]");
    cursor = start;
    assert_string_equal(read_as("bob@pve"), "config [{'id':'storage.cfg','gone':1}]");
}

static void an_ha_record_is_an_event_when_it_changes(void **)
{
    auto record = pb_ha_resource_record();
    uint8_t packed[64];
    pb_ha_resource_record_set_state(&record, "started");
    pb_ha_resource_record_set_node(&record, "n1");
    for (record.command = 0; record.command < 2; record.command++)
        commit_bytes(".state/ha/service/vm:100", packed, protobuf_c_message_pack(&record.base, packed));
    commit_file(".state/ha/service/vm:100", NULL);
    assert_string_equal(
        read_topic(CONFIG_TOPIC_HA),
        "ha [{'id':'vm:100','state':'started','node':'n1','vmid':100},{'id':'vm:100','gone':1}]");
}

static void only_a_change_of_the_own_permissions_resets(void **)
{
    static const char *const changes[] = {USERS "acl:1:/vms/101:ann@pve:PVEAuditor:\n",
                                          USERS "pool:p::102::\nacl:1:/pool/p:ann@pve:PVEAuditor:\n",
                                          USERS "pool:p::102,103::\nacl:1:/pool/p:ann@pve:PVEAuditor:\n",
                                          USERS};
    cursor = config_journal_end(journal, assume_user("ann@pve"));
    acl = parse_users(USERS "acl:1:/vms/101:bob@pve:PVEAuditor:\n");
    commit_file("user.cfg", "");
    assert_string_equal(read_as("ann@pve"), "");
    for (size_t i = 0; i < ATL_COUNT(changes); i++) {
        acl = parse_users(changes[i]);
        commit_file("user.cfg", "");
        assert_non_null(strstr(read_as("ann@pve"), "reset [{'reason':'permissions'}]"));
        assert_string_equal(read_as("ann@pve"), "");
    }
}

static void a_reader_gets_every_entry_or_a_reset(void **)
{
    for (int i = 0; i < 16; i++)
        commit_file(atl_arena_format(&arena, "f%d", i), NULL);
    for (int i = 0; i < 16; i++)
        assert_string_equal(read_with((struct config_reader){.bytes_max = 1}),
                            atl_arena_format(&arena, "config [{'id':'f%d','gone':1}]", i));
    for (int i = 0; i < 17; i++)
        commit_file("f", NULL);
    assert_string_equal(read_topic(CONFIG_TOPIC_TASK), "reset [{'reason':'overflow'}]");
    assert_string_equal(config_cursor_to_text(&cursor, &arena), "a.33.0");
    assert_true(config_cursor_from_text("a.34.0", &cursor));
    assert_string_equal(read_topic(CONFIG_TOPIC_TASK), "reset [{'reason':'restart'}]");
    assert_false(config_cursor_from_text("a.1.", &cursor));
    commit_file(memset(atl_arena_alloc(&arena, (1 << 20) + 1), 'x', 1 << 20), NULL); /* fills the journal */
    commit_file("f", NULL);
    assert_string_equal(read_topic(CONFIG_TOPIC_TASK), "reset [{'reason':'overflow'}]");
}

static void a_removed_key_is_noticed_and_the_last_takes_the_server_key(void **)
{
    static const char text[] = "server " KEY_A "\nkey a " KEY_A " 1 root@pam\nkey short abc 1 root@pam\n"
                               "key b " KEY_B " 2 root@pam\n";
    const struct config_event_keys *before = config_event_keys_read(text, strlen(text), &arena);
    struct config_event_keys keys = *before;
    assert_int_equal(keys.count, 2);
    assert_int_equal(config_event_keys_add(&keys, &before->items[0], NULL), ATL_E_EXISTS);
    assert_int_equal(config_event_keys_remove(&keys, "a", NULL), ATL_OK);
    assert_int_equal(config_event_keys_remove(&keys, "a", NULL), ATL_E_ABSENT);
    assert_false(config_event_keys_cover(&keys, before));
    assert_true(config_event_keys_cover(before, &keys));
    assert_int_equal(config_event_keys_remove(&keys, "b", NULL), ATL_OK);
    assert_null(keys.server_secret);
}

/* ATL_REWRITE=1 writes the list into the manual. */
static void the_manual_lists_the_events_of_the_contract(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf manual = {0};
    atl_buf_text(&manual, "");
    const char *top = getenv("ATL_SOURCE_DIR");
    assert_true(atl_test_read(
        atl_arena_format(&arena, "%s/docs/reference/events.md", top != NULL ? top : "."), &manual));
    const char *list = strstr(manual.data, "\n| topic | event | when |");
    manual.length = list != NULL ? (size_t)(list - manual.data) : manual.length;
    atl_buf_text(&manual, "\n| topic | event | when |\n| --- | --- | --- |\n");
    const struct atl_field *topics = atl_msg_events_v1_Topics.fields;
    for (enum config_topic topic = 0; topic < CONFIG_TOPICS; topic++)
        atl_buf_printf(&manual, "| `%s` | `%s` | %s |\n", config_topic_to_text(topic),
                       config_topic_event(topic), topics[topic].summary);
    for (enum config_topic topic = CONFIG_TOPIC_POOL; topic < CONFIG_TOPICS; topic++) {
        const struct atl_message *row = topics[topic].sub;
        atl_buf_printf(&manual, "\n### Keys of `%s`\n\n| key | meaning |\n| --- | --- |\n",
                       config_topic_event(topic));
        for (size_t i = 0; i < row->count; i++)
            atl_buf_printf(&manual, "| `%s` | %s |\n", row->fields[i].name, row->fields[i].summary);
    }
    atl_test_golden("docs/reference/events.md", manual.data);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(states_come_at_once_and_figures_with_the_flush),
        TEST(a_user_without_privileges_sees_node_states_and_own_tasks),
        TEST(files_give_their_path_but_never_their_content),
        TEST(an_ha_record_is_an_event_when_it_changes),
        TEST(only_a_change_of_the_own_permissions_resets),
        TEST(a_reader_gets_every_entry_or_a_reset),
        TEST(a_removed_key_is_noticed_and_the_last_takes_the_server_key),
        TEST(the_manual_lists_the_events_of_the_contract),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
