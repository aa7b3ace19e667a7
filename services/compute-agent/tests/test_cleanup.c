/* Clean-up after an interrupted creation: volumes to keep, and retries. */
#include "atl_test.h"

#include "atoll/guest/v1/journal.msg.h"
#include "core/guest/cleanup.h"
#include "core/guest/journal.h"
#include "core/guest/repairs.h"

static void preexisting_volumes_are_kept(void **)
{
    char volume[] = "local:101/vm-101-disk-0.raw";
    char storage[] = "far:";
    char *keep[] = {volume, storage};
    assert_true(compute_cleanup_keeps(keep, 2, "local:101/vm-101-disk-0.raw"));
    assert_false(compute_cleanup_keeps(keep, 2, "local:101/vm-101-disk-1.raw"));
    assert_false(compute_cleanup_keeps(keep, 2, "local:101/vm-101-disk-0.raw2"));
    assert_false(compute_cleanup_keeps(keep, 0, "local:101/vm-101-disk-0.raw"));
}

static void of_a_storage_that_could_not_be_read_everything_is_kept(void **)
{
    char storage[] = "far:";
    char *keep[] = {storage};
    assert_true(compute_cleanup_keeps(keep, 1, "far:101/vm-101-disk-0.raw"));
    assert_true(compute_cleanup_keeps(keep, 1, "far:"));
    assert_false(compute_cleanup_keeps(keep, 1, "far2:101/vm-101-disk-0.raw"));
    assert_false(compute_cleanup_keeps(keep, 1, "fa:"));
}

static bool look(struct compute_repair_state *state, const char *operation, const char *origin, atl_ns now)
{
    compute_repair_begin_look(state);
    const bool starts = compute_repair_note(state, operation, origin, now);
    compute_repair_end_look(state);
    return starts;
}

static void a_failed_repair_is_repeated_for_ever_with_growing_pauses(void **)
{
    static const int seconds[] = {2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600, 600};
    struct compute_repair_state guest = {0};
    atl_ns now = ATL_SECOND;
    for (size_t i = 0; i < ATL_COUNT(seconds); i++) {
        assert_true(look(&guest, "rollback", i % 2 == 0 ? "one revision" : "another", now));
        compute_repair_ended(&guest, "the storage is away", now);
        now += seconds[i] * ATL_SECOND;
        assert_true(compute_repair_next_due(&guest) == now);
        assert_false(look(&guest, "rollback", "task", now - 1));
    }
    assert_string_equal(guest.items[0].error, "the storage is away");
    compute_repair_wake(&guest);
    assert_true(look(&guest, "rollback", "task", 1));
}

static void a_guest_has_one_repair_at_a_time_and_none_starves(void **)
{
    struct compute_repair_state guest = {0};
    assert_true(compute_repair_note(&guest, "rollback", "task", 1));
    assert_false(compute_repair_note(&guest, "bin", "entry", 1));
    compute_repair_ended(&guest, "it has failed", 1);
    assert_false(compute_repair_note(&guest, "rollback", "task", 2));
    assert_true(compute_repair_note(&guest, "bin", "entry", 2));
}

static void a_repair_that_has_succeeded_runs_again_only_for_a_new_case(void **)
{
    struct compute_repair_state guest = {0};
    assert_true(look(&guest, "snapshot", "first", 1));
    compute_repair_ended(&guest, NULL, 1);
    assert_false(look(&guest, "snapshot", "first", ATL_HOUR));
    assert_true(compute_repair_next_due(&guest) == INT64_MAX);
    assert_true(look(&guest, "snapshot", "second", 2));
}

/* Reads a line, and then reads the present form of its journal again. */
static const Atoll__Guest__V1__Journal *read_twice(const char *line, struct atl_arena *arena)
{
    const Atoll__Guest__V1__Journal *journal = compute_journal_read(line, "disk", arena);
    assert_non_null(journal);
    assert_null(compute_journal_read(compute_journal_write(journal, arena), "backup", arena));
    return compute_journal_read(compute_journal_write(journal, arena), "disk", arena);
}

static void the_stored_journal_of_a_container_keeps_its_meaning(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Guest__V1__Journal *journal = read_twice("end-restore 1 old a:one b:foreign far:", &arena);
    assert_string_equal(journal->name, "ct-copy");
    assert_true(journal->n_old_snapshot == 1 && journal->n_keep == 2 && journal->next_lock == NULL);
    assert_string_equal(journal->old_snapshot[0]->volume, "a:one");
    assert_string_equal(journal->keep[1], "far:");
    assert_string_equal(read_twice("stay-locked mounted a:one", &arena)->next_lock, "mounted");
    assert_int_equal(read_twice("undo-copy", &arena)->n_keep, 0);

    journal = read_twice("give mp0 102 mp3 a:vm-102-disk-1", &arena);
    assert_string_equal(atl_arena_format(&arena, "%s %" PRIu32 " %s %s", journal->disk, journal->target_vmid,
                                         journal->target_disk, journal->volume),
                        "mp0 102 mp3 a:vm-102-disk-1");
    journal = read_twice("end-backup - start", &arena);
    assert_true(journal->snapname == NULL &&
                journal->afterwards == ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__START);
    assert_int_equal(read_twice("undo-snapshot one thaw", &arena)->afterwards,
                     ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__THAW);
    assert_true(read_twice("delete-snapshot one force", &arena)->force);
    assert_true(read_twice("resize rootfs 8589934592", &arena)->size_bytes == UINT64_C(8) << 30);
    assert_memory_equal(read_twice("undo-restore 613a20310a", &arena)->previous.data, "a: 1\n", 5);
    assert_string_equal(read_twice("undo-restore - 613a62", &arena)->backup, "a:b");

    static const char *const damaged[] = {
        "", "rollback", "give mp0 102", "undo-restore 6", "end-restore 2 old a:one", "wipe all"};
    for (size_t i = 0; i < ATL_COUNT(damaged); i++)
        assert_null(compute_journal_read(damaged[i], "disk", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(preexisting_volumes_are_kept),
        cmocka_unit_test(of_a_storage_that_could_not_be_read_everything_is_kept),
        cmocka_unit_test(a_failed_repair_is_repeated_for_ever_with_growing_pauses),
        cmocka_unit_test(a_guest_has_one_repair_at_a_time_and_none_starves),
        cmocka_unit_test(a_repair_that_has_succeeded_runs_again_only_for_a_new_case),
        cmocka_unit_test(the_stored_journal_of_a_container_keeps_its_meaning),
    };
    return cmocka_run_group_tests_name("left", tests, NULL, NULL);
}
