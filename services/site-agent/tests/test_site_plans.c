/* The decisions of recovery plans. */
#include "atl_test.h"

#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/storage/v1/storage.atl.h"
#include "core/devices.h"
#include "core/recovery/plan.h"
#include "pure/json_write.h"

static void no_verb_overwrites_a_guest_at_its_own_site(ATL_UNUSED void **state)
{
    const unsigned int writes = SITE_STEP(SITE_COPY_AHEAD) | SITE_STEP(SITE_RESTORE) | SITE_STEP(SITE_SWITCH);
    const unsigned int closes = SITE_STEP(SITE_STOP) | SITE_STEP(SITE_BACKUP) | SITE_STEP(SITE_LOCK);
    for (unsigned int facts = 0; facts < 32; facts++) {
        Atoll__Recovery__V1__Member member = pb_recovery_member();
        pb_recovery_member_set_type(&member, "qemu");
        member.is_here = (facts & 1) != 0;
        member.is_unsettled = (facts & 2) != 0;
        member.needs_fence = (facts & 4) != 0;
        member.needs_rescue = (facts & 8) != 0;
        const bool is_live = (facts & 16) != 0;

        assert_int_equal(site_plan_steps(member.is_here ? SITE_MOVE : SITE_RETURN, &member, is_live) & writes,
                         0);
        assert_int_equal(site_plan_steps(member.is_here ? SITE_RETURN : SITE_MOVE, &member, is_live) & closes,
                         closes);
        assert_int_equal((site_plan_steps(SITE_RECOVER, &member, is_live) & writes) == 0, member.is_here);
        assert_int_equal(site_plan_steps(SITE_REHEARSE, &member, is_live) &
                             (closes | SITE_STEP(SITE_SWITCH) | SITE_STEP(SITE_RELEASE)),
                         0);
    }
}

static void the_newest_sound_backup_counts(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *body = atl_json_format(
        &arena, "{'data':[{'volid':'a','vmid':'100','subtype':'qemu','ctime':20},"
                "{'volid':'b','vmid':100,'subtype':'qemu','ctime':10},"
                "{'volid':'c','vmid':100,'subtype':'lxc','ctime':30},"
                "{'volid':'d','vmid':101,'subtype':'qemu','ctime':40},"
                "{'volid':'e','vmid':100,'subtype':'qemu','ctime':50,'verification':{'state':'failed'}},"
                "{'volid':'f','vmid':100,'subtype':'qemu','ctime':60,'notes':'" SITE_RESCUE_NOTE "'}]}");
    const ProtobufCMessage *reply = NULL;
    assert_int_equal(atl_remote_reply_read(&atl_rpc_storage_v1_Storage_ListContent, body, strlen(body),
                                           &arena, &reply, NULL),
                     ATL_OK);
    const Atoll__Storage__V1__ListContentReply *backups = (const void *)reply;
    assert_string_equal(
        site_plan_choose_backup(backups, (struct site_backup_choice){100, "qemu", 0, NULL})->volid, "a");
    assert_string_equal(
        site_plan_choose_backup(backups, (struct site_backup_choice){100, "qemu", 20, NULL})->volid, "b");
    assert_null(site_plan_choose_backup(backups, (struct site_backup_choice){100, "qemu", 10, NULL}));
}

static void nothing_of_a_former_guest_counts(ATL_UNUSED void **state)
{
    char first[] = "1", second[] = "2", volid[] = "a";
    Atoll__Recovery__V1__Member known = {.identity = first};
    Atoll__Recovery__V1__Member member = {.identity = second};
    Atoll__Storage__V1__ContentRow row = {.volid = volid, .vmid = 100, .ctime = 1, .identity = first};
    const Atoll__Storage__V1__ListContentReply backups = {
        .n_entry = 1, .entry = (Atoll__Storage__V1__ContentRow *[]){&row}};
    assert_non_null(
        site_plan_choose_backup(&backups, (struct site_backup_choice){.vmid = 100, .member = &known}));
    assert_null(
        site_plan_choose_backup(&backups, (struct site_backup_choice){.vmid = 100, .member = &member}));

    /* A copy from before the identities has got one of its own. */
    assert_int_equal(site_member_match(&known, "3", true), ATL_GUEST_UNSURE);
    site_member_inherit(&member, &known);
    assert_int_equal(site_member_match(&member, "3", true), ATL_GUEST_OTHER);
}

static struct site_devices read_container(const char *file, struct atl_arena *arena)
{
    struct site_guest_settings settings;
    assert_int_equal(site_guest_settings_from_file("lxc", file, arena, &settings, NULL), ATL_OK);
    return site_devices_read("lxc", &settings.all, arena);
}

static void devices_find_their_places_on_the_way_back(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct site_devices there =
        read_container("net0: name=a,bridge=lan\nnet1: name=b,bridge=dmz\n", &arena);
    const struct site_devices here =
        read_container("net0: name=a,bridge=all\nnet1: name=b,bridge=all\nnet2: name=c,bridge=new\n", &arena);
    const struct site_mapping back = {.bridges = "all,old:new", .originals = &there};
    static const char *const wanted[] = {"lan", "dmz", "old"};
    assert_int_equal(here.count, ATL_COUNT(wanted));
    for (size_t i = 0; i < ATL_COUNT(wanted); i++)
        assert_string_equal(site_mapping_apply(&back, &here.items[i], &arena), wanted[i]);
}

static void a_volume_outside_the_backup_is_noticed(ATL_UNUSED void **state)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct site_devices devices =
        read_container("rootfs: ab:vm-1-disk-0\nmp0: ab:vm-1-disk-1,mp=/a,backup=1\nmp1: "
                       "ab:vm-1-disk-2,mp=/b\nmp2: /srv,mp=/c\nunused0: ab:vm-1-disk-3\n",
                       &arena);
    assert_int_equal(devices.count, 5);
    for (size_t i = 0; i < devices.count; i++)
        assert_int_equal(devices.items[i].is_left_out,
                         site_list_has("mp1,mp2,unused0", devices.items[i].key));
}

static void a_port_counts_if_others_can_reach_it(ATL_UNUSED void **state)
{
    const char *table =
        "   0: 0100007F:0019 00000000:0000 0A 0\n   1: 0200000A:0050 0100000A:9C40 01 0\n"
        "   0: 00000000000000000000000000000000:1538 00000000000000000000000000000000:0000 0A 0\n";
    assert_true(site_sockets_listen(table, 5432));
    assert_false(site_sockets_listen(table, 25));
    assert_false(site_sockets_listen(table, 80));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_verb_overwrites_a_guest_at_its_own_site),
        cmocka_unit_test(the_newest_sound_backup_counts),
        cmocka_unit_test(nothing_of_a_former_guest_counts),
        cmocka_unit_test(devices_find_their_places_on_the_way_back),
        cmocka_unit_test(a_volume_outside_the_backup_is_noticed),
        cmocka_unit_test(a_port_counts_if_others_can_reach_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
