/* Child processes: output, input, exit, timeouts and descriptors. */
#include "atl_test.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"

struct seen {
    struct atl_loop *loop;
    struct atl_process_end end;
    char output[256];
    bool done;
};

static void ended(const struct atl_process_end *end, void *user)
{
    struct seen *seen = user;
    seen->end = *end;
    (void)atl_copy(seen->output, sizeof seen->output, end->output);
    seen->done = true;
}

static void start_shell(struct seen *seen, const char *script, struct atl_process_options options)
{
    const char *const argv[] = {"sh", "-c", script, NULL};
    struct atl_error err = {0};
    options.argv = argv;
    *seen = (struct seen){.loop = atl_loop_new()};
    assert_atl_ok(atl_process_start(seen->loop, &options, ended, seen, NULL, &err), &err);
}

static void finish_shell(struct seen *seen)
{
    while (!seen->done)
        atl_loop_step(seen->loop, -1);
    atl_loop_free(seen->loop);
}

static void run_shell(struct seen *seen, const char *script, struct atl_process_options options)
{
    start_shell(seen, script, options);
    finish_shell(seen);
}

static void input_goes_in_and_output_comes_out(void **)
{
    struct seen seen;
    run_shell(&seen, "cat; echo err >&2; exit 7",
              (struct atl_process_options){.input = "hello", .input_size = 5, .capture = 4096});
    assert_string_equal(seen.output, "hello");
    assert_int_equal(seen.end.errors_size, 4);
    assert_int_equal(seen.end.exit_status, 7);
    assert_int_equal(seen.end.signal, 0);
}

static void output_beyond_the_limit_is_discarded(void **)
{
    struct seen seen;
    run_shell(&seen, "head -c 300000 /dev/zero | tr '\\0' x; echo end >&2",
              (struct atl_process_options){.capture = 100});
    assert_int_equal(seen.end.output_size, 100);
    assert_true(seen.end.truncated);
    assert_int_equal(seen.end.exit_status, 0);
}

static void a_child_that_takes_too_long_is_killed_with_its_children(void **)
{
    struct seen seen;
    int fds[2];
    char byte = 0;
    assert_int_equal(pipe(fds), 0);
    atl_ns before = atl_clock_monotonic();
    start_shell(&seen, "trap '' TERM; echo >&3; sleep 60 & sleep 60",
                (struct atl_process_options){
                    .timeout = 50 * ATL_MS, .capture = 100, .pass = &fds[1], .pass_count = 1});
    (void)close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 1); /* the trap is set before the loop can send SIGTERM */
    (void)close(fds[0]);
    finish_shell(&seen);
    assert_true(seen.end.timed_out);
    assert_int_equal(seen.end.signal, SIGKILL);
    assert_true(atl_clock_monotonic() - before < 60 * ATL_SECOND); /* no sleep has run out */
}

static void the_rest_of_the_process_group_is_killed(void **)
{
    struct seen seen;
    run_shell(&seen, "sleep 60 & echo $!", (struct atl_process_options){.capture = 100});
    pid_t left = (pid_t)strtol(seen.output, NULL, 10);
    assert_true(left > 1);
    struct atl_wait wait = atl_wait_begin(20 * ATL_SECOND, ATL_MS); /* ends long before the sleep */
    while (atl_process_started(left) != 0 && atl_wait_pause(&wait)) {
        char path[64];
        char text[64];
        (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)left);
        const struct atl_fs_read_options options = {.truncate = true};
        if (atl_fs_read_text(path, text, sizeof text, &options, NULL) != ATL_OK)
            break; /* the process can vanish between the open and the read */
        if (strstr(text, ") Z") != NULL)
            return; /* a zombie that its new parent has not reaped yet */
    }
    assert_int_equal(atl_process_started(left), 0);
}

static void the_child_has_a_clean_world(void **)
{
    struct seen seen;
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    int leak = dup2(fds[0], 77); /* without CLOEXEC */
    assert_int_equal(leak, 77);
    int pass[] = {fds[1]};
    static const char *const env[] = {"ONLY=this", NULL};
    assert_int_equal(setenv("SECRET", "no", 1), 0);
    run_shell(&seen,
              "ls /proc/self/fd | tr '\\n' ' '; pwd; echo \"$ONLY$SECRET\"; echo passed >&3; "
              "grep -c 'SigBlk:.0000000000000000' /proc/self/status",
              (struct atl_process_options){
                  .capture = 4096, .env = env, .pass = pass, .pass_count = 1, .dir = "/tmp"});
    assert_string_equal(seen.output, "0 1 2 3 4 /tmp\nthis\n1\n"); /* 4 is the folder ls reads */
    char text[16] = "";
    assert_int_equal(read(fds[0], text, sizeof text - 1), 7);
    (void)close(leak);
    (void)close(fds[0]);
    (void)close(fds[1]);
}

static void the_error_names_a_missing_program(void **)
{
    const char *const argv[] = {"atl-no-such-program", NULL};
    const char *const path[] = {"/nonexistent/program", NULL};
    struct atl_error err = {0};
    struct atl_process_options options = {.argv = argv};
    assert_int_equal(atl_process_run(&options, NULL, NULL, &err), ATL_E_ABSENT);
    assert_non_null(strstr(err.text, "atl-no-such-program"));
    options.argv = path;
    assert_int_equal(atl_process_run(&options, NULL, NULL, &err), ATL_E_ABSENT);
}

static void running_gives_the_last_line_of_the_errors(void **)
{
    const char *const argv[] = {"sh", "-c", "echo out; echo first >&2; echo 'no space left' >&2; exit 3",
                                NULL};
    struct atl_error err = {0};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    struct atl_process_options options = {.argv = argv, .capture = 4096};
    assert_int_equal(atl_process_run(&options, &output, NULL, &err), ATL_E_STATE);
    assert_string_equal(err.text, "sh failed with 3: no space left");
    assert_string_equal(output.data, "out\n");
}

static void freeing_a_process_kills_it(void **)
{
    const char *const argv[] = {"sleep", "60", NULL};
    struct atl_loop *loop = atl_loop_new();
    struct atl_process *process = NULL;
    struct atl_error err = {0};
    struct atl_process_options options = {.argv = argv};
    assert_atl_ok(atl_process_start(loop, &options, ended, NULL, &process, &err), &err);
    pid_t pid = atl_process_pid(process);
    assert_true(atl_process_started(pid) > 0);
    atl_process_free(process);
    assert_int_equal(atl_process_started(pid), 0);
    atl_loop_free(loop);
}

static bool take_first_line(const uint8_t *bytes, size_t size, void *)
{
    assert_true(size >= 2);
    assert_memory_equal(bytes, "C\n", 2);
    return false;
}

static void a_consumer_gets_merged_output_and_can_kill_the_child(void **)
{
    struct seen seen;
    const char *const env[] = {"LC_ALL=C", NULL};
    run_shell(&seen, "echo $LC_ALL >&2; sleep 600",
              (struct atl_process_options){.env = env, .on_output = take_first_line, .merges_errors = true});
    assert_true(seen.end.cancelled);
    assert_int_equal(seen.end.signal, SIGKILL);
}

static void a_cancellation_kills_the_child(void **)
{
    const atomic_bool cancel = true;
    const char *const argv[] = {"sleep", "600", NULL};
    const struct atl_process_options options = {.argv = argv, .cancel = &cancel};
    assert_int_equal(atl_process_run(&options, NULL, NULL, NULL), ATL_E_CANCELLED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(input_goes_in_and_output_comes_out),
        cmocka_unit_test(output_beyond_the_limit_is_discarded),
        cmocka_unit_test(a_child_that_takes_too_long_is_killed_with_its_children),
        cmocka_unit_test(the_rest_of_the_process_group_is_killed),
        cmocka_unit_test(the_child_has_a_clean_world),
        cmocka_unit_test(the_error_names_a_missing_program),
        cmocka_unit_test(running_gives_the_last_line_of_the_errors),
        cmocka_unit_test(freeing_a_process_kills_it),
        cmocka_unit_test(a_consumer_gets_merged_output_and_can_kill_the_child),
        cmocka_unit_test(a_cancellation_kills_the_child),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
