/* The right on a desktop follows from its record, its guest and the pool's group. */
#include "atl_test.h"

#include "atoll/fleet/v1/fleet.msg.h"
#include "pure/access/seats.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

#define IDENTITY "0123456789abcdef0123456789abcdef"
#define RECORD   ".state/fleet/lab/member-1"
#define GUEST    "nodes/n1/qemu-server/100.conf"
#define USERS    "user:ann@pve:1:0:::\nuser:ben@pve:1:0:::\ntoken:ann@pve!own:0:1::\n"
#define CLASS    USERS "group:class:ann@pve,ben@pve::\n"

struct desk {
    struct atl_arena arena;
    struct atl_seats seats;
    Atoll__Fleet__V1__Record record;
    const char *pool;
    const char *guest;
};

static int set_up(void **state)
{
    static struct desk desk;
    desk = (struct desk){.record = pb_fleet_record(),
                         .pool = "desktop: lab\n\tgroup class\n",
                         .guest = "memory: 64\n#atoll-identity: 100 " IDENTITY "\n"};
    pb_fleet_record_set_mark(&desk.record, "memory");
    pb_fleet_record_set_name(&desk.record, "lab-1");
    pb_fleet_record_set_user(&desk.record, "ann@pve");
    pb_fleet_record_set_identity(&desk.record, IDENTITY);
    pb_fleet_record_set_has_seat(&desk.record, true);
    desk.record.vmid = 100;
    desk.record.phase = 1;
    *state = &desk;
    return 0;
}

static int tear_down(void **state)
{
    struct desk *desk = *state;
    atl_seats_done(&desk->seats);
    atl_arena_done(&desk->arena);
    return 0;
}

static void list_files(struct atl_seats *seats, const char *prefix, void *user)
{
    struct desk *desk = user;
    const ProtobufCBinaryData record = atl_pack(&desk->record.base, &desk->arena);
    if (atl_text_begins(RECORD, prefix))
        atl_seats_add(seats, RECORD, record.data, record.len);
    if (atl_text_begins("fleets.cfg", prefix))
        atl_seats_add(seats, "fleets.cfg", desk->pool, strlen(desk->pool));
    if (atl_text_begins(GUEST, prefix))
        atl_seats_add(seats, GUEST, desk->guest, strlen(desk->guest));
}

static atl_privs granted(struct desk *desk, const char *users, const char *id, const char *path)
{
    struct atl_acl *acl = atl_acl_parse(users, strlen(users), &desk->arena, NULL);
    struct atl_subject subject;
    atl_seats_read(&desk->seats, list_files, desk);
    acl->seats = desk->seats.items;
    acl->seat_count = desk->seats.count;
    atl_subject_assume(&subject, acl, id, &desk->arena);
    return atl_subject_granted(&subject, path).privs;
}

static atl_privs granted_to_ann(struct desk *desk, const char *users)
{
    return granted(desk, users, "ann@pve", "/vms/100");
}

static void a_seat_adds_one_role_for_one_user_on_one_guest(void **state)
{
    const atl_privs role = atl_builtin_role("PVEDesktopUser")->privs;
    assert_int_equal(granted_to_ann(*state, CLASS), role);
    assert_int_equal(granted_to_ann(*state, CLASS "acl:1:/:ann@pve:PVEAuditor:\n"),
                     role | atl_builtin_role("PVEAuditor")->privs);
    assert_int_equal(granted_to_ann(*state, CLASS "acl:1:/vms:ann@pve:NoAccess:\n"), role);
    assert_int_equal(granted_to_ann(*state, CLASS "acl:1:/vms/100:@class:NoAccess:\n"), 0);
    assert_int_equal(granted(*state, CLASS, "ann@pve", "/vms/1000"), 0);
    assert_int_equal(granted(*state, CLASS, "ben@pve", "/vms/100"), 0);
    assert_int_equal(granted(*state, CLASS, "ann@pve!own", "/vms/100"), 0);
}

static void a_seat_needs_its_pool_and_the_group(void **state)
{
    struct desk *desk = *state;
    assert_int_equal(granted_to_ann(desk, USERS "group:class:ben@pve::\n"), 0);
    desk->pool = "desktop: lab\n\tmode fresh\n";
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
    desk->pool = "plain: lab\n\tgroup class\n";
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
    desk->pool = "";
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
}

static void a_seat_does_not_pass_to_another_guest_with_the_id(void **state)
{
    struct desk *desk = *state;
    desk->guest = "memory: 64\n#atoll-identity: 100 ffffffffffffffffffffffffffffffff\n";
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
    desk->guest = "memory: 64\n";
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
}

static void a_seat_ends_with_the_use(void **state)
{
    struct desk *desk = *state;
    desk->record.phase = 3;
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
    desk->record.phase = 1;
    desk->record.has_seat = false;
    assert_int_equal(granted_to_ann(desk, CLASS), 0);
}

static void only_the_files_of_a_seat_need_a_new_reading(void **state)
{
    struct desk *desk = *state;
    const ProtobufCBinaryData record = atl_pack(&desk->record.base, &desk->arena);
    assert_true(atl_seats_depend_on(&desk->seats, RECORD, record.data, record.len));
    atl_seats_read(&desk->seats, list_files, desk);
    assert_true(atl_seats_depend_on(&desk->seats, RECORD, NULL, 0));
    assert_true(atl_seats_depend_on(&desk->seats, "fleets.cfg", NULL, 0));
    assert_true(atl_seats_depend_on(&desk->seats, "nodes/n2/lxc/100.conf", NULL, 0));
    assert_false(atl_seats_depend_on(&desk->seats, "nodes/n1/qemu-server/101.conf", NULL, 0));
    assert_false(atl_seats_depend_on(&desk->seats, ".state/fleet/lab/member-2", NULL, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_seat_adds_one_role_for_one_user_on_one_guest, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_seat_needs_its_pool_and_the_group, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_seat_does_not_pass_to_another_guest_with_the_id, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_seat_ends_with_the_use, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_files_of_a_seat_need_a_new_reading, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
