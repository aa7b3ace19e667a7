/* Whose backups they are: for the rights on them, and for a prune of former guests. */
#include "atl_test.h"

#include <string.h>

#include "atoll/storage/v1/job.msg.h"
#include "core/inventory.h"

#define OF_ANN "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define OF_BEN "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define OTHER  "cccccccccccccccccccccccccccccccc"

static const char users[] = "user:ann@pve:1:0::::::\nuser:ben@pve:1:0::::::\nuser:all@pve:1:0::::::\n"
                            "pool:a::101::\npool:b::100,102,103::\n"
                            "acl:1:/pool/a:ann@pve:PVEVMAdmin:\nacl:1:/pool/b:ben@pve:PVEVMAdmin:\n"
                            "acl:1:/vms:all@pve:PVEVMAdmin:\nacl:1:/vms/103:ann@pve:PVEVMUser:\n";

/* Ann's guest had the id 100 until the time 50, and Ben's has it now. */
static struct atl_backup_owner find_owner(const char *identity, int64_t time, struct atl_arena *arena)
{
    static const char present[] = "#atoll-identity: 100 " OF_BEN "\n";
    static const char record[] =
        "time: 50\nowners: ann@pve\nguest: type=lxc&identity=" OF_ANN "&pool=a&owners=ann%40pve&time=50\n";
    struct storage_inventory inventory = {.arena = arena};
    storage_inventory_add_file(&inventory, "nodes/n/lxc/100.conf", present, strlen(present));
    storage_inventory_add_file(&inventory, "retired/100", record, strlen(record));
    return storage_inventory_find_owner(
        &inventory, &(struct storage_backup){.kind = "lxc", .vmid = 100, .identity = identity, .time = time});
}

static void the_right_on_a_backup_follows_its_identity(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    static const char *const names[] = {"ann@pve", "ben@pve", "all@pve"};
    static const struct {
        const char *identity;
        int64_t time;
        bool may[3];
    } rows[] = {{OF_ANN, 40, {true, false, true}},
                {NULL, 40, {true, false, true}},
                {OF_BEN, 60, {false, true, true}},
                {NULL, 60, {false, true, true}},
                {OTHER, 60, {false, false, true}}};
    for (size_t i = 0; i < ATL_COUNT(rows) * ATL_COUNT(names); i++) {
        const struct atl_backup_owner owner = find_owner(rows[i / 3].identity, rows[i / 3].time, &arena);
        struct atl_subject subject;
        atl_subject_assume(&subject, acl, names[i % 3], &arena);
        assert_int_equal(atl_backup_owner_check(&owner, &subject, false, NULL) == ATL_OK,
                         rows[i / 3].may[i % 3]);
    }
}

static void the_owners_of_a_record_are_those_of_its_last_guest(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char record[] = "time: 70\nowners: ben@pve\nguest: type=lxc&identity=" OF_ANN "&time=50\n"
                                 "guest: type=lxc&identity=" OF_BEN "&since=50&time=70\n";
    struct storage_inventory inventory = {.arena = &arena};
    struct storage_backup backup = {.kind = "lxc", .vmid = 100, .identity = OF_BEN};
    storage_inventory_add_file(&inventory, "retired/100", record, strlen(record));
    assert_string_equal(storage_inventory_find_owner(&inventory, &backup).users, "ben@pve");
    backup.identity = OF_ANN;
    assert_null(storage_inventory_find_owner(&inventory, &backup).users);
}

static void a_backup_matches_only_a_guest_with_its_pool_and_its_rules(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    const struct atl_backup_owner former = find_owner(OF_ANN, 40, &arena);
    const struct atl_backup_owner present = find_owner(OF_BEN, 60, &arena);
    assert_true(atl_backup_owner_matches(&former, acl, 101));
    assert_false(atl_backup_owner_matches(&former, acl, 100));
    assert_true(atl_backup_owner_matches(&present, acl, 102));
    assert_false(atl_backup_owner_matches(&present, acl, 101));
    assert_false(atl_backup_owner_matches(&present, acl, 103));
}

static void only_a_guest_that_is_gone_everywhere_loses_its_backups(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_present_guests guests = {0};
    static const char *const deleted[] = {"gone", "binned", "moved", "back"};
    for (size_t i = 0; i < ATL_COUNT(deleted); i++) {
        auto guest = pb_storage_deleted_guest_new(&arena);
        guest->identity = atl_arena_strdup(&arena, deleted[i]);
        guest->time = 50;
        guest->is_in_bin = i == 1;
        storage_deleted_guests_add(&guests, guest, &arena);
    }
    auto back = pb_storage_present_guest_new(&arena);
    back->identity = atl_arena_strdup(&arena, "back");
    storage_present_guests_add(&guests, back, &arena);
    struct storage_backup backups[] = {{.identity = "gone", .time = 40},
                                       {.identity = "binned", .time = 40},
                                       {.identity = "moved", .time = 40},
                                       {.identity = "moved", .time = 60},
                                       {.identity = "foreign", .time = 40},
                                       {.identity = "back", .time = 40},
                                       {.time = 40}};
    storage_prune_spare_living(&guests, backups, ATL_COUNT(backups));
    for (size_t i = 0; i < ATL_COUNT(backups); i++)
        assert_int_equal(backups[i].mark, i == 0 ? STORAGE_KEEP : STORAGE_PROTECTED);
}

static void a_backup_without_an_identity_belongs_to_the_guest_of_its_time(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_present_guests guests = {0};
    for (int64_t i = 0; i < 2; i++) {
        auto guest = pb_storage_deleted_guest_new(&arena);
        guest->identity = atl_arena_strdup(&arena, i == 0 ? OF_ANN : OF_BEN);
        guest->vmid = 100;
        guest->since = 50 * i;
        guest->time = 50 * (i + 1);
        storage_deleted_guests_add(&guests, guest, &arena);
    }
    const struct storage_backup first = {.vmid = 100, .time = 50}, second = {.vmid = 100, .time = 51};
    assert_string_equal(storage_backup_origin_of(&guests, &first).identity, OF_ANN);
    assert_string_equal(storage_backup_origin_of(&guests, &second).identity, OF_BEN);
    assert_true(storage_backup_origin_of(&guests, &first).is_former);
    assert_false(
        storage_backup_origin_of(&guests, &(struct storage_backup){.vmid = 100, .time = 101}).is_former);

    auto restored = pb_storage_present_guest_new(&arena);
    restored->vmid = 100;
    restored->identity = atl_arena_strdup(&arena, OF_BEN);
    storage_present_guests_add(&guests, restored, &arena);
    assert_true(storage_backup_origin_of(&guests, &first).is_of_other);
    assert_false(storage_backup_origin_of(&guests, &second).is_of_other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_right_on_a_backup_follows_its_identity),
        cmocka_unit_test(the_owners_of_a_record_are_those_of_its_last_guest),
        cmocka_unit_test(a_backup_matches_only_a_guest_with_its_pool_and_its_rules),
        cmocka_unit_test(only_a_guest_that_is_gone_everywhere_loses_its_backups),
        cmocka_unit_test(a_backup_without_an_identity_belongs_to_the_guest_of_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
