/* When a warning begins, is announced and ends; the forecast of a storage; clocks; newer kernels. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "atoll/cluster/v1/warnings.msg.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "core/host_name.h"
#include "core/limits.h"
#include "core/packages.h"
#include "core/sources.h"
#include "core/stores.h"
#include "core/warnings.h"

constexpr int NOW = 1800000000;
constexpr int DAY_S = 86400;

static struct atl_arena arena;

/* One round with at most one finding. Returns the first stored warning as letters: held, ended, unannounced.
 */
static const char *run_round(Atoll__Cluster__V1__WarningList **stored, int64_t now,
                             const struct node_check *check, const char *severity, const char *unknown)
{
    struct node_findings findings = {.arena = &arena, .node = "n1", .now = now};
    if (check != NULL)
        node_add_finding(&findings,
                         &(struct node_finding){.check = check, .is_error = strcmp(severity, "error") == 0});
    if (unknown != NULL)
        atl_list_add(&findings.unknown, unknown, &arena);
    *stored = node_merge_warnings(*stored, &findings);
    if ((*stored)->n_entry == 0)
        return "none";
    Atoll__Cluster__V1__Warning *warning = (*stored)->entry[0];
    const char *letters = atl_arena_format(&arena, "%s%s%s", warning->held ? "h" : "",
                                           warning->ended ? "e" : "", warning->unannounced ? "u" : "");
    warning->unannounced = false;
    return letters;
}

static void a_warning_is_announced_when_it_begins_gets_worse_and_ends(void **)
{
    auto stored = pb_cluster_warning_list_new(&arena);
    assert_string_equal(run_round(&stored, NOW, &node_disk_failing, "warning", NULL), "u");
    assert_string_equal(run_round(&stored, NOW + 1, &node_disk_failing, "warning", NULL), "");
    assert_string_equal(run_round(&stored, NOW + 2, NULL, NULL, "disk/n1"), "");
    assert_string_equal(run_round(&stored, NOW + 3, &node_disk_failing, "error", NULL), "u");
    assert_string_equal(run_round(&stored, NOW + 4, NULL, NULL, "backup"), "eu");
    assert_string_equal(run_round(&stored, NOW + 5, NULL, NULL, NULL), "none");
}

static void a_clock_gets_ten_minutes_to_settle(void **)
{
    auto stored = pb_cluster_warning_list_new(&arena);
    assert_string_equal(run_round(&stored, NOW, &node_clock_unsynchronized, "warning", NULL), "h");
    assert_string_equal(run_round(&stored, NOW + 300, NULL, NULL, NULL), "none");
    assert_string_equal(run_round(&stored, NOW + 600, &node_clock_unsynchronized, "warning", NULL), "h");
    assert_string_equal(run_round(&stored, NOW + 1200, &node_clock_unsynchronized, "warning", NULL), "u");
}

static const char *forecast(int days, int64_t daily_growth, int64_t free)
{
    struct node_findings findings = {.arena = &arena, .now = NOW};
    struct node_space space = {.subject = "s", .label = "S", .free = free, .history = ""};
    for (int day = days; day >= 0; day--) {
        space.used = 1000 - day * daily_growth;
        space.history = node_add_sample(space.history, NOW - day * DAY_S, space.used, &arena);
    }
    node_judge_space(&findings, &space);
    return findings.count > 0 ? findings.items[0]->text : "";
}

static void a_forecast_needs_three_days_of_growth(void **)
{
    assert_string_equal(forecast(3, 100, 450), "S will be full within 5 days at its present growth.");
    assert_string_equal(forecast(2, 100, 450), "");
    assert_string_equal(forecast(9, 100, 750), "");
    assert_string_equal(forecast(5, -100, 200), "");
    assert_string_equal(forecast(0, 0, 10), "S is 99% full.");
}

static void storages_and_memory_are_full_from_their_thresholds(void **)
{
    struct node_findings findings = {.arena = &arena, .node = "n1", .now = NOW};
    for (int64_t used = 89; used <= 95; used += used == 90 ? 5 : 1)
        node_judge_space(&findings, &(struct node_space){"s", "{node}", used, 100 - used, "", NULL});
    node_judge_memory(&findings, 89, 100);
    node_judge_memory(&findings, 0, 0);
    node_judge_memory(&findings, 90, 100);

    assert_int_equal(findings.count, 3);
    assert_string_equal(findings.items[0]->text, "{node} is 90% full."); /* a word is not a placeholder */
    assert_string_equal(findings.items[0]->severity, "warning");
    assert_string_equal(findings.items[1]->severity, "error");
    assert_string_equal(findings.items[2]->id, "memory/n1");
    assert_string_equal(findings.items[2]->text, "The memory of node n1 is 90% full.");
}

static void a_certificate_gets_the_remedy_of_its_origin(void **)
{
    struct node_findings findings = {.arena = &arena, .node = "n1", .now = NOW};
    node_judge_certificate(&findings, 0, NOW + 30 * DAY_S, "acme");
    node_judge_certificate(&findings, 0, NOW + 3 * DAY_S, "acme");
    node_judge_certificate(&findings, 0, NOW + DAY_S, "custom");

    assert_int_equal(findings.count, 2);
    assert_string_equal(findings.items[0]->severity, "warning");
    assert_non_null(strstr(findings.items[0]->remedy, "renew"));
    assert_string_equal(findings.items[1]->severity, "error");
    assert_non_null(strstr(findings.items[1]->remedy, "Upload"));
}

static void the_clock_that_differs_from_most_is_named(void **)
{
    struct node_findings findings = {.arena = &arena};
    node_judge_clocks(&findings, (const struct node_clock[]){{"n1", 0}, {"n2", 3000}, {"n3", 3200}}, 3);
    assert_int_equal(findings.count, 1);
    assert_string_equal(findings.items[0]->text, "The clock of node n1 is 3.0 s behind that of node n2.");
}

static void only_a_newer_kernel_of_the_same_flavour_needs_a_restart(void **)
{
    const Atoll__Node__V1__PackageList *list =
        node_parse_installed("linux-image-6.1.0-10-amd64\t1\ta\tinstalled\tk\to\tL\n"
                             "linux-image-6.1.0-11-rt-amd64\t1\ta\tinstalled\tk\to\tL\n"
                             "linux-image-6.1.0-12-amd64\t1\ta\tconfig-files\tk\to\tL\n",
                             &arena);
    assert_string_equal(node_find_newer_kernel(list, "6.1.0-9-amd64"), "6.1.0-10-amd64");
    assert_null(node_find_newer_kernel(list, "6.1.0-10-amd64"));
}

static void a_repository_of_proxmox_is_known_on_a_mirror_too(void **)
{
    struct node_sources sources;
    assert_int_equal(node_parse_sources("deb http://download.proxmox.com/debian/ceph-squid trixie test\n"
                                        "deb http://mirror.invalid/x bookworm pve-no-subscription\n"
                                        "deb http://mirror.invalid/debian bookworm main test\n",
                                        false, &arena, &sources, NULL),
                     ATL_OK);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(node_is_proxmox_source(sources.entries[i].repository), i < 2);
}

static const char *list_codes(const struct node_findings *findings)
{
    struct atl_list codes = {0};
    for (size_t i = 0; i < findings->count; i++)
        atl_list_add(&codes, findings->items[i]->code, &arena);
    return codes.count > 0 ? atl_list_to_text(&codes, &arena) : "";
}

static const char *judge_hourly_sync(const char *status, const char *failure, int64_t age_s)
{
    struct node_findings findings = {.arena = &arena, .node = "n1", .now = NOW};
    auto sync = pb_datastore_sync();
    sync.settings = pb_datastore_sync_settings_new(&arena);
    pb_datastore_sync_settings_set_schedule(sync.settings, "hourly");
    pb_datastore_sync_set_id(&sync, "out");
    pb_datastore_sync_set_last_status(&sync, status);
    pb_datastore_sync_set_last_failure(&sync, failure);
    pb_datastore_sync_set_last_time(&sync, NOW - age_s);
    node_judge_sync(&findings, "store", &sync, NULL);
    return list_codes(&findings);
}

static void a_sync_is_judged_by_its_last_result_and_its_next_time(void **)
{
    assert_string_equal(judge_hourly_sync("OK", NULL, 0), "");
    assert_string_equal(judge_hourly_sync("running", NULL, 3600), "");
    assert_string_equal(judge_hourly_sync("running", NULL, 3601), "store-job-overdue-sync");
    assert_string_equal(judge_hourly_sync("running", "no route", 0), "store-job-failed-sync");
    assert_string_equal(judge_hourly_sync("interrupted", NULL, 0), "store-job-failed-sync");
    assert_string_equal(judge_hourly_sync("WARNINGS: 2", NULL, 0), "store-job-incomplete-sync");
}

static void the_use_of_limits_is_read_from_proc(void **)
{
    static const char keys[] = "    0:   900 899/899 893/1000000 40000/25000000\n100000:     5 4/4 7/200 "
                               "61/20000\n 1000:     2 2/2 3/200 90/20000\n";
    assert_int_equal(node_use_of_keys(keys), 7);
    assert_int_equal(node_use_of_key_bytes(keys), 90);
    assert_int_equal(node_use_of_keys("5: 1\n6: 1 1/1 1/2 1/2\n"), -1);
    assert_int_equal(node_use_of_neighbours("entries  allocs\n000003e8 00000001\n000003e8 00000002\n"), 1000);
    assert_int_equal(node_use_of_tasks("4.58 2.37 1.00 8/173 30710\n"), 173);
    assert_int_equal(node_use_of_neighbours(""), -1);
    assert_int_equal(node_use_of_number(""), -1);
}

static const char *judge_hosts(const char *hosts)
{
    struct node_findings findings = {.arena = &arena, .node = "n1", .now = NOW};
    node_judge_host_name(&findings, &(struct node_host_names){.name = "n1",
                                                              .addresses = atl_list_from_text(
                                                                  "127.0.0.1 192.0.2.1 2001:db8::1", &arena),
                                                              .hosts = hosts,
                                                              .mailname = ""});
    return list_codes(&findings);
}

static void hosts_may_omit_the_host_but_not_misplace_it(void **)
{
    assert_string_equal(judge_hosts("127.0.0.1 localhost\n192.0.2.2 n2 # n1\n"), "");
    assert_string_equal(judge_hosts("2001:DB8:0::1 N1.example.org\n198.51.100.1 n1\n192.0.2.1 www\n"), "");
    assert_string_equal(judge_hosts("127.0.1.1 n1\n192.0.2.2 n1.example.org\n"), "hosts-old-address");
    assert_string_equal(judge_hosts("192.0.2.1 old\n"), "hosts-old-name");
    assert_string_equal(judge_hosts("127.0.1.1 old\r\n"), "hosts-old-name");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_warning_is_announced_when_it_begins_gets_worse_and_ends),
        cmocka_unit_test(a_clock_gets_ten_minutes_to_settle),
        cmocka_unit_test(a_forecast_needs_three_days_of_growth),
        cmocka_unit_test(storages_and_memory_are_full_from_their_thresholds),
        cmocka_unit_test(a_certificate_gets_the_remedy_of_its_origin),
        cmocka_unit_test(the_clock_that_differs_from_most_is_named),
        cmocka_unit_test(a_repository_of_proxmox_is_known_on_a_mirror_too),
        cmocka_unit_test(a_sync_is_judged_by_its_last_result_and_its_next_time),
        cmocka_unit_test(the_use_of_limits_is_read_from_proc),
        cmocka_unit_test(hosts_may_omit_the_host_but_not_misplace_it),
        cmocka_unit_test(only_a_newer_kernel_of_the_same_flavour_needs_a_restart),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    atl_arena_done(&arena);
    return failed;
}
