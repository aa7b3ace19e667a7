/* The steps for the guest that is left behind. */
#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "recovery/run.h"

constexpr int SHUTDOWN_TIMEOUT_S = 600;

static const char *name_purpose(struct site_run *run, const struct site_guest_run *guest_run,
                                const struct site_guest *guest)
{
    if (run->verb != SITE_RETURN)
        return run->verb == SITE_REHEARSE ? "Rehearsal" : "Move";
    if (guest->api->site == NULL)
        return atl_arena_format(&run->scratch, SITE_RETURN_NOTE, guest_run->member->vmid);
    return "After its return";
}

/* It prunes nothing, and leaves no file out. */
static enum atl_code start_backup(struct site_run *run, struct site_guest_run *guest_run,
                                  const struct site_guest *guest, bool is_rescue, struct atl_error *err)
{
    const char *upid = NULL;
    struct atl_arena *arena = &run->scratch;
    const char *note =
        atl_arena_format(arena, "%s, recovery plan %s",
                         is_rescue ? SITE_RESCUE_NOTE : name_purpose(run, guest_run, guest), run->plan->plan);
    auto options = pb_backup_vzdump_options();
    pb_backup_vzdump_options_set_vmid(&options, site_format_id(arena, guest->vmid));
    pb_backup_vzdump_options_set_storage(&options,
                                         guest->api->site != NULL ? run->site_storage : run->write_storage);
    pb_backup_vzdump_options_set_mode(&options, "snapshot");
    pb_backup_vzdump_options_set_remove(&options, false);
    pb_backup_vzdump_options_set_stdexcludes(&options, false);
    /* This pattern includes each file. It overrides the node's exclude-path and the .pxarexclude files. */
    pb_backup_vzdump_options_add_exclude_path(&options, arena, NULL, atl_arena_strdup(arena, "!*"));
    pb_backup_vzdump_options_set_notes_template(&options, note);
    options.has_protected_ = options.protected_ = is_rescue;

    auto request = pb_backup_vzdump_request();
    pb_backup_vzdump_request_set_node(&request, guest->node);
    request.settings = pb_backup_vzdump_settings_new(arena);
    request.settings->options = &options;
    ATL_TRY(atl_client_start_task(site_guest_client(guest),
                                  ATL_REQUEST(backup_v1_Vzdump_CreateBackup, &request), &upid, err));
    site_guest_run_await(guest_run, guest->api, upid);
    guest_run->backup_task = guest_run->task;
    return ATL_OK;
}

enum atl_code site_step_backup(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    const struct site_guest *source = &guest_run->source;
    if (guest_run->turn == 0)
        return start_backup(run, guest_run, source, false, err);

    const Atoll__Storage__V1__ListContentReply *backups = NULL;
    struct atl_upid task;
    ATL_TRY(atl_upid_from_text(guest_run->backup_task, &task, err));
    ATL_TRY(site_storage_list_backups(source->api, source->node, run->write_storage, source->vmid, &backups,
                                      err));
    const Atoll__Storage__V1__ContentRow *newest = site_plan_choose_backup(
        backups, (struct site_backup_choice){.vmid = source->vmid, .type = source->type});
    const char *name = newest != NULL ? strchr(newest->volid, ':') : NULL;
    char *backup = atl_arena_format(run->call->arena, "%s%s", run->read_storage, name ?: "");
    if (name == NULL || newest->ctime < task.start || atl_text_is(backup, guest_run->backup))
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' does not list its new backup",
                        run->write_storage);
    guest_run->backup = guest_run->report->backup = backup;
    guest_run->backup_time = newest->ctime;
    return ATL_OK;
}

enum atl_code site_run_back_up(struct site_run *run, struct atl_error *err)
{
    struct atl_map guests = {0};
    ATL_TRY(site_api_index_guests(&run->there, &guests, err));
    for (struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        const struct site_guest guest = site_guest_find(&run->there, &guests, guest_run->member->vmid);
        if (guest_run->steps == 0 || guest.node == NULL)
            continue;
        atl_task_log(run->call->task, "guest %" PRIu32 ": backup", guest.vmid);
        ATL_TRY(start_backup(run, guest_run, &guest, false, err));
        ATL_TRY(site_api_wait_task(&run->there, ATL_STEAL(guest_run->task), err));
    }
    return ATL_OK;
}

/* It also covers the guests that an interrupted return has brought home. */
void site_run_back_up_returned(struct site_run *run)
{
    struct atl_map guests = {0};
    struct atl_error error = {0};
    if (site_api_index_guests(&run->there, &guests, &error) != ATL_OK) {
        site_report_note(run, "the guests have no backup since their return, so keep their copies here: %s",
                         error.text);
        return;
    }
    for (struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        const struct site_guest guest = site_guest_find(&run->there, &guests, guest_run->member->vmid);
        if (guest_run->member->is_here || guest_run->member->copy_time == 0 || guest.node == NULL ||
            !site_guard_has_id(guest_run->member, guest.identity, false) || atl_task_stopped(run->call->task))
            continue;
        atl_task_log(run->call->task, "guest %" PRIu32 ": backup at its site", guest_run->member->vmid);
        if (start_backup(run, guest_run, &guest, false, &error) != ATL_OK ||
            site_api_wait_task(&run->there, ATL_STEAL(guest_run->task), &error) != ATL_OK)
            site_report_note(run,
                             "guest %" PRIu32 " has no backup since its return, so keep its copy here: %s",
                             guest_run->member->vmid, error.text);
    }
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
    site_guard_note_stop(guest_run->member, runs, ha_state[0] != '\0' && strcmp(ha_state, "ignored") != 0);
    return site_run_save(run, err);
}

/* A forced stop would lose what the guest has not flushed, so a guest that does not shut down ends the move.
 */
enum atl_code site_step_stop(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    const char *upid = NULL;
    bool runs = false;
    ATL_TRY(site_guest_runs(&guest_run->source, &runs, err));
    if (guest_run->turn > 0)
        return runs ? atl_fail(err, ATL_E_STATE, NULL, "it still runs after its shutdown") : ATL_OK;

    ATL_TRY(remember_source(run, guest_run, runs, err));
    ATL_TRY(site_guest_unlock(run, &guest_run->source, NULL, err));
    ATL_TRY(site_guest_set_ha(&guest_run->source, "ignored", err));
    guest_run->down_since = atl_clock_wall_seconds();
    if (!runs)
        return ATL_OK;
    ATL_TRY(atl_guest_shut_down(SITE_GUEST(&guest_run->source), SHUTDOWN_TIMEOUT_S, &upid, err));
    site_guest_run_await(guest_run, guest_run->source.api, upid);
    return ATL_OK;
}

enum atl_code site_step_lock(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    return site_guest_hold(run, &guest_run->source, err);
}

static enum atl_code check_still_stopped(const struct site_guest_run *guest_run, struct atl_error *err)
{
    const struct site_guest *source = &guest_run->source;
    struct atl_guest_status status;
    const Atoll__Task__V1__ListReply *starts = NULL;
    struct atl_upid backup;
    ATL_TRY(atl_upid_from_text(guest_run->backup_task, &backup, err));
    ATL_TRY(atl_guest_read_status(SITE_GUEST(source), &status, err));
    ATL_TRY(
        site_guest_list_tasks(source, "all", site_guest_is_vm(source) ? "qmstart" : "vzstart", &starts, err));

    struct site_leaver leaver = {.is_stopped = atl_text_is(status.status, "stopped"),
                                 .is_locked = status.lock != NULL && status.lock[0] != '\0',
                                 .last_backup = backup.start};
    for (size_t i = 0; i < starts->n_entry; i++) {
        const Atoll__Task__V1__Summary *start = starts->entry[i];
        if (start->starttime > leaver.last_start &&
            atl_outcome_is_success(atl_outcome_from_text(start->status ?: "")))
            leaver.last_start = start->starttime;
    }
    return site_guard_may_switch(leaver)
               ? ATL_OK
               : atl_fail(err, ATL_E_CONFLICT, NULL, "it was started or unlocked after its last backup");
}

/* A live restore needs a free id: afterwards, a guest with that id counts as the recovered one. */
static enum atl_code remove_copy(struct site_guest_run *guest_run, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(&guest_run->target);
    Atoll__Qemu__V1__DeleteRequest *request =
        ATL_GUEST_REQUEST(qemu_delete_request, client, site_guest_ref(&guest_run->target));
    const char *upid = NULL;
    pb_qemu_delete_request_set_skiplock(request, true);
    pb_qemu_delete_request_set_purge(request, true);
    if (guest_run->target.api->site == NULL) /* another site may not know the parameter */
        pb_qemu_delete_request_set_for_good(request, true);
    guest_run->has_copy = false;
    ATL_TRY(atl_client_start_task(client, ATL_REQUEST(qemu_v1_Qemu_Delete, request), &upid, err));
    site_guest_run_await(guest_run, guest_run->target.api, upid);
    return ATL_OK;
}

enum atl_code site_step_switch(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    Atoll__Recovery__V1__Member *member = guest_run->member;
    const bool is_live = (guest_run->steps & SITE_STEP(SITE_LIVE_RESTORE)) != 0;
    if (is_live && guest_run->has_copy)
        return remove_copy(guest_run, err);
    if (run->verb != SITE_RECOVER) {
        ATL_TRY(check_still_stopped(guest_run, err));
        pb_recovery_guest_report_set_data_age(guest_run->report, 0);
    }

    site_history_forget_copy(run->state, member);
    site_guard_switch(member, (struct site_switch){run->verb, run->options->before, guest_run->backup_time,
                                                   is_live ? guest_run->backup : NULL});
    ATL_TRY(site_run_save(run, err));
    pb_recovery_guest_report_set_place(guest_run->report, member->is_here ? "here" : "there");
    return ATL_OK;
}

/* --- the old guest at a site that was lost --- */

static enum atl_code stop_and_hold(struct site_run *run, const struct site_guest *old, struct atl_error *err)
{
    const char *upid = NULL;
    bool runs = false;
    ATL_TRY(site_guest_set_ha(old, "ignored", err));
    ATL_TRY(site_guest_runs(old, &runs, err));
    if (runs) {
        ATL_TRY(run->site_is_atoll ? atl_guest_stop_locked(SITE_GUEST(old), &upid, err)
                                   : atl_guest_act(SITE_GUEST(old), ATL_GUEST_STOP, &upid, err));
        ATL_TRY(site_api_wait_task(old->api, upid, err));
    }
    ATL_TRY(site_guest_wait_idle(old, err));
    ATL_TRY(site_guest_hold(run, old, err));
    ATL_TRY(site_guest_runs(old, &runs, err));
    return runs ? atl_fail(err, ATL_E_CONFLICT, NULL, "it has started again") : ATL_OK;
}

/* A site that was installed anew may have given the id to another guest. Without identities, a network card
 * tells them apart best. */
static bool is_old_guest(struct site_run *run, const Atoll__Recovery__V1__Member *member,
                         const struct site_guest *old, const struct atl_guest_config *config)
{
    const enum atl_guest_match match = site_member_match(member, old->identity, false);
    if (match != ATL_GUEST_UNSURE || strcmp(old->type, member->type) != 0)
        return match == ATL_GUEST_SAME;
    if (config->name == NULL || config->name[0] == '\0' || member->name == NULL ||
        strcmp(config->name, member->name) == 0)
        return true;
    const struct site_devices known = site_devices_from_text(member->type, member->settings, &run->scratch);
    const struct site_device *card = ATL_FIND(known.items, known.count, key, "net0");
    const struct site_guest_settings settings = site_guest_settings_from_reply(config->reply, &run->scratch);
    const char *present = site_guest_setting(&settings.all, "net0");
    return card != NULL && present != NULL &&
           atl_setting_same(site_guest_table(old->type), "net0", card->value, present);
}

enum atl_code site_member_find_old(struct site_run *run, const Atoll__Recovery__V1__Member *member,
                                   const struct atl_map *guests, struct site_guest *ret_old,
                                   struct atl_error *err)
{
    struct site_guest old = site_guest_find(&run->there, guests, member->vmid);
    struct atl_guest_config config = {0};
    if (old.node != NULL)
        ATL_TRY(atl_guest_read_config(SITE_GUEST(&old), &config, err));
    if (old.node != NULL && !is_old_guest(run, member, &old, &config))
        old.node = NULL;
    *ret_old = old;
    return ATL_OK;
}

enum atl_code site_member_fence(struct site_run *run, Atoll__Recovery__V1__Member *member,
                                const struct atl_map *guests, struct atl_error *err)
{
    struct site_guest old;
    ATL_TRY(site_member_find_old(run, member, guests, &old, err));
    if (old.node != NULL) {
        ATL_TRY(stop_and_hold(run, &old, err));
        atl_task_log(run->call->task, "the old guest %" PRIu32 " at site '%s' is stopped and locked",
                     member->vmid, run->plan->site);
    } else {
        site_report_note(run, "site '%s' no longer has the old guest %" PRIu32, run->plan->site,
                         member->vmid);
    }
    member->needs_fence = false;
    return ATL_OK;
}

enum atl_code site_step_rescue(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    if (guest_run->turn == 0 && guest_run->has_copy) {
        site_guard_note_rescue(guest_run->member, false);
        ATL_TRY(site_run_save(run, err));
        ATL_TRY(site_guest_unlock(run, &guest_run->target, NULL, err));
        return start_backup(run, guest_run, &guest_run->target, true, err);
    }
    if (guest_run->has_copy)
        ATL_TRY(site_guest_hold(run, &guest_run->target, err));
    site_guard_note_rescue(guest_run->member, true);
    return site_run_save(run, err);
}
