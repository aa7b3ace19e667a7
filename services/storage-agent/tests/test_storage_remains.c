/* Retired ids. */
#include "atl_test.h"

#include "core/remains.h"

constexpr int NOW = 1790000000;
constexpr int DAY = 24 * 3600;

static void a_record_stays_while_anything_has_the_id(void **)
{
    struct atl_arena arena = {0};
    const struct atl_retired present =
        atl_retired_read("time: 100\nowners: anna@pve\nstorages: vault\n", &arena);
    struct storage_remains remains = {.is_complete = true};
    assert_null(storage_remains_record(&remains, &present, NOW, &arena));

    remains.has_job = true;
    assert_non_null(storage_remains_record(&remains, &present, NOW, &arena));

    /* A node that does not answer may hold the backups. */
    remains = (struct storage_remains){0};
    assert_string_equal(atl_retired_write(storage_remains_record(&remains, &present, NOW, &arena), &arena),
                        atl_retired_write(&present, &arena));

    /* So may a disabled storage, but only one that the record names. */
    remains = (struct storage_remains){.is_complete = true, .disabled = atl_list_from_text("old", &arena)};
    assert_null(storage_remains_record(&remains, &present, NOW, &arena));
    remains.disabled = atl_list_from_text("old,vault", &arena);
    assert_string_equal(atl_retired_write(storage_remains_record(&remains, &present, NOW, &arena), &arena),
                        atl_retired_write(&present, &arena));

    /* With a new guest, the record lasts as long as a backup of the former one. */
    remains = (struct storage_remains){
        .is_complete = true, .has_guest = true, .has_backups = true, .oldest_backup = 100};
    assert_non_null(storage_remains_record(&remains, &present, NOW, &arena));
    remains.oldest_backup = 101;
    assert_null(storage_remains_record(&remains, &present, NOW, &arena));
    atl_arena_done(&arena);
}

static void a_new_volume_does_not_retire_its_id(void **)
{
    struct atl_arena arena = {0};
    struct storage_remains remains = {.is_complete = true, .newest_volume = NOW - 60};
    assert_null(storage_remains_record(&remains, NULL, NOW, &arena));
    remains.storages = atl_list_from_text("local", &arena);
    remains.is_thorough = true; /* a volume that is in use never gets old */
    assert_non_null(storage_remains_record(&remains, NULL, NOW, &arena));
    remains.is_thorough = false;
    remains.newest_volume = NOW - 2 * DAY;
    assert_non_null(storage_remains_record(&remains, NULL, NOW, &arena));
    atl_arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_stays_while_anything_has_the_id),
        cmocka_unit_test(a_new_volume_does_not_retire_its_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
