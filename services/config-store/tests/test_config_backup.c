/* The files that a backup includes, and the merges of trees in a restore and in a join. */
#include "atl_test.h"
#include "core/cluster/backup.h"
#include "core/cluster/joining.h"
#include "core/migrations/migrations.h"
#include "core/tree/backup_keys.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/stored_format.h"

static struct atl_error err;

static struct config_tree build_tree(uint64_t epoch, const char *const *files, size_t count)
{
    struct config_tree tree;
    config_tree_init(&tree, epoch);
    for (size_t i = 0; i + 1 < count; i += 2)
        assert_atl_ok(
            config_tree_load(&tree, files[i], files[i + 1], strlen(files[i + 1]), epoch * 10 + i, &err),
            &err);
    tree.number = epoch * 10 + count;
    return tree;
}

static char *text_of(const struct config_tree *tree)
{
    struct atl_buf out = {0};
    for (size_t i = 0; i < tree->count; i++)
        atl_buf_printf(&out, "%s=%s;", tree->files[i]->path, (const char *)tree->files[i]->bytes);
    return atl_buf_steal(&out);
}

static const char *const saved_files[] = {
    ".state/directory/n9",   "gone node", "corosync.conf",    "old",
    "nodes/n1/lxc/100.conf", "ct",        "priv/authkey.key", "known to a removed node",
    "priv/shadow.cfg",       "hashes",    "user.cfg",         "users"};
static const char *const now_files[] = {".state/directory/n1",
                                        "n1",
                                        ".state/rotation",
                                        "3",
                                        "authkey.pub",
                                        "pub",
                                        "corosync.conf",
                                        "new",
                                        "nodes/n1/qemu-server/101.conf",
                                        "made since",
                                        "priv/authkey.key",
                                        "key",
                                        "priv/csrf.key",
                                        "csrf",
                                        "user.cfg",
                                        "broken"};

static void a_restore_replaces_configuration_and_keeps_state(void **)
{
    struct config_tree saved = build_tree(3, saved_files, ATL_COUNT(saved_files));
    struct config_tree now = build_tree(7, now_files, ATL_COUNT(now_files));
    struct config_tree merged = {.epoch = 0};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_restore restore = {.saved = &saved, .now = &now, .revives_accounts = true, .arena = &arena};
    assert_atl_ok(config_backup_merge(&restore, &merged, &err), &err);
    char *text ATL_FREE_AT_EXIT = text_of(&merged);
    assert_string_equal(text, ".state/directory/n1=n1;.state/rotation=3;authkey.pub=pub;corosync.conf=new;"
                              "nodes/n1/lxc/100.conf=ct;priv/authkey.key=key;priv/csrf.key=csrf;"
                              "priv/shadow.cfg=hashes;user.cfg=users;");
    assert_int_equal(merged.epoch, 8); /* watchers list again */
    assert_true(merged.number >= now.number);
    config_tree_done(&merged);
    config_tree_done(&now);
    config_tree_done(&saved);
}

static void a_change_of_the_rest_is_seen(void **)
{
    struct config_tree one = build_tree(7, now_files, ATL_COUNT(now_files));
    struct config_tree same = build_tree(7, now_files, ATL_COUNT(now_files));
    struct config_tree shorter = build_tree(7, now_files + 2, ATL_COUNT(now_files) - 2);
    struct config_tree later = build_tree(8, now_files, ATL_COUNT(now_files));
    assert_true(config_backup_rest_same(&one, &same));
    assert_false(config_backup_rest_same(&one, &shorter));
    assert_false(config_backup_rest_same(&shorter, &one));
    assert_false(config_backup_rest_same(&one, &later));
    const char *const only_people[] = {"storage.cfg", "x"};
    struct config_tree people = build_tree(1, only_people, 2);
    struct config_tree others = build_tree(2, only_people, 2);
    assert_true(config_backup_rest_same(&people, &others));
    config_tree_done(&one);
    config_tree_done(&same);
    config_tree_done(&shorter);
    config_tree_done(&later);
    config_tree_done(&people);
    config_tree_done(&others);
}

#define TREE(...)                                                                                            \
    build_tree(1, (const char *const[]){__VA_ARGS__}, ATL_COUNT(((const char *const[]){__VA_ARGS__})))
#define TREE_AT_EXIT __attribute__((cleanup(config_tree_done)))

static void fill_counting(void *bytes, size_t size)
{
    static uint8_t next;
    memset(bytes, ++next, size);
}

static struct config_tree restore_over(const struct config_tree *saved, const struct config_tree *now,
                                       bool revives_accounts)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_tree merged = {.epoch = 0};
    struct config_restore restore = {saved, now, revives_accounts, fill_counting, &arena, {}};
    assert_atl_ok(config_backup_merge(&restore, &merged, &err), &err);
    return merged;
}

static size_t count_keys(const struct config_tree *tree, const char *key)
{
    size_t count = 0;
    for (size_t i = 0; i < tree->count; i++)
        count +=
            config_is_backup_key(tree->files[i]->path) && atl_text_is((char *)tree->files[i]->bytes, key);
    return count;
}

static void assert_has(const struct config_tree *tree, const char *path, const char *part)
{
    if (strstr(config_tree_text(tree, path), part) == NULL)
        fail_msg("%s lacks '%s':\n%s", path, part, config_tree_text(tree, path));
}

static void a_restore_keeps_every_key(void **)
{
    TREE_AT_EXIT struct config_tree saved = TREE("priv/storage/a.enc", "old", "priv/storage/b.enc", "same");
    TREE_AT_EXIT struct config_tree now =
        TREE("priv/storage/a.enc", "new", "priv/storage/b.enc", "same", "priv/storage/c.enc", "added",
             "priv/storage/keys/1.enc", "between");
    TREE_AT_EXIT struct config_tree merged = restore_over(&saved, &now, true);
    assert_string_equal(config_tree_text(&merged, "priv/storage/a.enc"), "old");
    static const char *const keys[] = {"old", "new", "same", "added", "between"};
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        assert_int_equal(count_keys(&merged, keys[i]), 1);
}

static enum atl_code edit(struct config_tree *tree, struct config_op op)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_batch batch = {0};
    struct config_txn txn = {.ops = &op, .op_count = 1};
    ATL_TRY(config_txn_keep_backup_keys(tree, &txn, &arena, &err));
    assert_atl_ok(config_tree_apply(tree, &txn, &batch, &err), &err);
    config_batch_commit(&batch);
    config_batch_done(&batch);
    return ATL_OK;
}

static void no_edit_removes_a_key(void **)
{
    TREE_AT_EXIT struct config_tree tree = TREE("priv/storage/a.enc", "A", "priv/storage/b.enc", "B",
                                                "priv/storage/c.enc", "C", "priv/storage/keys/1.enc", "D");
    assert_atl_ok(edit(&tree, (struct config_op){.kind = CONFIG_DELETE, .path = "priv/storage/a.enc"}), &err);
    assert_atl_ok(
        edit(&tree, (struct config_op){CONFIG_PUT, "priv/storage/b.enc", NULL, (const uint8_t *)"", 0}),
        &err);
    assert_atl_ok(
        edit(&tree, (struct config_op){.kind = CONFIG_RENAME, .path = "priv/storage/c.enc", .to = "priv/c"}),
        &err);
    assert_int_equal(
        edit(&tree, (struct config_op){.kind = CONFIG_DELETE, .path = "priv/storage/keys/1.enc"}),
        ATL_E_DENIED);
    for (char key[] = "A"; key[0] <= 'D'; key[0]++)
        assert_int_equal(count_keys(&tree, key), 1);
}

#define SAVED_ACCOUNTS                                                                                       \
    "user.cfg",                                                                                              \
        ("user:ann@pve:1:0::::::\nuser:bob@pve:1:0::::::\nuser:cat@pve:1:0::::::\n"                          \
         "token:ann@pve!gone:0:0::\ntoken:ann@pve!kept:0:0::\nacl:1:/vms/100:bob@pve:PVEVMUser:\n"),         \
        "priv/shadow.cfg", "ann:old:\nbob:b:\ncat:c:\n", "priv/token.cfg",                                   \
        "ann@pve!gone g\nann@pve!kept old\n", "priv/tfa/cat@pve", "stolen"
#define PRESENT_ACCOUNTS                                                                                     \
    "user.cfg",                                                                                              \
        ("user:ann@pve:1:0::::::\nuser:cat@pve:0:77::::::\nuser:new@pve:1:0::::::\n"                         \
         "token:ann@pve!kept:0:0::\n"),                                                                      \
        "priv/shadow.cfg", "ann:changed:\ncat:c:\nnew:n:\n", "priv/token.cfg", "ann@pve!kept new\n",         \
        "priv/tfa/ann@pve", "added"

static void a_restore_revives_no_revoked_credential(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    TREE_AT_EXIT struct config_tree saved = TREE(SAVED_ACCOUNTS, CONFIG_ORIGIN_FILE, "here");
    TREE_AT_EXIT struct config_tree now = TREE(PRESENT_ACCOUNTS, CONFIG_ORIGIN_FILE, "here");
    TREE_AT_EXIT struct config_tree merged = restore_over(&saved, &now, false);
    const char *users = config_tree_text(&merged, "user.cfg");
    const struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    assert_true(atl_acl_user(acl, "ann@pve")->enabled);
    assert_false(atl_acl_user(acl, "bob@pve")->enabled);
    assert_false(atl_acl_user(acl, "cat@pve")->enabled);
    assert_int_equal(atl_acl_user(acl, "cat@pve")->expire, 77);
    assert_null(atl_acl_user(acl, "new@pve"));
    assert_null(atl_acl_token(acl, "ann@pve!gone"));
    assert_non_null(atl_acl_token(acl, "ann@pve!kept"));
    assert_int_equal(acl->rule_count, 1);
    assert_string_equal(config_tree_text(&merged, "priv/shadow.cfg"), "ann:changed:\ncat:c:\n");
    assert_string_equal(config_tree_text(&merged, "priv/token.cfg"), "ann@pve!kept new\n");
    assert_string_equal(config_tree_text(&merged, "priv/tfa/ann@pve"), "added");
    assert_null(config_tree_get(&merged, "priv/tfa/cat@pve"));
}

static void a_new_installation_gets_all_accounts(void **)
{
    TREE_AT_EXIT struct config_tree saved = TREE(SAVED_ACCOUNTS, CONFIG_ORIGIN_FILE, "here");
    TREE_AT_EXIT struct config_tree now = TREE(PRESENT_ACCOUNTS, CONFIG_ORIGIN_FILE, "there");
    TREE_AT_EXIT struct config_tree merged = restore_over(&saved, &now, false);
    ATL_FREE_AT_EXIT char *wanted = text_of(&saved);
    ATL_FREE_AT_EXIT char *got = text_of(&merged);
    assert_string_equal(got, wanted);
}

static void a_restore_migrates_an_older_backup_and_refuses_a_newer_one(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *present = atl_arena_format(&arena, "%d\n", ATL_STORED_FORMAT);
    TREE_AT_EXIT struct config_tree older = TREE("nodes/n1/lxc/100.conf", "cores: 1\n");
    TREE_AT_EXIT struct config_tree now = TREE(ATL_STORED_FORMAT_FILE, present);
    TREE_AT_EXIT struct config_tree merged = restore_over(&older, &now, false);
    const struct config_file *guest = config_tree_guest(&merged, 100);
    assert_int_equal(config_format_of(&merged), ATL_STORED_FORMAT);
    assert_non_null(atl_guest_identity_read(guest->bytes, guest->size, 100, &arena));

    TREE_AT_EXIT struct config_tree refused = {.epoch = 0};
    struct config_restore restore = {.saved = &now, .now = &older, .arena = &arena};
    assert_int_equal(config_backup_merge(&restore, &refused, &err), ATL_E_STATE);
    TREE_AT_EXIT struct config_tree damaged = TREE(ATL_STORED_FORMAT_FILE, "six");
    assert_int_equal(config_format_check(&damaged, ATL_STORED_FORMAT, "it", &err), ATL_E_STATE);
}

/* --- a join --- */

static enum atl_code join(const struct config_tree *own, struct config_tree *cluster)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    ATL_TRY(config_joining_plan(own, cluster, "n2", &ops, &err));
    return config_ops_apply(&ops, cluster, &err);
}

#define GUEST    "nodes/n2/lxc/300.conf", "rootfs: local:300/vm-300-disk-0.raw\nnet0: name=eth0,bridge=lab\n"
#define LOCAL    "dir: local\n\tpath /var/lib/vz\n"
#define FILTERED "firewall/300.fw", "[OPTIONS]\nenable: 1\n[RULES]\nGROUP web\n"
#define FIREWALL(address)                                                                                    \
    ("[OPTIONS]\nenable: 1\n[ALIASES]\nlan " address "\n[group web]\nIN ACCEPT -source lan\n")
#define JOB(selection) "vzdump: nightly\n\tschedule daily\n\tstorage vault\n\t" selection "\n"

static void a_guest_brings_its_firewall_storages_jobs_and_keys(void **)
{
    TREE_AT_EXIT struct config_tree own = TREE(
        GUEST, FILTERED, "firewall/cluster.fw", FIREWALL("10.0.0.0/8"), "storage.cfg",
        (LOCAL "\tcontent rootdir\n\npbs: vault\n\tserver 127.0.0.1\n\tdatastore main\n\tusername "
               "store-main@pve!vault\n"
               "\ndir: unused\n\tpath /mine\n"),
        "jobs.cfg", (JOB("all 1") "\nvzdump: pooled\n\tschedule daily\n\tpool shop\n"), "user.cfg",
        ("user:store-main@pve:1:0::::::\ntoken:store-main@pve!vault:0:0::\npool:shop::::\npool:shop/"
         "db::300::\n"
         "acl:1:/datastore/main:store-main@pve:PVEDatastoreAdmin:\nacl:1:/:store-main@pve:Administrator:\n"),
        "priv/token.cfg", "store-main@pve!vault hash\n", "priv/storage/vault.pw", "secret",
        "priv/storage/vault.enc", "K", "priv/storage/unused.enc", "L", "priv/storage/keys/1.enc", "M",
        "ha/resources.cfg", "ct: 300\n");
    TREE_AT_EXIT struct config_tree cluster =
        TREE("firewall/cluster.fw", FIREWALL("10.0.0.0/8"), "storage.cfg",
             (LOCAL "\tcontent images\n\tnodes n1\n\ndir: unused\n\tpath /theirs\n"),
             "priv/storage/unused.enc", "N");
    assert_atl_ok(join(&own, &cluster), &err);
    assert_has(&cluster, "firewall/300.fw", "GROUP web");
    assert_has(&cluster, "storage.cfg", "content images,rootdir\n\tnodes n1,n2");
    assert_has(&cluster, "storage.cfg", "path /theirs");
    assert_has(&cluster, "storage.cfg", "nodes n2");
    assert_has(&cluster, "jobs.cfg", "node n2");
    assert_has(&cluster, "jobs.cfg", "vmid 300");
    assert_has(&cluster, "ha/resources.cfg", "ct: 300");
    assert_has(&cluster, "priv/token.cfg", "store-main@pve!vault hash");
    assert_has(&cluster, "user.cfg", "/datastore/main");
    assert_null(strstr(config_tree_text(&cluster, "user.cfg"), "Administrator"));
    assert_string_equal(config_tree_text(&cluster, "priv/storage/unused.enc"), "N");
    for (char key[] = "K"; key[0] <= 'N'; key[0]++)
        assert_int_equal(count_keys(&cluster, key), 1);

    ATL_FREE_AT_EXIT char *once = text_of(&cluster);
    assert_atl_ok(join(&own, &cluster), &err); /* as after a kill */
    ATL_FREE_AT_EXIT char *twice = text_of(&cluster);
    assert_string_equal(twice, once);
}

static void a_join_names_what_collides(void **)
{
    static const char *const rows[][4] = {
        {"storage.cfg", LOCAL, "dir: local\n\tpath /other\n", "storage 'local' has other settings"},
        {"storage.cfg", LOCAL, LOCAL "\tprune-backups keep-last=1\n", "storage 'local' has other settings"},
        {"jobs.cfg", JOB("vmid 300"), JOB("vmid 100"), "job 'nightly' has other settings"},
        {"sdn/vnets.cfg", "vnet: lab\n\tzone z\n", "", "vnet 'lab' is missing"},
        {"firewall/cluster.fw", FIREWALL("10.0.0.0/8"), FIREWALL("0.0.0.0/1"), "alias 'lan' differs"},
        {"firewall/cluster.fw", FIREWALL("10.0.0.0/8"), "[OPTIONS]\nenable: 1\n", "group 'web' is missing"},
        {"firewall/cluster.fw", "[OPTIONS]\nenable: 1\n", "[OPTIONS]\nenable: 0\n",
         "guest '300' needs the firewall"},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        TREE_AT_EXIT struct config_tree own = TREE(GUEST, FILTERED, rows[i][0], rows[i][1]);
        TREE_AT_EXIT struct config_tree cluster = TREE(rows[i][0], rows[i][2]);
        if (join(&own, &cluster) != ATL_E_EXISTS || strstr(err.text, rows[i][3]) == NULL)
            fail_msg("row %zu: %s", i, err.text);
    }
}

static void names_stay_in_their_folder(void **)
{
    assert_true(config_backup_name_valid("before-upgrade_2.db"));
    static const char *const bad[] = {
        "",        ".",   "..",
        ".hidden", "a/b", "../tree.db",
        "a b",     "a\n", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"};
    for (size_t i = 0; i < ATL_COUNT(bad); i++)
        assert_false(config_backup_name_valid(bad[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_restore_replaces_configuration_and_keeps_state),
        cmocka_unit_test(a_change_of_the_rest_is_seen),
        cmocka_unit_test(a_restore_keeps_every_key),
        cmocka_unit_test(no_edit_removes_a_key),
        cmocka_unit_test(a_restore_revives_no_revoked_credential),
        cmocka_unit_test(a_new_installation_gets_all_accounts),
        cmocka_unit_test(a_restore_migrates_an_older_backup_and_refuses_a_newer_one),
        cmocka_unit_test(a_guest_brings_its_firewall_storages_jobs_and_keys),
        cmocka_unit_test(a_join_names_what_collides),
        cmocka_unit_test(names_stay_in_their_folder),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
