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
static const char *adapt_device(struct site_run *run, const struct site_passage *passage,
                                const struct site_device *device)
{
    struct atl_arena *arena = &run->scratch.arena;
    if (device->kind != SITE_NETWORK)
        return device->kind == SITE_DISC ? "none,media=cdrom" : NULL;
    if (run->verb == SITE_REHEARSE)
        return site_rehearsal_network(run, device);
    return device->place[0] != '\0'
               ? site_property_set(device->value, "bridge",
                                   site_mapping_apply(&passage->mapping, device, arena), arena)
               : NULL;
}

/* Until its release, the guest has the tag of a copy, and does not start with its node. */
static enum atl_code start_restore(struct site_run *run, struct site_passage *passage,
                                   const struct atl_param *more, struct atl_error *err)
{
    struct atl_arena *arena = &run->scratch.arena;
    json_object *settings = NULL;
    ATL_TRY(site_passage_read_backup(passage, passage->target.node, &settings, NULL, err));
    const struct site_devices devices = site_devices_read(passage->target.type, settings, arena);
    const bool is_vm = site_guest_is_vm(&passage->target);
    const char *tags = run->verb == SITE_REHEARSE
                           ? site_rehearsal_tag(run)
                           : site_tags_change(atl_json_text(settings, "tags"), run->standby_tag, true, arena);

    struct param_list params = {0};
    append_params(
        &params,
        SITE_PARAMS({is_vm ? "archive" : "ostemplate", passage->backup}, {"restore", is_vm ? NULL : "1"},
                    {"tags", tags}, {"onboot", "0"}, {"protection", "0"},
                    {"storage-map", site_mapping_pairs(&passage->mapping, &devices, SITE_DISK, arena)}),
        arena);
    append_params(&params, more, arena);
    for (size_t i = 0; i < devices.count; i++)
        ATL_PUSH(arena, &params,
                 (struct atl_param){devices.items[i].key, adapt_device(run, passage, &devices.items[i])});
    ATL_PUSH(arena, &params, (struct atl_param){0});
    return site_passage_await(passage, &passage->target, "CREATE", params.items, err);
}

enum atl_code site_step_restore(struct site_run *run, struct site_passage *passage, struct atl_error *err)
{
    if (run->verb == SITE_REHEARSE) {
        const char *mark = atl_arena_format(&run->scratch.arena, ATL_REHEARSAL_MARK, passage->target.vmid);
        return passage->turn == 0 ? start_restore(run, passage, SITE_PARAMS({"description", mark}), err)
                                  : ATL_OK;
    }
    if (passage->turn == 0) {
        const char *over_copy = passage->has_copy ? "1" : NULL;
        return start_restore(
            run, passage,
            SITE_PARAMS({"force", over_copy}, {"in-place", over_copy},
                        {"in-place-base", site_guest_is_vm(&passage->target) ? passage->copied : NULL}),
            err);
    }
    passage->has_copy = true;
    passage->copied = passage->backup;
    return site_guest_hold(run, &passage->target, err);
}

/* An earlier run may have left a restore that still runs, that has failed, or that is complete. */
static enum atl_code resume_live_restore(struct site_run *run, struct site_passage *passage,
                                         struct atl_error *err)
{
    json_object *upid = NULL;
    json_object *settings = NULL;
    passage->backup = passage->report->backup = passage->member->restoring;
    ATL_TRY(site_guest_find_task(&passage->target, &upid, err));
    if (upid != NULL) {
        site_passage_await_task(passage, passage->target.api, upid);
        return ATL_OK;
    }
    if (passage->has_copy)
        ATL_TRY(site_guest_call(&passage->target, "GET /config", NULL, &settings, err));
    if (passage->has_copy && strcmp(atl_json_text(settings, "lock"), "restore") != 0)
        return ATL_OK;
    return start_restore(run, passage, SITE_PARAMS({"live-restore", "1"}, {"keep-writes", "1"}), err);
}

enum atl_code site_step_live_restore(struct site_run *run, struct site_passage *passage,
                                     struct atl_error *err)
{
    if (passage->turn == 0) {
        ATL_TRY(resume_live_restore(run, passage, err));
        passage->live_task = ATL_STEAL(passage->task);
    }
    if (passage->live_task == NULL)
        return ATL_OK;

    struct site_progress progress = {0};
    bool runs = false;
    ATL_TRY(site_task_poll(passage->target.api, passage->live_task, &progress, err));
    /* At first the guest has no file. */
    passage->goes_on =
        !progress.has_ended && (site_guest_runs(&passage->target, &runs, NULL) != ATL_OK || !runs);
    return ATL_OK;
}

static enum atl_code restore_settings(struct site_run *run, const struct site_passage *passage,
                                      struct atl_error *err)
{
    json_object *settings = NULL;
    ATL_TRY(site_guest_unlock(run, &passage->target, &settings, err));
    if (!site_list_has(atl_json_text(settings, "tags"), run->standby_tag))
        return ATL_OK;
    const char *tags =
        site_tags_change(atl_json_text(settings, "tags"), run->standby_tag, false, &run->scratch.arena);
    const struct atl_param change =
        tags[0] != '\0' ? (struct atl_param){"tags", tags} : (struct atl_param){"delete", "tags"};
    return site_guest_call(&passage->target, "PUT /config",
                           SITE_PARAMS(change, {"onboot", passage->member->onboot ? "1" : NULL},
                                       {"protection", passage->member->protection ? "1" : NULL}),
                           NULL, err);
}

enum atl_code site_step_release(struct site_run *run, struct site_passage *passage, struct atl_error *err)
{
    if (passage->live_task == NULL) /* a live restore locks the guest until its end */
        ATL_TRY(restore_settings(run, passage, err));
    if (passage->member->is_here)
        site_needs_attach(run, passage);
    if (!passage->member->runs)
        passage->steps &= ~(SITE_STEP(SITE_START) | SITE_STEP(SITE_VERIFY));
    return ATL_OK;
}

enum atl_code site_step_start(ATL_UNUSED struct site_run *run, struct site_passage *passage,
                              struct atl_error *err)
{
    bool runs = passage->turn > 0;
    if (!runs)
        ATL_TRY(site_guest_runs(&passage->target, &runs, err));
    return runs ? ATL_OK : site_passage_await(passage, &passage->target, "POST /status/start", NULL, err);
}

enum atl_code site_step_finish(struct site_run *run, struct site_passage *passage, struct atl_error *err)
{
    Atoll__Recovery__V1__Member *member = passage->member;
    if (passage->live_task != NULL && passage->turn == 0) {
        passage->task = passage->live_task;
        return ATL_OK;
    }
    if (passage->live_task != NULL)
        ATL_TRY(restore_settings(run, passage, err));

    struct atl_error error = {0};
    if (member->has_ha &&
        site_guest_set_ha(&passage->target, member->runs ? "started" : "stopped", &error) != ATL_OK)
        site_report_note(run, "guest %" PRIu32 " is not under high availability: %s", passage->target.vmid,
                         error.text);
    member->is_unsettled = false;
    member->restoring = NULL;
    return site_run_save(run, err);
}
