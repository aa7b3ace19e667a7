/* Lists jobs, their volumes and their runs, the guests without a job, and the times of a schedule. */
#include <string.h>
#include <time.h>

#include "atoll/backup/v1/jobs.msg.h"
#include "atoll/backup/v1/vzdump.atl.h"
#include "core/jobs/settings.h"
#include "io/zone.h"
#include "jobs/jobs.h"

/* On an error, fails the request and returns false. */
static bool read_jobs(const struct backup_jobs *jobs, struct atl_request *request,
                      struct atl_objects *ret_file)
{
    struct atl_error error = {0};
    if (backup_jobs_read(jobs->agent, atl_request_arena(request), ret_file, &error) == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

/* On an error, fails the request and returns NULL. */
static const struct atl_section *read_job(const struct backup_jobs *jobs, struct atl_request *request,
                                          const ProtobufCMessage *input)
{
    const char *id = ((const Atoll__Backup__V1__JobRequest *)input)->id;
    struct atl_objects file = {0};
    struct atl_section *section = NULL;
    struct atl_error error = {0};
    if (read_jobs(jobs, request, &file) &&
        backup_jobs_require(&file, backup_jobs_type(request), id, &section, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
    return section;
}

/* The API shows the property strings of a job as objects. */
static void *to_object(const char *name, const void *property, const struct atl_message *object,
                       struct atl_arena *arena)
{
    const struct atl_message *table = atl_message_field(&atl_msg_backup_v1_VzdumpSettings, name)->sub;
    return property != NULL ? backup_message_convert(table, property, object, arena) : NULL;
}

static void *describe_job(struct atl_request *request, const struct atl_section *section)
{
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Backup__V1__JobEntry *job = (const void *)section->message;
    int64_t next = backup_job_next_event(job, atl_clock_wall_seconds(), atl_zone_offset);
    struct atl_error error = {0};
    if (backup_job_check(section, &error) != ATL_OK)
        atl_request_warn(request, "job '%s' cannot run: %s", job->id, error.text);
    pb_backup_job_timing_set_enabled(job->timing, backup_job_is_enabled(job));
    if (strcmp(job->type, BACKUP_JOB_TEST) == 0) {
        auto test = pb_backup_restore_test_new(arena);
        test->id = job->id;
        test->timing = job->timing;
        test->options = backup_message_convert(&atl_msg_backup_v1_JobEntry, job,
                                               &atl_msg_backup_v1_RestoreTestOptions, arena);
        test->has_next_run = next != 0;
        test->next_run = next;
        return test;
    }
    auto row = pb_backup_backup_job_new(arena);
    const Atoll__Backup__V1__VzdumpSettings *settings = job->settings;
    row->id = job->id;
    row->type = job->type;
    row->timing = job->timing;
    row->options = settings->options;
    row->fleecing = to_object("fleecing", settings->fleecing, &atl_msg_backup_v1_FleecingObject, arena);
    row->performance =
        to_object("performance", settings->performance, &atl_msg_backup_v1_PerformanceObject, arena);
    row->prune_backups =
        to_object("prune-backups", settings->prune_backups, &atl_msg_backup_v1_RetentionObject, arena);
    row->has_next_run = next != 0;
    row->next_run = next;
    return row;
}

void backup_rpc_list_jobs(struct backup_jobs *jobs, struct atl_request *request,
                          const Atoll__Backup__V1__JobsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *type = backup_jobs_type(request);
    bool lists_tests = strcmp(type, BACKUP_JOB_TEST) == 0;
    auto backups = pb_backup_backup_job_list();
    auto tests = pb_backup_restore_test_list();
    struct atl_objects file = {0};
    size_t capacity = 0;
    if (!read_jobs(jobs, request, &file))
        return;
    for (size_t i = 0; i < file.count; i++) {
        if (strcmp(((const Atoll__Backup__V1__JobEntry *)file.items[i].message)->type, type) != 0)
            continue;
        void *row = describe_job(request, &file.items[i]);
        if (lists_tests)
            pb_backup_restore_test_list_add_entry(&tests, arena, &capacity, row);
        else
            pb_backup_backup_job_list_add_entry(&backups, arena, &capacity, row);
    }
    (void)atl_request_reply(request, lists_tests ? &tests.base : &backups.base);
}

void backup_rpc_get_job(struct backup_jobs *jobs, struct atl_request *request,
                        const Atoll__Backup__V1__JobRequest *in)
{
    const struct atl_section *section = read_job(jobs, request, &in->base);
    if (section != NULL)
        (void)atl_request_reply(request, describe_job(request, section));
}

static bool is_on_node(const Atoll__Backup__V1__JobEntry *job, const struct backup_guest *guest)
{
    return job->timing->node == NULL || guest->node == NULL || strcmp(job->timing->node, guest->node) == 0;
}

static bool may_see(const struct backup_jobs *jobs, struct atl_request *request,
                    const struct backup_guest *guest)
{
    const char *id = atl_arena_format(atl_request_arena(request), "%" PRIu32, guest->vmid);
    return backup_jobs_permit(jobs->agent, request, "/vms/", id, "VM.Audit", NULL) == ATL_OK;
}

void backup_rpc_included_volumes(struct backup_jobs *jobs, struct atl_request *request,
                                 const Atoll__Backup__V1__JobRequest *in)
{
    const struct atl_section *section = read_job(jobs, request, &in->base);
    if (section == NULL)
        return;
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Backup__V1__JobEntry *job = (const void *)section->message;
    const struct backup_guests guests = backup_jobs_select(jobs->agent, job->settings->options, arena);
    auto reply = pb_backup_included_volumes();
    size_t capacity = 0;
    for (size_t i = 0; i < guests.count; i++)
        if (is_on_node(job, &guests.items[i]) && may_see(jobs, request, &guests.items[i]))
            pb_backup_included_volumes_add_children(&reply, arena, &capacity,
                                                    backup_guest_volumes(&guests.items[i], arena));
    (void)atl_request_reply(request, &reply.base);
}

/* Both lists are sorted by id. */
static void mark_covered(const struct backup_jobs *jobs, const Atoll__Backup__V1__JobEntry *job,
                         const struct backup_guests *all, bool *covered)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct backup_guests guests =
        backup_select(all, job->settings->options, atl_authorizer_acl(jobs->agent->authorizer), &arena);
    for (size_t i = 0, at = 0; i < guests.count; i++) {
        while (at < all->count && all->items[at].vmid < guests.items[i].vmid)
            at++;
        if (guests.items[i].node != NULL && is_on_node(job, &guests.items[i]))
            covered[at] = true;
    }
}

void backup_rpc_list_uncovered(struct backup_jobs *jobs, struct atl_request *request,
                               const Atoll__Backup__V1__JobsRequest *)
{
    struct atl_objects file = {0};
    if (!read_jobs(jobs, request, &file))
        return;
    struct atl_arena *arena = atl_request_arena(request);
    const struct backup_guests all = backup_jobs_guests(jobs->agent, arena);
    bool *covered = atl_arena_array(arena, bool, all.count + 1);
    auto reply = pb_backup_uncovered_guests();
    size_t capacity = 0;
    for (size_t i = 0; i < file.count; i++) {
        const Atoll__Backup__V1__JobEntry *job = (const void *)file.items[i].message;
        if (strcmp(job->type, BACKUP_JOB_VZDUMP) == 0 && backup_job_is_enabled(job) &&
            backup_job_check(&file.items[i], NULL) == ATL_OK)
            mark_covered(jobs, job, &all, covered);
    }
    for (size_t i = 0; i < all.count; i++) {
        const struct backup_guest *guest = &all.items[i];
        char *omissions = covered[i] ? backup_guest_omissions(guest, arena) : NULL;
        if ((covered[i] && omissions == NULL) || backup_guest_is_temporary(guest) ||
            !may_see(jobs, request, guest))
            continue;
        auto row = pb_backup_uncovered_guest_new(arena);
        pb_backup_uncovered_guest_set_vmid(row, guest->vmid);
        pb_backup_uncovered_guest_set_type(row, guest->kind);
        row->name = backup_guest_name(guest, arena);
        row->volumes = omissions;
        pb_backup_uncovered_guests_add_entry(&reply, arena, &capacity, row);
    }
    (void)atl_request_reply(request, &reply.base);
}

static Atoll__Backup__V1__JobRun *describe_run(const Atoll__Backup__V1__JobEntry *job,
                                               const Atoll__Backup__V1__NodeRun *run, struct atl_arena *arena)
{
    auto row = pb_backup_job_run_new(arena);
    row->id = job->id;
    row->type = job->type;
    row->node = run->node;
    pb_backup_job_run_set_status(row, run->n_vmid > 0 ? "pending" : "idle");
    if (run->running)
        pb_backup_job_run_set_status(row, "running");
    row->result = run->result;
    row->message = run->message;
    row->upid = run->upid;
    row->has_endtime = run->has_endtime;
    row->endtime = run->endtime;
    return row;
}

void backup_rpc_list_runs(struct backup_jobs *jobs, struct atl_request *request,
                          const Atoll__Backup__V1__JobsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects file = {0};
    auto reply = pb_backup_job_run_list();
    size_t capacity = 0;
    if (!read_jobs(jobs, request, &file))
        return;
    for (size_t i = 0; i < file.count; i++) {
        const Atoll__Backup__V1__JobEntry *job = (const void *)file.items[i].message;
        const Atoll__Backup__V1__JobState *state = backup_scheduler_load(jobs->agent, job, arena).state;
        for (size_t k = 0; k < state->n_run; k++)
            pb_backup_job_run_list_add_entry(&reply, arena, &capacity,
                                             describe_run(job, state->run[k], arena));
    }
    (void)atl_request_reply(request, &reply.base);
}

enum atl_code backup_rpc_analyze_schedule(struct backup_jobs *, struct atl_request *request,
                                          const Atoll__Backup__V1__ScheduleRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_calendar calendar;
    ATL_TRY(atl_calendar_parse(in->schedule, &calendar, err));
    auto reply = pb_backup_schedule_events();
    int64_t at = in->has_starttime ? in->starttime : atl_clock_wall_seconds();
    size_t count = in->has_iterations ? in->iterations : 10;
    size_t capacity = 0;
    while (reply.n_entry < count && atl_calendar_next(&calendar, at, atl_zone_offset, &at)) {
        auto row = pb_backup_schedule_event_new(arena);
        char text[64] = "";
        struct tm parts;
        time_t when = (time_t)at;
        if (gmtime_r(&when, &parts) != NULL)
            (void)strftime(text, sizeof text, "%a %b %e %T %Y", &parts);
        pb_backup_schedule_event_set_timestamp(row, at);
        row->utc = atl_arena_strdup(arena, text);
        pb_backup_schedule_events_add_entry(&reply, arena, &capacity, row);
    }
    return atl_request_reply(request, &reply.base);
}
