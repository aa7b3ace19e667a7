/* The schedule, the placement, the readiness and the backups of members. */
#include "atl_test.h"
#include "pure/formats/socket_table.h"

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

static void a_schedule_raises_the_spares_for_a_while(void **)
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

static void a_faulty_line_never_becomes_a_default_that_deletes(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_null(read_settings(POOL "\tmode persnal\n", &arena));
    assert_null(read_settings("plain: lab\n\ttemplate 100\n\tversion 1\n\tcount five\n", &arena));
    assert_null(read_settings("plain: lab\n\ttemplate 100\n\tcount 5\n", &arena));
}

static void members_spread_and_avoid_a_full_storage(void **)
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

static void a_guest_cannot_add_lines_to_an_rdp_file(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_non_null(
        strstr(fleet_rdp_file("fd00::5,10.0.0.5", "ann@corp", &arena), ":s:[fd00::5]\r\nusername:s:ann\r\n"));
    assert_null(fleet_rdp_file("10.0.0.5\r\ndrivestoredirect:s:*", "ann@corp", &arena));
    assert_null(fleet_rdp_file(NULL, "ann@corp", &arena));
}

static void no_old_member_goes_while_a_new_one_is_stopped(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Fleet__V1__Fleet settings =
        *read_settings("plain: lab\n\ttemplate 100\n\tversion 1\n\tcount 3\n", &arena);
    struct fleet fleet = {
        .arena = &arena, .now = 1, .wanted = 3, .head = pb_fleet_head_new(&arena), .settings = &settings};
    for (size_t i = 0; i < 5; i++) {
        if (i == 3)
            settings.version = fleet_begin_update(&fleet);
        struct fleet_member *member = fleet_add_member(&fleet, false);
        member->record->phase = FLEET_READY;
        member->guest = (struct fleet_guest){.presence = FLEET_PRESENT, .is_running = i != 4};
    }
    fleet_plan(&fleet, 0);
    for (size_t i = 0; i < 5; i++)
        assert_true(fleet_is_alive(fleet.members.items[i]));
    assert_non_null(strstr(fleet.problem, "lab-5 has stopped"));
}

/* Lets each plan succeed at once. Returns the number of the members. */
static size_t run_plan_of_control_nodes(struct fleet *fleet)
{
    size_t kept = 0;
    fleet->changes = 0;
    fleet_plan(fleet, FLEET_JOBS_MAX);
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        if (!fleet_is_alive(member))
            continue;
        assert_non_null(member->record->node);
        member->record->phase = FLEET_READY;
        member->record->stage = FLEET_PREPARED;
        member->record->is_busy = false;
        member->guest =
            (struct fleet_guest){.presence = FLEET_PRESENT, .node = member->record->node, .is_running = true};
        fleet->members.items[kept++] = member;
    }
    return fleet->members.count = kept;
}

static void a_control_node_goes_only_after_its_successor_on_that_host(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct fleet_node nodes[] = {{"a", 3, false}, {"b", 2, false}, {"c", 1, false}};
    Atoll__Fleet__V1__Fleet settings = *read_settings(
        "kubernetes: lab\n\timage debian-13\n\tversion 1\n\tcount 3\n\tdelete-first 1\n", &arena);
    struct fleet fleet = {.arena = &arena,
                          .now = 1,
                          .wanted = 3,
                          .head = pb_fleet_head_new(&arena),
                          .settings = &settings,
                          .nodes = {nodes, 3, 3},
                          .is_serial = true,
                          .is_apart = true};
    for (size_t i = 1; i <= 3; i++)
        assert_int_equal(run_plan_of_control_nodes(&fleet), i);
    settings.version = fleet_begin_update(&fleet);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(run_plan_of_control_nodes(&fleet), 4);
        assert_int_equal(run_plan_of_control_nodes(&fleet), 3);
        for (size_t k = 0; k < 3; k++)
            assert_string_not_equal(fleet.members.items[k]->guest.node,
                                    fleet.members.items[(k + 1) % 3]->guest.node);
    }
    assert_true(fleet_is_settled(&fleet));
}

static void a_desktop_is_abandoned_only_when_its_seat_is_vacated(void **)
{
    static const char users[] = "user:ann@pve:1:0:::\ngroup:staff:ann@pve::\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    struct fleet fleet = {.arena = &arena,
                          .head = pb_fleet_head_new(&arena),
                          .settings = read_settings(POOL "\tmode fresh\n", &arena)};
    struct fleet_member *member = fleet_claim(&fleet, "ann@pve");
    member->record->vmid = 101;
    member->record->phase = FLEET_READY;
    member->record->is_granted = true;
    member->guest.presence = FLEET_PRESENT;
    fleet_judge_right(&fleet, acl, member);
    assert_false(fleet_is_abandoned(member)); /* the migration has not decided yet */
    pb_fleet_record_set_has_seat(member->record, false);
    fleet_judge_right(&fleet, acl, member);
    assert_true(fleet_is_abandoned(member));

    pb_fleet_record_set_has_seat(member->record, true);
    assert_false(fleet_has_lost_user(&fleet, acl, member->record));
    assert_false(fleet_has_lost_user(&fleet, atl_acl_parse("", 0, &arena, NULL), member->record));
    acl = atl_acl_parse("group:staff:::\n", strlen("group:staff:::\n"), &arena, NULL);
    assert_true(fleet_has_lost_user(&fleet, acl, member->record));
}

static void the_healthy_time_begins_again_after_a_failed_check(void **)
{
    const Atoll__Fleet__V1__Policy policy = pb_fleet_policy();
    auto record = pb_fleet_record();
    struct fleet_watch watch = {0};
    record.is_successor = true;
    for (int64_t now = 1; now <= 106; now++)
        assert_int_equal(fleet_judge_health(&watch, &policy, &record,
                                            now == 45 ? FLEET_IS_STOPPED : FLEET_IS_HEALTHY, now),
                         now == 106 ? FLEET_HAS_PASSED : FLEET_KEEP_WATCHING);
}

static void only_a_socket_that_listens_for_others_counts(void **)
{
    const char *tables =
        "  sl  local_address rem_address   st\n   0: 00000000:0050 00000000:0000 0A 00\n"
        "   1: 0100007F:0051 00000000:0000 0A 00\n   2: 0500000A:0052 0600000A:0053 01 00\n\n:";
    for (uint32_t port = 80; port <= 83; port++)
        assert_int_equal(atl_sockets_listen(tables, port), port == 80);
}

static void backups_expire_only_for_a_deleted_throwaway(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Fleet__V1__Fleet *pool = read_settings(POOL "\tmode fresh\n\tkeep-backups 2d\n", &arena);
    char identity[] = "a";
    const Atoll__Fleet__V1__Record gone = {
        .vmid = 100, .identity = identity, .is_drained = true, .has_data = true};
    Atoll__Fleet__V1__Record other = gone;
    Atoll__Fleet__V1__Fleet control = *pool;
    control.part_of = control.fleet;
    assert_true(fleet_expires_backups(pool, &gone));
    assert_false(fleet_expires_backups(&control, &gone));
    assert_false(fleet_expires_backups(read_settings(POOL "\tmode fresh\n", &arena), &gone));
    other.is_personal = true;
    assert_false(fleet_expires_backups(pool, &other));
    other.is_personal = other.is_drained = false;
    assert_false(fleet_expires_backups(pool, &other));

    const Atoll__Fleet__V1__Former former = {.identity = identity, .deleted = 1000};
    Atoll__Storage__V1__ContentRow backup = {
        .identity = identity, .former = true, .has_ctime = true, .ctime = 1000};
    assert_true(fleet_is_backup_of(&former, &backup));
    backup.ctime++;
    assert_false(fleet_is_backup_of(&former, &backup));
    assert_false(fleet_has_expired(&(struct fleet){.settings = pool, .now = 999 + 2 * 86400}, &former));
    assert_true(fleet_has_expired(&(struct fleet){.settings = pool, .now = 1000 + 2 * 86400}, &former));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_schedule_raises_the_spares_for_a_while),
        cmocka_unit_test(a_faulty_line_never_becomes_a_default_that_deletes),
        cmocka_unit_test(members_spread_and_avoid_a_full_storage),
        cmocka_unit_test(a_guest_cannot_add_lines_to_an_rdp_file),
        cmocka_unit_test(no_old_member_goes_while_a_new_one_is_stopped),
        cmocka_unit_test(a_control_node_goes_only_after_its_successor_on_that_host),
        cmocka_unit_test(a_desktop_is_abandoned_only_when_its_seat_is_vacated),
        cmocka_unit_test(the_healthy_time_begins_again_after_a_failed_check),
        cmocka_unit_test(only_a_socket_that_listens_for_others_counts),
        cmocka_unit_test(backups_expire_only_for_a_deleted_throwaway),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
