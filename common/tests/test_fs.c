/* Whole files and random bytes. The tests run in a temporary working folder. */
#include "atl_test.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/random.h"

constexpr int EXIT_NO_NAMESPACE = 77;

static void check_and_remove(const char *path, const char *expected, mode_t mode)
{
    char text[16];
    struct stat info;
    assert_int_equal(atl_fs_read_text(path, text, sizeof text, NULL, NULL), ATL_OK);
    assert_string_equal(text, expected);
    assert_int_equal(lstat(path, &info), 0);
    assert_int_equal(info.st_mode, S_IFREG | mode);
    assert_int_equal(unlink(path), 0);
}

static void a_file_is_read_up_to_the_limit(void **)
{
    static uint8_t bytes[40000];
    static const uint8_t zeros[32];
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    assert_true(atl_random_bytes(bytes, sizeof bytes));
    assert_memory_not_equal(bytes + sizeof bytes - sizeof zeros, zeros, sizeof zeros);
    assert_int_equal(atl_fs_replace("a", bytes, sizeof bytes, NULL, NULL), ATL_OK);
    assert_int_equal(atl_fs_read("a", sizeof bytes - 1, NULL, &content, NULL), ATL_E_LIMIT);
    assert_int_equal(atl_fs_read("a", sizeof bytes, NULL, &content, NULL), ATL_OK);
    assert_int_equal(content.length, sizeof bytes);
    assert_memory_equal(content.data, bytes, sizeof bytes);
    assert_int_equal(unlink("a"), 0);
}

static void a_proc_file_is_truncated_only_on_request(void **)
{
    char text[5];
    ATL_CLOSE_AT_EXIT int folder = open("/proc/self", O_RDONLY | O_CLOEXEC);
    struct atl_fs_read_options options = {.folder_fd = &folder};
    assert_int_equal(atl_fs_read_text("status", text, sizeof text, &options, NULL), ATL_E_LIMIT);
    assert_string_equal(text, "");
    options.truncate = true;
    assert_int_equal(atl_fs_read_text("status", text, sizeof text, &options, NULL), ATL_OK);
    assert_string_equal(text, "Name");
}

static void errors_name_the_file_and_the_cause(void **)
{
    char text[8];
    struct atl_error err;
    assert_int_equal(atl_fs_read_text("a", text, sizeof text, NULL, &err), ATL_E_ABSENT);
    assert_string_equal(err.text, "cannot read 'a': No such file or directory");
    assert_int_equal(mkdir("a", 0700), 0);
    assert_int_equal(atl_fs_read_text("a", text, sizeof text, NULL, NULL), ATL_E_IO);
    assert_int_equal(atl_fs_replace("a", "x", 1, NULL, &err), ATL_E_IO);
    assert_int_equal(errno, EISDIR);
    assert_int_equal(access("a.new", F_OK), -1);
    assert_int_equal(rmdir("a"), 0);
}

static void replacing_follows_no_link_and_can_keep_the_mode(void **)
{
    const struct atl_fs_replace_options exact = {.mode = 0666, .ignore_umask = true};
    const struct atl_fs_replace_options keep = {.keep_attributes = true, .sync = true, .sync_folder = true};
    assert_int_equal(atl_fs_replace("b", "other", 5, NULL, NULL), ATL_OK);
    assert_int_equal(symlink("b", "a"), 0);
    assert_int_equal(symlink("b", "a.new"), 0);
    assert_int_equal(atl_fs_replace("a", "first", 5, &exact, NULL), ATL_OK);
    assert_int_equal(atl_fs_replace("a", "new", 3, &keep, NULL), ATL_OK);
    check_and_remove("a", "new", 0666);
    check_and_remove("b", "other", 0600);
}

/* Runs in a child process. Returns its exit status. */
static int replace_mount_point(void)
{
    const struct atl_fs_replace_options options = {.allow_mount_point = true};
    /* ThreadSanitizer has a thread of its own, which rules out a user namespace. */
    if (unshare(geteuid() == 0 ? CLONE_NEWNS : CLONE_NEWUSER | CLONE_NEWNS) != 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 || mount("b", "a", "none", MS_BIND, NULL) != 0)
        return EXIT_NO_NAMESPACE;
    if (atl_fs_replace("a", "x", 1, NULL, NULL) != ATL_E_IO)
        return 1;
    return atl_fs_replace("a", "new", 3, &options, NULL) == ATL_OK ? 0 : 2;
}

static void a_mount_point_is_overwritten_only_on_request(void **)
{
    int status = 0;
    assert_int_equal(atl_fs_replace("a", "below", 5, NULL, NULL), ATL_OK);
    assert_int_equal(atl_fs_replace("b", "above", 5, NULL, NULL), ATL_OK);
    pid_t child = fork();
    if (child == 0)
        _exit(replace_mount_point());
    assert_int_equal(waitpid(child, &status, 0), child);
    bool is_skipped = WEXITSTATUS(status) == EXIT_NO_NAMESPACE;
    check_and_remove("a", "below", 0600);
    check_and_remove("b", is_skipped ? "above" : "new", 0600);
    if (is_skipped) {
        print_message("cannot create a mount namespace\n");
        skip();
    }
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_is_read_up_to_the_limit),
        cmocka_unit_test(a_proc_file_is_truncated_only_on_request),
        cmocka_unit_test(errors_name_the_file_and_the_cause),
        cmocka_unit_test(replacing_follows_no_link_and_can_keep_the_mode),
        cmocka_unit_test(a_mount_point_is_overwritten_only_on_request),
    };
    char folder[] = "/tmp/atl-fs-XXXXXX";
    if (mkdtemp(folder) == NULL || chdir(folder) != 0)
        return 1;
    (void)umask(022);
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    return rmdir(folder) == 0 ? failures : 1; /* fails if a temporary file remains */
}
