/* The decisions of recovery plans. */
#include "atl_test.h"

#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/storage/v1/storage.atl.h"
#include "core/devices.h"
#include "core/recovery/guard.h"
#include "core/recovery/history.h"
#include "pure/base/array.h"
#include "pure/codec/json_write.h"

static void no_verb_overwrites_a_guest_at_its_own_site(void **)
{
    const unsigned int writes = SITE_STEP(SITE_COPY_AHEAD) | SITE_STEP(SITE_RESTORE) | SITE_STEP(SITE_SWITCH);
    const unsigned int closes = SITE_STEP(SITE_STOP) | SITE_STEP(SITE_BACKUP) | SITE_STEP(SITE_LOCK);
    for (unsigned int facts = 0; facts < 32; facts++) {
        auto member = pb_recovery_member();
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

static void the_newest_sound_backup_counts(void **)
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
        site_plan_choose_backup(backups, (struct site_backup_choice){100, "qemu", 0, NULL, NULL})->volid,
        "a");
    assert_string_equal(
        site_plan_choose_backup(backups, (struct site_backup_choice){100, "qemu", 20, NULL, NULL})->volid,
        "b");
    assert_null(site_plan_choose_backup(backups, (struct site_backup_choice){100, "qemu", 10, NULL, NULL}));
}

static void nothing_of_a_former_guest_counts(void **)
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

static void a_return_without_identities_counts_only_for_its_guest(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char type[] = "lxc";
    Atoll__Storage__V1__ContentRow row = {.volid = type,
                                          .subtype = type,
                                          .vmid = 1240,
                                          .ctime = 1,
                                          .notes = atl_arena_format(&arena, SITE_RETURN_NOTE, 240)};
    const Atoll__Storage__V1__ListContentReply backups = {
        .n_entry = 1, .entry = (Atoll__Storage__V1__ContentRow *[]){&row}};
    assert_non_null(site_guard_find_backup(
        &backups, &(Atoll__Recovery__V1__Member){.vmid = 240, .type = type}, 1000, 0, &arena));
    assert_null(site_guard_find_backup(&backups, &(Atoll__Recovery__V1__Member){.vmid = 1240, .type = type},
                                       1000, 0, &arena));
}

/* The backups that a broken restore has used may be pruned later. */
static void a_torn_copy_is_never_the_newest_data(void **)
{
    char type[] = "qemu";
    Atoll__Recovery__V1__Member member = {.type = type, .copy_time = 20};
    const struct site_occupant copy = {
        .type = type, .has_tag = true, .comes_from_backup = true, .newest_backup = 10};
    assert_int_equal(site_guard_judge(&member, &copy), SITE_IS_NEWER);
    site_history_forget_copy(&(Atoll__Recovery__V1__State){0}, &member);
    assert_int_equal(site_guard_judge(&member, &copy), SITE_MAY_BE_COPY);
}

/* Each letter is a form. */
static Atoll__Recovery__V1__Need *make_need(const char *kind, const char *letters, struct atl_arena *arena)
{
    auto need = pb_recovery_need_new(arena);
    pb_recovery_need_set_kind(need, kind);
    pb_recovery_need_set_name(need, "web");
    for (const char *letter = letters ?: ""; *letter != '\0'; letter++)
        pb_recovery_need_add_forms(need, arena, NULL, atl_arena_strndup(arena, letter, 1));
    return letters != NULL ? need : NULL;
}

static void only_carried_permissions_are_revoked(void **)
{
    static const struct {
        const char *wanted, *present, *carried;
        bool is_back;
        const char *result; /* granted, revoked and foreign */
    } cases[] = {
        {"ab", "bcd", "bc", false, "a c d"}, {"a", "", "a", false, "a  "},  {"ab", "cd", "bc", true, "a c d"},
        {"a", "c", NULL, true, "  c"},       {"a", NULL, "a", true, "a  "},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct site_need_states states = {make_need("permission", cases[i].wanted, &arena),
                                                make_need("permission", cases[i].present, &arena),
                                                make_need("permission", cases[i].carried, &arena)};
        const struct site_grants grants = site_grants_merge(states, cases[i].is_back, &arena);
        assert_string_equal(atl_arena_format(&arena, "%s %s %s", atl_list_to_text(&grants.granted, &arena),
                                             atl_list_to_text(&grants.revoked, &arena),
                                             atl_list_to_text(&grants.foreign, &arena)),
                            cases[i].result);
    }
}

static void only_untouched_objects_of_the_plan_are_updated(void **)
{
    static const struct {
        const char *kind, *present, *carried;
        bool is_back;
        enum site_need_verdict verdict;
    } cases[] = {
        {"set", "xba", NULL, false, SITE_NEED_SAME},
        {"security group", "xba", NULL, false, SITE_NEED_DIFFERS},
        {"set", "xa", "xa", false, SITE_NEED_UPDATE},
        {"set", "xc", "xa", false, SITE_NEED_DIFFERS},
        {"set", "xa", "xa", true, SITE_NEED_DIFFERS},
        {"pool", "xa", NULL, false, SITE_NEED_DIFFERS},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *kind = cases[i].kind;
        const struct site_need_states states = {make_need(kind, "xab", &arena),
                                                make_need(kind, cases[i].present, &arena),
                                                make_need(kind, cases[i].carried, &arena)};
        assert_int_equal(site_need_judge(states, cases[i].is_back, &arena), cases[i].verdict);
    }
    assert_string_equal(site_pool_map("a:x,a/b:y", "a/b/c", false, &arena), "y/c");
    assert_string_equal(site_pool_map("a:x", "xy", true, &arena), "xy");
    assert_null(site_addresses_map_pools("a:x", NULL, false, &arena));
    assert_true(site_pool_map_names("a:a", "a/b", &arena));
    assert_false(site_pool_map_names("a:a", "ab", &arena));

    char *forms[] = {(char[]){"group=g&source=%2Bpool/a/b&dest=%2Bpool/ab"}};
    const Atoll__Recovery__V1__Need group = {.forms = forms, .n_forms = 1};
    const Atoll__Recovery__V1__Need *mapped = site_need_map_pools("a:x", &group, false, &arena);
    assert_string_equal(mapped->forms[0], "group=g&source=%2Bpool/x/b&dest=%2Bpool/ab");
    assert_string_equal(site_need_map_pools("a:x", mapped, true, &arena)->forms[0], forms[0]);
}

static void a_flood_of_changes_pushes_no_rule_out(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto plan = pb_recovery_state();
    const int64_t start = 2 * (int64_t)SITE_HISTORY_S;
    for (int64_t i = 0; i < 400; i++) {
        struct site_needs found = {0};
        ATL_PUSH(&arena, &found, make_need("alias", "a", &arena));
        found.items[0]->forms[0] = atl_arena_format(&arena, "%0999" PRId64, i);
        site_history_record_needs(&plan, &found, start + i * 600, &arena);
    }
    assert_in_range(plan.n_former_needs, 100, 200);
    assert_true(atl_text_ends(site_history_needs(&plan, start + 1, &arena).items[0]->forms[0], "000"));
}

static struct site_devices read_container(const char *file, struct atl_arena *arena)
{
    struct site_guest_settings settings;
    assert_int_equal(site_guest_settings_from_file("lxc", file, arena, &settings, NULL), ATL_OK);
    return site_devices_read("lxc", &settings.all, arena);
}

static void devices_find_their_places_on_the_way_back(void **)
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

static void a_volume_outside_the_backup_is_noticed(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct site_devices devices =
        read_container("rootfs: ab:vm-1-disk-0\nmp0: ab:vm-1-disk-1,mp=/a\nmp1: "
                       "ab:vm-1-disk-2,mp=/b,backup=0\nmp2: /srv,mp=/c\nunused0: ab:vm-1-disk-3\n",
                       &arena);
    const struct site_devices present = read_container("mp0: ab:vm-1-disk-1,mp=/a\n", &arena);
    struct site_devices stored =
        site_devices_from_text("lxc", site_devices_to_text(&devices, &arena), &arena);
    assert_int_equal(devices.count, 5);
    for (size_t i = 0; i < devices.count; i++)
        assert_int_equal(devices.items[i].is_left_out,
                         site_list_has("mp1,mp2,unused0", devices.items[i].key));
    assert_null(site_devices_find_stayed(&present, &stored, &arena));

    site_devices_mark_unsaved(&devices, &arena);
    stored = site_devices_from_text("lxc", site_devices_to_text(&devices, &arena), &arena);
    assert_string_equal(site_devices_find_stayed(&present, &stored, &arena), "mp0");
}

static void a_port_counts_if_others_can_reach_it(void **)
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
        cmocka_unit_test(a_return_without_identities_counts_only_for_its_guest),
        cmocka_unit_test(a_torn_copy_is_never_the_newest_data),
        cmocka_unit_test(only_carried_permissions_are_revoked),
        cmocka_unit_test(only_untouched_objects_of_the_plan_are_updated),
        cmocka_unit_test(a_flood_of_changes_pushes_no_rule_out),
        cmocka_unit_test(devices_find_their_places_on_the_way_back),
        cmocka_unit_test(a_volume_outside_the_backup_is_noticed),
        cmocka_unit_test(a_port_counts_if_others_can_reach_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
