/* Container configurations compiled against recorded files, for both versions of cgroups. */
#include "atl_test.h"

#include <dirent.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "core/ct/config.h"
#include "core/ct/doc.h"
#include "core/ct/nesting.h"
#include "core/ct/volume.h"

static const char folder[] = "tests/scenario/lxc";

static void compile_to_text(const char *name, const struct compute_ct_doc *doc, unsigned int version,
                            struct atl_buf *out)
{
    static const uint32_t load[4] = {3, 1, 2, 1};
    uint32_t cpus[4];
    struct compute_ct_plan plan;
    struct atl_error error = {0};
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(doc, &raw);
    const Atoll__Lxc__V1__Config *config = doc->now->config;
    struct compute_ct_host_info host_info = {.vmid = 101,
                                             .cgroup_version = version,
                                             .cgroup_base = "atoll",
                                             .run_dir = "/run/atoll/lxc/101",
                                             .map_first = 100000,
                                             .map_count = 65536,
                                             .host_cpus = 4,
                                             .swap_accounting = strncmp(name, "noswapacct", 10) != 0};
    if (strncmp(name, "apparmor", 8) == 0)
        host_info.apparmor = "generated";
    host_info.cpu_count =
        compute_ct_choose_cpus(config->has_cores ? (uint32_t)config->cores : 0, load, 4, cpus);
    host_info.cpus = cpus;
    enum atl_code code = compute_ct_compile(config, raw, raw_count, &host_info, doc->arena, &plan, &error);
    if (code != ATL_OK) {
        atl_buf_printf(out, "error %s %s: %s\n", atl_code_to_text(code), error.field, error.text);
        return;
    }
    compute_ct_plan_text(&plan, out);
    for (size_t i = 0; i < plan.mount_count; i++)
        atl_buf_printf(out, "# mount %s %s at %s%s%s%s%s\n", plan.mounts[i].slot, plan.mounts[i].volume,
                       plan.mounts[i].target, plan.mounts[i].bind ? " bind" : "",
                       plan.mounts[i].ro ? " ro" : "", plan.mounts[i].options != NULL ? " " : "",
                       plan.mounts[i].options != NULL ? plan.mounts[i].options : "");
    for (size_t i = 0; i < plan.mount_count; i++)
        if (plan.mounts[i].uid_map != NULL)
            atl_buf_printf(out, "# uid_map of %s\n%s# gid_map\n%s", plan.mounts[i].slot,
                           plan.mounts[i].uid_map, plan.mounts[i].gid_map);
    for (size_t i = 0; i < plan.argument_count; i++)
        atl_buf_printf(out, "# argument %s\n", plan.arguments[i]);
    for (size_t i = 0; i < plan.dhcp6_count; i++)
        atl_buf_printf(out, "# DHCPv6 client on %s\n", plan.dhcp6[i]);
    if (strstr(plan.seccomp, "keyctl") == NULL)
        atl_buf_text(out, "# seccomp lets keyctl pass\n");
}

static int order(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void every_case_compiles_as_recorded(void **)
{
    char path[4096];
    char *names[128];
    size_t count = 0;
    const char *top = getenv("ATL_SOURCE_DIR");
    (void)snprintf(path, sizeof path, "%s/%s", top != NULL ? top : ".", folder);
    DIR *dir = opendir(path);
    assert_non_null(dir);
    for (struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        char *end = strrchr(entry->d_name, '.');
        if (end != NULL && strcmp(end, ".conf") == 0 && count < ATL_COUNT(names))
            names[count++] = atl_strndup(entry->d_name, (size_t)(end - entry->d_name));
    }
    assert_int_equal(closedir(dir), 0);
    qsort(names, count, sizeof names[0], order);
    assert_in_range(count, 30, ATL_COUNT(names) - 1);
    for (size_t i = 0; i < count; i++) {
        struct atl_arena arena = {0};
        struct atl_buf text = {0};
        struct atl_buf out = {0};
        struct compute_ct_doc doc;
        struct atl_error error = {0};
        (void)snprintf(path, sizeof path, "%s/%s/%s.conf", top != NULL ? top : ".", folder, names[i]);
        assert_true(atl_test_read(path, &text));
        assert_atl_ok(compute_ct_doc_read(text.data, text.length, &arena, &doc, &error), &error);
        atl_buf_text(&out, "# cgroup v1\n");
        compile_to_text(names[i], &doc, 1, &out);
        atl_buf_text(&out, "\n# cgroup v2\n");
        compile_to_text(names[i], &doc, 2, &out);
        (void)snprintf(path, sizeof path, "%s/%s.lxc", folder, names[i]);
        atl_test_golden(path, out.data);
        atl_buf_done(&out);
        atl_buf_done(&text);
        atl_arena_done(&arena);
        free(names[i]);
    }
}

static void cpus_with_the_least_load_are_chosen(void **)
{
    static const uint32_t load[4] = {3, 1, 2, 1};
    uint32_t cpus[4];
    assert_int_equal(compute_ct_choose_cpus(2, load, 4, cpus), 2);
    assert_int_equal(cpus[0], 1);
    assert_int_equal(cpus[1], 3);
    assert_int_equal(compute_ct_choose_cpus(4, load, 4, cpus), 0);
    assert_int_equal(compute_ct_choose_cpus(0, load, 4, cpus), 0);
    assert_int_equal(compute_ct_choose_cpus(3, load, 4, cpus), 3);
    assert_int_equal(cpus[2], 3);
}

static void volume_values_are_classified(void **)
{
    assert_int_equal(compute_ct_volume_kind("local:8"), COMPUTE_CT_VOLUME_NEW);
    assert_int_equal(compute_ct_volume_kind("local:0.5"), COMPUTE_CT_VOLUME_NEW);
    assert_int_equal(compute_ct_volume_kind("local:8G"), COMPUTE_CT_VOLUME_EXISTING);
    assert_int_equal(compute_ct_volume_kind("local:101/vm-101-disk-0.raw"), COMPUTE_CT_VOLUME_EXISTING);
    assert_int_equal(compute_ct_volume_kind("/srv"), COMPUTE_CT_HOST_PATH);
    assert_int_equal(compute_ct_volume_kind("local"), COMPUTE_CT_VOLUME_BAD);
    assert_int_equal(compute_ct_volume_kind(":8"), COMPUTE_CT_VOLUME_BAD);
    struct atl_arena arena = {0};
    struct atl_error error = {0};
    const char *store = NULL;
    uint64_t bytes = 0;
    assert_atl_ok(compute_ct_volume_new("local:0.5", "rootfs", &arena, &store, &bytes, &error), &error);
    assert_string_equal(store, "local");
    assert_int_equal(bytes, 512ULL << 20);
    assert_int_equal(compute_ct_volume_new("local:99999999", "mp0", &arena, &store, &bytes, &error),
                     ATL_E_INVALID);
    assert_string_equal(error.field, "mp0");
    assert_true(compute_ct_volume_owned("local:101/vm-101-disk-0.raw", 101));
    assert_true(compute_ct_volume_owned("lvm:vm-101-disk-0", 101));
    assert_true(compute_ct_volume_owned("local:101/subvol-101-disk-0.subvol", 101));
    assert_false(compute_ct_volume_owned("local:102/vm-102-disk-0.raw", 101));
    assert_false(compute_ct_volume_owned("local:vm-1015-disk-0.raw", 101));
    atl_arena_done(&arena);
}

static void sizes_are_read_and_written(void **)
{
    struct atl_arena arena = {0};
    struct atl_error error = {0};
    uint64_t bytes = 0;
    assert_int_equal(compute_ct_size_bytes("8G"), 8ULL << 30);
    assert_int_equal(compute_ct_size_bytes("1.5G"), 1536ULL << 20);
    assert_int_equal(compute_ct_size_bytes("512"), 512);
    assert_int_equal(compute_ct_size_bytes("8GB"), 0);
    assert_int_equal(compute_ct_size_bytes("-8G"), 0);
    assert_string_equal(compute_ct_size_text(8ULL << 30, &arena), "8G");
    assert_string_equal(compute_ct_size_text(1536ULL << 20, &arena), "1536M");
    assert_string_equal(compute_ct_size_text(0, &arena), "0T");
    assert_atl_ok(compute_ct_resize_bytes("+2G", 8ULL << 30, &bytes, &error), &error);
    assert_int_equal(bytes, 10ULL << 30);
    assert_atl_ok(compute_ct_resize_bytes("10G", 8ULL << 30, &bytes, &error), &error);
    assert_int_equal(bytes, 10ULL << 30);
    assert_int_equal(compute_ct_resize_bytes("4G", 8ULL << 30, &bytes, &error), ATL_E_STATE);
    assert_string_equal(error.text, "unable to shrink disk size: the volume has 8G; if the configuration "
                                    "says otherwise, run 'pct rescan'");
    assert_int_equal(compute_ct_resize_bytes("+200000T", 8ULL << 30, &bytes, &error), ATL_E_INVALID);
    atl_arena_done(&arena);
}

static void paths_that_leave_the_root_are_seen(void **)
{
    assert_true(compute_ct_path_is_clean("/"));
    assert_true(compute_ct_path_is_clean("/srv/a b/..c"));
    assert_false(compute_ct_path_is_clean("srv"));
    assert_false(compute_ct_path_is_clean("/srv/../etc"));
    assert_false(compute_ct_path_is_clean("/srv/."));
    assert_false(compute_ct_path_is_clean("/srv//x"));
    assert_false(compute_ct_path_is_clean("/srv/"));
    assert_false(compute_ct_path_is_clean("/a\nb"));
}

static void mac_addresses_are_single_and_keep_the_prefix(void **)
{
    static const uint8_t random[6] = {0xff, 0xff, 0xff, 0x01, 0x02, 0xfe};
    char mac[COMPUTE_MAC_TEXT];
    compute_mac_text(NULL, random, mac);
    assert_string_equal(mac, "BC:24:11:01:02:FE");
    compute_mac_text("02:ab", random, mac);
    assert_string_equal(mac, "02:AB:FF:01:02:FE");
    compute_mac_text("03", random, mac);
    assert_string_equal(mac, "02:FF:FF:01:02:FE");
}

static void nesting_warns_of_an_lxc_that_stops_docker(void **)
{
    static const struct {
        const char *version;
        bool warns;
    } cases[] = {{"1:5.0.2-1+deb12u4", true},  {"1:6.0.4-4", true},           {"1:6.0.4-4+deb13u3", true},
                 {"1:6.0.4-4+deb13u4", false}, {"1:6.0.4-4+deb13u10", false}, {"1:7.0.0-1", false}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *status = atl_arena_format(
            &arena, "Package: a\nVersion: 9\n\nPackage: liblxc-common\nSource: lxc\nVersion: %s\n\n",
            cases[i].version);
        assert_int_equal(compute_ct_nesting_warning(status, &arena) != NULL, cases[i].warns);
    }
    assert_non_null(compute_ct_nesting_warning("Package: liblxc-common\n\nPackage: z\nVersion: 9\n", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_case_compiles_as_recorded),
        cmocka_unit_test(cpus_with_the_least_load_are_chosen),
        cmocka_unit_test(volume_values_are_classified),
        cmocka_unit_test(nesting_warns_of_an_lxc_that_stops_docker),
        cmocka_unit_test(sizes_are_read_and_written),
        cmocka_unit_test(paths_that_leave_the_root_are_seen),
        cmocka_unit_test(mac_addresses_are_single_and_keep_the_prefix),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
