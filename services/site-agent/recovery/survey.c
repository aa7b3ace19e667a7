/* Finds what each guest needs for a run. A check is this survey without the run. */
#include <stdckdint.h>
#include <stdlib.h>

#include "atoll/backup/v1/config.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/storage/storage_types.h"
#include "recovery/run.h"

struct survey {
    struct site_run *run;
    const struct site_api *from, *to; /* from is NULL if the guests come from their backups */
    struct atl_map source_guests, target_guests;
    struct site_hosts hosts; /* of the target, which can read the backups */
    const Atoll__Storage__V1__ListContentReply *backups;
    uint32_t next_temporary_id;
    bool has_failed_list; /* a dead backup server delays the survey only once */
};

static int by_start_order(const void *one, const void *other)
{
    const struct site_guest_run *left = one;
    const struct site_guest_run *right = other;
    return ATL_COMPARE(left->rank, right->rank) ?: ATL_COMPARE(left->member->vmid, right->member->vmid);
}

void site_run_list_guest_runs(struct site_run *run)
{
    struct atl_arena *arena = run->call->arena;
    run->count = run->report->n_guests = run->state->n_members;
    run->guest_runs = atl_arena_array(arena, struct site_guest_run, run->count + 1);
    for (size_t i = 0; i < run->count; i++) {
        Atoll__Recovery__V1__Member *member = run->state->members[i];
        const Atoll__Recovery__V1__GroupSlot *slot = site_plan_group(run->plan, member);
        auto report = pb_recovery_guest_report_new(arena);
        const bool is_asked = run->only_guests == NULL ||
                              site_list_has(run->only_guests, site_format_id(&run->scratch, member->vmid));
        run->guest_runs[i] = (struct site_guest_run){
            .member = member,
            .report = report,
            .group = slot != NULL ? slot->value : NULL,
            .rank = slot != NULL ? (int)slot->index : SITE_LAST_GROUP,
            .steps = is_asked ? site_plan_steps(run->verb, member, run->options->live) : 0,
            .down_since = run->report->head->started};

        report->name = member->name;
        report->type = member->type;
        pb_recovery_guest_report_set_vmid(report, member->vmid);
        pb_recovery_guest_report_set_local_vmid(report, member->vmid + run->plan->settings->id_offset);
        if (slot != NULL)
            pb_recovery_guest_report_set_group(report, slot->index);
        pb_recovery_guest_report_set_place(report, member->is_here ? "here" : "there");
        pb_recovery_guest_report_set_state(report, run->guest_runs[i].steps != 0 ? "waiting" : "skipped");
    }

    qsort(run->guest_runs, run->count, sizeof *run->guest_runs, by_start_order);
    run->report->guests = atl_arena_array(arena, Atoll__Recovery__V1__GuestReport *, run->count + 1);
    for (size_t i = 0; i < run->count; i++)
        run->report->guests[i] = run->guest_runs[i].report;
}

bool site_guest_run_overwrites(const struct site_guest_run *guest_run)
{
    return guest_run->has_copy &&
           (guest_run->steps & (SITE_STEP(SITE_RESTORE) | SITE_STEP(SITE_LIVE_RESTORE))) != 0;
}

enum atl_code site_guest_run_read_backup(const struct site_guest_run *guest_run, const char *node,
                                         struct site_guest_settings *ret_settings, const char **ret_file,
                                         struct atl_error *err)
{
    const struct site_api *api = guest_run->target.api;
    auto request = pb_backup_extract_config_request();
    const Atoll__Backup__V1__ExtractConfigReply *file = NULL;
    pb_backup_extract_config_request_set_node(&request, node);
    pb_backup_extract_config_request_set_volume(&request, guest_run->backup);
    if (ATL_CALL(site_client(api), backup_v1_BackupConfigs_ExtractConfig, &request, &file, err) != ATL_OK ||
        site_guest_settings_from_file(guest_run->member->type, file->value ?: "", api->scratch, ret_settings,
                                      err) != ATL_OK)
        return atl_fail_from(err, err, "cannot read %s: %s", guest_run->backup, err->text);
    if (ret_file != NULL)
        *ret_file = file->value ?: "";
    return ATL_OK;
}

static const Atoll__Storage__V1__ContentRow *find_backup(const struct survey *survey,
                                                         const struct site_guest_run *guest_run,
                                                         int64_t before)
{
    return site_guard_find_backup(survey->backups, guest_run->member, survey->run->plan->settings->id_offset,
                                  before, &survey->run->scratch);
}

static void skip_guest(struct site_guest_run *guest_run)
{
    guest_run->steps = 0;
    pb_recovery_guest_report_set_state(guest_run->report, "skipped");
}

/* Skips a guest that has moved here without the plan, or that did not exist at the time of the recovery. */
static void skip_if_needless(const struct survey *survey, struct site_guest_run *guest_run)
{
    struct site_run *run = survey->run;
    const Atoll__Recovery__V1__Member *member = guest_run->member;
    const int64_t before = run->options->before;
    if (before != 0 && site_history_came_after(run->state, member, before) &&
        find_backup(survey, guest_run, before) == NULL) {
        site_report_note(run, "guest %" PRIu32 " came after that time, and is left out", member->vmid);
        skip_guest(guest_run);
    }
    for (size_t i = 0; run->verb != SITE_REHEARSE && i < survey->target_guests.count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = survey->target_guests.items[i].value;
        if (row->vmid == guest_run->target.vmid || !atl_text_is(row->status, "running") ||
            site_member_match(member, row->identity, false) != ATL_GUEST_SAME)
            continue;
        site_report_difference(run,
                               "guest %" PRIu32 " already runs here as guest %" PRIu32 ", and is left out",
                               member->vmid, row->vmid);
        skip_guest(guest_run);
    }
}

static enum atl_code choose_backup(struct survey *survey, struct site_guest_run *guest_run,
                                   struct site_guest_settings *ret_settings, struct atl_error *err)
{
    struct site_run *run = survey->run;
    Atoll__Recovery__V1__Member *member = guest_run->member;
    const struct site_backup_choice any = {.vmid = member->vmid,
                                           .type = member->type[0] != '\0' ? member->type : NULL,
                                           .before = run->options->before};
    const Atoll__Storage__V1__ContentRow *backup = find_backup(survey, guest_run, any.before);
    if (backup == NULL && site_plan_choose_backup(survey->backups, any) != NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        "the backups with its id on storage '%s' are of another guest", run->read_storage);
    if (backup == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "storage '%s' has no usable backup of it%s",
                        run->read_storage, run->options->has_before ? " before that time" : "");
    const Atoll__Storage__V1__ContentRow *older = find_backup(survey, guest_run, backup->ctime);
    if (older != NULL && run->verb == SITE_RECOVER)
        guest_run->remedy = atl_arena_format(run->call->arena,
                                             "; if the backup is damaged, before=%" PRId64
                                             " takes the one before, which loses %" PRId64 " more minutes",
                                             backup->ctime, (backup->ctime - older->ctime + 59) / 60);
    pb_recovery_member_set_type(member, atl_text_is(backup->subtype, "lxc") ? "lxc" : "qemu");
    guest_run->report->type = member->type;
    guest_run->steps = site_plan_steps(run->verb, member, run->options->live);
    guest_run->backup = guest_run->report->backup = atl_arena_strdup(run->call->arena, backup->volid);
    guest_run->backup_time = backup->ctime;

    if (guest_run->target.node != NULL &&
        site_member_match(member, backup->identity, false) == ATL_GUEST_UNSURE)
        site_report_note(run, "without an identity, the plan cannot be sure that %s is of guest %" PRIu32,
                         backup->volid, member->vmid);
    const int64_t age = run->report->head->started - backup->ctime;
    pb_recovery_guest_report_set_data_age(guest_run->report, age > 0 ? age : 0);
    if (age > run->report->goal)
        site_report_note(run,
                         "the data of guest %" PRIu32 " is %" PRId64 " minutes old, and the goal is %" PRId64,
                         member->vmid, age / 60, run->report->goal / 60);
    return site_guest_run_read_backup(guest_run, survey->hosts.items[0].node, ret_settings, NULL, err);
}

/*
 * A backup server that misses the short deadline of its status counts as inactive for a while. That happens
 * under load, so a list of backups decides.
 */
static bool reaches_backups(struct survey *survey, const struct site_api *api, const char *node,
                            const Atoll__Storage__V1__ListOnNodeReply *storages, const char *name)
{
    const Atoll__Storage__V1__OnNodeRow *storage = SITE_FIND_ROW(storages, storage, name);
    if (site_storage_accepts(storage, "backup"))
        return true;
    if (survey->has_failed_list || storage == NULL ||
        atl_storage_type_of(storage->type ?: "")->kind != ATL_STORAGE_BACKUP_SERVER)
        return false;
    survey->has_failed_list = site_storage_list_backups(api, node, name, 0, NULL, NULL) != ATL_OK;
    return !survey->has_failed_list;
}

static enum atl_code check_same_guest(const struct site_guest_run *guest_run, const struct site_guest *guest,
                                      struct atl_error *err)
{
    if (site_guard_has_id(guest_run->member, guest->identity, guest->api->site == NULL))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "the id %" PRIu32 " %s belongs to another guest now%s",
                    guest->vmid, guest->api->site == NULL ? "here" : "at the site",
                    guest->api->site == NULL ? "; return the others with --guests" : "");
}

static enum atl_code read_source(struct survey *survey, struct site_guest_run *guest_run,
                                 struct site_guest_settings *ret_settings, struct atl_error *err)
{
    guest_run->source =
        site_guest_find(survey->from, &survey->source_guests,
                        survey->from->site != NULL ? guest_run->member->vmid : guest_run->report->local_vmid);
    ATL_TRY(check_same_guest(guest_run, &guest_run->source, err));
    ATL_TRY(site_guest_wait_idle(&guest_run->source, err));
    ATL_TRY(site_guest_read_settings(&guest_run->source, true, ret_settings, err));
    if (strcmp(guest_run->source.type, guest_run->member->type) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "it is a template, a locked copy or another guest");

    auto request = pb_storage_list_on_node_request();
    const Atoll__Storage__V1__ListOnNodeReply *storages = NULL;
    pb_storage_list_on_node_request_set_node(&request, guest_run->source.node);
    pb_storage_list_on_node_request_set_content(&request, "backup");
    ATL_TRY(ATL_CALL(site_client(survey->from), storage_v1_Storage_ListOnNode, &request, &storages, err));
    if (!reaches_backups(survey, survey->from, guest_run->source.node, storages, survey->run->write_storage))
        return atl_fail(err, ATL_E_STATE, NULL, "its node %s has no active storage '%s' for backups%s",
                        guest_run->source.node, survey->run->write_storage,
                        survey->run->verb == SITE_MOVE ? "; check the plan's source-storage" : "");
    return ATL_OK;
}

static enum atl_code fail_for_volume(const struct site_device *device, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL, "%s is not part of its backups, so the move would lose it",
                    device->key);
}

/* On the way here, the member keeps its devices, so that they find their places on the way back. */
static enum atl_code read_devices(const struct survey *survey, struct site_guest_run *guest_run,
                                  const struct site_guest_settings *settings, struct atl_error *err)
{
    struct site_run *run = survey->run;
    struct atl_arena *arena = run->call->arena;
    Atoll__Recovery__V1__Member *member = guest_run->member;
    struct site_devices all = site_devices_read(member->type, &settings->all, arena);
    if (survey->from == NULL) /* the settings are those of a backup */
        site_devices_mark_unsaved(&all, arena);
    for (size_t i = 0; i < all.count; i++) {
        const struct site_device *device = &all.items[i];
        const bool may_come_back = run->verb == SITE_RETURN && atl_text_begins(device->key, "mp");
        if (device->is_left_out && survey->from != NULL && !may_come_back)
            return fail_for_volume(device, err);
        if (device->is_left_out && !may_come_back && run->preview != NULL)
            atl_preview_add_removed(
                run->preview,
                (struct atl_preview_item){.code = "site-volume", .vmid = member->vmid, .name = device->key});
        else if (device->is_left_out && !may_come_back)
            site_report_difference(run, "%s of guest %" PRIu32 " is not part of its backups", device->key,
                                   member->vmid);
        if (atl_text_begins(device->key, "unused"))
            continue;
        ATL_PUSH(arena, &guest_run->devices, *device);
    }
    ATL_TRY(site_devices_check(member->type, &guest_run->devices, &run->scratch, err));

    if (!member->is_unsettled) {
        pb_recovery_member_set_onboot(member, settings->onboot);
        pb_recovery_member_set_protection(member, settings->protection);
    }
    if (run->verb != SITE_RETURN) {
        member->settings = site_devices_to_text(&guest_run->devices, arena);
        return ATL_OK;
    }
    const struct site_devices originals = site_devices_from_text(member->type, member->settings, arena);
    guest_run->mapping.originals = atl_arena_copy(arena, &originals, sizeof originals);
    return ATL_OK;
}

/* Returns ATL_OK if the run may take the guest that has the id at its target. lost: its unsaved disk. */
static enum atl_code follow_verdict(struct site_run *run, struct site_guest_run *guest_run,
                                    enum site_verdict verdict, const char *lost, struct atl_error *err)
{
    const uint32_t vmid = guest_run->target.vmid;
    guest_run->steps = site_guard_limit_steps(guest_run->steps, verdict);
    switch (verdict) {
    case SITE_HAS_ONLY_DISK:
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "the old guest's %s is in no backup, so its only copy would be overwritten; attach the new "
            "disk under another name, or detach the old one",
            lost);
    case SITE_HAS_SNAPSHOTS:
        return atl_fail(
            err, ATL_E_STATE, "delete-snapshots",
            "the old guest at the target would lose its snapshots; allow that with delete-snapshots");
    case SITE_IS_STRANGER:
        return atl_fail(err, ATL_E_EXISTS, NULL, "another guest has the id %" PRIu32 " at the target; %s",
                        vmid, run->verb == SITE_RETURN ? "move or delete it" : "give the plan an id-offset");
    case SITE_IS_OTHERS_COPY:
        return atl_fail(
            err, ATL_E_EXISTS, NULL,
            "the copy %" PRIu32 " at the target is of another guest; keep it elsewhere, or delete it", vmid);
    case SITE_IS_ONLY_COPY:
        return atl_fail(err, ATL_E_EXISTS, NULL,
                        "the copy %" PRIu32
                        " has newer data than any backup here; keep it elsewhere, or delete it",
                        vmid);
    case SITE_IS_NEWER:
        site_report_note(
            run, "the copy %" PRIu32 " has newer data than any backup here, so a recovery starts it as it is",
            vmid);
        guest_run->backup_time = guest_run->member->copy_time;
        guest_run->report->data_age = run->report->head->started - guest_run->backup_time;
        guest_run->report->backup = NULL;
        break;
    case SITE_MAY_BE_COPY:
        site_report_note(run,
                         "the plan cannot be sure that the guest %" PRIu32
                         ", which it overwrites, is a copy of guest %" PRIu32,
                         vmid, guest_run->member->vmid);
        break;
    case SITE_IS_COPY:
    case SITE_VERDICTS:
        break;
    }
    guest_run->has_copy = true;
    return ATL_OK;
}

/* No backup holds snapshots, and a restore deletes those of the guest that it overwrites. */
static enum atl_code list_snapshots(const struct site_guest *guest, struct atl_list *names,
                                    struct atl_error *err)
{
    struct atl_arena *arena = guest->api->call->arena;
    const Atoll__Guest__V1__ListSnapshotsReply *list = NULL;
    ATL_TRY(atl_guest_list_snapshots(SITE_GUEST(guest), &list, err));
    for (size_t i = 0; i < list->n_data; i++)
        if (!atl_text_is(list->data[i]->name, "current"))
            atl_list_add(names, atl_arena_strdup(arena, list->data[i]->name ?: ""), arena);
    return ATL_OK;
}

static enum atl_code check_target_id(const struct survey *survey, struct site_guest_run *guest_run,
                                     struct atl_error *err)
{
    struct site_run *run = survey->run;
    const struct site_guest *target = &guest_run->target;
    struct site_guest_settings settings = {0};
    if (target->node == NULL)
        return ATL_OK;
    ATL_TRY(site_guest_read_settings(target, false, &settings, err));
    ATL_TRY(list_snapshots(target, &guest_run->lost_snapshots, err));

    /* A restore leaves a container's volume with backup=0 as an unused one. */
    const struct site_devices old = site_devices_read(target->type, &settings.all, run->call->arena);
    const char *lost = site_guest_is_vm(target)
                           ? site_devices_find_lost(&old, &guest_run->devices)
                           : site_devices_find_stayed(&old, guest_run->mapping.originals, run->call->arena);
    const Atoll__Storage__V1__ContentRow *newest =
        survey->from == NULL ? find_backup(survey, guest_run, 0) : NULL;
    const struct site_occupant occupant = {.type = target->type,
                                           .identity = target->identity,
                                           .has_tag = site_list_has(settings.tags, run->standby_tag),
                                           .is_here = run->verb != SITE_RETURN,
                                           .comes_from_backup = survey->from == NULL,
                                           .newest_backup = newest != NULL ? newest->ctime : 0,
                                           .before = run->options->before,
                                           .has_unsaved_disk = lost != NULL,
                                           .has_snapshots = guest_run->lost_snapshots.count > 0,
                                           .may_lose_snapshots = run->may_delete_snapshots};
    ATL_TRY(follow_verdict(run, guest_run, site_guard_judge(guest_run->member, &occupant), lost, err));
    if (run->verb == SITE_RETURN)
        guest_run->old_mounts = site_devices_list_old_mounts(&old, guest_run->mapping.originals,
                                                             &guest_run->devices, run->call->arena);
    return ATL_OK;
}

/* A mount point without a backup may stay here only if the old guest has its own volume for it. */
static enum atl_code check_mounts(struct site_run *run, const struct site_guest_run *guest_run,
                                  struct atl_error *err)
{
    const struct site_devices *mounts = &guest_run->old_mounts;
    for (size_t i = 0; i < guest_run->devices.count; i++) {
        const struct site_device *device = &guest_run->devices.items[i];
        if (ATL_FIND(mounts->items, mounts->count, key, device->key) != NULL)
            site_report_note(run, "guest %" PRIu32 " gets the old volume of %s back; the files from here %s",
                             guest_run->member->vmid, device->key,
                             device->is_left_out ? "stay in its locked copy" : "arrive as an unused volume");
        else if (device->is_left_out)
            return fail_for_volume(device, err);
    }
    return ATL_OK;
}

static enum atl_code report_snapshots(const struct survey *survey, const struct site_guest_run *guest_run,
                                      struct atl_error *err)
{
    struct atl_list own = {0};
    if (survey->from != NULL)
        ATL_TRY(list_snapshots(&guest_run->source, &own, err));
    if (own.count > 0)
        site_report_note(survey->run,
                         "the snapshots of guest %" PRIu32 " stay behind, and a move back has to delete them",
                         guest_run->member->vmid);
    if (site_guest_run_overwrites(guest_run) && guest_run->lost_snapshots.count > 0 &&
        survey->run->preview == NULL)
        site_report_note(survey->run, "a restore deletes the snapshots of the old guest %" PRIu32,
                         guest_run->target.vmid);
    return ATL_OK;
}

/* A copy stays on its node. */
static enum atl_code choose_node(struct survey *survey, struct site_guest_run *guest_run,
                                 struct atl_error *err)
{
    const char *obstacle = NULL;
    site_hosts_sort(&survey->hosts);
    for (struct site_host *host = survey->hosts.items; host < survey->hosts.items + survey->hosts.count;
         host++) {
        if (guest_run->has_copy && strcmp(host->node, guest_run->target.node) != 0)
            continue;
        const char *found = site_host_find_obstacle(host, guest_run->member->type, &guest_run->devices,
                                                    &guest_run->mapping, &survey->run->scratch);
        obstacle = obstacle ?: found;
        if (found != NULL)
            continue;

        guest_run->target.node = host->node;
        guest_run->target.type = guest_run->member->type;
        if (survey->run->verb == SITE_REHEARSE) /* closed bridges do not span nodes */
            survey->hosts = (struct site_hosts){.items = host, .count = 1};
        if (!ckd_sub(&host->free_memory, host->free_memory, guest_run->member->memory) &&
            host->free_memory >= 0)
            return ATL_OK;
        if (survey->run->verb == SITE_REHEARSE)
            return atl_fail(err, ATL_E_LIMIT, NULL, "node %s lacks the memory for its copy", host->node);
        site_report_note(survey->run, "node %s has less free memory than its guests may use", host->node);
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_STATE, NULL, "%s",
                    obstacle ?: "the node with its copy is offline, or cannot read the backups");
}

/* Runs the checks of a start on the settings in the backup. The survey has checked the disks and networks. */
static enum atl_code check_start(const struct site_guest_run *guest_run, struct atl_error *err)
{
    struct site_guest_settings settings = {0};
    const char *text = NULL;
    const Atoll__Start__V1__Verdict *verdict = NULL;
    ATL_TRY(site_guest_run_read_backup(guest_run, guest_run->target.node, &settings, &text, err));
    ATL_TRY(site_guest_check_start(&guest_run->target, text, &guest_run->devices, &verdict, err));
    return verdict->n_faults > 0
               ? atl_fail(err, ATL_E_STATE, NULL, "it could not start: %s", verdict->faults[0])
               : ATL_OK;
}

static const char *find_pool(const struct survey *survey, const struct atl_map *guests, uint32_t vmid)
{
    const Atoll__Cluster__V1__ResourcesRow *row =
        atl_map_get(guests, site_format_id(&survey->run->scratch, vmid));
    return row != NULL && row->pool != NULL && row->pool[0] != '\0'
               ? atl_arena_strdup(survey->run->call->arena, row->pool)
               : NULL;
}

static void find_pools(const struct survey *survey, struct site_guest_run *guest_run)
{
    const struct site_run *run = survey->run;
    const bool is_back = run->verb == SITE_RETURN;
    const char *pool = is_back ? find_pool(survey, &survey->source_guests, guest_run->report->local_vmid)
                               : guest_run->member->pool;
    guest_run->pool = site_pool_map(run->plan->settings->pool_map, pool, is_back, run->call->arena);
    guest_run->target_pool = find_pool(survey, &survey->target_guests, guest_run->target.vmid);
    guest_run->is_new = guest_run->target.node == NULL;
}

/* A guest that was created here is no member, although it has the pool or the tag of the plan. */
static void report_stragglers(const struct survey *survey)
{
    struct site_run *run = survey->run;
    const struct site_members guests = site_members_read(&survey->source_guests, &run->scratch);
    for (size_t i = 0; i < guests.count; i++) {
        Atoll__Recovery__V1__Member guest = *guests.items[i];
        const uint32_t vmid = guest.vmid;
        if (site_run_find_member(run, vmid - run->plan->settings->id_offset) != NULL)
            continue;
        guest.vmid = 0;
        pb_recovery_member_set_pool(
            &guest, site_pool_map(run->plan->settings->pool_map, guest.pool, true, &run->scratch));
        if (site_plan_selects(run->plan, &guest))
            site_report_note(run, "guest %" PRIu32 " did not come with the plan, so it stays here", vmid);
    }
}

static void report_kept_data(struct site_run *run, const struct site_guest_run *guest_run)
{
    if (run->verb == SITE_RECOVER && run->options->before != 0 && guest_run->member->is_here)
        site_report_note(
            run,
            "guest %" PRIu32
            " is here already and keeps its data; to go back in time, restore a backup over guest %" PRIu32,
            guest_run->member->vmid, guest_run->report->local_vmid);
}

static enum atl_code survey_guest(struct survey *survey, struct site_guest_run *guest_run,
                                  struct atl_error *err)
{
    struct site_run *run = survey->run;
    const bool has_arrived = run->verb != SITE_REHEARSE && (guest_run->steps & SITE_STEP(SITE_SWITCH)) == 0;
    guest_run->mapping = (struct site_mapping){.storages = run->plan->settings->storage_map,
                                               .bridges = run->plan->settings->bridge_map};
    if (run->verb == SITE_REHEARSE) {
        while (atl_map_get(&survey->target_guests,
                           site_format_id(&run->scratch, survey->next_temporary_id)) != NULL)
            survey->next_temporary_id++;
        guest_run->report->local_vmid = survey->next_temporary_id++;
    }
    guest_run->target =
        site_guest_find(survey->to, &survey->target_guests,
                        run->verb == SITE_RETURN ? guest_run->member->vmid : guest_run->report->local_vmid);
    find_pools(survey, guest_run);
    if (!has_arrived && survey->from == NULL)
        skip_if_needless(survey, guest_run);
    if (guest_run->steps == 0)
        return ATL_OK;
    if (has_arrived && (guest_run->target.node != NULL || guest_run->member->restoring == NULL)) {
        guest_run->has_copy = true;
        return guest_run->member->restoring == NULL ? check_same_guest(guest_run, &guest_run->target, err)
                                                    : ATL_OK;
    }

    struct site_guest_settings settings = {0};
    guest_run->backup = has_arrived ? guest_run->member->restoring : NULL;
    if (has_arrived)
        ATL_TRY(site_guest_run_read_backup(guest_run, survey->hosts.items[0].node, &settings, NULL, err));
    else
        ATL_TRY((survey->from != NULL ? read_source : choose_backup)(survey, guest_run, &settings, err));
    ATL_TRY(read_devices(survey, guest_run, &settings, err));
    ATL_TRY(check_target_id(survey, guest_run, err));
    if (run->verb == SITE_RETURN)
        ATL_TRY(check_mounts(run, guest_run, err));
    ATL_TRY(report_snapshots(survey, guest_run, err));
    ATL_TRY(choose_node(survey, guest_run, err));
    return run->verb == SITE_CHECK && !run->skips_start_checks ? check_start(guest_run, err) : ATL_OK;
}

/* A restore that an interrupted run has left behind may still create or remove its guest. */
static enum atl_code index_target(struct survey *survey, struct atl_error *err)
{
    const struct site_run *run = survey->run;
    ATL_TRY(site_api_index_guests(survey->to, &survey->target_guests, err));
    if (run->verb == SITE_CHECK || run->verb == SITE_REHEARSE)
        return ATL_OK;
    for (const struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        const struct site_guest guest = site_guest_find(
            survey->to, &survey->target_guests,
            run->verb == SITE_RETURN ? guest_run->member->vmid : guest_run->report->local_vmid);
        if (guest_run->steps != 0 && guest_run->member->restoring == NULL)
            ATL_TRY(site_guest_wait_idle(&guest, err));
    }
    return site_api_index_guests(survey->to, &survey->target_guests, err);
}

static enum atl_code read_sites(struct survey *survey, struct atl_error *err)
{
    struct site_run *run = survey->run;
    struct site_hosts all = {0};
    ATL_TRY(index_target(survey, err));
    ATL_TRY(site_api_list_hosts(survey->to, &all, err));
    for (size_t i = 0; i < all.count; i++) {
        if (run->verb == SITE_REHEARSE)
            all.items[i].bridges = NULL;
        if (reaches_backups(survey, survey->to, all.items[i].node, all.items[i].storages, run->read_storage))
            ATL_PUSH(&run->scratch, &survey->hosts, all.items[i]);
    }
    if (survey->hosts.count == 0) {
        (void)atl_fail(err, ATL_E_STATE, NULL,
                       "no node of the target has an active storage '%s' with backups", run->read_storage);
        return ATL_E_STATE;
    }

    if (survey->from != NULL)
        return site_api_index_guests(survey->from, &survey->source_guests, err);

    struct atl_error stale = {0};
    if (site_sync_refresh(run, &all, &stale) != ATL_OK)
        site_report_note(run, "storage '%s' may not list the newest backups: %s", run->read_storage,
                         stale.text);
    return site_storage_list_backups(survey->to, survey->hosts.items[0].node, run->read_storage, 0,
                                     &survey->backups, err);
}

static void refuse_guests_of(struct site_run *run, const struct site_run *other)
{
    const char *cause =
        atl_arena_format(run->call->arena, "plan '%s' has already brought it here", other->plan->plan);
    for (struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        const Atoll__Recovery__V1__Member *twin = site_run_find_member(other, guest_run->member->vmid);
        if (twin != NULL && twin->is_here && !guest_run->member->is_here && guest_run->steps != 0)
            site_guest_run_fail(run, guest_run, cause);
    }
}

/* Several plans may have the same guest, but it must not run here twice. */
static enum atl_code check_other_plans(struct site_run *run, struct atl_error *err)
{
    struct site_file plans;
    if ((run->call->task == NULL && run->preview == NULL) || run->verb == SITE_REHEARSE)
        return ATL_OK;
    ATL_TRY(site_file_read(run->call, &site_plan_collection, &plans, err));
    for (size_t i = 0; i < plans.objects.count; i++) {
        SITE_RUN_AT_EXIT struct site_run other = {0};
        const Atoll__Recovery__V1__Plan *plan = (const void *)plans.objects.items[i].message;
        if (!site_plan_collection.is_usable(&plans.objects.items[i]) ||
            strcmp(plan->plan, run->plan->plan) == 0 || strcmp(plan->site, run->plan->site) != 0)
            continue;
        ATL_TRY(site_run_open(&other, run->call, plan->plan, err));
        refuse_guests_of(run, &other);
    }
    return ATL_OK;
}

enum atl_code site_run_survey(struct site_run *run, struct atl_error *err)
{
    struct survey survey = {.run = run, .to = run->verb == SITE_RETURN ? &run->there : &run->here};
    survey.next_temporary_id =
        SITE_FIRST_REHEARSAL_ID + atl_fnv32_text(ATL_FNV32_INIT, run->plan->plan) % 190 * SITE_MEMBERS_MAX;
    if (run->verb == SITE_MOVE || run->verb == SITE_RETURN)
        survey.from = run->verb == SITE_MOVE ? &run->there : &run->here;
    ATL_TRY(read_sites(&survey, err));
    ATL_TRY(check_other_plans(run, err));
    if (run->verb == SITE_RETURN)
        report_stragglers(&survey);

    for (size_t i = 0; i < run->count; i++) {
        struct site_guest_run *guest_run = &run->guest_runs[i];
        struct atl_error error = {0};
        if (run->call->task != NULL && atl_task_stopped(run->call->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        if (run->call->task != NULL)
            atl_task_progress(run->call->task, run->verb == SITE_CHECK ? (double)i / (double)run->count : 0,
                              "checking guest %" PRIu32, guest_run->member->vmid);
        report_kept_data(run, guest_run);
        if (guest_run->steps != 0 && survey_guest(&survey, guest_run, &error) != ATL_OK)
            site_guest_run_fail(run, guest_run, error.text);
        pb_recovery_guest_report_set_node(guest_run->report, guest_run->target.node);
    }
    return ATL_OK;
}
