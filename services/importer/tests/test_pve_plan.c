/* The plan of an import: collisions with this cluster, old formats, and interruptions. */
#include "atl_test.h"
#include "atoll/import/v1/pve.msg.h"
#include "atoll/start/v1/check.msg.h"
#include "import_rig.h"
#include "pure/codec/guest_identity.h"

#define VM      "==> nodes/pve1/qemu-server/100.conf\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n"
#define VM_HERE "nodes/n1/qemu-server/100.conf"

static const char *plan(struct import_rig *rig, const char *files)
{
    return import_rig_plan(rig, import_rig_source(rig, files));
}

static const char *text_of(const struct import_rig *rig, const char *path)
{
    const struct config_file *file = config_tree_get(&rig->tree, path);
    return file != NULL ? (const char *)file->bytes : "";
}

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("'%s' is not in:\n%s", part, text);
}

/* Makes the source a running cluster, from which the move of guest 100 was interrupted. */
static void interrupt_move(struct import_rig *rig, Atoll__Import__V1__MoveNote note)
{
    pb_import_import_request_set_token(&rig->request, "a@pve!b=c");
    pb_import_import_request_set_source(&rig->request, "https://pve1:8006/");
    pb_import_move_note_set_source(&note, "pve1");
    pb_import_move_note_set_locked(&note, true);
    uint8_t *bytes = atl_arena_alloc(&rig->arena, protobuf_c_message_get_packed_size(&note.base));
    assert_int_equal(config_tree_load(&rig->tree, IMPORTER_MOVE_NOTES "100", bytes,
                                      protobuf_c_message_pack(&note.base, bytes), 0, NULL),
                     ATL_OK);
}

static void old_spellings_are_converted(void **)
{
    static const char *const cases[][3] = {
        {VM "machine: type=pc-q35-10.1+pve2,viommu=intel\n", VM_HERE, "pc-q35-7.2,viommu=intel"},
        {VM "machine: pc-0.13\n", VM_HERE, "machine: pc-i440fx-2.12"},
        {VM "machine: pc-q35-7.2+pve1\n", VM_HERE, "machine: pc-q35-7.2+pve1"},
        {VM "cpu: EPYC-Milan-v2,flags=+aes\n", VM_HERE, "cpu: EPYC-Milan-v1,flags=+aes"},
        {VM "memory: 128\ncores: 2\nmemory: 2048\n[old]\nmemory: 64\n", VM_HERE, "memory: 2048\n"},
        {VM, VM_HERE, "hardware-version: 3\n"},
        {VM "hardware-version: 2\nostype: win10\n", VM_HERE, "ostype: win10\npci-layout: fixed\nlock"},
        {VM "ostype: win10\n", VM_HERE, "machine: pc-i440fx-5.1\n"},
        {VM "ostype: wxp\nmachine: q35,viommu=intel\nmeta: creation-qemu=9.0.2\n", VM_HERE,
         "machine: pc-q35-5.1,viommu=intel\n"},
        {VM "ostype: win11\nmachine: q35\nmeta: creation-qemu=9.1.2\n", VM_HERE, "machine: q35\n"},
        {VM "[old]\nostype: win7\n", VM_HERE, "machine: pc-i440fx-5.1\n"},
        {VM "sata0: local:iso/boot.iso,cache=unsafe\n", VM_HERE, "cache=unsafe,media=disk"},
        {VM "usb0: host=046d:c52b\n", VM_HERE, "usb0: host=046d:c52b"},
        {"==> lxc/101.conf\nhostname: a\n", "nodes/n1/lxc/101.conf", "hostname: a"},
        {"==> nodes/n2/lxc/101.conf\nhostname: a\n==> lxc/101.conf\nhostname: a\n", "nodes/n2/lxc/101.conf",
         "hostname: a"},
        {VM "cpu: custom-gone\n", VM_HERE, "cpu: x86-64-v2-AES"},
        {VM "SCSI0 = local:100/vm-100-disk-0.raw,unknown=1\n", VM_HERE, "local-pve:100/"},
        {VM "cicustom: user=local:snippets/a.yml\n", "storage.cfg", "/var/lib/vz"},
        {"==> storage.cfg\nrbd: pool\n==> ceph.conf\n[global]\n\tmon host = "
         "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789] 10.0.0.2\n",
         "storage.cfg", "monhost 10.0.0.1:3300,10.0.0.1:6789,10.0.0.2"},
        {"==> vzdump.cron\n0 2 * * 0-3 root #vzdump --all --notes-template 'a b' --maxfiles 0\n", "jobs.cfg",
         "schedule sun,mon..wed 2:00\n\tenabled 0\n\tall 1\n\tnotes-template a b\n\tprune-backups "
         "keep-all=1"},
        {"==> sdn/dns.cfg\npowerdns: a\n\tkey hidden\n", "priv/sdn/dns-a.key", "hidden"},
        {"==> mapping/pci.cfg\ngpu\n\tmap id=1:2,node=pve1,path=0000:01:00\n", "mapping/pci.cfg",
         "node=n1,path"},
        {"==> user.cfg\nuser:a@pve:1:0:::::x!oath:\n==> "
         "priv/tfa.cfg\na@pve:oath:eyJrZXlzIjoidjItMHgzMTMyMzMzNDM1MzYzNzM4MzkzMCJ9\n",
         "priv/tfa/a@pve", "secret=GEZDGNBVGY3TQOJQ"},
        {"==> user.cfg\nuser:a@pve:1:0::::::\n==> priv/tfa.cfg\n{\"users\":{\"a@pve\":{\"yubico\":[{}]}}}",
         "user.cfg", "x!required"},
        {"==> user.cfg\nuser:a@pve:1:0:::::x:\n==> "
         "priv/tfa.cfg\n{\"users\":{\"a@pve\":{\"webauthn\":[{\"entry\":{\"cred_id\":[1,2,3],\"cred\":"
         "{\"type_\":\"EDDSA\",\"key\":{\"EC_OKP\":{\"x\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\"}}}}"
         "}]}}}",
         "priv/tfa/a@pve", "\"credential\":\"AQID\""},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        import_rig_init(&rig, "==> storage.cfg\ndir: local\n\tpath /here\n");
        (void)plan(&rig, cases[i][0]);
        assert_has(text_of(&rig, cases[i][1]), cases[i][2]);
        (void)plan(&rig, cases[i][0]);
        assert_int_equal(rig.changes.count, 0);
    }
}

static void nothing_of_the_source_reaches_a_guest_or_a_login_of_this_cluster(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(
        &rig, "==> " VM_HERE
              "\nname: ours\n==> user.cfg\nuser:a@pve:1:0::::::7:\npool:p::::\n==> priv/shadow.cfg\na:ours:\n"
              "==> firewall/cluster.fw\n[OPTIONS]\nenable: 1\n");
    pb_import_import_request_set_exclude(&rig.request, "100");
    const char *report =
        plan(&rig, VM
             "==> user.cfg\nuser:a@pve:1:0::::::\npool:p::100::\nacl:1:/vms/100:a@pve:PVEAdmin:\n"
             "==> priv/shadow.cfg\na:theirs:\n==> firewall/100.fw\n[RULES]\n==> ha/resources.cfg\nvm: 100\n"
             "==> firewall/cluster.fw\n[RULES]\nIN DROP\n==> nodes/n1/host.fw\n[RULES]\nIN DROP\n"
             "==> .state/key/n1\nx\n==> priv/authkey.key\nx\n==> corosync.conf\nx\n==> ../out\nx\n");
    assert_int_equal(rig.changes.count, 0);
    assert_has(report, "warning user.cfg:1: user 'a@pve' exists here");
}

static void a_user_of_this_cluster_gets_only_the_fields_that_it_lacks(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "==> user.cfg\nuser:a@pve:1:0:::::::\nuser:b@pve:1:0:::b@here.invalid::::\n");
    const char *report =
        plan(&rig, "==> user.cfg\nuser:b@pve:1:0:Bo::b@there.invalid:::\n==> notifications.cfg\n"
                   "sendmail: one\n\tmailto-user a@pve\n\n"
                   "sendmail: two\n\tmailto-user a@pve\n\tmailto-user b@pve\n");
    assert_has(text_of(&rig, "user.cfg"), "user:b@pve:1:0:Bo::b@here.invalid:");
    assert_has(report, "target 'mail-to-root' has no recipient");
    assert_has(report, "target 'one' has no recipient");
    assert_null(strstr(report, "target 'two'"));
    report = plan(&rig, "==> user.cfg\nuser:root@pam:1:0:::admin@there.invalid::\n");
    assert_has(text_of(&rig, "user.cfg"), "user:root@pam:1:0:::admin@there.invalid:");
    assert_null(strstr(report, "mail-to-root"));
}

static void an_import_neither_begins_nor_ends_the_filtering_of_a_guest(void **)
{
    static const char guest[] =
        "==> nodes/pve1/qemu-server/100.conf\n"
        "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\n==> firewall/100.fw\n[OPTIONS]\nenable: 1\n";
    for (int is_on = 0; is_on <= 1; is_on++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        import_rig_init(&rig, "");
        const char *files = atl_arena_format(
            &rig.arena, "%s==> firewall/cluster.fw\n[OPTIONS]\nenable: %d\npolicy_in: REJECT\n", guest,
            is_on);
        (void)plan(&rig, files);
        assert_int_equal(strstr(text_of(&rig, "firewall/100.fw"), "needs_switches: 1") == NULL, is_on);
        assert_null(strstr(text_of(&rig, "firewall/cluster.fw"), "enable"));
        (void)plan(&rig, files);
        assert_int_equal(rig.changes.count, 0);
    }
}

static void imported_zones_stay_routed_to_each_other(void **)
{
    static const char files[] = "==> sdn/zones.cfg\nsimple: ann\n\nsimple: ben\n==> sdn/subnets.cfg\n"
                                "subnet: ann-10.1.0.0-24\n\tvnet aa\n\tgateway 10.1.0.1\n\n"
                                "subnet: ben-10.2.0.0-24\n\tvnet bb\n\tgateway 10.2.0.1\n"
                                "==> firewall/cluster.fw\n[RULES]\nIN DROP\n";
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "");
    (void)plan(&rig, files);
    assert_has(text_of(&rig, "firewall/cluster.fw"), "IN DROP\nFORWARD ACCEPT -source +dc/imported-zones");
    assert_has(text_of(&rig, "firewall/cluster.fw"), "[IPSET imported-zones]\n10.1.0.0/24\n10.2.0.0/24\n");
    (void)plan(&rig, files);
    assert_int_equal(rig.changes.count, 0);
}

static void an_imported_guest_of_a_pool_keeps_its_vlans(void **)
{
    static const char files[] = VM "==> user.cfg\npool:shop::100::\n";
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "");
    (void)plan(&rig, files);
    const char *guest = text_of(&rig, VM_HERE);
    assert_string_equal(text_of(&rig, "sdn/exemptions"),
                        atl_arena_format(&rig.arena, "vlans %s # 100\n",
                                         atl_guest_identity_read(guest, strlen(guest), 100, &rig.arena)));
    (void)plan(&rig, files);
    assert_int_equal(rig.changes.count, 0);
}

static void a_backup_key_is_never_lost_or_replaced(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "==> storage.cfg\npbs: v\n\tserver s\n==> priv/storage/v.enc\nours");
    (void)plan(&rig, "==> storage.cfg\npbs: v\n\tserver s\n==> priv/storage/v.enc\ntheirs");
    assert_int_equal(rig.changes.count, 1);
    assert_has(rig.changes.changes[0].new->path, "priv/storage/keys/");
    assert_string_equal((const char *)rig.changes.changes[0].new->bytes, "theirs");
}

static void every_faulty_line_is_reported(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    const char *files = VM;
    import_rig_init(&rig, "");
    for (int i = 0; i < 99; i++)
        files = atl_arena_format(&rig.arena, "%sodd%d: 1\n", files, i);
    assert_has(plan(&rig, files), "100.conf:100: 'odd98'");
    assert_has(text_of(&rig, VM_HERE), "odd98: 1");
    assert_has(plan(&rig, "==> nodes/pve1/lxc/101.conf\n"),
               "warning nodes/pve1/lxc/101.conf:0: the guest has no settings");
}

static void a_move_keeps_the_generation_and_a_fault_refuses_only_a_running_guest(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    auto fault = pb_start_finding();
    size_t count = 0;
    import_rig_init(&rig, "");
    pb_import_import_request_set_token(&rig.request, "a@pve!b=c");
    (void)plan(&rig,
               VM "scsi0: local:100/vm-100-disk-0.raw\nvmgenid: aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee\n");
    const struct importer_start *start = importer_list_starts(rig.plan, false, &count);
    assert_int_equal(count, 1);
    assert_string_equal(start->move->settings[start->move->setting_count - 1].name, "vmgenid");
    assert_int_equal(start->file->n_assumed, 1);
    assert_string_equal(start->file->assumed[0], "scsi0");

    fault.vmid = 100;
    fault.is_fault = true;
    pb_start_finding_set_text(&fault, "serial0: missing");
    importer_add_start_finding(rig.plan, &fault, false);
    assert_null(importer_first_error(rig.plan));
    importer_add_start_finding(rig.plan, &fault, true);
    assert_has(importer_first_error(rig.plan), "VM 100 cannot start here: serial0: missing");
}

static void a_move_names_a_taken_uuid_the_space_on_the_source_and_the_way_back(void **)
{
#define UUID "smbios1: uuid=aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee\n"
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "==> nodes/n2/qemu-server/900.conf\n" UUID);
    pb_import_import_request_set_token(&rig.request, "a@pve!b=c");
    const char *report =
        plan(&rig, VM UUID "scsi0: local:100/vm-100-disk-0.raw\nonboot: 1\n"
                           "==> nodes/pve1/lxc/101.conf\nrootfs: local:101/vm-101-disk-0.raw\nprotection: 1\n"
                           "==> nodes/pve1/lxc/102.conf\nrootfs: thin:vm-102-disk-0\n"
                           "==> storage.cfg\nlvmthin: thin\n\tvgname a\n\tthinpool b\n");
    assert_has(report, "VM 900 has the same UUID, so this VM gets a new one");
    assert_has(report, "qm unlock 100; qm set 100 --onboot 1 --protection 0");
    assert_has(report, "pct unlock 101; pct set 101 --onboot 0 --protection 1");
    assert_has(report, "if container 101 runs, vzdump copies");
    assert_null(strstr(report, "if container 102 runs"));
    assert_null(strstr(report, "if VM 100 runs"));
}

static void an_export_suits_proxmox_ve_and_names_the_snapshots_that_do_not(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    struct atl_list warnings = {0};
    import_rig_init(
        &rig, "==> storage.cfg\nzfspool: tank\n\tpool tank\n\nnfs: nas\n\tsnapshot-as-volume-chain 1\n"
              "==> firewall/100.fw\n[RULES]\nIN ACCEPT # [id=r1234abc]\nIN DROP # why [id=r1234abd]\n"
              "==> nodes/n1/lxc/101.conf\nrootfs: local:101/subvol-101-disk-0.subvol\ntags: \n"
              "[folder]\nrootfs: local:101/vm-101-disk-0.raw,size=1G\n[zfs]\nrootfs: "
              "tank:subvol-101-disk-0,size=1G\nmp0: /srv,mp=/a\n"
              "==> " VM_HERE "\npci-layout: fixed\nhardware-version: 2\ntags:\n"
              "[plain]\nscsi0: local:100/vm-100-disk-0.qcow2\nide2: local:iso/a.iso,media=cdrom\n"
              "[efi]\nefidisk0: local:100/vm-100-disk-1.raw\n[chain]\nscsi0: nas:100/vm-100-disk-0.qcow2\n"
              "[memory]\nvmstate-digest: 1\n");
    struct importer_source *files = import_rig_source(&rig, "");
    assert_int_equal(importer_export_files(&rig.tree, files, &warnings, NULL), ATL_OK);
    static const char *const rows[][2] = {
        {"firewall/100.fw", "[RULES]\nIN ACCEPT\nIN DROP # why\n"},
        {"nodes/n1/lxc/101.conf", "rootfs: local:101/subvol-101-disk-0.subvol,size=0T\n\n[folder]"},
        {VM_HERE, "hardware-version: 2\n\n[plain]"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        assert_has(((const struct importer_source_file *)atl_map_get(&files->files, rows[i][0]))->bytes,
                   rows[i][1]);
    static const char *const unusable[] = {"'folder' of guest 101 (rootfs", "'efi' of guest 100 (efidisk0",
                                           "'chain'", "'memory'"};
    assert_int_equal(warnings.count, ATL_COUNT(unusable));
    for (size_t i = 0; i < ATL_COUNT(unusable); i++)
        assert_has(warnings.items[i], unusable[i]);
}

static void an_export_keeps_volumes_in_backups_and_interfaces_filtered(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    struct atl_list warnings = {0};
    import_rig_init(&rig, "==> .state/format\n6\n==> firewall/101.fw\n[OPTIONS]\nenable: 1\n"
                          "==> nodes/n1/lxc/101.conf\nmp0: tank:a,mp=/a\nmp1: tank:b,mp=/b,backup=0\n"
                          "mp2: /srv,mp=/c\nnet0: name=eth0\nnet1: name=eth1,firewall=0\n"
                          "==> nodes/n1/lxc/102.conf\nnet0: name=eth0\n");
    struct importer_source *files = import_rig_source(&rig, "");
    assert_int_equal(importer_export_files(&rig.tree, files, &warnings, NULL), ATL_OK);
    static const char *const rows[][2] = {
        {"nodes/n1/lxc/101.conf", "mp0: tank:a,mp=/a,backup=1\nmp1: tank:b,mp=/b,backup=0\nmp2: /srv,mp=/c\n"
                                  "net0: name=eth0,firewall=1\nnet1: name=eth1,firewall=0\n"},
        {"nodes/n1/lxc/102.conf", "net0: name=eth0\n"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        assert_has(((const struct importer_source_file *)atl_map_get(&files->files, rows[i][0]))->bytes,
                   rows[i][1]);
    assert_int_equal(warnings.count, 1);
    assert_has(warnings.items[0], "firewall/101.fw");

    const char *rules =
        ((const struct importer_source_file *)atl_map_get(&files->files, "firewall/101.fw"))->bytes;
    const char *exported = atl_arena_format(&rig.arena, VM "==> firewall/100.fw\n%s", rules);
    IMPORT_RIG_AT_EXIT struct import_rig other;
    IMPORT_RIG_AT_EXIT struct import_rig off;
    import_rig_init(&other, "==> .state/format\n6\n");
    (void)plan(&other, exported);
    assert_string_equal(text_of(&other, "firewall/100.fw"), "[OPTIONS]\nenable: 1\n");
    import_rig_init(&off, "==> .state/format\n6\n==> firewall/cluster.fw\n[OPTIONS]\nenable: 0\n");
    assert_has(plan(&off, exported), "error firewall/100.fw:0: these rules filter on the source");
}

static void a_newer_copy_updates_a_guest_only_while_it_waits(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "");
    (void)plan(&rig, VM "cores: 2\n");
    (void)plan(&rig, VM "cores: 3\n");
    assert_int_equal(importer_release(&rig.tree, &rig.changes, NULL), ATL_OK);
    (void)plan(&rig, VM "cores: 4\n");
    assert_has(text_of(&rig, VM_HERE), "cores: 3");
    assert_null(strstr(text_of(&rig, VM_HERE), "lock"));
}

static void a_second_plan_completes_an_import_that_stopped_after_any_file(void **)
{
    static const char files[] =
        VM "scsi0: v:100/vm-100-disk-0.raw\n==> storage.cfg\ncifs: v\n\tserver s\n==> "
           "priv/storage/v.pw\nsecret\n"
           "==> user.cfg\nuser:a@pve:1:0:::::GEZDGNBVGY3TQOJQ:\ntoken:a@pve!t:0:0::\n==> "
           "priv/shadow.cfg\na:hash:\n==> priv/token.cfg\na@pve!t secret\n"
           "==> ha/resources.cfg\nvm: 100\n==> jobs.cfg\nvzdump: j\n\tschedule daily\n==> "
           "replication.cfg\nlocal: 100-0\n\ttarget n2\n"
           "==> firewall/cluster.fw\n[OPTIONS]\nenable: 1\n==> firewall/100.fw\n[RULES]\n==> "
           "sdn/zones.cfg\nsimple: zz\n";
    IMPORT_RIG_AT_EXIT struct import_rig whole;
    import_rig_init(&whole, "");
    (void)plan(&whole, files);
    const char *stored = "";
    for (size_t i = 0; i < whole.changes.count; i++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        const struct config_file *file = whole.changes.changes[i].new;
        stored =
            atl_arena_format(&whole.arena, "%s==> %s\n%s", stored, file->path, (const char *)file->bytes);
        import_rig_init(&rig, stored);
        (void)plan(&rig, files);
        assert_int_equal(rig.tree.count, whole.tree.count);
        for (size_t k = 0; k < whole.tree.count; k++)
            assert_string_equal(text_of(&rig, whole.tree.files[k]->path),
                                (const char *)whole.tree.files[k]->bytes);
    }
}

static void a_move_finds_its_note_under_another_name_of_the_source(void **)
{
    static const char *const cases[][2] = {
        {"net0: virtio=BC:24:11:00:00:01\n", "moves to node 'n1'"},
        {"net0: virtio=BC:24:11:00:00:02\n", "is locked (migrate) on the source"}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        auto note = pb_import_move_note();
        import_rig_init(&rig, "");
        pb_import_move_note_set_text(&note, cases[i][0]);
        interrupt_move(&rig, note);
        const char *report = plan(&rig, VM "lock: migrate\n");
        assert_has(report, cases[i][1]);
        assert_int_equal(strstr(report, "error") != NULL, i == 1);
    }
}

static void a_resumed_move_removes_its_backups(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    auto note = pb_import_move_note();
    size_t count = 0;
    import_rig_init(&rig, "==> " VM_HERE "\nnet0: virtio=BC:24:11:00:00:01\n");
    pb_import_move_note_set_text(&note, text_of(&rig, VM_HERE));
    pb_import_move_note_set_store(&note, "main");
    interrupt_move(&rig, note);
    (void)plan(&rig, VM "lock: migrate\n");
    const struct importer_move *moves = importer_moves(rig.plan, &count);
    assert_int_equal(count, 1);
    assert_int_equal(moves[0].way, IMPORTER_ARRIVED);
    assert_string_equal(moves[0].store, "main");
    assert_string_equal(importer_store(rig.plan), "main");
}

static void a_guest_gets_no_claim_of_a_removed_file(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig,
                    "==> .state/unlinked/100\n==> firewall/100.fw\n[RULES]\nIN ACCEPT\n"
                    "==> user.cfg\nuser:a@pve:1:0::::::\npool:old::100::\nacl:1:/vms/100:a@pve:PVEAdmin:\n");
    (void)plan(&rig,
               VM "==> user.cfg\nuser:b@pve:1:0::::::\npool:new::100::\nacl:1:/vms/100:b@pve:PVEVMUser:\n");
    assert_null(config_tree_get(&rig.tree, ".state/unlinked/100"));
    assert_null(config_tree_get(&rig.tree, "firewall/100.fw"));
    assert_has(text_of(&rig, "user.cfg"), "pool:new::100:");
    assert_has(text_of(&rig, "user.cfg"), "/vms/100:b@pve:");
    assert_null(strstr(text_of(&rig, "user.cfg"), "pool:old::100"));
    assert_null(strstr(text_of(&rig, "user.cfg"), "PVEAdmin"));
}

static void the_plan_warns_about_the_id_of_a_deleted_guest(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "==> retired/100\ntime: 5\nstorages: vault\n");
    assert_has(plan(&rig, VM), "backups or volumes on vault; whoever gets rights on VM 100 later");
    assert_has(text_of(&rig, "retired/100"), "time: 5");
}

static void an_import_after_a_cancellation_applies_the_pending_sdn(void **)
{
    static const char files[] = VM "==> sdn/zones.cfg\nsimple: zz\n";
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    IMPORT_RIG_AT_EXIT struct import_rig applied;
    import_rig_init(&rig, "");
    (void)plan(&rig, files);
    assert_int_equal(importer_cancel(&rig.tree, &rig.changes, NULL), ATL_OK);
    (void)plan(&rig, files);
    assert_has(text_of(&rig, CONFIG_HOLDS_PATH), "sdn pending");
    import_rig_init(&applied, "==> sdn/zones.cfg\nsimple: zz\n==> sdn/running/zones.cfg\nsimple: zz\n");
    (void)plan(&applied, files);
    assert_null(strstr(text_of(&applied, CONFIG_HOLDS_PATH), "sdn"));
}

static void permissions_reach_the_other_side_only_on_request(void **)
{
    static const char files[] =
        VM "==> user.cfg\nuser:b@pve:1:0::::::\npool:p::::\npool:q::100::\npool:r::::\n"
           "group:g:b@pve::\ngroup:h:::\ngroup:i:b@pve::\n"
           "acl:1:/pool/p:b@pve,@h:PVEAdmin:\nacl:1:/vms:b@pve:PVEAuditor:\n";
    static const char here[] =
        "==> nodes/n1/lxc/7000.conf\n==> user.cfg\nuser:a@pve:1:0::::::\npool:p::7000::\n"
        "pool:q::::\npool:r::::\ngroup:g:::\ngroup:h:a@pve::\ngroup:i:a@pve::\n"
        "acl:1:/pool/q:a@pve,@g:PVEAdmin:\nacl:1:/pool/r:a@pve:PVEAdmin:\n";
    static const char *const findings[] = {
        "pool 'p' exists here with other members", "pool 'q' has other permissions here",
        "group 'g' has other permissions here", "group 'h' has other members here"};
    for (int shares = 0; shares < 2; shares++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        import_rig_init(&rig, here);
        pb_import_import_request_set_share(&rig.request, shares);
        const char *report = plan(&rig, files);
        for (size_t i = 0; i < ATL_COUNT(findings); i++)
            assert_has(report, atl_arena_format(&rig.arena, "%s user.cfg:0: %s", shares ? "warning" : "error",
                                                findings[i]));
        assert_null(strstr(report, "pool 'r' has"));
        assert_null(strstr(report, "group 'i' has"));
        assert_has(report, "PVEAuditor for 'b@pve' on /vms also applies");
    }
    IMPORT_RIG_AT_EXIT struct import_rig empty;
    import_rig_init(&empty, "");
    (void)plan(&empty, files);
    assert_null(strstr(plan(&empty, files), "also appl"));
}

static void a_move_may_join_the_pool_that_has_the_permissions_of_its_source(void **)
{
    for (int is_same = 0; is_same < 2; is_same++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        import_rig_init(&rig,
                        "==> user.cfg\nuser:a@pve:1:0::::::\npool:p::::\nacl:1:/pool/p:a@pve:PVEAdmin:\n");
        pb_import_import_request_set_token(&rig.request, "a@pve!b=c");
        struct importer_source *source = import_rig_source(&rig, VM "==> user.cfg\npool:p::100::\n");
        atl_list_add(&source->pool_rules, is_same ? "/pool/p a@pve PVEAdmin" : "/pool/p b@pve PVEAdmin",
                     &rig.arena);
        assert_int_equal(strstr(import_rig_plan(&rig, source), "has other permissions here") == NULL,
                         is_same);
    }
}

static void permissions_follow_the_bridge_map(void **)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "==> sdn/vnets.cfg\nvnet: inner\n\tzone lab\n");
    pb_import_import_request_set_bridge_map(&rig.request, "vmbr1:vmbr0,vmbr2:inner");
    (void)plan(
        &rig, "==> user.cfg\nuser:b@pve:1:0::::::\nacl:1:/sdn/zones/localnetwork/vmbr1/20:b@pve:PVESDNUser:\n"
              "acl:1:/sdn/zones/localnetwork/vmbr2:b@pve:PVESDNUser:\n"
              "acl:1:/sdn/zones/localnetwork/vmbr10:b@pve:PVESDNUser:\n");
    assert_has(text_of(&rig, "user.cfg"), ":/sdn/zones/localnetwork/vmbr0/20:");
    assert_has(text_of(&rig, "user.cfg"), ":/sdn/zones/lab/inner:");
    assert_has(text_of(&rig, "user.cfg"), ":/sdn/zones/localnetwork/vmbr10:");
}

static void a_huge_file_is_refused_before_it_is_parsed(void **)
{
    static const char *const cases[][3] = {{"storage.cfg", "\n", "more than 5000000 lines"},
                                           {"user.cfg", "\r", "more than 5000000 lines"},
                                           {"user.cfg", "#", "is too large"},
                                           {"firewall/cluster.fw", "#", "is too large"}};
    const size_t size = 8 << 20;
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        import_rig_init(&rig, "");
        struct importer_source *source = import_rig_source(&rig, "");
        const char *bytes = memset(atl_arena_alloc(&rig.arena, size), cases[i][1][0], size);
        assert_int_equal(importer_source_add(source, cases[i][0], bytes, size, NULL), ATL_OK);
        assert_has(import_rig_plan(&rig, source), cases[i][2]);
    }
}

static void a_byte_order_mark_changes_nothing(void **)
{
    static const char *const files[][2] = {{"nodes/pve1/qemu-server/100.conf", "name: web\n"},
                                           {"storage.cfg", "dir: d\n\tpath /d\n"},
                                           {"user.cfg", "user:a@pve:1:0::::::\ntoken:a@pve!t:0:0::\n"},
                                           {"priv/shadow.cfg", "a:$5$x:\n"},
                                           {"priv/token.cfg", "a@pve!t secret\n"},
                                           {"datacenter.cfg", "keyboard: de\n"},
                                           {"firewall/cluster.fw", "[OPTIONS]\nenable: 1\n"},
                                           {"ha/resources.cfg", "vm: 100\n"},
                                           {"sdn/zones.cfg", "simple: zz\n"},
                                           {"sdn/pve-ipam-state.json", "{\"zones\":{}}"},
                                           {"vzdump.cron", "0 2 * * * root vzdump --all\n"},
                                           {"priv/tfa.cfg", "{\"users\":{}}"}};
    IMPORT_RIG_AT_EXIT struct import_rig plain;
    IMPORT_RIG_AT_EXIT struct import_rig marked;
    const char *texts[2] = {"", ""};
    import_rig_init(&plain, "");
    import_rig_init(&marked, "");
    for (size_t i = 0; i < 2 * ATL_COUNT(files); i++)
        texts[i % 2] = atl_arena_format(&plain.arena, "%s==> %s\n%s%s", texts[i % 2], files[i / 2][0],
                                        i % 2 == 1 ? "\xef\xbb\xbf" : "", files[i / 2][1]);
    assert_string_equal(plan(&marked, texts[1]), plan(&plain, texts[0]));
    for (size_t i = 0; i < plain.tree.count; i++)
        assert_string_equal(text_of(&marked, plain.tree.files[i]->path),
                            (const char *)plain.tree.files[i]->bytes);
}

static void no_user_gets_the_volumes_of_a_deleted_guest(void **)
{
    static const struct {
        const char *record, *users;
        bool is_refused;
    } cases[] = {{"owners: a@pve\n", "pool:p::100::\n", true},
                 {"guest: type=qemu&time=5\n", "acl:1:/vms/100:b@pve:PVEVMUser:\n", true},
                 {"owners: a@pve\n", "", false},
                 {"", "pool:p::100::\n", false}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_FREE_AT_EXIT char *here = atl_format("==> retired/100\nstorages: vault\n%s", cases[i].record);
        ATL_FREE_AT_EXIT char *files =
            atl_format(VM "==> user.cfg\nuser:b@pve:1:0::::::\n%s", cases[i].users);
        IMPORT_RIG_AT_EXIT struct import_rig rig;
        import_rig_init(&rig, here);
        assert_int_equal(
            strstr(plan(&rig, files), "error user.cfg:0: id '100' belonged to a deleted guest") != NULL,
            cases[i].is_refused);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_user_gets_the_volumes_of_a_deleted_guest),
        cmocka_unit_test(old_spellings_are_converted),
        cmocka_unit_test(an_imported_guest_of_a_pool_keeps_its_vlans),
        cmocka_unit_test(imported_zones_stay_routed_to_each_other),
        cmocka_unit_test(an_import_neither_begins_nor_ends_the_filtering_of_a_guest),
        cmocka_unit_test(nothing_of_the_source_reaches_a_guest_or_a_login_of_this_cluster),
        cmocka_unit_test(a_user_of_this_cluster_gets_only_the_fields_that_it_lacks),
        cmocka_unit_test(a_backup_key_is_never_lost_or_replaced),
        cmocka_unit_test(every_faulty_line_is_reported),
        cmocka_unit_test(a_move_keeps_the_generation_and_a_fault_refuses_only_a_running_guest),
        cmocka_unit_test(a_move_names_a_taken_uuid_the_space_on_the_source_and_the_way_back),
        cmocka_unit_test(an_export_suits_proxmox_ve_and_names_the_snapshots_that_do_not),
        cmocka_unit_test(an_export_keeps_volumes_in_backups_and_interfaces_filtered),
        cmocka_unit_test(a_newer_copy_updates_a_guest_only_while_it_waits),
        cmocka_unit_test(a_second_plan_completes_an_import_that_stopped_after_any_file),
        cmocka_unit_test(a_move_finds_its_note_under_another_name_of_the_source),
        cmocka_unit_test(a_resumed_move_removes_its_backups),
        cmocka_unit_test(a_guest_gets_no_claim_of_a_removed_file),
        cmocka_unit_test(the_plan_warns_about_the_id_of_a_deleted_guest),
        cmocka_unit_test(an_import_after_a_cancellation_applies_the_pending_sdn),
        cmocka_unit_test(permissions_reach_the_other_side_only_on_request),
        cmocka_unit_test(a_move_may_join_the_pool_that_has_the_permissions_of_its_source),
        cmocka_unit_test(permissions_follow_the_bridge_map),
        cmocka_unit_test(a_huge_file_is_refused_before_it_is_parsed),
        cmocka_unit_test(a_byte_order_mark_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
