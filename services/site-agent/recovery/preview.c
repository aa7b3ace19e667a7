/* Turns the survey of a run into the items of its preview. */
#include "recovery/run.h"

static void add_change(struct site_run *run, const char *code, uint32_t vmid, const char *name)
{
    atl_preview_add(run->preview, ATL_PREVIEW_CHANGES,
                    (struct atl_preview_item){.code = code, .vmid = vmid, .name = name});
}

static bool takes_step(const struct site_guest_run *guest_run, enum site_step step)
{
    return (guest_run->steps & SITE_STEP(step)) != 0;
}

static void preview_overwrite(struct site_run *run, const struct site_guest_run *guest_run)
{
    const bool is_here = run->verb != SITE_RETURN;
    const uint32_t vmid = guest_run->target.vmid;
    for (size_t i = 0; i < guest_run->lost_snapshots.count; i++)
        atl_preview_add_removed(run->preview,
                                (struct atl_preview_item){.code = is_here ? "snapshot" : "site-snapshot",
                                                          .vmid = vmid,
                                                          .name = guest_run->lost_snapshots.items[i]});
    if (takes_step(guest_run, SITE_RESCUE))
        add_change(run, "site-rescue", vmid, NULL);
    atl_preview_add(
        run->preview, ATL_PREVIEW_CHANGES,
        (struct atl_preview_item){.code = is_here ? "overwrite" : "site-overwrite",
                                  .vmid = vmid,
                                  .cause = takes_step(guest_run, SITE_RESTORE) ? "in-place" : "for-good"});
}

static enum atl_code preview_guest(struct site_run *run, const struct site_guest_run *guest_run,
                                   struct atl_error *err)
{
    const Atoll__Recovery__V1__Member *member = guest_run->member;
    const bool switches = takes_step(guest_run, SITE_SWITCH);
    bool runs = false;
    if (takes_step(guest_run, SITE_STOP))
        ATL_TRY(site_guest_runs(&guest_run->source, &runs, err));
    if (runs)
        add_change(run, run->verb == SITE_RETURN ? "stop" : "site-stop", guest_run->source.vmid, NULL);
    if (switches && run->verb == SITE_RECOVER)
        atl_preview_add_removed(run->preview, (struct atl_preview_item){.code = "site-writes",
                                                                        .vmid = member->vmid,
                                                                        .time = guest_run->backup_time});
    if (switches && site_guest_run_overwrites(guest_run))
        preview_overwrite(run, guest_run);
    if (switches && run->verb == SITE_RECOVER)
        runs = !site_guard_stays_stopped(member, run->options->before);
    else if (member->is_unsettled)
        runs = member->runs;
    if (runs)
        add_change(run, run->verb == SITE_RETURN ? "site-start" : "start", guest_run->target.vmid, NULL);
    return ATL_OK;
}

/* A site that does not answer gets its locks later, so each of its old guests may stop. */
static enum atl_code preview_fences(struct site_run *run, struct atl_error *err)
{
    struct atl_map guests = {0};
    const bool answers = (run->verb != SITE_RECOVER || run->options->force) &&
                         site_api_index_guests(&run->there, &guests, NULL) == ATL_OK;
    for (const struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        struct site_guest old = {0};
        bool runs = !answers;
        if (!guest_run->member->needs_fence &&
            (run->verb != SITE_RECOVER || !takes_step(guest_run, SITE_SWITCH)))
            continue;
        ATL_TRY(site_member_find_old(run, guest_run->member, &guests, &old, err));
        if (old.node != NULL)
            ATL_TRY(site_guest_runs(&old, &runs, err));
        if (runs)
            add_change(run, "site-stop", old.vmid, NULL);
    }
    return ATL_OK;
}

enum atl_code site_preview_run(struct site_run *run, struct atl_error *err)
{
    const char *schedule = NULL;
    for (size_t i = 0; i < run->count; i++)
        if (run->guest_runs[i].report->error != NULL)
            add_change(run, "not-recovered", run->guest_runs[i].member->vmid,
                       run->guest_runs[i].report->error);
    for (size_t i = 0; i < run->report->n_notes; i++)
        add_change(run, "note", 0, run->report->notes[i]);
    ATL_TRY(preview_fences(run, err));
    for (size_t i = 0; i < run->count; i++)
        if (run->guest_runs[i].steps != 0)
            ATL_TRY(preview_guest(run, &run->guest_runs[i], err));
    if (run->verb == SITE_RECOVER && site_sync_read_schedule(run, &schedule, NULL) == ATL_OK &&
        schedule != NULL)
        add_change(run, "sync-pauses", 0, run->plan->settings->sync);
    return ATL_OK;
}

enum atl_code site_preview_deletion(struct atl_oneshot *call, const char *plan, struct atl_error *err)
{
    struct atl_preview preview = {.arena = call->arena};
    SITE_RUN_AT_EXIT struct site_run run = {.preview = &preview};
    const enum atl_code code = site_run_open(&run, call, plan, err);
    if (code != ATL_OK && code != ATL_E_ABSENT) /* a faulty plan can be deleted */
        return code;
    atl_preview_add_removed(&preview, (struct atl_preview_item){.code = "plan", .name = plan});
    for (size_t i = 0; code == ATL_OK && i < run.state->n_members; i++)
        if (run.state->members[i]->is_here)
            add_change(&run, "stays-here", run.state->members[i]->vmid + run.plan->settings->id_offset, NULL);
    call->output = &atl_preview_answer(&preview)->base;
    return ATL_OK;
}
