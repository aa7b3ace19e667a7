/* The decisions of restores: storages, locks, and the use of present volumes. */
#include "atl_test.h"

#include "atoll/backup/v1/image.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/backup.h"
#include "core/guest/restore.h"
#include "core/guest/twins.h"
#include "core/vm/restore.h"

#define OWN "local:100/vm-100-disk-0.qcow2"

static void a_pair_goes_before_the_common_storage_and_the_origin(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const struct {
        const char *map, *storage, *target;
    } rows[] = {{NULL, NULL, "a"},   {NULL, "s", "s"},  {"c,a:b", "s", "b"}, {"a:a", "s", "a"},
                {"x:y,c", "s", "c"}, {"x:y", "s", "s"}, {"x:y", NULL, "a"},  {"1", NULL, "a"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        assert_string_equal(compute_restore_storage(rows[i].map, rows[i].storage, "a", &arena),
                            rows[i].target);
    assert_int_equal(compute_restore_check_map("a:b,a:c", &arena, NULL), ATL_E_INVALID);
}

static void a_restore_passes_only_its_own_lock_and_that_of_a_move(void **)
{
    assert_true(compute_restore_passes_lock("migrate", NULL, true));
    assert_true(compute_restore_passes_lock("restore", "s:backup/x", false));
    assert_false(compute_restore_passes_lock("migrate", NULL, false));
    assert_false(compute_restore_passes_lock("restore", NULL, true));
    assert_false(compute_restore_passes_lock("import", "s:backup/x", true));
}

static struct compute_restore_plan plan_one_disk(struct atl_arena *arena)
{
    auto contents = pb_backup_image_contents();
    auto disk = pb_backup_image_disk_new(arena);
    const struct compute_restore_input input = {
        .contents = &contents, .vmid = 100, .storage_map = "far:local"};
    struct compute_restore_plan plan;
    disk->device = compute_backup_device("scsi0", arena);
    disk->size_bytes = 1 << 20;
    contents.config = atl_arena_strdup(arena, "scsi0: far:vm-500-disk-0\n");
    pb_backup_image_contents_add_disk(&contents, arena, NULL, disk);
    assert_int_equal(compute_restore_plan(&input, arena, &plan, NULL), ATL_OK);
    return plan;
}

static struct compute_file read_vm(const char *text, struct atl_arena *arena)
{
    struct compute_file file;
    assert_int_equal(compute_file_read(text, strlen(text), arena, &file, NULL), ATL_OK);
    return file;
}

static void only_private_volumes_of_a_vm_are_overwritten(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const rows[][2] = {
        {"scsi0: " OWN "\nscsi1: local:100/vm-100-disk-1.raw\n", "none"},
        {"scsi1: " OWN "\n", "no such disk"},
        {"scsi0: local:101/vm-101-disk-0.raw\n", "does not belong"},
        {"scsi0: /dev/sdb\n", "does not belong"},
        {"scsi0: local:900/base-900-disk-0.qcow2/100/vm-100-disk-0.qcow2\n", "linked clone"},
        {"scsi0: " OWN "\nscsi1: " OWN "\n", "another drive"},
        {"scsi0: local2:vm-100-disk-0\n", "not on storage"},
        {"scsi0: " OWN "\ntemplate: 1\n", "template"},
        {"scsi0: " OWN "\n\n[one]\nscsi0: " OWN "\n", "snapshots"}};
    const struct compute_restore_plan plan = plan_one_disk(&arena);
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const struct compute_file file = read_vm(rows[i][0], &arena);
        assert_non_null(
            strstr(compute_in_place_obstacle(&file, 100, plan.config, plan.restore) ?: "none", rows[i][1]));
    }
}

static void a_restore_continues_only_with_its_backup_and_its_volumes(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct compute_restore_plan plan = plan_one_disk(&arena);
    struct compute_file file =
        read_vm("scsi0: " OWN ",cache=unsafe\nunfinished-restore: s:backup/x\n", &arena);
    struct compute_disk *disk = compute_disk_find(file.main->config, "scsi0", &arena);
    const char *names = NULL;
    assert_non_null(compute_keep_writes_obstacle(disk, true));
    assert_false(compute_restore_can_resume(&file, "s:backup/x"));
    file.main->unfinished_drives = compute_unfinished_drives_to_text(file.main->config, "scsi0", &arena);
    assert_true(compute_restore_can_resume(&file, "s:backup/x"));
    assert_false(compute_restore_can_resume(&file, "s:backup/y"));
    assert_int_equal(compute_unfinished_drives_read(&file, plan.restore, &names, NULL), ATL_OK);
    assert_string_equal(names, "scsi0");
    compute_disk_set_volume(disk, "local:100/vm-100-disk-1.qcow2", &arena);
    assert_int_equal(compute_unfinished_drives_read(&file, plan.restore, &names, NULL), ATL_E_STATE);
}

static void a_half_written_disk_does_not_stay_attached(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto contents = pb_backup_image_contents();
    contents.config =
        atl_arena_strdup(&arena, "scsi0: " OWN ",backup=0\nscsi1: lvm:vm-100-disk-1,backup=0\n");
    const struct compute_file file = read_vm("scsi0: " OWN "\nscsi1: lvm:vm-100-disk-1,backup=0\n", &arena);
    const struct compute_restore_input input = {
        .contents = &contents, .present = file.main->config, .vmid = 100, .is_unfinished = true};
    struct compute_restore_plan plan;
    assert_int_equal(compute_restore_plan(&input, &arena, &plan, NULL), ATL_OK);
    assert_string_equal(plan.omitted, "scsi0");
}

static void a_backup_has_the_lines_that_proxmox_ve_would_write(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct compute_file file = read_vm("#zone\nname: a\nmemory: 64\ntags: \nmeta: ctime=1\n", &arena);
    assert_int_equal(compute_backup_write_config(&file, &text, NULL), ATL_OK);
    assert_string_equal(text.data, "#zone\nmemory: 64\nmeta: ctime=1\nname: a\n");
}

static void only_equal_private_volumes_of_a_container_are_reused(void **)
{
#define ROOT "rootfs: st:vm-100-disk-0,size=1G\n"
    static const char wanted[] = "rootfs: st:1\nmp0: st:0,mp=/a,backup=1\nmp1: st:1,mp=/b\n";
    static const char *const rows[][2] = {
        {ROOT "mp0: st:subvol-100-disk-1,mp=/a,backup=1\n", "none"},
        {ROOT "mp0: st:subvol-100-disk-1,mp=/a\n", "none"},
        {ROOT "mp0: st:subvol-100-disk-1,mp=/a,backup=0\n", "mp0: the container has no such"},
        {ROOT "mp0: st:subvol-100-disk-1,mp=/other\n", "mp0: the container has no such"},
        {ROOT "mp0: st:subvol-101-disk-1,mp=/a,backup=1\n", "no such"},
        {ROOT "mp0: /srv,mp=/a,backup=1\n", "no such"},
        {ROOT "mp0: st:vm-100-disk-0,mp=/a,backup=1\n", "another mount point"},
        {ROOT "unprivileged: 1\n", "unprivileged"},
        {ROOT "\n[one]\n" ROOT, "snapshots"},
        {"rootfs: st:base-900-disk-0/vm-100-disk-0,size=1G\n", "linked clone"},
        {"rootfs: st:vm-100-disk-0,size=1G,quota=1\n", "quota"},
        {"rootfs: far:vm-100-disk-0,size=1G\n", "another storage"},
        {"rootfs: st:vm-100-disk-0,size=2G\n", "another size"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct compute_ct_doc present, next;
        assert_int_equal(compute_ct_doc_read(rows[i][0], strlen(rows[i][0]), &arena, &present, NULL), ATL_OK);
        assert_int_equal(compute_ct_doc_read(wanted, strlen(wanted), &arena, &next, NULL), ATL_OK);
        assert_non_null(strstr(compute_ct_reuse_volumes(&present, 100, &next) ?: "none", rows[i][1]));
    }
}

static struct compute_ct_doc read_container(const char *text, struct atl_arena *arena)
{
    struct compute_ct_doc doc;
    assert_int_equal(compute_ct_doc_read(text, strlen(text), arena, &doc, NULL), ATL_OK);
    return doc;
}

static void a_backup_marks_each_volume_that_it_includes(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct compute_ct_doc doc = read_container(
        "mp0: st:vm-100-disk-1,mp=/a\nmp1: st:vm-100-disk-2,mp=/b,backup=0\nmp2: /srv,mp=/c\n" ROOT, &arena);
    assert_string_equal(compute_ct_backup_config(&doc),
                        "mp0: st:vm-100-disk-1,mp=/a,backup=1\n"
                        "mp1: st:vm-100-disk-2,mp=/b,backup=0\nmp2: /srv,mp=/c\n" ROOT);
    assert_false(doc.now->config->mp[0]->value->has_backup);
}

static void a_volume_that_the_backup_lacks_outlives_the_restore(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Lxc__V1__CreateRequest request = pb_lxc_create_request();
    const Atoll__Lxc__V1__Config *present =
        read_container(ROOT "mp0: st:vm-100-disk-7,mp=/a\nmp1: st:vm-100-disk-8,mp=/b\n"
                            "mp2: st:vm-100-disk-9,mp=/c\n",
                       &arena)
            .now->config;
    const struct compute_ct_restore restore = {
        .text = ROOT "mp0: st:vm-100-disk-1,mp=/a,size=1G\nmp1: st:vm-100-disk-2,mp=/b,backup=1,size=1G\n",
        .request = &request,
        .present = present};
    struct compute_ct_doc doc;
    const char **dropped = NULL;
    assert_int_equal(compute_ct_restore_doc(&restore, &arena, &doc, &dropped, NULL), ATL_OK);
    assert_string_equal(doc.now->config->mp[0]->value->volume, "st:vm-100-disk-7");
    assert_false(compute_ct_restore_keeps(present, doc.now->config, "rootfs"));
    assert_false(compute_ct_restore_keeps(present, doc.now->config, "mp1"));
    assert_true(compute_ct_restore_keeps(present, doc.now->config, "mp2"));
}

#define NIC "net0: name=eth0,bridge=vmbr0,hwaddr=02:00:00:00:00:0A,ip=192.0.2.7/24"

static void an_address_counts_only_where_another_guest_would_answer_for_it(void **)
{
    static const struct {
        const char *path, *text;
        uint32_t mac_holder, ip_holder;
    } rows[] = {{"nodes/n/lxc/101.conf", NIC "\n", 101, 101},
                {"nodes/n/lxc/101.conf", NIC ",tag=5\n", 101, 0},
                {"nodes/n/lxc/101.conf", NIC ",link_down=1\n", 101, 0},
                {"nodes/n/lxc/101.conf", NIC "\ntemplate: 1\n", 0, 0},
                {"nodes/n/lxc/100.conf", NIC "\n", 0, 0},
                {"nodes/n/lxc/101.conf", "net0: name=eth0,bridge=vmbr0,ip=192.0.2.70/24\n", 0, 0},
                {"nodes/n/qemu-server/102.conf",
                 "ipconfig1: ip=192.0.2.7/25\nnet1: virtio=02:00:00:00:00:0B,bridge=vmbr0\n", 0, 102}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const struct compute_nics nics = compute_nics_of_text(false, NIC "\n", &arena);
        compute_nics_compare(nics, 100, rows[i].path, rows[i].text);
        assert_int_equal(compute_nic_find_conflict(nics, nics.items).mac_holder, rows[i].mac_holder);
        assert_int_equal(compute_nic_find_conflict(nics, nics.items).ip_holder, rows[i].ip_holder);
    }
}

static void only_the_present_setting_is_disconnected(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(compute_nic_disconnect_in_text("#net1: a\nnet1: b\n[s]\nnet1: b\n", 1, &arena),
                        "#net1: a\nnet1: b,link_down=1\n[s]\nnet1: b\n");
    assert_string_equal(compute_nic_disconnect_in_text("net1: b,link_down=0,tag=2\n", 1, &arena),
                        "net1: b,link_down=1,tag=2\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pair_goes_before_the_common_storage_and_the_origin),
        cmocka_unit_test(a_restore_passes_only_its_own_lock_and_that_of_a_move),
        cmocka_unit_test(only_private_volumes_of_a_vm_are_overwritten),
        cmocka_unit_test(a_restore_continues_only_with_its_backup_and_its_volumes),
        cmocka_unit_test(a_half_written_disk_does_not_stay_attached),
        cmocka_unit_test(a_backup_has_the_lines_that_proxmox_ve_would_write),
        cmocka_unit_test(only_equal_private_volumes_of_a_container_are_reused),
        cmocka_unit_test(a_backup_marks_each_volume_that_it_includes),
        cmocka_unit_test(a_volume_that_the_backup_lacks_outlives_the_restore),
        cmocka_unit_test(an_address_counts_only_where_another_guest_would_answer_for_it),
        cmocka_unit_test(only_the_present_setting_is_disconnected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
