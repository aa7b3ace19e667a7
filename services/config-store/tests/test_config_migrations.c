/* Rare cases of the migrations. tests/formats has a whole state of each format. */
#include "atl_test.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/migrations/migrations.h"
#include "pure/codec/pack.h"
#include "pure/formats/stored_format.h"

#define MEMBER   ".state/fleet/office/member-0001"
#define ANN      "user:ann@pve:1:0:::\n"
#define RULE     "acl:1:/vms/100:ann@pve:PVEDesktopUser:\n"
#define MARKED   "#Keep this line: 0123abcd\nmemory: 64\n"
#define UNMARKED "memory: 64\n"

static void fill_with_sevens(void *bytes, size_t size)
{
    memset(bytes, 7, size);
}

static void a_rule_becomes_a_seat_only_on_the_guest_of_the_member(void **)
{
    static const struct {
        const char *users, *guest, *identity;
        bool gets_identity, gets_seat, keeps_rule;
    } cases[] = {
        {ANN RULE, MARKED, NULL, true, true, false},
        {ANN RULE, UNMARKED, NULL, true, true, false},
        {ANN, MARKED, NULL, true, false, false},    /* the user was deleted, and another has the name */
        {ANN, UNMARKED, NULL, false, false, false}, /* another guest has the id */
        {ANN RULE, UNMARKED, "of a deleted guest", true, false, true},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        auto record = pb_fleet_record_new(&arena);
        pb_fleet_record_set_mark(record, "0123abcd");
        pb_fleet_record_set_name(record, "office-1");
        pb_fleet_record_set_user(record, "ann@pve");
        pb_fleet_record_set_identity(record, cases[i].identity);
        record->vmid = 100;
        record->phase = 1;
        record->has_data = record->is_granted = true;
        const ProtobufCBinaryData bytes = atl_pack(&record->base, &arena);

        struct atl_error err = {0};
        struct config_tree tree;
        struct config_ops ops = {.arena = &arena};
        config_tree_init(&tree, 1);
        config_ops_put(&ops, MEMBER, bytes.data, bytes.len);
        config_ops_put_text(&ops, "user.cfg", cases[i].users);
        config_ops_put_text(&ops, "nodes/n1/lxc/100.conf", cases[i].guest);
        assert_atl_ok(config_ops_apply(&ops, &tree, &err), &err);
        assert_atl_ok(config_migrate_tree(&tree, ATL_STORED_FORMAT, fill_with_sevens, &err), &err);

        const struct config_file *file = config_tree_get(&tree, MEMBER);
        record = (void *)atl_unpack(&atl_msg_fleet_v1_Record, file->bytes, file->size, &arena);
        assert_int_equal(record->identity != NULL, cases[i].gets_identity);
        assert_true(record->has_has_seat);
        assert_int_equal(record->has_seat, cases[i].gets_seat);
        assert_int_equal(strstr(config_tree_text(&tree, "user.cfg"), RULE) != NULL, cases[i].keeps_rule);
        config_tree_done(&tree);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rule_becomes_a_seat_only_on_the_guest_of_the_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
