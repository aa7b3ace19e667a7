/* The table of QEMU's versions, and the settings of a domain that follow from it. */
#include "atl_test.h"

#include "core/vm/config.h"
#include "core/vm/disk_source.h"
#include "core/vm/domxml.h"
#include "io/xml_read.h"

static void a_fix_counts_only_in_the_versions_that_have_it(void **)
{
    static const char *const cases[][2] = {{NULL, "-----"},       {"unknown", "-----"}, {"7.2.22", "-----"},
                                           {"7.2.9999", "-----"}, {"8.2", "----b"},     {"10.0.6", "---eb"},
                                           {"10.0.7", "u--eb"},   {"10.0.10", "u-seb"}, {"10.0.11", "uqseb"},
                                           {"10.0.13", "uqseb"},  {"10.1.2", "---eb"},  {"10.1.3", "u--eb"},
                                           {"12.0.0", "uqseb"}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct compute_qemu_traits traits = compute_qemu_traits_of(cases[i][0]);
        const char text[] = {traits.io_uring_is_safe ? 'u' : '-',   traits.qcow2_unmaps_safely ? 'q' : '-',
                             traits.sata_trims_safely ? 's' : '-',  traits.emulation_moves_live ? 'e' : '-',
                             traits.mirrors_block_late ? 'b' : '-', '\0'};
        assert_string_equal(text, cases[i][1]);
    }
}

static void each_medium_gets_its_aio(void **)
{
    static const char *const expected[][4] = {
        /* QEMU 7.2 direct and cached, then the same for QEMU 10 */
        [COMPUTE_SPARSE_FILE] = {"threads", "threads", "io_uring", "io_uring"},
        [COMPUTE_ALLOCATED_FILE] = {"native", "threads", "io_uring", "io_uring"},
        [COMPUTE_CIFS_FILE] = {"threads", "threads", "native", "threads"},
        [COMPUTE_DEVICE] = {"native", "threads", "native", "io_uring"},
        [COMPUTE_SLOW_DEVICE] = {"native", "threads", "native", "threads"},
        [COMPUTE_NETWORK_DISK] = {"threads", "threads", "threads", "threads"}};
    for (enum compute_disk_medium medium = 0; medium < ATL_COUNT(expected); medium++) {
        for (size_t i = 0; i < 4; i++) {
            const struct compute_qemu_traits traits = compute_qemu_traits_of(i < 2 ? "7.2.22" : "10.0.13");
            assert_string_equal(compute_qemu_choose_aio(&traits, medium, i % 2 == 0), expected[medium][i]);
        }
    }
}

static void a_mirror_gets_the_remedy_of_its_target(void **)
{
    struct compute_mirror_target target = {.format = "qcow2", .detects_zeroes = true};
    assert_int_equal(compute_qemu_choose_remedy(&target), COMPUTE_MIRROR_PLAIN);
    target.format = "raw";
    assert_int_equal(compute_qemu_choose_remedy(&target), COMPUTE_MIRROR_DISCARDS);
    target.discards = true;
    assert_int_equal(compute_qemu_choose_remedy(&target), COMPUTE_MIRROR_PLAIN);
    target.allocates_zeros = true;
    assert_int_equal(compute_qemu_choose_remedy(&target), COMPUTE_MIRROR_FILLS);
}

static struct compute_guest read_guest(const char *text, const struct compute_machine *machine,
                                       struct atl_arena *arena)
{
    struct compute_file file;
    assert_int_equal(compute_file_read(text, strlen(text), arena, &file, NULL), ATL_OK);
    return (struct compute_guest){
        .vmid = 100, .config = file.main->config, .machine = machine, .arena = arena};
}

static void a_domain_that_arrives_gets_the_settings_of_this_node(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    struct compute_volume volumes[] = {{.name = "scsi0", .path = "/a", .format = "qcow2"},
                                       {.name = "scsi1", .path = "/b", .format = "raw"}};
    struct compute_machine machine = {.accel = "tcg",
                                      .emulator = "",
                                      .run_dir = "",
                                      .volumes = volumes,
                                      .volume_count = 2,
                                      .qemu = compute_qemu_traits_of("10.0.13")};
    const struct compute_guest guest =
        read_guest("scsi0: /a,discard=on\nscsi1: /b,discard=on,aio=io_uring\n", &machine, &arena);
    compute_domain_xml(&guest, &xml);
    struct atl_xml *domain = atl_xml_of(xml.out.data, &arena);
    assert_string_equal(compute_domain_driver_value(domain, "scsi0", "detect_zeroes"), "unmap");
    assert_string_equal(compute_domain_driver_value(domain, "scsi0", "io"), "io_uring");
    machine.qemu = compute_qemu_traits_of("10.0.10");
    volumes[0].medium = volumes[1].medium = COMPUTE_SLOW_DEVICE;
    compute_domain_retune(domain, &guest);
    assert_string_equal(compute_domain_driver_value(domain, "scsi0", "detect_zeroes"), "on");
    assert_string_equal(compute_domain_driver_value(domain, "scsi0", "io"), "native");
    assert_string_equal(compute_domain_driver_value(domain, "scsi1", "detect_zeroes"), "unmap");
    assert_string_equal(compute_domain_driver_value(domain, "scsi1", "io"), "io_uring");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fix_counts_only_in_the_versions_that_have_it),
        cmocka_unit_test(each_medium_gets_its_aio),
        cmocka_unit_test(a_mirror_gets_the_remedy_of_its_target),
        cmocka_unit_test(a_domain_that_arrives_gets_the_settings_of_this_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
