/* Retention of backups, and the names of archives. */
#include "atl_test.h"

#include <stdio.h>
#include <string.h>

#include "pure/storage/archive_name.h"
#include "pure/storage/retention.h"

constexpr int HOUR = 3600;
constexpr int DAY = 86400;
constexpr int BACKUPS_MAX = 100;

static int64_t at(int year, int month, int day, int hour)
{
    struct tm time = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day, .tm_hour = hour};
    return timegm(&time);
}

/* Returns the kept backups as "MM-DD/HH ...". */
static const char *kept(const char *rules, struct atl_retained *backups, size_t count)
{
    static char text[BACKUPS_MAX * 9 + 1];
    struct atl_retention retention;
    size_t length = 0;
    assert_int_equal(atl_retention_parse(rules, &retention, NULL), ATL_OK);
    atl_retention_apply(&retention, backups, count);
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        struct tm time;
        time_t when = backups[i].local_time;
        if (backups[i].keep && gmtime_r(&when, &time) != NULL)
            length += strftime(text + length, sizeof text - length, "%m-%d/%H ", &time);
    }
    return text;
}

static void later_rules_skip_the_periods_that_earlier_rules_cover(void **)
{
    struct atl_retained series[BACKUPS_MAX];
    for (int64_t i = 0; i < BACKUPS_MAX; i++)
        series[i] = (struct atl_retained){.local_time = at(2026, 1, 31, 22) - i * DAY};
    assert_string_equal(kept("keep-last=1,keep-daily=3,keep-weekly=2,keep-monthly=2", series, 60),
                        "01-31/22 01-30/22 01-29/22 01-28/22 01-25/22 01-18/22 12-31/22 ");
    for (int64_t i = 0; i < BACKUPS_MAX; i++)
        series[i].local_time = at(2026, 1, 31, 12) - i * 6 * HOUR;
    assert_string_equal(kept("keep-last=1, keep-hourly=2 ,keep-daily=2", series, BACKUPS_MAX),
                        "01-31/12 01-31/06 01-31/00 01-30/18 01-29/18 ");
    struct atl_retained gaps[] = {{.local_time = at(2026, 1, 31, 12)}, {.local_time = at(2026, 1, 31, 8)},
                                  {.local_time = at(2026, 1, 20, 0)},  {.local_time = at(2025, 12, 30, 0)},
                                  {.local_time = at(2025, 12, 29, 0)}, {.local_time = at(2024, 12, 31, 0)}};
    assert_string_equal(kept("keep-daily=2,keep-weekly=1,keep-yearly=2", gaps, ATL_COUNT(gaps)),
                        "01-31/12 01-20/00 12-30/00 12-31/00 ");
}

/* 31 December 2019 and 1 January 2020 are in one week. */
static void a_later_rule_takes_what_an_earlier_one_has_only_skipped(void **)
{
    struct atl_retained backups[] = {{.local_time = at(2020, 1, 1, 11)},
                                     {.local_time = at(2019, 12, 31, 11)},
                                     {.local_time = at(2018, 5, 26, 11)}};
    assert_string_equal(kept("keep-daily=1,keep-weekly=1,keep-monthly=1", backups, 3),
                        "01-01/11 12-31/11 05-26/11 ");
    assert_string_equal(kept("keep-last=1,keep-weekly=1,keep-yearly=1", backups, 3),
                        "01-01/11 12-31/11 05-26/11 ");
    assert_string_equal(kept("keep-weekly=1,keep-monthly=1", backups, 3), "01-01/11 05-26/11 ");
}

static void protected_backups_stay_and_do_not_count(void **)
{
    struct atl_retained backups[] = {{.local_time = at(2024, 3, 1, 9), .protected = true},
                                     {.local_time = at(2024, 3, 1, 8)},
                                     {.local_time = at(2024, 2, 29, 8)},
                                     {.local_time = at(2024, 2, 1, 8)}};
    assert_string_equal(kept("keep-monthly=2", backups, 4), "03-01/09 03-01/08 02-29/08 ");
    assert_string_equal(kept("keep-all=1", backups, 4), "03-01/09 03-01/08 02-29/08 02-01/08 ");
    assert_string_equal(kept("keep-last=0", backups, 4), "03-01/09 03-01/08 02-29/08 02-01/08 ");
}

static void a_damaged_backup_takes_the_place_of_no_good_one(void **)
{
    struct atl_retained backups[] = {{.local_time = at(2026, 1, 31, 12), .is_damaged = true},
                                     {.local_time = at(2026, 1, 31, 8)},
                                     {.local_time = at(2026, 1, 31, 4), .is_damaged = true},
                                     {.local_time = at(2026, 1, 30, 0), .is_damaged = true},
                                     {.local_time = at(2026, 1, 29, 0)},
                                     {.local_time = at(2026, 1, 28, 0)}};
    assert_string_equal(kept("keep-daily=2", backups, ATL_COUNT(backups)),
                        "01-31/12 01-31/08 01-30/00 01-29/00 ");
    assert_string_equal(kept("keep-last=1", backups, ATL_COUNT(backups)), "01-31/12 01-31/08 ");
}

static void unclear_rules_are_refused(void **)
{
    static const char *const wrong[] = {"keep-all=1,keep-last=1", "keep-last", "keep-last=-1", "keep=3", "3"};
    struct atl_retention retention;
    for (size_t i = 0; i < ATL_COUNT(wrong); i++)
        assert_int_equal(atl_retention_parse(wrong[i], &retention, NULL), ATL_E_INVALID);
}

static void only_an_unchanged_name_is_standard(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_archive_name name;
    const struct tm time = {.tm_year = 126, .tm_mday = 31, .tm_hour = 3, .tm_sec = 1};
    const char *file = atl_archive_name_build("lxc", 101, &time, "zstd", &arena);
    assert_string_equal(file, "vzdump-lxc-101-2026_01_31-03_00_01.tar.zst");
    assert_true(atl_archive_name_parse(file, &name) && name.standard && name.time.tm_mday == 31);
    assert_true(atl_archive_name_parse("vzdump-qemu-100-2026_01_31-03_00_01.keep.vma.lzo", &name));
    assert_true(!name.standard && name.vmid == 100);
    assert_string_equal(name.format, "vma.lzo");
    assert_true(atl_archive_name_parse("mine.tgz", &name) && name.vmid == 0);
    assert_false(atl_archive_name_parse("vzdump-qemu-100-2026_01_31-03_00_01.log", &name));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(later_rules_skip_the_periods_that_earlier_rules_cover),
        cmocka_unit_test(a_later_rule_takes_what_an_earlier_one_has_only_skipped),
        cmocka_unit_test(protected_backups_stay_and_do_not_count),
        cmocka_unit_test(a_damaged_backup_takes_the_place_of_no_good_one),
        cmocka_unit_test(unclear_rules_are_refused),
        cmocka_unit_test(only_an_unchanged_name_is_standard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
