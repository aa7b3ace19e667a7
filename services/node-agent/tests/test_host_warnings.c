/* When a warning begins, is announced and ends; the forecast of a storage; clocks; newer kernels. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "atoll/cluster/v1/warnings.msg.h"
#include "core/packages.h"
#include "core/sources.h"
#include "core/warnings.h"

enum { NOW = 1800000000, DAY_S = 86400 };

static struct atl_arena arena;

/* One round with at most one finding. Returns the first stored warning as letters: held, ended, unannounced.
 */
static const char *run_round(Atoll__Cluster__V1__WarningList **stored, int64_t now, const char *kind,
                             const char *severity, const char *unknown)
{
    struct node_findings findings = {.arena = &arena, .node = "n1", .now = now};
    if (kind != NULL)
        pb_cluster_warning_set_severity(node_add_finding(&findings, kind, NULL, "text", "remedy"), severity);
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

static void a_warning_is_announced_when_it_begins_gets_worse_and_ends(void **state)
{
    (void)state;
    Atoll__Cluster__V1__WarningList *stored = pb_cluster_warning_list_new(&arena);
    assert_string_equal(run_round(&stored, NOW, "disk", "warning", NULL), "u");
    assert_string_equal(run_round(&stored, NOW + 1, "disk", "warning", NULL), "");
    assert_string_equal(run_round(&stored, NOW + 2, NULL, NULL, "disk/n1"), "");
    assert_string_equal(run_round(&stored, NOW + 3, "disk", "error", NULL), "u");
    assert_string_equal(run_round(&stored, NOW + 4, NULL, NULL, "backup"), "eu");
    assert_string_equal(run_round(&stored, NOW + 5, NULL, NULL, NULL), "none");
}

static void a_clock_gets_ten_minutes_to_settle(void **state)
{
    (void)state;
    Atoll__Cluster__V1__WarningList *stored = pb_cluster_warning_list_new(&arena);
    assert_string_equal(run_round(&stored, NOW, "clock", "warning", NULL), "h");
    assert_string_equal(run_round(&stored, NOW + 300, NULL, NULL, NULL), "none");
    assert_string_equal(run_round(&stored, NOW + 600, "clock", "warning", NULL), "h");
    assert_string_equal(run_round(&stored, NOW + 1200, "clock", "warning", NULL), "u");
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

static void a_forecast_needs_three_days_of_growth(void **state)
{
    (void)state;
    assert_string_equal(forecast(3, 100, 450), "S will be full within 5 days at its present growth.");
    assert_string_equal(forecast(2, 100, 450), "");
    assert_string_equal(forecast(9, 100, 750), "");
    assert_string_equal(forecast(5, -100, 100), "");
    assert_string_equal(forecast(0, 0, 10), "S is 99% full.");
}

static void the_clock_that_differs_from_most_is_named(void **state)
{
    (void)state;
    struct node_findings findings = {.arena = &arena};
    node_judge_clocks(&findings, (const struct node_clock[]){{"n1", 0}, {"n2", 3000}, {"n3", 3200}}, 3);
    assert_int_equal(findings.count, 1);
    assert_string_equal(findings.items[0]->text, "The clock of node n1 is 3.0 s behind that of node n2.");
}

static void only_a_newer_kernel_of_the_same_flavour_needs_a_restart(void **state)
{
    (void)state;
    const Atoll__Node__V1__PackageList *list =
        node_parse_installed("linux-image-6.1.0-10-amd64\t1\ta\tinstalled\tk\to\tL\n"
                             "linux-image-6.1.0-11-rt-amd64\t1\ta\tinstalled\tk\to\tL\n"
                             "linux-image-6.1.0-12-amd64\t1\ta\tconfig-files\tk\to\tL\n",
                             &arena);
    assert_string_equal(node_find_newer_kernel(list, "6.1.0-9-amd64"), "6.1.0-10-amd64");
    assert_null(node_find_newer_kernel(list, "6.1.0-10-amd64"));
}

static void a_repository_of_proxmox_is_known_on_a_mirror_too(void **state)
{
    (void)state;
    struct node_sources sources;
    assert_int_equal(node_parse_sources("deb http://download.proxmox.com/debian/ceph-squid trixie test\n"
                                        "deb http://mirror.invalid/x bookworm pve-no-subscription\n"
                                        "deb http://mirror.invalid/debian bookworm main test\n",
                                        false, &arena, &sources, NULL),
                     ATL_OK);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(node_is_proxmox_source(sources.entries[i].repository), i < 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_warning_is_announced_when_it_begins_gets_worse_and_ends),
        cmocka_unit_test(a_clock_gets_ten_minutes_to_settle),
        cmocka_unit_test(a_forecast_needs_three_days_of_growth),
        cmocka_unit_test(the_clock_that_differs_from_most_is_named),
        cmocka_unit_test(a_repository_of_proxmox_is_known_on_a_mirror_too),
        cmocka_unit_test(only_a_newer_kernel_of_the_same_flavour_needs_a_restart),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    atl_arena_done(&arena);
    return failed;
}
