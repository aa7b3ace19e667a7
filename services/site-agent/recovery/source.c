/* The steps for the guest that is left behind. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/text.h"
#include "recovery/run.h"

/* It prunes nothing, and leaves no file out. */
static enum atl_code start_backup(struct site_run *run, struct site_guest_run *guest_run,
                                  const struct site_guest *guest, bool is_rescue, struct atl_error *err)
{
    json_object *upid = NULL;
    struct atl_arena *arena = &run->scratch.arena;
    const char *purpose = run->verb == SITE_RETURN
                              ? atl_arena_format(arena, SITE_RETURN_NOTE, guest_run->member->vmid)
                              : "Move";
    const char *note = atl_arena_format(arena, "%s, recovery plan %s", is_rescue ? SITE_RESCUE_NOTE : purpose,
                                        run->plan->plan);
    ATL_TRY(
        site_api_call(guest->api, "POST /nodes/{node}/vzdump",
                      SITE_PARAMS({"node", guest->node}, {"vmid", site_number(&run->scratch, guest->vmid)},
                                  {"storage", is_rescue ? run->site_storage : run->write_storage},
                                  {"mode", "snapshot"}, {"remove", "0"}, {"stdexcludes", "0"},
                                  {"notes-template", note}, {"protected", is_rescue ? "1" : NULL}),
                      &upid, err));
    site_guest_run_await_task(guest_run, guest->api, upid);
    guest_run->backup_task = guest_run->task;
    return ATL_OK;
}

enum atl_code site_step_backup(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    const struct site_guest *source = &guest_run->source;
    if (guest_run->turn == 0)
        return start_backup(run, guest_run, source, false, err);

    json_object *backups = NULL;
    struct atl_upid task;
    ATL_TRY(atl_upid_from_text(guest_run->backup_task, &task, err));
    ATL_TRY(
        site_api_call(source->api, "GET /nodes/{node}/storage/{storage}/content",
                      SITE_PARAMS({"node", source->node}, {"storage", run->write_storage},
                                  {"content", "backup"}, {"vmid", site_number(&run->scratch, source->vmid)}),
                      &backups, err));
    json_object *newest = site_plan_choose_backup(backups, source->vmid, source->type, 0);
    const char *name = strchr(atl_json_text(newest, "volid"), ':');
    char *backup = atl_arena_format(run->call->arena, "%s%s", run->read_storage, name ?: "");
    if (name == NULL || atl_json_number(newest, "ctime") < task.start ||
        atl_text_is(backup, guest_run->backup))
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' does not list its new backup",
                        run->write_storage);
    guest_run->backup = guest_run->report->backup = backup;
    return ATL_OK;
}

enum atl_code site_step_backup_ahead(struct site_run *run, struct site_guest_run *guest_run,
                                     struct atl_error *err)
{
    bool runs = true;
    if (guest_run->turn == 0 && guest_run->member->is_unsettled)
        ATL_TRY(site_guest_runs(&guest_run->source, &runs, err));
    if (runs)
        return site_step_backup(run, guest_run, err);
    guest_run->steps &= ~SITE_STEP(SITE_COPY_AHEAD); /* an earlier run has stopped it */
    return ATL_OK;
}

static enum atl_code remember_source(struct site_run *run, struct site_guest_run *guest_run, bool runs,
                                     struct atl_error *err)
{
    const char *ha_state = "";
    ATL_TRY(site_guest_read_ha(&guest_run->source, &ha_state, err));
    pb_recovery_member_set_has_ha(guest_run->member, ha_state[0] != '\0' && strcmp(ha_state, "ignored") != 0);
    pb_recovery_member_set_runs(guest_run->member, runs);
    pb_recovery_member_set_is_unsettled(guest_run->member, true);
    return site_run_save(run, err);
}

/* A forced stop would lose what the guest has not flushed, so a guest that does not shut down ends the move.
 */
enum atl_code site_step_stop(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    json_object *settings = NULL;
    bool runs = false;
    ATL_TRY(site_guest_runs(&guest_run->source, &runs, err));
    if (guest_run->turn > 0)
        return runs ? atl_fail(err, ATL_E_STATE, NULL, "it still runs after its shutdown") : ATL_OK;

    if (!guest_run->member->is_unsettled)
        ATL_TRY(remember_source(run, guest_run, runs, err));
    ATL_TRY(site_guest_unlock(run, &guest_run->source, &settings, err));
    ATL_TRY(site_guest_set_ha(&guest_run->source, "ignored", err));
    guest_run->down_since = atl_clock_wall_seconds();
    return runs ? site_guest_run_await(guest_run, &guest_run->source, "POST /status/shutdown",
                                       SITE_PARAMS({"timeout", "600"}), err)
                : ATL_OK;
}

enum atl_code site_step_lock(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    return site_guest_hold(run, &guest_run->source, err);
}

/* A locked guest cannot be backed up, so someone may have started it before the lock. */
static enum atl_code check_still_stopped(struct site_run *run, const struct site_guest_run *guest_run,
                                         struct atl_error *err)
{
    const struct site_guest *source = &guest_run->source;
    json_object *status = NULL;
    json_object *starts = NULL;
    struct atl_upid backup;
    ATL_TRY(atl_upid_from_text(guest_run->backup_task, &backup, err));
    ATL_TRY(site_guest_call(source, "GET /status/current", NULL, &status, err));
    ATL_TRY(site_api_call(source->api, "GET /nodes/{node}/tasks",
                          SITE_PARAMS({"node", source->node},
                                      {"vmid", site_number(&run->scratch, source->vmid)}, {"source", "all"},
                                      {"typefilter", site_guest_is_vm(source) ? "qmstart" : "vzstart"}),
                          &starts, err));

    bool has_run =
        strcmp(atl_json_text(status, "status"), "stopped") != 0 || atl_json_text(status, "lock")[0] == '\0';
    for (size_t i = 0; i < atl_json_length(starts); i++) {
        json_object *start = atl_json_at(starts, i);
        has_run |= atl_json_number(start, "starttime") >= backup.start &&
                   atl_outcome_is_success(atl_outcome_from_text(atl_json_text(start, "status")));
    }
    return has_run ? atl_fail(err, ATL_E_CONFLICT, NULL, "it was started or unlocked after its last backup")
                   : ATL_OK;
}

/* A live restore needs a free id: afterwards, a guest with that id counts as the recovered one. */
static enum atl_code remove_copy(struct site_guest_run *guest_run, struct atl_error *err)
{
    guest_run->has_copy = false;
    return site_guest_run_await(guest_run, &guest_run->target, "DELETE ",
                                SITE_PARAMS({"skiplock", "1"}, {"purge", "1"}), err);
}

enum atl_code site_step_switch(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    Atoll__Recovery__V1__Member *member = guest_run->member;
    const bool is_live = (guest_run->steps & SITE_STEP(SITE_LIVE_RESTORE)) != 0;
    if (is_live && guest_run->has_copy)
        return remove_copy(guest_run, err);
    if (run->verb != SITE_RECOVER) {
        ATL_TRY(check_still_stopped(run, guest_run, err));
        pb_recovery_guest_report_set_data_age(guest_run->report, 0);
    }

    pb_recovery_member_set_is_here(member, run->verb != SITE_RETURN);
    pb_recovery_member_set_is_unsettled(member, true);
    pb_recovery_member_set_needs_rescue(member, member->is_here);
    pb_recovery_member_set_needs_fence(member, run->verb == SITE_RECOVER);
    pb_recovery_member_set_runs(member, member->runs || run->verb == SITE_RECOVER);
    pb_recovery_member_set_restoring(member, is_live ? guest_run->backup : NULL);
    ATL_TRY(site_run_save(run, err));
    pb_recovery_guest_report_set_place(guest_run->report, member->is_here ? "here" : "there");
    return ATL_OK;
}

/* --- the old guest at a site that was lost --- */

static enum atl_code stop_and_hold(struct site_run *run, const struct site_guest *old, struct atl_error *err)
{
    json_object *upid = NULL;
    bool runs = false;
    ATL_TRY(site_guest_set_ha(old, "ignored", err));
    ATL_TRY(site_guest_runs(old, &runs, err));
    if (runs) {
        ATL_TRY(site_guest_call(old, "POST /status/stop",
                                SITE_PARAMS({"skiplock", run->site_is_atoll ? "1" : NULL}), &upid, err));
        ATL_TRY(site_task_wait(old->api, upid, err));
    }
    ATL_TRY(site_guest_wait_idle(old, err));
    ATL_TRY(site_guest_hold(run, old, err));
    ATL_TRY(site_guest_runs(old, &runs, err));
    return runs ? atl_fail(err, ATL_E_CONFLICT, NULL, "it has started again") : ATL_OK;
}

/* A site that was installed anew may have given the id to another guest. A network card tells them apart
 * best. */
static bool is_old_guest(struct site_run *run, const Atoll__Recovery__V1__Member *member,
                         const struct site_guest *old, json_object *settings)
{
    ATL_JSON_AT_EXIT json_object *known = json_tokener_parse(member->settings ?: "");
    const char *name =
        atl_json_trimmed(settings, site_guest_is_vm(old) ? "name" : "hostname", &run->scratch.arena);
    const char *card = atl_json_trimmed(known, "net0", &run->scratch.arena);
    return strcmp(old->type, member->type) == 0 &&
           (name == NULL || member->name == NULL || strcmp(name, member->name) == 0 ||
            atl_text_is(card, atl_json_text(settings, "net0")));
}

enum atl_code site_member_fence(struct site_run *run, Atoll__Recovery__V1__Member *member,
                                json_object *guests, struct atl_error *err)
{
    const struct site_guest old = site_guest_find(&run->there, guests, member->vmid);
    json_object *settings = NULL;
    if (old.node != NULL)
        ATL_TRY(site_guest_call(&old, "GET /config", NULL, &settings, err));
    if (old.node != NULL && is_old_guest(run, member, &old, settings)) {
        ATL_TRY(stop_and_hold(run, &old, err));
        atl_task_log(run->call->task, "the old guest %" PRIu32 " at site '%s' is stopped and locked",
                     member->vmid, run->plan->site);
    } else {
        site_report_note(run, "site '%s' no longer has the old guest %" PRIu32, run->plan->site,
                         member->vmid);
    }
    member->needs_fence = false;
    return site_run_save(run, err);
}

enum atl_code site_step_rescue(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    json_object *settings = NULL;
    if (guest_run->turn == 0 && guest_run->has_copy) {
        pb_recovery_member_set_needs_fence(guest_run->member, true); /* the backup needs it unlocked */
        ATL_TRY(site_run_save(run, err));
        ATL_TRY(site_guest_unlock(run, &guest_run->target, &settings, err));
        return start_backup(run, guest_run, &guest_run->target, true, err);
    }
    if (guest_run->has_copy)
        ATL_TRY(site_guest_hold(run, &guest_run->target, err));
    guest_run->member->needs_fence = guest_run->member->needs_rescue = false;
    return site_run_save(run, err);
}
