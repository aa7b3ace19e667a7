/* Tasks with real workers: this program is its own worker. */
#include "atl_test.h"

#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "atoll/bus/v1/bus.pb-c.h"
#include "bus/internal.h"
#include "io/process.h"
#include "task/history.h"
#include "task/standby.h"
#include "task/undone.h"

/* --- the worker's side --- */

static enum atl_code do_ok(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Bus__V1__PingReply *message = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__bus__v1__ping_reply, &message, err));
    atl_task_log(task, "one");
    atl_task_log(task, "two\nthree");
    atl_task_log(task, "node %s guest %s spec %s", atl_task_node(task), atl_task_parts(task)->id,
                 message->node);
    return ATL_OK;
}

static enum atl_code do_warn(struct atl_task *task, struct atl_error *)
{
    atl_task_warn(task, "careful");
    atl_task_warn(task, "twice");
    return ATL_OK;
}

static enum atl_code do_part(struct atl_task *task, struct atl_error *)
{
    atl_task_warn(task, "careful");
    atl_task_warn_undone(task, "one is left");
    return ATL_OK;
}

static enum atl_code do_fail(struct atl_task *, struct atl_error *err)
{
    return atl_fail_for(err, ATL_REASON_POSTPONED, NULL, "no space left on store 'local'");
}

static enum atl_code do_die(struct atl_task *task, struct atl_error *)
{
    atl_task_log(task, "about to die");
    (void)raise(SIGKILL);
    return ATL_OK;
}

static enum atl_code do_exit(struct atl_task *, struct atl_error *)
{
    _exit(3);
}

/* Runs until the file "go" exists or the task is stopped. */
static enum atl_code do_wait(struct atl_task *task, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *go = atl_format("%s/go", atl_task_state_dir(task));
    atl_task_progress(task, 0.25, "waiting");
    while (!atl_task_stopped(task) && access(go, F_OK) != 0)
        (void)usleep(2000);
    return atl_task_stopped(task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "stopped by request") : ATL_OK;
}

static enum atl_code do_call(struct atl_task *task, struct atl_error *err)
{
    Atoll__Bus__V1__PingRequest input = ATOLL__BUS__V1__PING_REQUEST__INIT;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCMessage *output = NULL;
    struct atl_rpc rpc = atl_bus_rpc_ping; /* which has no server of its own */
    struct atl_service service = {.name = "x", .server = "tester"};
    rpc.service = &service;
    enum atl_code code = atl_task_call(task, &rpc, &input.base, ATL_SECOND * 5, &arena, &output, err);
    if (code == ATL_OK)
        atl_task_log(task, "answered by %s",
                     ((const Atoll__Bus__V1__PingReply *)(const void *)output)->service);
    return code;
}

static const char *worker_state_dir;

/* Tells the test the pid of the standby. */
static void prepare(void)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/standby", worker_state_dir);
    ATL_FREE_AT_EXIT char *pid = atl_format("%d", (int)getpid());
    (void)!symlink(pid, path);
}

static const struct atl_task_type types[] = {{"ok", do_ok},     {"warn", do_warn}, {"fail", do_fail},
                                             {"die", do_die},   {"exit", do_exit}, {"wait", do_wait},
                                             {"call", do_call}, {"part", do_part}};

/* --- the agent's side --- */

struct fixture {
    char dir[32];
    struct atl_loop *loop;
    struct atl_tasks *tasks;
    struct atl_task_reader *reader;
    unsigned int next_id;
    unsigned int running_max;
    bool has_standby;
    size_t started;
    size_t stopped;
};

static void changed(const struct atl_task_info *info, void *user)
{
    struct fixture *f = user;
    f->started += info->state == ATL_TASK_RUNNING;
    f->stopped += info->state == ATL_TASK_STOPPED;
}

static void open_tasks(struct fixture *f)
{
    static const char *const quick[] = {"warn", NULL};
    struct atl_error err = {0};
    struct atl_tasks_options options = {.loop = f->loop,
                                        .service = "tester",
                                        .node = "pve1",
                                        .run_dir = f->dir,
                                        .state_dir = f->dir,
                                        .running_max = f->running_max,
                                        .lanes = &(const struct atl_task_lane){quick, 1},
                                        .lane_count = 1,
                                        .queue_max = 4,
                                        .has_standby = f->has_standby,
                                        .on_change = changed,
                                        .user = f};
    assert_atl_ok(atl_tasks_open(&options, &f->tasks, &err), &err);
}

static int setup(void **state)
{
    struct fixture *f = atl_new0(struct fixture);
    (void)snprintf(f->dir, sizeof f->dir, "/tmp/atl-task-XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    f->loop = atl_loop_new();
    f->running_max = 4;
    open_tasks(f);
    f->reader = atl_task_reader_new(f->dir);
    *state = f;
    return 0;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    atl_tasks_close(&f->tasks);
    atl_task_reader_free(f->reader);
    atl_loop_free(f->loop);
    (void)nftw(f->dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    free(f);
    return 0;
}

static enum atl_code start_as(struct fixture *f, const char *type, unsigned int number,
                              char upid[ATL_UPID_MAX], struct atl_error *err)
{
    uint8_t id[ATL_REQUEST_ID_SIZE] = {0};
    memcpy(id, &number, sizeof number);
    char node[] = "from-spec";
    Atoll__Bus__V1__PingReply spec = ATOLL__BUS__V1__PING_REPLY__INIT;
    spec.node = node;
    const struct atl_task_start start = {
        .type = type, .id = "100", .user = "root@pam", .spec = &spec.base, .request_id = id};
    return atl_task_start(f->tasks, &start, upid, err);
}

static void start(struct fixture *f, const char *type, char upid[ATL_UPID_MAX])
{
    struct atl_error err = {0};
    assert_atl_ok(start_as(f, type, ++f->next_id, upid, &err), &err);
}

static struct atl_task_info status(struct fixture *f, const char *upid)
{
    struct atl_task_info info;
    struct atl_error err = {0};
    assert_atl_ok(atl_task_status(f->reader, upid, &info, &err), &err);
    return info;
}

static struct atl_task_info wait_state(struct fixture *f, const char *upid, enum atl_task_state expected)
{
    atl_ns end = atl_clock_monotonic() + 20 * ATL_SECOND;
    struct atl_task_info info = status(f, upid);
    while ((info.state != expected || (expected == ATL_TASK_RUNNING && info.pid == 0)) &&
           atl_clock_monotonic() < end) {
        atl_loop_step(f->loop, 5 * ATL_MS);
        info = status(f, upid);
    }
    assert_int_equal(info.state, expected);
    return info;
}

static void assert_log(struct fixture *f, const char *upid, const char *expected)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_task_log_part part = {0};
    struct atl_error err = {0};
    assert_atl_ok(atl_task_read_log(f->reader, upid, &arena, &part, &err), &err);
    assert_int_equal(part.count, part.total);
    for (size_t i = 0; i < part.count; i++)
        atl_buf_printf(&text, "%s|", part.lines[i]);
    assert_string_equal(text.data != NULL ? text.data : "", expected);
}

static void a_task_runs_logs_and_ends(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    start(f, "ok", upid);
    assert_true(atl_task_alive(f->tasks, upid));
    struct atl_task_info info = wait_state(f, upid, ATL_TASK_STOPPED);
    assert_string_equal(info.exit, "OK");
    assert_true(info.ended >= info.parts.start);
    assert_log(f, upid, "one|two|three|node pve1 guest 100 spec from-spec|TASK OK|");
    while (f->stopped == 0)
        atl_loop_step(f->loop, 5 * ATL_MS);
    assert_false(atl_task_alive(f->tasks, upid));
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_log_part part = {.start = 1, .limit = 2};
    assert_int_equal(atl_task_read_log(f->reader, upid, &arena, &part, NULL), ATL_OK);
    assert_int_equal(part.count, 2);
    assert_int_equal(part.total, 5);
    assert_string_equal(part.lines[0], "two");
}

static void every_end_has_its_words(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *type;
        const char *exit;
        const char *log;
        enum atl_outcome outcome;
    } cases[] = {
        {"warn", "OK", "WARN: careful|WARN: twice|TASK OK|", ATL_OUTCOME_WARNINGS},
        {"part", "WARNINGS: 2", "WARN: careful|WARN: one is left|TASK WARNINGS: 2|", ATL_OUTCOME_WARNINGS},
        {"fail", "no space left on store 'local'", "TASK ERROR: no space left on store 'local'|",
         ATL_OUTCOME_FAILED},
        {"die", "interrupted: worker was terminated by signal 9 (Killed)",
         "about to die|TASK ERROR: interrupted: worker was terminated by signal 9 (Killed)|",
         ATL_OUTCOME_INTERRUPTED},
        {"exit", "interrupted: worker exited with status 3 without a result",
         "TASK ERROR: interrupted: worker exited with status 3 without a result|", ATL_OUTCOME_INTERRUPTED},
        {"none", "tester has no task 'none'", "TASK ERROR: tester has no task 'none'|", ATL_OUTCOME_FAILED},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        char upid[ATL_UPID_MAX];
        start(f, cases[i].type, upid);
        while (f->stopped <= i)
            atl_loop_step(f->loop, 5 * ATL_MS);
        assert_string_equal(status(f, upid).exit, cases[i].exit);
        assert_int_equal(status(f, upid).outcome, cases[i].outcome);
        assert_int_equal(status(f, upid).reason,
                         strcmp(cases[i].type, "fail") == 0 ? ATL_REASON_POSTPONED : ATL_REASON_NONE);
        assert_log(f, upid, cases[i].log);
    }
}

static void the_status_of_an_older_worker_gets_an_outcome(void **)
{
    static const struct {
        const char *lines;
        enum atl_outcome outcome;
        enum atl_reason reason;
    } cases[] = {
        {"exit interrupted: worker died\n", ATL_OUTCOME_INTERRUPTED, ATL_REASON_NONE},
        {"exit interrupted by signal\n", ATL_OUTCOME_FAILED, ATL_REASON_NONE},
        {"exit postponed: VM is locked (backup)\n", ATL_OUTCOME_FAILED, ATL_REASON_POSTPONED},
        {"exit interrupted: worker died\noutcome failed\nreason 0\n", ATL_OUTCOME_FAILED, ATL_REASON_NONE},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_FREE_AT_EXIT char *text = atl_format("state stopped\n%s", cases[i].lines);
        struct atl_task_info info = {0};
        atl_spool_status_parse(text, &info);
        assert_int_equal(info.outcome, cases[i].outcome);
        assert_int_equal(info.reason, cases[i].reason);
    }
}

static void the_same_request_is_the_same_task(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    char again[ATL_UPID_MAX];
    assert_int_equal(start_as(f, "ok", 77, upid, NULL), ATL_OK);
    assert_int_equal(start_as(f, "ok", 77, again, NULL), ATL_OK);
    assert_string_equal(upid, again);
    (void)wait_state(f, upid, ATL_TASK_STOPPED);
    atl_tasks_close(&f->tasks);
    open_tasks(f); /* a restart of the agent remembers */
    assert_int_equal(start_as(f, "ok", 77, again, NULL), ATL_OK);
    assert_string_equal(upid, again);
    assert_log(f, upid, "one|two|three|node pve1 guest 100 spec from-spec|TASK OK|");
}

static void a_running_task_reports_progress_and_can_be_stopped(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    start(f, "wait", upid);
    struct atl_task_info info = wait_state(f, upid, ATL_TASK_RUNNING);
    while (info.progress < 0) {
        atl_loop_step(f->loop, 5 * ATL_MS);
        info = status(f, upid);
    }
    assert_true(info.progress == 0.25);
    assert_string_equal(info.progress_text, "waiting");
    assert_int_equal(info.pstart, atl_process_started((pid_t)info.pid));
    assert_int_equal(atl_task_stop(f->reader, upid, NULL), ATL_OK);
    info = wait_state(f, upid, ATL_TASK_STOPPED);
    assert_string_equal(info.exit, "stopped by request");
    assert_int_equal(atl_task_stop(f->reader, upid, NULL), ATL_OK); /* it has ended: fine */
}

static void tasks_wait_for_their_turn_and_the_queue_is_bounded(void **state)
{
    struct fixture *f = *state;
    char upids[9][ATL_UPID_MAX];
    for (int i = 0; i < 8; i++)
        start(f, "wait", upids[i]);
    struct atl_error err = {0};
    assert_int_equal(start_as(f, "wait", 99, upids[8], &err), ATL_E_UNAVAILABLE);
    assert_string_equal(err.text, "4 tasks are already queued, try again later");
    assert_int_equal(status(f, upids[7]).state, ATL_TASK_QUEUED);
    assert_int_equal(atl_task_stop(f->reader, upids[7], NULL), ATL_OK);
    (void)wait_state(f, upids[0], ATL_TASK_RUNNING);
    ATL_FREE_AT_EXIT char *go = atl_format("%s/go", f->dir);
    (void)close(open(go, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    for (int i = 0; i < 7; i++)
        assert_string_equal(wait_state(f, upids[i], ATL_TASK_STOPPED).exit, "OK");
    assert_string_equal(wait_state(f, upids[7], ATL_TASK_STOPPED).exit, "stopped before it began");
    assert_int_equal(f->started, 7);
}

static void a_full_lane_does_not_delay_another(void **state)
{
    struct fixture *f = *state;
    char slow[8][ATL_UPID_MAX];
    char quick[3][ATL_UPID_MAX];
    for (int i = 0; i < 8; i++)
        start(f, "wait", slow[i]);
    for (int i = 0; i < 3; i++)
        start(f, "warn", quick[i]);
    assert_int_equal(status(f, quick[1]).state, ATL_TASK_QUEUED);
    for (int i = 0; i < 3; i++)
        (void)wait_state(f, quick[i], ATL_TASK_STOPPED);
    assert_int_equal(status(f, slow[4]).state, ATL_TASK_QUEUED);
    ATL_FREE_AT_EXIT char *go = atl_format("%s/go", f->dir);
    (void)close(open(go, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    for (int i = 0; i < 8; i++)
        assert_string_equal(wait_state(f, slow[i], ATL_TASK_STOPPED).exit, "OK");
}

static void a_restarted_agent_adopts_live_tasks_and_ends_dead_ones(void **state)
{
    struct fixture *f = *state;
    char lives[ATL_UPID_MAX];
    char dies[ATL_UPID_MAX];
    char waits[3][ATL_UPID_MAX];
    start(f, "wait", lives);
    start(f, "wait", dies);
    for (int i = 0; i < 3; i++)
        start(f, "wait", waits[i]); /* the last one is queued */
    (void)wait_state(f, lives, ATL_TASK_RUNNING);
    struct atl_task_info info = wait_state(f, dies, ATL_TASK_RUNNING);
    assert_int_equal(status(f, waits[2]).state, ATL_TASK_QUEUED);
    atl_tasks_close(&f->tasks);
    assert_int_equal(kill((pid_t)info.pid, SIGKILL), 0);
    while (status(f, dies).state != ATL_TASK_STOPPED) /* reported immediately, even without an agent */
        atl_loop_step(f->loop, 5 * ATL_MS);
    assert_string_equal(status(f, dies).exit, "interrupted: worker died");
    open_tasks(f);
    assert_true(atl_task_alive(f->tasks, lives));
    while (atl_task_alive(f->tasks, dies)) /* dead, but not reaped yet */
        atl_loop_step(f->loop, 5 * ATL_MS);
    assert_log(f, dies, "TASK ERROR: interrupted: worker died|");
    ATL_FREE_AT_EXIT char *go = atl_format("%s/go", f->dir);
    (void)close(open(go, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    assert_string_equal(wait_state(f, lives, ATL_TASK_STOPPED).exit, "OK");
    for (int i = 0; i < 3; i++)
        assert_string_equal(wait_state(f, waits[i], ATL_TASK_STOPPED).exit, "OK");
    while (atl_task_alive(f->tasks, lives))
        atl_loop_step(f->loop, 5 * ATL_MS);
}

static void an_agent_that_stops_right_after_a_start_loses_no_task(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    for (int i = 0; i < 20; i++) { /* the worker has hardly begun */
        start(f, "ok", upid);
        atl_tasks_close(&f->tasks);
        open_tasks(f);
        assert_string_equal(wait_state(f, upid, ATL_TASK_STOPPED).exit, "OK");
    }
}

static void a_pid_that_is_anothers_by_now_gets_no_signal(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    start(f, "wait", upid);
    struct atl_task_info info = wait_state(f, upid, ATL_TASK_RUNNING);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/tasks/tester/%s/status", f->dir, upid);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    (void)fprintf(file, "state running\npid %d\npstart 12345\n", (int)getpid()); /* us, with a wrong start */
    assert_int_equal(fclose(file), 0);
    (void)signal(SIGTERM, SIG_DFL);
    assert_int_equal(atl_task_stop(f->reader, upid, NULL), ATL_OK); /* we are still here */
    assert_int_equal(kill((pid_t)info.pid, SIGTERM), 0);
    (void)wait_state(f, upid, ATL_TASK_STOPPED);
}

static void a_list_is_filtered_newest_first_and_cut(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    for (int i = 0; i < 3; i++)
        start(f, i == 1 ? "fail" : "ok", upid);
    while (f->stopped < 3)
        atl_loop_step(f->loop, 5 * ATL_MS);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    for (int round = 0; round < 2; round++) { /* from the files, then from the cache */
        atl_task_list(f->reader, &(struct atl_upid_filter){.limit = 2}, &arena, &infos, &count, &total);
        assert_int_equal(count, 2);
        assert_int_equal(total, 3);
        atl_task_list(f->reader, &(struct atl_upid_filter){.errors = true}, &arena, &infos, &count, &total);
        assert_int_equal(count, 1);
        assert_string_equal(infos[0].parts.type, "fail");
        atl_task_list(f->reader, &(struct atl_upid_filter){.start = 7}, &arena, &infos, &count, &total);
        assert_int_equal(count, 0);
        assert_int_equal(total, 3);
    }
    struct atl_error err = {0};
    struct atl_task_info info;
    assert_int_equal(atl_task_status(f->reader, "../../etc/passwd", &info, &err), ATL_E_INVALID);
    assert_int_equal(atl_task_status(f->reader, "UPID:pve1:00000000:00000000:00000000:x:y:z:", &info, &err),
                     ATL_E_ABSENT);
}

static void a_worker_calls_other_services(void **state)
{
    struct fixture *f = *state;
    static const char *const callers[] = {"tester", NULL};
    struct atl_bus *bus = NULL;
    struct atl_error err = {0};
    char upid[ATL_UPID_MAX];
    struct atl_bus_options options = {
        .loop = f->loop, .service = "tester", .node = "pve1", .run_dir = f->dir, .make_folders = callers};
    assert_atl_ok(atl_bus_open(&options, &bus, &err), &err);
    start(f, "call", upid);
    assert_string_equal(wait_state(f, upid, ATL_TASK_STOPPED).exit, "OK");
    assert_log(f, upid, "answered by tester|TASK OK|");
    atl_bus_close(&bus);
}

static void write_file(const char *dir, const char *name, const char *text)
{
    assert_int_equal(atl_spool_write(dir, name, text, strlen(text), 0600, NULL), ATL_OK);
}

/* Leaves a task in the spool that started so many seconds ago. */
static void create_old_task(struct fixture *f, uint32_t age_s, const char *state, char upid[ATL_UPID_MAX])
{
    struct atl_upid parts = {
        .node = "pve1", .type = "ok", .id = "7", .user = "ann@pve!ci", .pid = ++f->next_id};
    parts.start = (uint32_t)atl_clock_wall_seconds() - age_s;
    assert_int_equal(atl_upid_to_text(&parts, upid, NULL), ATL_OK);
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/tasks/tester/%s", f->dir, upid);
    assert_int_equal(mkdir(dir, 0700), 0);
    write_file(dir, "about", "request 00000000000000000000000000000000");
    write_file(dir, "status", state);
    write_file(dir, "log", "a line\n");
}

static void restart(struct fixture *f)
{
    atl_tasks_close(&f->tasks);
    open_tasks(f);
}

/* Checks how many tasks pass the filter, and which one comes first on the page. */
static void assert_list(struct fixture *f, struct atl_upid_filter filter, size_t expected, const char *first)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    filter.limit = 1;
    atl_task_list(f->reader, &filter, &arena, &infos, &count, &total);
    assert_int_equal(total, expected);
    assert_int_equal(count, 1);
    assert_string_equal(infos[0].upid, first);
}

constexpr int DAY_S = 24 * 3600;
static const char ended_well[] = "state stopped\nended 1\nexit OK\n";

static void a_month_of_tasks_is_kept_with_results_and_logs(void **state)
{
    struct fixture *f = *state;
    char expired[ATL_UPID_MAX];
    char oldest[ATL_UPID_MAX];
    char newest[ATL_UPID_MAX];
    struct atl_task_info info;
    create_old_task(f, 33 * DAY_S, ended_well, expired);
    create_old_task(f, 30 * DAY_S, "state stopped\nended 5\nexit it went wrong\n", oldest);
    char warned[ATL_UPID_MAX];
    create_old_task(f, 29 * DAY_S, "state stopped\nended 6\nexit OK\noutcome warnings\n", warned);
    for (uint32_t i = 0; i < 1009; i++)
        create_old_task(f, 2000 - i, ended_well, newest);
    restart(f);
    assert_list(f, (struct atl_upid_filter){.history = true, .status = "warning"}, 1, warned);
    assert_int_equal(status(f, warned).outcome, ATL_OUTCOME_WARNINGS);
    assert_int_equal(status(f, warned).ended, 6);
    assert_list(f, (struct atl_upid_filter){0}, 1000, newest);
    assert_list(f, (struct atl_upid_filter){.history = true}, 1011, newest);
    assert_list(f, (struct atl_upid_filter){.history = true, .start = 1010}, 1011, oldest);
    assert_list(
        f,
        (struct atl_upid_filter){
            .history = true, .errors = true, .node = "pve1", .type = "ok", .id = "7", .only_user = "ann@pve"},
        1, oldest);
    assert_string_equal(status(f, oldest).exit, "it went wrong");
    assert_int_equal(status(f, oldest).ended, 5);
    assert_log(f, oldest, "a line|");
    assert_int_equal(atl_task_stop(f->reader, oldest, NULL), ATL_OK);
    assert_int_equal(atl_task_status(f->reader, expired, &info, NULL), ATL_E_ABSENT);
    create_old_task(f, 0, ended_well, newest);
    restart(f); /* a segment grows that the reader has read */
    assert_list(f, (struct atl_upid_filter){.history = true}, 1012, newest);
}

static void the_history_survives_a_cut_line_and_has_a_limit(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    ATL_FREE_AT_EXIT char *index = atl_format("%s/tasks/tester/history/0/index", f->dir);
    ATL_FREE_AT_EXIT char *second = atl_format("%s/tasks/tester/history/2", f->dir);
    ATL_FREE_AT_EXIT char *far = atl_format("%s/tasks/tester/history/%d", f->dir, ATL_HISTORY_MAX);
    create_old_task(f, 9 * DAY_S, ended_well, upid);
    restart(f);
    int fd = open(index, O_WRONLY | O_APPEND | O_CLOEXEC);
    assert_int_equal(write(fd, "UPID:pv", 7), 7);
    assert_int_equal(close(fd), 0);
    create_old_task(f, 9 * DAY_S, ended_well, upid);
    restart(f);
    assert_list(f, (struct atl_upid_filter){.history = true}, 2, upid);
    assert_int_equal(rename(second, far), 0); /* as if that many tasks lay between the two */
    restart(f);
    assert_list(f, (struct atl_upid_filter){.history = true}, 1, upid);
}

static void a_reused_pid_is_not_adopted_as_the_worker(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    ATL_FREE_AT_EXIT char *running = atl_format("state running\npid %d\npstart 1\n", (int)getpid());
    create_old_task(f, 60, running, upid);
    restart(f);
    assert_false(atl_task_alive(f->tasks, upid));
    assert_log(f, upid, "a line|TASK ERROR: interrupted: worker died|");
}

static void a_request_id_of_another_user_is_another_task(void **state)
{
    struct fixture *f = *state;
    char anns[ATL_UPID_MAX];
    char roots[ATL_UPID_MAX];
    create_old_task(f, 60, ended_well, anns);
    restart(f);
    assert_int_equal(start_as(f, "ok", 0, roots, NULL), ATL_OK);
    assert_string_equal(wait_state(f, roots, ATL_TASK_STOPPED).parts.user, "root@pam");
}

static void an_end_is_recorded_when_no_new_file_can_be_written(void **state)
{
    struct fixture *f = *state;
    for (int begun = 0; begun < 2; begun++) {
        char upid[ATL_UPID_MAX];
        create_old_task(f, 60, "state running\n", upid);
        ATL_FREE_AT_EXIT char *dir = atl_format("%s/tasks/tester/%s", f->dir, upid);
        ATL_FREE_AT_EXIT char *old = atl_format("%s/status", dir);
        ATL_FREE_AT_EXIT char *beside = atl_format("%s.new", old);
        assert_int_equal(mkdir(beside, 0700), 0);
        assert_true(begun || unlink(old) == 0);
        atl_spool_finish(dir, &(struct atl_task_info){0}, ATL_OUTCOME_FAILED, "no space left");
        restart(f);
        assert_string_equal(status(f, upid).exit, "no space left");
    }
}

static void a_task_of_a_token_belongs_to_the_token_and_its_user(void **)
{
    assert_true(atl_upid_owned_by("ann@pve", "ann@pve"));
    assert_true(atl_upid_owned_by("ann@pve!ci", "ann@pve"));
    assert_true(atl_upid_owned_by("ann@pve!ci", "ann@pve!ci"));
    assert_false(atl_upid_owned_by("ann@pve", "ann@pve!ci"));
    assert_false(atl_upid_owned_by("ann@pve!ci2", "ann@pve!ci"));
    assert_false(atl_upid_owned_by("ann@pve2", "ann@pve"));
    assert_false(atl_upid_owned_by("ann@pve!bob@pam", "ann@pve"));
}

/* Returns the pid of the standby that follows the first task. */
static pid_t start_standby(struct fixture *f)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/standby", f->dir);
    const atl_ns end = atl_clock_monotonic() + 20 * ATL_SECOND;
    char upid[ATL_UPID_MAX];
    char pid[16] = "";
    f->has_standby = true;
    restart(f);
    start(f, "ok", upid);
    assert_string_equal(wait_state(f, upid, ATL_TASK_STOPPED).exit, "OK");
    while (readlink(path, pid, sizeof pid - 1) < 0 && atl_clock_monotonic() < end)
        atl_loop_step(f->loop, 5 * ATL_MS);
    assert_string_not_equal(pid, "");
    return (pid_t)strtol(pid, NULL, 10);
}

static void a_standby_runs_the_next_task_and_can_be_adopted(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    const pid_t standby = start_standby(f);
    start(f, "wait", upid);
    restart(f);
    assert_int_equal(wait_state(f, upid, ATL_TASK_RUNNING).pid, standby);
    assert_true(atl_task_alive(f->tasks, upid));
    assert_int_equal(kill(standby, SIGTERM), 0);
    assert_string_equal(wait_state(f, upid, ATL_TASK_STOPPED).exit, "stopped by request");
}

static void a_task_starts_after_the_standby_has_died(void **state)
{
    struct fixture *f = *state;
    char upid[ATL_UPID_MAX];
    siginfo_t info;
    const pid_t standby = start_standby(f);
    assert_int_equal(kill(standby, SIGKILL), 0);
    assert_int_equal(waitid(P_PID, (id_t)standby, &info, WEXITED | WNOWAIT),
                     0); /* the loop has not seen it */
    start(f, "ok", upid);
    assert_string_equal(wait_state(f, upid, ATL_TASK_STOPPED).exit, "OK");
}

static void a_standby_ends_with_its_agent(void **state)
{
    struct fixture *f = *state;
    const pid_t standby = start_standby(f);
    atl_tasks_close(&f->tasks);
    assert_int_equal(kill(standby, 0), -1);
}

#define task_test(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(int argc, char **argv)
{
    static atl_standby_step_fn *const steps[] = {prepare, NULL};
    worker_state_dir = argv[argc - 1];
    if (atl_task_is_worker(argc, argv))
        return atl_standby_wait(argv, steps) ? atl_task_main(argc, argv, types, ATL_COUNT(types)) : 0;
    const struct CMUnitTest tests[] = {
        task_test(a_task_runs_logs_and_ends),
        task_test(every_end_has_its_words),
        cmocka_unit_test(the_status_of_an_older_worker_gets_an_outcome),
        task_test(the_same_request_is_the_same_task),
        task_test(a_running_task_reports_progress_and_can_be_stopped),
        task_test(tasks_wait_for_their_turn_and_the_queue_is_bounded),
        task_test(a_full_lane_does_not_delay_another),
        task_test(a_restarted_agent_adopts_live_tasks_and_ends_dead_ones),
        task_test(an_agent_that_stops_right_after_a_start_loses_no_task),
        task_test(a_pid_that_is_anothers_by_now_gets_no_signal),
        task_test(a_list_is_filtered_newest_first_and_cut),
        task_test(a_worker_calls_other_services),
        task_test(a_month_of_tasks_is_kept_with_results_and_logs),
        task_test(the_history_survives_a_cut_line_and_has_a_limit),
        task_test(a_reused_pid_is_not_adopted_as_the_worker),
        task_test(a_request_id_of_another_user_is_another_task),
        task_test(an_end_is_recorded_when_no_new_file_can_be_written),
        task_test(a_task_of_a_token_belongs_to_the_token_and_its_user),
        task_test(a_standby_runs_the_next_task_and_can_be_adopted),
        task_test(a_task_starts_after_the_standby_has_died),
        task_test(a_standby_ends_with_its_agent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
