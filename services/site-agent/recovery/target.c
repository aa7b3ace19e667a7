/* The steps for the guest that arrives. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/array.h"
#include "pure/temporary.h"
#include "pure/text.h"
#include "recovery/run.h"

struct param_list {
    struct atl_param *items;
    size_t count;
    size_t capacity;
};

static void append_params(struct param_list *list, const struct atl_param *params, struct atl_arena *arena)
{
    for (; params->name != NULL; params++)
        ATL_PUSH(arena, list, *params);
}

/* Returns the setting that replaces the one in the backup, or NULL. The target lacks the CD images. */
static const char *adapt_device(struct site_run *run, const struct site_guest_run *guest_run,
                                const struct site_device *device)
{
    struct atl_arena *arena = &run->scratch.arena;
    if (device->kind != SITE_NETWORK)
        return device->kind == SITE_DISC ? "none,media=cdrom" : NULL;
    if (run->verb == SITE_REHEARSE)
        return site_rehearsal_network(run, device);
    return device->place[0] != '\0'
               ? site_property_set(device->value, "bridge",
                                   site_mapping_apply(&guest_run->mapping, device, arena), arena)
               : NULL;
}

/* Until its release, the guest has the tag of a copy, and does not start with its node. */
static enum atl_code start_restore(struct site_run *run, struct site_guest_run *guest_run,
                                   const struct atl_param *more, struct atl_error *err)
{
    struct atl_arena *arena = &run->scratch.arena;
    json_object *settings = NULL;
    ATL_TRY(site_guest_run_read_backup(guest_run, guest_run->target.node, &settings, NULL, err));
    const struct site_devices devices = site_devices_read(guest_run->target.type, settings, arena);
    const bool is_vm = site_guest_is_vm(&guest_run->target);
    const char *tags = run->verb == SITE_REHEARSE
                           ? site_rehearsal_tag(run)
                           : site_tags_change(atl_json_text(settings, "tags"), run->standby_tag, true, arena);

    struct param_list params = {0};
    append_params(
        &params,
        SITE_PARAMS({is_vm ? "archive" : "ostemplate", guest_run->backup}, {"restore", is_vm ? NULL : "1"},
                    {"tags", tags}, {"onboot", "0"}, {"protection", "0"},
                    {"storage-map", site_mapping_pairs(&guest_run->mapping, &devices, SITE_DISK, arena)}),
        arena);
    append_params(&params, more, arena);
    for (size_t i = 0; i < devices.count; i++)
        ATL_PUSH(arena, &params,
                 (struct atl_param){devices.items[i].key, adapt_device(run, guest_run, &devices.items[i])});
    ATL_PUSH(arena, &params, (struct atl_param){0});
    return site_guest_run_await(guest_run, &guest_run->target, "CREATE", params.items, err);
}

enum atl_code site_step_restore(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    if (run->verb == SITE_REHEARSE) {
        const char *mark = atl_arena_format(&run->scratch.arena, ATL_REHEARSAL_MARK, guest_run->target.vmid);
        return guest_run->turn == 0 ? start_restore(run, guest_run, SITE_PARAMS({"description", mark}), err)
                                    : ATL_OK;
    }
    if (guest_run->turn == 0) {
        const char *over_copy = guest_run->has_copy ? "1" : NULL;
        return start_restore(
            run, guest_run,
            SITE_PARAMS({"force", over_copy}, {"in-place", over_copy},
                        {"in-place-base", site_guest_is_vm(&guest_run->target) ? guest_run->copied : NULL}),
            err);
    }
    guest_run->has_copy = true;
    guest_run->copied = guest_run->backup;
    return site_guest_hold(run, &guest_run->target, err);
}

/* An earlier run may have left a restore that still runs, that has failed, or that is complete. */
static enum atl_code resume_live_restore(struct site_run *run, struct site_guest_run *guest_run,
                                         struct atl_error *err)
{
    json_object *upid = NULL;
    json_object *settings = NULL;
    guest_run->backup = guest_run->report->backup = guest_run->member->restoring;
    ATL_TRY(site_guest_find_task(&guest_run->target, &upid, err));
    if (upid != NULL) {
        site_guest_run_await_task(guest_run, guest_run->target.api, upid);
        return ATL_OK;
    }
    if (guest_run->has_copy)
        ATL_TRY(site_guest_call(&guest_run->target, "GET /config", NULL, &settings, err));
    if (guest_run->has_copy && strcmp(atl_json_text(settings, "lock"), "restore") != 0)
        return ATL_OK;
    return start_restore(run, guest_run, SITE_PARAMS({"live-restore", "1"}, {"keep-writes", "1"}), err);
}

enum atl_code site_step_live_restore(struct site_run *run, struct site_guest_run *guest_run,
                                     struct atl_error *err)
{
    if (guest_run->turn == 0) {
        ATL_TRY(resume_live_restore(run, guest_run, err));
        guest_run->live_task = ATL_STEAL(guest_run->task);
    }
    if (guest_run->live_task == NULL)
        return ATL_OK;

    struct site_progress progress = {0};
    bool runs = false;
    ATL_TRY(site_task_poll(guest_run->target.api, guest_run->live_task, &progress, err));
    /* At first the guest has no file. */
    guest_run->goes_on =
        !progress.has_ended && (site_guest_runs(&guest_run->target, &runs, NULL) != ATL_OK || !runs);
    return ATL_OK;
}

static enum atl_code restore_settings(struct site_run *run, const struct site_guest_run *guest_run,
                                      struct atl_error *err)
{
    json_object *settings = NULL;
    ATL_TRY(site_guest_unlock(run, &guest_run->target, &settings, err));
    if (!site_list_has(atl_json_text(settings, "tags"), run->standby_tag))
        return ATL_OK;
    const char *tags =
        site_tags_change(atl_json_text(settings, "tags"), run->standby_tag, false, &run->scratch.arena);
    const struct atl_param change =
        tags[0] != '\0' ? (struct atl_param){"tags", tags} : (struct atl_param){"delete", "tags"};
    return site_guest_call(&guest_run->target, "PUT /config",
                           SITE_PARAMS(change, {"onboot", guest_run->member->onboot ? "1" : NULL},
                                       {"protection", guest_run->member->protection ? "1" : NULL}),
                           NULL, err);
}

enum atl_code site_step_release(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    if (guest_run->live_task == NULL) /* a live restore locks the guest until its end */
        ATL_TRY(restore_settings(run, guest_run, err));
    if (guest_run->member->is_here)
        site_needs_attach(run, guest_run);
    if (!guest_run->member->runs)
        guest_run->steps &= ~(SITE_STEP(SITE_START) | SITE_STEP(SITE_VERIFY));
    return ATL_OK;
}

enum atl_code site_step_start(ATL_UNUSED struct site_run *run, struct site_guest_run *guest_run,
                              struct atl_error *err)
{
    bool runs = guest_run->turn > 0;
    if (!runs)
        ATL_TRY(site_guest_runs(&guest_run->target, &runs, err));
    return runs ? ATL_OK
                : site_guest_run_await(guest_run, &guest_run->target, "POST /status/start", NULL, err);
}

enum atl_code site_step_finish(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    Atoll__Recovery__V1__Member *member = guest_run->member;
    if (guest_run->live_task != NULL && guest_run->turn == 0) {
        guest_run->task = guest_run->live_task;
        return ATL_OK;
    }
    if (guest_run->live_task != NULL)
        ATL_TRY(restore_settings(run, guest_run, err));

    struct atl_error error = {0};
    if (member->has_ha &&
        site_guest_set_ha(&guest_run->target, member->runs ? "started" : "stopped", &error) != ATL_OK)
        site_report_note(run, "guest %" PRIu32 " is not under high availability: %s", guest_run->target.vmid,
                         error.text);
    member->is_unsettled = false;
    member->restoring = NULL;
    return site_run_save(run, err);
}
