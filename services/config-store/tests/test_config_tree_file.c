/* Backups on a real file system that is too small. Needs root for the mount. */
#include "atl_test.h"

#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include "cluster/tree_file.h"

static char dir[] = "/tmp/atl-tree-file-XXXXXX";
static const struct config_node_files node_files = {.dir = dir};
static struct atl_error err;

static enum atl_code write_backup(size_t files)
{
    static const char content[8000];
    struct config_tree tree;
    config_tree_init(&tree, 1);
    tree.number = 1;
    for (size_t i = 0; i < files; i++) {
        char *path ATL_FREE_AT_EXIT = atl_format("file%03zu", i);
        assert_atl_ok(config_tree_load(&tree, path, content, sizeof content, 1, &err), &err);
    }
    enum atl_code code = config_tree_file_write(&node_files, "backup", &tree, &err);
    config_tree_done(&tree);
    return code;
}

static void a_backup_is_complete_or_the_older_one_stays(void **)
{
    size_t saved = 0;
    enum atl_code code = ATL_OK;
    for (size_t files = 1; files < 140; files += 4) { /* all fits, then only the log, then not even that */
        code = write_backup(files);
        if (code == ATL_OK)
            saved = files;
        else
            assert_non_null(strstr(err.text, "disk is full"));
        struct config_tree tree = {.epoch = 0};
        assert_atl_ok(config_tree_file_read(&node_files, "backup", &tree, &err), &err);
        assert_int_equal(tree.count, saved);
        config_tree_done(&tree);
    }
    assert_true(saved > 1);
    assert_int_equal(code, ATL_E_LIMIT);
}

static void an_empty_file_is_not_restored_as_an_empty_configuration(void **)
{
    struct config_tree tree = {.epoch = 0};
    assert_atl_ok(config_node_files_write(&node_files, "empty", &(const struct atl_buf){0}, &err), &err);
    assert_int_equal(config_tree_file_read(&node_files, "empty", &tree, &err), ATL_E_INVALID);
    config_tree_done(&tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_is_complete_or_the_older_one_stays),
        cmocka_unit_test(an_empty_file_is_not_restored_as_an_empty_configuration),
    };
    if (geteuid() != 0) {
        (void)puts("needs root: mounts a small file system");
        return 77;
    }
    if (unshare(CLONE_NEWNS) != 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mkdtemp(dir) == NULL || mount("none", dir, "tmpfs", 0, "size=1m") != 0) {
        perror("cannot mount a small file system");
        return 1;
    }
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)umount(dir);
    (void)rmdir(dir);
    return failed;
}
