/* The decisions about Kubernetes clusters. */
#include "atl_test.h"
#include "atoll/qemu/v1/qemu.atl.h"

#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "core/kubernetes/kubernetes.h"

#define CONTROL(name, ready, etcd) "node," name "," ready ",v1.34.3,10.0.0.9,n1\netcd," name "," etcd "\n"
#define GOOD(name)                 CONTROL(name, "True", "True")
#define WORKER                     "node,w,True,v1.33.4,10.0.0.10,n2\n"
#define DEAD_WORKER                GOOD("a") GOOD("b") GOOD("c") "node,w,Unknown,v1.33.4,10.0.0.10,n2\n"

static struct atl_arena arena;
static struct fleet_kube_node nodes[4];
static struct fleet_kube_census census;
static Atoll__Kubernetes__V1__Health *health;

static int begin(void **)
{
    static const char *const names[] = {"a", "b", "c", "w"};
    for (size_t i = 0; i < ATL_COUNT(nodes); i++)
        nodes[i] = (struct fleet_kube_node){names[i], 1, i < 3, true};
    census = (struct fleet_kube_census){nodes, ATL_COUNT(nodes), 1000};
    health = pb_kubernetes_health_new(&arena);
    return 0;
}

static const char *dead_after(int64_t seconds, const char *report)
{
    census.now += seconds;
    health = fleet_kube_read_health(report, &census, health, &arena);
    return fleet_kube_find_dead(health, &census, 10);
}

static void a_worker_is_dead_after_ten_minutes(void **)
{
    assert_null(dead_after(0, DEAD_WORKER));
    assert_null(dead_after(599, DEAD_WORKER));
    assert_string_equal(dead_after(1, DEAD_WORKER), "w");
    assert_string_equal(health->nodes[3]->version, "1.33.4");
    assert_string_equal(health->nodes[3]->zone, "n2");
    assert_null(fleet_kube_find_dead(health, &census, 0));
    nodes[3].joined++;
    assert_null(dead_after(1, DEAD_WORKER));
}

static void a_silent_host_or_cluster_restarts_the_count(void **)
{
    assert_null(dead_after(0, DEAD_WORKER));
    assert_null(dead_after(600, ""));
    assert_null(dead_after(600, DEAD_WORKER));
    nodes[3].is_watched = false;
    assert_null(dead_after(600, DEAD_WORKER));
    nodes[3].is_watched = true;
    assert_null(dead_after(600, DEAD_WORKER));
    assert_string_equal(dead_after(600, DEAD_WORKER), "w");
}

static void a_cluster_without_a_pod_network_keeps_its_nodes(void **)
{
    for (int i = 0; i < 3; i++)
        assert_null(dead_after(600, CONTROL("a", "False", "True") CONTROL("b", "False", "True")
                                        CONTROL("c", "False", "True")));
}

static void a_control_node_goes_only_if_the_others_are_a_quorum(void **)
{
    for (int i = 0; i < 3; i++)
        assert_null(
            dead_after(600, GOOD("a") CONTROL("b", "Unknown", "True") CONTROL("c", "True", "") WORKER));
    assert_null(dead_after(1, GOOD("a") CONTROL("b", "Unknown", "") GOOD("c") "etcd,,\n" WORKER));
    assert_string_equal(dead_after(1, GOOD("a") CONTROL("b", "Unknown", "") GOOD("c") WORKER), "b");
}

static void an_upgrade_goes_forward_by_at_most_one_minor_version(void **)
{
    auto offered = pb_kubernetes_version_list();
    static const char *const versions[] = {"1.35.0", "1.34.10", "1.33.4"};
    for (size_t i = 0; i < ATL_COUNT(versions); i++) {
        pb_kubernetes_version_list_add_entry(&offered, &arena, NULL, pb_kubernetes_version_new(&arena));
        pb_kubernetes_version_set_version(offered.entry[i], versions[i]);
    }
    assert_string_equal(fleet_kube_next_version(&offered, "1.33.1"), "1.34.10");
    assert_null(fleet_kube_next_version(&offered, "1.35.0"));
    assert_null(fleet_kube_next_version(&offered, "1.31.0"));
    assert_int_equal(fleet_kube_check_upgrade("1.34.9", "1.34.10", NULL), ATL_OK);
    assert_ptr_equal(fleet_kube_find_release(&offered, "1.34.2"), offered.entry[1]);
    assert_null(fleet_kube_find_release(&offered, "1.3.4"));
}

static void texts_cannot_leave_their_quotes_or_their_line(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf script = {0};
    fleet_kube_add_variable(&script, "PERSON", "o'hara$HOME");
    assert_string_equal(script.data, "PERSON='o'\\''hara$HOME'\n");
    assert_string_equal(fleet_kube_last_lines("one\ntwo\n\nth\033ree\n", 12, &arena), "two | th ree");
    assert_string_equal(fleet_kube_last_lines("connection was refused", 14, &arena), "was refused");
}

static void only_the_volumes_of_other_ids_are_foreign(void **)
{
    const struct atl_param drives[] = {{"scsi0", "a:900/base-900-disk-0.raw/100/vm-100-disk-0.qcow2"},
                                       {"scsi1", "none,media=cdrom"},
                                       {"scsi2", "vm-100-a:vm-1000-disk-0"},
                                       {"scsi30", "a:9999/vm-9999-pvc-1.raw,serial=a/b"}};
    ProtobufCMessage *config = NULL;
    assert_int_equal(
        atl_params_decode(&atl_msg_qemu_v1_Config, drives, ATL_COUNT(drives), &arena, &config, NULL), ATL_OK);
    assert_string_equal(fleet_kube_foreign_drives((const void *)config, 100, &arena), "scsi2,scsi30");
}

static Atoll__Kubernetes__V1__Version *make_release(const char *version, const char *end)
{
    auto release = pb_kubernetes_version_new(&arena);
    pb_kubernetes_version_set_version(release, version);
    pb_kubernetes_version_set_end_of_life(release, end);
    release->mirrors = pb_kubernetes_mirrors_new(&arena);
    return release;
}

static void an_own_version_replaces_its_series_and_has_an_end(void **)
{
    Atoll__Kubernetes__V1__Version *releases[] = {make_release("1.35.9", "2027-02-28"),
                                                  make_release("1.34.3", "2026-10-27"),
                                                  make_release("1.34.1", NULL), make_release("1.40.0", NULL)};
    pb_kubernetes_mirrors_set_containerd(releases[0]->mirrors, "two");
    const Atoll__Kubernetes__V1__VersionList built_in = {.n_entry = 2, .entry = releases};
    const Atoll__Kubernetes__V1__VersionList own = {.n_entry = 2, .entry = releases + 2};
    const Atoll__Kubernetes__V1__VersionList *list =
        fleet_kube_merge_versions(&built_in, &own, "2027-02-28", &arena);
    const char *found = "";
    for (size_t i = 0; i < list->n_entry; i++)
        found = atl_arena_format(&arena, "%s%s %d %s, ", found, list->entry[i]->version,
                                 list->entry[i]->supported, list->entry[i]->mirrors->containerd ?: "one");
    assert_string_equal(found, "1.40.0 1 two, 1.35.9 1 two, 1.34.1 0 one, ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_own_version_replaces_its_series_and_has_an_end),
        cmocka_unit_test_setup(a_worker_is_dead_after_ten_minutes, begin),
        cmocka_unit_test_setup(a_silent_host_or_cluster_restarts_the_count, begin),
        cmocka_unit_test_setup(a_cluster_without_a_pod_network_keeps_its_nodes, begin),
        cmocka_unit_test_setup(a_control_node_goes_only_if_the_others_are_a_quorum, begin),
        cmocka_unit_test_setup(an_upgrade_goes_forward_by_at_most_one_minor_version, begin),
        cmocka_unit_test_setup(texts_cannot_leave_their_quotes_or_their_line, begin),
        cmocka_unit_test_setup(only_the_volumes_of_other_ids_are_foreign, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
