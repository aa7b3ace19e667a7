/* Crash points fire in their order, and once. */
#include "atl_test.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/crash.h"
#include "io/fs.h"

/* Returns the signal that a child gets at the point, or 0. */
static int reach(const char *folder, const char *file, const char *point)
{
    const pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        atl_crash_at(folder, file, point);
        _exit(0);
    }

    int status = 0;
    assert_int_equal(waitpid(child, &status, WUNTRACED), child);
    if (!WIFSTOPPED(status))
        return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    assert_int_equal(kill(child, SIGKILL), 0);
    assert_int_equal(waitpid(child, NULL, 0), child);
    return WSTOPSIG(status);
}

static void only_the_first_line_is_armed(void **)
{
    static const char points[] = "one-two\nthree hold\n";
    char folder[] = "/tmp/atl-crash-XXXXXX";
    assert_non_null(mkdtemp(folder));
    ATL_FREE_AT_EXIT char *path = atl_format("%s/armed", folder);
    assert_int_equal(atl_fs_replace(path, points, strlen(points), NULL, NULL), ATL_OK);

    assert_int_equal(reach(folder, NULL, "one-two"), 0);
    assert_int_equal(reach(folder, "armed", "one"), 0);
    assert_int_equal(reach(folder, "armed", "three"), 0);
    assert_int_equal(reach(folder, "armed", "one-two"), SIGKILL);
    assert_int_equal(reach(folder, "armed", "one-two"), 0);
    assert_int_equal(reach(folder, "armed", "three"), SIGSTOP);
    assert_int_equal(rmdir(folder), 0); /* the last point has removed the file */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_first_line_is_armed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
