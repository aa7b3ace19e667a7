/* Life cycle, start order, names of domains, sizes. */
#include "atl_test.h"

#include "core/guest/guest_states.h"
#include "core/guest/startup.h"
#include "core/vm/domxml.h"
#include "core/vm/drive.h"

static void the_state_decides_the_effect_of_a_command(void **)
{
    /* One letter per command, in their order: d(o) k(already so) r(efuse) u(npause first). */
    static const char *const expected[COMPUTE_STATES] = {"dkkrrrr", "rdddddk", "uduudkd"};
    for (int at = 0; at < COMPUTE_STATES; at++)
        for (int command = 0; command < COMPUTE_COMMANDS; command++) {
            static const char letters[] = {[COMPUTE_DO] = 'd',
                                           [COMPUTE_DONE] = 'k',
                                           [COMPUTE_REFUSE] = 'r',
                                           [COMPUTE_RESUME_FIRST] = 'u'};
            assert_int_equal(
                letters[compute_guest_action((enum compute_state)at, (enum compute_command)command)],
                expected[at][command]);
        }
}

static void errors_use_the_texts_that_clients_match(void **)
{
    char text[128];
    compute_guest_action_text(COMPUTE_STOPPED, COMPUTE_RESET, 100, text);
    assert_string_equal(text, "VM 100 not running");
    compute_guest_action_text(COMPUTE_RUNNING, COMPUTE_START, 100, text);
    assert_string_equal(text, "VM 100 already running");
}

static void a_shutdown_waits_a_minute_by_default(void **)
{
    assert_int_equal(compute_shutdown_wait_s(-1, NULL), 60);
    assert_int_equal(compute_shutdown_wait_s(-1, "order=1,down=300"), 300);
    assert_int_equal(compute_shutdown_wait_s(0, "down=300"), 0);
    assert_int_equal(compute_shutdown_wait_s(INT64_MAX, NULL), COMPUTE_WAIT_MAX_S);
}

static void every_state_and_command_has_a_name(void **)
{
    for (int i = 0; i < COMPUTE_STATES; i++)
        assert_non_null(compute_state_to_text((enum compute_state)i));
}

static void startup_texts_are_read(void **)
{
    struct compute_startup startup;
    compute_startup_parse("order=3,up=30,down=60", 100, &startup);
    assert_true(startup.has_order);
    assert_int_equal(startup.order, 3);
    assert_int_equal(startup.up_s, 30);
    assert_int_equal(startup.down_s, 60);
    compute_startup_parse("7", 100, &startup);
    assert_int_equal(startup.order, 7);
    static const char *const bad[] = {NULL, "", "order=", "order=-1", "order=99999999999", "x=1", "up=1x"};
    for (size_t i = 0; i < ATL_COUNT(bad); i++) {
        compute_startup_parse(bad[i], 100, &startup);
        assert_false(startup.has_order);
        assert_int_equal(startup.up_s, 0);
    }
}

static void ordered_guests_start_first_and_stop_last(void **)
{
    static const struct {
        uint32_t vmid;
        const char *text;
    } guests[] = {{103, NULL}, {102, "order=2"}, {101, "order=1,up=5"}, {100, "order=2"}, {104, NULL}};
    struct compute_startup list[5];
    for (size_t i = 0; i < 5; i++)
        compute_startup_parse(guests[i].text, guests[i].vmid, &list[i]);
    compute_startup_sort(list, 5);
    static const uint32_t order[] = {101, 100, 102, 103, 104};
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(list[i].vmid, order[i]);
    assert_true(compute_startup_together(list, 0));
    assert_false(compute_startup_together(list, 1)); /* another order, and a delay before it */
    assert_true(compute_startup_together(list, 2));
    assert_false(compute_startup_together(list, 3));
    assert_int_equal(compute_shutdown_group(list, 5), 2); /* guests without an order stop first */
    assert_int_equal(compute_shutdown_group(list, 3), 2);
    assert_int_equal(compute_shutdown_group(list, 1), 1);
    assert_int_equal(compute_shutdown_group(list, 0), 0);
}

static void domain_names_survive_a_round_trip(void **)
{
    char name[COMPUTE_DOMAIN_NAME_MAX];
    compute_domain_name(999999999, name);
    assert_string_equal(name, "atoll-999999999");
    assert_int_equal(compute_domain_vmid(name), 999999999);
    static const char *const others[] = {"",       "atoll-",           "atoll-0100", "atoll-100x",
                                         "vm-100", "atoll-1000000000", "atoll--1"};
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        assert_int_equal(compute_domain_vmid(others[i]), 0);
}

static void sizes_are_read_and_written_exactly(void **)
{
    static const struct {
        const char *text;
        uint64_t bytes;
        const char *back;
    } rows[] = {{"32G", UINT64_C(32) << 30, "32G"},
                {"1.5G", UINT64_C(1536) << 20, "1536M"},
                {"528K", 528 << 10, "528K"},
                {"1000", 1000, "1000"},
                {"1048576T", UINT64_C(1) << 60, "1048576T"},
                {"0", 0, "0"},
                {"4m", 4 << 20, "4M"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct atl_error err = {0};
        uint64_t bytes = 1;
        char text[24];
        assert_atl_ok(compute_size_parse(rows[i].text, "size", &bytes, &err), &err);
        assert_int_equal(bytes, rows[i].bytes);
        compute_size_format(bytes, text, sizeof text);
        assert_string_equal(text, rows[i].back);
    }
    static const char *const bad[] = {"", "G", "-1G", "1GB", "1.G.", "12P", " 1G", "9999999T", "1e3", "1G "};
    for (size_t i = 0; i < ATL_COUNT(bad); i++) {
        struct atl_error err = {0};
        uint64_t bytes = 0;
        assert_int_not_equal(compute_size_parse(bad[i], "size", &bytes, &err), ATL_OK);
        assert_string_equal(err.field, "size");
    }
}

static void drive_names_match_the_buses(void **)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 99;
    assert_true(compute_drive_name("virtio15", &bus, &index));
    assert_int_equal(bus, COMPUTE_VIRTIO);
    assert_int_equal(index, 15);
    static const char *const bad[] = {"",       "scsi", "scsihw",  "scsi31",
                                      "scsi1x", "net0", "unused0", "virtiofs0"};
    for (size_t i = 0; i < ATL_COUNT(bad); i++)
        assert_false(compute_drive_name(bad[i], &bus, &index));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_state_decides_the_effect_of_a_command),
        cmocka_unit_test(errors_use_the_texts_that_clients_match),
        cmocka_unit_test(a_shutdown_waits_a_minute_by_default),
        cmocka_unit_test(every_state_and_command_has_a_name),
        cmocka_unit_test(startup_texts_are_read),
        cmocka_unit_test(ordered_guests_start_first_and_stop_last),
        cmocka_unit_test(domain_names_survive_a_round_trip),
        cmocka_unit_test(sizes_are_read_and_written_exactly),
        cmocka_unit_test(drive_names_match_the_buses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
