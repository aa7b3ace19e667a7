/* The dir driver on a real folder: names, links, partial volumes and leftovers. */
#include "atl_test.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "drivers/driver.h"

struct bench {
    char path[64];
    struct storage_definition storage;
};

static const struct storage_driver *const dir = &storage_driver_dir;

static int set_up(void **state)
{
    struct bench *bench = atl_new0(struct bench);
    strcpy(bench->path, "/tmp/atoll-dir-XXXXXX");
    assert_non_null(mkdtemp(bench->path));
    bench->storage = (struct storage_definition){
        .id = "local",
        .type_name = "dir",
        .type = atl_storage_type_find("dir"),
        .path = bench->path,
        .contents = bench->storage.contents,
        .create_base = true,
        .create_subdirs = true,
        .preallocation = STORAGE_PREALLOCATE_METADATA,
        .default_format = STORAGE_RAW,
    };
    static const char *const dirs[STORAGE_CONTENTS] = {"images", "private",  "template/cache", "template/iso",
                                                       "dump",   "snippets", "import",         NULL};
    for (size_t i = 0; i < STORAGE_CONTENTS; i++) {
        bench->storage.dirs[i] = dirs[i];
        bench->storage.contents |= 1U << i;
    }
    storage_process_set_node("pve1");
    *state = bench;
    struct atl_error err;
    assert_atl_ok(dir->activate(&bench->storage, &err), &err);
    return 0;
}

static int tear_down(void **state)
{
    struct bench *bench = *state;
    char command[128];
    (void)snprintf(command, sizeof command, "rm -rf '%s'", bench->path);
    int result = system(command); /* NOLINT(bugprone-command-processor): the path is ours */
    free(bench);
    return result;
}

static const char *path_in_storage(const struct bench *bench, const char *name)
{
    static char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", bench->path, name);
    return path;
}

static struct storage_volume create_volume(const struct bench *bench,
                                           const struct storage_alloc_options *params)
{
    struct storage_plan plan;
    struct storage_volume volume;
    struct atl_error err = {0};
    assert_atl_ok(storage_plan_alloc(&bench->storage, params, &plan, &err), &err);
    assert_atl_ok(dir->alloc(&bench->storage, &plan, NULL, &volume, &err), &err);
    return volume;
}

static void volumes_of_each_format_are_created_inspected_grown_and_removed(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    static const char *const formats[] = {"raw", "qcow2"};
    for (size_t i = 0; i < ATL_COUNT(formats); i++) {
        struct storage_alloc_options params = {.vmid = 100, .format = formats[i], .size_bytes = 10 << 20};
        struct storage_volume volume = create_volume(bench, &params);
        struct storage_info info;
        assert_int_equal(volume.vmid, 100);
        assert_atl_ok(dir->inspect(&bench->storage, &volume, &info, &err), &err);
        assert_int_equal(info.size_bytes, 10 << 20);
        assert_true(info.used_bytes < 2 << 20);
        uint64_t size = 0;
        assert_atl_ok(dir->grow(&bench->storage, &volume, (20 << 20) - 100, &size, &err), &err);
        assert_int_equal(size, 20 << 20);
        assert_atl_ok(dir->inspect(&bench->storage, &volume, &info, &err), &err);
        assert_int_equal(info.size_bytes, 20 << 20);
        assert_int_equal(dir->grow(&bench->storage, &volume, 10 << 20, &size, &err), ATL_E_INVALID);
        bool was_there = false;
        assert_atl_ok(dir->remove(&bench->storage, &volume, &was_there, &err), &err);
        assert_true(was_there);
        assert_int_equal(dir->inspect(&bench->storage, &volume, &info, &err), ATL_E_ABSENT);
        assert_atl_ok(dir->remove(&bench->storage, &volume, &was_there, &err), &err);
        assert_false(was_there);
    }
    assert_int_equal(access(path_in_storage(bench, "images/100"), F_OK),
                     -1); /* the guest's folder is removed with its last volume */
}

static void a_subvol_is_a_folder_and_is_removed_recursively(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_alloc_options params = {.vmid = 101, .purpose = STORAGE_FOR_ROOTDIR, .format = "subvol"};
    struct storage_volume volume = create_volume(bench, &params);
    assert_string_equal(volume.name, "101/subvol-101-disk-0.subvol");
    int at = open(path_in_storage(bench, "images/101/subvol-101-disk-0.subvol"), O_RDONLY | O_DIRECTORY);
    assert_true(at >= 0);
    assert_int_equal(mkdirat(at, "wide", 0755), 0);
    assert_int_equal(symlinkat(bench->path, at, "link"), 0);
    /* Deeper than any path can be. */
    for (int i = 0; i < 3000; i++) {
        assert_int_equal(mkdirat(at, "deep", 0755), 0);
        int file = openat(at, "file", O_CREAT | O_WRONLY, 0000);
        assert_true(file >= 0);
        (void)close(file);
        int next = openat(at, "deep", O_RDONLY | O_DIRECTORY);
        assert_true(next >= 0);
        (void)close(at);
        at = next;
    }
    (void)close(at);
    int keep = open(path_in_storage(bench, "images/keep"), O_CREAT | O_WRONLY, 0644);
    (void)close(keep);
    bool was_there = false;
    assert_atl_ok(dir->remove(&bench->storage, &volume, &was_there, &err), &err);
    assert_true(was_there);
    assert_int_equal(access(path_in_storage(bench, "images/101"), F_OK), -1);
    assert_int_equal(access(path_in_storage(bench, "images/keep"), F_OK), 0);
}

struct racer {
    const struct bench *bench;
    struct storage_volume volumes[20];
};

static void *race(void *user)
{
    struct racer *racer = user;
    for (size_t i = 0; i < ATL_COUNT(racer->volumes); i++) {
        struct storage_alloc_options params = {.vmid = 100, .size_bytes = 4096};
        struct storage_plan plan;
        if (storage_plan_alloc(&racer->bench->storage, &params, &plan, NULL) != ATL_OK ||
            dir->alloc(&racer->bench->storage, &plan, NULL, &racer->volumes[i], NULL) != ATL_OK)
            racer->volumes[i].name[0] = '\0';
    }
    return NULL;
}

static void volumes_created_at_the_same_time_get_different_names(void **state)
{
    struct bench *bench = *state;
    static struct racer racers[4];
    pthread_t threads[4];
    bool seen[80] = {0};
    for (size_t i = 0; i < 4; i++) {
        racers[i].bench = bench;
        assert_int_equal(pthread_create(&threads[i], NULL, race, &racers[i]), 0);
    }
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    for (size_t i = 0; i < 80; i++) {
        unsigned int disk = 80;
        assert_int_equal(sscanf(racers[i / 20].volumes[i % 20].name, "100/vm-100-disk-%u.raw", &disk), 1);
        assert_true(disk < 80);
        assert_false(seen[disk]);
        seen[disk] = true;
    }
}

static bool count(const struct storage_volume *, const struct storage_info *, void *user)
{
    (*(int *)user)++;
    return true;
}

static int count_all(const struct bench *bench, enum storage_content content)
{
    int seen = 0;
    struct atl_error err = {0};
    assert_atl_ok(dir->list(&bench->storage, content, 0, count, &seen, &err), &err);
    return seen;
}

static void a_link_never_leads_out_of_the_storage(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_volume volume;
    struct storage_info info;
    bool was_there = true;
    int fd = -1;
    assert_int_equal(symlink("/etc/passwd", path_in_storage(bench, "template/iso/x.iso")), 0);
    assert_atl_ok(storage_volume_parse("local:iso/x.iso", NULL, &volume, &err), &err);
    assert_int_equal(dir->inspect(&bench->storage, &volume, &info, &err), ATL_E_ABSENT);
    assert_int_equal(dir->open(&bench->storage, &volume, &fd, &err), ATL_E_ABSENT);
    assert_int_equal(count_all(bench, STORAGE_ISO), 0);
    assert_atl_ok(dir->remove(&bench->storage, &volume, &was_there, &err), &err);
    assert_false(was_there);
    char outside[] = "/tmp/atoll-outside-XXXXXX";
    assert_non_null(mkdtemp(outside));
    assert_int_equal(symlink(outside, path_in_storage(bench, "images/102")), 0);
    struct storage_alloc_options params = {.vmid = 102, .size_bytes = 4096};
    struct storage_plan plan;
    assert_atl_ok(storage_plan_alloc(&bench->storage, &params, &plan, &err), &err);
    assert_int_not_equal(dir->alloc(&bench->storage, &plan, NULL, &volume, &err), ATL_OK);
    assert_int_equal(rmdir(outside), 0); /* still empty */
}

static void disks_and_uploads_are_not_readable_for_all(void **state)
{
    const struct bench *bench = *state;
    const struct storage_alloc_options params = {.vmid = 100, .size_bytes = 4096};
    struct atl_error err = {0};
    struct storage_plan plan;
    struct storage_slot slot;
    struct stat st;
    mode_t mask = umask(0);
    assert_atl_ok(storage_plan_alloc(&bench->storage, &params, &plan, &err), &err);
    assert_atl_ok(dir->reserve(&bench->storage, &plan, &slot, &err), &err);
    assert_int_equal(fstat(slot.fd, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
    assert_atl_ok(dir->commit(&bench->storage, &slot, &err), &err);
    assert_int_equal(stat(path_in_storage(bench, "images/100/vm-100-disk-0.raw"), &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
    assert_atl_ok(dir->receive(&bench->storage, &slot, &err), &err);
    assert_int_equal(fstat(slot.fd, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    dir->discard(&bench->storage, &slot);
    (void)umask(mask);
}

static void a_name_is_reserved_until_the_slot_is_discarded(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_alloc_options params = {.vmid = 100, .size_bytes = 4096, .name = "vm-100-disk-7.raw"};
    struct storage_plan plan;
    struct storage_slot slot;
    struct storage_slot second;
    struct storage_info info;
    assert_atl_ok(storage_plan_alloc(&bench->storage, &params, &plan, &err), &err);
    assert_atl_ok(dir->reserve(&bench->storage, &plan, &slot, &err), &err);
    assert_int_equal(dir->reserve(&bench->storage, &plan, &second, &err), ATL_E_EXISTS);
    assert_int_equal(dir->inspect(&bench->storage, &plan.volume, &info, &err), ATL_E_ABSENT);
    assert_int_equal(count_all(bench, STORAGE_IMAGES), 0);
    dir->discard(&bench->storage, &slot);
    assert_int_equal(slot.fd, -1);
    assert_atl_ok(dir->reserve(&bench->storage, &plan, &slot, &err), &err);
    assert_int_equal(write(slot.fd, "bytes", 5), 5);
    assert_atl_ok(dir->commit(&bench->storage, &slot, &err), &err);
    assert_atl_ok(dir->inspect(&bench->storage, &plan.volume, &info, &err), &err);
    assert_int_equal(info.size_bytes, 5);
    dir->discard(&bench->storage, &slot); /* no effect after a commit */
    assert_int_equal(count_all(bench, STORAGE_IMAGES), 1);
}

static void a_received_file_appears_under_its_name_only_when_it_is_whole(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_slot slot;
    assert_atl_ok(dir->receive(&bench->storage, &slot, &err), &err);
    assert_int_equal(write(slot.fd, "iso", 3), 3);
    assert_int_equal(count_all(bench, STORAGE_CONTENTS), 0);
    assert_atl_ok(storage_upload_name(STORAGE_ISO, "x.iso", &slot.volume, &err), &err);
    assert_atl_ok(dir->commit(&bench->storage, &slot, &err), &err);
    assert_int_equal(count_all(bench, STORAGE_ISO), 1);
    assert_int_equal(count_all(bench, STORAGE_VZTMPL), 0);
    struct stat st;
    assert_int_equal(stat(path_in_storage(bench, "template/iso/x.iso"), &st), 0);
    assert_int_equal(st.st_mode & 0777, 0644);
}

static int entries(const char *path)
{
    char command[300];
    (void)snprintf(command, sizeof command, "find '%s' ! -type d | wc -l", path);
    FILE *pipe = popen(command, "re"); /* NOLINT(bugprone-command-processor): the path is ours */
    int number = -1;
    assert_int_equal(fscanf(pipe, "%d", &number), 1);
    (void)pclose(pipe);
    return number;
}

static void the_sweep_removes_leftovers_but_not_files_of_tasks(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_alloc_options params = {.vmid = 100, .size_bytes = 4096};
    struct storage_plan plan;
    struct storage_slot slots[3];
    assert_atl_ok(storage_plan_alloc(&bench->storage, &params, &plan, &err), &err);
    assert_atl_ok(dir->reserve(&bench->storage, &plan, &slots[0], &err), &err);
    assert_atl_ok(dir->receive(&bench->storage, &slots[1], &err), &err);
    assert_atl_ok(dir->receive(&bench->storage, &slots[2], &err), &err);
    assert_int_equal(flock(slots[2].fd, LOCK_EX), 0);
    storage_process_set_node("pve");
    dir->sweep(&bench->storage); /* another node's */
    assert_int_equal(entries(bench->path), 4);
    storage_process_set_node("pve1");
    dir->sweep(&bench->storage);
    assert_int_equal(entries(bench->path), 1);
    for (size_t i = 0; i < 3; i++)
        dir->discard(&bench->storage, &slots[i]);
    assert_int_equal(entries(bench->path), 0);
}

static void notes_and_protection_are_sidecar_files(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_volume volume;
    struct storage_info info;
    bool yes = true;
    bool no = false;
    bool was_there = false;
    (void)close(open(path_in_storage(bench, "dump/vzdump-lxc-101-2026_01_01-00_00_00.tar.zst"),
                     O_CREAT | O_WRONLY, 0644));
    assert_atl_ok(
        storage_volume_parse("local:backup/vzdump-lxc-101-2026_01_01-00_00_00.tar.zst", NULL, &volume, &err),
        &err);
    assert_atl_ok(dir->mark(&bench->storage, &volume, "before the update", &yes, &err), &err);
    assert_atl_ok(dir->inspect(&bench->storage, &volume, &info, &err), &err);
    assert_string_equal(info.notes, "before the update");
    assert_true(info.protected);
    assert_int_equal(count_all(bench, STORAGE_BACKUP), 1);
    assert_int_equal(dir->remove(&bench->storage, &volume, &was_there, &err), ATL_E_STATE);
    assert_atl_ok(dir->mark(&bench->storage, &volume, NULL, &no, &err), &err);
    assert_atl_ok(dir->remove(&bench->storage, &volume, &was_there, &err), &err);
    assert_int_equal(entries(bench->path), 0);
}

static void a_container_volume_gets_a_file_system_whose_root_has_its_owner(void **state)
{
    struct bench *bench = *state;
    struct atl_error err = {0};
    struct storage_alloc_options params = {
        .vmid = 101, .purpose = STORAGE_FOR_ROOTDIR, .size_bytes = 8 << 20};
    struct storage_fs_options fs = {.filesystem = "ext4", .root_id = 100000};
    struct storage_plan plan;
    struct storage_volume volume;
    assert_atl_ok(storage_plan_alloc(&bench->storage, &params, &plan, &err), &err);
    assert_atl_ok(dir->alloc(&bench->storage, &plan, &fs, &volume, &err), &err);
    int fd = -1;
    uint16_t magic = 0;
    assert_atl_ok(dir->open(&bench->storage, &volume, &fd, &err), &err);
    assert_int_equal(pread(fd, &magic, sizeof magic, 1024 + 56), sizeof magic);
    assert_int_equal(magic, 0xef53);
    (void)close(fd);
}

int main(void)
{
    if (geteuid() != 0) {
        (void)printf("needs root: atoll-confine changes the user\n");
        return 77;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(volumes_of_each_format_are_created_inspected_grown_and_removed,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_subvol_is_a_folder_and_is_removed_recursively, set_up, tear_down),
        cmocka_unit_test_setup_teardown(volumes_created_at_the_same_time_get_different_names, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_link_never_leads_out_of_the_storage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(disks_and_uploads_are_not_readable_for_all, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_name_is_reserved_until_the_slot_is_discarded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_received_file_appears_under_its_name_only_when_it_is_whole, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_sweep_removes_leftovers_but_not_files_of_tasks, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(notes_and_protection_are_sidecar_files, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_container_volume_gets_a_file_system_whose_root_has_its_owner,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
