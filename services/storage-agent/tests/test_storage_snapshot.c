/* Snapshots, copies, base volumes, linked clones and renames, over the bus. */
#include "storage_fixture.h"

#include "atoll/storage/v1/volume.msg.h"

#define FOLDER "vz/images/100/subvol-100-disk-0.subvol"
/* Prints everything that a copy of a folder must keep. */
#define DESCRIBE                                                                                             \
    "describe() { tar -C \"$1\" --sort=name --numeric-owner --xattrs --xattrs-include='*' "                  \
    "--pax-option=exthdr.name=x,exthdr.mtime=0,delete=atime,delete=ctime -cf - . | sha256sum; }; "

static const char *wait_for_job(struct bench *bench, const ProtobufCMessage *started)
{
    auto request = pb_storage_import_wait_request();
    const ProtobufCMessage *output = NULL;
    request.job = ((const Atoll__Storage__V1__VolumeJob *)started)->job;
    pb_storage_import_wait_request_set_wait_ms(&request, 55000);
    assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_ImportWait, &request.base, &output),
                  &bench->err);
    const Atoll__Storage__V1__ImportWaitReply *reply = (const void *)output;
    return reply->error != NULL ? reply->error : reply->state;
}

static const char *run_step(struct bench *bench, const struct atl_rpc *rpc, const char *volid, bool draft)
{
    auto request = pb_storage_snapshot_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_snapshot_request_copy_volid(&request, &bench->arena, volid);
    pb_storage_snapshot_request_copy_name(&request, &bench->arena, "one");
    pb_storage_snapshot_request_set_draft(&request, draft);
    assert_atl_ok(as_compute(bench, rpc, &request.base, &output), &bench->err);
    return wait_for_job(bench, output);
}

#define STEP(name, volid, draft)                                                                             \
    assert_string_equal(run_step(bench, &atl_rpc_storage_v1_Volumes_##name, volid, draft), "done")

static const char *copy(struct bench *bench, const char *volid, const char *snapshot, const char *format)
{
    auto request = pb_storage_copy_volume_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_copy_volume_request_copy_volid(&request, &bench->arena, volid);
    pb_storage_copy_volume_request_copy_snapshot(&request, &bench->arena, snapshot);
    pb_storage_copy_volume_request_copy_format(&request, &bench->arena, format);
    pb_storage_copy_volume_request_copy_storage(&request, &bench->arena, "local");
    pb_storage_copy_volume_request_copy_purpose(&request, &bench->arena,
                                                format == NULL ? "rootdir" : "images");
    request.vmid = 300;
    assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_Copy, &request.base, &output), &bench->err);
    return wait_for_job(bench, output);
}

static void a_folder_returns_to_the_state_of_its_second_pass(void **state)
{
    struct bench *bench = *state;
    const char *volid = "local:100/subvol-100-disk-0.subvol";
    shell(bench, "mkdir -p " FOLDER " && cd " FOLDER " && mkdir a b gone && echo 1 >a/x && echo 2 >b/x && "
                 "touch -r a/x b/x && echo old >same && echo 3 >gone/y && ln a/x hard && ln -s /etc link && "
                 "mkfifo pipe && truncate -s 8M sparse && echo s >suid && chown -hR 100000:100001 . && "
                 "chmod 4755 suid && /usr/bin/python3 -c \"import os; os.setxattr('suid', 'user.a', b'1')\"");
    STEP(Snapshot, volid, true);
    /* An early end of the draft makes all files look old, except those that the next line changes. */
    shell(bench, "touch -d '2 seconds' " FOLDER "@one.stamp && sleep 2.1 && cd " FOLDER " && "
                 "mv a c && mv b a && mv c b && rm -r gone && echo now >gone && touch -r same ../time && "
                 "echo new >same && touch -r ../time same && rm ../time");
    STEP(Snapshot, volid, false);
    shell(bench, DESCRIBE "describe " FOLDER " >before && describe " FOLDER "@one | cmp - before && "
                          "test $(du -sk " FOLDER "@one | cut -f1) -lt 1000");
    shell(bench, "cd " FOLDER " && rm -r a link && mkdir link && echo more >>hard && touch new && "
                 "chmod 700 suid && echo x | dd of=sparse conv=notrunc status=none");
    assert_string_equal(copy(bench, volid, "one", NULL), "done");
    STEP(Rollback, volid, false);
    shell(bench, DESCRIBE "describe " FOLDER " | cmp - before && "
                          "describe vz/images/300/subvol-300-disk-0.subvol | cmp - before");
    STEP(DeleteSnapshot, volid, false);
    STEP(DeleteSnapshot, volid, false);
    shell(bench, "test $(ls -A vz/images/100 | wc -l) = 1");
}

/* The folders go to several threads, and the changes keep all sizes and times. */
static void a_rollback_finds_hidden_changes_and_keeps_links_between_folders(void **state)
{
    struct bench *bench = *state;
    const char *volid = "local:100/subvol-100-disk-0.subvol";
    shell(bench, "mkdir -p " FOLDER " && cd " FOLDER " && echo 1 >shared && for i in $(seq 40); do "
                 "mkdir -p $i/in && ln shared $i/in/hard && echo old >$i/file && ln -s old $i/link; done");
    STEP(Snapshot, volid, false);
    shell(bench, "cd " FOLDER " && echo new >1/file && ln -sfn new 2/link && "
                 "/usr/bin/python3 -c \"import os; os.setxattr('3/file', 'user.a', b'1')\" && "
                 "for name in 1/file 2/link; do touch -hr $PWD@one/$name $name; done");
    STEP(Rollback, volid, false);
    shell(bench, DESCRIBE "describe " FOLDER "@one >before && describe " FOLDER " | cmp - before && "
                          "test $(stat -c %h " FOLDER "/shared) = 41");
}

static void images_roll_back_and_take_their_snapshots_with_them(void **state)
{
    struct bench *bench = *state;
    static const char *const formats[] = {"raw", "qcow2"};
    for (size_t i = 0; i < ATL_COUNT(formats); i++) {
        const char *volid = atl_arena_format(&bench->arena, "local:100/vm-100-disk-0.%s", formats[i]);
        const char *io = atl_arena_format(&bench->arena, "qemu-io -f %s vz/images/%s >/dev/null -c",
                                          formats[i], volid + strlen("local:"));
        shell(bench, atl_arena_format(&bench->arena,
                                      "mkdir -p vz/images/100 && qemu-img create -q -f %s vz/images/%s 8M && "
                                      "%s 'write -P 1 0 1M'",
                                      formats[i], volid + strlen("local:"), io));
        STEP(Snapshot, volid, true);
        shell(bench, atl_arena_format(&bench->arena, "%s 'write -P 2 0 1M'", io));
        STEP(Snapshot, volid, false);
        shell(bench, atl_arena_format(&bench->arena, "%s 'write -P 3 0 4M'", io));
        assert_string_equal(copy(bench, volid, "one", "raw"), "done");
        STEP(Rollback, volid, false);
        shell(bench, atl_arena_format(&bench->arena,
                                      "%s 'read -P 2 0 1M' -c 'read -P 0 1M 7M' && "
                                      "qemu-img compare -q vz/images/%s vz/images/300/vm-300-disk-%zu.raw",
                                      io, volid + strlen("local:"), i));
        auto request = pb_storage_free_request();
        pb_storage_free_request_copy_volid(&request, &bench->arena, volid);
        assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_Free, &request.base, NULL), &bench->err);
        shell(bench, "test ! -e vz/images/100");
    }
}

static void a_linked_clone_reads_its_base_after_a_rename_and_a_copy(void **state)
{
    struct bench *bench = *state;
    const ProtobufCMessage *output = NULL;
    shell(bench,
          "mkdir -p vz/images/100 && head -c 2M /dev/urandom | tee data >vz/images/100/vm-100-disk-0.raw");
    auto link = pb_storage_link_request();
    auto path = pb_storage_path_request();
    link.volid = path.volid = atl_arena_strdup(&bench->arena, "local:100/vm-100-disk-0.raw");
    link.vmid = 200;
    assert_int_equal(as_compute(bench, &atl_rpc_storage_v1_Volumes_Link, &link.base, NULL), ATL_E_INVALID);
    for (int i = 0; i < 2; i++)
        assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_Template, &path.base, &output),
                      &bench->err);
    link.volid = ((const Atoll__Storage__V1__VolumeInfo *)output)->volid;
    assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_Link, &link.base, &output), &bench->err);
    auto rename = pb_storage_rename_request();
    rename.volid = ((const Atoll__Storage__V1__VolumeInfo *)output)->volid;
    rename.vmid = 201;
    assert_string_equal(rename.volid, "local:100/base-100-disk-0.raw/200/vm-200-disk-0.qcow2");
    assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_Rename, &rename.base, &output), &bench->err);
    rename.to = ((const Atoll__Storage__V1__RenameReply *)output)->volid;
    assert_string_equal(rename.to, "local:100/base-100-disk-0.raw/201/vm-201-disk-0.qcow2");
    assert_atl_ok(as_compute(bench, &atl_rpc_storage_v1_Volumes_Rename, &rename.base, NULL), &bench->err);
    STEP(Snapshot, rename.to, false);
    STEP(Rollback, rename.to, false);
    assert_string_equal(copy(bench, rename.to, "one", "raw"), "done");
    assert_string_equal(copy(bench, rename.to, NULL, "vmdk"), "done");
    shell(bench,
          "cmp data vz/images/300/vm-300-disk-0.raw && qemu-img compare -q data vz/images/300/*.vmdk && "
          "qemu-img compare -q data vz/images/201/vm-201-disk-0.qcow2");
    assert_non_null(strstr(copy(bench, "local:201/vm-201-disk-0.qcow2", NULL, "raw"), "not a base volume"));
    assert_int_equal(files_in(bench, "vz/images/300"), 2);
}

static void a_snapshot_that_does_not_fit_is_refused_before_it_starts(void **state)
{
    struct bench *bench = *state;
    const char *small = path_in_fixture(bench, "vz");
    assert_int_equal(mount("tmpfs", small, "tmpfs", 0, "size=8m"), 0);
    shell(bench, "mkdir -p " FOLDER " && head -c 5M /dev/urandom >" FOLDER "/data");
    const char *volid = "local:100/subvol-100-disk-0.subvol";
    const char *snapshot = run_step(bench, &atl_rpc_storage_v1_Volumes_Snapshot, volid, true);
    const char *clone = copy(bench, volid, NULL, NULL);
    int files = files_in(bench, "vz");
    assert_int_equal(umount2(small, MNT_DETACH), 0);
    assert_non_null(strstr(snapshot, "not enough space on storage 'local'"));
    assert_non_null(strstr(clone, "not enough space on storage 'local'"));
    assert_int_equal(files, 1);
}

/* A sync of the machine's own file system can take minutes. */
static int set_up_tmpfs(void **state)
{
    (void)set_up(state);
    return mount("tmpfs", path_in_fixture(*state, "vz"), "tmpfs", 0, "size=64m");
}

static int tear_down_tmpfs(void **state)
{
    assert_int_equal(umount2(path_in_fixture(*state, "vz"), MNT_DETACH), 0);
    return tear_down(state);
}

int main(void)
{
    if (geteuid() != 0) {
        (void)printf("needs root: the folders of the bus\n");
        return 77;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_folder_returns_to_the_state_of_its_second_pass, set_up_tmpfs,
                                        tear_down_tmpfs),
        cmocka_unit_test_setup_teardown(a_rollback_finds_hidden_changes_and_keeps_links_between_folders,
                                        set_up_tmpfs, tear_down_tmpfs),
        cmocka_unit_test_setup_teardown(images_roll_back_and_take_their_snapshots_with_them, set_up_tmpfs,
                                        tear_down_tmpfs),
        cmocka_unit_test_setup_teardown(a_linked_clone_reads_its_base_after_a_rename_and_a_copy, set_up_tmpfs,
                                        tear_down_tmpfs),
        cmocka_unit_test_setup_teardown(a_snapshot_that_does_not_fit_is_refused_before_it_starts,
                                        set_up_tmpfs, tear_down_tmpfs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
