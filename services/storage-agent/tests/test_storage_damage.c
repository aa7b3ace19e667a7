/* Volume uses, and the findings of the check in a cluster of three nodes. */
#include "atl_test.h"

#include "atl_test_disks.h"
#include "core/damage.h"
#include "core/report.h"

struct bench {
    struct atl_arena arena;
    struct storage_config config;
    struct storage_uses uses;
    const Atoll__Cluster__V1__GuestCheckReply *reply;
};

static int set_up(void **state)
{
    static const char text[] =
        "dir: local\n\tpath /l\n\ndir: alias\n\tpath /l\n\ndir: all\n\tpath /a\n\tshared 1\n";
    struct bench *bench = atl_new0(struct bench);
    *state = bench;
    bench->uses = (struct storage_uses){.arena = &bench->arena, .config = &bench->config};
    return (int)storage_config_read(text, sizeof text - 1, &bench->arena, &bench->config, NULL);
}

static int tear_down(void **state)
{
    struct bench *bench = *state;
    atl_arena_done(&bench->arena);
    free(bench);
    return 0;
}

static void vm(struct bench *bench, const char *node, unsigned int vmid, const char *text)
{
    storage_uses_read(&bench->uses,
                      atl_arena_format(&bench->arena, "nodes/%s/qemu-server/%u.conf", node, vmid), text,
                      strlen(text));
}

static uint32_t user_of(const struct bench *bench, const char *volid, bool with_owner)
{
    struct storage_volume volume;
    assert_int_equal(storage_volume_parse(volid, NULL, &volume, NULL), ATL_OK);
    const struct storage_use *use = storage_uses_find(&bench->uses, &volume, "n1", with_owner);
    return use != NULL ? use->guest->vmid : 0;
}

static void answer(struct bench *bench, struct storage_damage *damage, enum storage_round round,
                   const char *node, const char *has)
{
    const Atoll__Cluster__V1__InspectRequest *query = storage_damage_build_query(damage, round, node);
    Atoll__Cluster__V1__InspectedVolume present = {0};
    Atoll__Cluster__V1__InspectedVolume missing = {.absent = atl_arena_strdup(&bench->arena, "gone")};
    Atoll__Cluster__V1__InspectedVolume *volumes[16];
    const Atoll__Cluster__V1__InspectReply reply = {.n_volume = query->n_volid, .volume = volumes};
    for (size_t i = 0; i < query->n_volid; i++)
        volumes[i] = strcmp(has, "*") == 0 || strstr(has, query->volid[i]) != NULL ? &present : &missing;
    storage_damage_add_reply(damage, round, node, &reply);
}

/* n1 and n2 have these volumes; n3 does not answer. */
static const char *check(struct bench *bench, const char *n1, const char *n2)
{
    static const char *const nodes[] = {"n1", "n2", "n3"};
    struct storage_damage *damage = storage_damage_new(&bench->uses, nodes, ATL_COUNT(nodes));
    const char *text = "";
    static const char resources[] = "vm: 106\n\tcomment vm: 104\n";
    storage_damage_read_ha(damage, resources, sizeof resources - 1);
    storage_damage_unchecked(damage, "n3", "no answer");
    for (enum storage_round round = STORAGE_ROUND_OWN; round <= STORAGE_ROUND_SEARCH; round++) {
        answer(bench, damage, round, "n1", n1);
        answer(bench, damage, round, "n2", n2);
    }
    bench->reply = storage_damage_finish(damage);
    for (size_t i = 0; i < bench->reply->n_findings; i++) {
        const Atoll__Cluster__V1__GuestFinding *found = bench->reply->findings[i];
        text = atl_arena_format(&bench->arena, "%s%u %s %s\n", text, found->vmid, found->problem,
                                found->n_commands > 0 ? found->commands[0] : "-");
    }
    return text;
}

static void a_use_is_found_in_any_spelling(void **state)
{
    struct bench *bench = *state;
    vm(bench, "n1", 101,
       "SCSI0 = size=1G, file=alias:100/a.raw # data\r\nscsi1: /l/images/100/b.raw\n"
       "#scsi2: local:100/c.raw\n[old]\nide0: local:100/base-100-disk-0.raw/101/d.qcow2\n");
    assert_int_equal(user_of(bench, "local:100/a.raw", false), 101);
    assert_int_equal(user_of(bench, "local:900/base-900-disk-0.raw/100/a.raw", false), 101);
    assert_int_equal(user_of(bench, "local:100/b.raw", false), 101);
    assert_int_equal(user_of(bench, "local:100/base-100-disk-0.raw", false), 101);
    assert_int_equal(user_of(bench, "local:100/c.raw", true), 0);
}

static void guests_of_other_nodes_count_as_owners_and_on_shared_storage(void **state)
{
    struct bench *bench = *state;
    vm(bench, "n2", 101, "scsi0: local:100/a.raw\nscsi1: all:100/a.raw\nscsi2: local:101/a.raw\n");
    assert_int_equal(user_of(bench, "local:100/a.raw", true), 0);
    assert_int_equal(user_of(bench, "all:100/a.raw", false), 101);
    assert_int_equal(user_of(bench, "local:101/a.raw", true), 101);
    assert_int_equal(user_of(bench, "local:101/a.raw", false), 0);
}

static void only_a_disk_that_both_guests_reach_is_shared(void **state)
{
    struct bench *bench = *state;
    static const char drives[] =
        "scsi0: local:101/a.raw\nscsi1: all:101/a.raw\nide2: all:iso/x.iso,media=cdrom\n"
        "[old]\nscsi1: all:101/a.raw\n";
    vm(bench, "n1", 100, drives);
    vm(bench, "n2", 101, drives);
    assert_string_equal(check(bench, "*", "*"),
                        "100 shared-volume atoll vm set 100 --node n1 --delete scsi1\n"
                        "101 shared-volume -\n");
}

static void a_guest_is_sent_only_to_a_node_with_all_its_disks(void **state)
{
    struct bench *bench = *state;
    vm(bench, "n1", 100, "scsi0: local:100/a.raw\nide2: local:100/vm-100-cloudinit.raw,media=cdrom\n");
    vm(bench, "n1", 101, "scsi0: local:101/a.raw\nscsi1: local:101/b.raw\n");
    vm(bench, "n3", 102, "scsi0: local:102/a.raw\n");
    vm(bench, "old", 103, "scsi0: all:103/a.raw\n");
    vm(bench, "old", 104, "scsi0: local:104/a.raw\n");
    assert_string_equal(
        check(bench, "local:101/a.raw all:103/a.raw", "local:100/a.raw local:101/b.raw all:103/a.raw"),
        "100 missing-volume atoll cluster guest move 100 --target n2\n"
        "101 missing-volume atoll vm set 101 --node n1 --delete scsi1\n"
        "103 removed-node atoll cluster guest move 103 --target n1\n"
        "104 removed-node atoll cluster guest forget 104\n");
    assert_non_null(strstr(bench->reply->report, "Copy it from node n2"));
    assert_non_null(
        strstr(bench->reply->report,
               "Not checked on n3:\n  no answer\n\n5 guests, 4 problems found. The check is incomplete.\n"));
}

static void a_guest_of_a_removed_node_goes_where_most_disks_are(void **state)
{
    struct bench *bench = *state;
    vm(bench, "old", 105, "scsi0: all:105/a.raw\nscsi1: local:105/b.raw\nscsi2: local:105/c.raw\n");
    vm(bench, "old", 106, "scsi0: local:106/a.raw\nide2: all:iso/x.iso,media=cdrom\n");
    assert_string_equal(check(bench, "all:105/a.raw all:iso/x.iso", "all:105/a.raw local:105/b.raw"),
                        "105 removed-node atoll cluster guest move 105 --target n2\n"
                        "106 removed-node atoll ha resource delete vm:106\n");
    assert_non_null(strstr(bench->reply->findings[0]->remedy, "except local:105/c.raw (scsi2)."));
    assert_non_null(strstr(bench->reply->findings[1]->remedy, "has local:106/a.raw (scsi0)."));
    assert_string_equal(bench->reply->findings[1]->commands[1], "atoll cluster guest forget 106");
}

static void commands_quote_user_input(void **state)
{
    struct bench *bench = *state;
    assert_string_equal(storage_shell_word("serial=$(id)'x", &bench->arena), "'serial=$(id)'\\''x'");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void each_kind_of_disk_counts_as_a_use(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct storage_config config = {0};
    for (const struct atl_test_disk *disk = atl_test_disks(&scratch); disk->path != NULL; disk++) {
        struct storage_uses uses = {.arena = &scratch, .config = &config};
        storage_uses_read(&uses, disk->path, disk->text, strlen(disk->text));
        assert_int_equal(uses.count, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_disk_counts_as_a_use),
        TEST(a_use_is_found_in_any_spelling),
        TEST(guests_of_other_nodes_count_as_owners_and_on_shared_storage),
        TEST(only_a_disk_that_both_guests_reach_is_shared),
        TEST(a_guest_is_sent_only_to_a_node_with_all_its_disks),
        TEST(a_guest_of_a_removed_node_goes_where_most_disks_are),
        TEST(commands_quote_user_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
