/* The record of changes: differences, secrets, gaps, undo plans and the bound of the database. */
#include "atl_test.h"

#include <sys/stat.h>
#include <unistd.h>

#include "changes/database.h"
#include "core/changes/compare.h"
#include "core/changes/undo.h"
#include "pure/codec/pack.h"

#define VM    "nodes/n1/qemu-server/100.conf"
#define CT    "nodes/n1/lxc/100.conf"
#define RULES "firewall/100.fw"
#define DISK  "local:100/vm-100-disk-0.raw"

static struct atl_arena arena;
static struct atl_error err;

static int free_arena(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static struct config_changed_file changed(const char *path, const char *before, const char *after)
{
    return (struct config_changed_file){
        path, {{before, before != NULL ? strlen(before) : 0}, {after, after != NULL ? strlen(after) : 0}}};
}

static struct config_entries entries_of(const struct config_changed_file *files, size_t count)
{
    return config_changes_compare(
        &(const struct config_commit){.revision = {1, 5}, .files = files, .count = count}, &arena);
}

static const char *describe(struct config_entries entries)
{
    const char *text = "";
    for (size_t i = 0; i < entries.count; i++) {
        const Atoll__Changes__V1__Entry *entry = entries.items[i]->entry;
        text = atl_arena_format(&arena, "%s%s%s %s%s%s [%s]", text, i > 0 ? "; " : "", entry->action,
                                entry->object, entry->part != NULL ? " " : "", entry->part ?: "",
                                config_change_summary(entry, &arena));
    }
    return text;
}

static void each_file_gives_the_differences_of_its_objects(void **)
{
    static const char *const cases[][4] = {
        {VM, "cores: 1\nonboot: 1\n", "cores = 2\nname: web\n",
         "change guest/100 [cores: 1 -> 2, -onboot: 1, +name: web]"},
        {VM, "cores: 1\n", "cores: 1\nlock: backup\nparent: a\n[special:cloudinit]\nname: a\n", ""},
        {VM, "cores: 1\nname: a\n", "cores: 1\nname: a\n[PENDING]\ncores: 2\ndelete: name\n",
         "change guest/100 [cores: 1 -> 2, -name: a]"},
        {VM, "cores: 1\n[PENDING]\ncores: 2\n", "cores: 2\n", ""},
        {VM, "cores: 1\n", "cores: 1\n[a]\ncores: 1\nsnapstate: prepare\n", ""},
        {VM, "cores: 1\n", "cores: 1\n[a]\ncores: 1\nsnaptime: 5\n",
         "change guest/100 snapshot/a [+snapshot: a]"},
        {VM, "[a]\ncores: 1\n", "[a]\ncores: 1\nonboot: 1\n", "change guest/100 snapshot/a [+onboot: 1]"},
        {VM, "", "#a\n#token=b\n#c\n#secret%3A\n#d\n#\n#e\n",
         "change guest/100 [+description: a ********** c ********** **********  e]"},
        {CT, "", "lxc.cap.drop: a\nlxc.cap.drop: b\n", "change guest/100 [+lxc.cap.drop: a b]"},
        {"storage.cfg", "dir: a\n\tpath /a\n\ndir: b\n\tpath /b\n\ndir: c\n\tpath /c\n",
         "dir: a\n\tpath /a\n\ndir: b\n\tpath /x\n\ndir: c\n\tpath /c\n",
         "change storage/b [path: /b -> /x]"},
        {"storage.cfg", "dir: a\n\tpath /a\n\ndir: ab\n\tpath /a\n", "dir: ab\n\tpath /a\n",
         "delete storage/a [-type: dir, -path: /a]"},
        {"storage.cfg", "dir: a\n\tpath /a\n", "dir: a\n\tpath /a\n\tshared 1\n",
         "change storage/a [+shared: 1]"},
        {"jobs.cfg", "", "realm-sync: s\n\trealm ad\n\nvzdump: b\n\tall 1\n",
         "create job/b [+type: vzdump, +all: 1]; create job/s [+type: realm-sync, +realm: ad]"},
        {"user.cfg", "user:a@pve:1:0::::::\npool:p::100::\n",
         "user:a@pve:0:0::::::7:\npool:p::100,101::\nacl:1:/:@g:Admin:\n",
         "change permission/ [+@g Admin: granted]; change pool/p [+guest/101: member]; change user/a@pve "
         "[enable: 1 -> 0]"},
        {"user.cfg", "group:a:::\ngroup:a:::\n", "group:a:::\n", ""},
        {"user.cfg", "group:a:::\ngroup:b:::\ngroup:c:::", "group:c:::\ngroup:a:::\ngroup:b:::\n", ""},
        {"user.cfg", "group:c:::\ngroup:d:::\ngroup:e:::\ngroup:f:::\n",
         "group:a:::\ngroup:b:::\ngroup:c:::\ngroup:d:::\ngroup:e:::\n",
         "create group/a []; create group/b []; delete group/f []"},
        {"pool-names.cfg", NULL, "pool: p\n\tdisplay-name Shop\n", "change pool/p [+display-name: Shop]"},
        {"mapping/usb.cfg", "", "stick\n\tmap node=n1,id=1:2\n",
         "create usb-mapping/stick [+map: node=n1,id=1:2]"},
        {"nodes/n1/config", NULL, "#hello\n", "change node/n1 [+description: hello]"},
        {"ceph.conf", "[global]\n size = 2\n", "[global]\n size = 3\n",
         "change file/ceph.conf [[global] size: 2 -> 3]"},
        {RULES, "[RULES]\nIN DROP\nIN ACCEPT\nOUT DROP\n", "[RULES]\nOUT DROP\nIN DROP\nIN ACCEPT\n",
         "change guest/100 firewall/rules [rule: OUT DROP (position 2 -> 0)]"},
        {RULES, "[RULES]\nIN DROP\nOUT DROP\n", "[RULES]\n|IN REJECT\nOUT DROP\n",
         "change guest/100 firewall/rules [rule: IN DROP -> |IN REJECT]"},
        {"firewall/cluster.fw", "[IPSET ss]\n10.0.0.1\n",
         "[IPSET ss]\n10.0.0.1\n10.0.0.2\n[group Gg]\nIN DROP\n",
         "change ipset/ss [+10.0.0.2: member]; create security-group/gg [+name: Gg]; change "
         "security-group/gg "
         "firewall/rules [+rule: IN DROP]"},
        {".state/directory/n2", "x", NULL, "delete node/n2 []"},
        {".state/lock/guest-100", NULL, "x", ""},
        {"sdn/running/zones.cfg", NULL, "simple: a\n", ""},
        {".storage.cfg.swp", NULL, "x", ""},
        {"nodes/n1/.qemu-server/100.conf.bak", NULL, "x", ""},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct config_changed_file file = changed(cases[i][0], cases[i][1], cases[i][2]);
        assert_string_equal(describe(entries_of(&file, 1)), cases[i][3]);
    }
}

static void a_move_keeps_the_guest_and_a_removal_comes_last(void **)
{
    const struct config_changed_file move[] = {changed("nodes/n0/qemu-server/100.conf", NULL, "cores: 1\n"),
                                               changed(VM, "cores: 1\n", NULL)};
    assert_string_equal(describe(entries_of(move, 2)), "change guest/100 [node: n1 -> n0]");
    const struct config_changed_file removal[] = {changed(VM, "", NULL),
                                                  changed(RULES, "[RULES]\nIN DROP\n", NULL)};
    assert_string_equal(describe(entries_of(removal, 2)),
                        "change guest/100 firewall/rules [-rule: IN DROP]; delete guest/100 [-node: n1]");
}

static void no_secret_reaches_an_entry(void **)
{
    static const char *const cases[][2] = {
        {VM, "cipassword: hunter2\n"},
        {VM, "[PENDING]\ncipassword: hunter2\n"},
        {VM, "cipasword: hunter2\n"},
        {VM, "hunter2\n"},
        {VM, "args: -object x,data=hunter2\n"},
        {VM, "#Root Password%3A hunter2\n"},
        {VM, "#see http%3A//a/ and https%3A//u%3Ahunter2@b/\n"},
        {VM, "#a\n#**Password%3A**\n#\n#x\n#hunter2\n"},
        {CT, "env: A=hunter2\n"},
        {CT, "lxc.environment: A=hunter2\n"},
        {"datacenter.cfg", "http_proxy: http://u:hunter2@proxy:3128\n"},
        {"storage.cfg", "cifs: a\n\tpassword hunter2\n"},
        {"storage.cfg", "cifs: a\n\toptions pass=hunter2\n"},
        {"domains.cfg", "openid: a\n\tclient-key hunter2\n"},
        {"status.cfg", "influxdb: a\n\ttoken hunter2\n"},
        {"notifications.cfg",
         "webhook: a\n\turl https://a/hunter2\n\theader name=A,value=hunter2\n\tbody hunter2\n"},
        {"priv/notifications.cfg", "webhook: a\n\tsecret name=a,value=hunter2\n"},
        {"priv/acme/plugins.cfg", "dns: a\n\tdata hunter2\n"},
        {"ha/fence.cfg", "device: n1\n\toptions passwd=hunter2\n"},
        {"ceph.conf", "[client.a]\nkey = hunter2\n"},
        {"user.cfg", "user:a@pve:1:0:::::hunter2:\n"},
        {"user.cfg", "hunter2\n"},
        {"priv/shadow.cfg", "a:hunter2:\n"},
        {"priv/token.cfg", "a@pve!ci hunter2\n"},
        {"priv/storage/a.pw", "hunter2"},
        {"notes.txt", "hunter2"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        for (int is_removal = 0; is_removal < 2; is_removal++) {
            const struct config_changed_file file =
                changed(cases[i][0], is_removal ? cases[i][1] : NULL, is_removal ? NULL : cases[i][1]);
            const struct config_entries entries = entries_of(&file, 1);
            if (entries.count != 1)
                fail_msg("%s gives %zu entries", cases[i][1], entries.count);
            const ProtobufCBinaryData bytes = atl_pack(&entries.items[0]->base, &arena);
            if (memmem(bytes.data, bytes.len, "hunter2", strlen("hunter2")) != NULL)
                fail_msg("%s: %s", cases[i][0], describe(entries));
        }
    }
}

/* Returns the call or the refusal. `now` is the file at the time of the undo. */
static const char *plan_of(const char *path, const char *before, const char *after, const char *now)
{
    const struct config_changed_file file = changed(path, before, after);
    struct config_undo undo = {.stored = entries_of(&file, 1).items[0], .arena = &arena};
    struct config_tree tree;
    config_tree_init(&tree, 1);
    assert_atl_ok(config_tree_load(&tree, path, now ?: after, strlen(now ?: after), 1, &err), &err);
    if (strcmp(path, RULES) == 0)
        assert_atl_ok(config_tree_load(&tree, CT, "", 0, 1, &err), &err);
    const enum atl_code code = config_undo_plan(&undo, &tree, &err);
    config_tree_done(&tree);
    if (code != ATL_OK)
        return strchr(err.text, ':') + 2;

    const char *text = strrchr(undo.rpc->name, '.') + 1;
    for (size_t i = 0; i < undo.params.count; i++)
        if (strstr("node vmid digest", undo.params.items[i].name) == NULL)
            text = atl_arena_format(&arena, "%s %s=%s", text, undo.params.items[i].name,
                                    undo.params.items[i].value);
    return text;
}

static void an_undo_is_one_call_or_a_reason(void **)
{
#define A "IN DROP # [id=r000000a]\n"
#define B "OUT DROP # [id=r000000b]\n"
#define C "IN ACCEPT -p tcp # web [id=r000000c]\n"
    /* NOLINTBEGIN(bugprone-suspicious-missing-comma): the files are made of parts */
    static const char *const cases[][5] = {
        {VM, "cores: 1\n", "cores: 2\nonboot: 1\n", NULL, "UpdateConfig cores=1 delete=onboot"},
        {VM, "cores: 1\n", "cores: 2\n", "cores: 3\n", "the setting 'cores' was changed again"},
        {VM, "scsi0: " DISK "\n", "unused0: " DISK "\n", NULL, "UpdateConfig scsi0=" DISK},
        {VM, "unused0: " DISK "\n", "scsi0: " DISK "\n", NULL, "UpdateConfig delete=scsi0"},
        {VM, "scsi0: " DISK "\n", "unused0: " DISK "\n", "", "UpdateConfig scsi0=" DISK},
        {VM, "unused0: " DISK "\n", "", NULL, "the disk " DISK " was deleted; look for it in the bin"},
        {CT, "mp0: " DISK ",mp=/a\n", "", NULL, "the disk " DISK " was deleted; look for it in the bin"},
        {VM, "", "unused0: " DISK "\n", NULL, "it has only unused disks"},
        {VM, "scsi0: " DISK "\n", "unused0: " DISK "\n", "sata0: " DISK "\n",
         "the disk " DISK " is now attached as sata0"},
        {VM, "scsi0: " DISK ",size=1G\n", "scsi0: " DISK ",size=2G\n", NULL, "the disk " DISK " was resized"},
        {VM, "cipassword: a\n", "cipassword: b\n", NULL,
         "the record does not keep the old value of 'cipassword'"},
        {VM, "", "cipassword: b\n", NULL, "UpdateConfig delete=cipassword"},
        {VM, "#a\n", "#token=b\n", NULL, "UpdateConfig description=a"},
        {VM, "#a\n#token=b\n", "", NULL, "the record does not keep the old value of 'description'"},
        {VM, "#http%3A//a%3Ab@c/\n", "", NULL, "the record does not keep the old value of 'description'"},
        {"storage.cfg", "", "pbs: a\n\tencryption-key 1\n", NULL, "that would discard the key of backups"},
        {"replication.cfg", "local: 100-0\n\ttarget b\n\tsource a\n\tremove_job full\n", "", NULL,
         "CreateJob type=local target=b"},
        {"jobs.cfg", "other: a\n", "", NULL, "no method sets 'type'"},
        {"user.cfg", "acl:0:/pool/p:@g,a@pve!t:R:\n", "", NULL,
         "UpdateAcl path=/pool/p groups=g tokens=a@pve!t roles=R propagate=0"},
        {"user.cfg", "acl:1:/:@g:R:\nacl:1:/:@h:S:\n", "", NULL, "it has too many parts for one call"},
        {"user.cfg", "acl:1:/:@g:R:\n", "acl:1:/:@h:R:\n", NULL, "it has too many parts for one call"},
        {RULES, "[OPTIONS]\npolicy_in: DROP # x\n", "[OPTIONS]\nenable: 1\n", NULL,
         "SetCt policy_in=DROP delete=enable"},
        {CT, "", "lxc.cap.drop: a\n", NULL, "no method sets 'lxc.cap.drop'"},
        {RULES, "[RULES]\n" A, "[RULES]\n" A B, NULL, "DeleteCt pos=r000000b"},
        {RULES, "[RULES]\n" A C, "[RULES]\n" A, "[RULES]\n" B A,
         "CreateCt pos=at:2 type=in action=ACCEPT proto=tcp comment=web enable=1"},
        {RULES, "[RULES]\n" A, "[RULES]\n", "[RULES]\nIN DROP\n", "the same rule exists at position 0"},
        {RULES, "[RULES]\n" A, "[RULES]\n|IN REJECT -p udp # x [id=r000000a]\n", NULL,
         "UpdateCt pos=r000000a action=DROP enable=1 delete=comment,proto"},
        {RULES, "[RULES]\n" A B C, "[RULES]\n" C A B, NULL, "UpdateCt pos=r000000c moveto=3"},
        {RULES, "[RULES]\n" A B C, "[RULES]\n" B C A, NULL, "UpdateCt pos=r000000a moveto=0"},
        {RULES, "[RULES]\n" A B C, "[RULES]\n" A, NULL, "it has too many parts for one call"},
    };
    /* NOLINTEND(bugprone-suspicious-missing-comma) */
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_string_equal(plan_of(cases[i][0], cases[i][1], cases[i][2], cases[i][3]), cases[i][4]);
}

static struct config_gaps gap_between(uint64_t from, uint64_t to, bool is_quiet)
{
    struct config_gaps gaps = {0};
    struct config_tree tree;
    config_tree_init(&tree, 1);
    assert_atl_ok(config_tree_load(&tree, VM, "", 0, 25, &err), &err);
    assert_atl_ok(config_tree_load(&tree, "storage.cfg", "", 0, 15, &err), &err);
    config_gaps_add(&gaps, (struct config_record_mark){{1, from}, (int64_t)from, 0},
                    (struct config_record_mark){{1, to}, (int64_t)to, !is_quiet}, &tree, &arena);
    config_tree_done(&tree);
    return gaps;
}

static void a_gap_shrinks_to_what_all_nodes_lack(void **)
{
    const struct config_gaps first = gap_between(10, 30, false);
    const struct config_gaps second = gap_between(20, 40, false);
    const struct config_gaps quiet = gap_between(5, 50, true);
    const struct atl_list nodes = atl_list_from_text("n2,n3", &arena);
    assert_true(config_gaps_follow(&first, "storage/a", (struct atl_revision){1, 9}));
    assert_false(config_gaps_follow(&first, "guest/101", (struct atl_revision){1, 9}));
    assert_false(config_gaps_follow(&first, "guest/100", (struct atl_revision){1, 31}));

    struct config_gaps gaps = config_gaps_narrow(&first, first.items[0], "n2", &second, &arena);
    const struct config_gaps mirrored = config_gaps_narrow(&second, second.items[0], "n2", &first, &arena);
    assert_int_equal(gaps.count, 1);
    assert_int_equal(gaps.items[0]->since, 20);
    assert_int_equal(gaps.items[0]->until, 30);
    assert_memory_equal(atl_pack(&gaps.items[0]->base, &arena).data,
                        atl_pack(&mirrored.items[0]->base, &arena).data,
                        atl_pack(&gaps.items[0]->base, &arena).len);
    assert_true(config_gap_covers(gaps.items[0], "guest/100"));
    assert_false(config_gap_covers(gaps.items[0], "storage/a"));
    assert_null(config_gaps_find_open(&gaps, "n2"));
    assert_non_null(config_gaps_find_open(&gaps, "n3"));

    assert_int_equal(
        config_gaps_narrow(&gaps, gaps.items[0], "n3", &(const struct config_gaps){0}, &arena).count, 0);
    gaps = config_gaps_narrow(&gaps, gaps.items[0], "n3", &quiet, &arena);
    config_gaps_settle(&gaps, &nodes);
    assert_int_equal(gaps.count, 0);
}

static void the_oldest_entries_go_at_the_bound(void **)
{
    constexpr int BOUND = 1 << 20;
    constexpr int ROWS = 2500;
    constexpr int ROW_BYTES = 896;
    constexpr int KEPT = 1024;
    char folder[] = "/tmp/atoll-changes-XXXXXX";
    struct config_record_rows rows;
    struct stat status;
    assert_non_null(mkdtemp(folder));
    const char *path = atl_arena_format(&arena, "%s/changes.db", folder);
    struct config_record *record = config_record_new(path, BOUND);
    for (uint64_t number = 1; number <= ROWS; number++) {
        struct config_record_row row = {.id = {{1, number}, 0},
                                        .object = "guest/100",
                                        .stored = {ROW_BYTES, atl_arena_alloc(&arena, ROW_BYTES)}};
        struct config_record_row twice[] = {row, row};
        struct config_record_write write = {.rows = {twice, 2, 2}, .state = {1, row.stored.data}};
        assert_atl_ok(config_record_write(record, &write, &err), &err);
    }
    const struct config_record_query query = {.before = {{2, 0}, 0}, .is_oldest_first = true};
    assert_atl_ok(config_record_read(record, &query, &arena, &rows, &err), &err);
    assert_int_equal(rows.items[0].id.revision.number, ROWS - KEPT + 1);
    config_record_free(&record);
    assert_int_equal(stat(path, &status), 0);
    assert_in_range(status.st_size, BOUND, 3 * BOUND / 2);
    assert_int_equal(status.st_mode & 0777, 0600);

    /* A damaged file fails once, and is then replaced. */
    FILE *file = fopen(path, "r+e");
    assert_true(fputs("this is not a database any more", file) >= 0);
    assert_int_equal(fclose(file), 0);
    record = config_record_new(path, BOUND);
    assert_int_equal(config_record_read(record, &query, &arena, &rows, &err), ATL_E_IO);
    assert_atl_ok(config_record_read(record, &query, &arena, &rows, &err), &err);
    assert_int_equal(rows.count, 0);
    config_record_free(&record);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(each_file_gives_the_differences_of_its_objects, free_arena),
        cmocka_unit_test_teardown(a_move_keeps_the_guest_and_a_removal_comes_last, free_arena),
        cmocka_unit_test_teardown(no_secret_reaches_an_entry, free_arena),
        cmocka_unit_test_teardown(an_undo_is_one_call_or_a_reason, free_arena),
        cmocka_unit_test_teardown(a_gap_shrinks_to_what_all_nodes_lack, free_arena),
        cmocka_unit_test_teardown(the_oldest_entries_go_at_the_bound, free_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
