/* Each row of the table of files: its faults reach the status of its readers, and only its writers write. */
#include "atl_test.h"

#include "core/changes/kinds.h"
#include "core/tree/faults.h"
#include "core/tree/path.h"
#include "pure/base/text.h"
#include "pure/config/file_kinds.h"

#define FAULTY "\tcolour red\n"

static struct atl_arena arena;

static int free_arena(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static const char *example_path(const struct atl_file_kind *kind)
{
    const char *path = kind->path;
    for (const char *star; (star = strchr(path, '*')) != NULL;)
        path = atl_arena_format(&arena, "%.*s100%s", (int)(star - path), path, star + 1);
    return path;
}

static void put(struct config_tree *tree, const char *path, const char *text)
{
    const struct config_op op = {CONFIG_PUT, path, NULL, (const uint8_t *)text, strlen(text)};
    struct config_batch batch = {0};
    struct atl_error err;
    assert_atl_ok(config_tree_apply(tree, &(struct config_txn){.ops = &op, .op_count = 1}, &batch, &err),
                  &err);
    config_batch_commit(&batch);
    config_batch_done(&batch);
}

/* Returns the lines that a user sees who has the privilege on the path and below it. */
static const char *list_for(struct config_faults *faults, const struct config_tree *tree,
                            const char *privilege, const char *acl_path)
{
    const char *accounts =
        atl_arena_format(&arena, "user:a@pve:1:0:::::\nrole:R:%s:\nacl:1:%s:a@pve:R:\n", privilege, acl_path);
    struct atl_subject subject;
    struct atl_error err;
    assert_atl_ok(atl_subject_init(&subject, atl_acl_parse(accounts, strlen(accounts), &arena, NULL), "a@pve",
                                   NULL, 1000, &arena, &err),
                  &err);
    const struct config_fault_list list = config_faults_list(faults, tree, &subject);
    const char *text = "";
    for (size_t i = 0; i < list.count; i++)
        text = atl_arena_format(&arena, "%s%s\n", text, list.lines[i]);
    return text;
}

/* Returns what the status shows of one file. As the view does, it checks a guest beforehand. */
static const char *status_of(const char *path, const char *text, const char *privilege, const char *acl_path)
{
    struct config_tree tree;
    struct config_faults *faults = config_faults_new();
    struct atl_warnings warnings = {.arena = &arena, .file = path};
    config_tree_init(&tree, 1);
    put(&tree, path, text);
    if (config_guest_path(path).type != CONFIG_NO_GUEST &&
        config_file_check(path, text, strlen(text), &warnings))
        config_faults_guest(faults, config_guest_path(path).vmid, &warnings);
    const char *lines = list_for(faults, &tree, privilege, acl_path);
    config_faults_free(&faults);
    config_tree_done(&tree);
    return lines;
}

/* Returns the status for a user who has only the first privilege of the row, and only on its path. */
static const char *readers_status_of(const char *path, const char *text)
{
    const struct atl_file_kind *kind = atl_file_kind_of(path);
    if (kind->form == ATL_FORM_GUEST)
        return status_of(path, text, "VM.Audit", "/vms/100");
    char *acl_path = atl_arena_strdup(&arena, kind->status_path ?: kind->acl_path);
    if (acl_path[1] != '\0' && atl_text_ends(acl_path, "/"))
        acl_path[strlen(acl_path) - 1] = '\0';
    return status_of(path, text, atl_arena_strndup(&arena, kind->privileges, strcspn(kind->privileges, " ")),
                     acl_path);
}

static void a_faulty_line_of_each_file_reaches_only_its_readers(void **)
{
    for (const struct atl_file_kind *kind = atl_file_kinds; kind->path != NULL; kind++) {
        assert_int_equal(kind->check == ATL_CHECK_NONE,
                         kind->form == ATL_FORM_FIREWALL || kind->form == ATL_FORM_NAME);
        if (kind->check == ATL_CHECK_NONE)
            continue;
        const char *path = example_path(kind);
        const char *lines = readers_status_of(path, FAULTY);
        if (!atl_text_begins(lines, atl_arena_format(&arena, "%s:1: ", path)))
            fail_msg("%s: the status has '%s'", path, lines);
        assert_string_equal(status_of(path, FAULTY, "VM.Console", "/"), "");
        assert_string_equal(
            status_of(path, FAULTY, "Sys.Audit,VM.Audit,SDN.Audit,Mapping.Audit", "/nodes/other"), "");
        assert_string_equal(readers_status_of(path, ""), "");
    }
}

/* The files have the forms of Proxmox VE, of an import that waits, and of the API. */
static void valid_files_have_no_fault(void **)
{
    static const char *const files[][2] = {
        {"jobs.cfg",
         "vzdump: backup-1a2b3c4d-5e6f\n\tcomment all #1\n\tschedule sat 02:00\n\tall 1\n\tenabled 0\n"
         "\tcompress zstd\n\texclude 100,101\n\tfleecing 0\n\tmailnotification failure\n\tmailto "
         "a@example.org\n"
         "\tmode snapshot\n\tnode n1\n\tnotes-template {{guestname}} #{{vmid}}\n\tnotification-mode auto\n"
         "\tprune-backups keep-daily=7,keep-last=3\n\trepeat-missed 1\n\tstorage local\n\n"
         "realm-sync: realmsync-corp-1\n\trealm corp\n\tschedule daily\n\tenable-new 1\n\tenabled 1\n"
         "\tremove-vanished acl;entry\n\tscope both\n\n"
         "restore-test: weekly\n\tschedule sun\n\tvmid 100\n\ttarget-storage local\n\ttimeout 60\n"},
        {"replication.cfg",
         "local: 100-0\n\ttarget n2\n\tcomment a\n\tdisable 1\n\trate 10.5\n\tschedule */5\n"
         "\tsource n1\n\nlocal: 100-1\n\ttarget n3\n\tdisable\n\tremove_job full\n"},
        {"notifications.cfg",
         "sendmail: mail-to-root\n\tcomment Send mails\n\tmailto-user root@pam\n\tauthor Rack #2\n\n"
         "smtp: relay\n\tserver mail.example.org\n\tfrom-address a@example.org\n\tmailto b@example.org\n"
         "\tmailto c@example.org\n\tmode starttls\n\tport 587\n\tusername a\n\n"
         "gotify: phone\n\tserver https://gotify.example.org\n\tdisable true\n\n"
         "webhook: chat\n\tbody e30=\n\theader name=Content-Type,value=YS9i\n\tmethod post\n"
         "\turl https://example.org/{{ secrets.token }}\n\n"
         "matcher: default-matcher\n\tmatch-field exact:type=vzdump\n\tmatch-severity warning,error\n"
         "\tmatch-calendar mon..fri 8-17\n\tinvert-match true\n\tmode all\n\torigin modified-builtin\n"
         "\ttarget mail-to-root\n\ttarget chat\n"},
        {"status.cfg", "influxdb: flux\n\tport 8086\n\tserver 192.0.2.1\n\tbucket b\n\tinfluxdbproto https\n"
                       "\torganization o\n\tverify-certificate 0\n\ngraphite: carbon\n\tdisable\n\tpath p\n"
                       "\tport 2003\n\tproto tcp\n\tserver g.example.org\n"},
        {"priv/acme/plugins.cfg", "standalone: standalone\n\ndns: cloud\n\tapi cf\n\tdata YT1iCg==\n\tnodes "
                                  "n1\n\tvalidation-delay 30\n"},
        {"nodes/n1/config", "#Rack 2\nacme: account=default\nacmedomain0: n1.example.org,plugin=cloud\n"
                            "startall-onboot-delay: 10\nwakeonlan: 02:00:00:00:00:01\n"},
        {"mapping/pci.cfg",
         "# cards\ngpu\n\tdescription 100%25 #1\n\tmdev 1\n\tlive-migration-capable 0\n"
         "\tmap id=10de:2204,iommugroup=7,node=n1,path=0000:01:00,subsystem-id=10de:0001\n"},
        {"mapping/usb.cfg",
         "key\n\tdescription \n\tmap id=046d:c52b,node=n1\n\tmap id=046d:c52b,node=n2,path=1-2\n"},
        {"mapping/directory.cfg", "share\n\tmap node=n1,path=/srv/share\n"},
        {"virtual-guest/cpu-models.conf", "cpu-model: avx\n\tflags +avx;-pcid\n\thidden 0\n\thv-vendor-id a\n"
                                          "\tphys-bits host\n\treported-model kvm64\n"},
        {"sdn/ipams.cfg", "pve: pve\n\nnetbox: box\n\turl https://box.example.org/api\n"},
        {"sdn/dns.cfg", "powerdns: names\n\turl https://dns.example.org/api\n\tttl 60\n"},
        {"sites.cfg", "atoll: far\n"},
        {"fleets.cfg", "plain: web\n"},
        {"kubernetes.cfg", "cluster: apps\n\tnetwork inner\n"},
        {"recovery.cfg", "plan: all\n\tsite far\n\tstorage local\n"},
    };
    const char *found = "";
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        found = atl_arena_format(&arena, "%s%s", found, readers_status_of(files[i][0], files[i][1]));
    assert_string_equal(found, "");
}

static void a_fault_names_its_line_and_word(void **)
{
    static const char *const cases[][3] = {
        {"jobs.cfg", "realm-sync: s\n\trealm corp\n\nvzdump: b\n\trealm corp\n", "jobs.cfg:5: 'realm'"},
        {"jobs.cfg", "vzdump: b\n\tall 1\n\nrealm-sync: s\n\tall 1\n", "jobs.cfg:5: 'all'"},
        {"mapping/usb.cfg", "key\n\tmap node=n1,id=wrong\n", "mapping/usb.cfg:2: 'map'"},
        {"mapping/pci.cfg", "gpu\n\tmdev maybe\n", "mapping/pci.cfg:2: 'mdev'"},
        {"virtual-guest/cpu-models.conf", "cpu-model: a\n\tmap a\n",
         "virtual-guest/cpu-models.conf:2: 'map'"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *lines = readers_status_of(cases[i][0], cases[i][1]);
        if (!atl_text_begins(lines, cases[i][2]) || strchr(lines, '\n')[1] != '\0')
            fail_msg("expected only %s, found '%s'", cases[i][2], lines);
    }
}

static void the_status_follows_the_file_of_each_node(void **)
{
    static const char *const paths[] = {"nodes/README",    "nodes/a-b/config",  "nodes/a/config",
                                        "nodes/a/host.fw", "nodes/a0/acme.pem", "nodes/a0/config",
                                        "nodes/b/x/config"};
    struct config_tree tree;
    struct config_faults *faults = config_faults_new();
    config_tree_init(&tree, 1);
    for (size_t i = 0; i < ATL_COUNT(paths); i++)
        put(&tree, paths[i], "colour: red\n");
#define LINE(node) "nodes/" node "/config:1: 'colour': unknown key; the line is ignored\n"
    assert_string_equal(list_for(faults, &tree, "Sys.Audit", "/"), LINE("a-b") LINE("a") LINE("a0"));
    put(&tree, "nodes/a/config", "ksm: 0\n");
    assert_string_equal(list_for(faults, &tree, "Sys.Audit", "/"), LINE("a-b") LINE("a0"));
    config_faults_free(&faults);
    config_tree_done(&tree);
}

static void only_the_agents_of_a_row_write_its_file(void **)
{
    static const char *const agents[] = {"api-gateway", "backup-agent", "compute-agent", "fleet-agent",
                                         "ha-crm",      "ha-lrm",       "sdn-agent",     "site-agent",
                                         "site-worker", "storage-agent"};
    for (const struct atl_file_kind *kind = atl_file_kinds; kind->path != NULL; kind++) {
        const char *writers = "";
        for (size_t i = 0; i < ATL_COUNT(agents); i++)
            if (config_may_write(agents[i], example_path(kind)))
                writers =
                    atl_arena_format(&arena, "%s%s%s", writers, writers[0] != '\0' ? " " : "", agents[i]);
        if (strcmp(writers, kind->writers ?: "") != 0)
            fail_msg("the writers of %s are '%s'", kind->path, writers);
    }
}

static void each_row_is_complete(void **)
{
    for (const struct atl_file_kind *kind = atl_file_kinds; kind->path != NULL; kind++) {
        assert_ptr_equal(atl_file_kind_of(example_path(kind)), kind);
        if (kind->defines == ATL_OBJECT_STORAGE) /* also the value of a row that omits `defines` */
            assert_string_equal(kind->path, "storage.cfg");
        if (kind->change != NULL)
            assert_string_equal(config_change_kind_of(kind->change).home, kind->path);
        if (kind->form == ATL_FORM_SECTIONS)
            assert_true(kind->table != NULL && kind->id_field != NULL && kind->noun != NULL);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_faulty_line_of_each_file_reaches_only_its_readers, free_arena),
        cmocka_unit_test_teardown(valid_files_have_no_fault, free_arena),
        cmocka_unit_test_teardown(a_fault_names_its_line_and_word, free_arena),
        cmocka_unit_test_teardown(the_status_follows_the_file_of_each_node, free_arena),
        cmocka_unit_test_teardown(only_the_agents_of_a_row_write_its_file, free_arena),
        cmocka_unit_test_teardown(each_row_is_complete, free_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
