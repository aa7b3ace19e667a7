/* The job of one member: does the steps that core/step.c chooses. */
#include "agent.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "io/crash.h"
#include "pure/base/text.h"
#include "task/wait.h"

constexpr int REPEATS_MAX = 2;

static bool note_identity(Atoll__Fleet__V1__Record *record, const void *identity)
{
    pb_fleet_record_set_identity(record, identity);
    pb_fleet_record_set_is_marked(record, true);
    return true;
}

/* The record has the identity before the notes lose the mark. A mark that stays does no harm. */
static enum atl_code adopt_guest(struct fleet_job *job, struct atl_error *err)
{
    struct atl_error cause = {0};
    ATL_TRY(fleet_job_change(job, note_identity, job->member.guest.marked_identity, err));
    const char *notes =
        fleet_unmark_notes(job->config.description ?: "", job->member.record->mark, job->call->arena);
    const enum atl_code code = atl_guest_configure(
        fleet_client(job->owner), fleet_guest_ref(&job->member.guest),
        (struct atl_guest_settings){.new_description = notes}, notes == NULL ? "description" : NULL, &cause);
    if (fleet_is_silence(code) || code == ATL_E_CONFLICT || cause.reason == ATL_REASON_VM_IS_LOCKED ||
        cause.reason == ATL_REASON_CT_IS_LOCKED)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s", cause.text);
    if (code != ATL_OK)
        atl_task_warn(job->call->task, "cannot remove the fleet's line from the notes: %s", cause.text);
    return ATL_OK;
}

static enum atl_code move_guest(struct fleet_job *job, struct atl_error *err)
{
    const char *target = job->member.record->node;
    if (atl_text_is(job->member.guest.node, target))
        return ATL_OK;
    const char *upid = NULL;
    ATL_TRY(
        atl_guest_migrate(fleet_client(job->owner), fleet_guest_ref(&job->member.guest), target, &upid, err));
    return upid != NULL ? fleet_task_wait(job->call, upid, err) : ATL_OK;
}

static enum atl_code convert_guest(struct fleet_job *job, struct atl_error *err)
{
    return job->member.guest.is_template
               ? ATL_OK
               : fleet_guest_run(job->owner, &job->member.guest, ATL_GUEST_MAKE_TEMPLATE, err);
}

/* The task of a guest under high availability only asks for the change. */
static enum atl_code switch_guest(struct fleet_job *job, bool is_on, struct atl_error *err)
{
    const char *upid = NULL;
    struct atl_upid parts;
    ATL_TRY(atl_guest_act(fleet_client(job->owner), fleet_guest_ref(&job->member.guest),
                          is_on ? ATL_GUEST_START : ATL_GUEST_STOP, &upid, err));
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    ATL_TRY(fleet_task_wait(job->call, upid, err));

    struct atl_wait wait =
        atl_task_wait(job->call->task, atl_text_begins(parts.type, "ha") ? 3 * ATL_MINUTE : 0, ATL_SECOND);
    while (job->member.guest.is_running != is_on && atl_wait_pause(&wait))
        fleet_guest_observe(job->call, job->member.record, &job->member.guest, NULL);
    return ATL_OK;
}

static enum atl_code start_guest(struct fleet_job *job, struct atl_error *err)
{
    return switch_guest(job, true, err);
}

static enum atl_code stop_guest(struct fleet_job *job, struct atl_error *err)
{
    /* A hibernated VM wakes first, because only an administrator may pass its lock. */
    return switch_guest(job, !job->member.guest.is_running, err);
}

/* The deletion frees only the volumes that the guest owns and uses. */
static enum atl_code delete_guest(struct fleet_job *job, struct atl_error *err)
{
    const bool is_kept = fleet_keeps_in_bin(job->settings, job->member.record);
    return fleet_guest_run(job->owner, &job->member.guest, is_kept ? ATL_GUEST_PURGE : ATL_GUEST_DISCARD,
                           err);
}

static enum atl_code run_hook(struct fleet_job *job, fleet_step_fn *hook, struct atl_error *err)
{
    return hook != NULL && !job->member.record->is_base ? hook(job, err) : ATL_OK;
}

static enum atl_code prepare_member(struct fleet_job *job, struct atl_error *err)
{
    return run_hook(job, job->kind->prepare, err);
}

static enum atl_code drain_member(struct fleet_job *job, struct atl_error *err)
{
    if (job->config.settings.protection && job->member.record->stage >= FLEET_CONFIGURED)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "guest %" PRIu32 " is protected; remove its protection, or take it out of the fleet",
                        job->member.record->vmid);
    if (job->config.settings.protection) /* it has come from the template */
        ATL_TRY(atl_guest_configure(fleet_client(job->owner), fleet_guest_ref(&job->member.guest),
                                    (struct atl_guest_settings){.has_protection = true, .protection = false},
                                    NULL, err));
    return run_hook(job, job->kind->drain, err);
}

static enum atl_code forget_member(struct fleet_job *job, struct atl_error *err)
{
    if (job->member.guest.presence == FLEET_FOREIGN)
        atl_task_log(job->call->task, "guest %" PRIu32 " is another guest, so it stays",
                     job->member.record->vmid);
    ATL_TRY(fleet_note_former(job, err));
    return run_hook(job, job->kind->forget, err);
}

/* Each text is also a crash point. */
static const struct {
    const char *text;
    fleet_step_fn *run;
} steps[] = {
    [FLEET_CREATE] = {"requesting", fleet_create_guest},
    [FLEET_AWAIT_CREATION] = {"creating", fleet_await_creation},
    [FLEET_ADOPT] = {"adopting", adopt_guest},
    [FLEET_MOVE] = {"moving", move_guest},
    [FLEET_CONFIGURE] = {"configuring", fleet_configure_guest},
    [FLEET_CONVERT] = {"converting", convert_guest},
    [FLEET_START] = {"starting", start_guest},
    [FLEET_PREPARE] = {"preparing", prepare_member},
    [FLEET_DRAIN] = {"draining", drain_member},
    [FLEET_STOP] = {"stopping", stop_guest},
    [FLEET_DELETE] = {"deleting", delete_guest},
    [FLEET_PROTECT] = {"protecting", fleet_protect_member},
    [FLEET_AWAIT_READY] = {"checking", fleet_await_ready},
    [FLEET_FORGET] = {"forgetting", forget_member},
    [FLEET_RENUMBER] = {"leaving the id to another guest", NULL},
    [FLEET_YIELD] = {"nothing to do now", NULL},
};

static bool note_job(Atoll__Fleet__V1__Record *record, const void *upid)
{
    pb_fleet_record_set_job(record, upid);
    record->error = NULL;
    return true;
}

static bool note_step(Atoll__Fleet__V1__Record *record, const void *step)
{
    return fleet_note_step(record, *(const enum fleet_step *)step, atl_clock_wall_seconds());
}

static bool note_error(Atoll__Fleet__V1__Record *record, const void *user)
{
    const struct atl_error *error = user;
    fleet_note_error(record, error->text, !fleet_is_silence(error->code) && error->code != ATL_E_CANCELLED,
                     atl_clock_wall_seconds());
    return true;
}

static enum atl_code run_steps(struct fleet_job *job, struct atl_error *err)
{
    struct atl_oneshot *call = job->call;
    struct fleet_member *member = &job->member;
    unsigned int runs[ATL_COUNT(steps)] = {0};
    for (enum fleet_step step = FLEET_CREATE; step < FLEET_AWAIT_READY;) {
        job->config = (struct atl_guest_config){0};
        if (member->record->creation == NULL)
            fleet_guest_observe(call, member->record, &member->guest, &job->config);
        step = fleet_next_step(member->record, &member->guest, atl_clock_wall_seconds());
        if (++runs[step] > REPEATS_MAX)
            return atl_fail(err, ATL_E_STATE, NULL, "%s guest %" PRIu32 " had no lasting effect",
                            steps[step].text, member->record->vmid);

        atl_task_log(call->task, "%s", steps[step].text);
        atl_task_progress(call->task, (double)member->record->stage / (FLEET_PREPARED + 1), "%s",
                          steps[step].text);
        if (steps[step].run != NULL)
            ATL_TRY(steps[step].run(job, err));
        atl_crash_at(call->run_dir, "fleet-agent/crash-at", steps[step].text);
        ATL_TRY(fleet_job_change(job, step != FLEET_FORGET ? note_step : NULL, &step, err));
    }
    return ATL_OK;
}

static enum atl_code open_job(struct fleet_job *job, const Atoll__Fleet__V1__WorkRequest *in,
                              struct atl_error *err)
{
    struct atl_oneshot *call = job->call;
    struct fleet_inventory inventory = {.call = call};
    struct atl_section *section = NULL;
    struct atl_file file;
    ATL_TRY(fleet_inventory_read_settings(&inventory, err));
    ATL_TRY(atl_objects_require(&inventory.fleets, in->fleet, &section, err));
    ATL_TRY(atl_oneshot_read(call, fleet_path(call->arena, in->fleet, "head"), &file, err));
    const Atoll__Fleet__V1__Head *head =
        (const void *)atl_unpack(&atl_msg_fleet_v1_Head, file.bytes, file.size, call->arena);

    job->settings = (const void *)section->message;
    job->kind = fleet_kind_of(job->settings);
    job->owner = fleet_api_of_owner(call, job->settings);
    job->is_deleting = head != NULL && head->is_deleting;
    job->member.record = pb_fleet_record_new(call->arena);
    job->member.record->number = in->number;
    job->member.record->mark = in->mark;
    job->member.record->name = in->name;
    return fleet_job_change(job, note_job, atl_task_upid(call->task), err);
}

static enum atl_code work_on_member(struct atl_oneshot *call, const Atoll__Fleet__V1__WorkRequest *in,
                                    struct atl_error *err)
{
    struct fleet_job job = {.call = call, .turn = in->turn};
    ATL_TRY(open_job(&job, in, err));
    const enum atl_code code = run_steps(&job, err);
    err->code = code;
    if (code != ATL_OK)
        (void)fleet_job_change(&job, note_error, err, NULL); /* otherwise the leader finds the job dead */
    return code;
}

static enum atl_code name_job(struct atl_oneshot *call, const Atoll__Fleet__V1__WorkRequest *in,
                              struct atl_error *)
{
    call->task_id = in->name;
    return ATL_OK;
}

ATL_ONESHOT(fleet_v1_Fleets_Work) = {.answer = name_job, .work = work_on_member};
