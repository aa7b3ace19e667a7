/* The decisions of the bin, and the file of a guest on its way back. */
#include "atl_test.h"

#include "atoll/bin/v1/record.msg.h"
#include "core/bin/text.h"
#include "pure/base/array.h"
#include "pure/config/cluster_options.h"

static void only_an_explicit_zero_turns_the_bin_off(void **)
{
    assert_int_equal(atl_cluster_bin_days(NULL), 3);
    assert_int_equal(atl_cluster_bin_days("keyboard: de\n"), 3);
    assert_int_equal(atl_cluster_bin_days("bin: 7\n"), 7);
    assert_int_equal(atl_cluster_bin_days("bin: 0\n"), 0);
}

static void a_volume_is_kept_only_if_that_harms_nothing(void **)
{
    Atoll__Bin__V1__VolumeFacts facts = {
        .can_rename = true, .storage_total_bytes = 100, .storage_used_bytes = 95, .used_bytes = 10};
    assert_int_equal(atl_bin_judge_volume(&facts), ATL_BIN_IS_KEPT);
    facts.storage_used_bytes++;
    assert_int_equal(atl_bin_judge_volume(&facts), ATL_BIN_IS_TOO_FULL);
    facts.wipes = true;
    assert_int_equal(atl_bin_judge_volume(&facts), ATL_BIN_MUST_WIPE);
    facts.can_rename = false;
    assert_int_equal(atl_bin_judge_volume(&facts), ATL_BIN_CANNOT_RENAME);
    facts.is_foreign = true;
    assert_false(atl_bin_fate_destroys(atl_bin_judge_volume(&facts)));
}

static void a_deletion_waits_only_for_a_storage_that_can_return(void **)
{
    auto facts = pb_bin_volume_facts();
    assert_false(atl_bin_awaits_storage(&facts));
    pb_bin_volume_facts_set_error(&facts, "it does not answer");
    assert_true(atl_bin_awaits_storage(&facts));
    facts.is_missing = true;
    assert_false(atl_bin_awaits_storage(&facts));
}

static void a_guest_is_kept_with_any_of_its_volumes(void **)
{
    const Atoll__Bin__V1__VolumeFacts *const volumes[] = {&(Atoll__Bin__V1__VolumeFacts){.can_rename = false},
                                                          &(Atoll__Bin__V1__VolumeFacts){.can_rename = true}};
    struct atl_bin_deletion deletion = {.days = 1, .volumes = volumes};
    assert_int_equal(atl_bin_judge_guest(&deletion), ATL_BIN_IS_KEPT);
    deletion.volume_count = 1;
    assert_int_equal(atl_bin_judge_guest(&deletion), ATL_BIN_HAS_NO_VOLUME);
    deletion.volume_count = 2;
    assert_int_equal(atl_bin_judge_guest(&deletion), ATL_BIN_IS_KEPT);
    deletion.is_incomplete = true;
    assert_int_equal(atl_bin_judge_guest(&deletion), ATL_BIN_IS_INCOMPLETE);
    deletion.is_for_good = true;
    assert_int_equal(atl_bin_judge_guest(&deletion), ATL_BIN_IS_SKIPPED);
    deletion.days = 0;
    assert_int_equal(atl_bin_judge_guest(&deletion), ATL_BIN_IS_OFF);
}

/* The id is also the time of the deletion. */
static Atoll__Bin__V1__Record *add_entry(struct atl_bin *bin, uint32_t vmid, const char *pool, uint64_t bytes,
                                         struct atl_arena *arena)
{
    auto record = pb_bin_record_new(arena);
    auto volume = pb_bin_volume_new(arena);
    record->id = atl_arena_format(arena, "%" PRIu32 "-abcdef", vmid);
    record->time = record->expires = record->vmid = vmid;
    atl_bin_set_state(record, ATL_BIN_KEPT);
    pb_bin_record_set_type(record, "qemu");
    pb_bin_record_set_node(record, "n1");
    pb_bin_record_set_pool(record, pool);
    volume->volid = atl_arena_format(arena, "one:vm-%" PRIu32 "-disk-0", vmid);
    volume->kept = atl_bin_name_volume(record->id, 0, volume->volid, arena);
    volume->used_bytes = bytes;
    pb_bin_record_add_volume(record, arena, NULL, volume);
    ATL_PUSH(arena, bin, (struct atl_bin_entry){.record = record});
    return record;
}

static void the_oldest_of_the_largest_pool_goes_first_but_a_template_after_its_clones(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    const struct atl_bin_place here = {"one", "n1"};
    (void)add_entry(&bin, 100, NULL, 30, &arena);
    Atoll__Bin__V1__Record *clone = add_entry(&bin, 102, "large", 20, &arena);
    Atoll__Bin__V1__Record *template = add_entry(&bin, 101, "large", 20, &arena);
    assert_ptr_equal(atl_bin_choose(&bin, here)->record, template);
    pb_bin_record_set_gives_way(bin.items[0].record, true);
    assert_int_equal(atl_bin_choose(&bin, here)->record->vmid, 100);
    pb_bin_record_set_gives_way(bin.items[0].record, false);
    assert_null(atl_bin_choose(&bin, (struct atl_bin_place){"one", "n2"}));
    assert_null(atl_bin_choose(&bin, (struct atl_bin_place){"on", "n1"}));
    assert_false(atl_bin_has_expired(&bin, template, 100));
    assert_true(atl_bin_has_expired(&bin, template, 101));

    pb_bin_volume_set_parent(clone->volume[0], "base-101-disk-0");
    pb_bin_volume_add_clone(template->volume[0], &arena, NULL, clone->volume[0]->kept);
    assert_ptr_equal(atl_bin_choose(&bin, here)->record, clone);
    assert_false(atl_bin_has_expired(&bin, template, 1000));
    pb_bin_record_set_state(clone, "of-a-later-release");
    assert_false(atl_bin_has_expired(&bin, clone, 1000));
    assert_int_equal(atl_bin_bytes_at(&bin, here), 50);
}

static uint64_t mib(uint64_t count)
{
    return count << 20;
}

static struct atl_bin_space space_of(uint64_t avail_mib, uint64_t bin_mib)
{
    return (struct atl_bin_space){
        .capacity_bytes = mib(10000), .avail_bytes = mib(avail_mib), .bin_bytes = mib(bin_mib)};
}

static void entries_go_only_below_the_floor_and_only_if_that_helps(void **)
{
    const struct atl_bin_space large = {
        .capacity_bytes = mib(10 << 20), .avail_bytes = mib(16 << 10), .bin_bytes = mib(1 << 20)};
    assert_int_equal(atl_bin_shortage(large, 0), 0);
    assert_int_equal(atl_bin_shortage(space_of(500, 1000), 0), 0);
    assert_int_equal(atl_bin_shortage(space_of(400, 1000), 0), mib(100));
    assert_int_equal(atl_bin_shortage(space_of(400, 2), 0), 0);
    assert_int_equal(atl_bin_shortage(space_of(0, 2), 0), mib(500));
    assert_int_equal(atl_bin_shortage(space_of(500, 1000), mib(10)), mib(100));
    assert_int_equal(atl_bin_shortage(space_of(1800, 1000), UINT64_MAX), mib(200));
}

static void only_lasting_writes_push_entries_out(void **)
{
    struct atl_bin_trend trend = {0};
    assert_int_equal(atl_bin_watch(&trend, space_of(3000, 500), 100000), 0);
    assert_int_equal(atl_bin_watch(&trend, space_of(1900, 500), 101000), 0);
    assert_int_equal(atl_bin_watch(&trend, space_of(1500, 500), 102000), mib(500));
    /* The writer was a restore, which has ended with a new entry. */
    assert_int_equal(atl_bin_watch(&trend, space_of(1100, 2000), 103000), 0);
    assert_int_equal(atl_bin_watch(&trend, space_of(1100, 2000), 104000), 0);
}

static void the_bin_does_not_pay_for_an_unfinished_backup(void **)
{
    struct atl_bin_trend trend = {0};
    struct atl_bin_space filled = space_of(0, 500);
    filled.is_borrowed = true;
    assert_int_equal(atl_bin_watch(&trend, filled, 100000), 0);
    assert_int_equal(atl_bin_watch(&trend, space_of(0, 500), 101000), 0);
    assert_int_equal(atl_bin_watch(&trend, space_of(0, 500), 102000), mib(500));
}

static void space_that_comes_late_is_not_freed_twice(void **)
{
    struct atl_bin_trend trend = {0};
    struct atl_bin_space space = space_of(400, 1000);
    space.frees_late = true;
    assert_int_equal(atl_bin_watch(&trend, space, 100000), mib(100));
    space.bin_bytes -= mib(200);
    assert_int_equal(atl_bin_watch(&trend, space, 101000), 0);
    assert_int_equal(atl_bin_watch(&trend, space, 140000), 0);
    assert_int_equal(atl_bin_watch(&trend, space, 141000), mib(100));
}

static void a_full_storage_takes_only_its_own_volumes(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    const struct atl_bin_place here = {"one", "n1"};
    Atoll__Bin__V1__Record *record = add_entry(&bin, 100, NULL, 30, &arena);
    assert_null(atl_bin_split(record, here, "100-123456", &arena));

    auto other = pb_bin_volume_new(&arena);
    pb_bin_volume_set_volid(other, "two:vm-100-disk-0");
    pb_bin_record_add_volume(record, &arena, NULL, other);
    const Atoll__Bin__V1__Record *part = atl_bin_split(record, here, "100-123456", &arena);
    assert_non_null(part);
    assert_int_equal(atl_bin_state_of(part), ATL_BIN_REMOVING);
    assert_int_equal(part->n_volume, 1);
    assert_string_equal(part->volume[0]->volid, "one:vm-100-disk-0");
    assert_int_equal(atl_bin_state_of(record), ATL_BIN_KEPT);
    assert_int_equal(record->n_volume, 1);
    assert_ptr_equal(record->volume[0], other);
}

static enum atl_bin_access access_of(const Atoll__Bin__V1__Record *record, const char *rule,
                                     struct atl_arena *arena)
{
    const char *text = atl_arena_format(arena, "user:ann@pve:1:0::::::\npool:lab::::\nacl:1:%s:\n", rule);
    struct atl_subject subject;
    atl_subject_assume(&subject, atl_acl_parse(text, strlen(text), arena, NULL), "ann@pve", arena);
    return atl_bin_access_of(record, &subject);
}

static void an_owner_needs_the_right_then_and_now(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    Atoll__Bin__V1__Record *record = add_entry(&bin, 100, "lab", 1, &arena);
    assert_int_equal(access_of(record, "/pool/lab:ann@pve:PVEVMAdmin", &arena), ATL_BIN_HIDDEN);
    assert_int_equal(access_of(record, "/storage/one:ann@pve:PVEDatastoreAdmin", &arena), ATL_BIN_OWNED);
    pb_bin_record_add_owner(record, &arena, NULL, atl_arena_strdup(&arena, "ann@pve"));
    assert_int_equal(access_of(record, "/pool/lab:ann@pve:PVEVMAdmin", &arena), ATL_BIN_OWNED);
    assert_int_equal(access_of(record, "/pool/lab:ann@pve:PVEVMUser", &arena), ATL_BIN_HIDDEN);
}

static void a_rule_that_went_with_the_guest_counts_for_the_own_deletion(void **)
{
    static const struct {
        const char *deleter, *settings;
        enum atl_bin_access expected;
    } cases[] = {
        {"ann@pve", "users=ann%40pve&roles=PVEVMAdmin&propagate=1", ATL_BIN_OWNED},
        {"ann@pve!ci", "users=ann%40pve&roles=PVEVMAdmin&propagate=1", ATL_BIN_OWNED},
        {"root@pam", "users=ann%40pve&roles=PVEVMAdmin&propagate=1", ATL_BIN_HIDDEN},
        {"ann@pve", "users=ann%40pve&roles=PVEVMUser&propagate=1", ATL_BIN_HIDDEN},
        {"ann@pve", "users=ben%40pve&roles=PVEVMAdmin&propagate=1", ATL_BIN_HIDDEN},
        {"ann@pve", "groups=gone&roles=PVEVMAdmin&propagate=1", ATL_BIN_HIDDEN},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_bin bin = {0};
        Atoll__Bin__V1__Record *record = add_entry(&bin, 100, NULL, 1, &arena);
        auto rule = pb_bin_belonging_new(&arena);
        pb_bin_belonging_set_kind(rule, ATL_BIN_PERMISSION);
        pb_bin_belonging_set_settings(rule, cases[i].settings);
        pb_bin_record_add_belonging(record, &arena, NULL, rule);
        pb_bin_record_add_owner(record, &arena, NULL, atl_arena_strdup(&arena, "ann@pve"));
        record->deletion = atl_arena_format(
            &arena, "UPID:n1:00000001:00000002:00000003:qmdestroy:100:%s:", cases[i].deleter);
        assert_int_equal(access_of(record, "/pool/lab:ann@pve:PVEAuditor", &arena), cases[i].expected);
    }
}

static void a_guest_does_not_name_a_volume_that_was_not_kept(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    struct atl_list lost = {0};
    Atoll__Bin__V1__Record *record = add_entry(&bin, 100, NULL, 1, &arena);
    pb_bin_volume_set_place(record->volume[0], "one:vm-101-disk-3");
    assert_string_equal(
        compute_bin_place_volumes(
            "#one:vm-100-disk-0\nscsi0: one:vm-100-disk-0,size=1G\nscsi1: two:vm-100-disk-0\n"
            "scsi2: one:vm-200-disk-0\nide2: one:iso/a.iso\n\n[old]\nscsi0: file=one:vm-100-disk-0\n",
            record, 101, &lost, &arena),
        "#one:vm-100-disk-0\nscsi0: one:vm-101-disk-3,size=1G\n"
        "ide2: one:iso/a.iso\n\n[old]\nscsi0: file=one:vm-101-disk-3\n");
    assert_int_equal(lost.count, 2);
    assert_string_equal(compute_bin_entry_of(compute_bin_placeholder(record, &arena), &arena), record->id);
    assert_null(compute_bin_entry_of("#atoll-bin 100-abcdef\nmemory: 16\n", &arena));
}

static void the_state_before_a_rollback_names_only_the_copies(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct compute_bin_copy copies[] = {{"one:vm-100-disk-0", "one:vm-100-disk-5"},
                                              {"one:vm-100-disk-1", "one:vm-100-disk-6"},
                                              {"one:vm-100-disk-2", "one:vm-100-disk-7"}};
    assert_string_equal(
        compute_bin_describe_state("#one:vm-100-disk-0\njournal: abc\nlock: rollback\nparent: old\nscsi0: "
                                   "file=one:vm-100-disk-0,size=1G\n"
                                   "unused0: one:vm-100-disk-1\nunused1: one:vm-100-disk-10\nvmstatestorage: "
                                   "one\n\n[old]\nscsi0: one:vm-100-disk-0\n",
                                   copies, ATL_COUNT(copies), &arena),
        "#one:vm-100-disk-0\nscsi0: file=one:vm-100-disk-5,size=1G\nunused0: "
        "one:vm-100-disk-6\nvmstatestorage: one\n"
        "unused1: one:vm-100-disk-7\n\n");
}

static void a_guest_loses_its_briefest_state(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_bin bin = {0};
    for (int i = 0; i < 6; i++) {
        auto record = pb_bin_record_new(&arena);
        record->vmid = 100;
        record->time = i < 3 ? i : 3600 + i; /* the guest has worked for an hour before the fourth entry */
        pb_bin_record_set_type(record, "qemu");
        atl_bin_set_state(record, ATL_BIN_KEPT);
        pb_bin_record_set_snapshot(record, i == 0 ? NULL : "old");
        pb_bin_record_set_identity(record, i == 1 ? "earlier" : "present");
        ATL_PUSH(&arena, &bin, (struct atl_bin_entry){.record = record});
    }
    assert_ptr_equal(atl_bin_find_surplus_state(&bin, 100, "present"), &bin.items[4]);
    assert_null(atl_bin_find_surplus_state(&bin, 101, "present"));
    atl_bin_set_state(bin.items[4].record, ATL_BIN_REMOVING);
    assert_null(atl_bin_find_surplus_state(&bin, 100, "present"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_explicit_zero_turns_the_bin_off),
        cmocka_unit_test(a_volume_is_kept_only_if_that_harms_nothing),
        cmocka_unit_test(a_deletion_waits_only_for_a_storage_that_can_return),
        cmocka_unit_test(a_guest_is_kept_with_any_of_its_volumes),
        cmocka_unit_test(the_oldest_of_the_largest_pool_goes_first_but_a_template_after_its_clones),
        cmocka_unit_test(entries_go_only_below_the_floor_and_only_if_that_helps),
        cmocka_unit_test(only_lasting_writes_push_entries_out),
        cmocka_unit_test(the_bin_does_not_pay_for_an_unfinished_backup),
        cmocka_unit_test(space_that_comes_late_is_not_freed_twice),
        cmocka_unit_test(a_full_storage_takes_only_its_own_volumes),
        cmocka_unit_test(an_owner_needs_the_right_then_and_now),
        cmocka_unit_test(a_rule_that_went_with_the_guest_counts_for_the_own_deletion),
        cmocka_unit_test(a_guest_does_not_name_a_volume_that_was_not_kept),
        cmocka_unit_test(the_state_before_a_rollback_names_only_the_copies),
        cmocka_unit_test(a_guest_loses_its_briefest_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
