/* libvirt's statistics as the API shows them. */
#include "atl_test.h"

#include "core/vm/sample.h"

static void counters_are_those_of_the_guest(void **)
{
    static const struct compute_statistic list[] = {
        {"balloon.current", 2, NULL},  {"balloon.maximum", 4, NULL},   {"net.count", 2, NULL},
        {"net.0.name", 0, "tap100i0"}, {"net.0.rx.bytes", 1000, NULL}, {"net.0.tx.bytes", 10, NULL},
        {"net.1.name", 0, "tap100i3"}, {"net.1.rx.bytes", 500, NULL},
    };
    static const char blockstats[] =
        "{\"return\":[{\"qdev\":\"ua-ide2\",\"stats\":{\"rd_bytes\":512}},"
        "{\"qdev\":\"/machine/system.flash0\",\"stats\":{\"rd_bytes\":9}},"
        "{\"qdev\":\"/machine/peripheral/ua-virtio1/virtio-backend\",\"stats\":{\"wr_bytes\":7}}]}";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_sample sample = {0};
    compute_sample_read(list, ATL_COUNT(list), blockstats, &arena, &sample);
    assert_int_equal(sample.netin, 1500);
    assert_int_equal(sample.netout, 10);
    assert_int_equal(sample.diskread, 512);
    assert_int_equal(sample.diskwrite, 7);
    assert_string_equal(
        compute_sample_nics(&sample, &arena),
        "{\"tap100i0\":{\"netin\":1000,\"netout\":10},\"tap100i3\":{\"netin\":500,\"netout\":0}}");
    assert_non_null(strstr(compute_sample_blockstat(&sample, &arena), "{\"ide2\":{\"rd_bytes\":512,"));
    assert_non_null(
        strstr(compute_sample_blockstat(&sample, &arena), "\"virtio1\":{\"rd_bytes\":0,\"wr_bytes\":7,"));
    assert_string_equal(compute_sample_ballooninfo(&sample, &arena), "{\"actual\":2048,\"max_mem\":4096}");
}

static void a_pause_names_its_cause_and_disk(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_sample sample = {.state = COMPUTE_PAUSED, .pause = {COMPUTE_PAUSE_NO_SPACE, "sdb"}};
    assert_string_equal(compute_sample_qmpstatus(&sample), "io-error");
    assert_string_equal(compute_pause_reason(&sample.pause, &arena), "no space for scsi1");
    sample.pause = (struct compute_pause){.cause = COMPUTE_PAUSE_IO_ERROR};
    assert_string_equal(compute_pause_reason(&sample.pause, &arena), "I/O error on a disk");
    sample.pause.cause = COMPUTE_PAUSE_USER;
    assert_string_equal(compute_sample_qmpstatus(&sample), "paused");
}

static void uptime_counts_on_the_boot_clock(void **)
{
    struct compute_sample sample = {0};
    assert_int_equal(compute_sample_uptime_s(&sample, 65000), 0);
    sample.process.started_ms = 5000;
    assert_int_equal(compute_sample_uptime_s(&sample, 65000), 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counters_are_those_of_the_guest),
        cmocka_unit_test(a_pause_names_its_cause_and_disk),
        cmocka_unit_test(uptime_counts_on_the_boot_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
