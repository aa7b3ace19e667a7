/* The pure parts of metrics: numbers, formats, history texts, the export, the log and status.cfg. */
#include "atl_test.h"

#include "atoll/backup/v1/job_state.msg.h"
#include "atoll/metrics/v1/metrics.msg.h"
#include "atoll/replication/v1/replication.msg.h"
#include "atoll/store/v1/status.msg.h"
#include "core/metrics/cluster_log.h"
#include "core/metrics/export.h"
#include "core/metrics/formats.h"
#include "core/metrics/health.h"
#include "core/metrics/history.h"
#include "core/metrics/servers.h"

static struct config_status *status;
static struct atl_arena arena;
static struct atl_buf out;
static uint64_t sequence;

static Atoll__Store__V1__PushRequest new_push(void)
{
    auto push = pb_store_push_request();
    pb_store_push_request_set_node(&push, "n1");
    pb_store_push_request_set_full(&push, sequence == 0);
    push.epoch = 1;
    push.sequence = ++sequence;
    return push;
}

static void push_guest(const char *state, double cpu)
{
    Atoll__Store__V1__PushRequest push = new_push();
    auto guest = pb_store_guest_status();
    guest.vmid = 100;
    pb_store_guest_status_set_type(&guest, "qemu");
    pb_store_guest_status_set_status(&guest, state);
    pb_store_guest_status_set_name(&guest, "a \"b\",c=\\\n\xff");
    pb_store_guest_status_set_cpu(&guest, cpu);
    pb_store_guest_status_set_maxmem(&guest, 4096);
    pb_store_guest_status_set_netin(&guest, 7);
    guest.stalls = pb_store_stalls_new(&arena);
    pb_store_stalls_set_io_some(guest.stalls, 12.5);
    pb_store_push_request_add_guest(&push, &arena, NULL, &guest);
    assert_true(config_status_push(status, "compute-agent", &push, 0));
}

static int set_up(void **)
{
    const struct config_guest_path guest = config_guest_path("nodes/n1/qemu-server/100.conf");
    status = config_status_new();
    sequence = 0;
    config_status_guest(status, &guest, "");
    return 0;
}

static int tear_down(void **)
{
    config_status_free(&status);
    atl_arena_done(&arena);
    atl_buf_done(&out);
    return 0;
}

static struct config_sample guest_sample(void)
{
    struct config_samples samples = {.status = status, .position = 1}; /* after the node */
    struct config_sample sample;
    assert_true(config_samples_next(&samples, &sample));
    return sample;
}

static void expect_part(const char *part)
{
    if (strstr(out.data, part) == NULL)
        fail_msg("'%s' is not in '%s'", part, out.data);
}

static void numbers_have_no_exponent_and_six_decimals_at_most(void **)
{
    const double values[] = {0, 0.25, 0.0000004, 0.000012, 0.9999999, 1099511627776};
    for (size_t i = 0; i < ATL_COUNT(values); i++) {
        config_value_write(&out, values[i]);
        atl_buf_char(&out, ' ');
    }
    assert_string_equal(out.data, "0 0.25 0 0.000012 1 1099511627776 ");
    assert_false(config_value_known(__builtin_nan("")));
    assert_false(config_value_known(__builtin_inf()));
}

static void each_format_escapes_names(void **)
{
    push_guest("running", 0.5);
    config_prometheus_write(&(struct config_samples){.status = status}, NULL, &out);
    expect_part("name=\"a \\\"b\\\",c=\\\\\\n?\"");
    expect_part("counter\natoll_guest_network_receive_bytes_total{id=\"qemu/100\"} 7\n");
    expect_part("\natoll_guest_pressure_io_some_ratio{id=\"qemu/100\"} 0.125\n");
    expect_part("\natoll_node_up{id=\"node/n1\"} 0\n");
    config_influx_write(&(struct config_samples){.status = status}, 5, &out);
    expect_part("\nsystem,object=qemu,vmid=100,nodename=n1,host=a\\ \"b\"\\,c\\=___ cpu=0.5,mem=0,");
    expect_part(",pressureiosome=12.5,status=\"running\",template=0,tags=\"\" 5000000000\n");
    config_graphite_write(&(struct config_samples){.status = status}, "lab", 5, &out);
    expect_part("\nlab.qemu.100.maxmem 4096 5\n");
}

static void put_text(struct config_tree *tree, const char *path, const char *text)
{
    assert_int_equal(config_tree_load(tree, path, text, strlen(text), 1, NULL), ATL_OK);
}

static void put_state(struct config_tree *tree, const char *path, const ProtobufCMessage *state)
{
    uint8_t bytes[256];
    assert_int_equal(config_tree_load(tree, path, bytes, protobuf_c_message_pack(state, bytes), 1, NULL),
                     ATL_OK);
}

static void health_tells_the_age_and_result_of_enabled_jobs(void **)
{
    struct config_tree tree;
    config_tree_init(&tree, 1);
    auto run = pb_backup_node_run();
    pb_backup_node_run_set_node(&run, "n1");
    pb_backup_node_run_set_result(&run, "missed");
    pb_backup_node_run_set_endtime(&run, 940);
    auto job = pb_backup_job_state();
    pb_backup_job_state_set_schedule(&job, "daily");
    pb_backup_job_state_set_planner(&job, "n1");
    pb_backup_job_state_add_run(&job, &arena, NULL, &run);
    auto copy = pb_replication_job_state();
    pb_replication_job_state_set_target(&copy, "n2");
    pb_replication_job_state_set_last_sync(&copy, 100);
    pb_replication_job_state_set_fail_count(&copy, 2);
    put_state(&tree, ".state/backup/jobs/off", &job.base);
    put_state(&tree, ".state/backup/jobs/on", &job.base);
    put_state(&tree, ".state/backup/replication/100-0", &copy.base);
    put_text(&tree, "jobs.cfg", "vzdump: on\n\tall 1\n\nvzdump: off\n\tenabled 0\n\tall 1\n");
    put_text(&tree, "replication.cfg",
             "local: 100-0\n\ttarget n2\n\nlocal: 100-1\n\ttarget off\n\tdisable 1\n");
    config_health_write(&(struct config_health){.status = status, .tree = &tree, .now_s = 1000}, NULL, &out);
    config_tree_done(&tree);
    expect_part("\natoll_cluster_quorate{id=\"cluster\"} 0\n");
    expect_part("\natoll_backup_job_success{id=\"job/on\",node=\"n1\",type=\"vzdump\"} 0\n");
    expect_part("\natoll_backup_job_age_seconds{id=\"job/on\",node=\"n1\",type=\"vzdump\"} 60\n");
    expect_part("_lag_seconds{id=\"replication/100-0\",guest=\"qemu/100\",target=\"n2\"} 900\n");
    expect_part("_failures{id=\"replication/100-0\",guest=\"qemu/100\",target=\"n2\"} 2\n");
    assert_null(strstr(out.data, "off"));
    assert_null(strstr(out.data, "witness"));
}

static void a_guest_is_covered_if_an_enabled_job_selects_it(void **)
{
    static const struct {
        const char *options;
        int covered;
    } cases[] = {{"all 1", 1},     {"vmid 101,100", 1},       {"exclude 101", 1},      {"exclude 100", 0},
                 {"vmid 1000", 0}, {"all 1\n\tenabled 0", 0}, {"all 1\n\tnode n2", 0}, {"pool other", 0}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct config_tree tree;
        config_tree_init(&tree, 1);
        put_text(&tree, "jobs.cfg", atl_arena_format(&arena, "vzdump: job\n\t%s\n", cases[i].options));
        atl_buf_reset(&out);
        config_health_write(&(struct config_health){.status = status, .tree = &tree}, NULL, &out);
        config_tree_done(&tree);
        expect_part(atl_arena_format(&arena, "_backup_covered{id=\"qemu/100\"} %d\n", cases[i].covered));
    }
}

static void packets_end_with_whole_lines(void **)
{
    assert_int_equal(config_lines_packet_size("aa\nbb\ncc\n", 9, 9), 9);
    assert_int_equal(config_lines_packet_size("aa\nbb\ncc\n", 9, 8), 6);
    assert_int_equal(config_lines_packet_size("aa\nbb\ncc\n", 9, 1), 3);
}

static void the_history_gets_averages_and_no_usage_of_a_stopped_guest(void **)
{
    struct config_sample sample = guest_sample();
    config_history_write_line(&sample, &out);
    push_guest("running", 0.25);
    config_samples_accumulate(status);
    push_guest("running", 0.75);
    config_samples_accumulate(status);
    sample = guest_sample();
    config_sample_take_average(&sample);
    config_history_write_line(&sample, &out);
    push_guest("stopped", 0);
    sample = guest_sample();
    config_history_write_line(&sample, &out);
    assert_string_equal(out.data, "guest-100\n"
                                  "guest-100 +:0.5:U:0:4096:U:0:0:7:0:0:0:U:U:12.5:U:U:U\n"
                                  "guest-100 =:U:U:U:4096:U:0:0:U:U:U:U:U:U:U:U:U:U\n");
}

static void a_batch_cannot_name_other_files(void **)
{
    const char *const bad[] = {"", "tree.db", "guest-1/../x +:1", "guest-1 :1", "guest-1 +:1 2", "node-a +"};
    struct config_history_line line;
    for (size_t i = 0; i < ATL_COUNT(bad); i++)
        assert_false(config_history_parse_line(atl_arena_strdup(&arena, bad[i]), &line));
    assert_true(config_history_parse_line(atl_arena_strdup(&arena, "storage-n1@a =:1:U"), &line));
    assert_int_equal(line.kind, CONFIG_KIND_STORAGE);
    assert_string_equal(line.values, ":1:U");
}

static void rows_omit_unknown_figures_and_round_bytes(void **)
{
    const struct atl_message *table = &atl_msg_metrics_v1_StorageDataReply;
    char text[] = "60\n120:2199023255552.4:U\n";
    atl_json_encode(table, config_history_parse_rows(text, CONFIG_KIND_STORAGE, table, &arena), &out, NULL);
    assert_string_equal(out.data, "[{\"time\":60},{\"time\":120,\"total\":2199023255552}]");
}

static void recent_samples_are_bounded_and_filtered(void **)
{
    struct config_recent recent = {0};
    push_guest("running", 0.5);
    const struct config_sample sample = guest_sample();
    for (size_t i = 0; i <= CONFIG_RECENT_MAX; i++)
        config_recent_add(&recent, &sample, 10);
    assert_int_equal(recent.count, CONFIG_RECENT_MAX);
    config_recent_add(&recent, &sample, 10 + CONFIG_RECENT_S);
    assert_int_equal(recent.count, 1);
    const struct config_export source = {
        .status = status, .recent = &recent, .local_node = "n2", .now = 2000};
    auto request = pb_metrics_export_request();
    size_t current = config_export_build(&source, &request, &arena)->n_data;
    assert_true(current > 0);
    pb_metrics_export_request_set_history(&request, true);
    pb_metrics_export_request_set_node_list(&request, "n2,n1");
    assert_int_equal(config_export_build(&source, &request, &arena)->n_data, 2 * current);
    config_recent_forget(&recent, 100);
    assert_int_equal(config_export_build(&source, &request, &arena)->n_data, current);
    pb_metrics_export_request_set_node_list(&request, "n11");
    assert_int_equal(config_export_build(&source, &request, &arena)->n_data, 0);
    config_recent_done(&recent);
}

static void the_log_shows_start_and_end_of_the_owners_tasks(void **)
{
    Atoll__Store__V1__PushRequest push = new_push();
    auto task = pb_store_task_status();
    pb_store_task_status_set_upid(&task, "UPID:n1:00000001:00000002:00000010:qmstart:100:ann@pve:");
    pb_store_task_status_set_endtime(&task, 16);
    pb_store_task_status_set_status(&task, "no memory");
    pb_store_push_request_add_task(&push, &arena, NULL, &task);
    assert_true(config_status_push(status, "compute-agent", &push, 0));
    const Atoll__Metrics__V1__GetLogReply *log = config_cluster_log_build(status, "ann@pve", 9, &arena);
    assert_int_equal(log->n_entry, 2);
    assert_int_equal(log->entry[0]->pri, 3);
    assert_int_equal(log->entry[1]->pri, 6);
    assert_int_equal(config_cluster_log_build(status, NULL, 1, &arena)->n_entry, 1);
    assert_int_equal(config_cluster_log_build(status, "bob@pve", 9, &arena)->n_entry, 0);
}

static void unknown_servers_are_kept_but_not_used(void **)
{
    static const char text[] =
        "influxdb: one\n\tserver ::1\n\tport 8086\n\tinfluxdbproto https\n\tbucket a&b c\n"
        "\tapi-path-prefix /x/y/\n\nstatsd: two\n\tserver ::1\n\tport 1\n";
    struct atl_objects servers = {.collection = &config_metric_servers, .arena = &arena};
    assert_int_equal(atl_objects_read(&servers, text, sizeof text - 1, NULL), ATL_OK);
    assert_int_equal(servers.count, 2);
    assert_null(config_servers_at(&servers, 1));
    const char **arguments = config_server_arguments(config_servers_at(&servers, 0), &arena);
    assert_string_equal(arguments[6], "/x/y/api/v2/write?org=proxmox&bucket=a%26b%20c");
    assert_string_equal(arguments[7], "verify");
    atl_objects_remove(&servers, atl_objects_find(&servers, "one"));
    atl_objects_write(&servers, &out);
    expect_part("statsd: two\n");
}

#define METRICS(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        METRICS(numbers_have_no_exponent_and_six_decimals_at_most),
        METRICS(each_format_escapes_names),
        METRICS(health_tells_the_age_and_result_of_enabled_jobs),
        METRICS(a_guest_is_covered_if_an_enabled_job_selects_it),
        METRICS(packets_end_with_whole_lines),
        METRICS(the_history_gets_averages_and_no_usage_of_a_stopped_guest),
        METRICS(a_batch_cannot_name_other_files),
        METRICS(rows_omit_unknown_figures_and_round_bytes),
        METRICS(recent_samples_are_bounded_and_filtered),
        METRICS(the_log_shows_start_and_end_of_the_owners_tasks),
        METRICS(unknown_servers_are_kept_but_not_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
