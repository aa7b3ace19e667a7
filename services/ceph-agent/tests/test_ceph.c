/* The decisions about Ceph that a test with three equal nodes does not reach. */
#include "atl_test.h"
#include "atoll/disk/v1/disk.msg.h"
#include "core/pool_commands.h"
#include "core/safety.h"
#include "core/setup.h"
#include "core/views.h"
#include "pure/base/buf.h"

#define GIB ((uint64_t)1 << 30)

static void a_change_keeps_what_people_wrote(void **)
{
    static const char conf[] =
        "# ours\n[global]\n  mon host = [v2:10.0.0.1:3300,v1:10.0.0.1:6789],10.0.0.11 ; two\n\n"
        "[ mon.a ]\npublic-addr=10.0.0.1\n[osd]\nname = \"a#b\"\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(ceph_conf_get(conf, "osd", "name", &arena), "a#b");
    assert_string_equal(ceph_conf_get(conf, "mon.a", "public addr", &arena), "10.0.0.1");
    const char *without = ceph_conf_list(conf, "10.0.0.1", false, &arena);
    assert_string_equal(ceph_conf_set(without, "mon.a", NULL, NULL, &arena),
                        "# ours\n[global]\n\tmon_host = 10.0.0.11\n\n[osd]\nname = \"a#b\"\n");
    assert_false(ceph_conf_lists("mon_host = [fd00::1:2]:3300", "fd00::1", &arena));
    assert_true(ceph_conf_lists("mon_host = [v2:[fd00::1]:3300]", "fd00::1", &arena));
}

static Atoll__Ceph__V1__Host *make_host(struct atl_arena *arena, int number, uint64_t disk_bytes)
{
    auto host = pb_ceph_host_new(arena);
    host->node = atl_arena_format(arena, "n%d", number);
    host->address = atl_arena_format(arena, "10.0.0.%d", number);
    pb_ceph_host_add_networks(host, arena, NULL, "10.10.10.1/24");
    pb_ceph_host_add_networks(host, arena, NULL, atl_arena_format(arena, "%s/24", host->address));
    for (int i = 0; i < 3; i++) {
        auto disk = pb_disk_disk_new(arena);
        disk->devpath = atl_arena_format(arena, "/dev/sd%c", 'a' + i);
        disk->size = disk_bytes;
        disk->osdid = -1;
        pb_disk_disk_set_used(disk, i == 0 ? "ext4" : NULL);
        pb_disk_disk_set_type(disk, i == 2 ? "usb" : "ssd");
        pb_ceph_host_add_disks(host, arena, NULL, disk);
    }
    return host;
}

static const char *open_steps(const Atoll__Ceph__V1__Plan *plan, const char *action, struct atl_arena *arena)
{
    const char *text = "";
    for (size_t i = 0; i < plan->n_steps; i++)
        if (!plan->steps[i]->done && strcmp(plan->steps[i]->action, action) == 0)
            text = atl_arena_format(arena, "%s%s:%s ", text, plan->steps[i]->node, plan->steps[i]->target);
    return text;
}

static void the_setup_takes_only_empty_disks_and_finishes_the_first_monitor_first(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Ceph__V1__Host *hosts[] = {make_host(&arena, 1, 1000 * GIB), make_host(&arena, 2, 100 * GIB),
                                      make_host(&arena, 3, 100 * GIB), make_host(&arena, 4, GIB)};
    const struct ceph_state state = {.arena = &arena,
                                     .conf = "[mon.n4]\npublic_addr = 10.0.0.4",
                                     .hosts = hosts,
                                     .host_count = ATL_COUNT(hosts)};
    auto request = pb_ceph_plan_request();
    const struct ceph_storages storages = {0};
    const struct atl_list silent = {0};
    const Atoll__Ceph__V1__Plan *plan = ceph_plan_setup(&state, &request, &storages, &silent);
    assert_int_equal(plan->n_problems, 0);
    assert_string_equal(open_steps(plan, "monitor", &arena), "n4:10.0.0.4 n1:10.0.0.1 n2:10.0.0.2 ");
    assert_string_equal(open_steps(plan, "osd", &arena), "n1:/dev/sdb n2:/dev/sdb n3:/dev/sdb ");
    assert_in_range(plan->usable / GIB, 84, 85);
    pb_ceph_plan_request_set_disks(&request, "n1:/dev/sda,n2:/dev/sdc,n3:/dev/sdx");
    plan = ceph_plan_setup(&state, &request, &storages, &silent);
    assert_string_equal(open_steps(plan, "osd", &arena), "n2:/dev/sdc ");
    assert_string_equal(plan->problems[0], "Disk /dev/sda of n1 is not empty.");
    assert_non_null(strstr(plan->problems[1], "no disk n3:/dev/sdx"));
}

/* Each host has one OSD of 100 KiB, and the pool has three copies. */
static void describe_cluster(struct ceph_state *state, int hosts, int percent)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, "{\"mons\":[1,2,3],\"pools\":[{\"size\":3}],\"osds\":[");
    for (int i = 0; i < hosts; i++)
        atl_buf_printf(&text, "%s{\"osd\":%d,\"in\":1}", i > 0 ? "," : "", i);
    atl_buf_text(&text, "],\"nodes\":[");
    for (int i = 0; i < hosts; i++)
        atl_buf_printf(&text,
                       "%s{\"id\":%d,\"name\":\"n%d\",\"children\":[%d]},"
                       "{\"id\":%d,\"kb\":100,\"kb_used\":%d,\"utilization\":%d}",
                       i > 0 ? "," : "", -i - 1, i, i, i, percent, percent);
    atl_buf_text(&text, "]}");
    ceph_state_done(state);
    for (size_t i = 0; i < CEPH_TOPICS; i++)
        state->reports[i] = json_tokener_parse(text.data);
}

static const char *summaries(const struct ceph_state *state)
{
    const Atoll__Ceph__V1__Findings *findings = ceph_view_health(state, NULL, NULL);
    const char *text = "";
    for (size_t i = 0; i < findings->n_entry; i++)
        text = atl_arena_format(state->arena, "%s%s;", text, findings->entry[i]->summary);
    return text;
}

static void space_is_judged_after_the_loss_of_a_node(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    CEPH_STATE_AT_EXIT struct ceph_state state = {.arena = &arena, .conf = "mon_host = 10.0.0.1"};
    describe_cluster(&state, 4, 60);
    assert_string_equal(summaries(&state), "");
    assert_int_equal(ceph_check_out(&state, 0, NULL), ATL_OK);
    describe_cluster(&state, 4, 66);
    assert_string_equal(summaries(&state), "without node n0, the OSDs would be 88 % full;");
    assert_int_equal(ceph_check_out(&state, 0, NULL), ATL_E_STATE);
    describe_cluster(&state, 3, 76);
    assert_string_equal(summaries(&state), "osd.2 is 76 % full;");
}

static void a_question_includes_the_osds_that_are_down(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct ceph_state state = {.arena = &arena};
    state.reports[CEPH_OSD_MAP] =
        json_tokener_parse("{\"osds\":[{\"osd\":0,\"in\":1},{\"osd\":1,\"in\":1,\"up\":1},"
                           "{\"osd\":2,\"in\":1,\"up\":1},{\"osd\":3}]}");
    assert_non_null(strstr(ceph_ask_safety(&state, "osd", "1", false)->json, "[\"0\",\"1\"]"));
    assert_non_null(strstr(ceph_ask_safety(&state, "osd", "1", true)->json, "[\"1\"]"));
    ceph_state_done(&state);
}

static void a_storage_with_an_own_monitor_lies_on_the_cluster(void **)
{
    static const struct {
        const char *monhost;
        bool is_own;
    } cases[] = {{"10.0.0.9 10.0.0.1", true},
                 {"10.0.0.1:6789", true},
                 {"[fd00::1]:3300", true},
                 {"10.0.0.11", false},
                 {"10.0.0.1:7000", false}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct ceph_state state = {.arena = &arena, .conf = "mon_host = 10.0.0.1 fd00::1"};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct ceph_storages config;
        const char *text = atl_arena_format(&arena, "rbd: a\n\tmonhost %s\n", cases[i].monhost);
        assert_int_equal(ceph_storages_from_text(text, strlen(text), &arena, &config, NULL), ATL_OK);
        assert_int_equal(ceph_is_own(&state, config.items[0]), cases[i].is_own);
    }
}

#define GROUP(pg_state, objects) "{\"state\":\"" pg_state "\",\"stat_sum\":{\"num_objects\":" objects "}}"

static void a_pool_whose_osds_are_silent_does_not_count_as_empty(void **)
{
    static const struct {
        const char *group;
        bool is_unusable;
    } cases[] = {{GROUP("undersized+peered", "0"), true},
                 {GROUP("undersized+peered", "1"), false},
                 {GROUP("active+clean", "0"), false},
                 {GROUP("unknown", "0"), false},
                 {GROUP("stale+peered", "0"), false}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    CEPH_STATE_AT_EXIT struct ceph_state state = {.arena = &arena};
    state.reports[CEPH_OSD_MAP] = json_tokener_parse("{\"osds\":[{\"osd\":0}]}");
    assert_false(ceph_is_pool_unusable(&state, ""));
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *report = atl_arena_format(
            &arena, "{\"pg_stats\":[" GROUP("creating+incomplete", "0") ",%s]}", cases[i].group);
        assert_int_equal(ceph_is_pool_unusable(&state, report), cases[i].is_unusable);
    }
}

static void an_auditor_sees_no_secret_among_the_settings(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    CEPH_STATE_AT_EXIT struct ceph_state state = {
        .arena = &arena,
        .conf = "[client]\n\tkey = AQ==\n# rgw ldap secret=a\\\nb\nkeyring = /k\nurl = http://a:b@c/\n"};
    auto request = pb_ceph_values_request();
    state.reports[CEPH_CONFIG] = json_tokener_parse(
        "[{\"section\":\"mgr\",\"name\":\"mgr/dashboard/RGW_API_ACCESS_KEY\",\"value\":\"hidden\"},"
        "{\"section\":\"global\",\"name\":\"rgw_keystone_admin_password\",\"value\":\"hidden\"},"
        "{\"section\":\"global\",\"name\":\"rgw_keystone_token_cache_size\",\"value\":\"7\"}]");
    const Atoll__Ceph__V1__Settings *rows = ceph_view_settings(&state, NULL, NULL);
    assert_string_equal(rows->entry[0]->value, CEPH_MASK);
    assert_string_equal(rows->entry[1]->value, CEPH_MASK);
    assert_string_equal(rows->entry[2]->value, "7");
    assert_string_equal(((Atoll__Ceph__V1__Text *)ceph_view_file(&state, NULL, NULL))->text,
                        "[client]\n\tkey = ***\n# rgw ldap secret= ***\n\nkeyring = /k\nurl = ***\n");
    pb_ceph_values_request_set_config_keys(&request, "global:rgw-keystone-admin-password;client:key");
    assert_string_equal(
        ((Atoll__Ceph__V1__Json *)ceph_view_values(&state, &request, NULL))->data,
        "{\"global\":{\"rgw-keystone-admin-password\":\"***\"},\"client\":{\"key\":\"***\"}}");
    state.shows_secrets = true;
    rows = ceph_view_settings(&state, NULL, NULL);
    assert_string_equal(rows->entry[1]->value, "hidden");
}

static void the_modules_of_managers_are_skipped_whatever_their_texts_hold(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct ceph_state state = {.arena = &arena};
    char dump[] = "{\"available_modules\":[{\"desc\":\"a \\\"]\\\" \\\\\",\"tags\":[\"[\"]}],"
                  "\"standbys\":[{\"available_modules\":[],\"name\":\"b\"}],\"active_name\":\"a\"}";
    auto answer = pb_ceph_answer();
    auto report = pb_ceph_report();
    answer.output = dump;
    pb_ceph_report_add_answers(&report, &arena, NULL, &answer);

    assert_int_equal(ceph_state_read(&state, CEPH_TOPIC(MGR_MAP), &report, NULL), ATL_OK);
    assert_string_equal(ceph_json(&state, state.reports[CEPH_MGR_MAP]),
                        "{\"available_modules\":[],\"standbys\":[{\"available_modules\":[],\"name\":\"b\"}],"
                        "\"active_name\":\"a\"}");
    ceph_state_done(&state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_keeps_what_people_wrote),
        cmocka_unit_test(the_setup_takes_only_empty_disks_and_finishes_the_first_monitor_first),
        cmocka_unit_test(a_question_includes_the_osds_that_are_down),
        cmocka_unit_test(a_storage_with_an_own_monitor_lies_on_the_cluster),
        cmocka_unit_test(a_pool_whose_osds_are_silent_does_not_count_as_empty),
        cmocka_unit_test(an_auditor_sees_no_secret_among_the_settings),
        cmocka_unit_test(the_modules_of_managers_are_skipped_whatever_their_texts_hold),
        cmocka_unit_test(space_is_judged_after_the_loss_of_a_node)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
