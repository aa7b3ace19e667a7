/* Which snapshots a stream carries, and which ones the target deletes. */
#include "atl_test.h"
#include "core/history.h"

#define OLD "__replica_0000000000000001__"
#define NEW "__replica_0000000000000002__"

static const char *plan(const char *since, const char *last, struct atl_arena *arena)
{
    static const char *const names[] = {"one", OLD,        "with space", "vzdump_1700000000",
                                        "two", "__move__", NEW,          "later"};
    char **snapshots = atl_arena_copy(arena, names, sizeof names);
    struct storage_history history;
    if (storage_history_plan(snapshots, ATL_COUNT(names), since, last, arena, &history, NULL) != ATL_OK)
        return NULL;
    return storage_history_write(&history, arena);
}

static void a_run_sends_the_snapshots_between_two_generations(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(plan(OLD, NEW, &arena), "=one\n=" OLD "\n+two\n+" NEW "\n");
    assert_string_equal(plan(NULL, "__move__", &arena),
                        "+one\n+" OLD "\n+vzdump_1700000000\n+two\n+__move__\n");
    assert_null(plan("gone", NEW, &arena));
    assert_null(plan(NEW, OLD, &arena));
}

static enum atl_code read_text(const char *text, const char *since, struct atl_arena *arena,
                               struct storage_history *ret_history)
{
    return storage_history_read(atl_arena_strdup(arena, text), since, NEW, arena, ret_history, NULL);
}

static void the_target_keeps_only_what_the_source_has_kept(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_history history;
    assert_int_equal(read_text("=one\n=" OLD "\n+two\n+" NEW "\n", OLD, &arena, &history), ATL_OK);
    assert_false(storage_history_drops(&history, "one"));
    assert_false(storage_history_drops(&history, OLD));
    assert_true(storage_history_drops(&history, "two")); /* an older one with this name */
    assert_true(storage_history_drops(&history, "deleted"));
    assert_int_equal(read_text("=one\n+" NEW "\n", OLD, &arena, &history), ATL_E_INVALID);
    assert_int_equal(read_text("+" NEW "\n", OLD, &arena, &history), ATL_E_INVALID);
    assert_int_equal(read_text("+../one\n+" NEW "\n", NULL, &arena, &history), ATL_E_INVALID);
    assert_int_equal(read_text("", NULL, &arena, &history), ATL_E_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_run_sends_the_snapshots_between_two_generations),
                                       cmocka_unit_test(the_target_keeps_only_what_the_source_has_kept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
