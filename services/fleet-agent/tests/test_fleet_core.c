/* The schedule, the placement and the files of desktop pools. */
#include "atl_test.h"

#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"

#define POOL "desktop: lab\n\ttemplate 100\n\tversion 1\n\tgroup staff\n"

static const Atoll__Fleet__V1__Fleet *read_settings(const char *text, struct atl_arena *arena)
{
    struct atl_objects objects = {.collection = &fleet_collection, .arena = arena};
    struct atl_section *section = NULL;
    assert_int_equal(atl_objects_read(&objects, text, strlen(text), NULL), ATL_OK);
    return atl_objects_require(&objects, "lab", &section, NULL) == ATL_OK ? (const void *)section->message
                                                                          : NULL;
}

static void a_schedule_raises_the_spares_for_a_while(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Fleet__V1__Fleet *pool =
        read_settings(POOL "\tmode fresh\n\tschedule fri 23:30\n\tpeak-spares 8\n", &arena);
    const int64_t friday_night = 2 * 86400 - 1800;
    assert_int_equal(fleet_wanted(pool, friday_night - 1, NULL), 1);
    assert_int_equal(fleet_wanted(pool, friday_night, NULL), 8);
    assert_int_equal(fleet_wanted(pool, friday_night + 3599, NULL), 8);
    assert_int_equal(fleet_wanted(pool, friday_night + 3600, NULL), 1);
}

static void a_faulty_line_never_becomes_a_default_that_deletes(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_null(read_settings(POOL "\tmode persnal\n", &arena));
    assert_null(read_settings("plain: lab\n\ttemplate 100\n\tversion 1\n\tcount five\n", &arena));
    assert_null(read_settings("plain: lab\n\ttemplate 100\n\tcount 5\n", &arena));
}

static void members_spread_and_avoid_a_full_storage(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct fleet_node nodes[] = {{"a", 1, false}, {"b", 9, true}, {"c", 2, false}};
    struct fleet fleet = {
        .arena = &arena,
        .wanted = 4,
        .head = pb_fleet_head_new(&arena),
        .nodes = {nodes, 3, 3},
        .settings = read_settings(POOL "\tmode fresh\n\tfull 1\n\tname-pattern pc-???x\n", &arena),
        .source = {.presence = FLEET_PRESENT, .vmid = 100, .node = "a", .is_template = true}};
    fleet_plan(&fleet, FLEET_JOBS_MAX);
    assert_int_equal(fleet.members.count, 4);
    assert_string_equal(fleet.members.items[3]->record->name, "pc-004x");
    for (size_t i = 0; i < 4; i++) {
        assert_string_equal(fleet.members.items[i]->record->node, i % 2 == 0 ? "c" : "a");
        assert_int_equal(fleet.members.items[i]->record->needs_move, i % 2 == 0);
    }
}

static void a_guest_cannot_add_lines_to_an_rdp_file(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_non_null(
        strstr(fleet_rdp_file("fd00::5,10.0.0.5", "ann@corp", &arena), ":s:[fd00::5]\r\nusername:s:ann\r\n"));
    assert_null(fleet_rdp_file("10.0.0.5\r\ndrivestoredirect:s:*", "ann@corp", &arena));
    assert_null(fleet_rdp_file(NULL, "ann@corp", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_schedule_raises_the_spares_for_a_while),
        cmocka_unit_test(a_faulty_line_never_becomes_a_default_that_deletes),
        cmocka_unit_test(members_spread_and_avoid_a_full_storage),
        cmocka_unit_test(a_guest_cannot_add_lines_to_an_rdp_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
