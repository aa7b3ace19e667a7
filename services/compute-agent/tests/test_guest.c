/* The paths of guests, and the error texts that clients match. */
#include "atl_test.h"

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/guest/guest.h"
#include "core/guest/needs.h"

static void each_kind_has_its_folder(void **)
{
    char path[COMPUTE_GUEST_PATH_MAX];
    compute_guest_path(compute_guest_kind_from_text("qemu"), "n1", 100, path);
    assert_string_equal(path, "nodes/n1/qemu-server/100.conf");
    compute_guest_folder(compute_guest_kind_from_text("lxc"), "n1", path);
    assert_string_equal(path, "nodes/n1/lxc/");
}

static void only_guest_files_have_an_id(void **)
{
    static const char *const others[] = {"", "lxc/", "lxc/99.conf", "lxc/1000000000.conf",
                                         "lxc/100.conf.tmp"};
    assert_int_equal(compute_guest_vmid_from_path("nodes/n1/lxc/100.conf"), 100);
    assert_int_equal(compute_guest_vmid_from_path("nodes/n1/lxc/999999999.conf"), 999999999);
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        assert_int_equal(compute_guest_vmid_from_path(others[i]), 0);
}

static void both_kinds_report_a_lock_with_one_code(void **)
{
    struct atl_error error = {0};
    assert_int_equal(compute_guest_check_unlocked(&compute_vm_kind, NULL, &error), ATL_OK);
    assert_int_equal(compute_guest_check_unlocked(&compute_vm_kind, "migrate", &error), ATL_E_STATE);
    assert_string_equal(error.text, "VM is locked (migrate)");
    assert_int_equal(error.reason, ATL_REASON_GUEST_MIGRATES);
    assert_int_equal(compute_guest_check_unlocked(&compute_ct_kind, "backup", &error), ATL_E_STATE);
    assert_string_equal(error.text, "CT is locked (backup)");
}

static void a_used_id_has_the_text_that_clients_know(void **)
{
    struct atl_error error = {0};
    assert_int_equal(compute_guest_fail_exists(&compute_vm_kind, "pve", 100, NULL, &error), ATL_E_EXISTS);
    assert_string_equal(error.text, "unable to create VM 100 - VM 100 already exists on node 'pve'");
    assert_int_equal(compute_guest_fail_exists(&compute_ct_kind, "pve", 100, NULL, &error), ATL_E_EXISTS);
    assert_string_equal(error.text, "CT 100 already exists on node 'pve'");
}

static void only_a_tag_that_changes_needs_an_administrator(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto before = pb_qemu_config();
    auto after = pb_qemu_config();
    const struct compute_difference difference = {
        .kind = &compute_vm_kind,
        .before = &before.base,
        .after = &after.base,
        .tag_policy = {.access = ATL_TAGS_EXISTING, .registered = "boss"},
        .existing_tags = "seen;boss;"};
    pb_qemu_config_set_tags(&before, "boss;own");
    pb_qemu_config_set_tags(&after, "boss;seen");
    assert_null(compute_settings_needs(&difference, &arena)->path);
    pb_qemu_config_set_tags(&after, "new;own");
    const struct compute_need *needs = compute_settings_needs(&difference, &arena);
    assert_string_equal(needs[0].reason, "setting the tag 'new'; see the cluster option user-tag-access");
    assert_string_equal(needs[1].reason, "removing the tag 'boss'; see the cluster option registered-tags");
    assert_null(needs[2].path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_has_its_folder),
        cmocka_unit_test(only_guest_files_have_an_id),
        cmocka_unit_test(both_kinds_report_a_lock_with_one_code),
        cmocka_unit_test(a_used_id_has_the_text_that_clients_know),
        cmocka_unit_test(only_a_tag_that_changes_needs_an_administrator),
    };
    return cmocka_run_group_tests_name("guest", tests, NULL, NULL);
}
