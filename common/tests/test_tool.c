/* Programs of other projects: how they run, their commands, and the meaning of their messages. */
#include "atl_test.h"

#include <sys/socket.h>

#include "io/fs.h"
#include "pure/base/buf.h"
#include "pure/base/foreign.h"
#include "pure/formats/json_read.h"
#include "tool/apt.h"
#include "tool/disk.h"
#include "tool/ext4.h"
#include "tool/qemu_img.h"
#include "tool/qmp.h"
#include "tool/unit.h"

static void assert_words(const char *const *argv, const char *expected)
{
    ATL_BUF_AT_EXIT struct atl_buf line = {0};
    for (size_t i = 0; argv[i] != NULL; i++)
        atl_buf_printf(&line, "%s%s", i > 0 ? " " : "", argv[i]);
    assert_string_equal(line.data, expected);
}

static void assert_failure(const char *script, struct atl_tool tool, const char *expected)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error error = {0};
    tool.argv = (const char *const[]){"sh", "-c", script, NULL};
    assert_int_equal(atl_tool_run(&tool, &arena, NULL, &error), ATL_E_STATE);
    assert_string_equal(error.text, expected);
}

static void a_program_gets_its_input_and_gives_its_output_and_warnings(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *output = NULL;
    char *warnings = NULL;
    const struct atl_tool tool = {.argv = (const char *const[]){"sh", "-c", "cat; echo hm >&2; exit 4", NULL},
                                  .input = "text",
                                  .ignores_status = true,
                                  .ret_warnings = &warnings};
    assert_int_equal(atl_tool_run(&tool, &arena, &output, NULL), ATL_OK);
    assert_string_equal(output, "text");
    assert_string_equal(warnings, "hm\n");
}

static void a_failure_names_the_cause_and_skips_warnings(void **)
{
    static const char script[] = "printf 'WARNING: a\\n first\\nlast\\nRefer to x\\n' >&2; exit 3";
    assert_failure(script, (struct atl_tool){0}, "sh failed with 3: last");
    assert_failure(script, (struct atl_tool){.names_cause_first = true, .quotes_cause_alone = true}, "first");
    assert_failure("echo cause; exit 1", (struct atl_tool){0}, "sh failed with 1: cause");
    assert_failure("exit 1", (struct atl_tool){.quotes_cause_alone = true}, "sh failed with 1");
}

static void a_missing_program_names_its_package(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error error = {0};
    const struct atl_tool tool = {.argv = (const char *const[]){"no-such-tool", NULL}, .package = "tools"};
    assert_int_equal(atl_tool_run(&tool, &arena, NULL, &error), ATL_E_ABSENT);
    assert_string_equal(error.text, "this node lacks no-such-tool; install the Debian package tools");
    assert_true(atl_tool_is_missing("no-such-tool", 127));
    assert_false(atl_tool_is_missing("no-such-tool", 1));
    assert_false(atl_tool_is_missing("sh", 127));
}

static void a_program_with_a_grant_is_confined(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_tool tool = {.argv = (const char *const[]){"cp", "/a", "/b", NULL},
                                  .grants = {{"--read", "/a"}, {"--write", "/b"}},
                                  .death_signal = "TERM"};
    const char *const *argv = atl_tool_options(&tool, &arena).argv;
    assert_string_equal(strrchr(argv[0], '/'), "/atoll-confine");
    assert_words(argv + 1, "--death-signal TERM --read /a --write /b cp /a /b");
}

static void the_commands_of_supervisors_have_their_words(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_words(ATL_UNIT_CONTROL(&arena, ATL_UNIT_ENABLE_AND_START, "a", "b").argv,
                 "systemctl enable --now a b");
    assert_words(atl_unit_queue(ATL_UNIT_POWER_OFF, NULL, &arena).argv, "systemctl --no-block poweroff");
    assert_words(atl_runit_control(ATL_RUNIT_FORCE_STOP, "/s", 90, &arena).argv, "sv -w 90 force-stop /s");
    assert_words(
        atl_unit_wrap(&(const struct atl_transient_unit){.name = "u", .variable = "A=1"},
                      atl_apt_interactive_upgrade, &arena),
        "systemd-run --quiet --wait --collect --pipe --unit=u --setenv=A=1 /usr/bin/apt-get dist-upgrade");
}

static void assert_qemu_img(struct atl_qemu_img job, const char *expected)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    job.image = "a";
    assert_words(atl_qemu_img(&job, &arena).argv + 1, expected);
}

static void qemu_img_gets_a_size_unless_the_backing_image_gives_it(void **)
{
    assert_qemu_img((struct atl_qemu_img){ATL_IMG_CREATE, .format = "qcow2"}, "create -f qcow2 -q a 0");
    assert_qemu_img((struct atl_qemu_img){ATL_IMG_CREATE, .backing = "b"}, "create -b b -q a");
    assert_qemu_img((struct atl_qemu_img){ATL_IMG_CREATE, .backing = "b", .trusts_backing = true},
                    "create -u -b b -q a 0");
}

static void qemu_img_skips_zeros_only_on_a_target_that_exists(void **)
{
    struct atl_qemu_img job = {ATL_IMG_CONVERT, .target = "t", .target_format = "raw",
                               .target_is_zero = true};
    assert_qemu_img(job, "convert -O raw a t");
    job.target_exists = true;
    assert_qemu_img(job, "convert -n --target-is-zero -O raw a t");
    job.target_is_zero = false;
    assert_qemu_img(job, "convert -n -O raw a t");
}

static void the_commands_for_disks_end_with_their_device(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_words(atl_disk_wipe_signatures("/d", false, &arena).argv, "wipefs --all /d");
    assert_words(atl_disk_wipe_signatures("/d", true, &arena).argv, "wipefs --all --force /d");
    assert_words(atl_disk_write_table("/d", NULL, &arena).argv, "sgdisk --clear --mbrtogpt --disk-guid R /d");
    assert_words(
        atl_ext4_make_volume(&(const struct atl_ext4_volume){"/d", 7, .content = "/c"}, &arena).argv,
        "mkfs.ext4 -qF -m0 -E root_owner=7:7,nodiscard,lazy_itable_init=1,lazy_journal_init=0 -d /c /d");
    assert_string_equal(atl_ext4_check(ATL_EXT4_CHECK, "/d", &arena).grants[0].path, "/d");
}

static void qmp_skips_events_and_reports_a_rejection_or_an_exit(void **)
{
    static const char answers[] = "{\"QMP\":{}}\n{\"return\":{}}\nnoise\n{\"event\":\"X\"}\n{\"return\":7}\n"
                                  "{\"error\":{\"desc\":\"no\"}}\n";
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    ATL_CLOSE_AT_EXIT int daemon = ends[1];
    ATL_CLEANUP(atl_qmp_done) struct atl_qmp qmp = {.socket = ends[0], .timeout = ATL_MINUTE};
    assert_true(atl_write_all(daemon, answers, strlen(answers)));
    assert_int_equal(shutdown(daemon, SHUT_WR), 0);

    ATL_JSON_AT_EXIT json_object *value = NULL;
    struct atl_error error = {0};
    assert_int_equal(atl_qmp_begin(&qmp, NULL), ATL_OK);
    assert_int_equal(atl_qmp_run(&qmp, "a", json_object_new_object(), &value, NULL), ATL_OK);
    assert_int_equal(json_object_get_int(value), 7);
    assert_int_equal(atl_qmp_run(&qmp, "b", NULL, NULL, &error), ATL_E_IO);
    assert_string_equal(error.text, "QEMU rejected b: no");
    assert_int_equal(atl_qmp_run(&qmp, "c", NULL, NULL, &error), ATL_E_IO);
    assert_string_equal(error.text, "qemu-storage-daemon has exited");

    char sent[256] = "";
    assert_true(recv(daemon, sent, sizeof sent - 1, 0) > 0);
    assert_non_null(strstr(sent, "{\"execute\":\"qmp_capabilities\"}{\"execute\":\"a\",\"arguments\":{}}"));
}

static void note_line(const char *line, void *user)
{
    atl_buf_printf(user, "[%s]", line);
}

static void note_progress(double share, const char *step, void *user)
{
    atl_buf_printf(user, "(%.2f %s)", share, step);
}

static void the_output_of_apt_has_progress_lines_and_errors(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    const struct atl_apt apt = {.on_line = note_line, .on_progress = note_progress, .user = &notes};
    assert_null(atl_apt_read_line(&apt, "pmstatus:libc6:amd64:50.0:Unpacking"));
    assert_null(atl_apt_read_line(&apt, "dlstatus:1:25:Retrieving"));
    assert_null(atl_apt_read_line(&apt, "dlstatus:"));
    assert_string_equal(atl_apt_read_line(&apt, "E: broken"), "broken");
    assert_string_equal(notes.data, "(0.50 Unpacking)(0.25 Retrieving)[E: broken]");
}

static void messages_give_causes_and_codes(void **)
{
    for (int cause = 0; cause < ATL_FOREIGN_CAUSES; cause++) /* a cause without a row would end the test */
        assert_false(atl_foreign_says("", cause));
    assert_true(
        atl_foreign_says("apt-get failed: Could not get lock /var/lib/apt/lists/lock", ATL_APT_IS_LOCKED));
    assert_true(atl_foreign_says("etcdserver: no leader", ATL_ETCD_HAS_NO_LEADER));
    assert_false(atl_foreign_says("etcdserver: no leader any more", ATL_ETCD_HAS_NO_LEADER));
    assert_false(atl_foreign_says("dataset is busy", ATL_LVM_IS_IN_USE));
    assert_int_equal(atl_foreign_zfs_code("cannot destroy 'a': dataset is busy"), ATL_E_CONFLICT);
    assert_int_equal(atl_foreign_zfs_code("cannot open 'a': no such pool"), ATL_E_IO);
    assert_int_equal(atl_foreign_lvm_code("Insufficient free space"), ATL_E_LIMIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_program_gets_its_input_and_gives_its_output_and_warnings),
        cmocka_unit_test(a_failure_names_the_cause_and_skips_warnings),
        cmocka_unit_test(a_missing_program_names_its_package),
        cmocka_unit_test(a_program_with_a_grant_is_confined),
        cmocka_unit_test(the_commands_of_supervisors_have_their_words),
        cmocka_unit_test(the_output_of_apt_has_progress_lines_and_errors),
        cmocka_unit_test(qemu_img_gets_a_size_unless_the_backing_image_gives_it),
        cmocka_unit_test(qemu_img_skips_zeros_only_on_a_target_that_exists),
        cmocka_unit_test(the_commands_for_disks_end_with_their_device),
        cmocka_unit_test(qmp_skips_events_and_reports_a_rejection_or_an_exit),
        cmocka_unit_test(messages_give_causes_and_codes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
