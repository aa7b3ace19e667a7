/* Replication jobs: the file, changes, following the guest, and the times of runs. */
#include "atl_test.h"

#include "atoll/replication/v1/replication.msg.h"
#include "core/replication/jobs.h"

constexpr int NOON = 1700049600; /* 12:00 UTC */

static const char text[] = "local: 101-10\n\ttarget n3\n\tschedule */1\n\tsource n1\n\n"
                           "local: 101-2\n\ttarget n2\n\trate 10\n\tsource n1\n\n"
                           "other: 102-0\n\ttarget n2\n";

static struct backup_replication_config read_config(struct atl_arena *arena)
{
    struct backup_replication_config config = {0};
    assert_int_equal(backup_replication_read(text, strlen(text), arena, &config, NULL), ATL_OK);
    return config;
}

static void jobs_are_sorted_and_unknown_sections_survive(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct backup_replication_config config = read_config(&arena);
    assert_int_equal(config.count, 2);
    assert_string_equal(config.jobs[0].section->id, "101-2");
    assert_null(backup_replication_find(&config, "101-02"));
    backup_replication_remove(&config, backup_replication_find(&config, "101-10"));
    atl_objects_write(&config.file, &out);
    assert_null(strstr(out.data, "101-10"));
    assert_non_null(strstr(out.data, "other: 102-0"));
}

static void a_change_checks_its_options(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_replication_config config = read_config(&arena);
    struct backup_replication_job *job = &config.jobs[0];
    auto params = pb_replication_update_job_request();
    pb_replication_update_job_request_set_remove(&params, "target");
    assert_int_equal(backup_replication_change(&config, job, &params, NULL), ATL_E_INVALID);
    pb_replication_update_job_request_set_remove(&params, "rate");
    pb_replication_update_job_request_set_digest(&params, "0");
    assert_int_equal(backup_replication_change(&config, job, &params, NULL), ATL_E_CONFLICT);
    params.digest = config.file.digest;
    params.settings = pb_replication_settings_new(&arena);
    pb_replication_settings_set_schedule(params.settings, "sometimes");
    assert_int_equal(backup_replication_change(&config, job, &params, NULL), ATL_E_INVALID);
    pb_replication_settings_set_schedule(params.settings, "daily");
    assert_int_equal(backup_replication_change(&config, job, &params, NULL), ATL_OK);
    assert_false(job->section->settings->has_rate);
    assert_string_equal(job->section->settings->schedule, "daily");
}

static void only_the_job_to_the_new_node_reverses(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_replication_config config = read_config(&arena);
    assert_false(backup_replication_follow(&config.jobs[0], "n1", &arena));
    for (size_t i = 0; i < config.count; i++) {
        assert_true(backup_replication_follow(&config.jobs[i], "n2", &arena));
        assert_string_equal(config.jobs[i].section->settings->source, "n2");
    }
    assert_string_equal(config.jobs[0].section->target, "n1");
    assert_string_equal(config.jobs[1].section->target, "n3");
    assert_true(backup_replication_follow(&config.jobs[0], NULL, &arena));
    assert_string_equal(config.jobs[0].section->settings->remove_job, "full");
}

static int64_t next_after_noon(const struct backup_replication_job *job,
                               const Atoll__Replication__V1__JobState *state)
{
    int64_t time = 0;
    return backup_replication_next(job, state, NOON + 5, NULL, &time) ? time - NOON : -1;
}

static void runs_follow_the_schedule_and_failures_back_off(void **)
{
    static const int64_t delays[] = {60, 120, 240, 480, 960, 1800, 1800};
    static char error[] = "no space";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_replication_config config = read_config(&arena);
    const struct backup_replication_job *job = &config.jobs[0];
    auto runs = pb_replication_job_state();
    assert_int_equal(next_after_noon(job, &runs), 5);
    assert_int_equal(backup_replication_max_age_s(&config.jobs[1], NOON, NULL), 3600);
    struct backup_replication_config daily = read_config(&arena);
    pb_replication_settings_set_schedule(daily.jobs[0].section->settings, "12:00");
    assert_int_equal(backup_replication_max_age_s(&daily.jobs[0], NOON, NULL), 4 * 86400);
    for (size_t i = 0; i < ATL_COUNT(delays); i++) {
        backup_replication_record(&runs, NOON, 1, error);
        assert_int_equal(next_after_noon(job, &runs), delays[i]);
    }
    assert_int_equal(runs.last_sync, 0);
    backup_replication_record(&runs, NOON, 1, NULL);
    assert_int_equal(next_after_noon(job, &runs), 900);
    assert_int_equal(next_after_noon(&config.jobs[1], &runs), 60);
    pb_replication_settings_set_disable(job->section->settings, true);
    assert_int_equal(next_after_noon(job, &runs), -1);
    pb_replication_settings_set_remove_job(job->section->settings, "local");
    assert_int_equal(next_after_noon(job, &runs), 5);
    runs.last_try = NOON + 86400; /* the clock was set back */
    assert_int_equal(next_after_noon(&config.jobs[1], &runs), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jobs_are_sorted_and_unknown_sections_survive),
        cmocka_unit_test(a_change_checks_its_options),
        cmocka_unit_test(only_the_job_to_the_new_node_reverses),
        cmocka_unit_test(runs_follow_the_schedule_and_failures_back_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
